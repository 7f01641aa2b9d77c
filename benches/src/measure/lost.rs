//! Time until the next client has the key after another one has lost its connection.

use std::io::{self, Error, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread::sleep;
use std::time::Duration;

use serde::Serialize;

use crate::buffer::{BUFFER_SIZE_BYTES, PartialFrame};
use crate::clock::now_nanos;
use crate::driver::{self, Driver, Event, with_driver};
use crate::load::key;
use crate::process::Process;
use crate::system::System;

/// The lease of the locks that are lost. A system that leaves a lock to its lease needs this long.
pub(crate) const LEASE_SECONDS: u8 = 5;
/// Time for a request to reach the server, and for a reply to be sent.
const PAUSE: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Lost {
    /// The connection of a client that was waiting before the next one. Counted from the release of
    /// the lock.
    pub(crate) waiter_millis: f64,
    /// A connection with a grant that the client had not read. Counted from the loss.
    pub(crate) grant_millis: f64,
}

pub(crate) fn run(system: System, server: &Process) -> io::Result<Lost> {
    // etcd's lease also runs while its client waits, so the next client needs a longer one.
    let (losing, lasting) = (system.driver(LEASE_SECONDS), system.driver(driver::LEASE_SECONDS));
    with_driver!(&losing, |losing| {
        with_driver!(&lasting, |lasting| run_with(losing, lasting, server.address()))
    })
}

fn run_with(driver: &impl Driver, lasting: &impl Driver, address: SocketAddr) -> io::Result<Lost> {
    let open = |key: &[u8]| Client::open(driver, address, key);
    let contested = key(now_nanos(), 0);
    let (mut holder, mut lost) = (open(&contested)?, open(&contested)?);
    let mut next = Client::open(lasting, address, &contested)?;
    holder.acquire()?;
    holder.wait_for(Event::Granted { lane: 0 })?;
    lost.queue()?;
    next.queue()?;
    drop(lost);
    sleep(PAUSE);
    let released = now_nanos();
    holder.release()?;
    next.wait_for(Event::Granted { lane: 0 })?;
    let waiter_millis = millis_since(released);

    let contested = key(now_nanos(), 1);
    let (mut lost, mut next) = (open(&contested)?, Client::open(lasting, address, &contested)?);
    lost.queue()?;
    next.queue()?;
    let cut = now_nanos();
    let Client { stream, session, .. } = lost;
    drop(stream);
    driver.recover(address, &session)?;
    next.wait_for(Event::Granted { lane: 0 })?;
    Ok(Lost { waiter_millis, grant_millis: millis_since(cut) })
}

fn millis_since(start: u64) -> f64 {
    (now_nanos() - start) as f64 / 1e6
}

/// A connection with one lane.
struct Client<'a, D: Driver> {
    driver: &'a D,
    stream: TcpStream,
    session: D::Session,
    lanes: Vec<D::Lane>,
    input: Box<[u8]>,
    partial: PartialFrame,
}

impl<'a, D: Driver> Client<'a, D> {
    fn open(driver: &'a D, address: SocketAddr, key: &[u8]) -> io::Result<Self> {
        let (stream, session) = driver.open(address, 1)?;
        let lanes = vec![driver.lane(&session, key)];
        let input = vec![0; BUFFER_SIZE_BYTES].into_boxed_slice();
        Ok(Self { driver, stream, session, lanes, input, partial: PartialFrame::default() })
    }

    fn acquire(&mut self) -> io::Result<()> {
        let mut output = Vec::new();
        self.driver.acquire(&mut self.session, 0, &mut self.lanes[0], &mut output);
        self.stream.write_all(&output)
    }

    /// Sends an acquire, and gives it the time to arrive.
    fn queue(&mut self) -> io::Result<()> {
        self.acquire()?;
        sleep(PAUSE);
        Ok(())
    }

    fn release(&mut self) -> io::Result<()> {
        let mut output = Vec::new();
        self.driver.release(&mut self.session, 0, &mut self.lanes[0], &mut output);
        self.stream.write_all(&output)
    }

    /// Waits for an event. An acquire that was denied is repeated.
    fn wait_for(&mut self, wanted: Event) -> io::Result<()> {
        loop {
            let size = self.partial.read(&mut self.stream, &mut self.input)?;
            let (mut start, mut output) = (0, Vec::new());
            loop {
                let rest = &self.input[start..size];
                let event =
                    self.driver.event(&mut self.session, &mut self.lanes, rest, &mut output);
                let event = event.map_err(|fault| Error::other(fault.to_string()))?;
                let Some((event, used)) = event else { break };
                start += used;
                if event == wanted {
                    return Ok(());
                }
                if let Event::Denied { .. } = event {
                    sleep(Duration::from_nanos(D::RETRY_DELAY_NANOS));
                    self.acquire()?;
                }
            }
            self.partial.keep(&self.input[start..size]);
            self.stream.write_all(&output)?;
        }
    }
}
