//! Decides when a leader proposes its pending requests as a log entry.
//!
//! Every entry costs the leader a write and a read per follower, whatever its size. The leader
//! therefore first gathers the requests that have already arrived, but never waits for more. A
//! timer is only needed if commits are slow, as between distant nodes: the engine then spreads
//! entries over the time that a commit takes.

use super::node::SharedNode;
use std::pin::pin;
use std::time::Duration;
use ticketing_lock_core::Instant;
use tokio::sync::Notify;
use tokio::time::timeout;

/// Maximum number of times that a leader polls the sockets to gather requests for one log entry.
const GATHER_POLL_COUNT_MAX: usize = 5;
/// A leader stops polling for more requests once it has been gathering an entry for this long.
const GATHER_TIME_MAX: Duration = Duration::from_millis(1);

pub(crate) async fn propose(shared: SharedNode) {
    let mut pause = None;
    loop {
        match pause {
            Some(pause) => _ = timeout(pause, shared.proposals.notified()).await,
            None => shared.proposals.notified().await,
        }
        gather(&shared.proposals, || shared.now()).await;
        pause = shared.engine(|engine, now| {
            engine.propose(now);
            engine.proposal_pause(now)
        });
    }
}

/// Yields to other tasks until polling the sockets brings no more work, or until
/// [`GATHER_POLL_COUNT_MAX`] or [`GATHER_TIME_MAX`] is reached.
async fn gather(work: &Notify, now: impl Fn() -> Instant) {
    let start = now();
    for _ in 0..GATHER_POLL_COUNT_MAX {
        // Yielding makes tokio run the ready tasks, poll the sockets, and run the tasks this wakes.
        tokio::task::yield_now().await;
        let has_more = pin!(work.notified()).enable();
        if !has_more || start.until(now()) >= GATHER_TIME_MAX {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use std::task::{Context, Waker};

    /// The polls that it takes if so many bring work, and each takes this long.
    fn poll_count(busy_count: usize, each: Duration) -> usize {
        let (work, now) = (Notify::new(), Cell::new(Instant::from_nanos(1)));
        let (mut gathering, mut count) = (pin!(gather(&work, || now.get())), 0);
        while gathering.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
            count += 1;
            now.set(now.get().after(each));
            if count <= busy_count {
                work.notify_one();
            }
        }
        count
    }

    #[test]
    fn it_ends_with_the_first_poll_that_brings_nothing() {
        assert_eq!([0, 2].map(|busy_count| poll_count(busy_count, Duration::ZERO)), [1, 3]);
    }

    #[test]
    fn requests_that_never_end_do_not_hold_up_an_entry() {
        assert_eq!(poll_count(usize::MAX, Duration::ZERO), GATHER_POLL_COUNT_MAX);
        assert_eq!(poll_count(usize::MAX, GATHER_TIME_MAX / 2), 2);
    }
}
