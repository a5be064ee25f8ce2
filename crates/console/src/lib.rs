//! The files of the console, which nodes and `atoll console` serve below `console/`. See docs/develop/console.md.

pub mod runbooks;

use bytes::Bytes;
use http::{Response, header};

/// Nothing but the page's own files runs or is asked, and no text becomes markup.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
    base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

macro_rules! files {
    ($($name:literal)*) => {
        &[$(($name, include_str!(concat!("../page/", $name))),)*]
    };
}

const FILES: &[(&str, &str)] = files![
    "advice.js" "api.js" "backups.js" "collections.js" "confirm.js" "conflict-bulk.js" "conflict-editor.js"
    "conflict-filters.js" "conflict-links.js" "conflict-list.js" "conflict-reads.js" "conflict-values.js" "conflict-writes.js" "conflicts.css"
    "conflicts.js" "copies.js" "data.js" "element.js" "filter.js" "findings.js" "host.json" "icon.svg" "index.html"
    "json.js" "keys.js" "main.js" "map.js" "nodes.js" "pager.js" "partitions.js" "parts.js" "patch.js" "people.js" "question.js"
    "redis.js" "removals.js" "runbook.js" "session.js" "sso.js" "store.js" "style.css" "value.js" "writing.js"
];

/// The answer for a path below `console/`.
#[must_use]
pub fn file(path: &str) -> Option<Response<Bytes>> {
    let path = if path.is_empty() { "index.html" } else { path };
    let text = match path.strip_prefix("runbooks/") {
        Some(name) => runbooks::page(name)?,
        None => FILES.iter().find(|(name, _)| *name == path)?.1,
    };
    let media_type = match path.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("json") => "application/json",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    };
    let response = Response::builder()
        .header(header::CONTENT_TYPE, media_type)
        .header(header::CONTENT_SECURITY_POLICY, POLICY)
        .header(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
        .header(header::REFERRER_POLICY, "same-origin")
        .header(header::CACHE_CONTROL, "no-cache");
    response.body(Bytes::from_static(text.as_bytes())).ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    #[test]
    fn all_files_of_the_page_are_served_and_have_200_kb_at_most() {
        let files = std::fs::read_dir("page").unwrap();
        let names = files.map(|one| one.unwrap().file_name().into_string().unwrap());
        let served = names
            .filter(|name| !name.ends_with(".d.ts"))
            .map(|name| file(&name).expect(&name).body().len());
        assert!((10_000..=200_000).contains(&served.sum::<usize>()));
    }
}
