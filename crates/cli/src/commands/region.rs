//! `atoll region`: who the members of the store are; letting one leave; removing one that is dead.

use atoll_api::http::{
    MemberList, MemberState, MemberStatus, Overview, RecoveryPhase, RemovalReport,
};
use clap::{Args, Subcommand};

use crate::drain::{progress, retired};
use crate::failure::Failure;
use crate::output::{self, Format};
use crate::overview;
use crate::target::TargetArguments;
use crate::wording;

#[derive(Args, Debug)]
pub(crate) struct RegionCommand {
    #[command(subcommand)]
    order: Order,
}

#[derive(Subcommand, Debug)]
enum Order {
    /// List the regions of the store and their membership state
    List,
    /// Remove a region gracefully: stop its writes, wait until they have replicated, then retire the region
    Drain {
        /// Region name
        name: String,
        /// Cancel the drain and keep the region
        #[arg(long)]
        cancel: bool,
        /// Return without waiting for the region to be retired
        #[arg(long, conflicts_with = "cancel")]
        no_wait: bool,
    },
    /// Force-remove a permanently failed region. Send this command to a surviving region
    Remove {
        /// Region name
        name: String,
        /// Confirm that the region has failed permanently and cannot be drained
        #[arg(long, required = true)]
        force: bool,
        /// Confirm the number of log entries that are known to be lost; the real loss can be higher. Run the command without this option to see the number
        #[arg(long, value_name = "NUMBER")]
        lost: Option<u64>,
        /// Proceed even from the minority side of a network partition, which causes a split brain
        #[arg(long)]
        from_minority: bool,
    },
}

impl RegionCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let client = target.client().await?;
        match self.order {
            Order::List => {
                let members = client.members().await?;
                let overview = match target.format() {
                    Format::Table => overview::ask(&target.places()?, &[]).await,
                    Format::Json | Format::Yaml => Overview::default(),
                };
                output::show(target.format(), &members, |members| {
                    table(members, &overview)
                })
            }
            Order::Drain { name, cancel, .. } if cancel => {
                let member = client.cancel_drain(&name).await?;
                output::show(target.format(), &member, |_| {
                    format!("Drain cancelled: {name} remains in the store.")
                })
            }
            Order::Drain { name, no_wait, .. } => {
                let member = client.drain_region(&name).await?;
                let member = if no_wait {
                    member
                } else {
                    retired(&client, &member).await?
                };
                output::show(target.format(), &member, |member| match member.last {
                    Some(last) => format!(
                        "{name} is retired, and every other region has its complete log ({}). You can now stop its nodes.",
                        wording::counted(last, "entry", "entries")
                    ),
                    None => progress(member),
                })
            }
            Order::Remove {
                name,
                lost,
                from_minority,
                ..
            } => {
                if !from_minority {
                    check_side(target, &client.status().await?.region, &name).await?;
                }
                let report = RemovalReport::from(client.remove_region(&name, lost).await?);
                output::show(target.format(), &report, |report| {
                    format!("{} is removed. {}", report.removed.region, report.detail)
                })
            }
        }
    }
}

async fn check_side(target: &TargetArguments, asked: &str, removed: &str) -> Result<(), Failure> {
    let overview = overview::ask(&target.places()?, target.pending()).await;
    if !atoll_api::diagnosis::is_cut_off_from_more(&overview, asked, removed) {
        return Ok(());
    }
    let why = format!(
        "cannot force-remove region {removed}: it is running and connected to most regions. Region {asked} \
         is on the minority side of a network partition, so the removal would cause a split brain"
    );
    Err(Failure::new(why)
        .help("repair the network, or add --from-minority to remove the region anyway"))
}

fn table(list: &MemberList, overview: &Overview) -> String {
    let rows: Vec<_> = list
        .members
        .iter()
        .map(|member| {
            [
                shown_name(list, member),
                format!("{:?}", member.state),
                wording::count(member.announced),
                wording::count(member.lag_entries),
                match member.heard_seconds_ago {
                    _ if member.replica == list.replica => "here".to_owned(),
                    Some(ago) => format!("{} ago", wording::seconds(ago)),
                    None => "-".to_owned(),
                },
                remark(list, member, overview),
            ]
        })
        .collect();
    output::table(
        ["REGION", "STATE", "WROTE", "LACKS", "HEARD", "REMARK"],
        &rows,
    )
}

/// The life that a region is in now, when it is not this one.
fn later_life<'a>(list: &'a MemberList, member: &MemberStatus) -> Option<&'a MemberStatus> {
    let mut members = list.members.iter();
    let at = members.position(|other| other.replica == member.replica)?;
    let mut later = list.members[at + 1..].iter();
    later.rfind(|other| other.region == member.region && other.state != MemberState::Retired)
}

/// The first life of a region has no number until there is another one.
fn shown_name(list: &MemberList, member: &MemberStatus) -> String {
    if member.name == member.region && later_life(list, member).is_some() {
        return format!("{}~1", member.name);
    }
    member.name.clone()
}

fn remark(list: &MemberList, member: &MemberStatus, overview: &Overview) -> String {
    if member.state != MemberState::Retired
        && let Some(later) = later_life(list, member)
    {
        let name = shown_name(list, member);
        return format!(
            "disk lost; replaced by {}. Run: atoll region remove {name} --force",
            later.name
        );
    }
    if member.let_go {
        return "evicted; rejoins automatically".to_owned();
    }
    let mut statuses = overview.regions.iter().filter_map(|r| r.status.as_ref());
    let its_own = statuses.find(|status| status.replica == member.replica);
    let recovery = its_own.and_then(|status| status.recovery.as_ref());
    if let Some(recovery) = recovery.filter(|recovery| recovery.phase != RecoveryPhase::Done) {
        return recovery.to_string();
    }
    if let Some(join) = &member.join {
        let left = join.seconds_left.map(wording::seconds);
        let left = left.map_or_else(String::new, |left| format!(", {left} left"));
        return format!(
            "{} of {} entries{left}{}",
            wording::count(join.applied),
            wording::count(join.known),
            join.waits()
        );
    }
    if let Some(drain) = &member.drain
        && !drain.waiting_for.is_empty()
    {
        return progress(member);
    }
    let stopped = its_own.and_then(|status| status.writes_stopped.as_ref());
    stopped.map_or_else(
        || recovery.map(ToString::to_string).unwrap_or_default(),
        |stopped| format!("rejecting writes: {}", stopped.reason),
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use serde_json::json;

    use super::*;

    #[test]
    fn of_a_region_that_lost_its_disk_the_dead_life_is_told_from_the_new_one() {
        let member = |name: &str, replica: &str| {
            json!({"name": name, "region": "ap", "replica": replica, "state": "Active", "vector": {},
                   "lagEntries": 0, "held": 0, "announced": 0})
        };
        let list = json!({"store": "1", "region": "eu", "replica": "9", "revision": 0,
                          "members": [member("ap", "1"), member("ap~2", "2")]});
        let list: MemberList = serde_json::from_value(list).unwrap();
        let told: Vec<(String, String)> = list
            .members
            .iter()
            .map(|member| {
                let remark = remark(&list, member, &Overview::default());
                (shown_name(&list, member), remark)
            })
            .collect();
        assert_eq!(told[0].0, "ap~1");
        assert!(
            told[0].1.ends_with("atoll region remove ap~1 --force"),
            "{told:?}"
        );
        assert_eq!(told[1], ("ap~2".to_owned(), String::new()));
    }
}
