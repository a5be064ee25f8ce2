//! The archive that was written during the fault restores exactly the data of a backup.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::rc::Rc;
use std::time::SystemTime;

use serde_json::json;

use super::super::administrator::run_job;
use super::super::clients::{Workload, read_key};
use super::super::collection::{Collection, Kind};
use super::super::faults::destroy;
use super::super::http::Request;
use super::super::model::Action;
use super::super::plan::{KEYS, REGIONS, US};
use super::super::runtime::sleep_ms;
use super::super::world::{Checked, World, ensure};
use super::documents;
use crate::Violation;

const BACKUP: &str = "after-fault";

pub(super) async fn restore_to_point_in_time(
    world: &Rc<World>,
    workload: &mut Workload,
) -> Checked {
    // A restore chooses one of several siblings, and cannot recreate a violated constraint.
    let is_comparable =
        |one: &Collection| !one.keeps_siblings && (!one.is_unique || world.plan.is_ordered(one));
    documents::create(world).await?;
    let before = contents(world, &is_comparable).await?;
    back_up(world).await?;
    documents::change(world).await?;
    workload.start(world);
    sleep_ms(2000).await;
    workload.stop().await;
    for collection in world
        .plan
        .collections
        .iter()
        .filter(|one| one.kind == Kind::Revisions)
    {
        Request::delete(&format!("/couch/{}/k0", collection.name()))
            .require(world, US)
            .await?;
    }
    world.settle().await?;
    let mut names = Vec::from_iter(world.plan.collections.iter().map(Collection::name));
    names.extend(documents::NAMES.map(String::from));
    let job = json!({"name": "undo", "backup": BACKUP, "collections": names, "mode": "AsOf"});
    run_job(
        world,
        world.pick(world.store.regions()),
        "restores?once=audit",
        &job,
    )
    .await?;
    documents::check_restored(world).await?;
    compare(&before, &contents(world, &is_comparable).await?)
}

pub(super) async fn recover_from_disaster(world: &World) -> Checked {
    let store = &world.store;
    let before = contents(world, &|_| true).await?;
    back_up(world).await?;
    store
        .regions()
        .into_iter()
        .for_each(|region| destroy(world, region));
    backdate(&store.directory).map_err(Violation::broken)?;
    let archive = json!({"url": store.archive_url(), "region": REGIONS[world.plan.backup_region()], "anyRegion": true});
    for region in store.regions() {
        store.restart(region, &|config| config["archive"] = archive.clone());
    }
    compare(&before, &contents(world, &|_| true).await?)
}

async fn back_up(world: &World) -> Checked {
    let region = world.plan.backup_region();
    run_job(
        world,
        region,
        "backups?partial=false",
        &json!({"name": BACKUP}),
    )
    .await?;
    run_job(
        world,
        region,
        "backups/verify",
        &json!({"name": "verification"}),
    )
    .await?;
    super::expect(world, Request::get("/v1/admin/backups"), 200, BACKUP)
        .await
        .map(drop)
}

/// The keys that do not expire.
async fn contents(
    world: &World,
    includes: &dyn Fn(&Collection) -> bool,
) -> Checked<Vec<(String, Action)>> {
    world.settle().await?;
    let mut contents = Vec::new();
    for collection in world
        .plan
        .collections
        .iter()
        .filter(|one| one.ttl_ms.is_none() && includes(one))
    {
        for key in 0..KEYS {
            let read = read_key(world, collection, key, world.pick(world.store.regions())).await?;
            contents.push((format!("{}/k{key}", collection.name()), read));
        }
    }
    Ok(contents)
}

fn compare(before: &[(String, Action)], after: &[(String, Action)]) -> Checked {
    before
        .iter()
        .zip(after)
        .try_for_each(|((key, before), (_, after))| {
            ensure(before == after, "restore-is-exact", || {
                format!("{key} was {before:?} at the backup, and is {after:?}")
            })
        })
}

/// Recovery waits until the archive has been idle, according to the file system's real clock.
fn backdate(path: &Path) -> io::Result<()> {
    match path.is_dir() {
        true => fs::read_dir(path)?.try_for_each(|entry| backdate(&entry?.path())),
        false => File::open(path)?.set_modified(SystemTime::UNIX_EPOCH),
    }
}
