//! Shares the I/O threads fairly between connections that send non-stop.
//!
//! Such a client must not delay the others, so these connections are served one at a time, and all
//! sockets are polled in between. The more connections there are, the less each may read at once.

use crate::limits::{FIRST_READ_SIZE_BYTES_MIN, FIRST_READS_SIZE_BYTES_MAX, READ_SIZE_BYTES};
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::Semaphore;
use tokio::task::yield_now;

/// The queue in which connections wait when they have more input than they may process at once.
/// Some other long jobs, such as counting each client's keys, also wait here between batches.
#[derive(Debug)]
pub(crate) struct Turns {
    first: Semaphore,
    /// The number of authenticated client connections.
    connection_count: AtomicUsize,
}

impl Turns {
    pub(crate) fn new() -> Self {
        Self { first: Semaphore::new(1), connection_count: AtomicUsize::new(0) }
    }

    pub(crate) fn record_opened(&self) {
        self.connection_count.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn record_closed(&self) {
        self.connection_count.fetch_sub(1, Ordering::Relaxed);
    }

    /// How much a connection may read before it must queue for another turn. This shrinks as
    /// connections are added: if all get input at once, a light client waits for all their reads.
    pub(crate) fn first_read_size_bytes(&self) -> usize {
        let count = self.connection_count.load(Ordering::Relaxed).max(1);
        let share = FIRST_READS_SIZE_BYTES_MAX / count;
        share.clamp(FIRST_READ_SIZE_BYTES_MIN, READ_SIZE_BYTES)
    }

    /// Waits until each task ahead in the queue has had a turn. Between turns, tokio polls all
    /// sockets and runs the tasks that are ready. So a light client only waits for one busy
    /// connection's turn, however many busy connections there are.
    pub(crate) async fn wait(&self) {
        let _first = self.first.acquire().await;
        // With a plain self-wake, tokio would run this task again before polling the sockets.
        yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_connections_read_little_before_they_wait_in_line() {
        let turns = Turns::new();
        turns.record_opened();
        assert_eq!(turns.first_read_size_bytes(), READ_SIZE_BYTES);
        for count in 2..8_000 {
            turns.record_opened();
            assert!(count * turns.first_read_size_bytes() <= FIRST_READS_SIZE_BYTES_MAX);
        }
        (2..8_000).for_each(|_| turns.record_closed());
        assert_eq!(turns.first_read_size_bytes(), READ_SIZE_BYTES);
    }
}
