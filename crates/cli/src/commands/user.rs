//! `atoll user`: users, their tokens and their passwords.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use atoll_api::access::{NewPassword, TokenRequest, User, UserSpec};
use atoll_api::manifest::TimeSpan;

use super::everywhere::{self, Words};
use crate::failure::Failure;
use crate::target::TargetArguments;
use crate::{input, output};

#[derive(Args, Debug)]
pub(crate) struct UserCommand {
    #[command(subcommand)]
    order: Order,
}

#[derive(Subcommand, Debug)]
enum Order {
    /// List all users
    List,
    /// Show a user with its tokens; default: who you are
    Show {
        /// User
        name: Option<String>,
    },
    /// Make a user, or replace all that it may do
    Put(Put),
    /// Remove a user with its password and tokens, and tell which regions refuse it
    Remove {
        /// User
        name: String,
    },
    /// Make a token and print it, this once; or revoke one
    Token {
        /// User
        name: String,
        /// How long it counts, such as 24h; default: until it is revoked
        #[arg(long, value_name = "TIME")]
        expires_in: Option<TimeSpan>,
        /// What it is for
        #[arg(long, value_name = "TEXT")]
        note: Option<String>,
        /// Revoke the token with this id
        #[arg(long, value_name = "ID", conflicts_with_all = ["expires_in", "note"])]
        revoke: Option<String>,
    },
    /// Set a password, which is read from standard input
    Password {
        /// User
        name: String,
    },
}

#[derive(Args, Debug)]
struct Put {
    /// User
    name: String,
    /// A StoreUser's spec, as YAML or JSON; - for standard input
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["read", "write", "role", "administration"])]
    file: Option<PathBuf>,
    /// Let it read a collection, or the keys that begin so: carts, shop.* or carts/eu/
    #[arg(long, value_name = "COLLECTION[/PREFIX]")]
    read: Vec<String>,
    /// Let it write there
    #[arg(long, value_name = "COLLECTION[/PREFIX]")]
    write: Vec<String>,
    /// Give it the rights of another user
    #[arg(long, value_name = "USER")]
    role: Vec<String>,
    /// Let it administer the store
    #[arg(long, value_name = "WHAT", value_parser = ["Operate", "Grant"])]
    administration: Option<String>,
}

impl UserCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let as_before = "goes on as before";
        match self.order {
            Order::List => output::show(
                target.format(),
                &target.client().await?.users().await?,
                |users| table(users),
            ),
            Order::Show { name: Some(name) } => {
                as_yaml(target, &target.client().await?.user(&name).await?)
            }
            Order::Show { name: None } => as_yaml(target, &target.client().await?.me().await?),
            Order::Put(put) => {
                let (spec, words) = (
                    put.spec()?,
                    Words {
                        holds: &format!("{} is put", put.name),
                        until_then: as_before,
                    },
                );
                everywhere::change(target, words, async |client, options| {
                    client.put_user(&put.name, &spec, options).await
                })
                .await
            }
            Order::Remove { name } => {
                let words = Words {
                    holds: &format!("{name} is refused"),
                    until_then: "lets it in",
                };
                everywhere::change(target, words, async |client, options| {
                    client.remove_user(&name, options).await
                })
                .await
            }
            Order::Token {
                name,
                revoke: Some(id),
                ..
            } => {
                let words = Words {
                    holds: "the token is refused",
                    until_then: "takes it",
                };
                everywhere::change(target, words, async |client, options| {
                    client.revoke_token(&name, &id, options).await
                })
                .await
            }
            Order::Token {
                name,
                expires_in,
                note,
                revoke: None,
            } => {
                let asked = TokenRequest {
                    expires_in,
                    note: note.unwrap_or_default(),
                    replaces: Vec::new(),
                };
                output::show(
                    target.format(),
                    &target.client().await?.create_token(&name, &asked).await?,
                    |new| new.token.clone(),
                )
            }
            Order::Password { name } => {
                let own = target.credentials()?.filter(|given| given.user == name);
                let new = NewPassword {
                    password: password()?,
                    old_password: own.map(|given| given.password),
                };
                let words = Words {
                    holds: "the password is set",
                    until_then: as_before,
                };
                everywhere::change(target, words, async |client, options| {
                    client.put_password(&name, &new, options).await
                })
                .await
            }
        }
    }
}

impl Put {
    fn spec(&self) -> Result<UserSpec, Failure> {
        let permission = |verb: &str, place: &String| {
            let (collection, keys) = place.split_once('/').unwrap_or((place, ""));
            json!({"collections": [collection], "keys": keys, "verbs": [verb]})
        };
        let reads = self.read.iter().map(|place| permission("Read", place));
        let permissions = Value::from_iter(
            reads.chain(self.write.iter().map(|place| permission("Write", place))),
        );
        let mut spec = match &self.file {
            Some(file) => serde_yaml_ng::from_str(&text(file)?)
                .map_err(|error| Failure::usage(format!("this is not YAML: {error}")))?,
            None => {
                json!({"permissions": permissions, "roles": self.role, "administration": self.administration})
            }
        };
        if let Some(fields) = spec.as_object_mut() {
            fields.retain(|name, _| !["storeRef", "tokenRevision"].contains(&name.as_str()));
        }
        UserSpec::read(spec).map_err(Failure::usage)
    }
}

fn text(file: &Path) -> Result<String, Failure> {
    Ok(input::decoded(&input::bytes(file)?)?)
}

fn password() -> Result<String, Failure> {
    if std::io::stdin().is_terminal() {
        let help = r#"pipe it in: read -rs new && printf %s "$new" | atoll user password NAME"#;
        return Err(Failure::usage("a password that is typed here would be seen").help(help));
    }
    Ok(text(Path::new("-"))?
        .trim_end_matches(['\r', '\n'])
        .to_owned())
}

fn as_yaml(target: &TargetArguments, value: &impl serde::Serialize) -> Result<(), Failure> {
    let text = output::yaml(value)?;
    output::show(target.format(), value, |_| text)
}

fn table(users: &[User]) -> String {
    let row = |user: &User| {
        let (spec, sessions) = (
            &user.spec,
            user.tokens.iter().filter(|token| token.session).count(),
        );
        let administers = spec
            .administration
            .map(|what| format!("administer: {what:?}"));
        let roles = spec.roles.iter().map(|role| format!("as {role}"));
        let mut may = Vec::from_iter(
            administers
                .into_iter()
                .chain(roles)
                .chain(spec.permissions.iter().map(ToString::to_string)),
        );
        may.extend((!user.versions.is_empty()).then(|| {
            format!(
                "what all its {} versions allow: put or remove it again",
                user.versions.len()
            )
        }));
        let counts = [
            user.tokens.len() - sessions,
            sessions,
            spec.identities.len(),
        ]
        .map(|count| count.to_string());
        let [tokens, sessions, identities] = counts;
        [
            user.name.clone(),
            may.join(", "),
            if user.has_password { "yes" } else { "no" }.to_owned(),
            tokens,
            sessions,
            identities,
        ]
    };
    output::table(
        [
            "USER",
            "MAY",
            "PASSWORD",
            "TOKENS",
            "SESSIONS",
            "IDENTITIES",
        ],
        &Vec::from_iter(users.iter().map(row)),
    )
}
