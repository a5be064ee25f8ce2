//! `atoll dev`: every region of some manifests on this machine.

use std::path::PathBuf;

use atoll_api::manifest::TimeSpan;
use clap::{Args, Subcommand};

use crate::dev;
use crate::dev::rate::RateLimit;
use crate::dev::{cut, files};
use crate::failure::Failure;
use crate::output;
use crate::target::TargetArguments;

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct DevCommand {
    #[command(subcommand)]
    order: Option<Order>,
    /// Manifest files or directories, reloaded on SIGHUP. Default: a built-in sample with three regions
    #[arg(short, long = "file", value_name = "FILE", num_args = 1..)]
    files: Vec<PathBuf>,
    /// Directory for persistent data. Default: a temporary directory that is deleted on exit
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Simulated round-trip time between regions, such as 80ms
    #[arg(long, value_name = "TIME")]
    wan: Option<TimeSpan>,
    /// Simulated bandwidth of each link, such as 2Mbit, or of one region's links, such as ap=64kbit. Can be repeated
    #[arg(long = "wan-rate", value_name = "[REGION=]RATE")]
    wan_rates: Vec<RateLimit>,
    /// Port of the first region; the other nodes use the following ports, and each further store starts 100 higher. 0 picks free ports
    #[arg(long, value_name = "PORT", default_value_t = 7400)]
    port: u16,
}

#[derive(Subcommand, Debug)]
enum Order {
    /// Print the built-in sample manifest, as a starting point for your own
    Sample,
    /// Simulate a network partition that isolates one region of the running dev store
    Partition {
        /// Region to isolate
        region: String,
    },
    /// End a simulated network partition
    Heal {
        /// Region to reconnect. Default: all regions
        region: Option<String>,
    },
}

impl DevCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        match self.order {
            Some(Order::Sample) => {
                output::bytes(files::SAMPLE.as_bytes());
                Ok(())
            }
            Some(Order::Partition { region }) => cut::partition(&target.places()?, &region).await,
            Some(Order::Heal { region }) => cut::heal(&target.places()?, region.as_deref()).await,
            None => {
                let settings = dev::Settings {
                    files: self.files,
                    data: self.data,
                    wan: self.wan.map(TimeSpan::as_duration),
                    wan_rates: self.wan_rates,
                    port: self.port,
                };
                Box::pin(dev::run(settings)).await
            }
        }
    }
}
