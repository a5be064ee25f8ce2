//! Reliable byte streams over links with latency, bandwidth and faults.
//!
//! Each direction between two regions is one FIFO queue that all connections share. A partition delays packets
//! instead of losing them, as TCP retransmission does.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use atoll_client::{Dial, Dialing, Duplex};
use atoll_node::surroundings::{Accept, Answer, Listen};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;

use super::plan::REGIONS;
use super::runtime::{lock, now_ms};
use crate::whole::power::Power;

const BACKLOG: usize = 1024;

/// The state of one direction between two regions.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Condition {
    #[default]
    Healthy,
    /// No packet arrives.
    Blackhole,
    /// A firewall resets the connections that were opened in this direction.
    Rejecting,
    Slow {
        bytes_per_ms: u64,
    },
    /// Other traffic keeps a queue of this length.
    Congested {
        queue_ms: u64,
    },
}

/// Source and target region.
type Route = (usize, usize);

#[derive(Default)]
pub(super) struct Network {
    links: Mutex<BTreeMap<Route, Link>>,
    listeners: Mutex<BTreeMap<String, mpsc::Sender<Socket>>>,
}

#[derive(Default)]
struct Link {
    condition: Condition,
    queue: VecDeque<Packet>,
    busy_until_us: u64,
}

struct Packet {
    due_ms: u64,
    opened_over: Route,
    sender: Arc<Mutex<Inbox>>,
    receiver: Arc<Mutex<Inbox>>,
    payload: Payload,
}

enum Payload {
    Connect(String, Socket),
    Accepted,
    Data(Vec<u8>),
    Close,
}

#[derive(Default)]
struct Inbox {
    bytes: VecDeque<u8>,
    is_accepted: bool,
    is_closed: bool,
    reader: Option<Waker>,
}

impl Network {
    pub(super) fn set(&self, route: Route, condition: Condition) {
        lock(&self.links).entry(route).or_default().condition = condition;
    }

    pub(super) fn heal(&self) {
        for link in lock(&self.links).values_mut() {
            (link.condition, link.busy_until_us) = (Condition::Healthy, 0);
            link.queue.iter_mut().for_each(|packet| packet.due_ms = 0);
        }
    }

    /// Delivers the packets that are due.
    pub(super) fn deliver(&self) {
        let (mut due, mut rejecting) = (Vec::new(), Vec::new());
        for (route, link) in &mut *lock(&self.links) {
            match link.condition {
                Condition::Blackhole => continue,
                Condition::Rejecting => rejecting.push(*route),
                Condition::Healthy | Condition::Slow { .. } | Condition::Congested { .. } => {}
            }
            while link
                .queue
                .front()
                .is_some_and(|packet| packet.due_ms <= now_ms())
            {
                due.extend(link.queue.pop_front());
            }
        }
        for Packet {
            opened_over,
            sender,
            receiver,
            payload,
            ..
        } in due
        {
            if rejecting.contains(&opened_over) {
                update(&sender, |inbox| inbox.is_closed = true);
                update(&receiver, |inbox| inbox.is_closed = true);
                continue;
            }
            match payload {
                Payload::Connect(authority, socket) => {
                    let listener = lock(&self.listeners).get(&authority).cloned();
                    if let Some(Ok(place)) = listener.map(mpsc::Sender::try_reserve_owned) {
                        socket.send(Payload::Accepted);
                        place.send(socket);
                    }
                }
                Payload::Accepted => update(&receiver, |inbox| inbox.is_accepted = true),
                Payload::Data(bytes) => update(&receiver, |inbox| inbox.bytes.extend(&bytes)),
                Payload::Close => update(&receiver, |inbox| inbox.is_closed = true),
            }
        }
    }
}

fn update(inbox: &Mutex<Inbox>, change: impl FnOnce(&mut Inbox)) {
    let mut inbox = lock(inbox);
    if !inbox.is_closed {
        change(&mut inbox);
    }
    if let Some(reader) = inbox.reader.take() {
        reader.wake();
    }
}

/// A process's access to the network.
#[derive(Clone)]
pub(super) struct Interface {
    pub(super) network: Arc<Network>,
    /// A host that is not named after a region is local to every region.
    pub(super) host: String,
    pub(super) power: Power,
}

impl Dial for Interface {
    fn dial(&self, authority: &str) -> Dialing {
        let region_of = |host: &str| REGIONS.iter().position(|name| host.starts_with(name));
        let to = region_of(authority).unwrap_or_default();
        let from = region_of(&self.host).unwrap_or(to);
        let inboxes = [Arc::default(), Arc::default()];
        let end = |side: usize, route| Socket {
            network: Arc::clone(&self.network),
            power: self.power.clone(),
            route,
            opened_over: (from, to),
            inbox: Arc::clone(&inboxes[side]),
            peer: Arc::clone(&inboxes[1 - side]),
        };
        let socket = end(0, (from, to));
        socket.send(Payload::Connect(authority.into(), end(1, (to, from))));
        Box::pin(async move {
            let accepted = std::future::poll_fn(|context| {
                let mut inbox = lock(&socket.inbox);
                inbox.reader = Some(context.waker().clone());
                match (inbox.is_accepted, inbox.is_closed) {
                    (true, _) => Poll::Ready(Ok(())),
                    (false, true) => Poll::Ready(Err(io::ErrorKind::ConnectionRefused)),
                    (false, false) => Poll::Pending,
                }
            });
            accepted.await?;
            Ok(Box::new(socket) as Box<dyn Duplex>)
        })
    }
}

impl Listen for Interface {
    fn listen(&self, address: SocketAddr) -> Answer<'_, io::Result<Box<dyn Accept>>> {
        let (sender, backlog) = mpsc::channel(BACKLOG);
        lock(&self.network.listeners).insert(format!("{}:{}", self.host, address.port()), sender);
        let listener = Listener {
            backlog: backlog.into(),
            power: self.power.clone(),
        };
        Box::pin(async { Ok(Box::new(listener) as Box<dyn Accept>) })
    }
}

struct Listener {
    backlog: tokio::sync::Mutex<mpsc::Receiver<Socket>>,
    power: Power,
}

impl Accept for Listener {
    fn accept(&self) -> Answer<'_, io::Result<Box<dyn Duplex>>> {
        Box::pin(async {
            let next = self.backlog.lock().await.recv().await;
            let mut socket = next.ok_or(io::ErrorKind::NotConnected)?;
            socket.power = self.power.clone();
            Ok(Box::new(socket) as Box<dyn Duplex>)
        })
    }
}

struct Socket {
    network: Arc<Network>,
    power: Power,
    route: Route,
    opened_over: Route,
    inbox: Arc<Mutex<Inbox>>,
    peer: Arc<Mutex<Inbox>>,
}

impl Socket {
    fn send(&self, payload: Payload) {
        let mut links = lock(&self.network.links);
        let link = links.entry(self.route).or_default();
        link.busy_until_us = link.busy_until_us.max(now_ms() * 1000);
        if let (Condition::Slow { bytes_per_ms }, Payload::Data(bytes)) = (link.condition, &payload)
        {
            link.busy_until_us += bytes.len() as u64 * 1000 / bytes_per_ms;
        }
        if let Condition::Congested { queue_ms } = link.condition {
            link.busy_until_us = (now_ms() + queue_ms) * 1000;
        }
        let latency_ms = match self.route {
            (from, to) if from == to => 0,
            (from, to) => 10 * (from + to) as u64 + rand::random_range(0..20),
        };
        link.queue.push_back(Packet {
            due_ms: link.busy_until_us / 1000 + latency_ms,
            opened_over: self.opened_over,
            sender: Arc::clone(&self.inbox),
            receiver: Arc::clone(&self.peer),
            payload,
        });
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.send(Payload::Close);
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut inbox = lock(&self.inbox);
        if inbox.bytes.is_empty() && !inbox.is_closed {
            inbox.reader = Some(context.waker().clone());
            return Poll::Pending;
        }
        let count = inbox.bytes.len().min(buffer.remaining());
        buffer.put_slice(&inbox.bytes.make_contiguous()[..count]);
        inbox.bytes.drain(..count);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if !self.power.is_off() {
            for segment in bytes.chunks(1460) {
                self.send(Payload::Data(segment.to_vec()));
            }
        }
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.send(Payload::Close);
        Poll::Ready(Ok(()))
    }
}
