//! Holding many keys, and the memory for each.

use std::io::{self, Error, Write};
use std::net::{SocketAddr, TcpStream};
use std::ops::Range;
use std::time::Duration;

use serde::Serialize;

use crate::buffer::{BUFFER_SIZE_BYTES, PartialFrame};
use crate::driver::{Driver, Event, LEASE_SECONDS_MAX, Receipts, with_driver};
use crate::load::key;
use crate::process::Process;
use crate::system::System;

/// Most pending requests while a table is filled.
pub(super) const FILL_BATCH_KEYS: usize = 512;
/// etcd holds fewer keys, because a million would take it minutes.
const ETCD_KEYS: usize = 10_000;
/// The salt of held keys. Workloads take theirs from the clock.
const SALT: u64 = 0;
/// A server that does not answer for this long has failed.
const STALL_TIME_MAX: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Held {
    pub(crate) keys: usize,
    /// Growth of resident memory per key.
    pub(crate) bytes_per_key: f64,
}

/// Holds keys in a new server.
pub(crate) fn run(system: System, server: &Process, keys: usize) -> io::Result<Held> {
    let keys = if system == System::Etcd { keys.min(ETCD_KEYS) } else { keys };
    let before = server.memory()?.resident_bytes;
    with_driver!(&system.driver(LEASE_SECONDS_MAX), |driver| fill(driver, server.address(), keys))?;
    let growth = server.memory()?.resident_bytes.saturating_sub(before);
    Ok(Held { keys, bytes_per_key: growth as f64 / keys as f64 })
}

/// Acquires keys and leaves them held. Locks stay held when the connection closes.
pub(crate) fn fill<D: Driver>(driver: &D, address: SocketAddr, count: usize) -> io::Result<()> {
    let mut holder = Holder::open(driver, address, FILL_BATCH_KEYS)?;
    batches(count, FILL_BATCH_KEYS).try_for_each(|numbers| holder.acquire(numbers))
}

/// Divides the numbers below `count` into ranges of at most `size`.
pub(super) fn batches(count: usize, size: usize) -> impl Iterator<Item = Range<usize>> {
    (0..count).step_by(size).map(move |start| start..count.min(start + size))
}

/// What releases a held key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Grant {
    pub(super) number: usize,
    receipt: u64,
}

/// A connection that acquires and releases numbered keys, one batch per round trip.
pub(super) struct Holder<'a, D: Driver> {
    driver: &'a D,
    stream: TcpStream,
    session: D::Session,
    lanes: Vec<D::Lane>,
    input: Box<[u8]>,
    output: Vec<u8>,
    partial: PartialFrame,
}

impl<'a, D: Driver> Holder<'a, D> {
    /// `batch_keys` is the size of the largest batch.
    pub(super) fn open(driver: &'a D, address: SocketAddr, batch_keys: usize) -> io::Result<Self> {
        let (stream, session) = driver.open(address, batch_keys)?;
        stream.set_read_timeout(Some(STALL_TIME_MAX))?;
        let lanes = (0..batch_keys).map(|_| driver.lane(&session, &key(SALT, 0))).collect();
        let input = vec![0; BUFFER_SIZE_BYTES].into_boxed_slice();
        let (output, partial) = (Vec::new(), PartialFrame::default());
        Ok(Self { driver, stream, session, lanes, input, output, partial })
    }

    fn acquire(&mut self, numbers: Range<usize>) -> io::Result<()> {
        for (index, number) in numbers.clone().enumerate() {
            let lane = &mut self.lanes[index];
            self.driver.rekey(lane, &key(SALT, number));
            self.driver.acquire(&mut self.session, index, lane, &mut self.output);
        }
        self.exchange(numbers.len())
    }

    /// Sends the output, and waits until `left` requests have succeeded.
    fn exchange(&mut self, mut left: usize) -> io::Result<()> {
        while left > 0 {
            self.stream.write_all(&self.output)?;
            self.output.clear();
            let size = self.partial.read(&mut self.stream, &mut self.input)?;
            let mut rest = &self.input[..size];
            loop {
                let (session, lanes) = (&mut self.session, &mut self.lanes);
                let event = self.driver.event(session, lanes, rest, &mut self.output);
                let Some((event, used)) = event.map_err(|fault| Error::other(fault.to_string()))?
                else {
                    break;
                };
                rest = &rest[used..];
                match event {
                    Event::Housekeeping => {}
                    Event::Granted { .. } | Event::Released { .. } => left -= 1,
                    Event::Denied { .. } => return Err(Error::other("a free key was denied")),
                }
            }
            self.partial.keep(rest);
        }
        Ok(())
    }
}

impl<D: Receipts> Holder<'_, D> {
    /// Acquires the keys, and returns their grants.
    pub(super) fn take(
        &mut self,
        numbers: Range<usize>,
    ) -> io::Result<impl Iterator<Item = Grant>> {
        self.acquire(numbers.clone())?;
        let grant = |(number, lane)| Grant { number, receipt: D::receipt(lane) };
        Ok(numbers.zip(&self.lanes).map(grant))
    }

    /// Fails if one of the keys is not held.
    pub(super) fn release(&mut self, grants: &[Grant]) -> io::Result<()> {
        for (index, grant) in grants.iter().enumerate() {
            let lane = &mut self.lanes[index];
            self.driver.rekey(lane, &key(SALT, grant.number));
            D::set_receipt(lane, grant.receipt);
            self.driver.release(&mut self.session, index, lane, &mut self.output);
        }
        self.exchange(grants.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_cover_every_number_once() {
        assert_eq!(batches(5, 2).collect::<Vec<_>>(), [0..2, 2..4, 4..5]);
        assert_eq!(batches(0, 2).count(), 0);
    }
}
