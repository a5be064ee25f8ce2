//! A Counter with `min: 0` is never negative, and counts each adjustment once.

use super::super::world::{Checked, ensure};
use super::{Action, KeyHistory};

pub(super) fn check(key: &KeyHistory<'_>) -> Checked {
    for read in key.all() {
        let Action::ReadStock(value) = read.action else {
            continue;
        };
        ensure(value >= 0, "never-below-zero", || {
            format!("{}: {read}", key.name)
        })?;
        let (mut least, mut most) = (0, 0);
        for write in key.all() {
            let Action::AdjustStock(amount) = write.action else {
                continue;
            };
            if key.precedes(write, read) {
                (least, most) = (least + amount, most + amount);
            } else if key.may_precede(write, read) {
                (least, most) = (least + amount.min(0), most + amount.max(0));
            }
        }
        ensure((least..=most).contains(&value), "stock-adds-up", || {
            format!(
                "{}: {read}, but the adjustments allow {least} to {most}",
                key.name
            )
        })?;
    }
    Ok(())
}
