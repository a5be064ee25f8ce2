//! When keys expire.

use super::Arguments;
use crate::types::mixed::fault::{NO_INTEGER, demand};
use crate::types::mixed::{Draft, Fault, Outcome, Reply, names, numbers};

/// How a command or an option counts time.
#[derive(Clone, Copy)]
pub(super) struct Time {
    unit_ms: i64,
    is_since_1970: bool,
}

impl Time {
    /// By a name such as `pexpireat`, `ttl` or `ex`.
    pub(super) fn named(name: &str) -> Time {
        Time {
            unit_ms: if name.starts_with('p') { 1 } else { 1000 },
            is_since_1970: name.ends_with("at") || name.ends_with("time"),
        }
    }

    pub(super) fn positive(
        self,
        text: &[u8],
        draft: &Draft<'_>,
        args: &Arguments<'_>,
    ) -> Outcome<u64> {
        let number = numbers::integer(text).ok_or(NO_INTEGER)?;
        self.at_ms(number, draft)
            .filter(|_| number > 0)
            .ok_or_else(|| invalid(args))
    }

    fn at_ms(self, number: i64, draft: &Draft<'_>) -> Option<u64> {
        let at_ms = number
            .checked_mul(self.unit_ms)?
            .checked_add_unsigned(self.zero_ms(draft))?;
        Some(at_ms.try_into().unwrap_or(0))
    }

    fn zero_ms(self, draft: &Draft<'_>) -> u64 {
        if self.is_since_1970 { 0 } else { draft.now_ms }
    }
}

fn invalid(args: &Arguments<'_>) -> Fault {
    format!("ERR invalid expire time in '{}' command", args.command.name).into()
}

pub(super) fn expire(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, time, mut flags) = (args.next()?, args.next()?, [false; 4]);
    while let Some(word) = args.rest.first() {
        let known = ["nx", "xx", "gt", "lt"]
            .iter()
            .position(|flag| args.has(flag));
        flags[known.ok_or_else(|| format!("ERR Unsupported option {}", names::quoted(word)))?] =
            true;
    }
    let [if_none, if_any, if_later, if_sooner] = flags;
    demand(
        !(if_none && (if_any || if_later || if_sooner)),
        "ERR NX and XX, GT or LT options at the same time are not compatible",
    )?;
    demand(
        !(if_later && if_sooner),
        "ERR GT and LT options at the same time are not compatible",
    )?;
    let at_ms =
        Time::named(args.command.name).at_ms(numbers::integer(time).ok_or(NO_INTEGER)?, draft);
    let (at_ms, key) = (at_ms.ok_or_else(|| invalid(args))?, draft.any(name)?);
    let is_left = match key.expires() {
        _ if !key.exists() => true,
        None => if_any || if_later,
        Some(before) => if_none || (if_later && at_ms <= before) || (if_sooner && at_ms >= before),
    };
    if !is_left {
        key.expire(Some(at_ms));
    }
    Ok((!is_left).into())
}

pub(super) fn persist(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let key = draft.any(args.next()?)?;
    let expires = key.exists() && key.expires().is_some();
    if expires {
        key.expire(None);
    }
    Ok(expires.into())
}

pub(super) fn time(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let time = Time::named(args.command.name);
    let (zero_ms, key) = (time.zero_ms(draft), draft.any(args.next()?)?);
    Ok(Reply::Integer(match key.expires() {
        _ if !key.exists() => -2,
        None => -1,
        Some(at_ms) => (time.unit_ms / 2).saturating_add_unsigned(at_ms - zero_ms) / time.unit_ms,
    }))
}

pub(super) fn now(draft: &mut Draft<'_>, _: &mut Arguments<'_>) -> Outcome<Reply> {
    Ok(Reply::array(
        [draft.now_ms / 1000, draft.now_ms % 1000 * 1000].map(|part| part.to_string()),
    ))
}
