//! Keeps a paused clock from overtaking the server.
//!
//! In a test with paused time, Tokio jumps to the next timer whenever all tasks wait, also if they
//! wait for a socket. Every time limit would then end before the server could answer.

use crate::limits::{PACE_STEP, TIMER_RESOLUTION};
use crate::time::clock::{self, Instant};
use std::thread;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::sleep;

/// While this lives, a paused clock runs no faster than the real one.
pub(crate) struct Pace(Option<JoinHandle<()>>);

impl Pace {
    /// `now` is a time that the caller has just read. A clock that runs costs one more reading.
    pub(crate) fn begin(now: Instant) -> Self {
        // The servers of this crate's own tests are in memory, and follow the paused clock.
        let is_paused = !cfg!(test) && clock::now() == now && clock::is_faked();
        Self(is_paused.then(|| tokio::spawn(follow_real_time())))
    }
}

impl Drop for Pace {
    fn drop(&mut self) {
        if let Some(task) = &self.0 {
            task.abort();
        }
    }
}

async fn follow_real_time() {
    // Tokio makes no jump while a blocking task runs.
    while spawn_blocking(|| thread::sleep(PACE_STEP + TIMER_RESOLUTION)).await.is_ok() {
        sleep(PACE_STEP).await;
    }
}
