//! Replaces the wall clock in the tests of this crate.

use std::cell::Cell;
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

thread_local! {
    static WALL_ORIGIN: Instant = Instant::now();
    /// How far the wall clock is ahead of Tokio's clock. Tests set it to simulate a suspension.
    pub(crate) static WALL_LEAD: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Returns the fake wall-clock time, which follows Tokio's paused clock.
pub(crate) fn wall() -> SystemTime {
    SystemTime::UNIX_EPOCH + WALL_ORIGIN.with(Instant::elapsed) + WALL_LEAD.get()
}
