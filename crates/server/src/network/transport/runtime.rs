//! The tokio runtime of the server.

use std::io;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

/// Longer than any process runs.
const FOR_EVER: Duration = Duration::from_secs(u32::MAX as u64);

/// Creates a runtime with `thread_count` I/O threads. If that is 1, it runs on the calling thread,
/// which avoids cross-thread scheduling. Idle threads sleep immediately, because spinning cuts
/// throughput to a third on a shared core.
///
/// # Errors
/// If tokio can't set up its I/O driver, for example for lack of file descriptors.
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

/// Starts a blocking thread in advance, for DNS lookups of peers. tokio starts such threads on
/// demand, and panics if the system refuses to create the first one.
pub(crate) fn start_lookup_thread() {
    tokio::task::spawn_blocking(|| ());
}
