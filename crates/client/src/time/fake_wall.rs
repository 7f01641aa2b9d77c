//! Replaces the wall clock in the tests of this crate.

use std::cell::Cell;
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

thread_local! {
    static WALL_ORIGIN: Instant = Instant::now();
    /// By how much the wall clock is ahead, as after a suspension.
    pub(crate) static WALL_LEAD: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// The wall clock of these tests. It follows the paused clock.
pub(crate) fn wall() -> SystemTime {
    SystemTime::UNIX_EPOCH + WALL_ORIGIN.with(Instant::elapsed) + WALL_LEAD.get()
}
