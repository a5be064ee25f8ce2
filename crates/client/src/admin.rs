//! State and administration: status, links, collections, metrics.

use atoll_api::compat::Document;
use atoll_api::http::{
    CollectionList, LinkList, LinkStatus, NodeAddress, NodeList, Overview, Progress, Readiness,
    RegionSettings, Status, media_type,
};
use http::header::USER_AGENT;
use http::{HeaderValue, Method, StatusCode};
use serde::de::IgnoredAny;

use crate::client::Client;
use crate::data::to_json;
use crate::error::ClientError;
use crate::request::Request;

/// A new node may be sent all there is meanwhile.
const JOIN_PATIENCE: std::time::Duration = std::time::Duration::from_secs(3600);

impl Client {
    /// The node's view of its region and of the others.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn status(&self) -> Result<Status, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "status"])?);
        let answer = self.ask(request).await?;
        let status = self.json(&answer)?;
        self.remember_collections(&self.json(&answer)?);
        Ok(status)
    }

    /// The restore that initialized the store, if this region read the archive. Versions up to 0.3.0 report none.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn archive_restore(
        &self,
    ) -> Result<Option<atoll_api::manifest::ArchiveRestore>, ClientError> {
        #[derive(serde::Deserialize)]
        struct StatusRestore {
            restore: Option<atoll_api::manifest::ArchiveRestore>,
        }
        let request = Request::new(Method::GET, self.address(&["v1", "status"])?);
        Ok(self.answer_to::<StatusRestore>(request).await?.restore)
    }

    /// All regions, asked by the server, and what is wrong with the store.
    ///
    /// A region that reports a state which this release does not know gets an `error`, so that it never appears healthy.
    ///
    /// # Errors
    /// [`ClientError`]; [`Reason::NotFound`](atoll_api::http::Reason::NotFound) of a server that does not know this yet.
    pub async fn overview(&self) -> Result<Overview, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "overview"])?);
        self.read_overview(request).await
    }

    /// Like [`Client::overview`], but the server waits up to a minute for regions behind slow links.
    ///
    /// # Errors
    /// [`ClientError`]. Servers before 0.4.0 reject the request.
    pub async fn patient_overview(&self) -> Result<Overview, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "overview"])?)
            .query("waitForSlowLinks", Some("true"))
            .patience(Some(std::time::Duration::from_secs(60)));
        self.read_overview(request).await
    }

    async fn read_overview(&self, request: Request) -> Result<Overview, ClientError> {
        let (mut overview, unknown) =
            self.decode::<Overview, IgnoredAny>(&self.ask(request).await?)?;
        for (index, region) in overview.regions.iter_mut().enumerate() {
            let prefix = format!("/regions/{index}/");
            // A collection's definition says nothing about health.
            let state = unknown
                .iter()
                .find(|one| one.path.starts_with(&prefix) && !one.path.contains("/collections/"));
            region.error = region.error.take().or(state.map(ToString::to_string));
        }
        Ok(overview)
    }

    /// The links into the server's region.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn links(&self) -> Result<LinkList, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "links"])?);
        self.json(&self.ask(request).await?)
    }

    /// The nodes of the server's region, as its leader knows them.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn nodes(&self) -> Result<NodeList, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "nodes"])?);
        self.json(&self.ask(request).await?)
    }

    /// Makes the running, empty node at `address` one of the region's; returns when it has a vote.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn add_node(&self, address: &str) -> Result<NodeList, ClientError> {
        let body = to_json(&NodeAddress {
            address: address.to_owned(),
        });
        let request = Request::new(Method::POST, self.address(&["v1", "nodes"])?)
            .body(media_type::JSON, body)
            .patience(Some(JOIN_PATIENCE));
        self.json(&self.ask(request).await?)
    }

    /// Removes a node from the server's region, also one that is gone.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn remove_node(&self, name: &str) -> Result<NodeList, ClientError> {
        let url = self.address(&["v1", "nodes", name])?;
        self.json(&self.ask(Request::new(Method::DELETE, url)).await?)
    }

    /// Stops pulling over one link (`source:target`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn pause_link(&self, name: &str) -> Result<LinkStatus, ClientError> {
        self.link_order(name, "pause").await
    }

    /// Pulls over one link again.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn resume_link(&self, name: &str) -> Result<LinkStatus, ClientError> {
        self.link_order(name, "resume").await
    }

    /// Pausing what is paused changes nothing, so both orders may be sent twice.
    async fn link_order(&self, name: &str, order: &str) -> Result<LinkStatus, ClientError> {
        let url = self.address(&["v1", "links", name, order])?;
        let request = Request::new(Method::POST, url).safe();
        self.json(&self.ask(request).await?)
    }

    /// Declares the store's collections: all of them.
    ///
    /// A [`CollectionList`] cannot express rules, so the server keeps them. [`Client::define_collections`] changes rules.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn put_collections(
        &self,
        collections: &CollectionList,
    ) -> Result<CollectionList, ClientError> {
        let url = self.address(&["v1", "admin", "collections"])?;
        let mut request =
            Request::new(Method::PUT, url).body(media_type::JSON, to_json(collections));
        // The server preserves every field that the named release lacks.
        request
            .headers
            .insert(USER_AGENT, HeaderValue::from_static("atoll/0.1.0"));
        self.json(&self.ask(request).await?)
    }

    /// Changes the settings of the server's region.
    ///
    /// # Errors
    /// [`ClientError`]; [`Reason::NotFound`](atoll_api::http::Reason::NotFound) from a node of the first release.
    pub async fn put_settings(
        &self,
        settings: &RegionSettings,
    ) -> Result<RegionSettings, ClientError> {
        let url = self.address(&["v1", "admin", "settings"])?;
        let request = Request::new(Method::PUT, url).safe();
        let answer = self
            .replace(request, Document::Settings, "", settings)
            .await?;
        self.document(Document::Settings, &answer)
    }

    /// The region's settings.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn region_settings(&self) -> Result<RegionSettings, ClientError> {
        let url = self.address(&["v1", "admin", "settings"])?;
        let answer = self.ask(Request::new(Method::GET, url)).await?;
        self.document(Document::Settings, &answer)
    }

    /// Changes some of the region's settings by a JSON Merge Patch. `null` gives one its default.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn patch_settings(
        &self,
        patch: &serde_json::Value,
    ) -> Result<RegionSettings, ClientError> {
        let url = self.address(&["v1", "admin", "settings"])?;
        let request =
            Request::new(Method::PATCH, url).body(media_type::MERGE_PATCH, to_json(patch));
        self.document(Document::Settings, &self.ask(request.safe()).await?)
    }

    /// Whether requests are welcome; a refusal with a readable state is an answer, too.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn readiness(&self) -> Result<Readiness, ClientError> {
        let request = Request::new(Method::GET, self.address(&["readyz"])?);
        match self.ask(request).await {
            Ok(answer) => self.json(&answer),
            Err(ClientError::Unexpected { status, .. })
                if status == StatusCode::SERVICE_UNAVAILABLE.as_u16() =>
            {
                Ok(Readiness {
                    ready: false,
                    progress: Progress::Starting,
                    join: None,
                    writes_stopped: None,
                })
            }
            Err(error) => Err(error),
        }
    }

    /// The metrics, in the text form of Prometheus.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn metrics(&self) -> Result<String, ClientError> {
        self.text("/metrics").await
    }
}
