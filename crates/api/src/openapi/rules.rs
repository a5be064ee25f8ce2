//! Schemas of what the rules of collections add.

use serde_json::Value;

use super::reference as of;
use super::schema::{Shape, choice, flag, integer, list, object, text};
use super::schemas::data_type;

pub(super) fn all() -> [Shape; 4] {
    let constraint = object(
        vec![
            ("field", text()),
            ("kind", choice(&["unique", "reference"])),
            ("exact", flag()),
            ("broken", integer()),
        ],
        vec![],
    );
    let previewed = object(
        vec![("key", text())],
        vec![
            ("before", of("KeyItem")),
            ("after", of("KeyItem")),
            ("failure", text()),
        ],
    );
    [
        definition(),
        (
            "RulesStatus",
            vec![("definition", of("CollectionDefinition"))],
            vec![
                ("homes", list(&text())),
                ("pending", text()),
                ("constraints", list(&constraint)),
            ],
        ),
        (
            "PreviewRequest",
            vec![("conflicts", of("Conflicts"))],
            vec![("start", text())],
        ),
        (
            "PreviewPage",
            vec![("items", list(&previewed))],
            vec![("next", text())],
        ),
    ]
}

pub(super) fn merge() -> Value {
    object(
        vec![("source", text())],
        vec![
            ("engine", choice(&["JavaScript"])),
            (
                "otherwise",
                choice(&["LastWriterWins", "OriginPriority", "KeepSiblings"]),
            ),
        ],
    )
}

fn definition() -> Shape {
    let home = object(
        vec![],
        vec![
            ("by", choice(&["Key", "Prefix", "Field"])),
            ("separator", text()),
            ("field", text()),
            ("regions", list(&text())),
        ],
    );
    let writes = object(
        vec![],
        vec![
            ("at", choice(&["Anywhere", "Home", "Majority"])),
            ("home", home),
            ("whenAway", choice(&["Refuse", "WriteHere"])),
        ],
    );
    let field = object(
        vec![("path", text())],
        vec![
            ("unique", flag()),
            ("references", text()),
            ("enforce", flag()),
            ("type", choice(&["String", "Number", "Integer", "Boolean"])),
            ("required", flag()),
            ("each", flag()),
            ("then", text()),
        ],
    );
    let range = object(
        vec![("region", text()), ("from", integer()), ("to", integer())],
        vec![],
    );
    let ids = object(
        vec![],
        vec![
            ("type", choice(&["UUID", "Region", "Range"])),
            ("ranges", list(&range)),
        ],
    );
    let optional = vec![
        ("conflicts", of("Conflicts")),
        ("writes", writes),
        ("fields", list(&field)),
        ("deletes", choice(&["Hard", "Soft"])),
        ("ids", ids),
        ("expiresAfter", text()),
        ("deletionPolicy", choice(&["Retain", "Delete"])),
        ("deletedContent", choice(&["Remove", "Keep"])),
        ("min", integer()),
        ("databaseAdmins", choice(&["Writers", "Administrators"])),
    ];
    (
        "CollectionDefinition",
        vec![("name", text()), ("type", data_type())],
        optional,
    )
}
