//! Reads commands, as arrays or as lines that people type: pure. It refuses by a length before the bytes come, and keeps
//! the arguments that it has, so a long command is read once.

use bytes::{Buf as _, Bytes, BytesMut};

use atoll_core::types::mixed::{VALUE_BYTES_MAX, numbers};

use crate::memory::{REQUEST_BYTES_MAX, WORD_BYTES};

const LINE_BYTES_MAX: usize = 64 << 10;
const WORDS_MAX: usize = 250_000;
/// Enough for a JWT.
const STRANGER_BYTES_MAX: usize = 32 << 10;
const UNBALANCED: &str = "unbalanced quotes in request";
const WRONG_LENGTH: &str =
    "a value does not match its declared length; count bytes, not characters";

/// What follows `Protocol error:`. Nothing can be read after it.
type Parsed<T> = Result<T, String>;

#[derive(Default)]
pub(crate) struct Parser {
    words: Vec<Bytes>,
    missing: usize,
    is_discarding: bool,
    /// What remains of the value that is being discarded.
    unread_bytes: Option<usize>,
    /// Of `words`.
    pub(crate) bytes: usize,
    /// Whether the client has yet to sign in.
    pub(crate) is_stranger: bool,
}

impl Parser {
    /// The words of the next command, at least one unless it was discarded; `None` until all of it has come.
    pub(crate) fn next(&mut self, input: &mut BytesMut) -> Parsed<Option<Vec<Bytes>>> {
        while self.missing == 0 {
            if input.starts_with(&[0x16, 0x03]) {
                return Err("this port does not use TLS; use redis:// instead of rediss://".into());
            }
            let Some(line) = line(input)? else {
                return Ok(None);
            };
            let words = match line.trim_ascii_end() {
                [b'*', digits @ ..] => self.begin(digits).map(|()| Vec::new())?,
                _ => typed(line)?,
            };
            input.advance(line.len());
            if !words.is_empty() {
                return Ok(Some(words));
            }
        }
        while self.missing > 0 {
            if self.is_discarding {
                if !self.skip_word(input)? {
                    return Ok(None);
                }
                self.missing -= 1;
                continue;
            }
            let Some(word) = self.word(input)? else {
                return Ok(None);
            };
            self.bytes += WORD_BYTES + word.len();
            self.words.push(word);
            self.missing -= 1;
        }
        (self.bytes, self.is_discarding) = (0, false);
        Ok(Some(std::mem::take(&mut self.words)))
    }

    /// The words that have arrived of an incomplete command.
    pub(crate) fn word_count(&self) -> usize {
        self.words.len()
    }

    /// The name of the command that has arrived in part.
    pub(crate) fn unfinished(&self) -> Option<&Bytes> {
        self.words.first()
    }

    /// Frees that command. [`Parser::next`] skips the rest of it.
    pub(crate) fn discard(&mut self) {
        (self.words, self.bytes, self.is_discarding) = (Vec::new(), 0, true);
    }

    /// Returns whether the word has ended.
    fn skip_word(&mut self, input: &mut BytesMut) -> Parsed<bool> {
        if self.unread_bytes.is_none() {
            self.unread_bytes = self.header(input)?.map(|(start, length)| start + length);
        }
        let Some(unread) = self.unread_bytes else {
            return Ok(false);
        };
        let skipped = unread.min(input.len());
        input.advance(skipped);
        self.unread_bytes = Some(unread - skipped);
        if input.len() < 2 {
            return Ok(false);
        }
        if !input.starts_with(b"\r\n") {
            return Err(WRONG_LENGTH.into());
        }
        input.advance(2);
        self.unread_bytes = None;
        Ok(true)
    }

    fn begin(&mut self, digits: &[u8]) -> Parsed<()> {
        let count = numbers::integer(digits).map(|count| count.try_into().unwrap_or(0));
        self.missing = count
            .filter(|count| *count <= WORDS_MAX)
            .ok_or("invalid multibulk length; a command can have at most 250,000 arguments")?;
        Ok(())
    }

    /// Where the next word starts, and its length.
    fn header(&self, input: &[u8]) -> Parsed<Option<(usize, usize)>> {
        let Some(line) = line(input)? else {
            return Ok(None);
        };
        let [b'$', digits @ ..] = line.trim_ascii_end() else {
            return Err(format!("expected '$', got '{}'", line[0].escape_ascii()));
        };
        let length = numbers::integer(digits).and_then(|length| usize::try_from(length).ok());
        let length = length
            .filter(|length| *length <= VALUE_BYTES_MAX)
            .ok_or("invalid bulk length; a value can be at most 8 MiB")?;
        if self.is_stranger && self.bytes + length > STRANGER_BYTES_MAX {
            return Err("unauthenticated bulk length; send AUTH first".into());
        }
        if self.bytes + length > REQUEST_BYTES_MAX {
            return Err("the command is too large; split it into parts of at most 16 MiB".into());
        }
        Ok(Some((line.len(), length)))
    }

    fn word(&self, input: &mut BytesMut) -> Parsed<Option<Bytes>> {
        let Some((start, length)) = self.header(input)? else {
            return Ok(None);
        };
        let end = start + length + 2;
        let Some(word) = input.get(start..end) else {
            return Ok(None);
        };
        let word = Bytes::copy_from_slice(word.strip_suffix(b"\r\n").ok_or(WRONG_LENGTH)?);
        input.advance(end);
        Ok(Some(word))
    }
}

/// With its end.
fn line(input: &[u8]) -> Parsed<Option<&[u8]>> {
    match input
        .iter()
        .take(LINE_BYTES_MAX)
        .position(|byte| *byte == b'\n')
    {
        None if input.len() >= LINE_BYTES_MAX => {
            Err("too big inline request; a line can be at most 64 KiB".into())
        }
        end => Ok(end.map(|end| &input[..=end])),
    }
}

/// A web page can have a browser post commands to any port, so nothing is read after a line of HTTP.
fn typed(line: &[u8]) -> Parsed<Vec<Bytes>> {
    let mut rest = line
        .strip_prefix("\u{FEFF}".as_bytes())
        .unwrap_or(line)
        .trim_ascii();
    if [b" HTTP/1.0", b" HTTP/1.1", b" HTTP/2.0"]
        .iter()
        .any(|end| rest.ends_with(*end))
    {
        return Err(
            "this port serves the Redis protocol; send HTTP requests to the node's HTTP port"
                .into(),
        );
    }
    let mut words = Vec::new();
    while !rest.is_empty() {
        words.push(typed_word(&mut rest)?);
        rest = rest.trim_ascii_start();
    }
    Ok(words)
}

fn typed_word(text: &mut &[u8]) -> Parsed<Bytes> {
    let (mut word, mut quote) = (Vec::new(), None);
    let ends = |rest: &[u8]| rest.first().is_none_or(u8::is_ascii_whitespace);
    while quote.is_some() || !ends(text) {
        let (byte, rest) = match (quote, *text) {
            (Some(b'"'), [b'\\', b'x', high, low, rest @ ..])
                if hexadecimal(*high, *low).is_some() =>
            {
                (hexadecimal(*high, *low), rest)
            }
            (Some(b'"'), [b'\\', letter, rest @ ..])
            | (Some(_), [b'\\', letter @ b'\'', rest @ ..]) => {
                let control = b"nrtba".iter().position(|known| known == letter);
                (
                    Some(control.map_or(*letter, |at| b"\n\r\t\x08\x07"[at])),
                    rest,
                )
            }
            (None, [opening @ (b'"' | b'\''), rest @ ..]) => {
                quote = Some(*opening);
                (None, rest)
            }
            (Some(opening), [closing, rest @ ..]) if opening == *closing => {
                quote = ends(rest).then_some(None).ok_or(UNBALANCED)?;
                (None, rest)
            }
            (_, [byte, rest @ ..]) => (Some(*byte), rest),
            (_, []) => return Err(UNBALANCED.into()),
        };
        word.extend(byte);
        *text = rest;
    }
    Ok(word.into())
}

fn hexadecimal(high: u8, low: u8) -> Option<u8> {
    (char::from(high).to_digit(16)? * 16 + char::from(low).to_digit(16)?)
        .try_into()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_discarded_command_is_skipped_without_being_buffered() {
        let sent = b"*3\r\n$3\r\nSET\r\n$12\r\n\r\nFLUSHALL\r\n\r\n$0\r\n\r\nPING\r\n";
        for arrived in 13..sent.len() - 6 {
            let (mut parser, mut input) = (Parser::default(), BytesMut::from(&sent[..arrived]));
            assert_eq!(parser.next(&mut input), Ok(None));
            assert!(parser.unfinished().is_some());
            parser.discard();
            let mut read = Vec::<Vec<Bytes>>::new();
            for byte in sent[arrived..].chunks(1) {
                input.extend_from_slice(byte);
                read.extend(parser.next(&mut input).unwrap());
                assert!(input.len() < 6 && parser.bytes == 0);
            }
            assert_eq!(read, [vec![], vec!["PING"]]);
        }
    }

    #[test]
    fn commands_are_the_same_however_their_bytes_are_split() {
        let sent = b"*0\r\n\r\n*2\r\n$3\r\nGET\r\n$2\r\n\r\n\r\nset  \"a\\x41\\n\" 'it\\'s' \"\"\n";
        for size in 1..=sent.len() {
            let (mut parser, mut input, mut read) =
                (Parser::default(), BytesMut::new(), Vec::new());
            for part in sent.chunks(size) {
                input.extend_from_slice(part);
                read.extend(std::iter::from_fn(|| parser.next(&mut input).unwrap()));
            }
            assert_eq!(read, [vec!["GET", "\r\n"], vec!["set", "aA\n", "it's", ""]]);
        }
    }
}
