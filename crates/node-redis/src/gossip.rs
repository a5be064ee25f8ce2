//! The task that receives other nodes' ephemeral messages, and sends this node's periodic ones.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::channels::{census, wire};
use crate::notifications::setting;
use crate::{Redis, requeue};

const TICK: Duration = Duration::from_secs(1);

/// Never returns.
pub(crate) async fn run(redis: &Arc<Redis>) {
    let (data, channels) = (&redis.data, &redis.channels);
    let (mut feed, mut arrivals) = (data.ephemeral_feed(), data.arrivals());
    let (mut decoder, mut tick_at) = (wire::Decoder::new(data.memory()), Instant::now());
    loop {
        if Instant::now() >= tick_at {
            tick_at = Instant::now() + TICK;
            decoder.expire();
            channels.census().tick(data);
            redis.notifications.tick(data);
            requeue::tick(redis);
        }
        data.metrics().ephemeral("dropped", decoder.shed());
        channels.make_room(data).await;
        arrivals.mark_unchanged();
        let is_holding = channels.release(data);
        let messages = tokio::select! {
            biased;
            messages = feed.next() => messages,
            Ok(()) = arrivals.changed(), if is_holding => continue,
            () = channels.has_held.notified() => continue,
            () = tokio::time::sleep_until(tick_at) => continue,
        };
        for message in &messages {
            match &message.channel[..] {
                // A leader of version 0.3.0 relays regional messages to other regions.
                census::CHANNEL if message.origin == data.replica().0 => {
                    channels.census().receive(message.sender, &message.payload);
                }
                setting::CHANNEL => redis.notifications.receive(&message.payload),
                requeue::CHANNEL => requeue::receive(redis, &message.payload),
                _ => {
                    if let Some(delivery) = decoder.decode(message) {
                        channels.make_room(data).await;
                        channels.submit(data, message.sender, delivery);
                    } else {
                        data.metrics().ephemeral("dropped", decoder.shed());
                    }
                }
            }
        }
        // Lets subscribers empty their inboxes.
        tokio::task::yield_now().await;
    }
}
