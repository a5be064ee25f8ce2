//! `atoll nodes`: the nodes of one region, and how they come and go.

use atoll_api::http::{NodeList, NodeRole, NodeStatus, NodesChanging};
use clap::{Args, Subcommand};

use crate::failure::Failure;
use crate::output;
use crate::target::TargetArguments;

/// List, add or remove the nodes of a region
#[derive(Args, Debug)]
pub(crate) struct NodesCommand {
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// List the region's nodes and their Raft roles
    List,
    /// Add a running, empty node to the region, and wait until it is a voting member
    Add {
        /// URL at which the region's other nodes can reach the new node: http://host:port
        #[arg(value_name = "ADDRESS")]
        address: String,
    },
    /// Remove a node from the region, even if the node is unreachable
    Remove {
        /// Node name, such as eu-2, or node ID. If several nodes share the name, the unreachable one is removed
        #[arg(value_name = "NAME")]
        name: String,
    },
}

impl NodesCommand {
    pub(crate) async fn run(&self, target: &TargetArguments) -> Result<(), Failure> {
        let client = target.client().await?;
        let list = match &self.action {
            None | Some(Action::List) => client.nodes().await?,
            Some(Action::Add { address }) => client.add_node(address).await?,
            Some(Action::Remove { name }) => client.remove_node(name).await?,
        };
        output::show(target.format(), &list, table)
    }
}

fn table(list: &NodeList) -> String {
    let rows: Vec<_> = list
        .nodes
        .iter()
        .map(|node| {
            let role = match node.role {
                NodeRole::Leader => "leader",
                NodeRole::Follower => "follower",
                NodeRole::Learner => "learner: non-voting until caught up",
            };
            let behind = match node.silent_seconds {
                Some(_) => "unknown (unreachable)".to_owned(),
                None => node
                    .commands_behind
                    .map_or_else(String::new, |n| n.to_string()),
            };
            [
                node.name.clone(),
                role.to_owned(),
                node.address.clone(),
                behind,
                node.id.clone(),
            ]
        })
        .collect();
    let titles = ["NODE", "ROLE", "ADDRESS", "COMMANDS BEHIND", "ID"];
    output::table(titles, &rows)
        + &changing(&list.nodes, list.changing.as_ref()).unwrap_or_default()
}

/// What is said below the table while the nodes are being changed.
pub(super) fn changing(nodes: &[NodeStatus], changing: Option<&NodesChanging>) -> Option<String> {
    let changing = changing?;
    let named = |ids: &[String], what: &str| {
        let nodes = nodes.iter().filter(|node| ids.contains(&node.id));
        let named = nodes.map(|node| format!("{} ({}) {what}", node.name, node.id));
        named.collect::<Vec<_>>()
    };
    let mut changes = named(&changing.coming, "is joining");
    changes.extend(named(&changing.leaving, "is leaving"));
    Some(format!(
        "\nmembership change in progress: {}; until the change completes, writes need a Raft quorum of both the old and the new nodes",
        changes.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: &str) -> NodeStatus {
        NodeStatus {
            name: "eu-2".into(),
            address: "http://10.0.0.2:7400".into(),
            id: id.into(),
            role: NodeRole::Follower,
            commands_behind: None,
            silent_seconds: None,
        }
    }

    #[test]
    fn a_change_under_way_names_its_nodes() {
        let mut list = NodeList {
            nodes: vec![node("7"), node("8")],
            changing: None,
        };
        assert!(!table(&list).contains("in progress"));
        list.changing = Some(NodesChanging {
            coming: vec!["8".into()],
            leaving: vec!["7".into()],
        });
        let shown = table(&list);
        assert!(
            shown.contains("in progress: eu-2 (8) is joining, eu-2 (7) is leaving;"),
            "{shown}"
        );
    }
}
