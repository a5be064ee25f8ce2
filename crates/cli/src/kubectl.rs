//! `kubectl atoll`: the same commands for a store on Kubernetes, found by a kubeconfig.
//!
//! kubectl runs the program that is called `kubectl-atoll`, and takes no part in it. Nothing needs to listen on
//! this machine: connections pass through the API server to the pods of the store ([`atoll_operator::reach`]).

use std::path::{Path, PathBuf};
use std::time::Duration;

use atoll_api::http::PendingPod;
use atoll_client::{Client, Settings};
use atoll_operator::reach::{self, Found, ReachError};
use clap::{Args, Parser, Subcommand};

use crate::arguments::StoreCommand;
use crate::commands;
use crate::failure::Failure;
use crate::install;
use crate::output;
use crate::target::{GENERAL, Place, Shown, TargetArguments};

/// A connection passes through the API server and a kubelet.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// What kubectl looks for on the PATH.
const PROGRAM: &str = "kubectl-atoll";

/// Whether the program was called as kubectl calls it.
pub(crate) fn is_called(program: &str) -> bool {
    let name = Path::new(program).file_stem();
    name.is_some_and(|name| name == PROGRAM)
}

/// Atoll: a geo-distributed, multi-leader store, on Kubernetes
#[derive(Parser, Debug)]
#[command(
    name = "kubectl-atoll",
    bin_name = "kubectl atoll",
    version,
    max_term_width = 100,
    arg_required_else_help = true,
    mut_subcommand("import", without_certificates)
)]
pub(crate) struct KubectlArguments {
    #[command(flatten)]
    which: Which,
    #[command(subcommand)]
    command: Command,
}

/// Certificates are found with the store.
fn without_certificates(import: clap::Command) -> clap::Command {
    import
        .mut_arg("tls-cert", |argument| argument.hide(true))
        .mut_arg("tls-key", |argument| argument.hide(true))
}

/// Which store of which cluster.
#[derive(Args, Debug)]
#[command(next_help_heading = GENERAL)]
struct Which {
    /// GeoStore to connect to. Default: the only one in the namespace
    #[arg(long, value_name = "NAME", global = true)]
    geostore: Option<String>,
    /// Namespace of the GeoStore. Default: the namespace of the kubeconfig context
    #[arg(short, long, value_name = "NAME", global = true)]
    namespace: Option<String>,
    /// Kubeconfig context. Default: the current context
    #[arg(long, value_name = "NAME", global = true)]
    context: Option<String>,
    /// Kubeconfig file. Default: $KUBECONFIG or ~/.kube/config
    #[arg(long, value_name = "FILE", global = true)]
    kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    shown: Shown,
}

#[derive(Subcommand, Debug)]
#[allow(clippy::large_enum_variant, reason = "there is one of them")]
enum Command {
    #[command(flatten)]
    OfStore(StoreCommand),
    /// Print the manifests that install the operator
    Install {
        /// Container image and tag for the cluster to pull. Default: an image that is already loaded on the cluster's
        /// nodes
        #[arg(long, value_name = "IMAGE:TAG")]
        image: Option<String>,
    },
    /// Collect objects, events, logs and metrics into a support bundle
    Report {
        /// Archive to create; must not exist yet. The archive contains no secrets, keys or values. Default:
        /// STORE-report.tar.gz
        file: Option<PathBuf>,
    },
    /// Print the version
    Version,
}

impl KubectlArguments {
    /// Does what the command line says.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let KubectlArguments { which, command } = self;
        match command {
            Command::OfStore(command) => {
                let (places, pending) = which.places().await?;
                let target = TargetArguments::of(places, which.shown).waiting(pending);
                commands::run_on(command, &target).await
            }
            Command::Install { image } => {
                output::bytes(install::manifests(image.as_deref())?.as_bytes());
                Ok(())
            }
            Command::Report { file } => {
                let mut evidence = reach::gather(&which.wanted()).await?;
                match which.places().await {
                    Ok((places, pending)) => {
                        crate::report::ask(&mut evidence, &places, &pending).await;
                    }
                    Err(failure) => evidence
                        .missing
                        .push(format!("diagnostics from the nodes: {failure}")),
                }
                crate::report::write(evidence, file)
            }
            Command::Version => {
                commands::version::run(&TargetArguments::of(Vec::new(), which.shown))
            }
        }
    }
}

impl Which {
    fn wanted(&self) -> reach::Which {
        reach::Which {
            kubeconfig: self.kubeconfig.clone(),
            context: self.context.clone(),
            namespace: self.namespace.clone(),
            geostore: self.geostore.clone(),
        }
    }

    /// The regions of the store that run in this cluster, and the pods that wait for their volumes.
    async fn places(&self) -> Result<(Vec<Place>, Vec<PendingPod>), Failure> {
        let Found {
            regions,
            dialer,
            pending,
        } = reach::find(&self.wanted()).await?;
        if let Some(wanted) = &self.shown.region
            && !regions.contains_key(wanted)
        {
            let known: Vec<_> = regions.keys().map(String::as_str).collect();
            return Err(
                Failure::usage(format!("no pod of region {wanted} runs in this cluster"))
                    .help(format!("regions in this cluster: {}", known.join(", "))),
            );
        }
        let place = |(region, addresses): (String, Vec<String>)| {
            let settings = Settings {
                connect_timeout: CONNECT_TIMEOUT,
                dialer: dialer.clone(),
                ..Settings::default()
            };
            Ok(Place {
                region: Some(region),
                client: Client::of_region(&addresses, settings)?,
            })
        };
        let places: Result<_, Failure> = regions.into_iter().map(place).collect();
        Ok((places?, pending))
    }
}

impl From<ReachError> for Failure {
    fn from(error: ReachError) -> Self {
        let failure = if error.is_usage {
            Failure::usage(error.message)
        } else {
            Failure::new(error.message)
        };
        match error.help {
            Some(help) => failure.help(help),
            None => failure,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use clap::CommandFactory as _;

    use super::*;
    use crate::arguments::Arguments;

    #[test]
    fn the_command_line_holds_together() {
        KubectlArguments::command().debug_assert();
    }

    /// Caught: `atoll conflicts list COLLECTION`, which wants `--collection`.
    #[test]
    fn runbooks_name_commands_that_there_are() {
        let directory = "../../docs/runbooks";
        let mut count = 0;
        for page in std::fs::read_dir(directory).unwrap() {
            let page = page.unwrap().path();
            let text = std::fs::read_to_string(&page).unwrap();
            for code in text.split('`').skip(1).step_by(2) {
                // What is in capitals stands for a name.
                let line = code.to_lowercase();
                let words: Vec<&str> = line.split_whitespace().collect();
                let parsed = match words.as_slice() {
                    ["kubectl", "atoll", ..] => {
                        KubectlArguments::command().try_get_matches_from(&words[1..])
                    }
                    ["atoll", _, ..] => Arguments::command().try_get_matches_from(&words),
                    _ => continue,
                };
                count += 1;
                assert!(parsed.is_ok(), "{}: {code}: {parsed:?}", page.display());
            }
        }
        assert!(count > 10, "{count} commands");
    }

    #[test]
    fn the_program_is_known_by_its_name() {
        assert!(is_called("/usr/local/bin/kubectl-atoll"));
        assert!(is_called("kubectl-atoll"));
        assert!(!is_called("/usr/local/bin/atoll"));
    }
}
