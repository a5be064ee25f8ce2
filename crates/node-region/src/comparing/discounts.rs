//! Copies a counter's discount records from a correct node, before the counter is repaired.

use bytes::Bytes;
use futures_util::StreamExt as _;

use atoll_core::{RegionName, ReplicaId};
use atoll_store::Upkeep;
use atoll_store::compare::{self, Records, Repair};

use super::Comparing;
use crate::state_rpc::comparing::{Answer, Range};

impl Comparing {
    /// Gives all nodes of this region the discounts that the repair of a slot needs, one page at a time.
    pub(super) async fn stage_discounts(
        &self,
        of: &Bytes,
        sources: &[(String, ReplicaId)],
    ) -> Result<(), String> {
        let mut problem = String::new();
        for source in sources {
            match self.stage_from(of, source).await {
                Ok(()) => return Ok(()),
                Err(why) => problem = why,
            }
        }
        Err(problem)
    }

    async fn stage_from(&self, of: &Bytes, source: &(String, ReplicaId)) -> Result<(), String> {
        let mut range = Range {
            from: Bytes::new(),
            to: compare::END,
        };
        while range.from < range.to {
            let page: Records = self.fetch_discounts(of.clone(), &range, source).await?;
            // The page omits what the source's resets have covered.
            self.reach_vector(page.vector.clone()).await?;
            range.from.clone_from(&page.to);
            let staging = Repair {
                discounts: Some(Box::new(page)),
                ..Repair::default()
            };
            self.raft.step(Upkeep::Repair(staging)).await?;
        }
        Ok(())
    }

    async fn fetch_discounts(
        &self,
        of: Bytes,
        range: &Range,
        source: &(String, ReplicaId),
    ) -> Result<Records, String> {
        let (node, replica): (&String, ReplicaId) = (&source.0, source.1);
        if replica == self.raft.replica() && *node == self.raft.me.name {
            let from: Bytes = range.from.clone();
            let (page, _) = self
                .timed(move |read| Records::read_discounts(read, &of, from))
                .await?;
            return Ok(page);
        }
        let region: Option<RegionName> = self.raft.catalog().regions.name(replica).cloned();
        let answers = self.ask_all(&Vec::from_iter(&region), range, of);
        let answers: Vec<Answer> = answers.collect().await;
        answers
            .into_iter()
            .find(|answer| answer.node == *node && answer.replica == replica.0)
            .map(|answer| answer.records)
            .ok_or_else(|| format!("node {node} is unreachable, or its records are corrupt"))
    }
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;

    use atoll_core::Slot;
    use atoll_core::counter::{Discount, Fraction, Position};
    use atoll_store::copy;
    use atoll_store::engine::{Batch, Direction, Family};
    use atoll_store::records::{slot, slot_key};

    use super::*;
    use crate::fixture::{Fixture, ME, PEER};
    use crate::state_rpc::comparing::Question;

    #[tokio::test]
    async fn all_pages_are_staged_from_the_first_source_that_responds() {
        let eu = Fixture::new().await;
        let comparing = Comparing::new(&eu.host, &eu.raft, &eu.board, &eu.members, &eu.rollback);
        let of = Bytes::from(slot_key::key_prefix(
            &"c".parse().unwrap(),
            &"k".parse().unwrap(),
        ));
        let (mut held, mut batch) = (Slot::default(), Batch::new());
        for index in 1..=2100_u32 {
            let position = Position { seq: 1, index };
            held.counter.add(ME, position, 1);
            held.counter.discount(Discount {
                replica: ME,
                position,
                delta: 1,
                fraction: Fraction::ZERO,
            });
        }
        batch.put(Family::State, &of, &slot::encode_checked(&held));
        eu.raft.engine.commit(&batch).unwrap();

        let sources: [(String, ReplicaId); 2] =
            [("us-0".to_owned(), PEER), (eu.raft.me.name.clone(), ME)];
        let failed = Box::pin(comparing.stage_discounts(&of, &sources[..1])).await;
        assert!(failed.unwrap_err().contains("us-0 is unreachable"));
        Box::pin(comparing.stage_discounts(&of, &sources))
            .await
            .unwrap();
        let mut staged: usize = 0;
        eu.raft
            .engine
            .scan_prefix(Family::Meta, b"once/s/", Direction::Forward, &mut |_, _| {
                staged += 1;
                ControlFlow::Continue(())
            })
            .unwrap();
        assert_eq!(staged, 2100);

        // Another leader gets the same records in two pages.
        let mut question = Question {
            discounts_of: of,
            ..Question::default()
        };
        for is_last in [false, true] {
            let sealed: Bytes = comparing.answer(question.clone()).await.unwrap();
            let answer: Answer = copy::unseal(&sealed).unwrap();
            assert_eq!(answer.records.to == compare::END, is_last);
            question.range.from = answer.records.to;
        }
    }
}
