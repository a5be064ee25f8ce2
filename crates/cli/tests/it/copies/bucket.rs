//! A folder, or a server of `scripts/buckets`.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

/// How `scripts/buckets` says that its installer is missing.
const CANNOT_INSTALL: i32 = 3;

pub(crate) struct Bucket {
    pub(crate) variables: Vec<(String, String)>,
    root: String,
    server: Option<Child>,
    _folder: TempDir,
}

impl Bucket {
    /// `kind` is `file`, `s3`, `minio` or `azure`.
    pub(crate) fn start(kind: &str) -> Option<Bucket> {
        let folder = tempfile::tempdir().unwrap();
        if kind == "file" {
            return Some(Bucket {
                variables: Vec::new(),
                root: format!("file://{}", folder.path().display()),
                server: None,
                _folder: folder,
            });
        }
        let script = "../../scripts/buckets";
        let mut server = Command::new(script)
            .arg(kind)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(server.stdout.take().unwrap())
            .lines()
            .map(Result::unwrap);
        let variables: Vec<_> = lines
            .map_while(|line| {
                line.strip_prefix("export ")?
                    .split_once('=')
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
            })
            .collect();
        if variables.is_empty() {
            let code = server.wait().unwrap().code();
            assert_eq!(
                code,
                Some(CANNOT_INSTALL),
                "`scripts/buckets {kind}` failed; see its output"
            );
            atoll_testkit::skip(&format!("`scripts/buckets {kind}` lacks its installer"));
            return None;
        }
        let root = if kind == "azure" {
            "az://backups"
        } else {
            "s3://backups"
        };
        Some(Bucket {
            variables,
            root: root.to_owned(),
            server: Some(server),
            _folder: folder,
        })
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("{}/{path}", self.root)
    }

    /// Puts other bytes in place of an object. `false` for Azure, which takes only signed requests.
    pub(crate) async fn damage(&self, path: &str) -> bool {
        if let Some(folder) = self.root.strip_prefix("file://") {
            return std::fs::write(format!("{folder}/{path}"), "cut").is_ok();
        }
        let Some((_, endpoint)) = self
            .variables
            .iter()
            .find(|(name, _)| name == "AWS_ENDPOINT")
        else {
            return false;
        };
        let put = reqwest::Client::new()
            .put(format!("{endpoint}/backups/{path}"))
            .body("cut")
            .send()
            .await;
        put.unwrap().error_for_status().is_ok()
    }
}

impl Drop for Bucket {
    fn drop(&mut self) {
        // Waiting closes its input, and so ends it.
        let _ = self.server.as_mut().map(Child::wait);
    }
}
