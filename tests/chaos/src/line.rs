//! Waiters of one key that lose their connection, and come back with queue position hints.

use crate::client::{Answer, Connection};
use crate::clock::now;
use crate::cluster::Cluster;
use crate::kept::LEASE_SECONDS;
use std::io::{self, Error, Write};
use std::num::NonZeroU64;
use std::time::Instant;
use ticketing_test_servers::{Client, frames};
use ticketing_wire_codec::{ErrorCode, QueueHint, Reply};

pub(crate) const WAITER_COUNT: u64 = 8;
/// Longer than any round.
const WAIT_SECONDS: u8 = 250;
/// The request that shows that the server has handled those before it.
const LAST_ID: u64 = 1_000;

pub(crate) struct Line {
    key: String,
    holder: u64,
    /// The waiters were first sent in the microseconds after this.
    begun: Instant,
    /// The waiters leave when it closes.
    _connection: Client,
}

impl Line {
    /// Takes the key, and returns when all waiters are in its queue.
    pub(crate) fn form(cluster: &Cluster, key: String) -> Result<Self, String> {
        let holder = cluster.acquire(&key, LEASE_SECONDS)?;
        let (mut connection, begun) = (cluster.connect()?.into_client(), now());
        let waiters = (1..=WAITER_COUNT).flat_map(|place| wait(place, &key));
        enqueue(&mut connection, &key, waiters.collect()).map_err(|e| format!("{key}: {e}"))?;
        Ok(Self { key, holder, begun, _connection: connection })
    }

    /// A newcomer asks first, and then the waiters in reverse. They get the key in their old order,
    /// and the newcomer last.
    pub(crate) fn check(&self, cluster: &Cluster) -> Result<(), String> {
        let (key, mut connection) = (&*self.key, cluster.connect()?.into_client());
        let now_microseconds = WAITER_COUNT + self.begun.elapsed().as_micros() as u64;
        let mut bytes = wait(WAITER_COUNT + 1, key);
        for place in (1..=WAITER_COUNT).rev() {
            let request_id = frames::id(request_id(place) - 1);
            let first_microseconds = NonZeroU64::new(place).expect("places begin at 1");
            bytes.extend(QueueHint { request_id, first_microseconds, now_microseconds }.encode());
            bytes.extend(wait(place, key));
        }
        enqueue(&mut connection, key, bytes).map_err(|error| format!("{key}: {error}"))?;
        let (mut holders, mut token) = (cluster.connect()?.without_history(), self.holder);
        for place in 1..=WAITER_COUNT + 1 {
            release(&mut holders, key, token)?;
            token = match connection.receive() {
                Ok(Reply::Granted { request_id: id, token }) if id.get() == request_id(place) => {
                    token.get()
                }
                other => return Err(format!("{key}: waiter {place} is next, but got {other:?}")),
            };
        }
        release(&mut holders, key, token)
    }
}

/// The ids grow in the order of the return, and leave room for the hints.
fn request_id(place: u64) -> u64 {
    2 * (WAITER_COUNT + 2 - place)
}

fn wait(place: u64, key: &str) -> Vec<u8> {
    frames::acquire(request_id(place), WAIT_SECONDS, LEASE_SECONDS, key)
}

/// Sends the requests, and returns when the server has queued them.
fn enqueue(connection: &mut Client, key: &str, mut bytes: Vec<u8>) -> io::Result<()> {
    bytes.extend(frames::acquire(LAST_ID, 0, LEASE_SECONDS, key));
    connection.stream.write_all(&bytes)?;
    loop {
        match connection.receive()? {
            Reply::TimedOut { request_id } if request_id.get() == LAST_ID => return Ok(()),
            // Every hint is answered like this.
            Reply::Refused { code: ErrorCode::BadKey, .. } => {}
            other => return Err(Error::other(format!("a waiter was answered {other:?}"))),
        }
    }
}

/// Like the grants to the waiters, it is not in the history.
fn release(server: &mut Connection, key: &str, token: u64) -> Result<(), String> {
    match server.release(key, token) {
        Ok(Answer::Released) => Ok(()),
        other => Err(format!("the release of {key} was answered {other:?}")),
    }
}
