//! Keys come from an application's users; the command line shows them as text.

use crate::support::played::{Store, manifest};

#[tokio::test]
async fn no_control_character_of_a_key_reaches_the_terminal() {
    let notes = "type: Register, conflicts: {policy: KeepSiblings}";
    let store = Store::start(&manifest(&[("notes", notes)])).await;
    let key = "notes/keys/ann%1B%5B31m%0D%0Anext%C2%9B%E2%80%AE";
    let script = format!("cut ap\neu PUT {key} 1\nap PUT {key} 2\nheal");
    store.play(&script).await;
    let row = store.rows("notes").await[0]["id"].clone();
    let show = format!("conflicts show {}", row.as_str().unwrap());
    for command in ["list notes --values", "changes", "conflicts list", &show] {
        let shown = store.atoll(command);
        let is_raw = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
        assert!(shown.contains(r"ann\u{1b}[31m"), "{command}: {shown:?}");
        assert!(
            !shown.contains(is_raw) && !shown.contains("\nnext"),
            "{command}: {shown:?}"
        );
    }
}
