//! What clients ask: few keys and few values, so that they meet.

use serde_json::json;

use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::{Value, VersionVector};

use super::{ACCOUNTS, PAGES, PEOPLE};
use crate::Violation;
use crate::dice::Dice;

pub(super) const KEYS: [&str; 3] = ["a-1", "a-2", "r1-1"];

pub(super) fn draw(dice: &mut Dice, context: &VersionVector) -> Result<Vec<Intent>, Violation> {
    let collection = *dice.pick(&[PEOPLE, ACCOUNTS, PAGES]);
    let context = dice.one_in(8).then(|| context.clone());
    let mut intents = Vec::new();
    for _ in 0..*dice.pick(&[1, 1, 1, 2, 3]) {
        let name = collection.parse().map_err(Violation::broken)?;
        let key = dice.pick(&KEYS).parse().map_err(Violation::broken)?;
        let action = if collection == PAGES {
            Action::Put(Value::json(dice.draw().to_string()))
        } else {
            action(dice)
        };
        intents.push(Intent {
            precondition: dice.one_in(10).then_some(Precondition::Absent),
            context: context.clone(),
            ..Intent::new(name, key, action)
        });
    }
    Ok(intents)
}

fn action(dice: &mut Dice) -> Action {
    let body = match dice.below(8) {
        0 => json!({"contact": *dice.pick(&[json!(null), json!("none"), json!({"email": null})])}),
        1 => json!({"contact": {"phone": dice.below(3)}}),
        2 | 3 => json!({"boss": dice.pick(&KEYS)}),
        _ => json!({"contact": {"email": dice.pick(&["r0", "r1", "x"])}}),
    };
    match dice.below(12) {
        0 | 1 => Action::Delete,
        2 => Action::Ops(r#"{"restore":true}"#.into()),
        3 => Action::Ops(r#"{"purge":true}"#.into()),
        4..=6 => Action::Put(Value::json(body.to_string())),
        _ => Action::Patch(body.to_string().into()),
    }
}
