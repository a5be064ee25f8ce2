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
async fn links_share_one_turn_between_large_writes_for_as_long_as_they_waited() {
    let node = small_leader().await;
    let memory = &node.host.memory;
    for waited in [HELD_MAX / 4, HELD_MAX * 2] {
        let (mut first, mut second) = (SendingTurn::default(), SendingTurn::default());
        let write = memory.reserve_replicated(135 * MIB).await;
        assert!(!may_load_unknown(&mut first, &node));
        assert!(!may_load_unknown(&mut second, &node));
        let mut next_write = Box::pin(memory.reserve_replicated(135 * MIB));
        assert!(next_write.as_mut().now_or_never().is_none());
        tokio::time::advance(waited).await;
        drop(write);

        first.changed().await;
        assert!(second.changed().now_or_never().is_some());
        for _ in 0..2 {
            assert!(may_load_unknown(&mut first, &node));
            assert!(may_load_unknown(&mut second, &node));
            first.release();
            second.release();
            assert!(next_write.as_mut().now_or_never().is_none());
        }
        assert!(!SendingTurn::default().take(&node, 1, true, || false));

        tokio::time::advance(waited.min(HELD_MAX)).await;
        first.release();
        let _write = next_write.now_or_never().unwrap();
        assert!(!may_load_unknown(&mut second, &node));
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_huge_entry_stays_in_the_queue_once_memory_is_free() {
    let node = small_leader().await;
    let memory = &node.host.memory;
    for is_huge in [false, true] {
        let mut link = SendingTurn::default();
        let mut write = memory.reserve_replicated(135 * MIB).await;
        assert!(!link.take(&node, 1, is_huge, || false));
        write.recharge(20 * MIB);
        assert!(may_load_unknown(&mut link, &node));
        assert_eq!(matches!(link, SendingTurn::Requested { .. }), is_huge);
        drop(write);
        assert!(link.take(&node, 1, is_huge, || false));
        link.release();
        assert_eq!(memory.reserved_bytes(Pool::Apply), 0);
    }
}
