//! Commands that add and remove the entries of a stream.

use bytes::Bytes;

use super::Arguments;
use crate::types::mixed::fault::{SYNTAX, demand};
use crate::types::mixed::key::KeyDraft;
use crate::types::mixed::stream::{self, StreamId};
use crate::types::mixed::{Call, Draft, Kind, Outcome, Reply, Span};

const INVALID_ID: &str = "ERR Invalid stream ID specified as stream command argument";
/// What `~` removes at most without a `LIMIT`, as in Redis.
const DEFAULT_LIMIT: usize = 10_000;
/// With several regions, a generated ID skips a random number of IDs below this, so that concurrent entries get different IDs.
const SKIPPED_IDS_MAX: u64 = 1 << 32;

pub(super) fn add(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, options) = (args.next()?, Options::read(args)?);
    let (Some(requested), [_, ..]) = (options.id, args.pairs()?) else {
        return Err(args.command.wrong_arity().into());
    };
    demand(
        requested != NewId::Between(StreamId::MIN, StreamId::MIN),
        "ERR The ID specified in XADD must be greater than 0-0",
    )?;
    let value = stream::encode_fields(args.rest.to_vec())
        .ok_or("ERR a stream entry can be at most 8 MiB")?;
    let collection = draft.scope.locate(name)?.collection;
    let is_shared = draft.space.lens(&collection)?.regions.members().count() > 1;
    let (now, drawn) = (StreamId::new(draft.now_ms, 0), draft.draw());
    let key = draft.open(name, Kind::Stream)?;
    if options.must_exist && !key.exists() {
        return Ok(Reply::Nil);
    }
    let next = key
        .last_id()?
        .successor()
        .ok_or("ERR The stream has exhausted the last possible ID, unable to add more items")?;
    let id = match requested {
        NewId::Generated => {
            let skipped = if is_shared {
                drawn % SKIPPED_IDS_MAX
            } else {
                0
            };
            StreamId(next.max(now).0.saturating_add(u128::from(skipped)))
        }
        NewId::Between(least, greatest) => {
            demand(
                next <= greatest,
                "ERR The ID specified in XADD is equal or smaller than the target stream top item",
            )?;
            next.max(least)
        }
    };
    key.put(&id.name(&drawn.to_be_bytes()), value)?;
    options.trim(key, drawn)?;
    Ok(id.to_string().into())
}

pub(super) fn trim(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, options, drawn) = (args.next()?, Options::read(args)?, draft.draw());
    Ok(options.trim(draft.open(name, Kind::Stream)?, drawn)?.into())
}

pub(super) fn delete(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (drawn, key) = (draft.draw(), draft.open(args.next()?, Kind::Stream)?);
    let mut removed = 0_usize;
    if key.exists() {
        let ids = args.rest.iter().map(|text| parse_id(text, 0));
        for id in ids.collect::<Outcome<Vec<_>>>()? {
            removed += key.remove_entries(id.through(id), drawn)?;
        }
    }
    Ok(removed.into())
}

pub(super) fn parse_id(text: &[u8], default_sequence: u64) -> Outcome<StreamId> {
    Ok(StreamId::parse(text, default_sequence).ok_or(INVALID_ID)?)
}

impl Call {
    /// The call that has the same effect at a later time, given its reply: an `XADD` names the ID that it generated.
    #[must_use]
    pub fn repeatable(mut self, reply: &Reply) -> Call {
        if let ("xadd", Reply::Bulk(id)) = (self.command.name, reply) {
            let mut args = Arguments::new(self.command, &self.arguments[1..]);
            if Options::read(&mut args).is_ok() {
                let position = self.arguments.len() - args.rest.len() - 1;
                self.arguments[position] = id.clone();
            }
        }
        self
    }
}

/// What follows the key in `XTRIM`, and precedes the fields in `XADD`.
#[derive(Default)]
struct Options {
    threshold: Option<Threshold>,
    is_approximate: bool,
    limit: Option<usize>,
    must_exist: bool,
    id: Option<NewId>,
}

#[derive(Clone, Copy)]
enum Threshold {
    MaxLength(usize),
    MinId(StreamId),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum NewId {
    Generated,
    /// The first unused ID of an inclusive range.
    Between(StreamId, StreamId),
}

impl Options {
    fn read(args: &mut Arguments<'_>) -> Outcome<Options> {
        let (mut options, is_add) = (Options::default(), args.is("add"));
        while options.id.is_none() && !args.rest.is_empty() {
            let has_value = args.rest.len() > 1;
            if has_value && args.has("maxlen") {
                options.read_operator(args)?;
                let length = non_negative(args, "ERR The MAXLEN argument must be >= 0.")?;
                options.threshold = Some(Threshold::MaxLength(length));
            } else if has_value && args.has("minid") {
                options.read_operator(args)?;
                options.threshold = Some(Threshold::MinId(parse_id(args.next()?, 0)?));
            } else if has_value && args.has("limit") {
                options.limit = Some(non_negative(args, "ERR The LIMIT argument must be >= 0.")?);
            } else if is_add && args.has("nomkstream") {
                options.must_exist = true;
            } else {
                demand(is_add, SYNTAX)?;
                options.id = Some(NewId::parse(args.next()?)?);
            }
        }
        if options.threshold.is_none() {
            demand(
                options.limit.unwrap_or(0) == 0,
                "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy",
            )?;
            demand(
                is_add,
                "ERR syntax error, XTRIM must be called with a trimming strategy",
            )?;
        }
        demand(
            options.limit.is_none() || options.is_approximate,
            "ERR syntax error, LIMIT cannot be used without the special ~ option",
        )?;
        Ok(options)
    }

    fn read_operator(&mut self, args: &mut Arguments<'_>) -> Outcome<()> {
        demand(
            self.threshold.is_none(),
            "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
        )?;
        self.is_approximate = args.rest.len() > 1 && !args.has("=") && args.has("~");
        Ok(())
    }

    /// Returns the number of removed entries.
    fn trim(&self, key: &mut KeyDraft<'_>, drawn: u64) -> Outcome<usize> {
        let limit = match self.limit {
            None if self.is_approximate => DEFAULT_LIMIT,
            None | Some(0) => usize::MAX,
            Some(limit) => limit,
        };
        let span = match self.threshold {
            None => return Ok(0),
            Some(Threshold::MaxLength(length)) => Span {
                count: key.length().saturating_sub(length).min(limit),
                ..Span::ALL
            },
            Some(Threshold::MinId(id)) => Span {
                to: id.name(b""),
                count: limit,
                ..Span::ALL
            },
        };
        key.remove_entries(span, drawn)
    }
}

impl NewId {
    fn parse(text: &Bytes) -> Outcome<NewId> {
        Ok(match &text[..] {
            [b'*'] => NewId::Generated,
            [ms @ .., b'-', b'*'] if !ms.contains(&b'-') => {
                NewId::Between(parse_id(ms, 0)?, parse_id(ms, u64::MAX)?)
            }
            exact => parse_id(exact, 0).map(|id| NewId::Between(id, id))?,
        })
    }
}

fn non_negative(args: &mut Arguments<'_>, otherwise: &'static str) -> Outcome<usize> {
    usize::try_from(args.integer()?).map_err(|_| otherwise.into())
}
