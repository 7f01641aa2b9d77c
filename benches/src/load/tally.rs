//! Counters of a run.

use crate::histogram::Histogram;

#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    /// Completed pairs of acquire and release.
    pub(crate) pairs: u64,
    /// Answered requests, including denied ones.
    pub(crate) requests: u64,
    /// Acquires that were denied because the key was taken.
    pub(crate) denied: u64,
    /// Time from request to reply. For a retried acquire, from the first attempt.
    pub(crate) latency: Histogram,
    /// Time from an acquire of a shared key to its grant, with all retries.
    pub(crate) wait: Histogram,
    /// The longest of these times, also among the waits that ended after the load.
    pub(crate) longest_wait_nanos: u64,
    /// Time from a release to the next grant, if a worker was waiting.
    pub(crate) hand_off: Histogram,
}

impl Tally {
    pub(crate) fn clear(&mut self) {
        self.pairs = 0;
        self.requests = 0;
        self.denied = 0;
        self.latency.clear();
        self.wait.clear();
        self.longest_wait_nanos = 0;
        self.hand_off.clear();
    }
}
