//! Nodes in this process, over loopback.

mod backlogs;
mod checkpoints;
mod chores;
mod clock_jump;
mod contention;
mod couch;
mod disk;
mod followers;
mod http;
mod joining;
mod large_catalog;
mod listeners;
mod majority_status;
mod nodes;
mod one_region;
mod region_of_three;
mod region_of_two;
mod relay;
mod rolled_back;
mod support;
mod three_regions;
mod tls;
mod traces;
mod upgrade;
mod visitors;
