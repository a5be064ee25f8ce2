//! Builds and controls the library that is preloaded into every node.
//!
//! Nodes learn addresses from each other, through leader hints and the replicated topology. A proxy that is only named
//! in a configuration file is therefore bypassed sooner or later. The library redirects `connect` instead, so the
//! proxy depends on who connects, wherever the address came from.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context as _, ensure};

use crate::shape::NodeId;

#[derive(Debug)]
pub(crate) struct Preload {
    library: PathBuf,
}

impl Preload {
    pub(crate) fn build(directory: &Path) -> anyhow::Result<Preload> {
        let (source, library) = (directory.join("preload.c"), directory.join("preload.so"));
        fs::write(&source, include_str!("preload.c"))?;
        let status = Command::new("cc")
            .args(["-std=gnu2x", "-shared", "-fPIC", "-o"])
            .args([&library, &source])
            .status()
            .context("cannot run the C compiler `cc`")?;
        ensure!(status.success(), "cannot compile {}", source.display());
        Ok(Preload { library })
    }

    /// A node's environment. Each route is the port of a node, and the port of the proxy to use for it.
    pub(crate) fn environment(
        &self,
        node: NodeId,
        routes: impl Iterator<Item = (u16, u16)>,
    ) -> Vec<(String, String)> {
        let routes = Vec::from_iter(routes.map(|(node, proxy)| format!("{node}:{proxy}")));
        vec![
            ("LD_PRELOAD".into(), self.library.display().to_string()),
            ("TORTURE_ROUTES".into(), routes.join(" ")),
            (
                "TORTURE_SYNC_DELAY_FILE".into(),
                self.delay_file(node).display().to_string(),
            ),
        ]
    }

    /// Also applies to syncs in progress.
    pub(crate) fn delay_syncs(&self, node: NodeId, delay: Duration) -> io::Result<()> {
        fs::write(self.delay_file(node), delay.as_millis().to_string())
    }

    fn delay_file(&self, node: NodeId) -> PathBuf {
        self.library
            .with_file_name(format!("{}.sync-delay", node.name()))
    }
}
