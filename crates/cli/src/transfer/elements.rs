//! JSON values that follow one another over lines: elements of an array, or one printed after the other.
//!
//! Only where a value ends is judged here; whether it is JSON, by who reads it.

use std::io::{self, BufRead};

use super::records::{RECORD_BYTES_MAX, Record, Records, endless, unreadable, whole};
use crate::failure::Failure;
use crate::json;

/// Elements still to come.
pub(crate) struct Elements<R> {
    text: R,
    number: u64,
    around: Around,
    state: State,
    /// The names of the members that lead to the elements.
    path: Vec<String>,
    /// The bracket that ends the elements.
    closing: u8,
    /// Whether a DynamoDB response refers to a further page.
    has_next_page: bool,
}

/// What elements stand in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Around {
    /// Nothing: they follow one another.
    Nothing,
    /// An array.
    Array,
    /// The array of an object's member, so called.
    Member(&'static str),
    /// An object or array whose names or indexes are the keys.
    Keyed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Before,
    First,
    Within,
    Ended,
}

/// Why there is no next value.
enum Fault {
    Io(io::Error),
    CutOff,
    Endless,
    NoMember(String),
    /// What stands there, and what should.
    Unexpected(char, &'static str),
}

impl From<io::Error> for Fault {
    fn from(error: io::Error) -> Self {
        Fault::Io(error)
    }
}

impl<R: BufRead> Elements<R> {
    pub(crate) fn new(text: R, around: Around) -> Self {
        Elements {
            text,
            number: 0,
            around,
            state: State::Before,
            path: match around {
                Around::Member(name) => vec![name.to_owned()],
                Around::Nothing | Around::Array | Around::Keyed => Vec::new(),
            },
            closing: b']',
            has_next_page: false,
        }
    }

    /// Reads the children of a path such as `shop/users` as `{"key": …, "value": …}` records.
    pub(crate) fn keyed(text: R, path: &str) -> Self {
        let names = path.split('/').filter(|name| !name.is_empty());
        Elements {
            path: names.map(str::to_owned).collect(),
            ..Elements::new(text, Around::Keyed)
        }
    }

    fn element(&mut self) -> Result<Option<Vec<u8>>, Fault> {
        if self.state == State::Before {
            self.enter()?;
            self.state = State::First;
        }
        let next = self.peek()?;
        let is_over = match (self.around, next) {
            (_, _) if self.state == State::Ended => true,
            (Around::Nothing, None) => true,
            (Around::Nothing, Some(_)) => false,
            (_, None) => return Err(Fault::CutOff),
            (_, Some(byte)) if byte == self.closing => {
                self.leave()?;
                true
            }
            (_, Some(_)) if self.state == State::First => false,
            (_, Some(_)) => {
                let expected = if self.closing == b']' {
                    "a comma or ]"
                } else {
                    "a comma or }"
                };
                self.expect(b',', expected)?;
                false
            }
        };
        self.state = if is_over { State::Ended } else { State::Within };
        if is_over {
            return Ok(None);
        }
        if self.around == Around::Keyed {
            return self.keyed_element().map(Some);
        }
        self.value().map(Some)
    }

    /// Firebase exports integer IDs as an array, with `null` in the gaps. A gap becomes an empty record.
    fn keyed_element(&mut self) -> Result<Vec<u8>, Fault> {
        let id = if self.closing == b']' {
            self.number.to_string()
        } else {
            self.name()?
        };
        let value = self.value()?;
        if value == b"null" || id == ".priority" {
            return Ok(Vec::new());
        }
        let mut record = format!("{{\"key\":{},\"value\":", json::quoted(&id)).into_bytes();
        record.extend(value);
        record.push(b'}');
        Ok(record)
    }

    /// To the first element.
    fn enter(&mut self) -> Result<(), Fault> {
        for wanted in self.path.clone() {
            self.expect(b'{', "{")?;
            while self.name()? != wanted {
                self.scan(false)?;
                if self.peek()? == Some(b'}') {
                    return Err(Fault::NoMember(wanted));
                }
                self.expect(b',', "a comma")?;
            }
        }
        let is_array = self.peek()? == Some(b'[');
        match self.around {
            Around::Nothing => Ok(()),
            Around::Keyed if !is_array => {
                self.closing = b'}';
                self.expect(b'{', "an object")
            }
            Around::Array | Around::Member(_) | Around::Keyed => self.expect(b'[', "["),
        }
    }

    /// From the last element to the end of the file, which has to be whole.
    fn leave(&mut self) -> Result<(), Fault> {
        self.expect(self.closing, "a closing bracket")?;
        for _ in 0..self.path.len() {
            while self.peek()? == Some(b',') {
                self.expect(b',', "a comma")?;
                let name = self.name()?;
                if matches!(name.as_str(), "LastEvaluatedKey" | "NextToken")
                    && self.peek()? != Some(b'n')
                {
                    self.has_next_page = true;
                }
                self.scan(false)?;
            }
            self.expect(b'}', "}")?;
        }
        match self.peek()? {
            None => Ok(()),
            Some(other) => Err(Fault::Unexpected(char::from(other), "the end of the file")),
        }
    }

    fn name(&mut self) -> Result<String, Fault> {
        let first = char::from(self.peek()?.ok_or(Fault::CutOff)?);
        let name = serde_json::from_slice::<String>(&self.value()?);
        let name = name.map_err(|_| Fault::Unexpected(first, "a name in quotes"))?;
        self.expect(b':', "a colon")?;
        Ok(name)
    }

    fn expect(&mut self, wanted: u8, told: &'static str) -> Result<(), Fault> {
        match self.peek()? {
            Some(found) if found == wanted => {
                self.text.consume(1);
                Ok(())
            }
            Some(found) => Err(Fault::Unexpected(char::from(found), told)),
            None => Err(Fault::CutOff),
        }
    }

    /// The next byte that is no space.
    fn peek(&mut self) -> Result<Option<u8>, Fault> {
        loop {
            let piece = self.text.fill_buf()?;
            if piece.is_empty() {
                return Ok(None);
            }
            let spaces = piece.iter().take_while(|byte| byte.is_ascii_whitespace());
            let spaces = spaces.count();
            let next = piece.get(spaces).copied();
            self.text.consume(spaces);
            if next.is_some() {
                return Ok(next);
            }
        }
    }

    /// All of the next value.
    fn value(&mut self) -> Result<Vec<u8>, Fault> {
        self.scan(true)
    }

    /// Moves past the next value. A value that is not kept can have any size.
    fn scan(&mut self, is_kept: bool) -> Result<Vec<u8>, Fault> {
        self.peek()?;
        let mut value = Vec::new();
        let mut scan = Scan::default();
        loop {
            let piece = self.text.fill_buf()?;
            if piece.is_empty() {
                let is_whole = scan.is_bare && !value.is_empty();
                return is_whole.then_some(value).ok_or(Fault::CutOff);
            }
            let end = piece
                .iter()
                .enumerate()
                .find_map(|(at, byte)| match scan.pass(*byte) {
                    Passed::Within => None,
                    Passed::Last => Some(at + 1),
                    Passed::Behind => Some(at),
                });
            let taken = end.unwrap_or(piece.len());
            value.extend_from_slice(&piece[..taken]);
            self.text.consume(taken);
            if end.is_some() && !value.is_empty() {
                return Ok(value);
            }
            if end.is_some() {
                let found = self.peek()?.ok_or(Fault::CutOff)?;
                return Err(Fault::Unexpected(char::from(found), "a value"));
            }
            if !is_kept {
                value.truncate(1);
            }
            if value.len() > RECORD_BYTES_MAX {
                return Err(Fault::Endless);
            }
        }
    }
}

impl<R: BufRead + Send> Records for Elements<R> {
    fn next(&mut self) -> Result<Option<Record>, Failure> {
        let number = self.number + 1;
        let place = format!("element {number}");
        match self.element() {
            Ok(None) => Ok(None),
            Ok(Some(text)) => {
                self.number = number;
                let text = whole(text, &place)?;
                Ok(Some(Record { number, text }))
            }
            Err(Fault::Io(error)) => Err(unreadable(&place, &error)),
            Err(Fault::CutOff) => Err(unreadable(&place, &io::ErrorKind::UnexpectedEof.into())),
            Err(Fault::Endless) => Err(endless(&place)),
            Err(Fault::NoMember(name)) => Err(Failure::new(format!(
                "the JSON object has no member `{name}`; names are case-sensitive"
            ))),
            Err(Fault::Unexpected(found, wanted)) => Err(Failure::new(format!(
                "{place}: expected {wanted}, found {found}"
            ))),
        }
    }

    fn warnings(&self) -> Vec<String> {
        let warning =
            "The file is only one page of a DynamoDB scan. Import the remaining pages too.";
        Vec::from_iter(self.has_next_page.then(|| warning.to_owned()))
    }
}

/// Where one value ends.
#[derive(Default)]
struct Scan {
    depth: usize,
    is_text: bool,
    is_escaped: bool,
    /// A number, `true`, `false` or `null`: it ends before what follows.
    is_bare: bool,
}

enum Passed {
    Within,
    Last,
    Behind,
}

impl Scan {
    fn pass(&mut self, byte: u8) -> Passed {
        if self.is_text {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' => self.is_escaped = true,
                b'"' => {
                    self.is_text = false;
                    return self.end_of_part();
                }
                _ => {}
            }
            return Passed::Within;
        }
        match byte {
            b',' | b']' | b'}' | b':' if self.depth == 0 => return Passed::Behind,
            _ if byte.is_ascii_whitespace() && self.depth == 0 => return Passed::Behind,
            b'"' | b'{' | b'[' if self.is_bare => return Passed::Behind,
            b'"' => self.is_text = true,
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => {
                self.depth -= 1;
                return self.end_of_part();
            }
            _ => self.is_bare = self.depth == 0,
        }
        Passed::Within
    }

    fn end_of_part(&self) -> Passed {
        if self.depth == 0 {
            Passed::Last
        } else {
            Passed::Within
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use std::io::BufReader;

    use super::*;

    /// All elements, or what was read and why no more.
    fn read(text: &str, around: Around) -> (Vec<String>, Option<String>) {
        // Pieces of three bytes: every value is cut somewhere.
        let mut elements = Elements::new(BufReader::with_capacity(3, text.as_bytes()), around);
        let mut read = Vec::new();
        loop {
            match elements.next() {
                Ok(Some(record)) => read.push(record.text),
                Ok(None) => return (read, None),
                Err(failure) => return (read, Some(failure.to_string())),
            }
        }
    }

    #[test]
    fn elements_come_one_by_one_as_they_were_written() {
        let text = "[ {\"a\": \"]}\\\"\"} ,\r\n[1,[2]],\n\"x,y\", 1.10,null ]\n";
        let expected = ["{\"a\": \"]}\\\"\"}", "[1,[2]]", "\"x,y\"", "1.10", "null"];
        assert_eq!(
            read(text, Around::Array),
            (expected.map(str::to_owned).to_vec(), None)
        );
        assert_eq!(read("[]", Around::Array), (Vec::new(), None));
        let printed = "{\n  \"a\": 1\n}\n{\"b\":2}{}\n";
        let expected = ["{\n  \"a\": 1\n}", "{\"b\":2}", "{}"];
        assert_eq!(read(printed, Around::Nothing).0, expected);
    }

    #[test]
    fn rows_are_found_in_their_object() {
        let text = "{\"total_rows\":2,\"offset\":0,\"rows\":[\r\n{\"id\":\"a\"},\r\n{\"id\":\"b\"}\r\n],\"update_seq\":7}\n";
        let (rows, fault) = read(text, Around::Member("rows"));
        assert_eq!(
            (rows.join(" "), fault),
            ("{\"id\":\"a\"} {\"id\":\"b\"}".to_owned(), None)
        );
    }

    #[test]
    fn a_file_that_is_not_whole_is_told_after_what_it_holds() {
        for (text, around, count, words) in [
            (
                "[{\"a\":1},{\"a\"",
                Around::Array,
                1,
                "element 2: the file is truncated",
            ),
            (
                "[{\"a\":1}",
                Around::Array,
                1,
                "element 2: the file is truncated",
            ),
            ("{\"rows\":[{}]", Around::Member("rows"), 1, "truncated"),
            (
                "[{} {}]",
                Around::Array,
                1,
                "expected a comma or ], found {",
            ),
            ("[{},]", Around::Array, 1, "expected a value, found ]"),
            (
                "[{}] [{}]",
                Around::Array,
                1,
                "expected the end of the file, found [",
            ),
        ] {
            let (read, fault) = read(text, around);
            assert_eq!(read.len(), count, "{text}");
            assert!(fault.clone().unwrap().contains(words), "{text}: {fault:?}");
        }
    }
}
