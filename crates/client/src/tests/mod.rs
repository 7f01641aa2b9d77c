//! Tests against scripted servers, on in-memory connections and paused time.

mod acquire;
mod closing;
mod cluster;
mod connections;
mod events;
mod hold;
mod inputs;
mod lease;
mod line;
mod long_wait;
mod loss;
mod release;
mod silence;
mod slots;
mod unwanted;
mod urls;
mod withdrawal;
mod writes;

use crate::connection::memory::MemoryDialer;
use crate::time::fake_wall::WALL_LEAD;
use crate::{AcquireOptions, Broker, BrokerBuilder, Error, Fingerprint, Ticket};
use std::time::Duration;
use ticketing_auth::ClientToken;
use ticketing_test_models::servers::{self, PATIENCE, Peer};
use ticketing_wire_codec::{Reply, RequestId, Withdrawal};
use tokio::io::DuplexStream;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;

ticketing_test_models::reset_surroundings!();

/// Buffer size of an in-memory connection in each direction.
const BUFFER_SIZE_BYTES: usize = 64 * 1024;
const FINGERPRINT: [u8; 32] = [7; 32];

/// Receives the connections to all servers of a test. After it is dropped, connecting fails.
struct Network {
    dialed: mpsc::UnboundedReceiver<(u16, DuplexStream)>,
}

type MemoryPeer = Peer<DuplexStream>;

/// The broker sends no name, because these tests count its bytes and request ids.
fn network(mut builder: BrokerBuilder, buffer_size_bytes: usize) -> (Broker, Network) {
    let (sender, dialed) = mpsc::unbounded_channel();
    builder.memory = Some(MemoryDialer { port: 0, buffer_size_bytes, dialed: sender });
    (builder.client_name("off").build().expect("valid settings"), Network { dialed })
}

/// A broker for a single server.
fn single() -> (Broker, Network) {
    network(Broker::builder().address("localhost:1"), BUFFER_SIZE_BYTES)
}

/// A broker for a cluster of three nodes. Slot n has port n + 1.
fn cluster() -> (Broker, Network) {
    let addresses = ["localhost:1", "localhost:2", "localhost:3"];
    let builder =
        Broker::builder().addresses(addresses).fingerprint(Fingerprint::from(FINGERPRINT));
    network(builder, BUFFER_SIZE_BYTES)
}

impl Network {
    /// Returns the next connection before its handshake, with its port.
    async fn dialed(&mut self) -> (u16, DuplexStream) {
        let dialed = tokio::time::timeout(PATIENCE, self.dialed.recv()).await;
        dialed.expect("an attempt to connect").expect("the broker lives")
    }

    /// Accepts the next connection of a single server.
    async fn accept(&mut self) -> MemoryPeer {
        Peer::accept(self.dialed().await.1).await
    }

    /// Accepts one connection to each slot of the cluster.
    async fn accept_cluster(&mut self) -> [MemoryPeer; 3] {
        let mut peers = [None, None, None];
        while peers.iter().any(Option::is_none) {
            let (index, peer) = self.accept_slot().await;
            peers[index] = Some(peer);
        }
        settle().await;
        peers.map(|peer| peer.expect("accepted"))
    }

    async fn accept_slot(&mut self) -> (usize, MemoryPeer) {
        let (port, stream) = self.dialed().await;
        let index = port - 1;
        let mode = servers::slot(index as u8);
        let peer = Peer::accept_as(stream, mode, &FINGERPRINT, &ClientToken::none()).await;
        (index.into(), peer)
    }
}

/// Returns the next request, which must withdraw the request with this id on the connection with
/// this nonce.
async fn withdrawal(peer: &mut MemoryPeer, id: u64, nonce: [u8; 16]) -> servers::Request {
    let request = peer.request().await;
    let request_id = RequestId::new(id).expect("not 0");
    assert_eq!(request.withdrawal(), Some(Withdrawal { request_id, nonce }));
    request
}

/// Refuses a withdrawal with `N`.
async fn not_withdrawn(peer: &mut MemoryPeer, id: u64, nonce: [u8; 16]) {
    let request_id = withdrawal(peer, id, nonce).await.id;
    peer.reply(Reply::NotHeld { request_id }).await;
}

/// Lets requests wait. The server refuses probes with `N`.
async fn wait(peer: &mut MemoryPeer, time: Duration) {
    let end = Instant::now() + time;
    while let Ok(request) = tokio::time::timeout_at(end, peer.request()).await {
        assert_eq!(request.withdrawal().map(|itself| itself.request_id), Some(request.id));
        peer.reply(Reply::NotHeld { request_id: request.id }).await;
    }
}

/// Starts an acquire in the background.
fn acquiring(
    broker: &Broker,
    key: &str,
    options: AcquireOptions,
) -> JoinHandle<Result<Ticket, Error>> {
    let (broker, key) = (broker.clone(), key.to_owned());
    tokio::spawn(async move { broker.acquire(key, options).await })
}

async fn ended<T>(call: JoinHandle<T>) -> T {
    tokio::time::timeout(PATIENCE, call).await.expect("an end").expect("no panic")
}

/// Returns the ticket of a call that must succeed.
async fn granted(call: JoinHandle<Result<Ticket, Error>>) -> Ticket {
    ended(call).await.expect("granted")
}

/// Returns the error of a call that must fail.
async fn failed(call: JoinHandle<Result<Ticket, Error>>) -> Error {
    error(ended(call).await)
}

fn error<T: std::fmt::Debug>(result: Result<T, Error>) -> Error {
    result.expect_err("no lock")
}

fn not_connected(error: Error) -> String {
    match error {
        Error::NotConnected { reason } => reason,
        other => panic!("{other:?}"),
    }
}

/// Lets all ready tasks run.
async fn settle() {
    for _ in 0..50 {
        tokio::task::yield_now().await;
    }
}

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn options(wait: u64, lease: u64) -> AcquireOptions {
    AcquireOptions::new().wait(seconds(wait)).lease(seconds(lease))
}
