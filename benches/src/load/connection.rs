//! A connection of the load generator, with its workers.

use std::io::{self, Error, ErrorKind, Write};
use std::ops::Range;

use rustix::event::epoll;
use rustix::fd::OwnedFd;

use super::{KEY_SIZE_BYTES, Keys, Shared, key};
use crate::buffer::PartialFrame;
use crate::clock::now_nanos;
use crate::driver::{Driver, Event};
use crate::stream::{Endpoint, Stream};

/// Number of bytes at the start of a fresh key that count the acquires.
const COUNTER_SIZE_BYTES: usize = 8;

pub(super) struct Connection<D: Driver> {
    stream: Stream,
    session: D::Session,
    lanes: Vec<D::Lane>,
    workers: Vec<Worker>,
    input: PartialFrame,
    /// Data that the socket did not accept. Empty unless the server stops reading.
    unsent: Vec<u8>,
    number: u64,
    /// The last key and its number, if each acquire has a new one.
    fresh: Option<([u8; KEY_SIZE_BYTES], u64)>,
}

#[derive(Clone, Copy, Debug)]
struct Worker {
    /// When the request was sent. For a retried acquire, the first attempt.
    sent_at: u64,
    /// Index of its key, if several workers share it.
    contended: Option<usize>,
}

impl<D: Driver> Connection<D> {
    pub(super) fn open(
        driver: &D,
        endpoint: &Endpoint,
        numbers: Range<usize>,
        keys: Keys,
        salt: u64,
    ) -> io::Result<Self> {
        let mut stream = endpoint.connect()?;
        let session = driver.greet(&mut stream, numbers.len())?;
        stream.socket().set_nonblocking(true)?;
        let fresh = (keys == Keys::Fresh).then(|| (key(salt, numbers.start), 0));
        let (mut lanes, mut workers) = (Vec::new(), Vec::new());
        for number in numbers {
            let (key_number, contended) = match keys {
                Keys::Private | Keys::Fresh => (number, None),
                Keys::Shared(count) => (number % count, Some(number % count)),
            };
            lanes.push(driver.lane(&session, &key(salt, key_number)));
            workers.push(Worker { sent_at: 0, contended });
        }
        let (input, unsent) = (PartialFrame::default(), Vec::new());
        Ok(Self { stream, session, lanes, workers, input, unsent, number: 0, fresh })
    }

    pub(super) fn register(&mut self, epoll: &OwnedFd, number: u64) -> io::Result<()> {
        self.number = number;
        let data = epoll::EventData::new_u64(number);
        Ok(epoll::add(epoll, self.stream.socket(), data, epoll::EventFlags::IN)?)
    }

    pub(super) fn start(
        &mut self,
        driver: &D,
        shared: &mut Shared,
        epoll: &OwnedFd,
    ) -> io::Result<()> {
        shared.output.clear();
        let now = now_nanos();
        for lane in 0..self.lanes.len() {
            shared.busy += 1;
            self.acquire(driver, shared, lane, now);
        }
        self.send(&shared.output, epoll)
    }

    pub(super) fn ready(
        &mut self,
        driver: &D,
        shared: &mut Shared,
        epoll: &OwnedFd,
        writable: bool,
    ) -> io::Result<()> {
        if writable {
            self.send(&[], epoll)?;
        }
        let size = match self.input.read(&mut self.stream, &mut shared.input) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
            Err(error) => {
                return Err(Error::new(error.kind(), format!("lost a connection: {error}")));
            }
            Ok(size) => size,
        };
        // Moved out, because the loop also borrows `shared`.
        let input = std::mem::take(&mut shared.input);
        let result = self.handle_replies(driver, shared, &input[..size]);
        shared.input = input;
        result?;
        self.send(&shared.output, epoll)
    }

    /// Handles all complete replies, and appends the next requests to the output.
    fn handle_replies(&mut self, driver: &D, shared: &mut Shared, bytes: &[u8]) -> io::Result<()> {
        let now = now_nanos();
        shared.output.clear();
        let mut rest = bytes;
        loop {
            let event = driver.event(&mut self.session, &mut self.lanes, rest, &mut shared.output);
            let Some((event, size)) = event.map_err(|fault| Error::other(fault.to_string()))?
            else {
                break;
            };
            rest = &rest[size..];
            self.handle(driver, shared, event, now);
        }
        self.input.keep(rest);
        Ok(())
    }

    fn handle(&mut self, driver: &D, shared: &mut Shared, event: Event, now: u64) {
        shared.tally.requests += u64::from(event != Event::Housekeeping);
        match event {
            Event::Housekeeping => {}
            Event::Granted { lane } => {
                let worker = &mut self.workers[lane];
                let waited = now - worker.sent_at;
                worker.sent_at = now;
                // While the load ends, all starved workers are served. That would distort the
                // percentiles.
                let is_typical = shared.looping || worker.contended.is_none();
                if is_typical {
                    shared.tally.latency.record(waited);
                }
                if let Some(index) = worker.contended {
                    let (tally, key) = (&mut shared.tally, &mut shared.contended[index]);
                    tally.longest_wait_nanos = tally.longest_wait_nanos.max(waited);
                    if is_typical {
                        tally.wait.record(waited);
                        if let Some(released_at) = key.released_at {
                            tally.hand_off.record(now - released_at);
                        }
                    }
                    key.waiting -= 1;
                    key.released_at = (key.waiting > 0).then_some(now);
                }
                let lanes = &mut self.lanes[lane];
                driver.release(&mut self.session, lane, lanes, &mut shared.output);
            }
            Event::Released { lane } => {
                shared.tally.latency.record(now - self.workers[lane].sent_at);
                shared.tally.pairs += 1;
                if shared.looping {
                    self.acquire(driver, shared, lane, now);
                } else {
                    shared.busy -= 1;
                }
            }
            Event::Denied { lane } => {
                shared.tally.denied += 1;
                if D::RETRY_DELAY_NANOS == 0 {
                    let frames = &mut self.lanes[lane];
                    driver.acquire(&mut self.session, lane, frames, &mut shared.output);
                } else {
                    shared.retries.plan((self.number, lane), now);
                }
            }
        }
    }

    /// Repeats a denied acquire.
    pub(super) fn retry(
        &mut self,
        driver: &D,
        shared: &mut Shared,
        epoll: &OwnedFd,
        lane: usize,
    ) -> io::Result<()> {
        shared.output.clear();
        driver.acquire(&mut self.session, lane, &mut self.lanes[lane], &mut shared.output);
        self.send(&shared.output, epoll)
    }

    fn acquire(&mut self, driver: &D, shared: &mut Shared, lane: usize, now: u64) {
        let worker = &mut self.workers[lane];
        worker.sent_at = now;
        if let Some(index) = worker.contended {
            shared.contended[index].waiting += 1;
        }
        if let Some((key, count)) = &mut self.fresh {
            *count += 1;
            for (at, letter) in key[..COUNTER_SIZE_BYTES].iter_mut().enumerate() {
                *letter = b'a' + (*count >> (4 * at) & 15) as u8;
            }
            driver.rekey(&mut self.lanes[lane], key);
        }
        driver.acquire(&mut self.session, lane, &mut self.lanes[lane], &mut shared.output);
    }

    /// Sends `bytes` after unsent data. Keeps what the socket does not accept, and requests an
    /// event for when it accepts more.
    fn send(&mut self, bytes: &[u8], epoll: &OwnedFd) -> io::Result<()> {
        let had_unsent = !self.unsent.is_empty();
        if had_unsent {
            self.unsent.extend_from_slice(bytes);
            let sent = write_some(&mut self.stream, &self.unsent)?;
            self.unsent.drain(..sent);
        } else if !bytes.is_empty() {
            let sent = write_some(&mut self.stream, bytes)?;
            self.unsent.extend_from_slice(&bytes[sent..]);
        }
        if had_unsent == self.unsent.is_empty() {
            let mut interest = epoll::EventFlags::IN;
            interest.set(epoll::EventFlags::OUT, !self.unsent.is_empty());
            let data = epoll::EventData::new_u64(self.number);
            epoll::modify(epoll, self.stream.socket(), data, interest)?;
        }
        Ok(())
    }
}

fn write_some(stream: &mut Stream, bytes: &[u8]) -> io::Result<usize> {
    match stream.write(bytes) {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(0),
        other => other,
    }
}
