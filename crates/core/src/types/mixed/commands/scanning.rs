//! Walks over a database's keys, or a key's elements. A cursor is a spread, and so means the same on every node.

use bytes::Bytes;

use super::Arguments;
use crate::state::SlotName;
use crate::types::mixed::element::Element;
use crate::types::mixed::fault::{SYNTAX, demand};
use crate::types::mixed::{Draft, Kind, Outcome, Reply, Span, glob, index, names};
use crate::{Key, Level};

/// Up to so many keys are looked at one by one where a command concerns all.
const FEW_KEYS: usize = 10_000;
/// A key with no more elements is one page, as a small one is in Redis.
const FEW_ELEMENTS: usize = 512;
/// `SCAN` takes no further keys after this many bytes of names, whatever its `COUNT`.
const NAMES_BYTES: usize = 8 << 20;

struct Scan<'a> {
    span: Span,
    pattern: Option<&'a Bytes>,
    kind: Option<String>,
}

struct Page {
    rows: Vec<Bytes>,
    cursor: u64,
}

impl<'a> Scan<'a> {
    fn from_cursor(cursor: &[u8]) -> Outcome<Scan<'a>> {
        let cursor = str::from_utf8(cursor)
            .ok()
            .and_then(|text| text.parse().ok());
        let from = index::from_head(cursor.ok_or("ERR invalid cursor")?);
        Ok(Scan {
            span: Span {
                from,
                count: 10,
                ..Span::ALL
            },
            pattern: None,
            kind: None,
        })
    }

    fn read_options(&mut self, args: &mut Arguments<'a>) -> Outcome<()> {
        while let Some(word) = args.word() {
            match &*word {
                "count" => {
                    self.span.count = usize::try_from(args.integer()?)
                        .unwrap_or(0)
                        .min(10 * FEW_KEYS);
                }
                "match" => self.pattern = Some(args.next()?),
                "type" if args.command.name == "scan" => {
                    self.kind = Some(args.word().ok_or(SYNTAX)?);
                }
                _ => return Err(SYNTAX.into()),
            }
            demand(self.span.count > 0, SYNTAX)?;
        }
        Ok(())
    }

    /// It never ends between two rows of one spread.
    fn page(&self, mut read: impl FnMut(Span) -> Outcome<Vec<Bytes>>) -> Outcome<Page> {
        let mut rows = read(self.span.clone())?;
        let Some(last) = rows.last().filter(|_| rows.len() == self.span.count) else {
            return Ok(Page { rows, cursor: 0 });
        };
        let cursor = index::head(last) + 1;
        rows.extend(read(Span {
            from: index::after(last),
            to: index::from_head(cursor),
            ..Span::ALL
        })?);
        Ok(Page { rows, cursor })
    }

    /// Like [`Scan::page`] for the keys of the database, with a limit on memory.
    fn key_page(&mut self, draft: &Draft<'_>) -> Outcome<Page> {
        if draft.level < Level::ALLOWANCES && draft.space.is_applying() {
            return self.page(|span| draft.key_rows(&span));
        }
        let (wanted, mut rows, mut bytes) = (self.span.count, Vec::new(), 0_usize);
        loop {
            self.span.count = FEW_KEYS.min(wanted - rows.len());
            let Page { rows: more, cursor } = self.page(|span| draft.key_rows(&span))?;
            bytes += more.iter().map(Bytes::len).sum::<usize>();
            rows.extend(more);
            if cursor == 0 || rows.len() >= wanted || bytes >= NAMES_BYTES {
                return Ok(Page { rows, cursor });
            }
            self.span.from = index::from_head(cursor);
        }
    }

    fn wants(&self, draft: &Draft<'_>, name: &[u8]) -> Outcome<bool> {
        let Some(pattern) = self.pattern else {
            return Ok(true);
        };
        draft.effort.work(pattern.len() * name.len() / 64)?;
        Ok(glob::matches(pattern, name))
    }

    /// Those of these rows' keys that are there, and wanted.
    fn names(&self, draft: &Draft<'_>, rows: &[Bytes]) -> Outcome<Vec<Bytes>> {
        let is_wanted = |kind: Kind| self.kind.as_ref().is_none_or(|name| name == kind.name());
        let mut found = Vec::new();
        for key in rows.iter().filter_map(key_in) {
            let name = names::bytes(key.as_str());
            if self.wants(draft, &name)?
                && draft.is_in_database(&name)
                && draft.kind_of(&key)?.is_some_and(is_wanted)
            {
                found.push(name);
            }
        }
        Ok(found)
    }

    /// Goes on from page to page until it has so many names.
    fn gather(mut self, draft: &Draft<'_>, enough: usize) -> Outcome<Vec<Bytes>> {
        let mut found = Vec::new();
        loop {
            let Page { rows, cursor } = self.page(|span| draft.key_rows(&span))?;
            found.extend(self.names(draft, &rows)?);
            if cursor == 0 || found.len() >= enough {
                return Ok(found);
            }
            (self.span.from, self.span.count) =
                (index::from_head(cursor), FEW_KEYS.min(4 * self.span.count));
        }
    }
}

fn key_in(row: &Bytes) -> Option<Key> {
    Key::new(index::id_in(Kind::Set, row)).ok()
}

fn answer(cursor: u64, found: Vec<Bytes>) -> Reply {
    Reply::Array(vec![cursor.to_string().into(), Reply::array(found)])
}

pub(super) fn scan(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let mut scan = Scan::from_cursor(args.next()?)?;
    scan.read_options(args)?;
    let Page { mut rows, cursor } = scan.key_page(draft)?;
    if let Some(prefixes) = &draft.scan_prefixes {
        let is_listed = |key: Key| {
            prefixes
                .iter()
                .any(|prefix| key.as_str().starts_with(prefix.as_str()))
        };
        rows.retain(|row| key_in(row).is_some_and(is_listed));
    }
    Ok(answer(cursor, scan.names(draft, &rows)?))
}

/// A sorted set is one page: its rows move with their scores.
pub(super) fn elements(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, mut scan, kind) = (args.next()?, Scan::from_cursor(args.next()?)?, args.kind());
    let key = draft.open(name, kind)?;
    if key.exists() {
        scan.read_options(args)?;
    }
    if kind == Kind::SortedSet || key.length() <= FEW_ELEMENTS {
        scan.span = Span::ALL;
    }
    let (Page { rows, cursor }, mut found) = (scan.page(|span| key.rows(span))?, Vec::new());
    for Element { name, value } in rows
        .iter()
        .map(|row| key.element(row))
        .collect::<Outcome<Vec<_>>>()?
    {
        if scan.wants(draft, &name)? {
            found.push(name);
            found.extend((kind != Kind::Set).then_some(value));
        }
    }
    Ok(answer(cursor, found))
}

pub(super) fn keys(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let scan = Scan {
        pattern: args.optional(),
        ..Scan::from_cursor(b"0")?
    };
    Ok(Reply::array(scan.gather(draft, usize::MAX)?))
}

pub(super) fn random(draft: &mut Draft<'_>, _: &mut Arguments<'_>) -> Outcome<Reply> {
    const CHOICE: usize = 10;
    let cursor = (draft.draw() % index::SPREAD_END).to_string();
    let mut found = Scan::from_cursor(cursor.as_bytes())?.gather(draft, CHOICE)?;
    if found.len() < CHOICE {
        found.extend(Scan::from_cursor(b"0")?.gather(draft, CHOICE)?);
    }
    Ok((!found.is_empty())
        .then(|| found[draft.draw_below(found.len())].clone())
        .into())
}

/// Of many keys, those count too that have expired and are not swept yet.
pub(super) fn count(draft: &mut Draft<'_>, _: &mut Arguments<'_>) -> Outcome<Reply> {
    Ok(match draft.key_count()? {
        ..=FEW_KEYS => Scan::from_cursor(b"0")?.gather(draft, usize::MAX)?.len(),
        many => many,
    }
    .into())
}

/// As part of a transaction or script. Alone, a node deletes page by page.
pub(super) fn flush(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let _ = args.has("sync") || args.has("async");
    args.end()?;
    let database = draft.listed()?;
    let rules = &draft.space.lens(database)?.spec.rules;
    let is_plain = rules.homes.is_none() && !rules.by_majority && draft.key_count()? <= FEW_KEYS;
    demand(
        is_plain,
        "ERR FLUSHDB is not atomic with over 10,000 keys, home regions or majority writes; run it alone",
    )?;
    for key in draft.key_rows(&Span::ALL)?.iter().filter_map(key_in) {
        draft.at(SlotName::root(database, &key))?.clear();
    }
    Ok(Reply::OK)
}
