//! What the operator does with `spec.access` and StoreUsers, on this machine: a binding is a directory of files.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use atoll_api::access::{Administration, Binding, FieldFault, Permission, UserSpec, Verb};
use atoll_api::manifest::{AccessSpec, DeclaredUser, Role, StoreManifest};
use atoll_client::{AccessDeclaration, BindingOwner};

use super::control::{DevRegion, DevStore};
use super::store::LocalStore;
use crate::failure::Failure;

/// The user as whom the store declares, and commands on this machine ask it.
const OWN_USER: &str = "atoll.dev";
const MANAGER: &str = "atoll dev";
/// The file beside those of a binding with the id of its token.
const TOKEN_ID: &str = ".token-id";

/// Where the bindings are.
pub(super) fn root(entry: &DevStore) -> PathBuf {
    entry.data.join("bindings")
}

/// The file that contains the administrator's token.
pub(super) fn token_file(entry: &DevStore) -> PathBuf {
    entry.data.join("admin.token")
}

/// Creates the administrator's token, unless this process already has one.
pub(super) async fn ensure_token(
    manifest: &StoreManifest,
    store: &LocalStore,
    entry: &mut DevStore,
) -> Result<(), Failure> {
    if entry.token.is_none() {
        let regions = writable_first(manifest, entry);
        let token = store
            .appoint(&regions[0].name, OWN_USER, &everything())
            .await?;
        write_secret(&token_file(entry), token.as_bytes())?;
        entry.token = Some(token);
    }
    Ok(())
}

fn writable_first(manifest: &StoreManifest, entry: &DevStore) -> Vec<DevRegion> {
    let writes = |name: &str| {
        manifest
            .region(name)
            .is_some_and(|region| region.role == Role::Leader)
    };
    let mut regions = entry.regions.clone();
    regions.sort_by_key(|region| !writes(&region.name));
    regions
}

/// Does nothing to an open store that has never declared anything.
pub(super) async fn declare(
    manifest: &StoreManifest,
    store: &LocalStore,
    entry: &mut DevStore,
) -> Result<(), Failure> {
    let declares = manifest.access != AccessSpec::default() || !manifest.users.is_empty();
    if !(declares || root(entry).exists() || store.is_closed()) {
        return Ok(());
    }
    ensure_token(manifest, store, entry).await?;
    let regions = writable_first(manifest, entry);
    let client = entry.client(&regions[0].server)?;
    let issuers = manifest.access.issuers.iter();
    let issuers =
        BTreeMap::from_iter(issuers.map(|one| (one.name.clone(), Some(one.definition(None)))));
    let wanted = AccessDeclaration {
        manager: MANAGER,
        users: Some(manifest.users.iter().collect()),
        unread: Vec::new(),
        issuers: issuers.keys().map(|name| (name.clone(), None)).collect(),
        closed: manifest.access.closed,
    };
    let apply = || async {
        let failures = client.declare_issuer_definitions(MANAGER, &issuers).await?;
        let mut done = client.declare_access(&wanted).await?;
        done.failures.extend(failures);
        Ok::<_, Failure>(done)
    };
    let mut done = Box::pin(apply()).await?;
    // A change may be valid only after another one, for example if two issuers would share keys in between.
    if !(done.failures.is_empty() && done.refused.is_empty()) {
        done = Box::pin(apply()).await?;
    }
    let refused = done
        .refused
        .iter()
        .map(|(name, error)| FieldFault::new(format!("StoreUser {name}"), error.to_string()));
    let failed = done
        .failures
        .iter()
        .map(|why| FieldFault::new("spec.access", why));
    FieldFault::none_of(&Vec::from_iter(refused.chain(failed))).map_err(Failure::new)?;
    for (name, user) in &done.users {
        for warning in &user.warnings {
            crate::output::note(&format!("warning: user {name}: {warning}"));
        }
    }
    let mut kept = Vec::new();
    fs::create_dir_all(root(entry))?;
    for user in manifest
        .users
        .iter()
        .filter(|user| user.name != atoll_api::access::ANONYMOUS)
    {
        let (directory, has) = (
            root(entry).join(directory_of(manifest, user)),
            &done.users[&user.name],
        );
        let (held, token) = (
            fs::read_to_string(directory.join(TOKEN_ID)).ok(),
            fs::read_to_string(directory.join("password")).ok(),
        );
        let owner = BindingOwner {
            keeper: "dev",
            object: &user.name,
        };
        let new = client
            .bind(
                has,
                owner,
                user.token_revision,
                token.as_ref().and(held.as_deref()),
            )
            .await?;
        let (id, password) = new.map_or((held, token), |new| (Some(new.id), Some(new.token)));
        let preferred = manifest.preferred_regions.get(&user.name);
        let mut nearest = Vec::from_iter(&regions);
        nearest.sort_by_key(|region| preferred.is_none_or(|name| name.as_str() != region.name));
        let binding = Binding {
            endpoints: nearest.iter().map(|region| region.server.clone()).collect(),
            username: user.name.clone(),
            password: password.unwrap_or_default(),
            ca: None,
        };
        let redis = store.redis_address(&nearest[0].name).into_iter();
        let redis = redis.flat_map(|at| binding.redis_files(&at.ip().to_string(), at.port()));
        fs::create_dir_all(&directory)?;
        for (name, text) in binding
            .files()
            .into_iter()
            .chain(redis)
            .chain(id.map(|id| (TOKEN_ID, id)))
        {
            write_secret(&directory.join(name), text.as_bytes())?;
        }
        kept.push(directory);
    }
    for gone in fs::read_dir(root(entry))?
        .flatten()
        .map(|one| one.path())
        .filter(|path| path.join(TOKEN_ID).exists() && !kept.contains(path))
    {
        fs::remove_dir_all(gone)?;
    }
    store.wait_until_even().await;
    Ok(())
}

/// As its Secret is called, unless two namespaces have one of that name.
fn directory_of<'a>(manifest: &StoreManifest, user: &'a DeclaredUser) -> &'a str {
    match manifest
        .users
        .iter()
        .filter(|other| other.binding == user.binding)
        .count()
    {
        1 => &user.binding,
        _ => &user.name,
    }
}

fn everything() -> UserSpec {
    let all = Permission {
        collections: vec!["*".to_owned()],
        keys: String::new(),
        verbs: vec![Verb::Read, Verb::Write],
    };
    UserSpec {
        permissions: vec![all],
        administration: Some(Administration::Grant),
        ..UserSpec::default()
    }
}

/// Writes a file that only its owner can read.
pub(super) fn write_secret(file: &Path, text: &[u8]) -> std::io::Result<()> {
    fs::File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(file)?
        .write_all(text)
}
