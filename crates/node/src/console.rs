//! Serves the console. Its files are the same for everybody, and its addresses are relative, so a proxy may add a prefix.

use axum::extract::Request;
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::{Router, routing};
use http::{Method, header};

use atoll_api::openapi::Matter;
use atoll_node_http::{Http, Mounted, Protocol, Refused, mount, path};

const PAGE: &str = "/console/";

#[derive(Clone)]
pub(crate) struct Console(pub(crate) Http);

impl Console {
    pub(crate) fn mount(self) -> Mounted {
        let paths = ["/", "/console", PAGE, "/console/{*file}"].into_iter();
        mount(
            self,
            paths.fold(Router::new(), |routes, path| {
                routes.route(path, routing::get(serve))
            }),
            (),
        )
    }
}

async fn serve(request: Request) -> Result<Response, Refused> {
    let accepted = request
        .headers()
        .get(header::ACCEPT)
        .and_then(|accepted| accepted.to_str().ok());
    let (path, is_browser) = (
        request.uri().path(),
        accepted.is_some_and(|accepted| accepted.contains("text/html")),
    );
    match path.strip_prefix(PAGE).and_then(atoll_console::file) {
        Some(file) => Ok(file.map(Into::into)),
        None if path == "/console" || (path == "/" && is_browser) => {
            Ok(Redirect::temporary("console/").into_response())
        }
        None => Err(path::nothing_at(path)),
    }
}

impl Protocol for Console {
    fn http(&self) -> &Http {
        &self.0
    }

    fn route(matched: &str, _: &str) -> Option<&'static str> {
        (matched != "/").then_some(PAGE)
    }

    fn matter(_: &str, _: &Method) -> Option<Matter> {
        None
    }

    fn is_bounded(_: &str) -> bool {
        false
    }
}
