//! The rules that apply enforces for the pool of an escrow counter, and for an expiry from before the minimum.

use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent};
use atoll_core::rights::{PoolStep, Share};
use atoll_core::{DataType, Level, Policy, UpdateDelete};
use atoll_store::{Command, Outcome, Request};

use super::commands::{at, configure, intent, ops, request, spec};
use super::engines::identity;
use super::recovery::read;
use super::regions::Regions;
use super::shown::shown;

const KEY: (&str, &str) = ("stock", "tea");

#[test]
fn only_a_quorum_sells_an_increment_that_two_regions_accepted() {
    let mut regions = three_regions(true);
    let names = |places: &[usize]| {
        Vec::from_iter(
            places
                .iter()
                .map(|place| identity(*place).region.to_string()),
        )
    };
    for (place, quorum) in [(0, names(&[0])), (1, names(&[1, 2]))] {
        let restock = Request {
            idempotency: "delivery".parse().ok(),
            ..add(9)
        };
        assert!(accepts(&mut regions, place, 10, restock));
        for action in [
            Share {
                with: identity(place).region,
                at_least: 9,
            }
            .action(),
            PoolStep::Reserve {
                among: names(&[place]),
            }
            .action(),
            PoolStep::Settle {
                up_to: 9,
                quorums: [quorum.clone(), quorum],
            }
            .action(),
        ] {
            assert!(accepts(&mut regions, place, 20, of(action)));
        }
    }
    assert!(!accepts(&mut regions, 0, 30, add(-1)));
    assert!(accepts(&mut regions, 1, 30, add(-9)));
    regions.settle();
    let late = PoolStep::Settle {
        up_to: 9,
        quorums: [names(&[0, 1]), names(&[0, 1])],
    };
    assert!(accepts(&mut regions, 0, 40, of(late.action())));
    assert!(!accepts(&mut regions, 0, 50, add(-1)));
    assert_eq!(read(&regions, KEY).unwrap(), "0");
}

#[test]
fn a_write_does_not_sweep_expired_stock_that_another_region_has_sold() {
    let mut regions = three_regions(false);
    let expiring = Intent {
        expiry: Some(Expiry::After(100)),
        ..add(9).intents.remove(0)
    };
    regions.write(1, 10, &[expiring]).unwrap();
    regions.settle();
    declare(&mut regions, true);
    let sale = Intent {
        expiry: Some(Expiry::Never),
        ..add(-7).intents.remove(0)
    };
    regions.write(1, 20, &[sale]).unwrap();
    assert!(!accepts(&mut regions, 0, 200, add(1)));
    regions.settle();
    assert!(accepts(&mut regions, 0, 210, add(1)));
    regions.settle();
    assert_eq!(read(&regions, KEY).unwrap(), "3");
}

#[test]
fn a_region_keeps_new_stock_while_another_is_unreachable() {
    for keeps_stock in [false, true] {
        let mut regions = three_regions(true);
        assert!(accepts(
            &mut regions,
            1,
            10,
            Request {
                keeps_stock,
                ..add(9)
            }
        ));
        assert_eq!(accepts(&mut regions, 1, 20, add(-9)), keeps_stock);
    }
}

#[test]
fn collecting_expired_stock_leaves_no_shares() {
    let mut regions = three_regions(false);
    let expiring = Intent {
        expiry: Some(Expiry::After(100)),
        ..add(9).intents.remove(0)
    };
    regions.write(0, 10, &[expiring]).unwrap();
    declare(&mut regions, true);
    assert!(accepts(&mut regions, 0, 20, add(30)));
    regions.rest(&[0, 1, 2]);
    super::large::expire(&mut regions, 0, 200);
    regions.rest(&[0, 1, 2]);
    assert!(shown(&**regions.seats[1].engine()).slots.is_empty());

    assert!(accepts(&mut regions, 0, 300, add(6)));
    regions.settle();
    for place in 0..3 {
        assert!(!accepts(&mut regions, place, 310, add(-3)));
        assert!(accepts(&mut regions, place, 310, add(-2)));
    }
    regions.rest(&[0, 1, 2]);
    assert_eq!(read(&regions, KEY).unwrap(), "0");
}

fn three_regions(has_minimum: bool) -> Regions {
    let mut regions = Regions::announced(3);
    regions.apply(
        0,
        Command::Level {
            now: at(5),
            level: Level::TENTH,
        },
    );
    regions.settle();
    declare(&mut regions, has_minimum);
    regions
}

fn declare(regions: &mut Regions, has_minimum: bool) {
    let mut stock = spec(
        KEY.0,
        DataType::Counter,
        Policy::LastWriterWins,
        UpdateDelete::UpdateWins,
    );
    stock.rules.has_minimum = has_minimum;
    for place in 0..3 {
        regions.apply(place, configure(vec![stock.clone()]));
    }
}

fn of(action: Action) -> Request {
    request(&[intent(KEY.0, KEY.1, action)])
}

fn add(amount: i64) -> Request {
    of(ops(&format!(r#"{{"increment":{amount}}}"#)))
}

fn accepts(regions: &mut Regions, place: usize, ms: u64, request: Request) -> bool {
    let write = Command::Write {
        now: at(ms),
        requests: vec![request],
    };
    matches!(&regions.apply(place, write).outcomes[..], [Outcome::Written(results)] if results[0].is_ok())
}
