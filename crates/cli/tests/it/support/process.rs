//! One `atoll node` process: started, awaited, killed, and started again on the same port and data.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use atoll_client::{Client, Settings};
use atoll_testkit::Port;
use serde_json::Value;

use super::dev::program;
use super::{PATIENCE, until};

const LOG_LINES_SHOWN: usize = 40;

/// A node that runs, or was told to.
pub(crate) struct Process {
    pub(crate) name: String,
    pub(crate) data: PathBuf,
    /// Of its environment, besides the test's own.
    pub(crate) variables: Vec<(String, String)>,
    config: PathBuf,
    log: PathBuf,
    child: atoll_testkit::Process,
    port: Port,
    answers_within: Duration,
}

impl Process {
    /// A node below `directory` that does not run yet. Its clients wait for at most `answers_within`.
    pub(crate) fn new(directory: &Path, name: &str, port: Port, answers_within: Duration) -> Self {
        let file = |end: &str| directory.join(format!("{name}.{end}"));
        Process {
            name: name.to_owned(),
            data: directory.join(format!("{name}-data")),
            variables: Vec::new(),
            config: file("yaml"),
            log: file("log"),
            port,
            answers_within,
            child: atoll_testkit::Process::new(program().into(), file("yaml"), file("log")),
        }
    }

    /// Writes its configuration.
    pub(crate) fn configure(&self, config: &Value) {
        // JSON is YAML.
        fs::write(&self.config, config.to_string()).unwrap();
    }

    /// Changes its configuration, for when it starts next.
    pub(crate) fn reconfigure(&self, change: impl FnOnce(&mut Value)) {
        let mut config = self.configured();
        change(&mut config);
        self.configure(&config);
    }

    fn configured(&self) -> Value {
        serde_json::from_str(&fs::read_to_string(&self.config).unwrap()).unwrap()
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.port.address
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.address())
    }

    /// A client of this node alone, which sends everything once.
    pub(crate) fn client(&self) -> Client {
        let settings = Settings {
            attempts: 1,
            request_timeout: self.answers_within,
            ..Settings::default()
        };
        Client::with_settings(&self.url(), settings).unwrap()
    }

    pub(crate) fn start(&mut self) {
        assert!(!self.runs(), "{} runs already", self.name);
        self.child.start_with(&self.variables).unwrap();
    }

    /// Starts it unless it runs, as a supervisor does.
    pub(crate) fn keep_running(&mut self) {
        if self.child.ended().unwrap().is_some() {
            self.kill();
        }
        if !self.runs() {
            self.start();
        }
    }

    pub(crate) fn runs(&self) -> bool {
        self.child.id().is_some()
    }

    /// Waits until it answers.
    pub(crate) async fn ready(&mut self) {
        let client = self.client();
        let (name, log) = (self.name.clone(), self.log.clone());
        assert!(self.runs(), "{name} was not started");
        until(&format!("{name} is ready"), async || {
            if let Some(status) = self.child.ended().unwrap() {
                panic!("{name} ended with {status}:\n{}", last_lines(&log));
            }
            client.readiness().await.ok().filter(|r| r.ready)
        })
        .await;
    }

    /// Ends its process as a crash would.
    pub(crate) fn kill(&mut self) {
        assert!(self.runs(), "{} was not started", self.name);
        self.child.kill().unwrap();
    }

    /// Ends its process in good order.
    pub(crate) async fn stop(&mut self) {
        let ended = self.child.stop(PATIENCE).await.unwrap();
        let status = ended.expect("a started node");
        assert!(status.success(), "{} ended with {status}", self.name);
    }

    /// Sends its process a signal, such as STOP.
    pub(crate) fn signal(&self, signal: &str) {
        assert!(self.runs(), "{} was not started", self.name);
        self.child.signal(signal).unwrap();
    }

    /// Loses its disk.
    pub(crate) fn lose_disk(&self) {
        assert!(!self.runs(), "{} runs", self.name);
        fs::remove_dir_all(&self.data).unwrap();
    }

    /// What it has logged last.
    pub(crate) fn last_lines(&self) -> String {
        last_lines(&self.log)
    }

    /// All that it has logged.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Starts a second process with this node's configuration, changed; answers with how it ended and what it
    /// said.
    pub(crate) async fn refuse(&self, change: impl FnOnce(&mut Value)) -> (ExitStatus, String) {
        let mut config = self.configured();
        change(&mut config);
        let file = self.config.with_extension("changed.yaml");
        let log = self.config.with_extension("changed.log");
        let _ = fs::remove_file(&log);
        fs::write(&file, config.to_string()).unwrap();
        let mut child = atoll_testkit::Process::new(program().into(), file, log.clone());
        child.start_with(&self.variables).unwrap();
        let status = until("the node ends by itself", async || child.ended().unwrap()).await;
        (status, fs::read_to_string(&log).unwrap())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        if std::thread::panicking() {
            eprintln!("--- {} at the end ---\n{}", self.name, self.last_lines());
        }
    }
}

fn last_lines(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n")
}
