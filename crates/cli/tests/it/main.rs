//! The `atoll` program as real processes.

mod clock_skew;
mod copies;
mod data_directory;
mod dev_store;
mod files_of_people;
mod future_server;
mod healing;
mod hot_keys;
mod incidents;
mod kill_nine;
mod large_siblings;
mod membership;
mod quickstart;
mod region_of_three;
mod released;
mod retries;
mod rules;
mod several_stores;
mod slow_link;
mod support;
mod topology_change;
