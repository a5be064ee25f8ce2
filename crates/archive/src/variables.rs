//! Credentials and the encryption key, from environment variables.

use std::collections::BTreeMap;

/// The variables that one archive is reached with, by their names in lower case. They are never shown.
#[derive(Clone, Default)]
pub struct Variables(BTreeMap<String, String>);

impl Variables {
    /// Those of this process.
    #[must_use]
    pub fn of_process(prefix: &str) -> Variables {
        let all = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        Variables::new(prefix, all)
    }

    /// The clouds' own variables; and all that begin with `prefix`, which count more.
    pub fn new(prefix: &str, all: impl IntoIterator<Item = (String, String)>) -> Variables {
        let (mut usual, mut own) = (BTreeMap::new(), BTreeMap::new());
        for (name, value) in all {
            // A Secret that was made from a file ends with a line end.
            let value = value.trim().to_owned();
            if let Some(name) = name.strip_prefix(prefix) {
                own.insert(name.to_ascii_lowercase(), value);
            } else if ["AWS_", "AZURE_", "GOOGLE_"]
                .iter()
                .any(|cloud| name.starts_with(cloud))
            {
                usual.insert(name.to_ascii_lowercase(), value);
            }
        }
        usual.append(&mut own);
        Variables(usual)
    }

    /// `encryptionKey`, or `ENCRYPTION_KEY`.
    pub(crate) fn key(&self) -> Option<&str> {
        self.0
            .iter()
            .find(|(name, _)| name.replace(['_', '-'], "") == "encryptionkey")
            .map(|(_, key)| key.as_str())
    }

    /// Those that a cloud's client knows.
    pub(crate) fn of_cloud<K: std::str::FromStr>(
        &self,
        cloud: &str,
    ) -> impl Iterator<Item = (K, &str)> {
        self.0
            .iter()
            .filter(move |(name, _)| name.starts_with(cloud))
            .filter_map(|(name, value)| Some((name.parse().ok()?, value.as_str())))
    }
}
