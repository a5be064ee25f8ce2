//! Runs the shell commands of the tour in docs/quickstart.md against the sample store.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::fs;
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::support::dev::{Dev, program};

const PAGE: &str = "../../docs/quickstart.md";

#[test]
fn the_tour_runs_and_reads_the_values_that_it_describes() {
    let page = fs::read_to_string(PAGE).unwrap();
    let commands = tour_commands(&page);
    // The test starts the same sample store itself, on free ports.
    assert_eq!(commands[0], "atoll dev");
    let dev = Dev::start(tempfile::tempdir().unwrap());

    let mut is_partitioned = false;
    let mut values: Vec<Value> = Vec::new();
    for &command in &commands[1..] {
        // A reader is slower than replication and failure detection, so wait for both.
        let reports_partition = is_partitioned && command == "atoll status";
        if reports_partition {
            dev.until(&["status", "-o", "json"], |status| {
                let status: Value = serde_json::from_str(status).unwrap();
                !status["findings"][0].is_null()
            });
        } else if !is_partitioned {
            dev.told(&["verify"]);
        }
        let output = run(&dev, command);
        assert_eq!(
            output.status.code(),
            Some(i32::from(reports_partition)),
            "{command}: {output:?}"
        );
        let stdout = String::from_utf8(output.stdout).unwrap();
        let words: Vec<&str> = command.split_whitespace().collect();
        match words.as_slice() {
            ["atoll", "dev", "partition", ..] => is_partitioned = true,
            ["atoll", "dev", "heal", ..] => is_partitioned = false,
            ["atoll", "get", ..] | ["curl", _] => {
                values.push(serde_json::from_str(&stdout).unwrap());
            }
            ["atoll", "conflicts", "list", ..] => {
                assert!(stdout.contains("write-write"), "{stdout}");
            }
            _ => {}
        }
    }
    let expected = [
        json!("Welcome"),
        json!("Hello from Asia"),
        json!(5),
        json!(["bread", "tea"]),
        json!({"title": "Coral atolls", "views": 1}),
    ];
    assert_eq!(values, expected);
    dev.end();
}

/// The lines of the tour's `sh` blocks.
fn tour_commands(page: &str) -> Vec<&str> {
    let (_, rest) = page.split_once("\n## A tour in five minutes\n").unwrap();
    let tour = rest.split("\n## ").next().unwrap();
    tour.split("```sh\n")
        .skip(1)
        .flat_map(|block| block.lines().take_while(|line| *line != "```"))
        .filter(|line| !line.is_empty())
        .collect()
}

/// Runs one line in a shell, with the default addresses replaced by those of the test's store.
fn run(dev: &Dev, command: &str) -> Output {
    let control_file = dev.directory.path().join("dev.json");
    let store: Value = serde_json::from_slice(&fs::read(&control_file).unwrap()).unwrap();
    let mut line = command.to_owned();
    for (index, region) in store["regions"].as_array().unwrap().iter().enumerate() {
        let server = region["server"].as_str().unwrap();
        line = line.replace(
            &format!("http://127.0.0.1:740{index}/"),
            &format!("{server}/"),
        );
    }
    Command::new("sh")
        .arg("-c")
        .arg(format!("atoll() {{ \"$BINARY\" \"$@\"; }}\n{line}"))
        .env_remove("ATOLL_SERVER")
        .env("no_proxy", "127.0.0.1")
        .env("BINARY", program())
        .env("ATOLL_DEV_FILE", control_file)
        .output()
        .unwrap()
}
