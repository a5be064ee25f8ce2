//! The multiplexer: compatibility, order, overtaking, throughput and the cost of gossip.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;

use atoll_core::{RegionName, ReplicaId, VersionVector};
use atoll_dice::Dice;
use atoll_replication::frame::Encoder;
use atoll_replication::hearing::Row;
use atoll_replication::message::{Batch, Carries, Downstream, Heartbeat, Upstream};
use atoll_replication::mux::{Input, Receiver, Sender, Signal};

fn batch(dice: &mut Dice, bytes: usize) -> Downstream {
    let noise = std::iter::repeat_with(|| dice.draw().to_le_bytes());
    Downstream::Batch(Batch {
        min_reader: 1,
        count: 1,
        entries: noise.flatten().take(bytes).collect(),
    })
}

fn heartbeat(source_ms: u64) -> Downstream {
    Downstream::Heartbeat(Heartbeat {
        source_ms,
        ..Heartbeat::default()
    })
}

fn is_batch(message: &Downstream) -> bool {
    matches!(message, Downstream::Batch(_))
}

fn push(sender: &mut Sender, message: &Downstream, now: Duration) {
    let frame = Encoder::new().encode(message);
    if is_batch(message) {
        sender.push_batch(frame, now);
    } else {
        sender.push_control(frame);
    }
}

fn switched() -> Sender {
    let mut sender = Sender::default();
    sender.switch();
    sender
}

#[test]
fn an_older_peer_receives_exactly_the_plain_frames() {
    let (mut sender, mut plain) = (Sender::default(), Vec::new());
    for message in [heartbeat(1), batch(&mut Dice::new(1), 50_000), heartbeat(2)] {
        push(&mut sender, &message, Duration::ZERO);
        plain.extend_from_slice(&Encoder::new().encode(&message));
    }
    let chunks = Vec::from_iter(std::iter::from_fn(|| sender.next_chunk(Duration::ZERO)));
    assert_eq!(chunks.concat(), plain);
}

#[test]
fn the_driver_runs_decompression_and_learns_the_plain_size() {
    let message = Downstream::Batch(Batch {
        min_reader: 1,
        count: 1,
        entries: vec![0_u8; 100_000].into(),
    });
    let (report, sizes) = std::sync::mpsc::sync_channel::<usize>(1);
    let mut receiver = Receiver::<Downstream>::default();
    receiver.decompress_with(move |bytes, decompress| {
        report.try_send(bytes).unwrap();
        decompress();
    });
    receiver.push(&Encoder::new().encode(&message));
    assert!(matches!(receiver.next_input(), Ok(Some(Input::Message(read))) if read == message));
    assert_eq!(sizes.try_recv(), Ok(100_000));
}

#[test]
fn the_record_format_is_stable() {
    let mut sender = switched();
    sender.on_signal(Signal::Mark, Duration::ZERO);
    sender.push_batch(vec![7; 5000].into(), Duration::ZERO);
    let chunk = sender.next_chunk(Duration::ZERO).unwrap();
    assert!(chunk.starts_with(b"AL\x01\x80\0\0\0\0\0\0\0\0\x04\0\0\x02\x14\x05\x07"));
    assert!(chunk.ends_with(b"\x07\x03\0\0"));
}

#[test]
fn unreadable_records_are_errors() {
    for record in [
        &b"\x09\0\0"[..],
        &b"\x01\x08\0not zstd"[..],
        &b"\x05\0\0"[..],
    ] {
        let mut receiver = Receiver::<Upstream>::default();
        receiver.push(&switched().next_chunk(Duration::ZERO).unwrap());
        receiver.push(record);
        assert_eq!(
            receiver.next_input(),
            Ok(Some(Input::Signal(Signal::Switch)))
        );
        assert!(receiver.next_input().is_err());
    }
}

#[test]
fn batches_and_control_messages_each_keep_their_order_across_the_switch() {
    for seed in 0..30 {
        let mut dice = Dice::new(seed);
        let (mut source, mut at_source) = (Sender::default(), Receiver::<Upstream>::default());
        let (mut target, mut at_target) = (Sender::default(), Receiver::<Downstream>::default());
        let (mut sent, mut received, mut now) = (Vec::new(), Vec::new(), Duration::ZERO);
        for step in 0..1000 {
            now += dice.ms(0, 6);
            if step == seed {
                source.switch();
            }
            if step < 60 {
                let message = match *dice.pick(&[0, 0, 100, 3000, 15_000]) {
                    0 => heartbeat(step),
                    bytes => batch(&mut dice, bytes),
                };
                push(&mut source, &message, now);
                sent.push(message);
            }
            for piece in source
                .next_chunk(now)
                .unwrap_or_default()
                .chunks(1 + dice.index(500))
            {
                at_target.push(piece);
                while let Some(input) = at_target.next_input().unwrap() {
                    match input {
                        Input::Message(message) => received.push(message),
                        Input::Part(_) => panic!("no parts were requested"),
                        Input::Signal(signal) => target.on_signal(signal, now),
                    }
                }
            }
            at_source.push(&target.next_chunk(now).unwrap_or_default());
            while let Some(Input::Signal(signal)) = at_source.next_input().unwrap() {
                source.on_signal(signal, now);
            }
        }
        sent.sort_by_key(is_batch);
        received.sort_by_key(is_batch);
        assert!(sent == received, "seed {seed}");
    }
}

#[test]
fn padding_has_the_requested_size_and_leaves_a_batch_intact() {
    let (mut source, mut at_source) = (switched(), Receiver::<Upstream>::default());
    let (mut target, mut at_target) = (switched(), Receiver::<Downstream>::default());
    let (message, now) = (batch(&mut Dice::new(1), 5000), Duration::ZERO);
    push(&mut source, &message, now);
    at_target.push(&source.next_chunk(now).unwrap());
    target.request_padding(8000);
    at_source.push(&target.next_chunk(now).unwrap());
    while let Some(Input::Signal(signal)) = at_source.next_input().unwrap() {
        source.on_signal(signal, now);
    }
    while let Some(chunk) = source.next_chunk(now) {
        at_target.push(&chunk);
    }
    assert_eq!(
        source.take_sent_batch_bytes(),
        8000 + Encoder::new().encode(&message).len()
    );
    let mut inputs = Vec::from_iter(std::iter::from_fn(|| at_target.next_input().unwrap()));
    inputs.retain(|input| !matches!(input, Input::Signal(Signal::Mark | Signal::Switch)));
    assert_eq!(
        inputs,
        [Input::Signal(Signal::PaddingEnd), Input::Message(message)]
    );
}

/// Sends 100 small batches after these round trips, checks that they arrive, and returns whether the last was compressed.
fn compresses(mut sender: Sender, round_trips_ms: &[u64], start_ms: u64, every_ms: u64) -> bool {
    for ms in round_trips_ms {
        sender.on_round_trip(Duration::from_millis(*ms), Duration::ZERO);
    }
    let mut receiver = Receiver::<Downstream>::default();
    let (message, mut last_bytes) = (batch(&mut Dice::new(1), 100), 0_usize);
    for step in 0..100_u64 {
        let now = Duration::from_millis(start_ms + step * every_ms);
        push(&mut sender, &message, now);
        push(&mut sender, &heartbeat(step), now);
        let chunk = sender.next_chunk(now).unwrap();
        last_bytes = chunk.len();
        receiver.push(&chunk);
        let mut inputs = Vec::from_iter(std::iter::from_fn(|| receiver.next_input().unwrap()));
        inputs.retain(|input| matches!(input, Input::Message(_)));
        assert_eq!(
            inputs,
            [message.clone(), heartbeat(step)].map(Input::Message)
        );
        assert!(!receiver.is_mid_batch());
    }
    last_bytes < 100
}

#[test]
fn only_a_busy_local_link_with_spare_bandwidth_skips_compression() {
    assert!(!compresses(switched(), &[1], 0, 5));
    assert!(!compresses(switched(), &[1, 30], 0, 5), "a busy peer");
    assert!(compresses(switched(), &[], 0, 5), "not measured");
    assert!(compresses(switched(), &[4], 0, 5), "distant");
    assert!(compresses(switched(), &[1], 0, 20), "quiet");
    assert!(compresses(switched(), &[1, 100], 0, 5), "congested");
    assert!(
        compresses(switched(), &[1], 59_700, 5),
        "the sample expires"
    );
    for (fragment_bytes, is_limited) in [(usize::MAX, false), (1_000_000, true)] {
        let mut sender = switched();
        sender.limit_fragments(fragment_bytes);
        assert_eq!(compresses(sender, &[1], 0, 5), is_limited);
    }
}

#[test]
fn control_frames_of_a_busy_local_link_leave_a_partly_sent_batch_intact() {
    let (mut sender, mut receiver) = (switched(), Receiver::<Downstream>::default());
    let (message, now) = (batch(&mut Dice::new(1), 5000), Duration::ZERO);
    sender.on_round_trip(Duration::ZERO, now);
    let mut expected: Vec<Input<Downstream>> = Vec::new();
    for step in 0..40_u64 {
        if step == 20 {
            push(&mut sender, &message, now);
        }
        push(&mut sender, &heartbeat(step), now);
        expected.push(Input::Message(heartbeat(step)));
        receiver.push(&sender.next_chunk(now).unwrap());
    }
    // The batch has four fragments.
    expected.insert(24, Input::Message(message));
    let mut inputs = Vec::from_iter(std::iter::from_fn(|| receiver.next_input().unwrap()));
    inputs.retain(|input| matches!(input, Input::Message(_)));
    assert_eq!(inputs, expected);
}

/// Saturates a path with an unlimited buffer for a minute. The path's bytes per millisecond and round trip change after 5 s.
/// Returns the utilization in percent and the longest wait of a heartbeat in milliseconds, both for the last 20 s.
fn saturate(before: (u64, u64), after: (u64, u64)) -> (u64, u64) {
    let frame = Encoder::new().encode(&batch(&mut Dice::new(1), 300_000));
    let (mut sender, mut receiver) = (switched(), Receiver::<Downstream>::default());
    let (mut buffer, mut echoes) = (VecDeque::<(u64, Bytes)>::new(), VecDeque::<u64>::new());
    let (mut free_us, mut bytes, mut longest_ms) = (0_u64, 0, 0_u64);
    for ms in 0..60_000 {
        let (now, is_measured) = (Duration::from_millis(ms), ms >= 40_000);
        let (rate, round_trip_ms) = if ms < 5000 { before } else { after };
        if sender.batch_bytes() > 0 {
            sender.push_batch(frame.clone(), now);
        }
        if ms % 500 == 1 {
            push(&mut sender, &heartbeat(ms), now);
        }
        while let Some(chunk) = sender.next_chunk(now) {
            free_us = free_us.max(ms * 1000) + chunk.len() as u64 * 1000 / rate;
            buffer.push_back((free_us / 1000, chunk));
        }
        while let Some((_, chunk)) = buffer.pop_front_if(|(due_ms, _)| *due_ms <= ms) {
            bytes += chunk.len() as u64 * u64::from(is_measured);
            receiver.push(&chunk);
        }
        while let Some(input) = receiver.next_input().unwrap() {
            match input {
                Input::Signal(Signal::Mark) => echoes.push_back(ms + round_trip_ms),
                Input::Message(Downstream::Heartbeat(beat)) if is_measured => {
                    longest_ms = longest_ms.max(ms - beat.source_ms);
                }
                Input::Signal(_) | Input::Message(_) | Input::Part(_) => {}
            }
        }
        while echoes.pop_front_if(|due_ms| *due_ms <= ms).is_some() {
            sender.on_signal(Signal::Echo, now);
        }
    }
    (bytes * 100 / (after.0 * 20_000), longest_ms)
}

#[test]
fn a_backlog_fills_the_path_and_heartbeats_overtake_it() {
    for (before, after, wait_max_ms) in [
        ((4, 150), (4, 150), 2000),
        ((125, 150), (4, 150), 2000),
        ((4, 150), (1250, 150), 1500),
        ((125, 1), (125, 1000), 2000),
        ((1250, 1), (1250, 260), 1500),
    ] {
        let (percent, wait_ms) = saturate(before, after);
        assert!(
            percent >= 95 && (1..=wait_max_ms).contains(&wait_ms),
            "{before:?} to {after:?}: {percent}%, {wait_ms} ms"
        );
    }
}

#[test]
fn an_idle_heartbeat_of_sixteen_regions_takes_at_most_64_bytes() {
    let mut dice = Dice::new(1);
    let regions: Vec<(ReplicaId, RegionName)> = (0..16)
        .map(|number| {
            (
                ReplicaId(dice.draw()),
                format!("region-{number}").parse().unwrap(),
            )
        })
        .collect();
    let vector: VersionVector = regions
        .iter()
        .map(|(id, _)| (*id, dice.between(1, 1 << 30)))
        .collect();
    let row = |(_, region): &(ReplicaId, RegionName)| Row {
        region: region.clone(),
        beat: 1_800_000_000_000 + dice.below(750),
        hears: regions
            .iter()
            .map(|(_, name)| (name.clone(), Carries::OwnEntries))
            .collect(),
        silent: Vec::new(),
        offer: None,
    };
    let mut beat = Heartbeat {
        hearing: regions.iter().map(row).collect(),
        known: regions
            .iter()
            .map(|(id, _)| (*id, vector.clone()))
            .collect(),
        vector,
        regions,
        ..Heartbeat::default()
    };
    let (mut sender, mut sizes) = (switched(), Vec::new());
    for _ in 0..=100 {
        beat.source_ms += 500;
        for row in &mut beat.hearing {
            row.beat += dice.between(750, 755);
        }
        push(
            &mut sender,
            &Downstream::Heartbeat(beat.clone()),
            Duration::ZERO,
        );
        sizes.push(sender.next_chunk(Duration::ZERO).unwrap().len());
    }
    assert!(sizes[1..].iter().sum::<usize>() <= 64 * 100, "{sizes:?}");
}
