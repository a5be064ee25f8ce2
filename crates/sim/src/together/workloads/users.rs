//! Grants against removals, by the edits and the judgement of a node.
//!
//! What a change has seen is told by the records that stood when it was decided, and not by vectors: a returning region's changes
//! come back under other dots.

use std::collections::{BTreeMap, BTreeSet};

use atoll_api::access::{Permission, TokenRequest, UserSpec, Verb};
use atoll_core::{Dot, Level, VersionVector, permission};
use atoll_dice::Dice;
use atoll_node_access::{Author, Book, Edit, Minting, Proof};
use atoll_store::access;

use super::super::trio::{REGIONS, Trio, equal};
use super::Workload;
use crate::Violation;

const USERS: [&str; 2] = ["ann", "bob"];
const COLLECTIONS: [&str; 2] = ["carts", "orders"];

pub(in crate::together) struct Users {
    dice: Dice,
    /// Without, a change replaces all that its region has when it is written.
    pub(in crate::together) sends_context: bool,
    /// Those that were decided. The place of one is the name of its author.
    changes: Vec<Change>,
}

struct Change {
    user: &'static str,
    deed: Deed,
    /// The changes of this user that it has seen.
    seen: BTreeSet<usize>,
    /// `None` if it was refused.
    dot: Option<Dot>,
}

enum Deed {
    /// Lets it write these collections, and no others.
    Put(Vec<&'static str>),
    Remove,
    Mint(String),
    Revoke(String),
}

/// A region's users at one moment.
struct Read {
    book: Book,
    context: VersionVector,
    /// The puts and removals whose records stand.
    standing: Vec<usize>,
}

impl Read {
    fn at(store: &Trio, place: usize) -> Result<Read, Violation> {
        let (mut book, mut standing) = (Book::default(), Vec::new());
        access::all(&**store.region(place).engine(), &mut |record| {
            book.set(record.key.as_str(), &record.versions);
            let author = |json: &bytes::Bytes| {
                serde_json::from_slice::<serde_json::Value>(json).ok()?["changedBy"]
                    .as_str()?
                    .parse::<usize>()
                    .ok()
            };
            standing.extend(record.versions.iter().flatten().filter_map(author));
        })?;
        Ok(Read {
            book,
            context: store.applied(place).clone(),
            standing,
        })
    }
}

impl Users {
    pub(in crate::together) fn new(dice: Dice) -> Users {
        Users {
            dice,
            sends_context: true,
            changes: Vec::new(),
        }
    }

    /// `None` for what a node refuses.
    fn decide(&mut self, book: &Book, user: &str, now_ms: u64) -> Option<(Deed, Vec<Edit>)> {
        let name = self.changes.len().to_string();
        let author = Author {
            name: &name,
            manager: None,
            drawn: self.dice.draw(),
        };
        match self.dice.below(8) {
            0..=2 => {
                let given =
                    Vec::from_iter(COLLECTIONS.into_iter().filter(|_| !self.dice.one_in(3)));
                let permission = |name: &&str| Permission {
                    collections: vec![(*name).to_owned()],
                    keys: String::new(),
                    verbs: vec![Verb::Write],
                };
                let spec = UserSpec {
                    permissions: given.iter().map(permission).collect(),
                    ..UserSpec::default()
                };
                Some((Deed::Put(given), book.put_user(user, spec, author).ok()?))
            }
            3 => Some((Deed::Remove, book.remove_user(user, author).ok()?)),
            4..=6 => {
                let mut secret = [0; 32];
                secret[..8].copy_from_slice(&author.drawn.to_le_bytes());
                let minting = Minting {
                    request: TokenRequest::default(),
                    secret,
                    now_ms,
                    until_ms: None,
                    rests_on: None,
                    created_by: Vec::new(),
                };
                let (edits, token) = book.add_token(user, minting).ok()?;
                Some((Deed::Mint(token.id), edits))
            }
            _ => {
                let id = book.user(user, now_ms)?.tokens.pop()?.id;
                Some((Deed::Revoke(id.clone()), book.revoke_token(user, &id).ok()?))
            }
        }
    }

    /// Nothing is allowed against a change that the region knows, unless what allows it has seen that change.
    fn check_against(&self, book: &Book, is_known: impl Fn(Dot) -> bool) -> Result<(), Violation> {
        let rights = BTreeMap::from(
            USERS.map(|user| (user, book.of_users([user], Some(user), "token").rights)),
        );
        for (number, known) in self
            .changes
            .iter()
            .enumerate()
            .filter(|(_, one)| one.dot.is_some_and(&is_known))
        {
            let user = known.user;
            let of_user = || self.changes.iter().filter(|one| one.user == user);
            let counts = |id: &String| {
                book.standing(&Proof::Token {
                    user: user.to_owned(),
                    id: id.clone(),
                })
                .is_ok()
            };
            let is_back = |collection: &&str| {
                let gives = |one: &&Change| matches!(&one.deed, Deed::Put(given) if given.contains(collection));
                rights[&user].allows(permission::Verb::Write, collection, "")
                    && !gives(&known)
                    && !of_user()
                        .filter(gives)
                        .any(|one| one.seen.contains(&number))
            };
            let outlives = |one: &Change| matches!(&one.deed, Deed::Mint(id) if !one.seen.contains(&number) && counts(id));
            let is_broken = match &known.deed {
                Deed::Put(_) => COLLECTIONS.iter().any(is_back),
                Deed::Remove => COLLECTIONS.iter().any(is_back) || of_user().any(outlives),
                Deed::Revoke(id) => counts(id),
                Deed::Mint(_) => false,
            };
            if is_broken {
                return Err(Violation::new(
                    "removal-holds",
                    format!(
                        "{user} may do what change {number}, {:?}, has taken",
                        known.dot
                    ),
                ));
            }
        }
        Ok(())
    }

    fn write(
        &self,
        store: &mut Trio,
        place: usize,
        edits: Vec<Edit>,
        context: &VersionVector,
    ) -> Result<Option<Dot>, Violation> {
        let intents = edits.into_iter().map(|edit| edit.intent(context));
        let mut intents = intents
            .collect::<Result<Vec<_>, _>>()
            .map_err(Violation::broken)?;
        for intent in &mut intents {
            intent.context.take_if(|_| !self.sends_context);
        }
        Ok(store
            .write(place, intents)?
            .ok()
            .and_then(|written| Some(written.entry?.0)))
    }
}

impl Workload for Users {
    fn level(&self) -> Level {
        Level::ACCESS
    }

    fn declare(&mut self, _: &mut Trio, _: usize) -> Result<(), Violation> {
        Ok(())
    }

    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let (read, user) = (Read::at(store, place)?, *self.dice.pick(&USERS));
        let Some((deed, edits)) = self.decide(&read.book, user, store.now_ms) else {
            return Ok(());
        };
        // Entries arrive between the decision and its write.
        if self.dice.one_in(4) {
            store.deliver(self.dice.index(REGIONS), place, usize::MAX)?;
        }
        let standing = read
            .standing
            .iter()
            .filter(|number| self.changes[**number].user == user);
        let seen = standing
            .flat_map(|number| self.changes[*number].seen.iter().chain([number]))
            .copied()
            .collect();
        let dot = self.write(store, place, edits, &read.context)?;
        self.changes.push(Change {
            user,
            deed,
            seen,
            dot,
        });
        Ok(())
    }

    fn keep(&mut self, store: &mut Trio, place: usize) -> Result<bool, Violation> {
        let read = Read::at(store, place)?;
        let edits = read.book.clear_tokens(store.now_ms, usize::MAX);
        Ok(!edits.is_empty() && self.write(store, place, edits, &read.context)?.is_some())
    }

    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        let mut book = Book::default();
        access::all(&**store.region(place).engine(), &mut |record| {
            book.set(record.key.as_str(), &record.versions);
        })?;
        self.check_against(&book, |dot| store.applied(place).covers(dot))
    }

    /// And a change that has seen all others ends every dispute.
    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        let read = Read::at(store, 0)?;
        self.check_against(&read.book, |_| true)?;
        for user in USERS {
            let author = Author {
                name: "",
                manager: None,
                drawn: self.dice.draw(),
            };
            let edits = read.book.put_user(user, UserSpec::default(), author);
            self.write(store, 0, edits.map_err(Violation::broken)?, &read.context)?;
        }
        store.settle()?;
        let book = Read::at(store, REGIONS - 1)?.book;
        equal(
            "a-put-settles",
            &(USERS.len(), 0),
            &(book.user_count(), book.status().contested),
        )
    }
}
