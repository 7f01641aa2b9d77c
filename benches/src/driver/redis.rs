//! Driver for Redis and Valkey: `SET key value NX PX lease`, and their command that deletes a key
//! if its value matches.
//!
//! Redis has no queue, so a worker has to retry while its key is taken. Of all delays from 0 to 3
//! ms, this one gave Redis the highest throughput under contention. Without a delay, retries keep
//! the release waiting. With a long one, the same worker tends to get the key again.

use std::io::{self, Read, Write};
use std::sync::atomic::{AtomicU64, Ordering};

use super::{Driver, Event, Fault, InOrder, Pending, Receipts, line};

/// Size of the value that identifies the holder: a counter in hex.
const VALUE_SIZE_BYTES: usize = 16;

/// Number of sessions so far.
static SESSION_COUNT: AtomicU64 = AtomicU64::new(0);

/// The command that releases a key.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Dialect {
    /// `DELEX key IFEQ value`, since Redis 8.4.
    Redis,
    /// `DELIFEQ key value`, since Valkey 9.
    Valkey,
}

#[derive(Debug)]
pub(crate) struct RedisDriver {
    dialect: Dialect,
    lease_seconds: u8,
}

impl RedisDriver {
    pub(crate) fn new(dialect: Dialect, lease_seconds: u8) -> Self {
        Self { dialect, lease_seconds }
    }
}

/// The pending requests, and the last value.
#[derive(Debug)]
pub(crate) struct Session {
    in_order: InOrder,
    /// The high half is the number of the session, so that each has its own values.
    next_value: u64,
}

/// The prepared commands of a lane, and the offsets of the value and the key.
#[derive(Debug)]
pub(crate) struct Lane {
    acquire: Vec<u8>,
    acquire_value_at: usize,
    release: Vec<u8>,
    release_value_at: usize,
    key_at: [usize; 2],
    value: u64,
}

impl Driver for RedisDriver {
    type Session = Session;
    type Lane = Lane;

    const RETRY_DELAY_NANOS: u64 = 3_000_000;

    fn greet(&self, _: &mut (impl Read + Write), depth: usize) -> io::Result<Session> {
        let next_value = SESSION_COUNT.fetch_add(1, Ordering::Relaxed) << 32;
        Ok(Session { in_order: InOrder::new(depth), next_value })
    }

    fn lane(&self, _: &Session, key: &[u8]) -> Lane {
        let value = [b'0'; VALUE_SIZE_BYTES];
        let lease = (u32::from(self.lease_seconds) * 1_000).to_string();
        let (acquire, at) = command(&[b"SET", key, &value, b"NX", b"PX", lease.as_bytes()]);
        let (key_in_acquire, acquire_value_at) = (at[1], at[2]);
        let (release, at) = match self.dialect {
            Dialect::Redis => command(&[b"DELEX", key, b"IFEQ", &value]),
            Dialect::Valkey => command(&[b"DELIFEQ", key, &value]),
        };
        let (key_in_release, release_value_at) = (at[1], at[at.len() - 1]);
        let key_at = [key_in_acquire, key_in_release];
        Lane { acquire, acquire_value_at, release, release_value_at, key_at, value: 0 }
    }

    fn rekey(&self, lane: &mut Lane, key: &[u8]) {
        let [in_acquire, in_release] = lane.key_at;
        lane.acquire[in_acquire..in_acquire + key.len()].copy_from_slice(key);
        lane.release[in_release..in_release + key.len()].copy_from_slice(key);
    }

    fn acquire(&self, session: &mut Session, index: usize, lane: &mut Lane, output: &mut Vec<u8>) {
        session.next_value += 1;
        lane.value = session.next_value;
        lane.acquire[lane.acquire_value_at..][..VALUE_SIZE_BYTES].copy_from_slice(&hex(lane.value));
        output.extend_from_slice(&lane.acquire);
        session.in_order.sent(index, Pending::Acquire);
    }

    fn release(&self, session: &mut Session, index: usize, lane: &mut Lane, output: &mut Vec<u8>) {
        lane.release[lane.release_value_at..][..VALUE_SIZE_BYTES].copy_from_slice(&hex(lane.value));
        output.extend_from_slice(&lane.release);
        session.in_order.sent(index, Pending::Release);
    }

    fn event(
        &self,
        session: &mut Session,
        _: &mut [Lane],
        bytes: &[u8],
        _: &mut Vec<u8>,
    ) -> Result<Option<(Event, usize)>, Fault> {
        let Some(reply) = line(bytes) else { return Ok(None) };
        let event = match (session.in_order.answered(bytes)?, reply) {
            ((lane, Pending::Acquire), b"+OK\r") => Event::Granted { lane },
            ((lane, Pending::Acquire), b"$-1\r") => Event::Denied { lane },
            ((lane, Pending::Release), b":1\r") => Event::Released { lane },
            _ if reply.starts_with(b"-ERR unknown command") => {
                let text = "Redis 8.4 or Valkey 9 is needed; benches/install.sh installs them";
                return Err(Fault(text.into()));
            }
            ((_, pending), _) => return Err(Fault::unexpected(&format!("{pending:?}"), reply)),
        };
        Ok(Some((event, reply.len() + 1)))
    }
}

impl Receipts for RedisDriver {
    fn receipt(lane: &Lane) -> u64 {
        lane.value
    }

    fn set_receipt(lane: &mut Lane, receipt: u64) {
        lane.value = receipt;
    }
}

/// Encodes a command. Returns it with the offsets of its arguments.
fn command(arguments: &[&[u8]]) -> (Vec<u8>, Vec<usize>) {
    let mut bytes = format!("*{}\r\n", arguments.len()).into_bytes();
    let mut starts = Vec::new();
    for argument in arguments {
        bytes.extend_from_slice(format!("${}\r\n", argument.len()).as_bytes());
        starts.push(bytes.len());
        bytes.extend_from_slice(argument);
        bytes.extend_from_slice(b"\r\n");
    }
    (bytes, starts)
}

fn hex(value: u64) -> [u8; VALUE_SIZE_BYTES] {
    let mut digits = [0; VALUE_SIZE_BYTES];
    for (at, digit) in digits.iter_mut().enumerate() {
        *digit = b"0123456789abcdef"[(value >> (60 - 4 * at) & 15) as usize];
    }
    digits
}

#[cfg(test)]
mod tests {
    use super::*;

    fn session() -> Session {
        Session { in_order: InOrder::new(2), next_value: 0x1e }
    }

    #[test]
    fn commands_contain_the_key_and_the_value() {
        let (driver, mut session) = (RedisDriver::new(Dialect::Redis, 60), session());
        let mut lane = driver.lane(&session, b"abc");
        driver.rekey(&mut lane, b"xyz");
        let mut output = Vec::new();
        driver.acquire(&mut session, 0, &mut lane, &mut output);
        let set = b"*6\r\n$3\r\nSET\r\n$3\r\nxyz\r\n$16\r\n000000000000001f\r\n$2\r\nNX\r\n\
                    $2\r\nPX\r\n$5\r\n60000\r\n";
        assert_eq!(output.escape_ascii().to_string(), set.escape_ascii().to_string());
        output.clear();
        driver.release(&mut session, 0, &mut lane, &mut output);
        let value = "$16\r\n000000000000001f\r\n";
        let delex = format!("*4\r\n$5\r\nDELEX\r\n$3\r\nxyz\r\n$4\r\nIFEQ\r\n{value}");
        assert_eq!(output, delex.as_bytes());

        let valkey = RedisDriver::new(Dialect::Valkey, 60);
        let mut other = valkey.lane(&session, b"xyz");
        RedisDriver::set_receipt(&mut other, RedisDriver::receipt(&lane));
        output.clear();
        valkey.release(&mut session, 0, &mut other, &mut output);
        assert_eq!(output, format!("*3\r\n$7\r\nDELIFEQ\r\n$3\r\nxyz\r\n{value}").as_bytes());
    }

    #[test]
    fn replies_are_matched_in_order() {
        let (driver, mut session) = (RedisDriver::new(Dialect::Redis, 60), session());
        session.in_order.sent(1, Pending::Acquire);
        session.in_order.sent(0, Pending::Acquire);
        session.in_order.sent(1, Pending::Release);
        let mut next = |bytes: &[u8]| driver.event(&mut session, &mut [], bytes, &mut Vec::new());
        assert_eq!(next(b"+OK"), Ok(None));
        assert_eq!(next(b"+OK\r\n$-1\r\n"), Ok(Some((Event::Granted { lane: 1 }, 5))));
        assert_eq!(next(b"$-1\r\n"), Ok(Some((Event::Denied { lane: 0 }, 5))));
        assert!(next(b":0\r\n").is_err(), "a release by another holder");
        assert!(next(b"+OK\r\n").is_err(), "no pending request");
    }
}
