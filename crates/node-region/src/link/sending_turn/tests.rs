#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use super::*;
use crate::fixture::Fixture;

const MIB: usize = 1 << 20;

async fn small_leader() -> Arc<LocalRegion> {
    let eu = Fixture::small().await;
    LocalRegion::new(eu.host, eu.raft).unwrap()
}

fn may_load_unknown(link: &mut SendingTurn, node: &LocalRegion) -> bool {
    link.take(node, 1, false, || false)
}

#[tokio::test(start_paused = true)]
async fn entries_of_unknown_size_wait_neither_for_clients_nor_for_other_links() {
    let node = small_leader().await;
    let memory = &node.host.memory;
    let _write = memory.charge(Pool::Apply, 20 * MIB);
    for client_bytes in [0, 100 * MIB] {
        let _clients = memory.charge(Pool::Clients, client_bytes);
        for link in &mut [SendingTurn::default(), SendingTurn::default()] {
            assert!(may_load_unknown(link, &node));
            assert_eq!(memory.reserved_bytes(Pool::Apply), 20 * MIB);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn links_share_one_pause_between_large_writes_despite_slow_clients() {
    let node = small_leader().await;
    let memory = &node.host.memory;
    let (mut first, mut second) = (SendingTurn::default(), SendingTurn::default());
    let write = memory.reserve_replicated(135 * MIB).await;
    let clients = memory.charge(Pool::Clients, 100 * MIB);
    assert!(!may_load_unknown(&mut first, &node));
    assert!(!may_load_unknown(&mut second, &node));
    let mut next_write = Box::pin(memory.reserve_replicated(135 * MIB));
    assert!(next_write.as_mut().now_or_never().is_none());
    drop(write);

    let began = Instant::now();
    first.changed().await;
    second.changed().await;
    assert!(began.elapsed() < 2 * POLL_INTERVAL);
    drop(clients);
    for link in [&mut first, &mut second] {
        assert!(may_load_unknown(link, &node));
        link.release();
        assert!(next_write.as_mut().now_or_never().is_none());
        assert_eq!(memory.reserved_bytes(Pool::Apply), 0);
    }

    tokio::time::advance(HELD_MAX).await;
    first.release();
    let _write = next_write.now_or_never().unwrap();
    assert!(!may_load_unknown(&mut second, &node));
}

#[tokio::test(start_paused = true)]
async fn a_link_overtakes_a_write_that_waits_for_votes() {
    let node = small_leader().await;
    let (memory, mut link) = (&node.host.memory, SendingTurn::default());
    let _write = memory.reserve(Pool::Apply, 135 * MIB).await;
    assert!(!may_load_unknown(&mut link, &node));
    let _votes = memory.awaiting_votes();
    tokio::time::timeout(HELD_MAX, link.changed())
        .await
        .unwrap();
    for _ in 0..2 {
        assert!(may_load_unknown(&mut link, &node));
        link.release();
    }
    tokio::time::advance(HELD_MAX).await;
    link.release();
    assert_eq!(memory.reserved_bytes(Pool::Apply), 135 * MIB);
}
