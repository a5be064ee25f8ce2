//! Schemas of archives and restores.

use super::reference as of;
use super::schema::{Shape, by_name, choice, flag, integer, list, number, object, text, time};

pub(super) fn all() -> Vec<Shape> {
    let backup = object(vec![("name", text()), ("time", time())], vec![]);
    let gap = object(
        vec![("region", text()), ("from", time()), ("until", time())],
        vec![],
    );
    let counts =
        ["broughtBack", "reverted", "deleted", "kept", "refused"].map(|name| (name, integer()));
    let restored = object(
        [("collection", text()), ("examples", list(&text()))]
            .into_iter()
            .chain(counts)
            .collect(),
        vec![],
    );
    vec![
        (
            "BackupSettings",
            vec![("to", text()), ("region", text())],
            vec![("secret", text()), ("every", text()), ("keep", text())],
        ),
        (
            "BackupStatus",
            vec![("settings", of("BackupSettings"))],
            vec![
                ("from", time()),
                ("until", time()),
                ("last", text()),
                ("ageSeconds", number()),
                ("problem", text()),
            ],
        ),
        (
            "BackupList",
            vec![
                ("archive", text()),
                ("store", text()),
                ("encrypted", flag()),
                ("backups", list(&backup)),
            ],
            vec![
                ("from", time()),
                ("until", time()),
                ("partial", by_name(&list(&text()))),
                ("gaps", list(&gap)),
            ],
        ),
        (
            "RestoreRequest",
            vec![("name", text()), ("collections", list(&text()))],
            vec![
                ("archive", text()),
                ("at", time()),
                ("backup", text()),
                ("prefix", text()),
                ("mode", choice(&["Missing", "AsOf"])),
                ("keepAfter", time()),
                ("plan", flag()),
            ],
        ),
        (
            "Job",
            vec![
                ("name", text()),
                ("state", choice(&["Running", "Complete", "Failed"])),
                ("message", text()),
                ("objects", integer()),
                ("bytes", integer()),
            ],
            vec![("reason", text()), ("collections", list(&restored))],
        ),
        ("JobList", vec![("jobs", list(&of("Job")))], vec![]),
    ]
}
