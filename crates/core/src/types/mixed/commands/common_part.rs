//! `LCS`: the longest common subsequence of two strings.

use bytes::Bytes;

use super::Arguments;
use super::strings;
use crate::types::mixed::fault::{SYNTAX, demand};
use crate::types::mixed::{Draft, Kind, Outcome, Reply};

pub(super) fn longest(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let mut read = || {
        let key = draft.any(args.next()?)?;
        demand(
            key.kind == Kind::String,
            "ERR The specified keys must contain string values",
        )?;
        key.get(&strings::WHOLE).map(Option::unwrap_or_default)
    };
    let (a, b) = (read()?, read()?);
    let (mut wants_length, mut wants_places, mut with_lengths, mut shortest) =
        (false, false, false, 0);
    while let Some(word) = args.word() {
        match &*word {
            "len" => wants_length = true,
            "idx" => wants_places = true,
            "withmatchlen" => with_lengths = true,
            "minmatchlen" => shortest = args.integer()?.try_into().unwrap_or(0),
            _ => return Err(SYNTAX.into()),
        }
    }
    demand(
        !(wants_length && wants_places),
        "ERR If you want both the length and indexes, please just use IDX.",
    )?;
    // A cell of the table costs eight units of work, but only two bytes.
    let cells: usize = (a.len() + 1) * (b.len() + 1);
    draft.effort.work(6 * cells)?;
    draft.effort.spend(2 * cells)?;
    let places = places(&a, &b);
    if wants_length {
        return Ok(places.len().into());
    }
    if !wants_places {
        return Ok(Bytes::from_iter(places.iter().rev().map(|[at, _]| a[*at])).into());
    }
    let runs = places.chunk_by(|later, earlier| *later == earlier.map(|at| at + 1));
    let runs = runs.filter(|run| run.len() >= shortest).map(|run| {
        let ends = run[0].map(|last| Reply::array([last + 1 - run.len(), last]));
        Reply::array(
            ends.into_iter()
                .chain(with_lengths.then(|| run.len().into())),
        )
    });
    Ok(Reply::Map(vec![
        "matches".into(),
        Reply::array(runs),
        "len".into(),
        places.len().into(),
    ]))
}

/// Where each of its bytes lies in both strings, from the last to the first.
fn places(a: &[u8], b: &[u8]) -> Vec<[usize; 2]> {
    let width = b.len() + 1;
    let mut lengths = vec![0_u16; (a.len() + 1) * width];
    for (i, ours) in a.iter().enumerate() {
        for (j, theirs) in b.iter().enumerate() {
            let before = i * width + j;
            lengths[before + width + 1] = match ours == theirs {
                true => lengths[before] + 1,
                false => lengths[before + 1].max(lengths[before + width]),
            };
        }
    }
    let (mut places, mut i, mut j) = (Vec::new(), a.len(), b.len());
    while i > 0 && j > 0 {
        if a[i - 1] == b[j - 1] {
            (i, j) = (i - 1, j - 1);
            places.push([i, j]);
        } else if lengths[(i - 1) * width + j] > lengths[i * width + j - 1] {
            i -= 1;
        } else {
            j -= 1;
        }
    }
    places
}
