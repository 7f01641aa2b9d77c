//! One run of a workload, in which the systems take short turns.
//!
//! The speed of a virtual machine changes within seconds, by more than most changes of the code. So
//! all systems run at the same time, and the load moves between them many times per second.

use std::io::{self, Error};

use super::meter::Reading;
use super::throughput::Sample;
use crate::cell::Cell;
use crate::clock::now_nanos;
use crate::driver::{Driver, with_driver};
use crate::load::{Load, Tally};
use crate::subject::Subject;

/// How long the load stays with one system: many round trips even of a deep pipeline.
pub(crate) const TURN_NANOS: u64 = 50_000_000;
/// The same for shared keys. All waits end with a turn, so a short one would hide starvation.
pub(crate) const CONTENDED_TURN_NANOS: u64 = 500_000_000;
/// Time before the measurement, to fill caches.
const WARM_UP_NANOS: u64 = 100_000_000;

/// Gives each subject the load for `nanos` in all. One that fails leaves the run.
pub(crate) fn run(subjects: &[&Subject], cell: Cell, nanos: u64) -> Vec<io::Result<Sample>> {
    let open = |subject| Runner::open(subject, cell, WARM_UP_NANOS.min(nanos));
    let mut runners: Vec<_> = subjects.iter().copied().map(open).collect();
    let turn_nanos = nanos.min(if cell.is_contended() { CONTENDED_TURN_NANOS } else { TURN_NANOS });
    for round in 0..nanos.div_ceil(turn_nanos) {
        for place in order(runners.len(), round) {
            // A system that needs long to answer its last requests has fewer turns.
            if let Ok(runner) = &mut runners[place]
                && runner.spent.nanos < (round + 1) * turn_nanos
                && let Err(error) = runner.turn(turn_nanos, cell.is_contended())
            {
                runners[place] = Err(error);
            }
        }
    }
    runners.into_iter().map(|runner| runner?.sample()).collect()
}

/// Forwards and backwards in turn, so that a steady change of the machine's speed cancels out.
fn order(count: usize, round: u64) -> impl Iterator<Item = usize> {
    (0..count).map(move |place| if round.is_multiple_of(2) { place } else { count - 1 - place })
}

/// A [`Load`] with any driver.
trait AnyLoad {
    /// Starts all workers, and lets them work for `nanos`.
    fn work(&mut self, nanos: u64) -> io::Result<()>;
    fn drain(&mut self) -> io::Result<()>;
    fn tally(&self) -> &Tally;
    fn reset(&mut self);
}

impl<D: Driver> AnyLoad for Load<'_, D> {
    fn work(&mut self, nanos: u64) -> io::Result<()> {
        self.start()?;
        self.run(nanos, &mut None)
    }

    fn drain(&mut self) -> io::Result<()> {
        Load::drain(self)
    }

    fn tally(&self) -> &Tally {
        Load::tally(self)
    }

    fn reset(&mut self) {
        Load::reset(self);
    }
}

/// A subject in a run.
struct Runner<'a> {
    subject: &'a Subject,
    load: Box<dyn AnyLoad + 'a>,
    spent: Reading,
    /// Pairs, requests and denials that came after the measured time.
    uncounted: [u64; 3],
}

impl<'a> Runner<'a> {
    fn open(subject: &'a Subject, cell: Cell, warm_up_nanos: u64) -> io::Result<Self> {
        subject.wake()?;
        // A new salt, so that earlier runs cannot have left these keys locked.
        let (endpoint, shape, salt) = (subject.endpoint(), cell.shape(), now_nanos());
        let mut load: Box<dyn AnyLoad + 'a> = with_driver!(&subject.driver, |driver| {
            Box::new(Load::open(driver, endpoint, shape, salt)?)
        });
        load.work(warm_up_nanos)?;
        load.drain()?;
        load.reset();
        subject.rest()?;
        Ok(Self { subject, load, spent: Reading::default(), uncounted: [0; 3] })
    }

    /// Runs the load for `nanos`, and then until every request is answered. With shared keys, that
    /// end counts only for the longest wait: the last workers of a polling system mostly
    /// sleep.
    fn turn(&mut self, nanos: u64, is_contended: bool) -> io::Result<()> {
        self.subject.wake()?;
        let parties = self.subject.parties();
        let before = Reading::take(&parties)?;
        // Taking the reading is not part of the turn.
        let before = Reading { nanos: now_nanos(), ..before };
        self.load.work(nanos)?;
        if !is_contended {
            self.load.drain()?;
        }
        self.spent = self.spent.plus(Reading::take(&parties)?.since(before));
        let counted = counts(self.load.tally());
        self.load.drain()?;
        for (at, count) in counts(self.load.tally()).into_iter().enumerate() {
            self.uncounted[at] += count - counted[at];
        }
        self.subject.rest()
    }

    fn sample(self) -> io::Result<Sample> {
        let (mut tally, [pairs, requests, denied]) = (self.load.tally().clone(), self.uncounted);
        tally.pairs -= pairs;
        tally.requests -= requests;
        tally.denied -= denied;
        if tally.pairs == 0 {
            return Err(Error::other("no pair was completed; use more --seconds"));
        }
        Ok(Sample::of(&tally, self.spent, self.subject.parties().server.memory()?.peak_bytes))
    }
}

fn counts(tally: &Tally) -> [u64; 3] {
    [tally.pairs, tally.requests, tally.denied]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_other_round_goes_backwards() {
        let places: Vec<usize> = (0..3).flat_map(|round| order(3, round)).collect();
        assert_eq!(places, [0, 1, 2, 2, 1, 0, 0, 1, 2]);
    }
}
