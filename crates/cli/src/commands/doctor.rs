//! `atoll doctor`: what is wrong with a store, worst first, and what to do.

use atoll_api::diagnosis;
use atoll_api::http::Overview;
use atoll_console::runbooks;
use clap::{Args, Subcommand};

use crate::failure::Failure;
use crate::findings;
use crate::output;
use crate::overview;
use crate::target::TargetArguments;

#[derive(Args, Debug)]
pub(crate) struct DoctorCommand {
    #[command(subcommand)]
    order: Option<Order>,
}

#[derive(Subcommand, Debug)]
enum Order {
    /// Print the runbook of a finding or an alert
    Explain {
        /// Name of the finding or alert, such as RegionSilent
        name: String,
    },
}

impl DoctorCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        if let Some(Order::Explain { name }) = self.order {
            return explain(&name);
        }
        let overview = overview::ask(&target.places()?, target.pending()).await;
        let errors = Vec::from_iter(super::status::errors(&overview));
        let listed = diagnosis::findings_or_unknown(&overview);
        output::show(target.format(), &listed, |found| {
            match overview.findings.len() {
                0 if overview::check_answers(&overview).is_err() => format!(
                    "? The health of the store is unknown.\n{}",
                    errors.join("\n")
                ),
                0 => {
                    let answering = overview.regions.iter().filter(|r| r.status.is_some());
                    format!(
                        "✓ Nothing is wrong: {} of {} regions answer.",
                        answering.count(),
                        overview.regions.len()
                    )
                }
                _ => {
                    let mut parts = vec![findings::text(found)];
                    parts.extend(dead_addresses(&overview));
                    parts.join("\n\n")
                }
            }
        })?;
        if target.format() == output::Format::Table {
            findings::note_repairs(&overview);
        }
        overview::check(&overview)
    }
}

/// One line for each address that did not respond and that no finding names.
fn dead_addresses(overview: &Overview) -> Vec<String> {
    let unexplained = diagnosis::unexplained(overview);
    let regions = overview.regions.iter();
    regions
        .filter(|region| diagnosis::is_unidentified(region) && unexplained.contains(&region.region))
        .filter_map(|region| Some(format!("✗ {}: {}", region.server, region.error.as_ref()?)))
        .collect()
}

fn explain(name: &str) -> Result<(), Failure> {
    let Some(page) = runbooks::page(name) else {
        let names: Vec<&str> = runbooks::names().collect();
        return Err(Failure::usage(format!("runbook {name} not found"))
            .help(format!("available runbooks: {}", names.join(", "))));
    };
    output::line(page.trim_end());
    Ok(())
}
