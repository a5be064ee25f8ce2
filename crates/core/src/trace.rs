//! Where a request stands in a trace, in the words of W3C's Trace Context. Between programs it travels as the text
//! `traceparent`, and within an entry as two numbers, if the trace is kept.

/// `00-<32 hexadecimal digits>-<16>-<2>`.
const TRACEPARENT_BYTES: usize = 55;
const DIGITS: &[u8; 16] = b"0123456789abcdef";

/// A span of a trace that is kept, as those below it name it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TraceContext {
    /// The trace's id; not 0.
    pub trace: u128,
    /// The span's own; not 0.
    pub span: u64,
}

/// What a request says of the trace that it belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Parent {
    /// It is kept: the request is below this span.
    Kept(TraceContext),
    /// Nothing of it is.
    NotKept,
}

impl Parent {
    /// Reads a `traceparent` of version 00 or a later one; none when it is not one.
    #[must_use]
    pub fn read(traceparent: &[u8]) -> Option<Parent> {
        let is_whole = traceparent.len() == TRACEPARENT_BYTES
            && [2, 35, 52].iter().all(|&at| traceparent[at] == b'-');
        if !is_whole || traceparent.starts_with(b"ff") {
            return None;
        }
        number(&traceparent[..2])?;
        let (trace, span) = (number(&traceparent[3..35])?, number(&traceparent[36..52])?);
        let flags = number(&traceparent[53..])?;
        let context = TraceContext::new(trace, u64::try_from(span).ok()?)?;
        Some(if flags & 1 == 1 {
            Parent::Kept(context)
        } else {
            Parent::NotKept
        })
    }

    /// The context, if the trace is kept.
    #[must_use]
    pub fn kept(self) -> Option<TraceContext> {
        match self {
            Parent::Kept(context) => Some(context),
            Parent::NotKept => None,
        }
    }
}

impl TraceContext {
    /// None when an id is 0, which is no id.
    #[must_use]
    pub fn new(trace: u128, span: u64) -> Option<TraceContext> {
        (trace != 0 && span != 0).then_some(TraceContext { trace, span })
    }

    /// For other programs.
    #[must_use]
    pub fn traceparent(&self) -> [u8; TRACEPARENT_BYTES] {
        let mut out = [b'-'; TRACEPARENT_BYTES];
        write(&mut out[..2], &[0]);
        write(&mut out[3..35], &self.trace.to_be_bytes());
        write(&mut out[36..52], &self.span.to_be_bytes());
        write(&mut out[53..], &[1]);
        out
    }
}

/// The first and the second half of a trace's id. Ratios are judged by the second one, and a trace that begins here has it
/// as the id of its first span.
#[must_use]
#[allow(clippy::cast_possible_truncation, reason = "each is half of it")]
pub fn halves(trace: u128) -> [u64; 2] {
    [(trace >> 64) as u64, trace as u64]
}

/// Of up to 32 digits.
fn number(digits: &[u8]) -> Option<u128> {
    let mut values = digits.iter().map(|&digit| value(digit));
    values.try_fold(0, |all, value| Some(all << 4 | u128::from(value?)))
}

/// The standard has small digits only.
fn value(digit: u8) -> Option<u8> {
    match digit {
        b'0'..=b'9' => Some(digit - b'0'),
        b'a'..=b'f' => Some(digit - b'a' + 10),
        _ => None,
    }
}

fn write(digits: &mut [u8], bytes: &[u8]) {
    for (pair, byte) in digits.as_chunks_mut::<2>().0.iter_mut().zip(bytes) {
        pair[0] = DIGITS[usize::from(byte >> 4)];
        pair[1] = DIGITS[usize::from(byte & 15)];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEPT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const CONTEXT: TraceContext = TraceContext {
        trace: 0x0af7_6519_16cd_43dd_8448_eb21_1c80_319c,
        span: 0xb7ad_6b71_6920_3331,
    };

    #[test]
    fn a_context_is_written_as_it_was_read() {
        assert_eq!(Parent::read(KEPT.as_bytes()), Some(Parent::Kept(CONTEXT)));
        assert_eq!(CONTEXT.traceparent(), KEPT.as_bytes());
    }

    #[test]
    fn the_last_bit_says_whether_a_trace_is_kept() {
        for (flags, is_kept) in [("00", false), ("02", false), ("03", true), ("ff", true)] {
            let parent = Parent::read(format!("{}{flags}", &KEPT[..53]).as_bytes());
            let kept = parent.and_then(Parent::kept);
            assert_eq!(kept, is_kept.then_some(CONTEXT), "{flags}");
            assert!(parent.is_some(), "{flags}");
        }
    }

    #[test]
    fn what_is_no_traceparent_is_not_read() {
        let zero = |at: std::ops::Range<usize>| {
            let mut text = KEPT.to_owned();
            text.replace_range(at.clone(), &"0".repeat(at.len()));
            text
        };
        let bad = [
            String::new(),
            KEPT[..54].to_owned(),
            format!("{KEPT}0"),
            KEPT.replace("0af7", "0AF7"),
            KEPT.replacen("00-", "ff-", 1),
            KEPT.replacen("00-", "0x-", 1),
            KEPT.replacen('-', "0", 1),
            KEPT.replace("-01", "-0x"),
            zero(3..35),
            zero(36..52),
        ];
        for text in bad {
            assert_eq!(Parent::read(text.as_bytes()), None, "{text:?}");
        }
    }
}
