//! Schemas of questions, their answers, and advice.

use super::reference as of;
use super::schema::{Shape, any, choice, flag, integer, list, object, text};

/// Inlined, because a named schema would rename the class in generated clients.
pub(super) fn skipped() -> serde_json::Value {
    object(
        vec![("key", text()), ("reason", text())],
        vec![("field", text())],
    )
}

pub(super) fn all() -> Vec<Shape> {
    let hot = list(&object(
        vec![("name", text()), ("conflicts", integer())],
        vec![],
    ));
    let remedy = object(
        vec![
            ("name", choice(&["Counter", "Set", "Document", "Home"])),
            ("prevents", integer()),
            ("exact", flag()),
            ("summary", text()),
            ("manifest", text()),
        ],
        vec![("field", text())],
    );
    let advice = vec![
        ("collection", text()),
        ("conflicts", integer()),
        ("keys", hot.clone()),
        ("prefixes", hot),
        ("remedies", list(&remedy)),
    ];
    let asked = vec![
        ("kind", text()),
        ("field", text()),
        ("since", text()),
        ("limit", integer()),
        ("places", list(&of("Place"))),
        ("take", text()),
        ("value", any()),
        ("delete", flag()),
        ("dryRun", flag()),
        ("validate", flag()),
    ];
    vec![
        (
            "Question",
            vec![("conflict", of("Conflict")), ("bothChanged", list(&text()))],
            vec![("tag", text()), ("suggestion", any())],
        ),
        ("SettleRequest", vec![("collection", text())], asked),
        (
            "Place",
            vec![("id", text()), ("tag", text())],
            vec![("key", text()), ("field", text())],
        ),
        (
            "Settled",
            vec![
                ("settled", integer()),
                ("places", list(&of("Place"))),
                ("skipped", list(&skipped())),
            ],
            vec![("next", text()), ("dot", text()), ("session", text())],
        ),
        (
            "Advice",
            vec![("collections", list(&object(advice, vec![])))],
            vec![("next", text())],
        ),
    ]
}
