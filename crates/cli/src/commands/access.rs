//! `atoll access`: whether the store is closed, and what a user may do.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde::Serialize;

use atoll_api::access::{
    ANONYMOUS, AccessState, JwtExplanation, Permission, StoredIssuer, User, UserSpec, Verb,
    rights_of,
};
use atoll_api::http::Reason;
use atoll_client::Client;

use super::everywhere::{self, Words};
use crate::failure::Failure;
use crate::target::TargetArguments;
use crate::{input, output};

#[derive(Args, Debug)]
pub(crate) struct AccessCommand {
    #[command(subcommand)]
    order: Option<Order>,
}

#[derive(Subcommand, Debug)]
enum Order {
    /// Require authentication: allow only the requests that a permission grants
    Close,
    /// Disable authentication: anyone who can reach the store can read and write all data
    Open,
    /// Check whether a user may read or write, and show the permission that allows the access
    Can(Question),
    /// Show which users a JWT matches, and why the others do not
    Explain {
        /// File that contains the JWT, or - for standard input
        #[arg(value_name = "FILE", default_value = "-")]
        file: PathBuf,
    },
}

#[derive(Args, Clone, Debug)]
struct Question {
    /// User name
    name: String,
    /// Action to check: read or write
    #[arg(value_parser = verb)]
    verb: Verb,
    /// Collection name
    collection: String,
    /// Key or key prefix. Default: all keys
    #[arg(id = "keys", value_name = "KEY")]
    key: Option<String>,
    /// Subject that authenticates as this user, such as the subject of a JWT. Default: the user name
    #[arg(long, value_name = "NAME")]
    subject: Option<String>,
}

#[derive(Serialize)]
struct RegionAccess {
    region: String,
    #[serde(flatten)]
    state: Option<AccessState>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[derive(Serialize)]
struct StoreAccess {
    regions: Vec<RegionAccess>,
    issuers: Vec<StoredIssuer>,
}

impl AccessCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let (closed, words) = match self.order {
            None => return output::show(target.format(), &ask(target).await?, told),
            Some(Order::Can(question)) => return question.answer(target).await,
            Some(Order::Explain { file }) => return explain(target, &file).await,
            Some(Order::Close) => (
                true,
                Words {
                    holds: "authentication is required",
                    until_then: "still allows unauthenticated access",
                },
            ),
            Some(Order::Open) => (
                false,
                Words {
                    holds: "authentication is disabled",
                    until_then: "still requires authentication",
                },
            ),
        };
        everywhere::change(target, words, async |client, options| {
            client.set_closed(closed, options).await
        })
        .await
    }
}

async fn explain(target: &TargetArguments, file: &Path) -> Result<(), Failure> {
    let jwt = input::decoded(&input::bytes(file)?)?;
    let explanation = target.client().await?.explain_jwt(&jwt).await?;
    output::show(target.format(), &explanation, describe)?;
    explanation
        .problem
        .map_or(Ok(()), |problem| Err(Failure::new(problem)))
}

/// Claims come from an untrusted token, so control characters are escaped.
fn describe(explanation: &JwtExplanation) -> String {
    let claims = explanation.claims.iter().map(|(name, values)| {
        [
            name.escape_debug().to_string(),
            values.join(", ").escape_debug().to_string(),
        ]
    });
    let mut parts = vec![output::table(["CLAIM", "VALUES"], &Vec::from_iter(claims))];
    if let (Some(issuer), Some(caller)) = (&explanation.issuer, &explanation.caller) {
        parts.push(format!(
            "issuer: {issuer}\nname: {}\nusers and roles: {}\npermissions: {}",
            caller.name.as_deref().unwrap_or(ANONYMOUS).escape_debug(),
            caller.users.join(", "),
            Vec::from_iter(caller.permissions.iter().map(ToString::to_string)).join(", ")
        ));
    }
    if !explanation.mismatches.is_empty() {
        let rows = explanation
            .mismatches
            .iter()
            .map(|(user, reasons)| [user.clone(), reasons.join("; ")]);
        parts.push(output::table(
            ["UNMATCHED USER", "REASON"],
            &Vec::from_iter(rows),
        ));
    }
    parts.join("\n\n")
}

async fn ask(target: &TargetArguments) -> Result<StoreAccess, Failure> {
    let (issuers, mut regions) = (
        target.client().await?.stored_issuers().await?.issuers,
        Vec::new(),
    );
    for place in target.whole_store().await? {
        let state = place.client.access().await;
        regions.push(RegionAccess {
            region: place.name(),
            error: state.as_ref().err().map(ToString::to_string),
            state: state.ok(),
        });
    }
    Ok(StoreAccess { regions, issuers })
}

fn told(store: &StoreAccess) -> String {
    let row = |one: &RegionAccess| match &one.state {
        Some(state) => [
            one.region.clone(),
            if state.closed { "closed" } else { "open" }.to_owned(),
            state.users.to_string(),
        ],
        None => [
            one.region.clone(),
            format!("unknown: {}", one.error.as_deref().unwrap_or_default()),
            String::new(),
        ],
    };
    let mut parts = vec![output::table(
        ["REGION", "ACCESS", "USERS"],
        &Vec::from_iter(store.regions.iter().map(row)),
    )];
    let mut used = Vec::new();
    for one in &store.regions {
        let uses = one
            .state
            .iter()
            .flat_map(|state| &state.without_credentials);
        used.extend(uses.map(|it| {
            [
                one.region.clone(),
                it.collection.clone(),
                format!("{:?}", it.verb),
                it.count.to_string(),
            ]
        }));
    }
    if !used.is_empty() {
        parts.push(format!(
            "Requests without credentials, counted by each region's leader:\n{}",
            output::table(["REGION", "COLLECTION", "VERB", "COUNT"], &used)
        ));
    }
    let issuer = |one: &StoredIssuer| {
        let url = one
            .issuer
            .as_ref()
            .map_or("conflicting versions: declare the issuer again", |issuer| {
                &issuer.url
            });
        [
            one.name.clone(),
            url.to_owned(),
            one.keys.to_string(),
            one.problem.clone().unwrap_or_default(),
        ]
    };
    if !store.issuers.is_empty() {
        parts.push(output::table(
            ["ISSUER", "URL", "KEYS", "PROBLEM"],
            &Vec::from_iter(store.issuers.iter().map(issuer)),
        ));
    }
    let states = store.regions.iter().filter_map(|one| one.state.as_ref());
    let overlaps = BTreeSet::from_iter(states.flat_map(|state| &state.subject_overlaps));
    parts.extend(overlaps.iter().map(|overlap| format!("warning: {overlap}")));
    parts.join("\n\n")
}

fn verb(text: &str) -> Result<Verb, &'static str> {
    match &*text.to_ascii_lowercase() {
        "read" => Ok(Verb::Read),
        "write" => Ok(Verb::Write),
        _ => Err("expected read or write"),
    }
}

fn versions(user: User) -> Vec<UserSpec> {
    match user.versions.is_empty() {
        true => vec![user.spec],
        // A removal allows nothing.
        false => user
            .versions
            .into_iter()
            .map(Option::unwrap_or_default)
            .collect(),
    }
}

impl Question {
    async fn answer(self, target: &TargetArguments) -> Result<(), Failure> {
        let client = target.client().await?;
        let public = Question {
            name: ANONYMOUS.to_owned(),
            subject: None,
            ..self.clone()
        };
        let why = match self.check(&client).await {
            Ok(why) => why,
            Err(denied) => format!(
                "user anonymous has {}",
                public.check(&client).await.map_err(|_| denied)?
            ),
        };
        output::show(target.format(), &why, |why| format!("yes: {why}"))
    }

    /// Returns the permission that allows the access.
    async fn check(&self, client: &Client) -> Result<String, Failure> {
        let mut why = String::new();
        for spec in versions(client.user(&self.name).await?) {
            let has = Vec::from_iter(
                spec.permissions
                    .iter()
                    .map(ToString::to_string)
                    .chain(spec.roles.iter().map(|role| format!("role {role}"))),
            );
            let no = || {
                Failure::new(format!(
                    "no: user {} has no permission that allows this access; granted: {}",
                    self.name,
                    has.join(", ")
                ))
            };
            why = self.allowed_by(client, &spec).await?.ok_or_else(no)?;
        }
        Ok(why)
    }

    async fn allowed_by(
        &self,
        client: &Client,
        spec: &UserSpec,
    ) -> Result<Option<String>, Failure> {
        if let Some(line) = self.line_in(spec) {
            return Ok(Some(line));
        }
        for role in &spec.roles {
            let lines = match client.user(role).await {
                Err(error) if error.reason() == Some(Reason::NotFound) => continue,
                role => versions(role?)
                    .iter()
                    .map(|spec| self.line_in(spec))
                    .collect::<Option<Vec<_>>>(),
            };
            if let Some(line) = lines.and_then(|mut lines| lines.pop()) {
                return Ok(Some(format!("role {role} has {line}")));
            }
        }
        Ok(None)
    }

    fn line_in(&self, spec: &UserSpec) -> Option<String> {
        let subject = self
            .subject
            .as_deref()
            .or(Some(&*self.name).filter(|name| *name != ANONYMOUS));
        let allows = |one: &Permission| {
            rights_of(std::slice::from_ref(one), subject).allows(
                self.verb.into(),
                &self.collection,
                self.key.as_deref().unwrap_or_default(),
            )
        };
        let at = spec.permissions.iter().position(allows)?;
        Some(format!("permissions[{at}], {}", spec.permissions[at]))
    }
}
