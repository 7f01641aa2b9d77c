//! The load generator: one thread and one epoll, with workers that acquire and release in a loop.
//!
//! For each ready connection it reads once, answers all replies with one write, and reads the clock
//! once. It does not allocate while it runs.

mod connection;
mod retries;
mod tally;

use std::io::{self, Error, ErrorKind};

use rustix::buffer::spare_capacity;
use rustix::event::epoll;
use rustix::fd::OwnedFd;
use rustix::time::Timespec;

use crate::buffer::{BUFFER_SIZE_BYTES, EVENT_COUNT_MAX};
use crate::clock::{NANOS_PER_SECOND, now_nanos};
use crate::driver::Driver;
use crate::stream::Endpoint;
use connection::Connection;
use retries::Retries;
pub(crate) use tally::Tally;

/// Size of every key.
pub(crate) const KEY_SIZE_BYTES: usize = 32;
/// A server that answers no request for this long has failed.
const STALL_NANOS_MAX: u64 = 20 * NANOS_PER_SECOND;
/// Longest wait for events.
const IDLE_NANOS: u64 = 20_000_000;
/// Epoll data of the connections is below this, that of a companion's sockets is not.
pub(crate) const COMPANION: u64 = 1 << 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shape {
    pub(crate) connections: usize,
    /// Number of workers, and so of pending requests, per connection.
    pub(crate) depth: usize,
    pub(crate) keys: Keys,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Keys {
    /// Each worker has its own key.
    Private,
    /// Each acquire has a new key, so that the requests spread over the whole table.
    Fresh,
    /// This many keys, assigned to the workers in turn.
    Shared(usize),
}

/// Further sockets that are handled in the loop of the load generator. A second thread on the same
/// core would distort their timing.
pub(crate) trait Companion {
    /// Registers the sockets with [`COMPANION`] plus a number as data.
    fn register(&self, epoll: &OwnedFd) -> io::Result<()>;

    /// Handles a readable socket.
    fn ready(&mut self, number: u64) -> io::Result<()>;
}

/// The state that all connections share.
#[derive(Debug)]
struct Shared {
    input: Box<[u8]>,
    output: Vec<u8>,
    tally: Tally,
    contended: Vec<Contended>,
    /// Whether workers start again after a release.
    looping: bool,
    /// Number of workers that have a pending request or wait to retry.
    busy: usize,
    retries: Retries,
}

/// A key that several workers acquire.
#[derive(Clone, Copy, Debug, Default)]
struct Contended {
    waiting: usize,
    /// When it was released, if another worker was waiting for it.
    released_at: Option<u64>,
}

pub(crate) struct Load<'a, D: Driver> {
    driver: &'a D,
    epoll: OwnedFd,
    events: Vec<epoll::Event>,
    connections: Vec<Connection<D>>,
    shared: Shared,
    last_reply_at: u64,
}

impl<'a, D: Driver> Load<'a, D> {
    /// Opens all connections. `salt` becomes part of the keys.
    pub(crate) fn open(
        driver: &'a D,
        endpoint: impl Into<Endpoint>,
        shape: Shape,
        salt: u64,
    ) -> io::Result<Self> {
        let endpoint = endpoint.into();
        let epoll = epoll::create(epoll::CreateFlags::CLOEXEC)?;
        let mut connections = Vec::with_capacity(shape.connections);
        for number in 0..shape.connections {
            let workers = number * shape.depth..(number + 1) * shape.depth;
            let mut connection = Connection::open(driver, &endpoint, workers, shape.keys, salt)?;
            connection.register(&epoll, number as u64)?;
            connections.push(connection);
        }
        let contended = match shape.keys {
            Keys::Private | Keys::Fresh => 0,
            Keys::Shared(count) => count,
        };
        let shared = Shared {
            input: vec![0; BUFFER_SIZE_BYTES].into_boxed_slice(),
            output: Vec::with_capacity(BUFFER_SIZE_BYTES),
            tally: Tally::default(),
            contended: vec![Contended::default(); contended],
            looping: false,
            busy: 0,
            retries: Retries::new(D::RETRY_DELAY_NANOS, shape.connections * shape.depth),
        };
        let events = Vec::with_capacity(EVENT_COUNT_MAX);
        Ok(Self { driver, epoll, events, connections, shared, last_reply_at: now_nanos() })
    }

    /// Sends the first request of every worker.
    pub(crate) fn start(&mut self) -> io::Result<()> {
        self.shared.looping = true;
        self.shared.contended.fill(Contended::default());
        self.last_reply_at = now_nanos();
        for connection in &mut self.connections {
            connection.start(self.driver, &mut self.shared, &self.epoll)?;
        }
        Ok(())
    }

    /// Runs the load for `nanos`. Fails if the server stops answering.
    pub(crate) fn run(
        &mut self,
        nanos: u64,
        companion: &mut Option<&mut dyn Companion>,
    ) -> io::Result<()> {
        let end = now_nanos() + nanos;
        while now_nanos() < end {
            self.turn(companion)?;
        }
        Ok(())
    }

    pub(crate) fn register(&self, companion: &dyn Companion) -> io::Result<()> {
        companion.register(&self.epoll)
    }

    /// Lets each worker finish its current pair, then stops.
    pub(crate) fn drain(&mut self) -> io::Result<()> {
        self.shared.looping = false;
        while self.shared.busy > 0 {
            self.turn(&mut None)?;
        }
        Ok(())
    }

    pub(crate) fn tally(&self) -> &Tally {
        &self.shared.tally
    }

    pub(crate) fn reset(&mut self) {
        self.shared.tally.clear();
    }

    fn turn(&mut self, companion: &mut Option<&mut dyn Companion>) -> io::Result<()> {
        let timeout = self.retry_due()?;
        self.events.clear();
        let ready = epoll::wait(&self.epoll, spare_capacity(&mut self.events), Some(&timeout));
        match ready {
            Err(rustix::io::Errno::INTR) => return Ok(()),
            Err(error) => return Err(error.into()),
            Ok(_) if self.events.is_empty() => return self.check_stall(),
            Ok(_) => self.last_reply_at = now_nanos(),
        }
        for event in &self.events {
            let number = event.data.u64();
            if number < COMPANION {
                let connection = &mut self.connections[number as usize];
                let flags = event.flags;
                let writable = flags.contains(epoll::EventFlags::OUT);
                connection.ready(self.driver, &mut self.shared, &self.epoll, writable)?;
            } else if let Some(companion) = companion {
                companion.ready(number - COMPANION)?;
            }
        }
        Ok(())
    }

    /// Retries the requests whose delay is over. Returns the time until the next retry.
    fn retry_due(&mut self) -> io::Result<Timespec> {
        let mut sleep_nanos = IDLE_NANOS;
        while let Some(due) = self.shared.retries.next_at() {
            let now = now_nanos();
            if due > now {
                sleep_nanos = sleep_nanos.min(due - now);
                break;
            }
            let (connection, lane) = self.shared.retries.take_next().expect("it is due");
            let connection = &mut self.connections[connection as usize];
            connection.retry(self.driver, &mut self.shared, &self.epoll, lane)?;
        }
        // The value is less than a second.
        Ok(Timespec { tv_sec: 0, tv_nsec: sleep_nanos as i64 })
    }

    fn check_stall(&self) -> io::Result<()> {
        if now_nanos() - self.last_reply_at < STALL_NANOS_MAX {
            return Ok(());
        }
        let busy = self.shared.busy;
        let text = format!("the server answered none of {busy} requests for 20 s");
        Err(Error::new(ErrorKind::TimedOut, text))
    }
}

/// Returns a key of [`KEY_SIZE_BYTES`].
pub(crate) fn key(salt: u64, number: usize) -> [u8; KEY_SIZE_BYTES] {
    let mut key = [b'0'; KEY_SIZE_BYTES];
    let text = format!("bench/{salt}/{number}");
    key[KEY_SIZE_BYTES - text.len()..].copy_from_slice(text.as_bytes());
    key
}

#[cfg(test)]
mod tests;
