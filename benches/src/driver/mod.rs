//! Drivers for the protocols of all systems.

mod etcd;
mod grpc;
mod redis;
mod ticketing;

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

pub(crate) use etcd::EtcdDriver;
pub(crate) use redis::{Dialect, RedisDriver};
pub(crate) use ticketing::TicketingDriver;

/// Lease in throughput measurements, much longer than a run.
pub(crate) const LEASE_SECONDS: u8 = 60;
/// Lease of keys that are only held.
pub(crate) const LEASE_SECONDS_MAX: u8 = ticketing_wire_codec::limits::LEASE_SECONDS_MAX;
pub(crate) const WAIT_SECONDS: u8 = 60;

/// Timeout when a node is pending whether it is the leader.
const LEADS_TIME_MAX: Duration = Duration::from_secs(1);

/// The driver of any system. [`with_driver`] calls generic code with it.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "there is one for each running server")]
pub(crate) enum AnyDriver {
    Ticketing(TicketingDriver),
    Redis(RedisDriver),
    Etcd(EtcdDriver),
}

/// Evaluates an expression with the driver inside an [`AnyDriver`].
macro_rules! with_driver {
    ($any:expr, |$driver:ident| $body:expr) => {
        match $any {
            $crate::driver::AnyDriver::Ticketing($driver) => $body,
            $crate::driver::AnyDriver::Redis($driver) => $body,
            $crate::driver::AnyDriver::Etcd($driver) => $body,
        }
    };
}
pub(crate) use with_driver;

/// The result of a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// The lock was granted. The driver has stored what a release needs.
    Granted {
        /// Index of the lane on its connection.
        lane: usize,
    },
    /// The key is taken. The system has no queue, so the request has to be repeated.
    Denied {
        /// Index of the lane on its connection.
        lane: usize,
    },
    Released {
        /// Index of the lane on its connection.
        lane: usize,
    },
    /// A message that belongs to no lane.
    Housekeeping,
}

/// An unexpected reply. It ends the run.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Fault(pub(crate) String);

impl Fault {
    fn unexpected(expected: &str, bytes: &[u8]) -> Self {
        let shown = bytes[..bytes.len().min(80)].escape_ascii();
        Self(format!("expected {expected}, received \"{shown}\""))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// A protocol. A *lane* belongs to one worker and has at most one pending request.
pub(crate) trait Driver {
    /// State of a connection.
    type Session;
    /// State of a lane: prepared requests, and what is needed for a release.
    type Lane;

    /// Delay before a denied request is repeated. 0 for systems with a queue.
    const RETRY_DELAY_NANOS: u64 = 0;

    /// Completes the handshake on a new connection. Blocks.
    fn greet(&self, stream: &mut (impl Read + Write), depth: usize) -> io::Result<Self::Session>;

    /// Connects without TLS and completes the handshake. Blocks.
    fn open(&self, address: SocketAddr, depth: usize) -> io::Result<(TcpStream, Self::Session)> {
        let mut stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        let session = self.greet(&mut stream, depth)?;
        Ok((stream, session))
    }

    fn lane(&self, session: &Self::Session, key: &[u8]) -> Self::Lane;

    /// Changes the key of a lane. The new key must have the same size.
    fn rekey(&self, lane: &mut Self::Lane, key: &[u8]);

    /// Appends an acquire to `output`.
    fn acquire(
        &self,
        session: &mut Self::Session,
        index: usize,
        lane: &mut Self::Lane,
        output: &mut Vec<u8>,
    );

    /// Appends a release to `output`.
    fn release(
        &self,
        session: &mut Self::Session,
        index: usize,
        lane: &mut Self::Lane,
        output: &mut Vec<u8>,
    );

    /// Does what a client can do about an acquire whose reply it did not get, after its connection
    /// was lost. Without an own operation for that, the lock is left to its lease.
    fn recover(&self, _address: SocketAddr, _lost: &Self::Session) -> io::Result<()> {
        Ok(())
    }

    /// Decodes the next event. Returns it with its size, or `None` if the input is incomplete.
    /// Appends replies that the protocol itself requires to `output`.
    fn event(
        &self,
        session: &mut Self::Session,
        lanes: &mut [Self::Lane],
        bytes: &[u8],
        output: &mut Vec<u8>,
    ) -> Result<Option<(Event, usize)>, Fault>;
}

/// A protocol in which a release needs only the key and one number. So a few lanes can hold
/// millions of keys.
pub(crate) trait Receipts: Driver {
    /// Returns the number that releases the lane's last grant.
    fn receipt(lane: &Self::Lane) -> u64;

    /// Makes the lane's next release use this number.
    fn set_receipt(lane: &mut Self::Lane, receipt: u64);
}

/// The pending requests, for protocols that answer in order.
#[derive(Debug)]
pub(crate) struct InOrder(VecDeque<(usize, Pending)>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pending {
    Acquire,
    Release,
}

impl InOrder {
    fn new(depth: usize) -> Self {
        Self(VecDeque::with_capacity(depth))
    }

    fn sent(&mut self, lane: usize, pending: Pending) {
        self.0.push_back((lane, pending));
    }

    fn answered(&mut self, bytes: &[u8]) -> Result<(usize, Pending), Fault> {
        self.0.pop_front().ok_or_else(|| Fault::unexpected("nothing", bytes))
    }
}

/// Returns the first line without its line feed, or `None` if it is incomplete.
fn line(bytes: &[u8]) -> Option<&[u8]> {
    let end = bytes.iter().position(|byte| *byte == b'\n')?;
    Some(&bytes[..end])
}
