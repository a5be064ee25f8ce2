//! Commands that read the entries of streams. Nothing waits here: a blocked connection repeats its `XREAD`.

use std::time::Duration;

use bytes::Bytes;

use super::streams::parse_id;
use super::{Arguments, Keys};
use crate::types::mixed::fault::{SYNTAX, demand};
use crate::types::mixed::stream::{self, StreamId};
use crate::types::mixed::{Call, Draft, Kind, Outcome, Reply, Span, numbers};

const BLOCK_MS_MAX: i64 = 9_000_000_000_000_000_000;

pub(super) fn range(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, mut start, mut end) = (args.next()?, args.next()?, args.next()?);
    let is_backward = args.is("rev");
    if is_backward {
        (start, end) = (end, start);
    }
    let first = bound(start, 0, 1)?.ok_or("ERR invalid start ID for the interval")?;
    let last = bound(end, u64::MAX, -1)?.ok_or("ERR invalid end ID for the interval")?;
    let mut count = usize::MAX;
    while args.has("count") {
        count = usize::try_from(args.integer()?).unwrap_or(0);
    }
    args.end()?;
    if draft.open(name, Kind::Stream)?.exists() && count == 0 {
        return Ok(Reply::NilArray);
    }
    entries(
        draft,
        name,
        Span {
            is_backward,
            count,
            ..first.through(last)
        },
    )
    .map(Reply::Array)
}

pub(super) fn read(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (request, mut found) = (StreamRead::parse(args)?, Vec::<Reply>::new());
    for (name, id) in request.names.iter().zip(request.ids) {
        draft.open(name, Kind::Stream)?;
        let after = match &id[..] {
            b"$" => continue,
            b">" => return Err("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.".into()),
            text => parse_id(text, 0)?,
        };
        let new = entries(
            draft,
            name,
            Span {
                from: after.end(),
                count: request.count,
                ..Span::ALL
            },
        )?;
        if !new.is_empty() {
            found.extend([Reply::Bulk(name.clone()), Reply::Array(new)]);
        }
    }
    Ok(if found.is_empty() {
        Reply::NilArray
    } else {
        Reply::Keyed(found)
    })
}

/// The arguments of `XREAD`.
pub(super) struct StreamRead<'a> {
    pub(super) names: &'a [Bytes],
    ids: &'a [Bytes],
    count: usize,
    block: Option<Duration>,
}

impl<'a> StreamRead<'a> {
    /// `None` for other commands, and for invalid arguments.
    pub(super) fn of(call: &'a Call) -> Option<StreamRead<'a>> {
        (call.command.keys == Keys::Streams).then_some(())?;
        StreamRead::parse(&mut Arguments::new(call.command, &call.arguments)).ok()
    }

    fn parse(args: &mut Arguments<'a>) -> Outcome<StreamRead<'a>> {
        let (mut count, mut block) = (usize::MAX, None);
        loop {
            match args.word().as_deref() {
                Some("count") => {
                    let given = usize::try_from(args.integer()?).ok();
                    count = given.filter(|given| *given > 0).unwrap_or(usize::MAX);
                }
                Some("block") => {
                    let ms = numbers::integer(args.next()?)
                        .ok_or("ERR timeout is not an integer or out of range")?;
                    demand(ms >= 0, "ERR timeout is negative")?;
                    demand(ms <= BLOCK_MS_MAX, "ERR timeout is out of range")?;
                    block = Some(Duration::from_millis(ms.unsigned_abs()));
                }
                Some("streams") if !args.rest.is_empty() => break,
                Some(option @ ("group" | "noack")) => {
                    let option = option.to_uppercase();
                    return Err(format!("ERR The {option} option is only supported by XREADGROUP. You called XREAD instead.").into());
                }
                _ => return Err(SYNTAX.into()),
            }
        }
        let (names, ids) = args.rest.split_at(args.rest.len() / 2);
        demand(
            names.len() == ids.len(),
            "ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified.",
        )?;
        Ok(StreamRead {
            names,
            ids,
            count,
            block,
        })
    }
}

impl Call {
    /// The `BLOCK` option of a valid `XREAD`. Zero means no limit.
    #[must_use]
    pub fn stream_timeout(&self) -> Option<Duration> {
        StreamRead::of(self)?.block
    }
}

impl Draft<'_> {
    /// Replaces each `$` of an `XREAD` with its stream's last ID, so that the call can be repeated.
    ///
    /// # Errors
    /// When a key cannot be read.
    pub fn resolve_last_ids(&mut self, call: &Call) -> Outcome<Call> {
        let mut resolved = call.clone();
        let names = StreamRead::of(call)
            .map(|request| request.names)
            .unwrap_or_default();
        for (name, id) in names.iter().rev().zip(resolved.arguments.iter_mut().rev()) {
            if *id == "$" {
                *id = self.any(name)?.last_id()?.to_string().into();
            }
        }
        Ok(resolved)
    }
}

/// An inclusive bound. An exclusive one is moved by `step`, and is `None` if that overflows.
fn bound(text: &[u8], default_sequence: u64, step: i128) -> Outcome<Option<StreamId>> {
    Ok(match text {
        b"-" => Some(StreamId::MIN),
        b"+" => Some(StreamId::MAX),
        [b'(', id @ ..] => parse_id(id, default_sequence)?
            .0
            .checked_add_signed(step)
            .map(StreamId),
        id => Some(parse_id(id, default_sequence)?),
    })
}

fn entries(draft: &mut Draft<'_>, name: &Bytes, span: Span) -> Outcome<Vec<Reply>> {
    let (stored, mut replies) = (
        draft.open(name, Kind::Stream)?.elements(span, 0)?,
        Vec::new(),
    );
    for entry in stored {
        let fields = stream::fields(&entry);
        draft.effort.pass(fields.len())?;
        replies.push(Reply::Array(vec![
            StreamId::of(&entry.name).to_string().into(),
            Reply::array(fields),
        ]));
    }
    Ok(replies)
}
