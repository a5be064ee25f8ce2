//! Schemas of members and the topology.

use serde_json::{Value, json};

use super::reference as of;
use super::schema::{Shape, choice, flag, integer, list, object, text};

pub(crate) fn all() -> Vec<Shape> {
    vec![
        removed(),
        (
            "TopologyDeclaration",
            vec![
                ("topology", topology()),
                ("regions", list(&of("TopologyRegion"))),
            ],
            vec![("revision", integer())],
        ),
        (
            "TopologyRegion",
            vec![("name", text())],
            vec![
                ("role", choice(&["Leader", "ReadOnly"])),
                ("endpoints", list(&text())),
            ],
        ),
        (
            "TopologyStatus",
            vec![
                ("revision", integer()),
                ("regions", list(&of("TopologyRegion"))),
                ("unheard", list(&text())),
            ],
            vec![("topology", topology())],
        ),
    ]
}

pub(crate) fn state() -> Value {
    choice(&["Joining", "Active", "Draining", "Retired"])
}

fn removed() -> Shape {
    let required = vec![
        ("region", text()),
        ("replica", text()),
        ("last", integer()),
        ("lost", integer()),
        ("unheard", list(&text())),
    ];
    let optional = vec![("lostIsExact", flag()), ("detail", text())];
    ("Removed", required, optional)
}

/// As in a GeoStore.
fn topology() -> Value {
    let link = object(vec![("from", text()), ("to", text())], vec![]);
    let kinds = choice(&["AllToAll", "Ring", "Star", "Custom"]);
    let mut topology = object(
        vec![("type", kinds)],
        vec![
            ("order", list(&text())),
            ("hub", text()),
            ("links", list(&link)),
            ("failoverAfter", text()),
        ],
    );
    topology["description"] = json!("The replication links between regions.");
    topology
}
