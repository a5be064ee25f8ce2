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
}
