//! Shares the I/O threads between connections whose input never ends.

use crate::limits::{FIRST_READ_SIZE_BYTES_MIN, FIRST_READS_SIZE_BYTES_MAX, READ_SIZE_BYTES};
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::Semaphore;
use tokio::task::yield_now;

/// The line of connections that have more input than one turn takes.
#[derive(Debug)]
pub(crate) struct Turns {
    first: Semaphore,
    /// The open connections.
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

    /// How much a connection may read before it has to wait in line. All of them may get input at
    /// the same moment, and a client that sends little then waits for all these reads.
    pub(crate) fn first_read_size_bytes(&self) -> usize {
        let count = self.connection_count.load(Ordering::Relaxed).max(1);
        let share = FIRST_READS_SIZE_BYTES_MAX / count;
        share.clamp(FIRST_READ_SIZE_BYTES_MIN, READ_SIZE_BYTES)
    }

    /// Waits until the others in line have had a turn each. Before every single turn, tokio polls
    /// all sockets and runs the tasks that have become ready. So a client that sends little waits
    /// for one turn of a busy one, however many of those there are.
    pub(crate) async fn wait(&self) {
        let _first = self.first.acquire().await;
        // Waking the task here instead would make tokio run it again before it polls the sockets.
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
