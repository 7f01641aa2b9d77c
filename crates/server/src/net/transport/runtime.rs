//! The tokio runtime of the server.

use std::io;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

/// Longer than any process runs.
const FOR_EVER: Duration = Duration::from_secs(u32::MAX as u64);

/// Creates a runtime with this many I/O threads. A single one is the calling thread, which saves
/// the cost of scheduling between threads. An idle thread sleeps at once, because spinning cuts
/// the throughput to a third on a shared core.
///
/// # Errors
/// If the system refuses another thread or file descriptor.
pub fn runtime(thread_count: usize) -> io::Result<Runtime> {
    let mut builder = if thread_count == 1 {
        Builder::new_current_thread()
    } else {
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(thread_count).thread_name("io");
        builder
    };
    builder.enable_all().thread_keep_alive(FOR_EVER).build()
}

/// Starts the thread that looks up the names of peers. tokio would start it when it is needed, and
/// panic if the system refuses it then.
pub(crate) fn start_lookup_thread() {
    tokio::task::spawn_blocking(|| ());
}
