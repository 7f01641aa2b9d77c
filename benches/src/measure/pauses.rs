//! The longest pause of a server while its table grows and shrinks, and the memory that it gives
//! back.
//!
//! A pause is the processor time that the server uses during one round trip of a small batch. So
//! time in which other programs have the processor does not count.

use std::io::{self, Error};
use std::thread::sleep;
use std::time::Duration;

use serde::Serialize;

use super::hold::{Grant, Holder, batches};
use crate::clock::{ProcessClock, now_nanos};
use crate::driver::{AnyDriver, LEASE_SECONDS_MAX, Receipts};
use crate::process::Process;
use crate::system::System;

/// Requests in a round trip. They take the server a small part of a millisecond.
const BATCH_KEYS: usize = 128;
/// One of this many keys stays held at first. They are spread evenly.
const SURVIVOR_STEP: usize = 100;
/// Time between two pairs of requests to a server that has no other load.
const PROBE_GAP: Duration = Duration::from_micros(200);

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Pauses {
    pub(crate) keys: usize,
    pub(crate) growing_micros: f64,
    /// Includes the seconds after the releases.
    pub(crate) shrinking_micros: f64,
    pub(crate) peak_bytes: u64,
    /// Resident memory at the end of the settling time, after 99 % of the keys were released.
    pub(crate) settled_bytes: u64,
    pub(crate) settle_seconds: f64,
}

/// Acquires `keys` keys, releases 99 % of them, and watches the server for `settle_nanos`. Then
/// releases the rest, and watches it for half as long.
pub(crate) fn run(
    system: System,
    server: &Process,
    keys: usize,
    settle_nanos: u64,
) -> io::Result<Pauses> {
    match &system.driver(LEASE_SECONDS_MAX) {
        AnyDriver::Ticketing(driver) => run_with(driver, server, keys, settle_nanos),
        AnyDriver::Redis(driver) => run_with(driver, server, keys, settle_nanos),
        AnyDriver::Etcd(_) => Err(Error::other("etcd is too slow for so many keys")),
    }
}

fn run_with<D: Receipts>(
    driver: &D,
    server: &Process,
    keys: usize,
    settle_nanos: u64,
) -> io::Result<Pauses> {
    let (mut holder, clock) =
        (Holder::open(driver, server.address(), BATCH_KEYS)?, server.clock()?);
    let (mut most, mut survivors) = (Vec::with_capacity(keys), Vec::new());
    let mut watch = Watch::start(clock)?;
    for numbers in batches(keys, BATCH_KEYS) {
        for grant in holder.take(numbers)? {
            let survives = grant.number.is_multiple_of(SURVIVOR_STEP);
            if survives { &mut survivors } else { &mut most }.push(grant);
        }
        watch.lap()?;
    }
    let growing_micros = watch.finish()?;

    let mut watch = Watch::start(clock)?;
    let mut shrink = |grants: &[Grant], settle_nanos: u64| {
        for batch in grants.chunks(BATCH_KEYS) {
            holder.release(batch)?;
            watch.lap()?;
        }
        let end = now_nanos() + settle_nanos;
        while now_nanos() < end {
            sleep(PROBE_GAP);
            let probe: Vec<Grant> = holder.take(keys..keys + 1)?.collect();
            watch.lap()?;
            holder.release(&probe)?;
            watch.lap()?;
        }
        server.memory()
    };
    let settled = shrink(&most, settle_nanos)?;
    shrink(&survivors, settle_nanos / 2)?;
    Ok(Pauses {
        keys,
        growing_micros,
        shrinking_micros: watch.finish()?,
        peak_bytes: settled.peak_bytes,
        settled_bytes: settled.resident_bytes,
        settle_seconds: settle_nanos as f64 / 1e9,
    })
}

/// Reads the server's clock after each round trip.
struct Watch {
    clock: ProcessClock,
    laps: Laps,
}

impl Watch {
    fn start(clock: ProcessClock) -> io::Result<Self> {
        let start = Mark { wall_nanos: now_nanos(), cpu_nanos: clock.nanos()? };
        Ok(Self { clock, laps: Laps::new(start) })
    }

    fn lap(&mut self) -> io::Result<()> {
        self.laps.add(Mark { wall_nanos: now_nanos(), cpu_nanos: self.clock.nanos()? });
        Ok(())
    }

    /// Returns the longest pause, in microseconds.
    fn finish(mut self) -> io::Result<f64> {
        // A lap is judged at the end of the next one.
        sleep(PROBE_GAP);
        self.lap()?;
        Ok(self.laps.longest_micros)
    }
}

#[derive(Clone, Copy, Debug)]
struct Mark {
    wall_nanos: u64,
    cpu_nanos: u64,
}

/// The longest pause so far, and the start and the end of the last lap.
struct Laps {
    longest_micros: f64,
    last: [Mark; 2],
}

impl Laps {
    fn new(start: Mark) -> Self {
        Self { longest_micros: 0.0, last: [start; 2] }
    }

    /// The clock of a server that is still running lags, so a part of a pause may show only in the
    /// next lap. That lap's processor time counts too, up to the real length of this one.
    fn add(&mut self, next: Mark) {
        let [start, end] = self.last;
        let nanos = (next.cpu_nanos - start.cpu_nanos).min(end.wall_nanos - start.wall_nanos);
        self.longest_micros = self.longest_micros.max(nanos as f64 / 1e3);
        self.last = [end, next];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes the real time and the processor time of each lap, in microseconds.
    fn longest(times: &[(u64, u64)]) -> f64 {
        let mut mark = Mark { wall_nanos: 0, cpu_nanos: 0 };
        let mut laps = Laps::new(mark);
        for (wall, cpu) in times {
            mark.wall_nanos += wall * 1_000;
            mark.cpu_nanos += cpu * 1_000;
            laps.add(mark);
        }
        laps.longest_micros
    }

    #[test]
    fn time_without_the_processor_is_no_pause() {
        assert_eq!(longest(&[(100, 50), (90_000, 50), (100, 50), (100, 50)]), 100.0);
    }

    #[test]
    fn a_pause_is_whole_although_the_clock_lags() {
        let pause = longest(&[(100, 50), (5_000, 2_000), (100, 3_050), (100, 50)]);
        assert_eq!(pause, 5_000.0);
    }

    #[test]
    fn a_tick_of_the_clock_of_a_busy_server_is_no_pause() {
        assert_eq!(longest(&[(500, 0), (500, 0), (500, 4_000), (500, 0)]), 500.0);
    }
}
