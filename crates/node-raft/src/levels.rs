//! What the nodes of a region tell each other about levels, with every append and every answer to one.
//!
//! The region's settings travel this way, too, and each node keeps them beside its Raft log. They cannot be a command in
//! the log: the roll-back window is needed at level 1, when the first release must still be able to read all of the log.
//! The record of a restore travels the same way, because a restored store can be at any feature level.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use prost::Message;

use atoll_api::http::RegionSettings;
use atoll_api::manifest::{ArchiveRestore, BackupSettings, ByteSize, Origin, TimeSpan};
use atoll_core::Level;
use atoll_replication::level::Offer;
use atoll_store::Region;
use atoll_store::engine::Engine;
use atoll_store::raft_log::RaftLog;

use super::group::{Group, Part};
use crate::clocks::{ClockNote, NodeClocks};
use crate::published::Published;
use crate::write_error::WriteError;
use atoll_node_host::clock::Clock;
use atoll_node_host::disk_health::DiskHealth;
use atoll_node_host::traffic::BandwidthLimit;

/// A node that starts again later than this after it was formed may have run another version in between.
const NEW_FOR_MS: u64 = 3_600_000;

/// What a node keeps on its disk. The first release neither reads nor changes it.
#[derive(Clone, PartialEq, Message)]
struct Kept {
    /// When the directory was made; absent once the store is known to have run an earlier version.
    #[prost(uint64, optional, tag = "1")]
    new_since_ms: Option<u64>,
    #[prost(message, optional, tag = "2")]
    settings: Option<Settings>,
    #[prost(message, optional, tag = "3")]
    restore: Option<RestoreRecord>,
}

/// The region's last attempt to finish a restore. The greater record wins.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Message)]
struct RestoreRecord {
    #[prost(uint64, tag = "1")]
    recorded_at_ms: u64,
    /// An [`ArchiveRestore`].
    #[prost(bytes = "bytes", tag = "2")]
    json: Bytes,
}

/// Settings that were made. The greater ones are the later ones, and count.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Message)]
struct Settings {
    #[prost(uint64, tag = "1")]
    set_at_ms: u64,
    #[prost(uint64, tag = "2")]
    window_ms: u64,
    #[prost(uint64, optional, tag = "3")]
    changes_ms: Option<u64>,
    #[prost(uint64, optional, tag = "4")]
    max_age_ms: Option<u64>,
    #[prost(uint64, optional, tag = "5")]
    catch_up_rate: Option<u64>,
    /// With spaces between them.
    #[prost(bytes = "bytes", tag = "6")]
    browser_origins: Bytes,
    /// As JSON.
    #[prost(bytes = "bytes", tag = "7")]
    backup: Bytes,
    /// As JSON.
    #[prost(bytes = "bytes", tag = "8")]
    backup_policy: Bytes,
    /// What `backup` was before it was left out, until somebody says what it is to be.
    #[prost(bytes = "bytes", tag = "9")]
    dropped_backup: Bytes,
    #[prost(uint64, optional, tag = "10")]
    bandwidth_limit: Option<u64>,
}

/// Whether settings without an archive are meant to end it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dropping {
    Meant,
    Unsaid,
}

/// What a node says of itself.
#[derive(Clone, PartialEq, Message)]
pub(super) struct LevelNote {
    #[prost(uint32, tag = "1")]
    level: u32,
    #[prost(uint64, tag = "2")]
    uptime_seconds: u64,
    #[prost(bool, tag = "3")]
    is_new: bool,
    #[prost(message, optional, tag = "4")]
    settings: Option<Settings>,
    #[prost(message, optional, tag = "5")]
    restore: Option<RestoreRecord>,
    #[prost(message, optional, tag = "8")]
    pub(super) clock: Option<ClockNote>,
}

/// What this node offers, and what the others have answered it.
pub struct NodeLevels {
    pub clocks: NodeClocks,
    log: RaftLog,
    clock: Clock,
    published: Arc<Published>,
    disk: DiskHealth,
    /// Serializes changes. Status requests read `kept`, so that lock is never held during a sync.
    saving: Mutex<()>,
    kept: Mutex<Kept>,
    bandwidth_limit: OnceLock<BandwidthLimit>,
    answers: Mutex<BTreeMap<u64, Offer>>,
}

impl NodeLevels {
    /// Marks a directory that belongs to no region yet as begun by this version.
    pub fn mark_if_new(engine: &Arc<dyn Engine>, clock: &Clock) -> Result<(), String> {
        if Region::identity_in(&**engine)
            .map_err(|e| e.to_string())?
            .is_some()
        {
            return Ok(());
        }
        let kept = Kept {
            new_since_ms: Some(clock.wall_ms()),
            settings: None,
            restore: None,
        };
        RaftLog::open(Arc::clone(engine))
            .and_then(|log| log.save_upgrade(&kept.encode_to_vec()))
            .map_err(|e| e.to_string())
    }

    pub fn open(
        engine: &Arc<dyn Engine>,
        clock: Clock,
        published: Arc<Published>,
        disk: DiskHealth,
    ) -> Result<Self, String> {
        let log = RaftLog::open(Arc::clone(engine)).map_err(|e| e.to_string())?;
        let bytes = log.upgrade().map_err(|e| e.to_string())?;
        let mut kept = Kept::decode(bytes.unwrap_or_default())
            .map_err(|e| format!("the node's upgrade record: {e}"))?;
        // A store that has had its first level is upgraded like any other.
        let has_risen = published.catalog().level > Level::FIRST;
        kept.new_since_ms
            .take_if(|ms| has_risen || ms.abs_diff(clock.wall_ms()) > NEW_FOR_MS);
        Ok(NodeLevels {
            clocks: NodeClocks::open(engine, clock.clone(), &published)
                .map_err(|e| e.to_string())?,
            log,
            clock,
            published,
            disk,
            saving: Mutex::default(),
            kept: Mutex::new(kept),
            bandwidth_limit: OnceLock::new(),
            answers: Mutex::default(),
        })
    }

    /// The region's settings.
    pub fn settings(&self) -> RegionSettings {
        let Some(set) = lock(&self.kept).settings.clone() else {
            return RegionSettings::default();
        };
        let mut settings =
            RegionSettings::with_rollback_window(TimeSpan::from_millis(set.window_ms));
        settings.changes = set.changes_ms.map(TimeSpan::from_millis);
        settings.max_age = set.max_age_ms.map(TimeSpan::from_millis);
        settings.catch_up_rate = set.catch_up_rate.map(ByteSize::from_bytes);
        settings.bandwidth_limit = set.bandwidth_limit.map(ByteSize::from_bytes);
        settings.browser_origins = origins(&set);
        settings.backup = serde_json::from_slice(&set.backup).ok();
        settings.backup_policy = serde_json::from_slice(&set.backup_policy).unwrap_or_default();
        settings
    }

    /// Keeps the node's `limit` equal to the region's setting from now on.
    pub fn bind_bandwidth_limit(&self, limit: &BandwidthLimit) {
        self.bandwidth_limit.get_or_init(|| limit.clone());
        self.update_bandwidth_limit();
    }

    fn update_bandwidth_limit(&self) {
        let kept = lock(&self.kept);
        if let Some(limit) = self.bandwidth_limit.get() {
            limit.set(kept.settings.as_ref().and_then(|set| set.bandwidth_limit));
        }
    }

    /// The archive that settings have ended without saying so.
    pub fn dropped_backup(&self) -> Option<BackupSettings> {
        serde_json::from_slice(&lock(&self.kept).settings.as_ref()?.dropped_backup).ok()
    }

    /// Only their origins, which every request of a browser asks for.
    pub fn browser_origins(&self) -> Vec<Origin> {
        lock(&self.kept)
            .settings
            .as_ref()
            .map(origins)
            .unwrap_or_default()
    }

    /// Sets them, durably; the other nodes learn them with the next heartbeat.
    pub fn set(&self, settings: &RegionSettings, dropping: Dropping) -> Result<(), String> {
        self.change(|kept| {
            let is_dropped = settings.backup.is_none() && dropping == Dropping::Unsaid;
            let before = kept.settings.clone().filter(|_| is_dropped);
            let dropped = before.map(|before| before.backup.max(before.dropped_backup));
            let after = kept
                .settings
                .as_ref()
                .map_or(0, |last| last.set_at_ms.saturating_add(1));
            let set_at_ms = self.clock.timestamp().millis().max(after);
            kept.settings = Some(Settings {
                set_at_ms,
                window_ms: settings.rollback_window.as_millis(),
                changes_ms: settings.changes.map(TimeSpan::as_millis),
                max_age_ms: settings.max_age.map(TimeSpan::as_millis),
                catch_up_rate: settings.catch_up_rate.map(ByteSize::as_bytes),
                browser_origins: Vec::from_iter(
                    settings.browser_origins.iter().map(ToString::to_string),
                )
                .join(" ")
                .into(),
                backup: settings
                    .backup
                    .as_ref()
                    .and_then(|backup| serde_json::to_vec(backup).ok())
                    .unwrap_or_default()
                    .into(),
                backup_policy: serde_json::json!(settings.backup_policy).to_string().into(),
                dropped_backup: dropped.unwrap_or_default(),
                bandwidth_limit: settings.bandwidth_limit.map(ByteSize::as_bytes),
            });
        })
    }

    /// The recorded restore, whose last step may not be committed yet.
    pub fn restore(&self) -> Option<ArchiveRestore> {
        serde_json::from_slice(&lock(&self.kept).restore.as_ref()?.json).ok()
    }

    /// Records a restore durably. Call this before proposing the last step, so that every node that has the step has the record.
    pub fn record_restore(&self, restore: &ArchiveRestore) -> Result<(), String> {
        self.change(|kept| {
            let last = kept.restore.as_ref();
            let after = last.map_or(0, |last| last.recorded_at_ms.saturating_add(1));
            kept.restore = Some(RestoreRecord {
                recorded_at_ms: restore.completed_at.as_millis().max(after),
                json: serde_json::json!(restore).to_string().into(),
            });
        })
    }

    /// Remembers that the store has run an earlier version: the node that did may be replaced by an empty one.
    pub fn store_is_not_new(&self) {
        self.learn(None);
    }

    /// Whether a node's last answer says that it does not know the level that the region needs.
    pub fn is_too_old(&self, node: u64) -> bool {
        self.knows_less(node, self.published.catalog().level_of_nodes())
    }

    pub(super) fn note(&self) -> LevelNote {
        let kept = lock(&self.kept).clone();
        // An earlier version has raised it. When the node was opened, that may have been in its log alone.
        let level = self.published.catalog().level;
        let is_upgraded = Level::FIRST < level && level < Level::NEWEST;
        LevelNote {
            level: Level::NEWEST.0.into(),
            uptime_seconds: self.clock.elapsed().as_secs(),
            is_new: kept.new_since_ms.is_some() && !is_upgraded,
            settings: kept.settings,
            restore: kept.restore,
            clock: Some(self.clocks.note()),
        }
    }

    /// Takes in another node's note; the first release sends none.
    pub(super) fn learn(&self, note: Option<LevelNote>) {
        let note = note.unwrap_or_default();
        let changed = self.change(|kept| {
            kept.new_since_ms.take_if(|_| !note.is_new);
            kept.settings = kept.settings.take().max(note.settings.clone());
            kept.restore = kept.restore.take().max(note.restore.clone());
        });
        if let Err(error) = changed {
            tracing::warn!(%error, "the node's upgrade record was not written");
        }
    }

    /// A node has answered this one, its leader.
    pub(super) fn answered(&self, node: u64, note: Option<LevelNote>) {
        let offer = note.as_ref().map_or(Offer::FIRST_RELEASE, LevelNote::offer);
        if let Some(clock) = note.as_ref().and_then(|note| note.clock) {
            self.clocks.on_follower_note(node, clock);
        }
        self.learn(note);
        lock(&self.answers).insert(node, offer);
    }

    fn answer_of(&self, node: u64) -> Option<Offer> {
        lock(&self.answers).get(&node).copied()
    }

    fn knows_less(&self, node: u64, level: Level) -> bool {
        self.answer_of(node)
            .is_some_and(|offer| offer.level < level)
    }

    fn change(&self, change: impl Fn(&mut Kept)) -> Result<(), String> {
        let changed = || {
            let kept = lock(&self.kept);
            let mut changed = kept.clone();
            change(&mut changed);
            (changed != *kept).then_some(changed)
        };
        if changed().is_none() {
            return Ok(());
        }
        if self.disk.stalled_for().is_some() {
            return Err(WriteError::DiskStalled.to_string());
        }
        self.disk.sync_here(|| {
            let _saving = lock(&self.saving);
            if let Some(changed) = changed() {
                let saved = self.log.save_upgrade(&changed.encode_to_vec());
                saved.map_err(|e| e.to_string())?;
                *lock(&self.kept) = changed;
                self.update_bandwidth_limit();
            }
            Ok(())
        })
    }
}

impl LevelNote {
    fn offer(&self) -> Offer {
        let default = RegionSettings::default().rollback_window.as_millis();
        Offer {
            level: Level(u8::try_from(self.level).unwrap_or(u8::MAX)),
            uptime: Duration::from_secs(self.uptime_seconds),
            window: Duration::from_millis(
                self.settings.as_ref().map_or(default, |set| set.window_ms),
            ),
            is_new: self.is_new,
        }
    }
}

impl Group {
    pub fn levels(&self) -> &NodeLevels {
        &self.network.levels
    }

    /// What each node of the region offers, by name, as its leader knows. Learners count: they get the log, too.
    pub fn offers(&self) -> Vec<(String, Offer)> {
        let offer = |id| {
            if id == self.me {
                return self.levels().note().offer();
            }
            let answer = self.levels().answer_of(id).filter(|_| self.hears(id));
            answer.unwrap_or(Offer::UNHEARD)
        };
        let nodes = self.standings().into_iter();
        nodes
            .map(|node| (node.member.name, offer(node.id)))
            .collect()
    }

    /// What the region offers as a whole.
    pub fn offer(&self) -> Offer {
        let offers = self.offers().into_iter().map(|(_, offer)| offer);
        offers.reduce(Offer::meet).unwrap_or(Offer::UNHEARD)
    }

    /// The name of a follower that has said that it does not know `level`.
    pub fn follower_below(&self, level: Level) -> Option<String> {
        self.standings()
            .into_iter()
            .find(|node| node.part == Part::Follower && self.levels().knows_less(node.id, level))
            .map(|node| node.member.name)
    }
}

fn origins(settings: &Settings) -> Vec<Origin> {
    String::from_utf8_lossy(&settings.browser_origins)
        .split_whitespace()
        .flat_map(str::parse)
        .collect()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_is_pinned() {
        let kept = Kept {
            new_since_ms: Some(5),
            restore: None,
            settings: Some(Settings {
                changes_ms: None,
                max_age_ms: None,
                catch_up_rate: None,
                bandwidth_limit: None,
                browser_origins: Bytes::new(),
                backup: Bytes::new(),
                backup_policy: Bytes::new(),
                dropped_backup: Bytes::new(),
                set_at_ms: 6,
                window_ms: 7,
            }),
        };
        assert_eq!(kept.encode_to_vec(), [8, 5, 18, 4, 8, 6, 16, 7]);
    }
}
