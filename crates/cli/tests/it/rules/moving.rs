//! The Rust client moves to another region and back, as those for Python and TypeScript do.

use std::time::Duration;

use atoll_api::http::{RawJson, Reason};
use atoll_client::{Client, Content, Moving, OnMove, ReadOptions, Settings, WriteOptions};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::support::played::{Store, manifest};

/// An address that leads to a server while `is_open` says so.
async fn gate(server: &str, is_open: watch::Receiver<bool>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, server) = (
        listener.local_addr().unwrap(),
        server.replace("http://", ""),
    );
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            let (mut far, mut is_open) =
                (TcpStream::connect(&server).await.unwrap(), is_open.clone());
            tokio::spawn(async move {
                tokio::select! {
                    biased;
                    _ = is_open.wait_for(|is_open| !is_open) => {}
                    _ = tokio::io::copy_bidirectional(&mut near, &mut far) => {}
                }
            });
        }
    });
    format!("http://{address}")
}

#[tokio::test]
async fn a_client_waits_for_its_session_or_goes_on_and_comes_back() {
    let store = Store::start(&manifest(&[("pages", "type: Register")])).await;
    let (opening, is_open) = watch::channel(true);
    let (eu, us) = (
        gate(&store.servers()["eu"], is_open).await,
        store.servers()["us"].clone(),
    );
    let return_after = Duration::from_millis(300);
    let client = |on_move| {
        let mut moving = Moving::default();
        (moving.on_move, moving.return_after) = (on_move, return_after);
        let settings = Settings {
            attempts: 1,
            retry_for: Duration::ZERO,
            ..Settings::default()
        };
        Client::of_regions(&[&[&eu], &[&us]], moving, settings).unwrap()
    };
    let (waits, goes_on) = (client(OnMove::Wait), client(OnMove::Continue));
    store.play("cut us").await;
    let (value, plain) = (RawJson::from_text("1").unwrap(), WriteOptions::default());
    for client in [&waits, &goes_on] {
        client.put_json("pages", "a", &value, &plain).await.unwrap();
    }
    let options = ReadOptions {
        timeout: Some(Duration::from_millis(50)),
        ..ReadOptions::default()
    };
    opening.send_replace(false);
    let refused = waits.get("pages", "a", &options).await.unwrap_err();
    assert_eq!(refused.reason(), Some(Reason::SessionNotReached));
    let read = goes_on.get("pages", "a", &options).await.unwrap();
    assert!(matches!(read.content, Content::Absent));
    goes_on
        .put_json("pages", "b", &value, &plain)
        .await
        .unwrap();
    opening.send_replace(true);
    tokio::time::sleep(return_after).await;
    for client in [&waits, &goes_on] {
        let read = client.get("pages", "a", &options).await.unwrap();
        assert!(matches!(read.content, Content::Value { .. }));
    }
    store.play("heal").await;
}
