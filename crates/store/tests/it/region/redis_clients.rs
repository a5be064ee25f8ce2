//! Two regions that run Redis commands. The prefixes `r:`, `c:`, `s:` and `m:` select typed collections.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::types::mixed::{self, Batch, Call, Protocol, Reply, Scope};
use atoll_core::{DataType, Level, Policy, UpdateDelete};
use atoll_store::Command;
use atoll_store::engine::cached;
use atoll_store::mixed::Space;

use super::commands::{all_types, at, configure, name, spec};
use super::regions::Regions;
use super::shown::shown;

pub(crate) struct Pair(pub(crate) Regions);

impl Pair {
    /// `expires_after_ms` applies to the typed collections.
    pub(crate) fn new(expires_after_ms: Option<u64>) -> Pair {
        Pair::among(2, expires_after_ms)
    }

    /// The first two of `count` regions.
    pub(crate) fn among(count: usize, expires_after_ms: Option<u64>) -> Pair {
        let mut regions = Regions::announced(count);
        regions.apply(
            0,
            Command::Level {
                now: at(1),
                level: Level::TENTH,
            },
        );
        regions.settle();
        let mut collections = all_types(&Policy::KeepSiblings, UpdateDelete::UpdateWins);
        for collection in &mut collections {
            collection.rules.expires_after_ms = expires_after_ms;
        }
        collections.push(spec(
            "db",
            DataType::Mixed,
            Policy::LastWriterWins,
            UpdateDelete::UpdateWins,
        ));
        for place in 0..count {
            regions.apply(place, configure(collections.clone()));
        }
        Pair(regions)
    }

    /// `; ` separates entries, and `, ` separates the commands of one entry.
    pub(crate) fn run(&mut self, place: usize, ms: u64, lines: &str) {
        for line in lines.split("; ") {
            self.0.write(place, ms, &batch(line, ms).intents());
        }
    }

    /// The scalars of the reply, separated by spaces.
    pub(crate) fn read(&self, place: usize, ms: u64, line: &str) -> String {
        let (region, batch) = (self.0.seats[place].region(), batch(line, 0));
        let engine = cached(Arc::clone(region.engine()), 1 << 20);
        let space = Space::stored(&*engine, region.catalog());
        let [loaded, miss, hit] = [false, true, true].map(|uses_cached_strings| {
            let reply = space.draft(&batch.scope, at(ms).millis(), |mut draft| {
                draft.uses_cached_strings = uses_cached_strings;
                draft.run(&batch.calls[0])
            });
            text(reply.unwrap())
        });
        assert_eq!([&miss, &hit], [&loaded; 2], "{line}");
        loaded
    }

    /// Delivers everything, and returns the reply on which the regions agree.
    #[track_caller]
    pub(crate) fn merged(&mut self, ms: u64, line: &str) -> String {
        self.0.settle();
        self.0.settle();
        let [first, second] = [0, 1].map(|place| shown(&**self.0.seats[place].engine()));
        assert_eq!((first.slots, first.ledger), (second.slots, second.ledger));
        assert_eq!(self.read(0, ms, line), self.read(1, ms, line));
        self.read(0, ms, line)
    }

    pub(crate) fn ledger_rows(&self) -> usize {
        shown(&**self.0.seats[0].engine()).ledger.len()
    }
}

pub(crate) fn batch(line: &str, seed: u64) -> Batch {
    let call = |text: &str| {
        let mut words = text.split(' ').map(|word| Bytes::from(word.to_owned()));
        let command = mixed::Command::named(&words.next().unwrap()).unwrap();
        Call {
            command,
            arguments: words.collect(),
            seed,
        }
    };
    Batch {
        scope: Arc::new(Scope {
            database: name("db"),
            prefixes: ["r", "c", "s", "m"]
                .map(|one| (format!("{one}:"), name(one)))
                .into(),
        }),
        calls: line.split(", ").map(call).collect(),
        watched: Vec::new(),
        protocol: Protocol::Resp2,
    }
}

fn text(reply: Reply) -> String {
    match reply {
        Reply::Array(all) | Reply::Set(all) | Reply::Map(all) | Reply::Pairs(all) => {
            Vec::from_iter(all.into_iter().map(text)).join(" ")
        }
        Reply::Bulk(bytes) => String::from_utf8_lossy(&bytes).into(),
        Reply::Double(score) => score.to_string(),
        Reply::Integer(number) => number.to_string(),
        other => format!("{other:?}"),
    }
}
