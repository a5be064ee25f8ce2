//! Users, their tokens and passwords, and issuers.
#![allow(clippy::missing_errors_doc, reason = "each fails as any request does")]

use http::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use atoll_api::access::{
    AccessChange, AccessState, AccessStatus, Issuer, IssuerDefinition, IssuerList, JwtExplanation,
    Me, NewPassword, NewToken, StoredIssuers, TokenRequest, User, UserList, UserSpec,
};
use atoll_api::compat::Document;
use atoll_api::http::{Receipt, media_type};

use crate::compat::elements;
use crate::data::to_json;
use crate::request::Request;
use crate::{Client, ClientError, WriteOptions};

/// The part of `GET /v1/status` that describes authentication.
#[derive(Deserialize)]
struct StatusAccess {
    access: Option<AccessStatus>,
}

/// The parts of a [`UserList`] that serde flattens.
#[derive(Deserialize)]
struct UserSpecs {
    #[serde(rename = "users")]
    _users: Vec<UserSpec>,
}

impl Client {
    /// Who the server takes this client for, and what it may do.
    pub async fn me(&self) -> Result<Me, ClientError> {
        self.answer_to(self.about_access(Method::GET, &["me"])?)
            .await
    }

    /// Whether the store is closed, as anybody may know who sees its state; absent in a version without users.
    pub async fn access_status(&self) -> Result<Option<AccessStatus>, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "status"])?);
        Ok(self.answer_to::<StatusAccess>(request).await?.access)
    }

    /// The same for administrators, with what still comes without credentials.
    pub async fn access(&self) -> Result<AccessState, ClientError> {
        self.answer_to(self.about_access(Method::GET, &[])?).await
    }

    /// Closes or opens the store. Of the options, the write concern and its timeout count, here and below.
    pub async fn set_closed(
        &self,
        closed: bool,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        self.answer_to(
            self.changing(Method::PUT, &[], options)?
                .body(media_type::JSON, to_json(&AccessChange { closed })),
        )
        .await
    }

    /// All users, page by page.
    pub async fn users(&self) -> Result<Vec<User>, ClientError> {
        let (mut all, mut start) = (Vec::new(), Some(String::new()));
        while let Some(from) = start
            .take()
            .filter(|_| all.len() <= atoll_api::access::USERS_MAX * 2)
        {
            let request = self
                .about_access(Method::GET, &["users"])?
                .query("start", Some(&from))
                .query("limit", Some("200"));
            let answer = self.ask(request).await?;
            let (UserList { users, next }, _) = self.decode::<UserList, UserSpecs>(&answer)?;
            for user in elements(&self.json::<Value>(&answer)?["users"]) {
                let name = user["name"].as_str().unwrap_or_default();
                self.remember(Document::User, name, user.clone());
            }
            start = next.filter(|_| !users.is_empty());
            all.extend(users);
        }
        Ok(all)
    }

    /// One user.
    pub async fn user(&self, name: &str) -> Result<User, ClientError> {
        let request = self.about_access(Method::GET, &["users", name])?;
        let answer = self.ask(request).await?;
        let (user, _) = self.decode::<User, UserSpec>(&answer)?;
        self.remember(Document::User, name, self.json(&answer)?);
        Ok(user)
    }

    /// Makes or replaces a user.
    pub async fn put_user(
        &self,
        name: &str,
        spec: &UserSpec,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        let request = self.changing(Method::PUT, &["users", name], options)?;
        self.json(&self.replace(request, Document::User, name, spec).await?)
    }

    /// Removes a user with its password and tokens.
    pub async fn remove_user(
        &self,
        name: &str,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        self.forget(Document::User, name);
        self.answer_to(self.changing(Method::DELETE, &["users", name], options)?)
            .await
    }

    /// Makes a token, which is shown this once.
    pub async fn create_token(
        &self,
        user: &str,
        asked: &TokenRequest,
    ) -> Result<NewToken, ClientError> {
        self.answer_to(
            self.about_access(Method::POST, &["users", user, "tokens"])?
                .body(media_type::JSON, to_json(asked)),
        )
        .await
    }

    /// Adds a token that the caller chose: `atoll_USER_SECRET`, or only `SECRET`. Needs `administration: Grant` and Atoll 0.4.0.
    pub async fn import_token(
        &self,
        user: &str,
        token: &str,
        request: &TokenRequest,
    ) -> Result<NewToken, ClientError> {
        let mut body = serde_json::json!(request);
        body["token"] = token.into();
        let request = self.about_access(Method::POST, &["users", user, "tokens"])?;
        self.answer_to(request.body(media_type::JSON, to_json(&body)))
            .await
    }

    /// Revokes a token or a session.
    pub async fn revoke_token(
        &self,
        user: &str,
        id: &str,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        self.answer_to(self.changing(Method::DELETE, &["users", user, "tokens", id], options)?)
            .await
    }

    /// Revokes a token, and all tokens that it created directly or indirectly. Needs `administration: Grant` and feature level 10.
    pub async fn revoke_token_tree(
        &self,
        user: &str,
        id: &str,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        let request = self.changing(Method::DELETE, &["users", user, "tokens", id], options)?;
        self.answer_to(request.query("cascade", Some("true"))).await
    }

    /// Which users a JWT matches, and why the others do not. Needs `administration: Grant` and Atoll 0.4.0.
    pub async fn explain_jwt(&self, jwt: &str) -> Result<JwtExplanation, ClientError> {
        let body = to_json(&serde_json::json!({ "jwt": jwt }));
        let request = self.about_access(Method::POST, &["explain"])?;
        self.answer_to(request.body(media_type::JSON, body)).await
    }

    /// Sets a password.
    pub async fn put_password(
        &self,
        user: &str,
        new: &NewPassword,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        self.answer_to(
            self.changing(Method::PUT, &["users", user, "password"], options)?
                .body(media_type::JSON, to_json(new)),
        )
        .await
    }

    /// The trusted issuers, with only the settings of version 0.3.0. See [`Client::stored_issuers`].
    pub async fn issuers(&self) -> Result<IssuerList, ClientError> {
        self.list_issuers().await
    }

    /// The trusted issuers.
    pub async fn stored_issuers(&self) -> Result<StoredIssuers, ClientError> {
        self.list_issuers().await
    }

    async fn list_issuers<T: DeserializeOwned>(&self) -> Result<T, ClientError> {
        let request = self.about_access(Method::GET, &["issuers"])?;
        let answer = self.ask(request).await?;
        for one in elements(&self.json::<Value>(&answer)?["issuers"]) {
            let name = one["name"].as_str().unwrap_or_default();
            self.remember(Document::Issuer, name, one["issuer"].clone());
        }
        self.json(&answer)
    }

    /// Creates or changes an issuer. Settings that [`Issuer`] lacks keep their stored values.
    pub async fn put_issuer(
        &self,
        name: &str,
        issuer: &Issuer,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        let issuer = self.stored_issuers().await?.complete(name, issuer);
        self.define_issuer(name, &issuer, options).await
    }

    /// Creates or replaces an issuer.
    pub async fn define_issuer(
        &self,
        name: &str,
        issuer: &IssuerDefinition,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        let request = self.changing(Method::PUT, &["issuers", name], options)?;
        self.json(
            &self
                .replace(request, Document::Issuer, name, issuer)
                .await?,
        )
    }

    /// Removes an issuer.
    pub async fn remove_issuer(
        &self,
        name: &str,
        options: &WriteOptions,
    ) -> Result<Receipt, ClientError> {
        self.forget(Document::Issuer, name);
        self.answer_to(self.changing(Method::DELETE, &["issuers", name], options)?)
            .await
    }

    pub(crate) fn about_access(
        &self,
        method: Method,
        below: &[&str],
    ) -> Result<Request, ClientError> {
        Ok(Request::new(
            method,
            self.address(&[&["v1", "access"], below].concat())?,
        ))
    }

    fn changing(
        &self,
        method: Method,
        below: &[&str],
        options: &WriteOptions,
    ) -> Result<Request, ClientError> {
        Ok(self
            .about_access(method, below)?
            .headers(options.headers()?)
            .patience(options.timeout))
    }

    pub(crate) async fn answer_to<T: DeserializeOwned>(
        &self,
        request: Request,
    ) -> Result<T, ClientError> {
        self.json(&self.ask(request).await?)
    }
}
