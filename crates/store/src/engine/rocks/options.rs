//! How RocksDB is set up, and why. What is not set here is RocksDB's default.

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, ColumnFamilyDescriptor, DBCompressionType,
    DBRecoveryMode, DEFAULT_COLUMN_FAMILY_NAME, DataBlockIndexType, LogLevel, LruCacheOptions,
    Options, ReadOptions, WriteBufferManager, WriteOptions,
};

use super::super::Family;

const DELETED_RUN: usize = 4096;
pub(super) const FILE_BYTES: u64 = 32 << 20;
const LONG_VALUE_BYTES: u64 = 256 << 10;
/// Compaction holds several records at once, outside the memory budget, so it must not load records of this size.
pub(super) const OWN_FILE_BYTES: u64 = 4 << 20;

/// How an engine uses the machine.
#[derive(Clone)]
pub struct Settings {
    /// Memory, shared with every engine that has a clone of it.
    pub memory: Memory,
    /// Room on the disk that new writes may not take: for flushes and compactions of what is already in.
    pub reserve_bytes: u64,
    /// Files that RocksDB keeps open.
    pub open_files: u16,
    /// Flushes and compactions at once.
    pub background_jobs: u8,
    /// Whether table files are known to be damaged: they are opened when they are read, and never compacted.
    pub salvages: bool,
    /// Whether the data is discarded too soon to repay strong compression and frequent compaction.
    pub is_short_lived: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            memory: Memory::default(),
            reserve_bytes: 256 << 20,
            open_files: 256,
            background_jobs: 2,
            salvages: false,
            is_short_lived: false,
        }
    }
}

/// A bound on what engines keep in memory: one for the process, cloned into each engine's [`Settings`].
#[derive(Clone)]
pub struct Memory {
    cache: Cache,
    buffers: WriteBufferManager,
    buffer_bytes: usize,
}

impl Memory {
    /// `cache_bytes` for blocks read, with their indexes and filters; `buffer_bytes` for what is not flushed yet.
    ///
    /// The second is where flushes begin, so a flush in progress comes on top.
    #[must_use]
    pub fn new(cache_bytes: usize, buffer_bytes: usize) -> Self {
        let mut cache = LruCacheOptions::default();
        cache.set_capacity(cache_bytes);
        // Of a small cache, each of RocksDB's 64 shards would hold no long value.
        cache.set_num_shard_bits(if cache_bytes < 1 << 30 { 3 } else { 6 });
        Self {
            cache: Cache::new_lru_cache_opts(&cache),
            // No stalls: one engine's writers would wait for another's flush. A family's own bound stalls them.
            buffers: WriteBufferManager::new_write_buffer_manager(buffer_bytes, false),
            buffer_bytes,
        }
    }

    /// Bytes in use: cache and buffers.
    #[must_use]
    pub fn used_bytes(&self) -> usize {
        self.cache.get_usage() + self.buffers.get_usage()
    }
}

impl Default for Memory {
    fn default() -> Self {
        Self::new(32 << 20, 64 << 20)
    }
}

/// Options of the database as a whole.
pub(super) fn database(settings: &Settings, create: bool) -> Options {
    let mut options = Options::default();
    options.create_if_missing(create);
    options.create_missing_column_families(true);

    // State that is not in the write-ahead log must come back whole, and at one instant in all families.
    options.set_atomic_flush(true);
    // Torn tails are cut before RocksDB looks, see `wal`: whatever it still finds is corruption.
    options.set_wal_recovery_mode(DBRecoveryMode::AbsoluteConsistency);
    // A write-ahead file that is missing, or shorter than what was synced of it, is corruption too.
    options.set_track_and_verify_wals_in_manifest(true);

    options.set_paranoid_checks(!settings.salvages);

    options.set_write_buffer_manager(&settings.memory.buffers);
    options.set_max_background_jobs(settings.background_jobs.into());
    limit_open_files(&mut options, settings.open_files);
    options.set_skip_stats_update_on_db_open(true);
    // Writes files back as they grow, so that a flush does not end in one long fsync.
    options.set_bytes_per_sync(1 << 20);
    // The write-ahead log, each flush and each compaction have one.
    options.set_writable_file_max_buffer_size(128 << 10);

    options.set_log_level(LogLevel::Warn);
    options.set_max_log_file_size(1 << 20);
    options.set_keep_log_file_num(2);
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);
    options
}

/// Options of a database that is only read: a checkpoint.
pub(super) fn read_only(settings: &Settings) -> Options {
    let mut options = Options::default();
    // Without it, RocksDB 11 crashes on a manifest that tracks a write-ahead file. With it, that file has to be there.
    options.set_track_and_verify_wals_in_manifest(true);
    // Nothing that it holds is shown.
    options.set_wal_recovery_mode(DBRecoveryMode::SkipAnyCorruptedRecord);
    limit_open_files(&mut options, (settings.open_files / 4).max(16));
    options.set_skip_stats_update_on_db_open(true);
    options.set_log_level(LogLevel::Fatal);
    options.set_keep_log_file_num(1);
    options
}

fn limit_open_files(options: &mut Options, files: u16) {
    options.set_max_open_files(files.into());
    // RocksDB divides the limit among 64 shards. Two files that share a shard with room for one are reopened for every lookup.
    if files < 1024 {
        options.set_table_cache_num_shard_bits(0);
    }
}

/// The families as RocksDB is to open them; its own is for the marks of flushes and the [sizes](super::sizes) of huge records.
pub(super) fn families(settings: &Settings) -> Vec<ColumnFamilyDescriptor> {
    let mut marks = Options::default();
    marks.set_arena_block_size(4 << 10);
    let marks = ColumnFamilyDescriptor::new(DEFAULT_COLUMN_FAMILY_NAME, marks);
    Family::ALL
        .into_iter()
        .map(|family| ColumnFamilyDescriptor::new(family.name(), of_family(settings, family)))
        .chain([marks])
        .collect()
}

/// Without the write-ahead log: [`super::super::Engine::commit`].
pub(super) fn unlogged() -> WriteOptions {
    let mut options = WriteOptions::default();
    options.disable_wal(true);
    options
}

/// For [`super::super::Read::short_scan`]: it ends as incomplete after so many deleted or replaced records in a row.
pub(super) fn short_scan() -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_max_skippable_internal_keys(1024);
    options
}

/// For what is read once: the cache keeps the blocks that it has.
pub(super) fn uncached() -> ReadOptions {
    let mut options = ReadOptions::default();
    options.fill_cache(false);
    options
}

/// For table files of slots that are written while all other writes wait. Compaction gives them the usual layout.
pub(super) fn ingested(settings: &Settings) -> Options {
    let quick = Settings {
        is_short_lived: true,
        ..settings.clone()
    };
    of_family(&quick, Family::State)
}

fn of_family(settings: &Settings, family: Family) -> Options {
    let mut options = Options::default();
    options.set_block_based_table_factory(&table(settings, family));

    // One family may fill half of all buffers. Its writers wait when too many await a flush, which a small node cannot afford:
    // each buffer can exceed its size by a whole request.
    options.set_write_buffer_size((settings.memory.buffer_bytes / 2).max(1 << 20));
    options.set_max_write_buffer_number(match settings.memory.buffer_bytes >> 20 {
        ..32 => 2,
        32..48 => 3,
        _ => 4,
    });
    // A block counts in full once allocated, so one block for each family must stay well below the flush threshold.
    options.set_arena_block_size((settings.memory.buffer_bytes / 32).clamp(4 << 10, 256 << 10));
    if is_asked_in_vain(family) {
        // At most 1 % more memory: some 20 bits a key, when keys with their values take 250 bytes.
        options.set_memtable_prefix_bloom_ratio(0.01);
        options.set_memtable_whole_key_filtering(true);
    }
    options.set_disable_auto_compactions(settings.salvages);
    options.set_target_file_size_base(FILE_BYTES);
    options.set_max_bytes_for_level_base(128 << 20);

    match family {
        // Purged soon after it is flushed: not worth the work.
        Family::Raft => {
            options.set_compression_type(DBCompressionType::None);
            // Each purge makes compaction write the kept commands again, but for those in blob files. Commands go in order,
            // so these files become garbage as wholes, and need no collector.
            options.set_enable_blob_files(true);
            options.set_min_blob_size(LONG_VALUE_BYTES);
        }
        // Written in order, so no file overlaps another: RocksDB moves them down the levels as they are, unless they are
        // to be compressed otherwise there.
        Family::Log | Family::Arrival => options.set_compression_type(DBCompressionType::Lz4),
        Family::Meta | Family::State | Family::History | Family::Ledger => {
            options.set_compression_type(DBCompressionType::Lz4);
            // Every fourth flush writes the first level again, so it is about as large as those four.
            options.set_max_bytes_for_level_base(
                (settings.memory.buffer_bytes as u64).max(FILE_BYTES),
            );
            // Scans pass over deleted records until they are compacted: a file with a long run of them is, at once.
            options.add_compact_on_deletion_collector_factory(
                DELETED_RUN,
                DELETED_RUN * 9 / 10,
                0.0,
            );
            if settings.is_short_lived {
                options.set_level_zero_file_num_compaction_trigger(8);
            } else if family != Family::History {
                // Most of history is deleted within the hour.
                options.set_bottommost_compression_type(DBCompressionType::Zstd);
            }
        }
    }
    if settings.is_short_lived || family == Family::Arrival {
        // A scan or a compaction holds one block of every file on level 0, and a block is at least as long as its value.
        options.set_enable_blob_files(true);
        options.set_min_blob_size(LONG_VALUE_BYTES);
        options.set_blob_compression_type(DBCompressionType::Lz4);
    } else if family != Family::Raft {
        // A file with one value is deleted with that value, and needs no garbage collection.
        options.set_enable_blob_files(true);
        options.set_min_blob_size(OWN_FILE_BYTES);
        options.set_blob_file_size(1);
        options.set_blob_compression_type(DBCompressionType::Lz4);
        options.set_blob_cache(&settings.memory.cache);
    }
    if settings.is_short_lived {
        // Each buffer can exceed its size by a whole value.
        options.set_max_write_buffer_number(2);
    }
    // The crate has no setters for these.
    let more = match family {
        // A long value gets a block of its own, so its neighbours are read without it.
        Family::State => "block_based_table_factory={block_size_deviation=99}",
        // Each file of the last level would be written once more, only to clear its sequence numbers. Most are gone in a day.
        Family::Log | Family::Arrival => "bottommost_file_compaction_delay=86400",
        // Rows of indexes come and go. A scan that passes a run of deleted ones, each with what it hides, has them flushed.
        Family::Meta => &format!(
            "memtable_op_scan_flush_trigger={};memtable_avg_op_scan_flush_trigger=32",
            2 * DELETED_RUN
        ),
        Family::Raft | Family::History | Family::Ledger => return options,
    };
    options
        .get_options_from_string(more)
        .expect("RocksDB knows the option")
}

fn table(settings: &Settings, family: Family) -> BlockBasedOptions {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(&settings.memory.cache);
    table.set_block_size(8 << 10);
    // Else indexes and filters would be outside the bound.
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    // In parts of one block: where they outgrow the cache, a lookup would read a file's whole index and filter.
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_pin_top_level_index_and_filter(true);
    // Index entries share their prefixes. With whole keys of 1,000 bytes, a partition has so few entries that the pinned top level, and
    // the index of a file that is being written, take tens of megabytes.
    table.set_index_block_restart_interval(8);
    if is_asked_in_vain(family) {
        table.set_partition_filters(true);
        table.set_bloom_filter(10.0, false);
        table.set_optimize_filters_for_memory(true);
    }
    if family == Family::State {
        // A lookup that misses the cache reads and unpacks a whole block.
        table.set_block_size(4 << 10);
    }
    if family == Family::State && !settings.is_short_lived {
        // A lookup finds its place in a block by hash and passes over three records at most, each a cache miss.
        table.set_data_block_index_type(DataBlockIndexType::BinaryAndHash);
        table.set_block_restart_interval(4);
    }
    table
}

/// Whether it is often asked for keys that are not there: a new idempotency key, a new key's slots, an entry that has not
/// arrived.
fn is_asked_in_vain(family: Family) -> bool {
    matches!(family, Family::Meta | Family::State | Family::Log)
}
