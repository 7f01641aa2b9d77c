//! Clients try one way after another to use up the memory of a cluster. The kernel ends a node that
//! exceeds its limit. Guarantee `bounded-memory`.

use super::small_node::fill;
use crate::Plan;
use crate::client::Connection;
use crate::clock::now;
use crate::cluster::Cluster;
use crate::memory_limit::MemoryLimit;
use crate::single::Requests;
use std::io;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::frames::{acquire, acquire_set, release};
use ticketing_wire_codec::Token;
use ticketing_wire_codec::limits::{KEY_SIZE_BYTES_MAX, SET_KEY_COUNT_MAX, TOKEN_MIN};

/// All memory of a node, with what it needs when it is idle.
const MEMORY_MEGABYTES: u64 = 64;
/// A client prepares about so many bytes of requests at a time.
const BATCH_SIZE_BYTES: usize = 16 * 1024;
/// Most connections that are opened before all send again.
const OPEN_COUNT_PER_TURN_MAX: usize = 200;
/// Pause after all clients have had their turn.
const PAUSE: Duration = Duration::from_millis(1);
/// Time for all nodes to give back the memory of ended locks, and to report that.
const SHRINK_TIME: Duration = Duration::from_secs(2);

struct Load {
    name: &'static str,
    connection_count: usize,
    reads_replies: bool,
    /// Encodes a request from a number that is used once, and the seconds of its wait and lease.
    frame: fn(u64, u8) -> Vec<u8>,
}

const LOADS: [Load; 11] = [
    Load { name: "waiting sets", connection_count: 16, reads_replies: true, frame: waiting_set },
    Load {
        name: "long waiting sets",
        connection_count: 16,
        reads_replies: true,
        frame: long_waiting_set,
    },
    Load { name: "short keys", connection_count: 4, reads_replies: true, frame: short_key },
    Load { name: "connections", connection_count: 900, reads_replies: true, frame: any },
    Load { name: "sets", connection_count: 4, reads_replies: true, frame: set },
    Load { name: "unread replies", connection_count: 900, reads_replies: false, frame: any },
    Load { name: "waiters", connection_count: 32, reads_replies: true, frame: waiter },
    Load { name: "long keys", connection_count: 4, reads_replies: true, frame: long_key },
    Load { name: "releases", connection_count: 64, reads_replies: true, frame: stray_release },
    Load { name: "unread grants", connection_count: 64, reads_replies: false, frame: short_key },
    Load { name: "all at once", connection_count: 64, reads_replies: true, frame: any },
];

fn long_name(number: u64) -> String {
    format!("{number:0KEY_SIZE_BYTES_MAX$}")
}

fn short_key(number: u64, seconds: u8) -> Vec<u8> {
    acquire(number, 0, seconds, &format!("{number:x}"))
}

fn long_key(number: u64, seconds: u8) -> Vec<u8> {
    acquire(number, 0, seconds, &long_name(number))
}

fn set(number: u64, seconds: u8) -> Vec<u8> {
    let count = SET_KEY_COUNT_MAX as u64;
    let keys: Vec<_> = (0..count).map(|key| long_name(number * count + key)).collect();
    acquire_set(number, 0, seconds, &keys)
}

fn waiter(number: u64, seconds: u8) -> Vec<u8> {
    acquire(number, seconds, seconds, &format!("queue-{}", number % 16))
}

/// Few bytes on the wire take a place in many queues.
fn waiting_set(number: u64, seconds: u8) -> Vec<u8> {
    let keys: Vec<_> = ('A'..).take(SET_KEY_COUNT_MAX).map(String::from).collect();
    acquire_set(number, seconds, seconds, &keys)
}

/// It takes more memory in a snapshot than in the table.
fn long_waiting_set(number: u64, seconds: u8) -> Vec<u8> {
    let keys: Vec<_> = (0..SET_KEY_COUNT_MAX as u64).map(long_name).collect();
    acquire_set(number, seconds, seconds, &keys)
}

/// No release is refused for lack of memory.
fn stray_release(number: u64, _: u8) -> Vec<u8> {
    release(number, Token::new(TOKEN_MIN).expect("not zero"), "f")
}

fn any(number: u64, seconds: u8) -> Vec<u8> {
    let frames = [short_key, long_key, set, waiter, waiting_set, stray_release];
    frames[number as usize % frames.len()](number, seconds)
}

pub(super) fn hostile(server: &Path, plan: Plan) -> Result<String, String> {
    let limits = [MEMORY_MEGABYTES; 3].map(MemoryLimit::new);
    let mut cluster = Cluster::new(server, limits.len())?;
    cluster.keep_state()?;
    cluster.start_through(limits.iter().map(MemoryLimit::script).collect());
    cluster.start_all()?;
    let mut request_count = 0;
    for round in 0..plan.long_rounds {
        // In some rounds a load finds the memory free, in others full of the last one's locks.
        let seconds = (plan.attack * [1, 2, 4][round % 3] / 2).as_secs().max(1) as u8;
        for load in &LOADS {
            let sent = attack(&mut cluster, load, plan.attack, round % 2 == 1, || {
                request_count += 1;
                (load.frame)(request_count, seconds)
            });
            let result = cluster.check_running().and(sent);
            result.map_err(|error| format!("round {}, {}: {error}", round + 1, load.name))?;
        }
    }
    let served = fill_afterwards(&cluster, plan);
    let key_count = cluster.check_running().and(served)?;
    let peak = limits.iter().filter_map(MemoryLimit::peak_megabytes).max();
    let peak = peak.map(|peak| format!(", at most {peak} MB in use")).unwrap_or_default();
    Ok(format!(
        "all nodes live with {} after {request_count} requests{peak}; then room for \
         {key_count} keys",
        limits[0]
    ))
}

/// Checks that the cluster serves again. Returns the number of keys that it grants.
fn fill_afterwards(cluster: &Cluster, plan: Plan) -> Result<u64, String> {
    // Most leases of the last load end in this time.
    sleep(plan.attack * 2 + SHRINK_TIME);
    cluster.acquire("afterwards", 1)?;
    let key_count = fill(cluster)?;
    if key_count < plan.small_key_count_min / 2 {
        return Err(format!("only {key_count} keys were granted after the attacks"));
    }
    cluster.wait_for_same_state().map(|()| key_count)
}

/// Sends requests to the leader for this time. Then all connections end at once. A follower
/// that is replaced halfway needs a snapshot while the memory is full.
fn attack(
    cluster: &mut Cluster,
    load: &Load,
    time: Duration,
    mut replaces_follower: bool,
    mut next_frame: impl FnMut() -> Vec<u8>,
) -> Result<(), String> {
    // The cluster has to admit clients again after the last load.
    cluster.ask(Connection::withdraw)?;
    let leader = cluster.settled_leader()?;
    let (mut clients, end) = (Vec::new(), now() + time);
    while now() < end {
        if now() + time / 2 > end && std::mem::take(&mut replaces_follower) {
            cluster.check_running()?;
            cluster.crash(&[(leader + 1) % cluster.slot_count()], &[])?;
        }
        // The node may refuse and end connections.
        let missing = (load.connection_count - clients.len()).min(OPEN_COUNT_PER_TURN_MAX);
        let places = (0..missing).take_while(|_| now() < end);
        clients.extend(places.map_while(|_| Client::open(cluster, leader).ok()));
        clients.retain_mut(|client| client.turn(load, &mut next_frame).is_ok());
        sleep(PAUSE);
    }
    Ok(())
}

struct Client {
    connection: Requests,
    unsent: Vec<u8>,
}

impl Client {
    fn open(cluster: &Cluster, slot: usize) -> io::Result<Self> {
        let client = Connection::open(&cluster.identity, slot)?.into_client();
        Ok(Self { connection: Requests::over(client)?, unsent: Vec::new() })
    }

    fn turn(&mut self, load: &Load, mut next_frame: impl FnMut() -> Vec<u8>) -> io::Result<()> {
        while self.unsent.len() < BATCH_SIZE_BYTES {
            self.unsent.extend(next_frame());
        }
        let size = self.connection.send(&self.unsent)?;
        self.unsent.drain(..size);
        while load.reads_replies && self.connection.discard()? > 0 {}
        Ok(())
    }
}
