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
    /// Show a user and their tokens. Default: the authenticated user
    Show {
        /// User name
        name: Option<String>,
    },
    /// Create a user, or replace all of a user's permissions
    Put(Put),
    /// Remove a user with their password and tokens, and report which regions have applied the removal
    Remove {
        /// User name
        name: String,
    },
    /// Create a token, which is printed only once, or revoke a token
    Token {
        /// User name
        name: String,
        /// Token lifetime, such as 24h. Default: valid until revoked
        #[arg(long, value_name = "TIME")]
        expires_in: Option<TimeSpan>,
        /// Description of the token's purpose
        #[arg(long, value_name = "TEXT")]
        note: Option<String>,
        /// Revoke the token with this ID
        #[arg(long, value_name = "ID", conflicts_with_all = ["expires_in", "note"])]
        revoke: Option<String>,
        /// Also revoke the tokens that the token created, directly or indirectly
        #[arg(long, requires = "revoke", conflicts_with_all = ["expires_in", "note"])]
        cascade: bool,
    },
    /// Set a password, which is read from standard input
    Password {
        /// User name
        name: String,
    },
}

#[derive(Args, Debug)]
struct Put {
    /// User name
    name: String,
    /// File with a StoreUser spec in YAML or JSON, or - for standard input
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["read", "write", "role", "administration"])]
    file: Option<PathBuf>,
    /// Grant read access to a collection or key prefix, such as carts, shop.* or carts/eu/
    #[arg(long, value_name = "COLLECTION[/PREFIX]")]
    read: Vec<String>,
    /// Grant write access to a collection or key prefix
    #[arg(long, value_name = "COLLECTION[/PREFIX]")]
    write: Vec<String>,
    /// Grant the permissions of another user, which acts as a role
    #[arg(long, value_name = "USER")]
    role: Vec<String>,
    /// Grant this level of administrative access
    #[arg(long, value_name = "WHAT", value_parser = ["Operate", "Grant"])]
    administration: Option<String>,
}

impl UserCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let as_before = "uses the previous settings";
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
                        holds: &format!("user {} is saved", put.name),
                        until_then: as_before,
                    },
                );
                everywhere::change(target, words, async |client, options| {
                    client.put_user(&put.name, &spec, options).await
                })
                .await?;
                Box::pin(warn_about(target, &put.name)).await;
                Ok(())
            }
            Order::Remove { name } => {
                let words = Words {
                    holds: &format!("user {name} is removed"),
                    until_then: "still accepts the user",
                };
                everywhere::change(target, words, async |client, options| {
                    client.remove_user(&name, options).await
                })
                .await
            }
            Order::Token {
                name,
                revoke: Some(id),
                cascade,
                ..
            } => {
                let words = Words {
                    holds: "the token is revoked",
                    until_then: "still accepts the token",
                };
                everywhere::change(target, words, async |client, options| match cascade {
                    true => client.revoke_token_tree(&name, &id, options).await,
                    false => client.revoke_token(&name, &id, options).await,
                })
                .await
            }
            Order::Token {
                name,
                expires_in,
                note,
                revoke: None,
                ..
            } => {
                let asked = TokenRequest {
                    expires_in,
                    note: note.unwrap_or_default(),
                    replaces: Vec::new(),
                };
                let token = target.client().await?.create_token(&name, &asked).await?;
                if let Some(expiry) = token.expires_at {
                    output::note(&format!("the token expires at {expiry}"));
                }
                output::show(target.format(), &token, |new| new.token.clone())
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
                .await?;
                // The old password no longer authenticates, and the new one has the same expiry.
                if new.old_password.is_none() {
                    Box::pin(warn_about(target, &name)).await;
                }
                Ok(())
            }
        }
    }
}

/// The change has succeeded, so a failure to read the user back is not an error.
async fn warn_about(target: &TargetArguments, name: &str) {
    if let Ok(client) = target.client().await
        && let Ok(user) = client.user(name).await
    {
        let expiry = user
            .password_expires_at
            .map(|time| format!("the password expires at {time}, with the credential that set it"));
        for warning in user.warnings.into_iter().chain(expiry) {
            output::note(&format!("warning: {warning}"));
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
            Some(file) => serde_yaml_ng::from_str(&text(file)?).map_err(|error| {
                Failure::usage(format!(
                    "cannot parse the user spec as YAML or JSON: {error}"
                ))
            })?,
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
        let help =
            r#"pipe the password in: read -rs new && printf %s "$new" | atoll user password NAME"#;
        return Err(Failure::usage(
            "cannot read a password from the terminal: it would be visible as you type",
        )
        .help(help));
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
        let roles = spec.roles.iter().map(|role| format!("role {role}"));
        let mut may = Vec::from_iter(
            administers
                .into_iter()
                .chain(roles)
                .chain(spec.permissions.iter().map(ToString::to_string)),
        );
        may.extend((!user.versions.is_empty()).then(|| {
            format!(
                "only the permissions common to {} conflicting versions: put or remove the user again",
                user.versions.len()
            )
        }));
        may.extend(
            user.warnings
                .iter()
                .map(|warning| format!("warning: {warning}")),
        );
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
