//! How busy the I/O threads are.

use std::time::Duration;
use tokio::runtime::Handle;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct IoThreads {
    pub(crate) count: usize,
    /// The total time that the threads have spent running tasks, excluding polling for ready
    /// sockets. Unlike CPU time, it keeps growing while a thread is preempted.
    pub(crate) busy_time: Duration,
}

impl IoThreads {
    /// Reads tokio's metrics, so it must be called within the I/O threads' runtime. tokio measures
    /// the busy time anyway, so this adds no cost to requests.
    pub(crate) fn read() -> Self {
        let metrics = Handle::current().metrics();
        let count = metrics.num_workers();
        let times = (0..count).map(|thread| metrics.worker_total_busy_duration(thread));
        Self { count, busy_time: times.sum() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::transport::runtime::runtime;
    use std::thread;
    use tokio::task::{JoinSet, yield_now};

    const STEP_TIME_MIN: Duration = Duration::from_micros(200);
    const STEP_COUNT: u32 = 400;
    /// A thread that always has work publishes its time after this many polls at the latest.
    const UNPUBLISHED_STEP_COUNT_MAX: u32 = 61;

    /// Keeps a thread from running out of work, and reads the time before that ends.
    async fn work() -> Duration {
        for _ in 0..STEP_COUNT {
            // To tokio, a task that blocks is at work.
            thread::sleep(STEP_TIME_MIN);
            yield_now().await;
        }
        IoThreads::read().busy_time
    }

    #[test]
    fn threads_that_never_run_out_of_work_report_their_time() {
        for count in [1_u32, 2] {
            let tasks = (0..count).map(|_| work());
            let run = async { tasks.collect::<JoinSet<_>>().join_all().await };
            let times = runtime(count as usize).expect("a runtime").block_on(run);
            let least = STEP_TIME_MIN * (STEP_COUNT - UNPUBLISHED_STEP_COUNT_MAX) * count;
            assert!(times.iter().any(|time| *time >= least), "{times:?}");
        }
    }
}
