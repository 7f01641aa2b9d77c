//! How long a message to another node and its answer take. The timeouts of elections follow it.

use std::time::Duration;

/// Number of measurements in which the shortest one counts, so that a busy or paused process does
/// not make its way look longer.
const MEASUREMENT_COUNT: usize = 8;

/// The latest measurements of each slot.
#[derive(Debug)]
pub(crate) struct RoundTrips(Vec<Measurements>);

#[derive(Clone, Copy, Debug, Default)]
struct Measurements {
    latest: [Option<Duration>; MEASUREMENT_COUNT],
    next: usize,
}

impl RoundTrips {
    pub(crate) fn new(slot_count: u8) -> Self {
        Self(vec![Measurements::default(); usize::from(slot_count)])
    }

    pub(crate) fn add(&mut self, slot: u8, measured: Duration) {
        let Measurements { latest, next } = &mut self.0[usize::from(slot)];
        latest[*next] = Some(measured);
        *next = (*next + 1) % MEASUREMENT_COUNT;
    }

    /// The time to the farthest node. Zero until it is known.
    pub(crate) fn longest(&self) -> Duration {
        let to_slot = |slot: &Measurements| slot.latest.iter().flatten().min().copied();
        self.0.iter().filter_map(to_slot).max().unwrap_or_default()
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
