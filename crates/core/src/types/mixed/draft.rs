//! Commands that run on one instant of the state, and see what those before them did. Nothing is written here.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::rc::Rc;

use bytes::Bytes;

use super::effort::Effort;
use super::element::{Element, Kind};
use super::fault::{WRONG_TYPE, demand};
use super::key::KeyDraft;
use super::stored::{MixedKey, Stored};
use super::typed::TypedKey;
use super::{Call, Fault, Keyspace, Outcome, Reply, Scope, Span, Watched, index, position};
use crate::intent::{Action, Intent, Refusal, Rejection};
use crate::state::SlotName;
use crate::{DataType, Key, Level};

/// A listing counts no values as work, so it reads a larger key only once.
const REREAD_BYTES_MAX: usize = 16 << 10;
/// A listing loads this many keys before it counts their memory.
const LISTED_AT_ONCE: usize = 10_000;

/// The keys that some commands have read and changed.
pub struct Draft<'a> {
    pub(super) space: &'a dyn Keyspace,
    pub(super) scope: &'a Scope,
    pub(super) now_ms: u64,
    /// A change to what a command stores must depend on this level, because all versions apply the same log.
    pub(super) level: Level,
    pub(super) effort: Rc<Effort<'a>>,
    keys: BTreeMap<SlotName, Box<KeyDraft<'a>>>,
    /// The stored kinds of the large keys that were listed.
    listed_kinds: RefCell<BTreeMap<Key, Option<Kind>>>,
    drawn: u64,
    /// [`Call::needs_all_members`] of the current command.
    needs_all: bool,
    /// If set, `SCAN` lists only keys with these prefixes. Apply never sets this.
    pub scan_prefixes: Option<Vec<String>>,
    /// Lets `GET` and `MGET` use cached strings. [`Draft::seen`] then omits their keys, so scripts and apply never set this.
    pub uses_cached_strings: bool,
}

impl<'a> Draft<'a> {
    /// One that has done nothing yet. Keys that have expired by `now_ms` are absent.
    #[must_use]
    pub fn new(space: &'a dyn Keyspace, scope: &'a Scope, now_ms: u64, level: Level) -> Self {
        Draft {
            space,
            scope,
            now_ms,
            // A region can declare and read a Mixed collection before the store has reached its level.
            level: level.max(Level::MIXED),
            effort: Rc::new(Effort::new(space, level)),
            keys: BTreeMap::new(),
            listed_kinds: RefCell::default(),
            drawn: 0,
            needs_all: false,
            scan_prefixes: None,
            uses_cached_strings: false,
        }
    }

    /// Runs a command. Its own error is a reply.
    ///
    /// # Errors
    /// When the draft is of no use any more.
    pub fn run(&mut self, call: &Call) -> Outcome<Reply> {
        if call.command.level > self.level {
            let detail = format!(
                "command '{}' needs feature level {}; finish upgrading the store first",
                call.command.name, call.command.level
            );
            return Err(Refusal::RegionTooOld.because(detail).into());
        }
        self.drawn = call.seed;
        self.needs_all = call.needs_all_members();
        let (is_removal, is_derived) = (call.is_removal(self.now_ms), call.is_read_modify_write());
        self.effort.begin_command();
        match call.command.run(self, &call.arguments) {
            Err(Fault::Error(error)) if self.effort.has_written.get() => {
                let (_code, why) = error.split_once(' ').unwrap_or_default();
                Err(Rejection::InvalidValue(why.to_owned()).into())
            }
            Err(Fault::Error(error)) => Ok(Reply::Error(error)),
            Ok(reply) if is_removal || is_derived => {
                let scope = self.scope;
                for root in call.keys().flat_map(|name| scope.locate(name)) {
                    if let Some(key) = self.keys.get_mut(&root) {
                        key.is_removal_target |= is_removal;
                        key.is_derived |= is_derived;
                    }
                }
                Ok(reply)
            }
            outcome => outcome,
        }
    }

    /// Counts an encoded reply that the caller keeps until the draft ends.
    ///
    /// # Errors
    /// When the memory is unavailable.
    pub fn keep_reply(&self, bytes: usize) -> Outcome<()> {
        self.effort.end_command(bytes)
    }

    /// A delete for each expired key from which a command tried to remove something.
    #[must_use]
    pub fn expired_deletes(&self) -> Vec<Intent> {
        self.keys
            .iter()
            .filter(|(_, key)| key.is_expired_target())
            .map(|(root, _)| Intent::for_key(root, Action::Delete))
            .collect()
    }

    /// What its commands have cost, in the unit of [`READ_WORK`](crate::extent::READ_WORK).
    #[must_use]
    pub fn work(&self) -> usize {
        self.effort.spent()
    }

    /// Whether the command that ran last has changed something.
    #[must_use]
    pub fn has_written(&self) -> bool {
        self.effort.has_written.get()
    }

    /// Whether a call that has run found a key expired that was still live at `since_ms`.
    #[must_use]
    pub fn found_expired_since(&self, call: &Call, since_ms: u64) -> bool {
        call.keys()
            .flat_map(|name| self.scope.locate(name))
            .filter_map(|root| self.keys.get(&root))
            .any(|key| key.has_expired_since(since_ms))
    }

    /// Whether all these keys were as they had been when the draft began.
    ///
    /// # Errors
    /// When one cannot be read.
    pub fn finds_unchanged(&mut self, watched: &[Watched]) -> Outcome<bool> {
        for Watched { root, tag } in watched {
            let key = self.at(root.clone())?;
            key.is_derived = true;
            if key.tag() != *tag {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// All keys that it has read, as they were.
    #[must_use]
    pub fn seen(&self) -> Vec<Watched> {
        self.keys
            .iter()
            .map(|(root, key)| Watched {
                root: root.clone(),
                tag: key.tag(),
            })
            .collect()
    }

    /// What makes the state as the draft has it. They hold only for that very state.
    ///
    /// # Errors
    /// When it cannot be read, or a typed collection cannot hold a value.
    pub fn into_intents(self) -> Outcome<Vec<Intent>> {
        let written: usize = self.keys.values().filter(|key| key.is_written).count();
        self.effort.keep(written * Effort::OPERATION)?;
        self.space.removed().hold(self.effort.memory_bytes())?;
        let mut intents = Vec::new();
        for key in self.keys.into_values() {
            let is_derived = key.is_derived && self.level >= Level::READ_MODIFY_WRITES;
            intents.extend(key.into_intents()?.into_iter().map(|intent| Intent {
                is_derived,
                ..intent
            }));
        }
        Ok(intents)
    }

    /// A string's value, without loading its key. `None` says nothing about the key.
    pub(super) fn cached_string(&self, name: &Bytes) -> Outcome<Option<Bytes>> {
        if !self.uses_cached_strings {
            return Ok(None);
        }
        let root = self.scope.locate(name)?;
        let is_mixed = self.space.lens(&root.collection)?.spec.data_type == DataType::Mixed;
        if !is_mixed || self.keys.contains_key(&root) {
            return Ok(None);
        }
        let found = self.space.cached_string(&root, self.now_ms)?;
        if let Some(value) = &found {
            self.effort.read(value.len())?;
        }
        Ok(found)
    }

    /// A key as what it is.
    pub(super) fn any(&mut self, name: &Bytes) -> Outcome<&mut KeyDraft<'a>> {
        self.at(self.scope.locate(name)?)
    }

    /// A key that is of this kind, or absent.
    pub(super) fn open(&mut self, name: &Bytes, kind: Kind) -> Outcome<&mut KeyDraft<'a>> {
        let key = self.any(name)?;
        demand(
            key.can_be(kind) && key.shown().is_none_or(|shown| shown == kind),
            WRONG_TYPE,
        )?;
        key.kind = kind;
        Ok(key)
    }

    /// Puts these elements in the place of whatever a key is, and of its expiry. Those of a list get new positions.
    pub(super) fn replace(
        &mut self,
        name: &Bytes,
        kind: Kind,
        elements: Vec<Element>,
    ) -> Outcome<&mut KeyDraft<'a>> {
        let mut positions = kind.is_sequence().then(|| position::all(self.draw()));
        let key = self.any(name)?;
        demand(key.can_be(kind), WRONG_TYPE)?;
        if kind != Kind::String || key.kind != kind || elements.is_empty() {
            key.clear();
        }
        key.kind = kind;
        for Element { name, value } in elements {
            let position = positions
                .as_mut()
                .and_then(Iterator::next)
                .unwrap_or_default();
            key.put(&kind.copied_name(&name, position), value)?;
        }
        key.expire(None);
        Ok(key)
    }

    pub(super) fn at(&mut self, root: SlotName) -> Outcome<&mut KeyDraft<'a>> {
        let key = match self.keys.entry(root) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let mut key = read(
                    self.space,
                    place.key().clone(),
                    &self.effort,
                    self.now_ms,
                    self.needs_all,
                )?;
                self.effort.work(Effort::KEY + key.held_bytes())?;
                if self.effort.spent() > Effort::KEPT
                    && key.held_bytes() > Effort::KEY
                    && !self.space.keeps_values()
                {
                    key.release_values();
                }
                self.effort.keep(Effort::KEY + key.kept_bytes())?;
                place.insert(Box::new(key))
            }
        };
        key.kind = key.shown().unwrap_or(Kind::String);
        Ok(key)
    }

    /// What a key of the database is, without keeping it.
    pub(super) fn kind_of(&self, key: &Key) -> Outcome<Option<Kind>> {
        let root = SlotName::root(&self.scope.database, key);
        self.effort.read(key.as_bytes().len())?;
        if let Some(known) = self.keys.get(&root) {
            return Ok(known.shown());
        }
        if let Some(kind) = self.listed_kinds.borrow().get(key) {
            return Ok(*kind);
        }
        let stored: KeyDraft<'a> = read(self.space, root, &self.effort, self.now_ms, false)?;
        let kind: Option<Kind> = stored.shown();
        if stored.held_bytes() > REREAD_BYTES_MAX {
            self.effort
                .keep(2 * size_of::<Key>() + key.as_bytes().len())?;
            self.listed_kinds.borrow_mut().insert(key.clone(), kind);
        }
        Ok(kind)
    }

    /// The rows of the database's keys, each a spread and a key. Some of the keys may be absent.
    pub(super) fn key_rows(&self, span: &Span) -> Outcome<Vec<Bytes>> {
        let database = self.listed()?;
        let (mut rows, mut rest) = (Vec::<Bytes>::new(), span.clone());
        loop {
            rest.count = LISTED_AT_ONCE.min(span.count - rows.len());
            let part: Vec<Bytes> = self.space.rows(database, index::KEYS, &rest)?;
            let has_more: bool = part.len() == rest.count && rows.len() + part.len() < span.count;
            if let Some(last) = part.last().filter(|_| has_more) {
                rest.pass(last);
                // This counts no work, because below level 10 apply must reject only what 0.3.0 rejects.
                self.effort.occupy(part.iter().map(Bytes::len).sum())?;
            }
            rows.extend(part);
            if !has_more {
                break;
            }
        }
        self.effort.pass(rows.len() + self.keys.len())?;
        let own = self.keys.keys().filter(|root| root.collection == *database);
        let own =
            own.map(|root| Bytes::from(index::summary_key(&root.key)).slice(index::KEYS.len()..));
        rows.extend(span.among(&own.collect()));
        span.sort(&mut rows);
        Ok(rows)
    }

    pub(super) fn key_count(&self) -> Outcome<usize> {
        let database = self.listed()?;
        let stored = index::head(
            &self
                .space
                .record(database, index::COUNT)?
                .unwrap_or_default(),
        );
        let own = self
            .keys
            .iter()
            .filter(|(root, _)| root.collection == *database);
        self.effort.pass(self.keys.len())?;
        Ok(usize::try_from(stored)
            .unwrap_or(usize::MAX)
            .saturating_add_signed(own.map(|(_, key)| key.growth()).sum()))
    }

    /// Whether no prefix gives a name to another collection.
    pub(super) fn is_in_database(&self, name: &[u8]) -> bool {
        self.scope.prefix_of(name).is_none()
    }

    /// The database, if it has an index of its keys.
    pub(super) fn listed(&self) -> Outcome<&'a crate::CollectionName> {
        let is_mixed = self.space.lens(&self.scope.database)?.spec.data_type == DataType::Mixed;
        demand(
            is_mixed,
            "WRONGTYPE this database is not a Mixed collection; list its keys through HTTP",
        )?;
        Ok(&self.scope.database)
    }

    /// The next number of the command's seed.
    pub(super) fn draw(&mut self) -> u64 {
        self.drawn = index::hash(&self.drawn.to_be_bytes());
        self.drawn
    }

    pub(super) fn draw_below(&mut self, bound: usize) -> usize {
        usize::try_from(self.draw() % bound as u64).unwrap_or(0)
    }
}

fn read<'a>(
    space: &'a dyn Keyspace,
    root: SlotName,
    effort: &Rc<Effort<'a>>,
    now_ms: u64,
    needs_all: bool,
) -> Outcome<KeyDraft<'a>> {
    let lens = space.lens(&root.collection)?;
    let stored: Box<dyn Stored> = match lens.spec.data_type {
        DataType::Mixed => Box::new(MixedKey::read(space, root, effort, now_ms)?),
        _ => Box::new(TypedKey::read(
            space, lens, root, effort, now_ms, needs_all,
        )?),
    };
    Ok(KeyDraft::new(stored, Rc::clone(effort), now_ms))
}
