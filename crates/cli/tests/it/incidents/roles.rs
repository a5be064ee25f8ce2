//! What the CLI reports while the archiving region fails, is removed and is replaced.

use serde_json::json;

use super::doctor::Doctor;
use super::three;
use crate::support::until;

/// Returns whether the command succeeded, and all of its output.
async fn atoll(doctor: &Doctor, line: &str) -> (bool, String) {
    let output = doctor.run(&Vec::from_iter(line.split(' '))).await;
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.success(), text)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_loss_of_the_archiving_region_is_reported_with_a_remedy_that_works() {
    let (mut store, _) = three().await;
    let (doctor, eu) = (
        Doctor::at([store.region("eu").url()]),
        store.region("eu").client(),
    );
    let archive = tempfile::tempdir().unwrap();
    let settings = json!({"backup": {"to": format!("file://{}", archive.path().display()), "region": "ap", "every": "1s"}});
    for client in store.clients() {
        client.patch_settings(&settings).await.unwrap();
    }
    let ap = store.region("ap").client();
    until("ap writes the archive", async || {
        ap.status().await.ok()?.backup?.until
    })
    .await;
    store.settle().await;
    store.region_mut("ap").kill();

    until("verify names the missing region", async || {
        let (succeeded, text) = atoll(&doctor, "verify").await;
        (!succeeded && text.contains("Not compared: ap")).then_some(())
    })
    .await;
    let removal = until("ap is removed", async || {
        let lost = eu.remove_region("ap", None).await.err()?.problem()?.lost?;
        let (succeeded, text) =
            atoll(&doctor, &format!("region remove ap --force --lost {lost}")).await;
        succeeded.then_some(text)
    })
    .await;
    assert!(removal.contains("The total loss is unknown"), "{removal}");

    let backup_finding = async || {
        let findings = doctor.findings().await;
        findings
            .into_iter()
            .find(|finding| finding.name == "BackupBehind")
    };
    let finding = until("the backups are reported", async || {
        backup_finding()
            .await
            .filter(|finding| finding.subject == "ap")
    })
    .await;
    assert!(
        finding.summary.contains("last restorable point is about"),
        "{finding:?}"
    );
    until("a survivor's metric reports the failure", async || {
        let metrics = eu.metrics().await.ok()?;
        metrics
            .lines()
            .any(|line| line.starts_with("atoll_backup_failing") && line.ends_with(" 1"))
            .then_some(())
    })
    .await;
    let (succeeded, text) = atoll(&doctor, "backup create").await;
    assert!(
        !succeeded && text.contains("`atoll settings backup.region=eu`"),
        "{text}"
    );

    let survivors = Doctor::of(&store.regions[..2]);
    let (succeeded, text) = atoll(&survivors, "settings backup.region=eu").await;
    assert!(succeeded, "{text}");
    until("eu writes the archive", async || {
        eu.status().await.ok()?.backup?.until
    })
    .await;
    until("the finding clears", async || {
        backup_finding().await.is_none().then_some(())
    })
    .await;

    store.region_mut("eu").kill();
    assert_eq!(doctor.findings().await[0].name, "HealthUnknown");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_right_after_a_forced_removal_is_complete() {
    let (mut store, _) = three().await;
    let doctor = Doctor::at([store.region("eu").url()]);
    let eu = store.region("eu").client();
    let archive = tempfile::tempdir().unwrap();
    // No background task writes this archive, so the second backup is the first to notice the removal.
    let create = |name: &str| {
        format!(
            "backup create {name} --to file://{}",
            archive.path().display()
        )
    };
    store.settle().await;
    let (succeeded, text) = atoll(&doctor, &create("first")).await;
    assert!(succeeded, "{text}");
    store.region_mut("ap").kill();
    until("ap is removed", async || {
        let lost = eu.remove_region("ap", None).await.err()?.problem()?.lost?;
        let command = format!("region remove ap --force --lost {lost}");
        atoll(&doctor, &command).await.0.then_some(())
    })
    .await;
    let (succeeded, text) = atoll(&doctor, &create("second")).await;
    assert!(succeeded && !text.contains("partial"), "{text}");
}
