//! Schemas of the overview, and of region settings.

use super::reference as of;
use super::schema::{Shape, flag, list, object, text};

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
        region(),
        (
            "RegionSettings",
            vec![],
            vec![
                ("rollbackWindow", text()),
                ("changes", text()),
                ("maxAge", text()),
                ("catchUpRate", text()),
                ("bandwidthLimit", text()),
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
