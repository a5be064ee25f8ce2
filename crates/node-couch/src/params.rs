//! The parameters of a request, from its address and its body.

use std::sync::Arc;

use axum::extract::Query;
use http::Uri;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use atoll_core::lenient;

use super::error::Error;
use super::{Result, json};

const PARAMS_MAX: usize = 1000;

/// The last of a name counts. Unknown ones are allowed: filters get them.
#[derive(Clone, Default)]
pub(super) struct Params(Vec<Arc<Param>>);

struct Param {
    name: String,
    text: String,
    /// Of a string in a body.
    unquoted: Option<String>,
}

impl Params {
    pub(super) fn of(uri: &Uri) -> Result<Params> {
        let Query(pairs): Query<Vec<(String, String)>> =
            Query::try_from_uri(uri).map_err(|error| Error::bad_query(error.body_text()))?;
        let param = |(name, text)| Param {
            name,
            text,
            unquoted: None,
        };
        Params::bounded(pairs.into_iter().map(param).collect())
    }

    /// The members of an object.
    pub(super) fn of_members(object: &str) -> Result<Params> {
        let mut all = Vec::new();
        json::members(object, "Request body", |name, text| {
            all.push(Param {
                name: name.into(),
                text: text.into(),
                unquoted: serde_json::from_str(text).ok(),
            });
            Ok(())
        })?;
        Params::bounded(all)
    }

    fn bounded(all: Vec<Param>) -> Result<Params> {
        if all.len() > PARAMS_MAX {
            return Err(Error::too_large(format!(
                "the request exceeds the limit of {PARAMS_MAX} parameters"
            )));
        }
        Ok(Params(all.into_iter().map(Arc::new).collect()))
    }

    /// These, and others that go before them.
    pub(super) fn and(mut self, stronger: Params) -> Params {
        self.0.extend(stronger.0);
        self
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|param| param.name.as_str())
    }

    /// The last of these names that was given.
    pub(super) fn last_of<'a>(&self, names: &[&'a str]) -> &'a str {
        let given = self.0.iter().rev().filter(|param| !param.text.is_empty());
        let mut known = given.filter_map(|param| names.iter().find(|name| **name == param.name));
        known.next().copied().unwrap_or_default()
    }

    fn get(&self, name: &str) -> Option<&Param> {
        let found = self
            .0
            .iter()
            .rfind(|param| param.name == name)
            .map(Arc::as_ref);
        found.filter(|param| !param.text.is_empty() && !name.is_empty())
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.get(name)
            .map(|param| param.unquoted.as_deref().unwrap_or(&param.text))
    }

    pub(super) fn json<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>> {
        let read = |param: &Param| {
            let json = lenient::parse(param.text.as_bytes())
                .ok_or_else(|| Error::bad_request(format!("invalid UTF-8 JSON in `{name}`")))?;
            serde_json::from_value(json)
                .map_err(|why| Error::bad_query(format!("`{name}`: {:.200}", why.to_string())))
        };
        self.get(name).map(read).transpose()
    }

    pub(super) fn flag(&self, name: &str, default: bool) -> Result<bool> {
        let text = self.text(name);
        text.map_or(Ok(default), |text| text.to_ascii_lowercase().parse())
            .map_err(|_| {
                Error::bad_query(format!(
                    "Invalid boolean parameter: {:.40?}; `{name}` must be true or false",
                    text.unwrap_or_default()
                ))
            })
    }

    pub(super) fn number(&self, name: &str) -> Result<Option<usize>> {
        let read = |text: &str| {
            text.parse().map_err(|_| {
                let kind = match text.parse::<i64>() {
                    Ok(_) => "positive integer",
                    Err(_) => "integer",
                };
                Error::bad_query(format!("Invalid value for {kind}: \"{text:.40}\""))
            })
        };
        self.text(name).map(read).transpose()
    }

    /// One of a few words; the first is the default.
    pub(super) fn choice(&self, name: &str, words: &[&'static str]) -> Result<&'static str> {
        let given = self.text(name);
        let mut known = words.iter().copied();
        known
            .find(|word| given.is_none_or(|given| given == *word))
            .ok_or_else(|| {
                Error::bad_query(format!(
                    "Invalid value for `{name}`: expected {}",
                    words.join(" or ")
                ))
            })
    }

    /// As a filter gets them.
    pub(super) fn to_json(&self) -> Json {
        self.names()
            .map(|name| (name, self.text(name).unwrap_or_default()))
            .collect()
    }
}
