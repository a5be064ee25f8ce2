//! Schemas of the overview, and of how a node is.

use super::reference as of;
use super::schema::{Shape, by_name, flag, integer, list, number, object, text};

pub(crate) fn all() -> Vec<Shape> {
    vec![
        (
            "Overview",
            vec![
                ("findings", list(&of("Finding"))),
                ("regions", list(&of("RegionOverview"))),
            ],
            vec![("pending", list(&of("PendingPod")))],
        ),
        (
            "PendingPod",
            vec![("pod", text()), ("region", text()), ("detail", text())],
            vec![],
        ),
        region(),
        finding(),
        (
            "Explained",
            vec![("name", text()), ("subject", text()), ("summary", text())],
            vec![],
        ),
        (
            "WritesStopped",
            vec![("reason", text()), ("detail", text())],
            vec![("seconds", number())],
        ),
        (
            "DiskStatus",
            vec![
                ("usedBytes", integer()),
                ("freeBytes", integer()),
                ("sizeBytes", integer()),
            ],
            vec![],
        ),
        (
            "LogStatus",
            vec![("bytes", integer()), ("entries", integer())],
            vec![("blockedBy", text())],
        ),
        (
            "LevelStatus",
            vec![
                ("now", integer()),
                ("waitingFor", list(&text())),
                ("rollbackWindow", text()),
            ],
            vec![("next", integer()), ("secondsLeft", number())],
        ),
        (
            "RegionSettings",
            vec![],
            vec![
                ("rollbackWindow", text()),
                ("changes", text()),
                ("maxAge", text()),
                ("catchUpRate", text()),
                ("browserOrigins", list(&text())),
                ("backup", of("BackupSettings")),
                (
                    "backupPolicy",
                    object(
                        vec![],
                        vec![
                            ("anyRegion", flag()),
                            ("encrypted", flag()),
                            ("schedule", text()),
                        ],
                    ),
                ),
            ],
        ),
        (
            "RetentionStatus",
            vec![
                ("changes", text()),
                ("maxAge", text()),
                ("catchUpRate", text()),
            ],
            vec![],
        ),
        (
            "Recent",
            vec![("telemetryDropped", integer())],
            vec![("conflicts", by_name(&of("ConflictRate")))],
        ),
        (
            "ConflictRate",
            vec![("perSecond", number()), ("usualPerSecond", number())],
            vec![],
        ),
    ]
}

fn region() -> Shape {
    let required = vec![
        ("region", text()),
        ("server", text()),
        ("links", list(&of("LinkStatus"))),
        ("nodes", list(&of("NodeStatus"))),
    ];
    let optional = vec![
        ("status", of("Status")),
        ("changing", of("NodesChanging")),
        ("others", list(&of("Status"))),
        ("error", text()),
        ("fault", text()),
    ];
    ("RegionOverview", required, optional)
}

fn finding() -> Shape {
    let required = vec![("name", text()), ("subject", text()), ("summary", text())];
    let optional = vec![
        ("seconds", number()),
        ("evidence", list(&text())),
        ("explains", list(&of("Explained"))),
        ("remedies", list(&text())),
    ];
    ("Finding", required, optional)
}
