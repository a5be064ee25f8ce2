//! `atoll dev` with three regions, and the commands that talk to it.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
pub(crate) const LOOK_AGAIN_AFTER: Duration = Duration::from_millis(50);
pub(crate) const MANIFEST: &str =
    include_str!("../../../../../manifests/samples/three-regions.yaml");

/// A running `atoll dev`; it is killed when it is dropped.
pub(crate) struct Dev {
    pub(crate) directory: TempDir,
    pub(crate) manifest: PathBuf,
    child: Child,
}

impl Dev {
    pub(crate) fn start(directory: TempDir) -> Dev {
        Dev::start_with(directory, &[])
    }

    pub(crate) fn start_with(directory: TempDir, arguments: &[&str]) -> Dev {
        Dev::start_in(directory, arguments, &[])
    }

    pub(crate) fn start_in(
        directory: TempDir,
        arguments: &[&str],
        variables: &[(String, String)],
    ) -> Dev {
        let manifest = directory.path().join("shop.yaml");
        if !manifest.exists() {
            fs::write(&manifest, MANIFEST).unwrap();
        }
        let log = fs::File::create(directory.path().join("log")).unwrap();
        let child = atoll(directory.path())
            .args(["dev", "--port", "0", "--file"])
            .arg(&manifest)
            .args(arguments)
            .envs(variables.iter().cloned())
            .arg("--data")
            .arg(directory.path().join("data"))
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let dev = Dev {
            directory,
            manifest,
            child,
        };
        dev.until(&["status"], |output| {
            output.contains("3 of 3 regions answer")
        });
        dev
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> Output {
        atoll(self.directory.path())
            .args(arguments)
            .output()
            .unwrap()
    }

    /// What a command prints; it must succeed.
    pub(crate) fn told(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{arguments:?}: {errors}");
        String::from_utf8(output.stdout).unwrap()
    }

    pub(crate) fn json(&self, arguments: &[&str]) -> Value {
        let told = self.told(&[arguments, &["-o", "json"]].concat());
        serde_json::from_str(&told).unwrap()
    }

    /// Code and words of a command that must fail.
    pub(crate) fn refused(&self, arguments: &[&str]) -> (i32, String) {
        let output = self.run(arguments);
        let errors = String::from_utf8(output.stderr).unwrap();
        (output.status.code().unwrap(), errors)
    }

    pub(crate) fn until(&self, arguments: &[&str], holds: impl Fn(&str) -> bool) {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let output = self.run(arguments);
            let told = String::from_utf8_lossy(&output.stdout).into_owned();
            if holds(&told) {
                return;
            }
            let errors = String::from_utf8_lossy(&output.stderr);
            assert!(
                Instant::now() < deadline,
                "{arguments:?}: {told}{errors}{}",
                self.log()
            );
            sleep(LOOK_AGAIN_AFTER);
        }
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.directory.path().join("log")).unwrap()
    }

    pub(crate) fn signal(&self, name: &str) {
        let pid = self.child.id().to_string();
        assert!(
            Command::new("kill")
                .args([name, &pid])
                .status()
                .unwrap()
                .success()
        );
    }

    /// Ends it as Ctrl-C does.
    pub(crate) fn end(mut self) -> TempDir {
        self.signal("-INT");
        let status = self.child.wait().unwrap();
        assert!(status.success(), "{}", self.log());
        std::mem::replace(&mut self.directory, tempfile::tempdir().unwrap())
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub(crate) fn atoll(directory: &Path) -> Command {
    let mut command = Command::new(program());
    command
        .env("ATOLL_DEV_FILE", directory.join("dev.json"))
        .env_remove("ATOLL_SERVER")
        .stdin(Stdio::null());
    command
}

/// The program that is tested; ATOLL_PROGRAM names another build of it, for figures.
pub(crate) fn program() -> OsString {
    let named = std::env::var_os("ATOLL_PROGRAM");
    named.unwrap_or_else(|| env!("CARGO_BIN_EXE_atoll").into())
}
