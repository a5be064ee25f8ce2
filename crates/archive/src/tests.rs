//! Archives in a folder, written from a region in memory; and servers that refuse.

#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};

use bytes::Bytes;
use tempfile::TempDir;

use atoll_api::manifest::{ArchiveUrl, Moment, TimeSpan};
use atoll_core::intent::{Action, Intent};
use atoll_core::{
    CollectionSpec, DataType, Level, Policy, ReplicaId, StoreId, Timestamp, UpdateDelete, Value,
};
use atoll_store::compare::{END, Records};
use atoll_store::engine::MemoryEngine;
use atoll_store::restore::Step;
use atoll_store::{Command, Identity, Region, Request, Upkeep};

use crate::server::Patience;
use crate::{Archive, ArchiveError, Hearing, Owner, Round, Variables, Wanted, Writer};

mod bad_days;
mod large;
mod servers;

const KEY: &str = "a key of more than thirty-two characters";
const DAY_MS: u64 = 86_400_000;

struct Shop {
    region: Region,
    now_ms: u64,
    variables: Variables,
    url: ArchiveUrl,
    folder: TempDir,
}

fn variables(all: &[(&str, &str)]) -> Variables {
    Variables::new(
        "",
        all.iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned())),
    )
}

fn owner(store: u64, replica: u64) -> Owner {
    Owner {
        name: "shop".into(),
        id: StoreId(store),
        replica: ReplicaId(replica),
        members: vec![ReplicaId(replica)],
        demands_encryption: false,
    }
}

fn region(number: u64) -> Region {
    let engine = Arc::new(MemoryEngine::new());
    Region::form(
        &*engine,
        &Identity {
            store: StoreId(number),
            region: "eu".parse().unwrap(),
            replica: ReplicaId(number),
        },
    )
    .unwrap();
    Region::open(engine).unwrap().unwrap()
}

fn digest(region: &Region) -> u128 {
    Records::read(&**region.engine(), Bytes::new(), END)
        .unwrap()
        .decode()
        .unwrap()
        .digest()
}

fn true_time_ms() -> u64 {
    let since = std::time::UNIX_EPOCH.elapsed().unwrap();
    since.as_millis().try_into().unwrap()
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| {
            if path.is_dir() {
                files(&path)
            } else {
                vec![path]
            }
        })
        .collect()
}

impl Shop {
    fn new(key: Option<&str>) -> Shop {
        let (folder, now_ms) = (tempfile::tempdir().unwrap(), true_time_ms() - 7 * DAY_MS);
        let url = format!("file://{}", folder.path().display())
            .parse()
            .unwrap();
        let mut shop = Shop {
            region: region(1),
            now_ms,
            variables: variables(key.map(|key| ("encryptionKey", key)).as_slice()),
            url,
            folder,
        };
        let pages = CollectionSpec {
            name: "pages".parse().unwrap(),
            data_type: DataType::Register,
            policy: Policy::LastWriterWins,
            update_delete: UpdateDelete::UpdateWins,
            rules: Default::default(),
        };
        let now = Timestamp::from_millis(now_ms);
        for command in [
            Command::Announce { now },
            Command::Level {
                now,
                level: Level::NEWEST,
            },
            Command::Configure {
                collections: vec![pages],
            },
        ] {
            shop.apply(command);
        }
        shop
    }

    fn apply(&mut self, command: Command) {
        self.region.apply(&[command], Bytes::new()).unwrap();
    }

    fn now(&self) -> Moment {
        Moment::from_millis(self.now_ms)
    }

    fn round(&self) -> Round {
        Hearing::default().round(self.now(), self.region.replica(), self.region.catalog())
    }

    async fn back_up(&self, writer: &mut Writer, name: &str) {
        let (name, round) = (name.parse().unwrap(), self.round());
        writer.back_up(&name, self.now(), &round).await.unwrap();
    }

    /// Has the folder say that its new objects were written at the shop's time.
    fn date_objects(&self) {
        let now = std::time::UNIX_EPOCH + std::time::Duration::from_millis(self.now_ms);
        for file in files(self.folder.path()) {
            let file = fs::File::open(file).unwrap();
            let modified = file.metadata().unwrap().modified().unwrap();
            file.set_modified(modified.min(now)).unwrap();
        }
    }

    /// Answers with the moment after it, and what the state is then.
    fn put(&mut self, key: &str) -> (Wanted, u128) {
        self.now_ms += 10;
        let action = Action::Put(Value::json(format!(r#""secret {}""#, self.now_ms)));
        let intent = Intent::new("pages".parse().unwrap(), key.parse().unwrap(), action);
        let request = Request::new(vec![intent]);
        self.apply(Command::Write {
            now: Timestamp::from_millis(self.now_ms),
            requests: vec![request],
        });
        (Wanted::At(self.now()), digest(&self.region))
    }

    async fn writer(&self) -> Writer {
        let archive = Archive::claim(&self.url, &self.variables, &owner(1, 1))
            .await
            .unwrap();
        Writer::resume(
            archive,
            Arc::clone(self.region.engine()),
            "eu".parse().unwrap(),
        )
        .await
        .unwrap()
    }

    /// By a writer that begins anew, as after a change of leader.
    async fn catch_up(&self) {
        self.writer().await.catch_up(&self.round()).await.unwrap();
    }

    async fn restored(&self, wanted: &Wanted) -> Result<u128, ArchiveError> {
        let (mut replay, mut new) = (
            Archive::open(&self.url, &self.variables)
                .await?
                .replay(wanted)
                .await?,
            region(2),
        );
        let mut next = Some(Step::Begin(()));
        while let Some(step) = next {
            new.apply(
                &[Command::Upkeep(Upkeep::Restore { attempt: 1, step })],
                Bytes::new(),
            )?;
            next = replay.next().await?;
        }
        Ok(digest(&new))
    }

    async fn verify(&self) -> Result<(), ArchiveError> {
        Archive::open(&self.url, &self.variables)
            .await?
            .verify()
            .await
    }
}

#[tokio::test]
async fn a_large_segment_is_loaded_only_when_its_reader_asks_for_it() {
    use futures_util::TryStreamExt as _;

    let mut shop = Shop::new(Some(KEY));
    shop.put("a");
    shop.catch_up().await;
    let archive = Archive::open(&shop.url, &shop.variables).await.unwrap();
    let mut segment = archive.segment(1).await.unwrap();
    for number in 2..=5 {
        // The first segment takes longest, so a read ahead would finish before it.
        segment.frames = vec![0; if number == 2 { 48 << 20 } else { 9 << 20 }].into();
        let (name, content) = (
            crate::layout::segment_name(number),
            prost::Message::encode_to_vec(&segment),
        );
        archive
            .write(
                &name,
                Level::NEWEST,
                content.into(),
                object_store::PutMode::Overwrite,
            )
            .await
            .unwrap();
    }
    let (before, mut segments) = (archive.traffic.totals().0, archive.segments(2..=5));
    for number in 2..=5 {
        assert_eq!(segments.try_next().await.unwrap().unwrap().number, number);
        assert_eq!(archive.traffic.totals().0 - before, number - 1);
    }
}

#[tokio::test]
async fn every_moment_comes_back_as_it_was() {
    let (mut shop, mut moments) = (Shop::new(None), Vec::new());
    for n in 0..30 {
        moments.push(shop.put(&format!("k{}", n % 7)));
        if n % 4 == 0 {
            let mut writer = shop.writer().await;
            if n % 12 == 0 {
                writer.renew();
            }
            writer.catch_up(&shop.round()).await.unwrap();
        }
    }
    shop.catch_up().await;
    for (wanted, digest) in moments {
        assert_eq!(shop.restored(&wanted).await, Ok(digest), "{wanted:?}");
    }
}

#[tokio::test]
async fn any_object_that_is_missing_cut_changed_or_too_new_is_named() {
    for key in [None, Some(KEY)] {
        let mut shop = Shop::new(key);
        shop.put("a");
        shop.catch_up().await;
        shop.put("b");
        shop.catch_up().await;
        for file in files(shop.folder.path()) {
            let (name, good) = (
                file.strip_prefix(shop.folder.path())
                    .unwrap()
                    .to_str()
                    .unwrap(),
                fs::read(&file).unwrap(),
            );
            assert!(key.is_none() || !good.windows(6).any(|bytes| bytes == b"secret"));
            let with = |at: usize, byte: u8| Some([&good[..at], &[byte], &good[at + 1..]].concat());
            for bad in [
                None,
                Some(good[..good.len() / 2].to_vec()),
                with(good.len() - 1, !good[good.len() - 1]),
                with(5, 9),
            ] {
                bad.map_or_else(|| fs::remove_file(&file), |bytes| fs::write(&file, bytes))
                    .unwrap();
                for error in [
                    shop.verify().await.unwrap_err(),
                    shop.restored(&Wanted::All).await.unwrap_err(),
                ] {
                    assert!(error.to_string().contains(name), "{name}: {error}");
                }
                fs::write(&file, &good).unwrap();
            }
        }
        shop.verify().await.unwrap();
    }
}

#[tokio::test]
async fn another_store_or_another_key_is_refused_before_the_first_object() {
    let shop = Shop::new(Some(KEY));
    shop.catch_up().await;
    let before = files(shop.folder.path());
    for (owner, key, words) in [
        (owner(2, 1), Some(KEY), "another store, shop"),
        (owner(1, 2), Some(KEY), "another store with the same id"),
        (
            owner(1, 1),
            Some("another key of more than thirty-two characters"),
            "with another key",
        ),
        (owner(1, 1), Some("short"), "fewer than 32"),
        (owner(1, 1), None, "is encrypted"),
    ] {
        let refused = Archive::claim(
            &shop.url,
            &variables(key.map(|key| ("ENCRYPTION_KEY", key)).as_slice()),
            &owner,
        )
        .await
        .err()
        .unwrap();
        assert!(refused.to_string().contains(words), "{refused}");
    }
    assert_eq!(files(shop.folder.path()), before);
}

#[tokio::test]
async fn of_two_writers_one_goes_on() {
    let mut shop = Shop::new(None);
    shop.catch_up().await;
    let mut deposed = shop.writer().await;
    let (wanted, digest) = shop.put("a");
    shop.catch_up().await;
    assert_eq!(
        deposed.catch_up(&shop.round()).await,
        Err(ArchiveError::Overtaken)
    );
    assert_eq!(shop.restored(&wanted).await, Ok(digest));
}

#[tokio::test]
async fn moments_whose_entries_have_left_the_log_unarchived_are_refused() {
    let mut shop = Shop::new(None);
    let before = shop.put("a");
    shop.catch_up().await;
    let (between, _) = shop.put("b");
    let after = shop.put("c");
    let all = shop.region.applied().vector.clone();
    shop.apply(Command::Stable {
        vector: all.clone(),
    });
    // The first steps finish the rise of the level.
    for _ in 0..5 {
        shop.apply(Command::Upkeep(Upkeep::Truncate {
            now: Timestamp::from_millis(shop.now_ms),
            old: all.clone(),
            bytes_max: 0,
        }));
    }
    shop.catch_up().await;
    assert!(
        shop.restored(&between)
            .await
            .unwrap_err()
            .to_string()
            .contains("has a gap between")
    );
    for (wanted, digest) in [before, after] {
        assert_eq!(shop.restored(&wanted).await, Ok(digest));
    }
}

#[tokio::test]
async fn pruning_keeps_every_moment_within_keep() {
    let (mut shop, mut moments) = (Shop::new(None), Vec::new());
    for day in 0..6 {
        shop.now_ms += DAY_MS;
        moments.push(shop.put("a"));
        let mut writer = shop.writer().await;
        writer.renew();
        shop.back_up(&mut writer, &format!("day-{day}")).await;
        shop.date_objects();
    }
    let (before, mut writer) = (files(shop.folder.path()).len(), shop.writer().await);
    writer
        .prune(TimeSpan::from_hours(60), shop.now())
        .await
        .unwrap();
    assert!(files(shop.folder.path()).len() < before - 8);
    assert_eq!(writer.archive.list().await.unwrap().list.backups.len(), 3);
    shop.verify().await.unwrap();
    for (day, (wanted, digest)) in moments.iter().enumerate() {
        assert_eq!(
            shop.restored(wanted).await.ok(),
            (day >= 2).then_some(*digest),
            "day {day}"
        );
    }
}

/// A server on loopback that gives one answer to a few requests, and tells their first lines.
fn server(status: u16, words: &'static str) -> (String, mpsc::Receiver<String>) {
    let (listener, (tell, told)) = (
        TcpListener::bind("127.0.0.1:0").unwrap(),
        mpsc::sync_channel(16),
    );
    let address = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten().take(500) {
            let head = Vec::from_iter(
                BufReader::new(&stream)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|line| !line.is_empty()),
            );
            let _ = tell.try_send(head.join("\n"));
            let _ = write!(
                stream,
                "HTTP/1.1 {status} No\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{words}",
                words.len()
            );
        }
    });
    (address, told)
}

#[tokio::test]
async fn a_bucket_that_refuses_is_quoted() {
    for (status, words) in [
        (403, "AccessDenied"),
        (404, "NoSuchBucket"),
        (507, "XMinioStorageFull"),
        (503, "SlowDown"),
    ] {
        let (address, _told) = server(status, words);
        let variables = variables(&[
            ("AWS_ENDPOINT", &address),
            ("AWS_ACCESS_KEY_ID", "id"),
            ("AWS_SECRET_ACCESS_KEY", "hidden"),
        ]);
        let refused = Archive::claim(
            &"s3://backups/shop".parse().unwrap(),
            &variables,
            &owner(1, 1),
        )
        .await
        .err()
        .unwrap();
        assert!(
            matches!(&refused, ArchiveError::Unreachable(told) if told.contains(words) && !told.contains("hidden")),
            "{refused}"
        );
    }
}

#[tokio::test]
async fn google_is_asked_to_create_only() {
    let (address, told) = server(412, "ConditionNotMet");
    let account = serde_json::json!({"gcs_base_url": address, "disable_oauth": true, "client_email": "", "private_key": "", "private_key_id": ""});
    let bucket = crate::bucket::Bucket::open(
        &"gs://backups/shop".parse().unwrap(),
        &variables(&[("GOOGLE_SERVICE_ACCOUNT_KEY", &account.to_string())]),
        Patience::Short,
    )
    .unwrap();
    let put = bucket.put("latest", Bytes::new(), object_store::PutMode::Create);
    let refused = put.await.unwrap_err().to_string();
    assert!(refused.contains("ConditionNotMet"), "{refused}");
    let head = told.recv().unwrap();
    assert!(
        head.starts_with("PUT /backups/shop%2Flatest")
            && head.contains("x-goog-if-generation-match: 0"),
        "{head}"
    );
}

#[tokio::test]
async fn keys_written_after_a_time_survive_a_restore_into_the_same_engine() {
    let mut shop = Shop::new(None);
    let (wanted, expected) = shop.put("a");
    shop.catch_up().await;
    let after = shop.now();
    for key in ["ab", "b"] {
        shop.put(key);
        shop.catch_up().await;
    }
    let archive = Archive::open(&shop.url, &shop.variables).await.unwrap();
    let (mut scratch, collections) = (region(2), ["pages".parse().unwrap()]);
    let written = archive
        .written_after(after, &collections, scratch.engine())
        .await
        .unwrap();
    let mut replay = archive.replay(&wanted).await.unwrap();
    let mut next = Some(Step::Begin(()));
    while let Some(step) = next {
        let command = Command::Upkeep(Upkeep::Restore { attempt: 1, step });
        scratch.apply(&[command], Bytes::new()).unwrap();
        next = replay.next().await.unwrap();
    }
    assert_eq!(digest(&scratch), expected);
    let contains = |key: &str| {
        written
            .contains(&collections[0], &key.parse().unwrap())
            .unwrap()
    };
    assert_eq!(
        ["a", "ab", "b", "bc"].map(contains),
        [false, true, true, false]
    );
}
