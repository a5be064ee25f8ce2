//! RocksDB alone, through its own `db_bench`: the limit for batches.

use std::path::Path;

use anyhow::Result;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;

use super::Peer;
use crate::data::{KEY_BYTES, VALUE_BYTES};
use crate::load::BATCH_ITEMS;
use crate::process::Process;
use crate::site::Site;

pub(super) const PROGRAM: &str = "/usr/bin/db_bench";
const ITEMS: u64 = 300_000;

/// Of one copy, in synced batches of scattered keys. A run of one batch shows what starting costs; that is taken off.
pub(crate) async fn items_per_core_second(parent: &Path) -> Result<f64> {
    let cpu_seconds = fill(parent, ITEMS + BATCH_ITEMS).await? - fill(parent, BATCH_ITEMS).await?;
    Ok(ITEMS as f64 / cpu_seconds)
}

async fn fill(parent: &Path, items: u64) -> Result<f64> {
    let site = Site::new(parent)?;
    let arguments = format!(
        "--db=db --benchmarks=filluniquerandom --num={items} --batch_size={BATCH_ITEMS} --key_size={KEY_BYTES}
         --value_size={VALUE_BYTES} --compression_type=lz4 {}", Peer::Rocksdb.durability());
    let before = children_cpu_seconds()?;
    Process::start(site.command(PROGRAM, &arguments))?
        .finish()
        .await?;
    Ok(children_cpu_seconds()? - before)
}

fn children_cpu_seconds() -> Result<f64> {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    Ok((usage.user_time() + usage.system_time()).num_microseconds() as f64 / 1e6)
}
