//! Which server a command talks to: `--server`, `ATOLL_SERVER`, or the dev store that is running, which is plain.

use std::path::PathBuf;
use std::time::Duration;

use atoll_api::access::SignIn;
use atoll_api::http::{PendingPod, RegionOverview};
use atoll_api::manifest::TimeSpan;
use atoll_client::{Client, Dialer, Settings};
use clap::Args;
use futures_util::future;

use crate::certificates::CertificateArguments;
use crate::dev::control::{self, DevStore};
use crate::failure::Failure;
use crate::output::Format;
use crate::overview;
use crate::retry::{self, Candidates};

/// Where `--help` lists the flags that most commands have: after a command's own.
pub(crate) const GENERAL: &str = "General options";

/// Flags that most commands have.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = GENERAL)]
pub(crate) struct TargetArguments {
    /// Server URL. Commands that compare regions accept a comma-separated list. Default: the running dev store
    #[arg(
        long = "server",
        value_name = "URL",
        env = "ATOLL_SERVER",
        value_delimiter = ',',
        global = true
    )]
    servers: Vec<String>,
    /// Store to connect to, if `atoll dev` runs several. Default: the first in the manifests
    #[arg(long, value_name = "NAME", global = true)]
    geostore: Option<String>,
    #[command(flatten)]
    shown: Shown,
    /// Token or JWT to authenticate with
    #[arg(
        long,
        value_name = "TOKEN",
        env = "ATOLL_TOKEN",
        hide_env_values = true,
        global = true
    )]
    token: Option<String>,

    /// User to authenticate as. Pass the password as NAME:PASSWORD or in ATOLL_PASSWORD
    #[arg(
        id = "sign-in-user",
        long = "user",
        value_name = "NAME",
        env = "ATOLL_USER",
        hide_env_values = true,
        global = true
    )]
    user: Option<String>,

    /// Read the server URL, CA bundle and token from this service binding in $SERVICE_BINDING_ROOT
    #[arg(long, value_name = "NAME", env = "ATOLL_BINDING", global = true)]
    binding: Option<String>,
    #[command(flatten)]
    certificates: CertificateArguments,
    /// Servers that were found in another way than by these flags.
    #[arg(skip)]
    found: Option<Vec<Place>>,
    /// What the cluster says of pods that no server can speak for.
    #[arg(skip)]
    pending: Vec<PendingPod>,
}

/// Which region is asked, and how its answer is written: wherever the store is.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = GENERAL)]
pub(crate) struct Shown {
    /// Region to connect to
    #[arg(long, value_name = "NAME", global = true)]
    pub(crate) region: Option<String>,
    /// Output format
    #[arg(
        short,
        long,
        value_enum,
        value_name = "FORMAT",
        default_value = "table",
        global = true
    )]
    pub(crate) output: Format,
    /// How long to retry a request after a temporary error. Default: 30s
    // Some commands declare their own `timeout` of the same type, whose value clap also stores here.
    #[arg(long, value_name = "TIME", global = true)]
    timeout: Option<TimeSpan>,
}

/// One server, and the region's name as far as it is known without asking.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    pub(crate) region: Option<String>,
    pub(crate) client: Client,
}

impl Place {
    /// The region's name, or the address.
    pub(crate) fn name(&self) -> String {
        match &self.region {
            Some(region) => region.clone(),
            None => self.client.server().to_owned(),
        }
    }
}

impl TargetArguments {
    /// Of servers that were found in another way.
    pub(crate) fn of(places: Vec<Place>, shown: Shown) -> Self {
        TargetArguments {
            found: Some(places),
            shown,
            ..TargetArguments::default()
        }
    }

    /// With pods that wait for their volumes.
    pub(crate) fn waiting(self, pending: Vec<PendingPod>) -> Self {
        TargetArguments { pending, ..self }
    }

    /// Pods that wait for their volumes, where the store is on Kubernetes.
    pub(crate) fn pending(&self) -> &[PendingPod] {
        &self.pending
    }

    /// With this key of the certificate that is shown.
    pub(crate) fn with_key(&self, key: PathBuf) -> Self {
        let mut target = self.clone();
        target.certificates = target.certificates.with_key(key);
        target
    }

    /// Whether it is the dev store that is running.
    pub(crate) fn is_dev(&self) -> bool {
        self.found.is_none() && self.binding.is_none() && self.servers.is_empty()
    }

    /// Whether [`Self::whole_store`] asks the servers for further regions.
    pub(crate) fn discovers_regions(&self) -> bool {
        !self.servers.is_empty()
    }

    /// How results are written.
    pub(crate) fn format(&self) -> Format {
        self.shown.output
    }

    /// How servers are connected to.
    pub(crate) fn dialer(&self) -> Result<Dialer, Failure> {
        if self.servers.is_empty() {
            return Ok(Dialer::default());
        }
        self.certificates.dialer()
    }

    /// The one server to talk to.
    pub(crate) async fn client(&self) -> Result<Client, Failure> {
        if let Some(wanted) = &self.shown.region {
            return self.client_of(wanted).await;
        }
        let first = self.places()?.into_iter().next();
        first.map(|place| place.client).ok_or_else(nowhere)
    }

    /// The region that was asked for.
    pub(crate) fn region(&self) -> Option<&str> {
        self.shown.region.as_deref()
    }

    /// The server of a region: of those that are named, or that these know of.
    pub(crate) async fn client_of(&self, wanted: &str) -> Result<Client, Failure> {
        let mut known = Vec::new();
        let places = self.places()?;
        let mut candidates = Candidates::of(&places);
        while let Some((place, client)) = candidates.pop() {
            let region = match place.region.clone() {
                Some(region) => region,
                None => match client.status().await {
                    Ok(status) => status.region,
                    Err(error) if candidates.defer(&place, &error) => continue,
                    Err(error) => {
                        known.push(error.to_string());
                        continue;
                    }
                },
            };
            if region == wanted {
                return Ok(place.client);
            }
            known.push(region);
        }
        for place in self.known_to(&places).await? {
            let region = place.name();
            if region == wanted {
                return Ok(place.client);
            }
            if !known.contains(&region) {
                known.push(region);
            }
        }
        Err(
            Failure::usage(format!("no server found for region {wanted}"))
                .help(format!("available regions: {}", known.join(", "))),
        )
    }

    /// All regions of the store: those whose servers are named, and those that these know of.
    pub(crate) async fn whole_store(&self) -> Result<Vec<Place>, Failure> {
        let mut places = self.places()?;
        let mut others = self.known_to(&places).await?;
        if !others.is_empty() {
            let asked = places.iter().map(|place| place.client.status());
            for status in future::join_all(asked).await.into_iter().flatten() {
                others.retain(|place| place.region.as_ref() != Some(&status.region));
            }
        }
        places.extend(others);
        Ok(places)
    }

    /// All regions that answer the named servers, or are these servers'.
    async fn known_to(&self, places: &[Place]) -> Result<Vec<Place>, Failure> {
        // Of a running dev store and of a cluster all are at hand.
        if self.servers.is_empty() {
            return Ok(Vec::new());
        }
        let regions = overview::ask(places, &[]).await.regions.into_iter();
        let answering = regions.filter(|region| region.status.is_some());
        let dialer = self.dialer()?;
        let place = |region: RegionOverview| {
            Ok(Place {
                client: retry::until(
                    self.shown.timeout,
                    self.connect(&region.server, dialer.clone())?,
                ),
                region: Some(region.region),
            })
        };
        answering.map(place).collect()
    }

    /// All servers at hand, without asking any of them.
    pub(crate) fn places(&self) -> Result<Vec<Place>, Failure> {
        let retrying = |place: Place| Place {
            region: place.region,
            client: retry::until(self.shown.timeout, place.client),
        };
        Ok(self
            .configured_places()?
            .into_iter()
            .map(retrying)
            .collect())
    }

    fn configured_places(&self) -> Result<Vec<Place>, Failure> {
        if let Some(found) = &self.found {
            return Ok(found.clone());
        }
        if self.geostore.is_some() && !self.is_dev() {
            return Err(Failure::usage(
                "--geostore selects a store of `atoll dev`, and cannot be combined with --server, ATOLL_SERVER or --binding",
            ));
        }
        if let Some(name) = &self.binding {
            if !self.servers.is_empty() || self.token.is_some() || self.user.is_some() {
                return Err(Failure::usage(
                    "--binding cannot be combined with --server, --token or --user: the binding supplies the server and the credentials",
                ));
            }
            let client =
                Client::bound_to(name).map_err(|error| Failure::usage(error.to_string()))?;
            return Ok(vec![Place {
                region: None,
                client,
            }]);
        }
        if self.servers.is_empty() {
            let running = control::running()?.ok_or_else(nowhere)?;
            return self.places_of(running.select(self.geostore.as_deref())?);
        }
        let dialer = self.dialer()?;
        let place = |server: &String| {
            let client = self.connect(server, dialer.clone())?;
            Ok(Place {
                region: None,
                client,
            })
        };
        self.servers.iter().map(place).collect()
    }

    /// The regions to show or compare: all at hand, or the one asked for.
    pub(crate) async fn regions(&self) -> Result<Vec<Place>, Failure> {
        match &self.shown.region {
            Some(region) => Ok(vec![Place {
                client: self.client().await?,
                region: Some(region.clone()),
            }]),
            None => self.places(),
        }
    }

    fn places_of(&self, store: &DevStore) -> Result<Vec<Place>, Failure> {
        let place = |region: &control::DevRegion| {
            Ok(Place {
                region: Some(region.name.clone()),
                client: match self.token.is_some() || self.user.is_some() {
                    true => self.connect(&region.server, Dialer::default())?,
                    false => store.client(&region.server)?,
                },
            })
        };
        store.regions.iter().map(place).collect()
    }

    /// The user and the password that were given.
    pub(crate) fn credentials(&self) -> Result<Option<SignIn>, Failure> {
        let Some(given) = &self.user else {
            return Ok(None);
        };
        let (user, password) = match given.split_once(':') {
            Some((user, password)) => (user, Some(password.to_owned())),
            None => (given.as_str(), std::env::var("ATOLL_PASSWORD").ok()),
        };
        let password = password.ok_or_else(|| {
            Failure::usage("--user requires a password").help("set ATOLL_PASSWORD")
        })?;
        Ok(Some(SignIn {
            user: user.to_owned(),
            password,
        }))
    }

    fn connect(&self, server: &str, dialer: Dialer) -> Result<Client, Failure> {
        let settings = Settings {
            connect_timeout: Duration::from_secs(3),
            token: self.token.clone(),
            dialer,
            ..Settings::default()
        };
        let client = Client::with_settings(server, settings)?;
        Ok(self.credentials()?.map_or_else(
            || client.clone(),
            |given| client.signed_in(&given.user, &given.password),
        ))
    }
}

fn nowhere() -> Failure {
    Failure::usage("no server specified, and no dev store is running on this machine")
        .help("start a store with `atoll dev`, or specify a server with --server or ATOLL_SERVER")
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::arguments::Arguments;

    #[test]
    fn the_timeout_of_any_command_limits_its_retries() {
        for line in [
            "atoll list pages --timeout 7s",
            "atoll get pages a --timeout 7s",
            "atoll put pages a 1 --timeout 7s",
            "atoll verify --timeout 7s",
            "atoll --timeout 7s verify",
            "atoll backup create --timeout 7s",
        ] {
            let target = Arguments::try_parse_from(line.split(' ')).unwrap().target;
            assert_eq!(target.shown.timeout, Some(TimeSpan::from_secs(7)), "{line}");
        }
    }
}
