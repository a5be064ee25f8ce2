//! A text keeps its content through an editor's session, compaction, deletion and undeletion.

use serde_json::json;
use tokio::io::AsyncWriteExt;

use super::super::http::{Request, key_path};
use super::super::requests::text_update;
use super::super::runtime::sleep_ms;
use super::super::world::{Checked, World};
use super::expect_all;
use crate::Violation;

/// Yjs updates. Client 1 types `hello` into the text `t`, appends ` world`, and deletes `ell`.
pub(super) const TYPING: [&[u8]; 3] = [
    b"\x01\x01\x01\x00\x04\x01\x01t\x05hello\x00",
    b"\x01\x01\x01\x05\x84\x01\x04\x06 world\x00",
    b"\x00\x01\x01\x01\x01\x03",
];
/// Client 2 sets `k` to `{"a": [7, true]}` in the map `m`.
const MAP_ENTRY: &[u8] =
    b"\x01\x01\x02\x00\x28\x01\x01m\x01k\x01\x76\x01\x01a\x75\x02\x7d\x07\x78\x00";
/// Client 3 inserts `<p>hi</p>` into the XML fragment `x`.
const PARAGRAPH: &[u8] =
    b"\x01\x03\x03\x00\x07\x01\x01x\x03\x01p\x07\x00\x03\x00\x06\x04\x00\x03\x01\x02hi\x00";

pub(super) async fn run(world: &World) -> Checked {
    let path = key_path("pads", "page");
    let update = |bytes: &[u8]| text_update(&path, bytes.to_vec());
    expect_all(
        world,
        vec![
            (update(MAP_ENTRY), 200, ""),
            (update(PARAGRAPH), 200, ""),
            (update(b"\x01\x07"), 400, ""),
        ],
    )
    .await?;
    edit(world).await.map_err(Violation::broken)?;
    // The node saves a version after its last editor has left.
    sleep_ms(3000).await;
    let get = |query| Request::get(&format!("{path}?{query}"));
    let operation = |name: &str| Request::post(&format!("{path}/ops"), &json!({name: true}));
    let steps = vec![
        (get("text=t"), 200, "ho world"),
        (get("map=m"), 200, "[7,true]"),
        (get("xml=x"), 200, "<p>hi</p>"),
        (get("versions=true"), 200, "2026"),
        (Request::delete(&path), 200, ""),
        (get("text=t"), 404, ""),
        (operation("restore"), 200, ""),
        (get("text=t"), 200, "ho world"),
        (Request::delete(&path), 200, ""),
        (operation("purge").timeout_ms(11_000), 200, ""),
        (operation("restore"), 200, ""),
        (get("map=m"), 200, "{}"),
    ];
    expect_all(world, steps).await
}

/// Types over a WebSocket, as y-websocket does.
async fn edit(world: &World) -> std::io::Result<()> {
    let host = &world.pick(world.store.members()).name;
    let token = world.credential.borrow().clone().unwrap_or_default();
    let mut stream = world
        .client_network()
        .connect(&format!("{host}:7000"))
        .await?;
    let upgrade = format!(
        "GET /live/pads/page?token={token} HTTP/1.1\r\nhost: {host}\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
         sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
    );
    stream.write_all(upgrade.as_bytes()).await?;
    // Sync step 1 with an empty state vector, and then the updates.
    for (step, payload) in [(0, &[0_u8][..])]
        .into_iter()
        .chain(TYPING.map(|update| (2, update)))
    {
        sleep_ms(200).await;
        let length = payload.len().to_le_bytes()[0];
        let masked_binary_frame = [0x82, 0x80 | (length + 3), 0, 0, 0, 0];
        stream
            .write_all(&[&masked_binary_frame[..], &[0, step, length], payload].concat())
            .await?;
    }
    sleep_ms(200).await;
    Ok(())
}
