//! Tracks the round-trip times to peers, which affect election timeouts and the choice of leader.

use std::time::Duration;
use ticketing_raft_log::limits::SLOT_COUNT_MAX;

/// How many recent measurements are kept per peer. The shortest one is used, so that a busy or
/// paused process doesn't seem further away than it is.
const MEASUREMENT_COUNT: usize = 8;

/// The latest measurements of each slot.
#[derive(Debug)]
pub(crate) struct RoundTrips(Vec<Measurements>);

#[derive(Clone, Copy, Debug, Default)]
struct Measurements {
    latest: [Option<Duration>; MEASUREMENT_COUNT],
    next: usize,
    /// The shortest time since the link was opened.
    best: Option<Duration>,
}

impl Measurements {
    fn recent(&self) -> Option<Duration> {
        self.latest.iter().flatten().min().copied()
    }
}

impl RoundTrips {
    pub(crate) fn new(slot_count: u8) -> Self {
        Self(vec![Measurements::default(); usize::from(slot_count)])
    }

    pub(crate) fn add(&mut self, slot: u8, measured: Duration) {
        let Measurements { latest, next, best } = &mut self.0[usize::from(slot)];
        latest[*next] = Some(measured);
        *next = (*next + 1) % MEASUREMENT_COUNT;
        *best = Some(best.map_or(measured, |best| best.min(measured)));
    }

    /// Forgets a slot's best round-trip time, because a new link may take a different route.
    pub(crate) fn reset_best(&mut self, slot: u8) {
        self.0[usize::from(slot)].best = None;
    }

    /// The round-trip time to the nearest majority, made up of this node and peers from `slots`. If
    /// this node `is_busy`, recent measurements include its own queueing delay, so the shortest
    /// time ever measured on each link is used instead.
    pub(crate) fn to_majority(
        &self,
        slots: impl Iterator<Item = u8>,
        is_busy: bool,
    ) -> Option<Duration> {
        let mut times = [Duration::MAX; SLOT_COUNT_MAX];
        for slot in slots.map(usize::from) {
            let time = if is_busy { self.0[slot].best } else { self.0[slot].recent() };
            times[slot] = time.unwrap_or(Duration::MAX);
        }
        times.sort_unstable();
        times[..self.0.len() / 2].last().copied().filter(|time| *time < Duration::MAX)
    }

    /// The round-trip time to the farthest peer, or zero if nothing has been measured yet.
    pub(crate) fn longest(&self) -> Duration {
        self.0.iter().filter_map(Measurements::recent).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_farthest_node_counts_by_its_shortest_recent_time() {
        let mut round_trips = RoundTrips::new(3);
        assert_eq!(round_trips.longest(), Duration::ZERO);
        let milliseconds = Duration::from_millis;
        round_trips.add(0, milliseconds(2));
        for measured in [3_000, 90, 110] {
            round_trips.add(2, milliseconds(measured));
        }
        assert_eq!(round_trips.longest(), milliseconds(90));
        // The way has become longer.
        (0..MEASUREMENT_COUNT).for_each(|_| round_trips.add(2, milliseconds(150)));
        assert_eq!(round_trips.longest(), milliseconds(150));
    }
}
