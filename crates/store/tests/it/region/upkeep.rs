//! Regions of level 3, and what their leaders would have them do.

use atoll_core::intent::Action;
use atoll_core::{Level, MemberState, Policy, ReplicaId, UpdateDelete, VersionVector};
use atoll_store::{Command, Outcome, Upkeep, copy};

use super::commands::{all_types, at, intent};
use super::engines::{Kind, Seat, identity};
use super::regions::Regions;

impl Regions {
    /// Members of one store at level 1.
    pub(crate) fn announced(count: usize) -> Regions {
        let mut regions = Regions::of(
            count,
            &all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins),
        );
        for place in 0..count {
            regions.apply(
                place,
                Command::Announce {
                    now: at(place as u64),
                },
            );
        }
        regions.settle();
        regions
    }

    pub(crate) fn at_level_three(count: usize) -> Regions {
        let mut regions = Regions::announced(count);
        regions.raise();
        regions.settle();
        regions
    }

    pub(crate) fn raise(&mut self) {
        self.apply(
            0,
            Command::Level {
                now: at(0),
                level: Level::THIRD,
            },
        );
    }

    pub(crate) fn change(
        &mut self,
        place: usize,
        ms: u64,
        (collection, key): (&str, &str),
        action: Action,
    ) {
        self.write(place, ms, &[intent(collection, key, action)])
            .unwrap();
    }

    /// Repeats a step until it is finished, and answers how often.
    pub(crate) fn upkeep(&mut self, place: usize, upkeep: &Upkeep) -> usize {
        let mut is_done =
            || self.apply(place, Command::Upkeep(upkeep.clone())).outcomes == [Outcome::Done];
        (1..1000).find(|_| is_done()).unwrap()
    }

    /// Drops all that the region was told is stable.
    pub(crate) fn truncate(&mut self, place: usize) -> usize {
        let old = self.applied(place).clone();
        self.upkeep(
            place,
            &Upkeep::Truncate {
                now: at(0),
                old,
                bytes_max: u64::MAX,
            },
        )
    }

    /// These regions are the store, and nothing happens there for long.
    pub(crate) fn rest(&mut self, places: &[usize]) {
        for _ in 0..3 {
            self.settle_among(places);
            for &place in places {
                self.apply(
                    place,
                    Command::Stable {
                        vector: self.applied(place).clone(),
                    },
                );
                self.truncate(place);
            }
        }
    }

    pub(crate) fn settle_among(&mut self, places: &[usize]) {
        for &from in places {
            places
                .iter()
                .filter(|to| **to != from)
                .for_each(|to| self.deliver(from, *to, usize::MAX));
        }
    }

    pub(crate) fn set_state(&mut self, by: usize, whose: usize, state: MemberState) {
        let replica = self.seats[whose].region().replica();
        let last = if state == MemberState::Retired {
            self.applied(by).get(replica)
        } else {
            0
        };
        let change = self.seats[by]
            .region()
            .catalog()
            .regions
            .change(replica, state, last)
            .unwrap();
        self.apply(by, Command::Member { now: at(0), change });
    }

    /// A region begins anew, and region 0 hears of it.
    pub(crate) fn anew(&mut self, place: usize) {
        let former = self.seats[place].region().replica();
        let now = at(86_400_000 + place as u64);
        self.upkeep(
            place,
            &Upkeep::Anew {
                now,
                former,
                replica: ReplicaId(former.0 + 1),
                shared: None,
            },
        );
        self.deliver(place, 0, usize::MAX);
    }

    /// Copies so many chunks of a new checkpoint, or all. Answers with the bytes of questions and answers.
    pub(crate) fn copy(
        &mut self,
        from: usize,
        to: usize,
        chunk_bytes: usize,
        chunks: usize,
    ) -> usize {
        // A source has finished its backfill.
        self.upkeep(
            from,
            &Upkeep::Truncate {
                now: at(0),
                old: VersionVector::new(),
                bytes_max: u64::MAX,
            },
        );
        let checkpoint = self.seats[from].engine().checkpoint().unwrap();
        let head = copy::head(
            &*checkpoint,
            self.commands[to].len() as u64,
            &identity(from).region,
        )
        .unwrap();
        self.upkeep(to, &Upkeep::Copy(Box::new(head)));
        let mut sent = 0;
        for _ in 0..chunks {
            let Some(at) = self.seats[to].region().recovery().copying.clone() else {
                break;
            };
            let question = copy::ask(&**self.seats[to].engine(), at).unwrap();
            sent += copy::seal(&question).len();
            let sealed = copy::seal(&copy::answer(&*checkpoint, question, chunk_bytes).unwrap());
            sent += sealed.len();
            // Twice, as two leaders may propose it.
            let take = Upkeep::Take(copy::unseal(&sealed).unwrap());
            self.upkeep(to, &take);
            self.upkeep(to, &take);
        }
        sent
    }

    /// Copies all of a new checkpoint, with every question asked before the first chunk is applied.
    pub(crate) fn copy_pipelined(&mut self, from: usize, to: usize, chunk_bytes: usize) {
        self.copy(from, to, chunk_bytes, 0);
        let Some(at) = self.seats[to].region().recovery().copying.clone() else {
            return;
        };
        let checkpoint = self.seats[from].engine().checkpoint().unwrap();
        let level = self.seats[from].region().catalog().level;
        let all = copy::Questions::read(&**self.seats[to].engine(), at, level, usize::MAX).unwrap();
        for question in std::iter::once(all.first).chain(all.more) {
            let mut rest = Some(question);
            while let Some(question) = rest {
                let chunk = copy::answer(&*checkpoint, question.clone(), chunk_bytes).unwrap();
                rest = question.after(&chunk);
                self.upkeep(to, &Upkeep::Take(chunk));
            }
        }
        assert_eq!(self.seats[to].region().recovery().copying, None);
    }

    pub(crate) fn return_entries(&mut self, place: usize) {
        let retired = self.seats[place].region().catalog().regions.retired();
        self.upkeep(
            place,
            &Upkeep::Return {
                now: at(0),
                retired,
            },
        );
    }

    /// A region that gets every entry written so far, and never forgets anything.
    pub(crate) fn witness(&self) -> Seat {
        let mut witness = Seat::new(Kind::Memory, &identity(3));
        assert_eq!(
            witness.receive(4, self.written.clone()).applied,
            self.written.len()
        );
        witness
    }

    /// Another node of a region reads its commands, groups them otherwise, and has the same bytes.
    pub(crate) fn check_follower(&self, place: usize, kind: Kind) {
        let mut follower = Seat::new(kind, &identity(place));
        let commands: Vec<_> = self.commands[place]
            .iter()
            .map(|c| Command::decode(&c.encode()).unwrap())
            .collect();
        for group in commands.chunk_by(|a, b| !a.stands_alone() && !b.stands_alone()) {
            follower.apply(group);
            if kind == Kind::Memory {
                follower.restart();
            }
        }
        assert!(follower.everything() == self.seats[place].everything());
    }
}
