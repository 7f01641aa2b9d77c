//! Notices when the machine stands still.

use crate::clock::now;
use std::thread::{scope, sleep};
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(5);

/// Does the work. Also returns the longest time for which another thread could not run meanwhile.
pub(super) fn longest_during<T: Send>(work: impl FnOnce() -> T + Send) -> (T, Duration) {
    scope(|scope| {
        let (mut last, mut longest) = (now(), Duration::ZERO);
        let worker = scope.spawn(work);
        while !worker.is_finished() {
            sleep(PAUSE);
            longest = longest.max(std::mem::replace(&mut last, now()).elapsed());
        }
        (worker.join().expect("it does not panic"), longest)
    })
}
