//! Asks `atoll doctor` until it says what it should.

use std::cell::RefCell;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use atoll_api::http::Finding;

use crate::support::dev::program;
use crate::support::process::Process;
use crate::support::until;

/// Each poll starts a process. Without a pause, a waiting test would occupy a core.
const POLL_PAUSE: Duration = Duration::from_millis(200);

/// `atoll doctor`, over these servers.
pub(crate) struct Doctor {
    servers: String,
}

impl Doctor {
    pub(crate) fn of(nodes: &[Process]) -> Doctor {
        Doctor::at(nodes.iter().map(Process::url))
    }

    pub(crate) fn at(servers: impl IntoIterator<Item = String>) -> Doctor {
        let servers: Vec<String> = servers.into_iter().collect();
        Doctor {
            servers: servers.join(","),
        }
    }

    /// Runs any command over the same servers.
    pub(crate) async fn run(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(program());
        command.args(arguments).args(["--server", &self.servers]);
        // Proxies of the test go on meanwhile.
        let ran = tokio::task::spawn_blocking(move || command.output());
        ran.await.unwrap().unwrap()
    }

    /// What is wrong now; the exit code says whether something is.
    pub(crate) async fn findings(&self) -> Vec<Finding> {
        let output = self.run(&["doctor", "-o", "json"]).await;
        let findings: Vec<Finding> = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(&output.stderr)));
        assert!(findings.is_empty() || output.status.code() == Some(1));
        findings
    }

    /// Waits until just this is wrong, as `Name subject`; answers with the finding.
    pub(crate) async fn finds(&self, expected: &str) -> Finding {
        let (made, last) = (Instant::now(), RefCell::new(Vec::new()));
        let shown = Shown(&last);
        let found = until(expected, async || {
            tokio::time::sleep(POLL_PAUSE).await;
            let mut findings = self.findings().await;
            *last.borrow_mut() = names(&findings);
            (names(&findings) == [expected]).then(|| findings.remove(0))
        })
        .await;
        drop(shown);
        println!(
            "{expected}: named after {:.1} s",
            made.elapsed().as_secs_f64()
        );
        found
    }

    /// Waits until nothing is wrong any more.
    pub(crate) async fn finds_nothing(&self) {
        let (mended, last) = (Instant::now(), RefCell::new(Vec::new()));
        let shown = Shown(&last);
        until("nothing is wrong", async || {
            tokio::time::sleep(POLL_PAUSE).await;
            *last.borrow_mut() = names(&self.findings().await);
            last.borrow().is_empty().then_some(())
        })
        .await;
        drop(shown);
        println!(
            "nothing is wrong after {:.1} s",
            mended.elapsed().as_secs_f64()
        );
    }
}

fn names(findings: &[Finding]) -> Vec<String> {
    let name = |finding: &Finding| format!("{} {}", finding.name, finding.subject);
    findings.iter().map(name).collect()
}

/// Says what was found last when a test gives up.
struct Shown<'a>(&'a RefCell<Vec<String>>);

impl Drop for Shown<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("found last: {:?}", self.0.borrow());
        }
    }
}
