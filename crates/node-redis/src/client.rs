//! Who is at the other end, and what they have chosen.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_api::http::Reason;
use atoll_core::VersionVector;
use atoll_core::types::mixed::{Call, Protocol, Reply, Scope, names, numbers};
use atoll_node_access::{Arrival, Caller, Deed, Guest, Shown};
use atoll_node_data::{Data, DataError};
use atoll_node_host::telemetry::OperationSpan;

use crate::refusals::{self, Answer, Refused, SYNTAX, lower};
use crate::{Redis, about};

const NAME_BYTES_MAX: usize = 256;

#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) redis: Arc<Redis>,
    pub(crate) id: usize,
    pub(crate) data: Data,
    pub(crate) protocol: Protocol,
    /// After `READONLY`: what this node has, without asking the leader.
    pub(crate) reads_any: bool,
    /// The connection's writes, and what they have read.
    pub(crate) session: VersionVector,
    pub(crate) database: usize,
    names: Names,
    arrival: Arrival,
    lacks_certificate: bool,
}

/// What a client says of itself.
#[derive(Clone, Default)]
struct Names {
    own: String,
    library: String,
    version: String,
}

impl Client {
    pub(crate) fn new(redis: Arc<Redis>, id: usize, guest: &Guest) -> Client {
        let lacks_certificate = matches!(guest.caller, Some(Caller::Client { is_known: false }));
        Client::arrived(redis, id, guest.arrival.clone(), lacks_certificate)
    }

    /// A client of another node, which has authenticated it.
    pub(crate) fn remote(redis: Arc<Redis>, data: Data, scope: &Scope) -> Client {
        let database = redis
            .databases
            .iter()
            .position(|one| one.database == scope.database);
        Client {
            database: database.unwrap_or(0),
            data,
            ..Client::arrived(redis, 0, Arrival::default(), false)
        }
    }

    fn arrived(redis: Arc<Redis>, id: usize, arrival: Arrival, lacks_certificate: bool) -> Client {
        let certified = arrival.certified.as_ref().filter(|_| {
            redis.data.check_access_replayed().is_err()
                || redis.data.may_ignore_credentials()
                || redis.data.access().is_used()
        });
        Client {
            data: certified.map_or_else(
                || redis.data.clone(),
                |(actor, _)| redis.data.acting_for(actor.clone()),
            ),
            redis,
            id,
            protocol: Protocol::Resp2,
            reads_any: false,
            session: VersionVector::new(),
            database: 0,
            names: Names::default(),
            arrival,
            lacks_certificate,
        }
    }

    pub(crate) fn reset(&mut self) -> Reply {
        let session = std::mem::take(&mut self.session);
        *self = Client::arrived(
            Arc::clone(&self.redis),
            self.id,
            self.arrival.clone(),
            self.lacks_certificate,
        );
        self.session = session;
        Reply::Status("RESET".into())
    }

    pub(crate) fn scope(&self) -> &Arc<Scope> {
        &self.redis.databases[self.database]
    }

    pub(crate) fn is_stranger(&self) -> bool {
        self.lacks_certificate || self.check_is_known().is_err()
    }

    /// Refuses somebody who may do nothing in any of the collections.
    fn check_is_known(&self) -> Result<(), DataError> {
        let databases = self.redis.databases.iter().map(|scope| &scope.database);
        let check = |name| {
            self.data
                .check_concerned(atoll_core::permission::Verb::Read, name)
        };
        check(&self.scope().database).or_else(|refusal| {
            databases
                .chain(self.scope().prefixes.values())
                .find_map(|name| check(name).ok())
                .ok_or_else(|| self.data.qualify(refusal))
        })
    }

    pub(crate) fn admit(&self, call: &Call) -> Answer<()> {
        let command = call.command.name;
        if self.lacks_certificate {
            return Err(
                "NOAUTH this store requires a client certificate; reconnect with one".into(),
            );
        }
        // What follows one of these in a pipeline must not run without it.
        let sets_context = matches!(command, "discard" | "multi" | "select" | "watch");
        if !sets_context && !matches!(command, "info" | "ping" | "quit" | "reset") {
            self.data.check_access_replayed()?;
        }
        let access = self.data.access();
        if access.is_used() && !matches!(command, "auth" | "hello" | "quit" | "reset") {
            self.check_is_known()?;
            if !sets_context && let Ok(standing) = access.own_standing(self.data.actor()) {
                access.admit(&standing).map_err(DataError::from)?;
                if let Some(metered) = self.data.metered(&standing) {
                    self.check_scoped_limits(&metered, call)?;
                }
            }
        }
        Ok(())
    }

    /// Missing permissions are reported later, when the command runs.
    fn check_scoped_limits(&self, metered: &Data, call: &Call) -> Result<(), DataError> {
        let checked = match call.keys().next() {
            Some(_) => metered.check_call(self.scope(), call),
            None => {
                metered.check_concerned(atoll_core::permission::Verb::Read, &self.scope().database)
            }
        };
        match checked {
            Err(error) if error.reason() == Reason::TooManyRequests => Err(error),
            _ => Ok(()),
        }
    }

    /// An error as the reply that says it.
    pub(crate) fn or_error(&self, answer: Answer<Bytes>) -> Answer<Bytes> {
        match answer {
            Err(Refused::Error(error)) => {
                Ok(self.redis.options.error_reply(error).encoded(self.protocol))
            }
            other => other,
        }
    }

    /// Starts the span of commands that run together.
    pub(crate) fn span(&self, commands: impl IntoIterator<Item = &'static str>) -> OperationSpan {
        self.data.metrics().traces().redis(self.database, commands)
    }

    /// Measures a command, and audits its refusal.
    pub(crate) fn note(&self, command: &'static str, began: Instant, reply: Option<&[u8]>) {
        let result = reply.map_or("closed", |reply| {
            if reply.starts_with(b"-") {
                "error"
            } else {
                "ok"
            }
        });
        let took = began.elapsed();
        self.data.metrics().redis(command, result, took);
        self.redis
            .statistics
            .record(command, took, reply.unwrap_or_default());
        let status = match reply
            .filter(|_| result == "error")
            .and_then(|reply| reply.split(|byte| *byte == b' ').next())
        {
            // `authenticate` audits WRONGPASS.
            Some(b"-NOAUTH") => 401,
            Some(b"-NOPERM") => 403,
            _ => return,
        };
        self.data.access().audit.refused(Deed {
            who: self.user(),
            from: self.arrival.from,
            method: "REDIS",
            path: command.to_owned(),
            collection: Some(self.scope().database.to_string()),
            status,
        });
    }

    pub(crate) fn user(&self) -> Option<String> {
        self.data
            .access()
            .own_standing(self.data.actor())
            .ok()?
            .principal()
    }

    pub(crate) async fn authenticate(&mut self, words: &[Bytes]) -> Answer<Reply> {
        let words = Vec::from_iter(words.iter().map(|word| String::from_utf8_lossy(word)));
        if !self.data.access().is_used() {
            self.data.check_complete()?;
        }
        let (user, password) = match (&words[..], self.data.access().is_used()) {
            ([_], false) => return Err("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?".into()),
            ([user, _], false) if user == "default" => return Ok(Reply::OK),
            ([password], _) => ("default", password),
            ([user, password], _) => (&**user, password),
            _ => return Err(SYNTAX.into()),
        };
        let shown = Shown::Password { user, password };
        let signed_in = self.data.sign_in_strictly(shown, self.arrival.from).await;
        let deed = Deed {
            from: self.arrival.from,
            method: "REDIS",
            path: "auth".to_owned(),
            collection: Some(self.scope().database.to_string()),
            ..Deed::default()
        };
        self.data.audit_login(shown, &signed_in, deed);
        self.data = signed_in.map_err(|error| match error.reason() {
            Reason::Unauthorized => {
                format!("WRONGPASS invalid username-password pair or user is disabled. {error}")
                    .into()
            }
            _ => Refused::from(error),
        })?;
        Ok(Reply::OK)
    }

    pub(crate) async fn hello(&mut self, mut words: &[Bytes]) -> Answer<Reply> {
        let protocol = match words
            .split_off_first()
            .map(|version| numbers::integer(version))
        {
            None => self.protocol,
            Some(Some(2)) => Protocol::Resp2,
            Some(Some(3)) => Protocol::Resp3,
            Some(Some(_)) => return Err("NOPROTO unsupported protocol version".into()),
            Some(None) => {
                return Err("ERR Protocol version is not an integer or out of range".into());
            }
        };
        let (mut credentials, mut own) = (None, self.names.own.clone());
        while let Some(option) = words.split_off_first() {
            match (&*lower(option), words) {
                ("auth", [_, _, ..]) => credentials = words.split_off(..2),
                ("setname", [said, rest @ ..]) => (own, words) = (name(said)?, rest),
                _ => {
                    return Err(format!(
                        "ERR Syntax error in HELLO option '{}'",
                        names::quoted(option)
                    )
                    .into());
                }
            }
        }
        if let Some(credentials) = credentials {
            self.authenticate(credentials).await?;
        }
        self.check_is_known()?;
        (self.protocol, self.names.own) = (protocol, own);
        let said = [
            ("server", "redis".into()),
            ("version", about::VERSION.into()),
            ("proto", self.version().into()),
            ("id", self.id.into()),
            ("mode", "standalone".into()),
            ("role", "master".into()),
            ("modules", Reply::Array(Vec::new())),
        ];
        Ok(Reply::Map(
            said.into_iter()
                .flat_map(|(name, value)| [name.into(), value])
                .collect(),
        ))
    }

    fn version(&self) -> usize {
        2 + usize::from(self.protocol == Protocol::Resp3)
    }

    pub(crate) fn select(&mut self, number: &[u8]) -> Answer<Reply> {
        let number = usize::try_from(refusals::integer(number)?)
            .ok()
            .filter(|it| *it < self.redis.databases.len());
        self.database =
            number.ok_or("ERR DB index is out of range; add a collection to redis.databases")?;
        Ok(Reply::OK)
    }

    /// `CLIENT`.
    pub(crate) fn about(&mut self, call: &Call) -> Answer<Reply> {
        match (&*lower(&call.arguments[0]), &call.arguments[1..]) {
            ("id", []) => return Ok(self.id.into()),
            ("getname", []) => {
                return Ok(Some(self.names.own.clone())
                    .filter(|own| !own.is_empty())
                    .into());
            }
            ("info", []) => {
                let (
                    Names {
                        own,
                        library,
                        version,
                    },
                    user,
                ) = (&self.names, self.user());
                let user = user.as_deref().unwrap_or("default");
                let address = self.arrival.from.map_or_else(String::new, |ip| {
                    SocketAddr::new(ip, self.arrival.port).to_string()
                });
                return Ok(format!("id={} addr={address} name={own} db={} user={user} resp={} lib-name={library} lib-ver={version}\n", self.id, self.database, self.version()).into());
            }
            ("setname", [said]) => self.names.own = name(said)?,
            ("setinfo", [what, said]) if lower(what) == "lib-name" => {
                self.names.library = name(said)?;
            }
            ("setinfo", [what, said]) if lower(what) == "lib-ver" => {
                self.names.version = name(said)?;
            }
            _ => {
                return Err(refusals::subcommand(
                    call,
                    "ID, INFO, GETNAME, SETNAME, SETINFO",
                ));
            }
        }
        Ok(Reply::OK)
    }
}

fn name(said: &[u8]) -> Answer<String> {
    match said.len() <= NAME_BYTES_MAX && said.iter().all(u8::is_ascii_graphic) {
        true => Ok(String::from_utf8_lossy(said).into_owned()),
        false => Err("ERR Client names cannot contain spaces, newlines or special characters. The maximum length is 256 bytes".into()),
    }
}
