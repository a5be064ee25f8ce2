//! Writes runs and deletes as an update.

use super::clocks::Clocks;
use super::lib0::Write as _;
use super::run::{HAS_KEY, HAS_LEFT, HAS_RIGHT, Run, kind};

/// The runs are in order, and do not overlap. Those that `joins` are written as one.
pub(crate) fn update(
    runs: &[Run<'_>],
    deleted: &Clocks,
    joins: impl Fn(&Run<'_>, &Run<'_>) -> bool,
) -> Vec<u8> {
    let mut out = Vec::new();
    let clients = || runs.chunk_by(|a, b| a.id.client == b.id.client);
    out.write_var(clients().count());
    for runs in clients().rev() {
        let gaps = runs.windows(2).filter(|two| two[0].end() < two[1].id.clock);
        out.write_var(runs.chunk_by(&joins).count() + gaps.count());
        out.write_var(runs[0].id.client);
        let mut clock = runs[0].id.clock;
        out.write_var(clock);
        for joined in runs.chunk_by(&joins) {
            if clock < joined[0].id.clock {
                out.push(kind::SKIP);
                out.write_var(joined[0].id.clock - clock);
            }
            as_one(&mut out, joined);
            clock = joined[joined.len() - 1].end();
        }
    }
    let clients = || deleted.0.chunk_by(|a, b| a.first.client == b.first.client);
    out.write_var(clients().count());
    for stretches in clients().rev() {
        out.write_var(stretches[0].first.client);
        out.write_var(stretches.len());
        for one in stretches {
            out.write_var(one.first.clock);
            out.write_var(one.end - one.first.clock);
        }
    }
    out
}

fn as_one(out: &mut Vec<u8>, runs: &[Run<'_>]) {
    let first = &runs[0];
    if first.kind == kind::GARBAGE {
        out.push(kind::GARBAGE);
    } else {
        let flag = |has: bool, flag: u8| if has { flag } else { 0 };
        let neighbours =
            flag(first.left.is_some(), HAS_LEFT) | flag(first.right.is_some(), HAS_RIGHT);
        out.push(first.kind | neighbours | flag(first.has_key, HAS_KEY));
        for id in first.left.iter().chain(&first.right) {
            out.write_var(id.client);
            out.write_var(id.clock);
        }
        out.extend_from_slice(first.parent);
    }
    let half = |is_there| if is_there { "\u{fffd}".as_bytes() } else { &[] };
    let content = || {
        runs.iter()
            .flat_map(|run| [half(run.halves[0]), run.content, half(run.halves[1])])
    };
    match first.kind {
        kind::STRING => out.write_var(content().map(<[u8]>::len).sum::<usize>()),
        kind::GARBAGE | kind::DELETED | kind::VALUES => {
            out.write_var(runs.iter().map(|run| run.length).sum::<u64>());
        }
        _ => {}
    }
    content().for_each(|bytes| out.extend_from_slice(bytes));
}
