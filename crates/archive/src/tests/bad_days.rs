//! Wrong clocks, objects that go, and regions that are not heard.

use atoll_core::wire;

use super::*;

fn remove(shop: &Shop, is_gone: impl Fn(&Path) -> bool) {
    let all = files(shop.folder.path()).into_iter();
    all.filter(|file| is_gone(file))
        .for_each(|file| fs::remove_file(file).unwrap());
}

#[tokio::test]
async fn a_moment_after_a_write_by_a_wrong_clock_has_the_later_writes() {
    let mut shop = Shop::new(None);
    shop.catch_up().await;
    shop.now_ms += DAY_MS;
    shop.put("ahead");
    shop.now_ms -= DAY_MS;
    let (wanted, digest) = shop.put("order");
    shop.put("later");
    shop.catch_up().await;
    assert_eq!(shop.restored(&wanted).await, Ok(digest));
}

#[tokio::test]
async fn a_clock_that_is_ahead_of_the_buckets_prunes_nothing() {
    let mut shop = Shop::new(None);
    let mut writer = shop.writer().await;
    for n in 0..4 {
        shop.put("a");
        writer.renew();
        shop.back_up(&mut writer, &format!("n{n}")).await;
    }
    let before = files(shop.folder.path()).len();
    let (keep, wrong) = (TimeSpan::from_hours(24), shop.now_ms + 40 * DAY_MS);
    let pruned = writer.prune(keep, Moment::from_millis(wrong)).await;
    assert_eq!((pruned, files(shop.folder.path()).len()), (Ok(()), before));
    // Where both are wrong, the last two copies and backups stay.
    shop.date_objects();
    writer
        .prune(keep, Moment::from_millis(wrong))
        .await
        .unwrap();
    let list = writer.archive.list().await.unwrap().list;
    let names = Vec::from_iter(list.backups.iter().map(|one| one.name.to_string()));
    assert_eq!(names, ["n2", "n3"]);
    shop.verify().await.unwrap();
}

#[tokio::test]
async fn what_has_gone_from_the_bucket_is_written_again_and_told() {
    for (gone, is_restarted) in ["", "archive.json", "chunks", "wholes", "entries", "latest"]
        .into_iter()
        .flat_map(|gone| [(gone, false), (gone, true)])
    {
        let mut shop = Shop::new(Some(KEY));
        let mut writer = shop.writer().await;
        shop.put("old");
        shop.back_up(&mut writer, "first").await;
        remove(&shop, |file| {
            file.starts_with(shop.folder.path().join(gone))
        });
        if is_restarted {
            writer = shop.writer().await;
        }
        let (_, digest) = shop.put("new");
        shop.back_up(&mut writer, "second").await;
        let wanted = Wanted::Backup("second".parse().unwrap());
        assert_eq!(shop.restored(&wanted).await, Ok(digest), "{gone}");
        assert_eq!(shop.verify().await, Ok(()), "{gone}");
        let is_told = writer.warning(shop.now()).is_some();
        assert!(is_told || is_restarted || gone == "latest", "{gone}");
    }
}

#[tokio::test]
async fn a_moment_is_partial_until_every_region_is_heard() {
    let (mut shop, mut hearing) = (Shop::new(None), Hearing::default());
    let mut writer = shop.writer().await;
    writer.catch_up(&shop.round()).await.unwrap();
    let (us, name) = (ReplicaId(9), "us".parse().unwrap());
    let now = Timestamp::from_millis(shop.now_ms);
    let first = atoll_core::Entry::next(us, &Default::default(), now, now, Level::FIRST);
    let (last, announces) = (first.dot, Some("us".parse().unwrap()));
    let frame = wire::encode_entry(&atoll_core::Entry { announces, ..first });
    shop.apply(Command::Remote {
        now,
        sender: us,
        frames: vec![frame.into()],
    });
    let (wanted, _) = shop.put("a");
    for (on_its_way, lacks) in [(1, &["us"][..]), (0, &[])] {
        let last = atoll_core::Dot::new(us, last.seq + on_its_way);
        hearing.note(&name, shop.now_ms, last, &shop.region.applied().vector);
        let round = hearing.round(shop.now(), ReplicaId(1), shop.region.catalog());
        writer.catch_up(&round).await.unwrap();
        assert_eq!(writer.archive.replay(&wanted).await.unwrap().lacks(), lacks);
    }
}

#[tokio::test]
async fn entries_go_on_beside_a_whole_copy_and_every_moment_comes_back() {
    let (mut shop, mut moments) = (Shop::new(None), Vec::new());
    let mut writer = shop.writer().await;
    writer.catch_up(&shop.round()).await.unwrap();
    writer.last.as_mut().unwrap().bytes_since = u64::from(u32::MAX);
    moments.push(shop.put("before"));
    writer.catch_up(&shop.round()).await.unwrap();
    let copying = writer.copying.take();
    assert!(copying.is_some());
    writer.last.as_mut().unwrap().bytes_since = 0;
    moments.push(shop.put("meanwhile"));
    writer.catch_up(&shop.round()).await.unwrap();
    writer.copying = copying;
    for _ in 0..1000 {
        moments.push(shop.put("after"));
        writer.catch_up(&shop.round()).await.unwrap();
        if writer.copying.is_none() {
            break;
        }
    }
    let whole = writer.archive.whole_at(u64::MAX, &writer.latest).await;
    assert_eq!(whole.unwrap().segment, 3);
    for (wanted, digest) in moments {
        assert_eq!(shop.restored(&wanted).await, Ok(digest), "{wanted:?}");
    }
}

#[tokio::test]
async fn nothing_is_written_in_plain_text_where_a_key_was_meant() {
    let shop = Shop::new(None);
    let demanding = Owner {
        demands_encryption: true,
        ..owner(1, 1)
    };
    for (given, owner, words) in [
        (
            variables(&[("archive.key", KEY)]),
            owner(1, 1),
            "archive.key",
        ),
        (variables(&[]), demanding, "no key was provided"),
    ] {
        let refused = Archive::claim(&shop.url, &given, &owner).await.err();
        assert!(refused.unwrap().to_string().contains(words), "{words}");
    }
    assert!(files(shop.folder.path()).is_empty());
}

#[tokio::test]
async fn tls_goes_through_the_proxy_and_plain_http_can_be_forbidden() {
    let (address, told) = server(403, "");
    let refusal = async |more: &[(&str, &str)]| {
        let keys = [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "x")];
        let (url, given) = ("s3://b/s".parse().unwrap(), [&keys, more].concat());
        let opened = Archive::open(&url, &variables(&given)).await;
        opened.err().unwrap().to_string()
    };
    let said = refusal(&[("AWS_ENDPOINT", &address), ("AWS_ALLOW_HTTP", "false")]).await;
    assert!(
        said.contains("ALLOW_HTTP") && told.try_recv().is_err(),
        "{said}"
    );
    // Only the proxy, which is on loopback, ever sees this name.
    let endpoint = ("AWS_ENDPOINT", "https://bucket.invalid");
    let said = refusal(&[endpoint, ("HTTPS_PROXY", &address)]).await;
    let asked = told.try_recv().unwrap_or(said);
    assert!(asked.starts_with("CONNECT bucket.invalid:443"), "{asked}");
}

#[tokio::test]
async fn a_replay_goes_on_where_the_bucket_has_failed() {
    let mut shop = Shop::new(None);
    shop.put("a");
    shop.catch_up().await;
    let (wanted, _) = shop.put("b");
    for key in ["c", "d"] {
        shop.put(key);
        shop.catch_up().await;
    }
    let archive = shop.writer().await.archive;
    let (mut whole, mut expected) = (archive.replay(&wanted).await.unwrap(), Vec::new());
    while let Some(step) = whole.next().await.unwrap() {
        expected.push(step);
    }
    let mut failures = 0;
    for file in files(shop.folder.path()) {
        let (mut replay, aside) = (
            archive.replay(&wanted).await.unwrap(),
            file.with_extension("x"),
        );
        // A link to itself is neither there nor absent.
        fs::rename(&file, &aside).unwrap();
        std::os::unix::fs::symlink(&file, &file).unwrap();
        let mut steps = Vec::new();
        for _ in 0..100 {
            match replay.next().await {
                Ok(Some(step)) => steps.push(step),
                Ok(None) => break,
                Err(error) => {
                    assert!(matches!(error, ArchiveError::Unreachable(_)), "{error}");
                    fs::rename(&aside, &file).unwrap();
                    failures += 1;
                }
            }
        }
        assert!(steps == expected, "{}", file.display());
        let _ = fs::rename(&aside, &file);
    }
    assert!(failures >= 3, "{failures}");
}

#[tokio::test]
async fn a_former_store_writes_nothing_behind_the_one_that_was_restored_from_it() {
    let (mut former, mut next) = (Shop::new(None), Shop::new(None));
    let mut writer = former.writer().await;
    writer.catch_up(&former.round()).await.unwrap();
    next.region = region(2);
    let mut replay = writer.archive.replay(&Wanted::All).await.unwrap();
    let mut step = Some(Step::Begin(()));
    while let Some(one) = step {
        next.apply(Command::Upkeep(Upkeep::Restore {
            attempt: 1,
            step: one,
        }));
        step = replay.next().await.unwrap();
    }
    let step = Step::Finish(atoll_store::restore::Finish {
        now: Timestamp::from_millis(next.now_ms).0,
        collections: replay.collections(),
    });
    next.apply(Command::Upkeep(Upkeep::Restore { attempt: 1, step }));
    let (_, digest) = next.put("new");
    let (engine, eu) = (Arc::clone(next.region.engine()), "eu".parse().unwrap());
    let mut going_on = Writer::resume(writer.archive.clone(), engine, eu)
        .await
        .unwrap();
    going_on.catch_up(&next.round()).await.unwrap();
    assert_eq!(replay.is_outdated().await, Ok(true));

    former.put("late");
    let overtaken = writer.catch_up(&former.round()).await;
    assert_eq!(overtaken, Err(ArchiveError::Overtaken));
    let refused = former.writer().await.catch_up(&former.round()).await;
    assert!(refused.unwrap_err().to_string().contains("does not know"));
    assert_eq!(former.restored(&Wanted::All).await, Ok(digest));
}

#[tokio::test]
async fn a_backup_in_the_gap_of_a_removal_leaves_its_name_for_a_complete_one() {
    let mut shop = Shop::new(None);
    let mut writer = shop.writer().await;
    writer.catch_up(&shop.round()).await.unwrap();
    let (us, name) = (ReplicaId(9), "after-removal".parse().unwrap());
    for lacks in [&["us"][..], &[]] {
        shop.put("a");
        let mut round = shop.round();
        round.members.admit(us, "us".parse().unwrap(), Timestamp(1));
        round
            .members
            .removed(us, atoll_core::Dot::new(ReplicaId(1), 1));
        let made = writer.try_back_up(&name, shop.now(), &round, false);
        assert_eq!(made.await.unwrap().lacks, lacks);
        let recorded = writer.last_backup().await.unwrap();
        assert_eq!(recorded.is_some(), lacks.is_empty());
    }
    let wanted = Wanted::Backup(name);
    let replay = writer.archive.replay(&wanted).await.unwrap();
    assert!(replay.lacks().is_empty());
}
