//! `POST /v1/inspect/diff`: compares two texts by line, and the changed lines by word.
//!
//! Time and memory are bounded: beyond the limits, a whole passage counts as changed.

use std::time::{Duration, Instant};

use axum::extract::Request;
use http::StatusCode;
use similar::Algorithm;

use atoll_api::http::{TextDiff, TextPair, VALUE_BYTES_MAX};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::{body, json};

use crate::head::Head;
use crate::{Answer, V1, query, reply};

const BODY_BYTES_MAX: usize = 4 * VALUE_BYTES_MAX;
const TIMEOUT: Duration = Duration::from_millis(500);
const TOKENS_MAX: usize = 100_000;

pub(crate) async fn post(http: V1, request: Request) -> Answer {
    let (parts, body) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    query::none(&parts.uri)?;
    http.data().check_sees_state()?;
    head.media.json_only()?;
    let body = body::read_json(&http, &head.media, body, BODY_BYTES_MAX, JSON_DEPTH_MAX).await?;
    let texts: TextPair = json::shape(&body)?;
    let mut diff = TextDiff::default();
    diff.passages = http
        .data()
        .run(move |_| Ok(compare(texts, Some(Instant::now() + TIMEOUT))))
        .await?;
    reply::json(StatusCode::OK, &diff)
}

fn compare(texts: TextPair, deadline: Option<Instant>) -> Vec<TextPair> {
    let lines = split(texts, |last, _| last == '\n', deadline);
    coalesce(
        lines
            .into_iter()
            .flat_map(|passage| split(passage, is_word_boundary, deadline)),
    )
}

fn split(
    whole: TextPair,
    is_boundary: fn(char, char) -> bool,
    deadline: Option<Instant>,
) -> Vec<TextPair> {
    if !is_changed(&whole) || deadline.is_some_and(|at| Instant::now() > at) {
        return vec![whole];
    }
    let (old, new) = (
        tokens(&whole.before, is_boundary),
        tokens(&whole.after, is_boundary),
    );
    let steps = similar::capture_diff_slices_deadline(Algorithm::Myers, &old, &new, deadline);
    let (mut old, mut new) = (old.into_iter(), new.into_iter());
    coalesce(steps.iter().map(|step| TextPair {
        before: old.by_ref().take(step.old_range().len()).collect(),
        after: new.by_ref().take(step.new_range().len()).collect(),
    }))
}

/// The text beyond [`TOKENS_MAX`] is one token.
fn tokens(text: &str, is_boundary: fn(char, char) -> bool) -> Vec<&str> {
    let (mut tokens, mut start) = (Vec::new(), 0);
    for (last, (at, next)) in text.chars().zip(text.char_indices().skip(1)) {
        if tokens.len() < TOKENS_MAX && is_boundary(last, next) {
            tokens.push(&text[start..at]);
            start = at;
        }
    }
    if start < text.len() {
        tokens.push(&text[start..]);
    }
    tokens
}

/// Chinese and Japanese have no spaces, so each of their characters counts as a word.
fn is_word_boundary(last: char, next: char) -> bool {
    let is_single = |one: char| matches!(one, '\u{3040}'..='\u{9fff}');
    let class = |one: char| (one.is_whitespace(), one.is_ascii_punctuation());
    is_single(last) || is_single(next) || class(last) != class(next)
}

/// Joins neighbours of the same kind. A space between two changes joins them too, so that a replaced phrase reads as one.
fn coalesce(passages: impl Iterator<Item = TextPair>) -> Vec<TextPair> {
    let (mut passages, mut joined) = (passages.peekable(), Vec::<TextPair>::new());
    let mut was_changed = false;
    while let Some(one) = passages.next() {
        let changes = is_changed(&one)
            || (was_changed && one.after == " " && passages.peek().is_some_and(is_changed));
        if let Some(last) = joined.last_mut().filter(|_| changes == was_changed) {
            last.before.push_str(&one.before);
            last.after.push_str(&one.after);
        } else {
            joined.push(one);
        }
        was_changed = changes;
    }
    joined
}

fn is_changed(passage: &TextPair) -> bool {
    passage.before != passage.after
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passages(before: &str, after: &str, deadline: Option<Instant>) -> Vec<TextPair> {
        let (before, after) = (before.to_owned(), after.to_owned());
        compare(TextPair { before, after }, deadline)
    }

    #[test]
    fn changes_are_whole_words_or_phrases() {
        let all = passages(
            "Grüße from the old town.\n今日は晴れ",
            "Größe from a new town.\n明日は晴れ",
            None,
        );
        let changes = all
            .into_iter()
            .filter(is_changed)
            .map(|one| format!("{}>{}", one.before, one.after));
        assert_eq!(
            Vec::from_iter(changes),
            ["Grüße>Größe", "the old>a new", "今>明"]
        );
    }

    #[test]
    fn the_passages_contain_both_texts_exactly_also_after_the_deadline() {
        let parts = ["", "a", " ", "\r\n", "🍵 日"];
        let texts = Vec::from_iter(
            (0..125_usize).map(|n| [parts[n % 5], parts[n / 5 % 5], parts[n / 25]].concat()),
        );
        for deadline in [None, Some(Instant::now())] {
            for before in &texts {
                for after in &texts {
                    let all = passages(before, after, deadline).into_iter();
                    let (old, new): (String, String) =
                        all.map(|one| (one.before, one.after)).unzip();
                    assert_eq!((&old, &new), (before, after));
                }
            }
        }
    }
}
