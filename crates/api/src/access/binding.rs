//! The files by which an application finds its store: the Service Binding convention.

use std::collections::BTreeMap;

/// Where a store is, and how to sign in.
#[derive(Clone, PartialEq, Eq)]
pub struct Binding {
    /// The regions at hand, as `https://HOST:PORT`. The first is the one to ask.
    pub endpoints: Vec<String>,
    /// The user.
    pub username: String,
    /// Its token.
    pub password: String,
    /// The CAs of the nodes in PEM. The convention's `certificates` would mean a client's own chain.
    pub ca: Option<String>,
}

impl Binding {
    /// What the files `type` and `provider` hold.
    pub const TYPE: &str = "atoll";

    /// Its files, by name.
    #[must_use]
    pub fn files(&self) -> BTreeMap<&'static str, String> {
        let uri = self.endpoints.first().map_or("", String::as_str);
        let authority = uri.split_once("://").map_or(uri, |(_, rest)| rest);
        let (host, port) = authority.rsplit_once(':').unwrap_or((authority, ""));
        let files = [
            ("type", Binding::TYPE),
            ("provider", Binding::TYPE),
            ("host", host),
            ("port", port),
            ("uri", uri),
            ("endpoints", &self.endpoints.join(",")),
            ("username", &self.username),
            ("password", &self.password),
        ];
        let files = files
            .into_iter()
            .chain(self.ca.as_deref().map(|ca| ("ca.crt", ca)));
        files.map(|(name, text)| (name, text.to_owned())).collect()
    }

    /// The additional files for Redis clients. The Redis port uses TLS if the binding has a CA.
    #[must_use]
    #[doc(hidden)]
    pub fn redis_files(&self, host: &str, port: u16) -> [(&'static str, String); 3] {
        let scheme = if self.ca.is_some() { "rediss" } else { "redis" };
        // A supplied token may contain these characters.
        let password = self
            .password
            .replace('/', "%2F")
            .replace('+', "%2B")
            .replace('=', "%3D");
        let uri = format!("{scheme}://{}:{password}@{host}:{port}", self.username);
        [
            ("redis-host", host.to_owned()),
            ("redis-port", port.to_string()),
            ("redis-uri", uri),
        ]
    }
}
