//! Tests of the budget's progress guarantees and of its division.

use futures_util::FutureExt as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

use super::*;

const MIB: usize = 1 << 20;

fn limited(mib: usize) -> MemoryBudget {
    MemoryBudget::new(Plan::new(None, Some(mib * MIB)))
}

#[test]
fn the_apply_pool_stops_growing_with_or_without_a_limit() {
    assert_eq!(limited(512).capacity(Pool::Apply), 64 * MIB);
    for limit_bytes in [None, Some(8192 * MIB)] {
        let plan = Plan::new(Some(8192 * MIB), limit_bytes);
        assert_eq!(plan.pool_bytes(Pool::Apply), 128 * MIB);
        assert!(plan.pool_bytes(Pool::Reads) > 512 * MIB);
    }
}

#[test]
fn pools_and_storage_fit_into_the_limit() {
    for mib in [128, 256, 512, 1024, 65_536] {
        let plan = *limited(mib).plan();
        let pools: usize = Pool::ALL.map(|pool| plan.pool_bytes(pool)).iter().sum();
        assert!(pools + plan.cache_bytes + plan.buffer_bytes <= (mib - 64) * MIB);
    }
}

#[tokio::test(start_paused = true)]
async fn large_requests_delay_neither_small_ones_nor_other_pools() {
    let budget = limited(512);
    let held = budget.admit_now(Pool::Clients, 200 * MIB).unwrap();
    let mut queued = Box::pin(budget.reserve(Pool::Clients, 8 * MIB));
    assert!(queued.as_mut().now_or_never().is_none());
    assert!(budget.admit_now(Pool::Clients, MIB).is_ok());
    assert!(
        budget
            .reserve(Pool::Apply, 4096 * MIB)
            .now_or_never()
            .is_some()
    );
    let late = budget.admit(Pool::Clients, 8 * MIB).await;
    assert_eq!(late.unwrap_err(), MemoryError::Busy);
    assert_eq!(budget.rejections(Pool::Clients), 1);
    drop(held);
    assert_eq!(queued.await.bytes(), 8 * MIB);
    assert_eq!(budget.reserved_bytes(Pool::Clients), 0);
}

#[test]
fn a_failed_resize_changes_nothing_and_shrinking_frees_memory() {
    let budget = limited(512);
    let mut first = budget.admit_now(Pool::Reads, 50 * MIB).unwrap();
    let mut second = budget.admit_now(Pool::Reads, MIB).unwrap();
    assert!(!second.try_resize(20 * MIB));
    assert_eq!(budget.reserved_bytes(Pool::Reads), 51 * MIB);
    assert!(first.try_resize(30 * MIB) && second.try_resize(20 * MIB));
    assert!(first.try_resize(0) && second.try_resize(200 * MIB));
}

#[test]
fn a_rejection_names_a_limit_that_suffices() {
    for bytes in [150 * MIB, 256 * MIB, 3000 * MIB] {
        let checked = limited(256).check(Pool::Requests, bytes);
        let Err(MemoryError::NodeTooSmall { needed_bytes, .. }) = checked else {
            panic!("{checked:?}");
        };
        assert_eq!(
            limited(needed_bytes / MIB).check(Pool::Requests, bytes),
            Ok(())
        );
        assert_eq!(MemoryBudget::default().check(Pool::Requests, bytes), Ok(()));
    }
}

#[test]
fn requests_that_exceed_different_pools_do_not_run_together() {
    let budget = limited(512);
    let write = budget.admit_now(Pool::Requests, 256 * MIB).unwrap();
    let read = || budget.admit_now(Pool::Reads, 256 * MIB).map(drop);
    assert_eq!(read(), Err(MemoryError::Busy));
    drop(write);
    assert_eq!(read(), Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_request_that_may_wait_does_not_overcommit_the_node() {
    let budget = limited(512);
    let write = budget.admit_now(Pool::Requests, 256 * MIB).unwrap();
    let read = budget.admit(Pool::Reads, 256 * MIB).await;
    assert_eq!(read.unwrap_err(), MemoryError::Busy);
    assert_eq!(budget.reserved_bytes(Pool::Reads), 0);
    drop(write);
    assert!(budget.admit(Pool::Reads, 256 * MIB).await.is_ok());
}

#[tokio::test]
async fn the_largest_upload_succeeds_beside_a_stalled_one() {
    let budget = limited(512);
    let upload = || budget.admit_now(Pool::Clients, 64 * MIB);
    let (_stalled, mut second) = (upload().unwrap(), upload().unwrap());
    assert_eq!(upload().unwrap_err(), MemoryError::Busy);
    assert!(second.try_resize(63 * MIB));
    let write = budget.admit_replacing(Pool::Requests, write_bytes(63 * MIB), Some(second));
    assert!(write.await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn interleaved_uploads_that_overfill_the_pool_do_not_block_each_other() {
    for (mib, served) in [(8, 17), (16, 8)] {
        let budget = limited(512);
        let mut uploads = Vec::from_iter((0..50).map(|_| budget.empty(Pool::Clients)));
        for arrived in 1..=mib {
            uploads.retain_mut(|upload| upload.resize_or_reject(arrived * MIB).is_ok());
        }
        assert_eq!(uploads.len(), served);
        for _upload in uploads {
            let write = budget.admit(Pool::Requests, write_bytes(mib * MIB)).await;
            assert_eq!(write.unwrap().bytes(), 8 * mib * MIB);
        }
    }
}

#[test]
fn clients_of_a_node_without_a_limit_can_buffer_512_mib() {
    let budget = MemoryBudget::default();
    let buffers = (0..100).map_while(|_| budget.admit_now(Pool::Clients, 16 * MIB).ok());
    let _held = Vec::from_iter(buffers);
    assert!((512..=576).contains(&(budget.reserved_bytes(Pool::Clients) / MIB)));
}

#[test]
fn a_charge_holds_back_only_large_requests_until_its_bytes_are_dropped() {
    let budget = limited(512);
    let charged = budget.charge(Pool::Replication, 400 * MIB);
    let slice = charged.attach(Bytes::from("frame")).slice(1..);
    assert!(budget.empty(Pool::Replication).try_resize(40 * MIB));
    assert!(budget.admit_now(Pool::Clients, MIB).is_ok());
    assert!(budget.admit_now(Pool::Clients, 8 * MIB).is_err());
    drop(slice);
    assert!(budget.admit_now(Pool::Clients, 8 * MIB).is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_larger_allowance_takes_turns_and_excludes_large_reads() {
    let budget = limited(512);
    assert_eq!(budget.first_allowance_bytes(), Some(48 * MIB));
    let read = budget.admit_now(Pool::Reads, 300 * MIB).unwrap();
    assert_eq!(
        budget.admit_to_apply(MIB, 10).await.unwrap().bytes(),
        36 * MIB
    );
    assert_eq!(
        budget.admit_to_apply(100 * MIB, 10).await.unwrap_err(),
        MemoryError::Busy
    );
    drop(read);

    let granted = budget.admit_to_apply(100 * MIB, 10).await.unwrap();
    assert_eq!(granted.bytes(), 228 * MIB);
    assert!(budget.admit_now(Pool::Reads, 300 * MIB).is_err());
    assert!(budget.admit_now(Pool::Reads, MIB).is_ok());
    assert!(budget.admit_to_apply(MIB, 10).now_or_never().is_none());
    drop(granted);
    assert_eq!(budget.reserved_bytes(Pool::Apply), 0);
}

#[tokio::test(start_paused = true)]
async fn a_lone_write_gets_its_allowance_unless_the_node_is_too_small() {
    let budget = limited(512);
    let _own = budget
        .admit_now(Pool::Requests, write_bytes(16 * MIB))
        .unwrap();
    assert!(budget.admit_to_apply(336 * MIB, 16 * MIB).await.is_ok());
    assert_eq!(
        budget
            .admit_to_apply(337 * MIB, 16 * MIB)
            .await
            .unwrap_err(),
        MemoryError::NodeTooSmall {
            limit_bytes: 512 * MIB,
            needed_bytes: 576 * MIB
        }
    );
}

#[tokio::test(start_paused = true)]
async fn a_follower_reserves_a_larger_allowance_once_its_reads_have_ended() {
    let budget = limited(512);
    assert_eq!(budget.enlarged_bytes(49 * MIB), None);
    assert_eq!(budget.enlarged_bytes(188 * MIB), Some(180 * MIB));
    let read = budget.admit_now(Pool::Reads, 300 * MIB).unwrap();
    let mut reserving = Box::pin(budget.reserve_committed(200 * MIB, 10));
    assert!(tokio::time::timeout(WAIT, &mut reserving).await.is_err());
    drop(read);
    assert!(budget.admit_now(Pool::Reads, 300 * MIB).is_err());
    let reserved = tokio::time::timeout(WAIT, reserving).await.unwrap();
    assert_eq!(budget.reserved_bytes(Pool::Apply), 200 * MIB);
    drop(reserved);
    assert_eq!(budget.reserved_bytes(Pool::Apply), 0);

    let _waits_for_apply = budget.charge(Pool::Replication, 300 * MIB);
    let reserving = budget.reserve_committed(200 * MIB, 10);
    assert!(tokio::time::timeout(5 * WAIT, reserving).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_committed_write_takes_the_memory_of_a_client_that_does_not_read() {
    let budget = limited(512);
    let (_client, server) = duplex(1);
    let mut server = budget.reclaimable(server);
    let response = budget.admit_now(Pool::Clients, 300 * MIB).unwrap();
    let sending = tokio::spawn(async move {
        let _response = response;
        server.write_all(b"response").await
    });
    drop(budget.reserve_committed(30 * MIB, 10).await);
    tokio::time::sleep(WAIT).await;
    assert!(!sending.is_finished());

    let _committed = budget.reserve_committed(200 * MIB, 10).await;
    assert_eq!(budget.reserved_bytes(Pool::Clients), 0);
    assert!(sending.await.unwrap().is_err());

    let (_next_client, server) = duplex(1);
    let mut server = budget.reclaimable(server);
    assert!(server.read_u8().now_or_never().is_none());
}

#[tokio::test(start_paused = true)]
async fn clients_stay_connected_if_the_memory_is_held_by_other_work() {
    for pool in [Pool::Requests, Pool::Reads, Pool::Replication] {
        let budget = limited(512);
        let (_client, server) = duplex(1);
        let mut server = budget.reclaimable(server);
        let _response = budget.charge(Pool::Clients, MIB);
        let _other_work = budget.charge(pool, 300 * MIB);
        drop(budget.reserve_committed(200 * MIB, 10).await);
        assert!(server.read_u8().now_or_never().is_none(), "{pool:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_keeps_the_memory_of_a_write_whose_proposer_gives_up() {
    let budget = limited(512);
    let granted = budget.admit_to_apply(100 * MIB, 10).await.unwrap();
    let later = budget.charge(Pool::Replication, 200 * MIB);
    let committed = budget.reserve_committed(228 * MIB, 10).now_or_never();
    assert!(committed.is_some());
    assert_eq!(budget.reserved_bytes(Pool::Apply), 228 * MIB);
    drop((granted, later));
    assert!(budget.admit_now(Pool::Reads, 300 * MIB).is_err());
    drop(committed);

    // The turn of a write that is still waiting has freed nothing.
    let _read = budget.admit_now(Pool::Reads, 300 * MIB).unwrap();
    let mut waiting = Box::pin(budget.admit_to_apply(100 * MIB, 10));
    assert!(waiting.as_mut().now_or_never().is_none());
    let committed = budget.reserve_committed(228 * MIB, 10).now_or_never();
    assert!(committed.is_none());
}

#[tokio::test(start_paused = true)]
async fn a_write_waits_until_each_backlog_fits_beside_it() {
    for backlog in Backlog::ALL {
        let budget = limited(512);
        let mut messages = budget.charge_backlog(backlog, 30 * MIB);
        assert!(
            budget
                .reserve_committed(306 * MIB, 10)
                .now_or_never()
                .is_some()
        );
        let granted = budget.admit_to_apply(336 * MIB, MIB).await;
        assert_eq!(granted.unwrap_err(), MemoryError::Busy);

        let mut reserving = Box::pin(budget.reserve_committed(336 * MIB, MIB));
        assert!(tokio::time::timeout(WAIT, &mut reserving).await.is_err());
        assert_eq!(budget.backlog_bytes_max(backlog), 2 * MIB);
        messages.recharge(2 * MIB);
        let committed = tokio::time::timeout(WAIT, reserving).await.unwrap();
        assert!(budget.is_over_limit(backlog, 1));
        drop(committed);
        assert_eq!(budget.backlog_bytes_max(backlog), 336 * MIB);
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_cannot_block_a_committed_write_indefinitely() {
    let budget = limited(512);
    let _messages = budget.charge_backlog(Backlog::Unread, 30 * MIB);
    let reserving = budget.reserve_committed(336 * MIB, 10);
    assert!(tokio::time::timeout(5 * WAIT, reserving).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn small_requests_get_only_their_part_of_a_pool_beside_the_largest_write() {
    let budget = limited(512);
    let admitted = || -> Vec<Reservation> {
        (0..200)
            .map_while(|_| budget.admit_now(Pool::Clients, MIB).ok())
            .collect()
    };
    assert_eq!(admitted().len(), 148);
    let _committed = budget.reserve_committed(336 * MIB, 10).await;
    assert_eq!(admitted().len(), 8);
}

#[tokio::test(start_paused = true)]
async fn only_one_script_starts_beside_the_largest_write() {
    let budget = limited(512);
    let committed = budget.reserve_committed(336 * MIB, 10).await;
    let job = || budget.reserve_beside_apply(Pool::Scripts, 6 * MIB);
    let (_first, mut second) = (job().now_or_never().unwrap(), Box::pin(job()));
    assert!(tokio::time::timeout(WAIT, &mut second).await.is_err());
    drop(committed);
    assert!(tokio::time::timeout(WAIT, second).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn entries_overtake_a_consensus_write_one_at_a_time() {
    let budget = limited(512);
    let _write = budget.admit_to_apply(50 * MIB, 0).await.unwrap();
    let _awaiting = budget.awaiting_votes();
    let first = budget.reserve_replicated(96 * MIB).await;
    let mut second = Box::pin(budget.reserve_replicated(96 * MIB));
    assert!(tokio::time::timeout(5 * WAIT, &mut second).await.is_err());
    drop(first);
    assert!(tokio::time::timeout(WAIT, second).await.is_ok());
}
