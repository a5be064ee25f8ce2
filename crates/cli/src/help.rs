//! Adds command groups and examples to the `--help` output of `atoll` and `kubectl atoll`.
//!
//! Command summaries come from clap. Every visible top-level command is in exactly one group, and every visible
//! command has an example that parses. `scripts/reference.py` generates docs/commands.md from this output.

use clap::{Command, Parser};

use crate::target::GENERAL;

/// Headings and their commands, in display order. Each binary shows only the commands that it has.
const GROUPS: &[(&str, &[&str])] = &[
    (
        "Run a store",
        &["dev", "node", "operator", "install", "crds"],
    ),
    (
        "Read data",
        &["collections", "get", "list", "find", "changes"],
    ),
    (
        "Write data",
        &["put", "create", "patch", "op", "delete", "drop"],
    ),
    ("Handle conflicts", &["conflicts", "advise", "preview"]),
    (
        "Monitor and troubleshoot",
        &[
            "status",
            "doctor",
            "console",
            "verify",
            "differences",
            "report",
            "bench",
        ],
    ),
    (
        "Manage regions and replication",
        &["region", "nodes", "topology", "links", "settings"],
    ),
    (
        "Back up and move data",
        &["backup", "restore", "import", "export"],
    ),
    ("Control access", &["access", "user"]),
    ("Other commands", &["completion", "version"]),
];

/// Shell command lines without the binary's name. A command shows the lines that start with its path, which includes
/// the examples of its subcommands.
const EXAMPLES: &[&str] = &[
    "access",
    "access close",
    "access open",
    "access can ann write pages ann/home",
    "access explain token.jwt",
    "advise --collection pages",
    "backup create before-sale",
    "backup list",
    "backup verify --archive s3://backups/shop",
    "bench --collection pages --connections 16 --duration 30s",
    "changes --collection pages --follow",
    "changes --collection pages --follow --to http://127.0.0.1:8080/events",
    "collections",
    "completion bash > atoll.bash",
    "conflicts list --collection notes --state open",
    "conflicts list --newest --search lunch",
    r#"conflicts show "$CONFLICT_ID""#,
    r#"conflicts resolve "$CONFLICT_ID" --take eu"#,
    r#"conflicts resolve "$CONFLICT_ID" --value '"Lunch at noon"'"#,
    "conflicts settle --collection notes --take latest --dry-run",
    "conflicts settle --collection pages --take eu --override --dry-run",
    "console",
    "console --port 8080 --no-open",
    "crds | kubectl apply --server-side -f -",
    r#"create articles '{"title": "Atolls"}'"#,
    "delete pages home",
    "delete pages --prefix drafts/",
    "dev",
    "dev -f store.yaml --data ./data --wan 80ms",
    "dev --wan 150ms --wan-rate ap=1Mbit",
    "dev sample > store.yaml",
    "dev partition ap",
    "dev heal",
    "differences --region eu",
    "doctor",
    "doctor explain RegionSilent",
    "drop pages --keep-declared --yes",
    "export articles articles.ndjson.gz",
    "export articles articles.csv",
    "find users /email ann@example.org",
    "find orders /total --from 100 --to 500 --limit 10",
    "find orders /customer ann --from 2026-01-01 --fields day,total",
    "get pages home --region ap",
    "get notes lunch --siblings -o json",
    "import articles articles.ndjson.gz",
    "import users users.csv --key email --type age=integer",
    "import orders dynamodb.json.gz --key customer,date",
    "import cache redis://127.0.0.1:6379/0",
    "install | kubectl apply --server-side -f -",
    "links list",
    "links pause eu:us",
    "links resume eu:us",
    "list pages --prefix drafts/ --values --limit 20",
    "node --config eu-0.yaml",
    "nodes list --region eu",
    "nodes add http://eu-3.example.org:7400 --region eu",
    "nodes remove eu-2 --region eu",
    "op votes tea --increment 2",
    "op carts alice --add tea bread --remove milk",
    "op pages home --touch --expires-after 30m",
    "operator --namespace shop --image registry.example.org/atoll",
    r#"patch articles 1 '{"title": "Coral atolls", "draft": null}'"#,
    "preview -f store.yaml",
    r#"put pages home '"Welcome"' --region eu"#,
    r#"put articles 1 '{"title": "Atolls"}' --if-absent --write-concern majority"#,
    "put pages logo --file logo.png --media-type image/png",
    "region list",
    "region drain ap",
    "region remove ap --force --region eu",
    "report --namespace shop shop-report.tar.gz",
    "restore --collection pages --at 2026-12-20T14:00:00Z --plan",
    "restore --collection pages --backup before-sale --mode AsOf",
    "settings",
    "settings maxAge=168h",
    "status",
    "status --watch",
    "topology show",
    "topology plan -f store.yaml",
    "topology apply -f store.yaml",
    "user list",
    "user show ann",
    "user put ann --read pages --write pages/ann/",
    "user remove ann",
    "user token ann --expires-in 24h --note 'nightly export'",
    "user password ann < password.txt",
    "verify",
    "verify pages --timeout 2m",
    "version",
];

/// Like [`Parser::parse`], with groups and examples in the help. Exits the process on `--help` or a usage error.
pub(crate) fn parse<P: Parser>() -> P {
    let mut matches = with_help(P::command()).get_matches();
    P::from_arg_matches_mut(&mut matches)
        .unwrap_or_else(|error| error.format(&mut P::command()).exit())
}

fn with_help(root: Command) -> Command {
    let binary = root.get_bin_name().unwrap_or(root.get_name()).to_owned();
    let template = grouped_template(&root);
    root.help_template(template)
        .after_help(format!(
            "Run `{binary} help <COMMAND>` for the options and examples of a command."
        ))
        .mut_subcommands(|command| with_examples(command, &binary, ""))
}

/// clap lists all commands under one heading, so the grouped list is written into the help template.
fn grouped_template(root: &Command) -> String {
    let header = root.get_styles().get_header();
    let literal = root.get_styles().get_literal();
    let lengths = root.get_subcommands().map(|one| one.get_name().len());
    let width = lengths.max().unwrap_or_default();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for &(heading, names) in GROUPS {
        template.push_str(&format!("\n{header}{heading}:{header:#}\n"));
        for command in names.iter().filter_map(|name| root.find_subcommand(*name)) {
            let name = command.get_name();
            let about = command.get_about().cloned().unwrap_or_default();
            template.push_str(&format!("  {literal}{name:width$}{literal:#}  {about}\n"));
        }
    }
    format!("{template}\n{header}{GENERAL}:{header:#}\n{{options}}{{after-help}}")
}

/// `parents` holds the names of the enclosing commands, each followed by a space.
fn with_examples(command: Command, binary: &str, parents: &str) -> Command {
    let path = format!("{parents}{} ", command.get_name());
    let lines: Vec<String> = EXAMPLES
        .iter()
        .filter(|example| **example == path.trim_end() || example.starts_with(path.as_str()))
        .map(|example| format!("  {binary} {example}"))
        .collect();
    if lines.is_empty() {
        return command;
    }
    let header = *command.get_styles().get_header();
    command
        .after_help(format!("{header}Examples:{header:#}\n{}", lines.join("\n")))
        .mut_subcommands(|child| with_examples(child, binary, &path))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use clap::CommandFactory as _;

    use super::*;
    use crate::arguments::Arguments;
    use crate::kubectl::KubectlArguments;

    /// The `max_term_width` of both binaries.
    const WIDTH_MAX: usize = 100;

    fn binaries() -> [(&'static str, Command); 2] {
        [
            ("atoll", with_help(Arguments::command())),
            ("kubectl atoll", with_help(KubectlArguments::command())),
        ]
    }

    fn visible(parent: &Command) -> impl Iterator<Item = &Command> {
        parent.get_subcommands().filter(|one| !one.is_hide_set())
    }

    /// The arguments before any pipe or redirection. Single quotes enclose one argument.
    fn arguments(example: &str) -> Vec<&str> {
        let mut words = vec!["atoll"];
        for (index, part) in example.split('\'').enumerate() {
            if index.is_multiple_of(2) {
                words.extend(part.split_whitespace());
            } else {
                words.push(part);
            }
        }
        words
            .into_iter()
            .take_while(|word| !matches!(*word, "|" | "<" | ">"))
            .collect()
    }

    fn assert_examples(parent: &Command, parent_path: &str) {
        for command in visible(parent) {
            let path = format!("{parent_path} {}", command.get_name());
            let text = command
                .get_after_help()
                .map(ToString::to_string)
                .unwrap_or_default();
            assert!(
                text.starts_with(&format!("Examples:\n  {path}")),
                "`{path}` has no example"
            );
            assert!(
                text.lines().all(|line| line.len() < WIDTH_MAX),
                "an example of `{path}` would be wrapped"
            );
            assert_examples(command, &path);
        }
    }

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let mut commands = BTreeSet::new();
        for (_, root) in binaries() {
            commands.extend(visible(&root).map(|one| one.get_name().to_owned()));
        }
        let mut grouped: Vec<&str> = GROUPS
            .iter()
            .flat_map(|(_, names)| names.iter().copied())
            .collect();
        grouped.sort_unstable();
        assert_eq!(Vec::from_iter(commands), grouped);
    }

    #[test]
    fn the_help_lists_each_command_once_and_has_no_empty_group() {
        for (_, root) in binaries() {
            let help = root.clone().render_help().to_string();
            let (groups, options) = help.split_once("General options:").unwrap_or_default();
            assert!(options.contains("--region <NAME>"), "{help}");
            for (heading, _) in GROUPS {
                assert!(groups.contains(&format!("\n{heading}:\n  ")), "{help}");
            }
            for command in visible(&root) {
                let row = format!("\n  {} ", command.get_name());
                assert_eq!(groups.matches(row.as_str()).count(), 1, "{row}\n{help}");
            }
            assert!(groups.lines().all(|line| line.len() <= WIDTH_MAX), "{help}");
        }
    }

    #[test]
    fn every_visible_command_and_subcommand_has_an_example() {
        for (binary, root) in binaries() {
            assert_examples(&root, binary);
        }
    }

    #[test]
    fn every_example_parses_in_each_binary_that_shows_it() {
        let binaries = binaries();
        for example in EXAMPLES {
            let words = arguments(example);
            let mut is_shown = false;
            for (binary, root) in &binaries {
                if root.find_subcommand(words[1]).is_some() {
                    is_shown = true;
                    let parsed = root.clone().try_get_matches_from(&words);
                    assert!(parsed.is_ok(), "{binary} {example}: {parsed:?}");
                }
            }
            assert!(is_shown, "no binary has the command of `{example}`");
        }
    }
}
