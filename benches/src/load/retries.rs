//! The workers that were denied a key, and when each tries again.

use std::collections::VecDeque;

/// A worker, by its connection and its lane.
pub(super) type Worker = (u64, usize);

#[derive(Debug)]
pub(super) struct Retries {
    /// With their times, the earliest first.
    planned: VecDeque<(u64, Worker)>,
    delay_nanos: u64,
    /// The least time between two retries. Workers that began together would otherwise stay in
    /// step, and the holder's requests would wait behind all of theirs.
    gap_nanos: u64,
}

impl Retries {
    pub(super) fn new(delay_nanos: u64, worker_count: usize) -> Self {
        let gap_nanos = delay_nanos / worker_count.max(1) as u64;
        Self { planned: VecDeque::with_capacity(worker_count), delay_nanos, gap_nanos }
    }

    pub(super) fn plan(&mut self, worker: Worker, now: u64) {
        let earliest = self.planned.back().map_or(0, |(last, _)| last + self.gap_nanos);
        self.planned.push_back((earliest.max(now + self.delay_nanos), worker));
    }

    /// The time of the next retry.
    pub(super) fn next_at(&self) -> Option<u64> {
        self.planned.front().map(|(at, _)| *at)
    }

    pub(super) fn take_next(&mut self) -> Option<Worker> {
        self.planned.pop_front().map(|(_, worker)| worker)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workers_that_are_denied_together_retry_one_after_the_other() {
        let mut retries = Retries::new(3_000, 3);
        [10, 10, 10, 9_000].into_iter().for_each(|now| retries.plan((0, 0), now));
        let times = std::iter::from_fn(|| retries.next_at().inspect(|_| _ = retries.take_next()));
        assert_eq!(times.collect::<Vec<_>>(), [3_010, 4_010, 5_010, 12_000]);
    }
}
