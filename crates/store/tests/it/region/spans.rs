//! Digests of many chunks, which anti-entropy exchanges between regions.

use atoll_core::{Policy, UpdateDelete};
use atoll_store::compare::{END, Span};
use atoll_store::engine::{Batch, Family};
use atoll_store::records::slot_key;
use bytes::Bytes;

use super::commands::{all_types, configure, intent, key, name, put};
use super::regions::Regions;

fn span(regions: &Regions, place: usize, from: &Bytes, to: &Bytes, chunks_max: usize) -> Span {
    Span::read(&**regions.seats[place].engine(), from, to, chunks_max).unwrap()
}

#[test]
fn a_span_covers_every_slot_wherever_its_chunks_end() {
    let mut regions = Regions::announced(2);
    regions.apply(
        0,
        configure(all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins)),
    );
    let large = format!("\"{}\"", "x".repeat(100_000));
    for number in 0..10_u64 {
        regions
            .write(
                0,
                10 + number,
                &[intent("r", &number.to_string(), put(&large))],
            )
            .unwrap();
    }
    regions.settle();
    let (start, end) = (Bytes::new(), END);
    let whole = span(&regions, 0, &start, &end, 64);
    assert_eq!(whole.bounds.to, end);
    assert_ne!(span(&regions, 0, &start, &end, 2).bounds.to, end);

    let second: Bytes = slot_key::key_prefix(&name("r"), &key("1")).into();
    let head = span(&regions, 1, &start, &second, 64).digest.unwrap();
    let tail = span(&regions, 1, &second, &end, 64).digest.unwrap();
    assert_eq!(whole.digest, Some(head ^ tail));

    regions.write(0, 30, &[intent("r", "9", put("1"))]).unwrap();
    assert_ne!(span(&regions, 0, &start, &end, 64).digest, whole.digest);

    let mut batch = Batch::default();
    batch.put(Family::State, &second, b"corrupt");
    regions.seats[0].engine().commit(&batch).unwrap();
    assert_eq!(span(&regions, 0, &start, &end, 64).digest, None);
}
