//! Tests of a whole outgoing link.

#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use futures_util::StreamExt as _;
use rand::distr::{Alphanumeric, SampleString as _};
use tokio::sync::mpsc;
use tokio::time::Instant;

use atoll_core::collection::Rules;
use atoll_core::intent::{Action, Intent};
use atoll_core::{CollectionSpec, DataType, Policy, UpdateDelete, Value, VersionVector};
use atoll_node_host::memory::Pool;
use atoll_replication::frame::{Encoder, Part, read_batch};
use atoll_replication::message::{Carries, Downstream, Hello, LINK_VERSION, Upstream};
use atoll_replication::mux::{Input, Receiver, Sender};
use atoll_store::engine::HUGE_VALUE_BYTES;
use atoll_store::{Command, Request};

use super::sending_turn::SendingTurn;
use super::serve::serve;
use crate::fixture::{Fixture, PEER};
use crate::node::LocalRegion;

const MIB: usize = 1 << 20;

/// The pulling end of a link.
struct Target {
    upstream: mpsc::Sender<Bytes>,
    downstream: BodyDataStream,
    sender: Box<Sender>,
    receiver: Box<Receiver<Downstream>>,
    deadline: Instant,
}

impl Target {
    fn connect(node: &Arc<LocalRegion>, vector: VersionVector, multiplexes: bool) -> Target {
        let hello = Upstream::Hello(Hello {
            version: u32::from(LINK_VERSION),
            store: node.raft.identity.store,
            region: "us".parse().unwrap(),
            replica: PEER,
            vector,
            carries: Carries::Everything,
            credit_bytes: 1 << 20,
            pruned: Vec::new(),
            stamps: Vec::new(),
            multiplexes,
        });
        let mut sender = Box::<Sender>::default();
        sender.push_control(Encoder::new().encode(&hello));
        let mut receiver = Box::<Receiver<Downstream>>::default();
        receiver.split_batches_above(MIB);
        let (upstream, mut chunks) = mpsc::channel::<Bytes>(8);
        let stream = futures_util::stream::poll_fn(move |cx| chunks.poll_recv(cx));
        let request = Body::from_stream(stream.map(Ok::<_, Infallible>));
        Target {
            upstream,
            downstream: serve(Arc::clone(node), request, None).into_data_stream(),
            sender,
            receiver,
            deadline: Instant::now() + Duration::from_secs(30),
        }
    }

    /// Reads no further than the next part of a large batch.
    async fn next_part(&mut self) -> Part {
        loop {
            while let Some(input) = self.receiver.next_input().unwrap() {
                match input {
                    Input::Part(part) => return part,
                    Input::Signal(signal) => self.sender.on_signal(signal, Duration::ZERO),
                    Input::Message(_) => {}
                }
            }
            while let Some(chunk) = self.sender.next_chunk(Duration::ZERO) {
                self.upstream.send(chunk).await.unwrap();
            }
            let next = tokio::time::timeout_at(self.deadline, self.downstream.next()).await;
            let chunk = next.expect("the batch stalled").expect("the link closed");
            self.receiver.push(&chunk.unwrap());
        }
    }
}

async fn region_with_collection() -> Fixture {
    let eu = Fixture::small_with_files().await;
    let collections = vec![CollectionSpec {
        name: "pages".parse().unwrap(),
        data_type: DataType::Register,
        policy: Policy::LastWriterWins,
        update_delete: UpdateDelete::UpdateWins,
        rules: Rules::default(),
    }];
    eu.commit(Command::Configure { collections }).await;
    eu
}

/// Writes random values to new keys in one entry, and returns its arrival index.
async fn write_entry(eu: &Fixture, values: u8, value_bytes: usize) -> u64 {
    let prefix: u64 = eu.raft.published.arrival();
    let put = |key: u8| {
        let text: String = Alphanumeric.sample_string(&mut rand::rng(), value_bytes);
        Intent::new(
            "pages".parse().unwrap(),
            format!("{prefix}-{key}").parse().unwrap(),
            Action::Put(Value::json(format!("\"{text}\""))),
        )
    };
    let requests = vec![Request::new((0..values).map(put).collect())];
    let now = eu.host.clock.timestamp();
    eu.commit(Command::Write { now, requests }).await;
    eu.raft.published.arrival()
}

#[tokio::test]
async fn a_huge_entry_waits_for_a_slow_target_on_disk_and_arrives_whole() {
    let eu = region_with_collection().await;
    let before: VersionVector = (*eu.raft.vector()).clone();
    let index: u64 = write_entry(&eu, 17, 1_000_000).await;
    let dot = eu.raft.published.large.at(index).unwrap().dot;
    let entry: Bytes = eu.raft.log.entry(dot).unwrap().unwrap().frame;
    assert!(entry.len() > HUGE_VALUE_BYTES);

    let node = LocalRegion::new(eu.host, eu.raft).unwrap();
    let memory = &node.host.memory;
    let others = memory.charge(Pool::Replication, memory.capacity(Pool::Replication) + 1);
    for multiplexes in [false, true] {
        let mut target = Target::connect(&node, before.clone(), multiplexes);
        let first: Part = target.next_part().await;
        assert!(first.remaining_bytes > 8 * MIB);
        // The runtime has one thread, so the link is at its first wait since encoding. An unreleased turn would expire after that.
        assert_eq!(memory.reserved_bytes(Pool::Apply), 0);
        assert!(memory.reserved_bytes(Pool::Replication) < others.bytes() + MIB);

        let mut frame: Vec<u8> = first.bytes.to_vec();
        while frame.len() < first.frame_bytes {
            frame.extend_from_slice(&target.next_part().await.bytes);
        }
        let batch = read_batch(Bytes::from(frame)).unwrap();
        assert!(batch.count == 1 && batch.entries == entry);
    }
}

#[tokio::test]
async fn after_a_restart_an_entry_of_unknown_size_is_charged_as_the_largest() {
    let eu = region_with_collection().await;
    let unknown: u64 = write_entry(&eu, 17, 1_000_000).await;
    // A starting node reads only the last 16 entries.
    for _ in 0..16 {
        write_entry(&eu, 1, 10).await;
    }
    let eu = eu.restart().await;
    let small: u64 = write_entry(&eu, 1, 10).await;

    let node = LocalRegion::new(eu.host, eu.raft).unwrap();
    assert_eq!(SendingTurn::Free.loading_bytes(&node, unknown), 96 * MIB);
    assert_eq!(SendingTurn::Free.loading_bytes(&node, small), 0);
    assert!(!SendingTurn::Free.has_lost_room(&node, unknown));
    let _write = node.host.memory.charge(Pool::Apply, 135 * MIB);
    assert!(SendingTurn::Free.has_lost_room(&node, unknown));
    assert!(!SendingTurn::Free.has_lost_room(&node, small));
}
