//! Waits for a condition in real time.

use std::time::{Duration, Instant};

/// Pause between two checks of a condition.
const POLL: Duration = Duration::from_millis(10);

/// Checks a condition until it holds. Returns `false` if it does not hold within the time limit.
#[expect(clippy::disallowed_methods, reason = "real processes run in real time")]
pub fn wait_until(time_max: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let start = Instant::now();
    while !condition() {
        if start.elapsed() > time_max {
            return false;
        }
        std::thread::sleep(POLL);
    }
    true
}
