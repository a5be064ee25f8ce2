//! A state that is sent to a node brings its level along, without any command in that node's log.

use std::sync::Arc;

use atoll_core::{Level, Timestamp};
use atoll_store::transfer::{Installer, Sender};
use atoll_store::{Command, Region};
use bytes::Bytes;

use super::support::Store;

#[test]
fn a_directory_has_the_format_of_a_state_before_it_has_any_of_its_keys() {
    let (from, to) = (Store::of_the_first_release(), Store::of_the_first_release());
    let mut region = Region::open(from.engine("eu")).unwrap().unwrap();
    let target = to.engine("eu");
    for (level, format) in [(Level::FIRST, "format 1"), (Level::SECOND, "format 2")] {
        let now = Timestamp::default();
        region
            .apply(&[Command::Level { now, level }], Bytes::new())
            .unwrap();
        let mut sender = Sender::new(region.engine().checkpoint().unwrap()).unwrap();
        let mut installer = Installer::begin(Arc::clone(&target)).unwrap();
        while let Some(chunk) = sender.chunk(installer.next()).unwrap() {
            installer.push(&chunk).unwrap();
            assert_eq!(to.format("eu"), format);
        }
        installer.finish().unwrap();
        let installed = Region::open(Arc::clone(&target)).unwrap().unwrap();
        assert_eq!(installed.catalog().level, level);
    }
}
