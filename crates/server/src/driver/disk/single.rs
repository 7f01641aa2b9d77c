//! Writes a non-durable single server's state directory on a thread of its own, so that the engine
//! never waits for the disk.
//!
//! The thread is spawned at startup, because the OS may refuse to create one later, and that must
//! not bring down a running server.
//!
//! The thread also reserves disk space for the locks that a graceful stop will save.

use crate::driver::{Shared, describe_no_space};
use crate::limits::{
    DISK_RETRY_PAUSE, DISK_SPACE_PAUSE, DISK_SPACE_STEP_SIZE_BYTES, DISK_TIME_MAX, SAVE_TIME_MAX,
};
use crate::log_targets;
use crate::storage::directory::StateError;
use crate::storage::single::{Displaced, Displacement, StateDir};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use ticketing_engine::requests::{Durability, FinalState, Persisted};
use tokio::sync::oneshot;
use tokio::time;
use tracing::{error, info, warn};

pub(crate) const NO_ANSWER: &str = "the disk is not responding";

type Job = Box<dyn FnOnce(&StateDir) + Send>;

/// A handle to the thread that writes the state directory. The thread exits when the last clone is
/// dropped.
#[derive(Clone, Debug)]
pub(crate) struct Disk {
    jobs: Sender<Job>,
    first: Persisted,
    displacement: Displacement,
}

impl Disk {
    /// Starts the thread. `first` holds the lease and token limits that must be persisted before
    /// the first grant.
    pub(crate) fn start(state: StateDir, first: Persisted) -> Result<Self, StateError> {
        let displacement = state.displacement();
        let (jobs, queue) = channel::<Job>();
        let run = move || queue.into_iter().for_each(|job| job(&state));
        thread::Builder::new().name("disk".into()).spawn(run).map_err(StateError::Thread)?;
        Ok(Self { jobs, first, displacement })
    }

    /// Persists the initial lease and token limits, and then new limits whenever the engine needs
    /// them. Rewrites them if the files are removed. Only returns if the server has lost its
    /// directory.
    pub(crate) async fn persist_wanted(&self, shared: &Shared) -> Displaced {
        let mut is_failing = false;
        let mut first = Some(self.first);
        let mut recorded = self.first;
        loop {
            while let Some(wanted) = first.or_else(|| shared.wanted()) {
                let written = pin!(self.run(move |state| state.write_running(wanted)));
                let result = in_time(written, || fail(shared, &mut is_failing, NO_ANSWER)).await;
                if let Err(error) = result {
                    if let Some(cause) = self.displacement.get() {
                        return *cause;
                    }
                    fail(shared, &mut is_failing, &error.describe(shared.directory));
                    time::sleep(DISK_RETRY_PAUSE).await;
                    continue;
                }

                first = None;
                recorded = wanted;
                shared.set_durability(Durability::Written(wanted));
                if std::mem::take(&mut is_failing) {
                    info!(
                        target: log_targets::SINGLE_DISK,
                        "{} is writable again",
                        shared.directory
                    );
                }
            }

            let notified = time::timeout(crate::limits::DISK_LOOK_PAUSE, shared.disk.notified());
            if notified.await.is_err() {
                let is_lost = pin!(self.run(StateDir::is_lost));
                let is_lost = in_time(is_lost, || fail(shared, &mut is_failing, NO_ANSWER)).await;
                let is_displaced = self.displacement.get().is_some();
                first = (is_lost || is_failing || is_displaced).then_some(recorded);
            }
        }
    }

    /// Periodically reserves disk space for the held locks, so that the server can save them and
    /// restart even on a full disk.
    pub(crate) async fn keep_space(self, shared: Arc<Shared>) {
        let mut kept = 0;
        loop {
            time::sleep(DISK_SPACE_PAUSE).await;
            let needed = shared.read_locks(|table, _, _| table.saved_size_max()) as u64;
            // Add headroom for the locks that will be granted before the next check.
            let wanted = (needed + needed / 2).next_multiple_of(DISK_SPACE_STEP_SIZE_BYTES);
            let result = if wanted <= kept && !self.run(StateDir::has_lost_space).await {
                Ok(kept)
            } else {
                self.run(move |state| match state.keep_space(wanted) {
                    Ok(()) => Ok(wanted),
                    Err(_) => state.keep_space(needed).map(|()| needed),
                })
                .await
            };

            if self.displacement.get().is_some() {
                return;
            }
            let was_full = shared.is_disk_full.swap(result.is_err(), Ordering::Relaxed);
            match result {
                Ok(size) => {
                    kept = size;
                    if was_full {
                        info!(
                            target: log_targets::SINGLE_DISK,
                            "{} has space for the locks again",
                            shared.directory
                        );
                    }
                }
                Err(error) if !was_full => error!(
                    target: log_targets::SINGLE_DISK,
                    error = %error.describe(shared.directory),
                    "{}",
                    describe_no_space(shared.directory)
                ),
                Err(_) => {}
            }
        }
    }

    /// Saves a stopped server's locks for the next start, and waits up to [`SAVE_TIME_MAX`].
    pub(crate) async fn record_stop(&self, stopped: FinalState) {
        let locks = stopped.table.grant_count();
        let written = self.run(move |state| {
            state.write_stopped(&stopped).map_err(|error| error.describe(state.origin()))
        });
        let reason = match time::timeout(SAVE_TIME_MAX, written).await {
            Ok(Ok(())) => {
                return info!(
                    target: log_targets::SINGLE_DISK,
                    locks,
                    "locks saved for the next start"
                );
            }
            Ok(Err(reason)) => reason,
            Err(_) => NO_ANSWER.to_owned(),
        };
        warn!(
            target: log_targets::SINGLE_DISK,
            locks,
            reason, "locks not recorded; the next start may have to wait for old leases to expire"
        );
    }

    /// Runs a job on the thread, after all earlier ones.
    async fn run<T: Send + 'static>(&self, job: impl FnOnce(&StateDir) -> T + Send + 'static) -> T {
        let (sender, receiver) = oneshot::channel();
        let job = move |state: &StateDir| {
            // Sending fails if the caller has stopped waiting, as it may during shutdown.
            let _ = sender.send(job(state));
        };
        let queued = self.jobs.send(Box::new(job));
        assert!(queued.is_ok(), "the thread runs as long as there is a sender");
        receiver.await.expect("the thread runs every job")
    }
}

/// Waits for a disk operation, and calls `report_delay` if it takes too long.
pub(crate) async fn in_time<T>(
    mut written: Pin<&mut impl Future<Output = T>>,
    report_delay: impl FnOnce(),
) -> T {
    match time::timeout(DISK_TIME_MAX, &mut written).await {
        Ok(result) => result,
        Err(_) => {
            report_delay();
            written.await
        }
    }
}

/// Tells the engine to refuse requests that need a disk write. Only the first of consecutive
/// failures is logged.
pub(crate) fn fail(shared: &Shared, is_failing: &mut bool, reason: &str) {
    shared.set_durability(Durability::Failing);
    if !std::mem::replace(is_failing, true) {
        error!(
            target: log_targets::SINGLE_DISK,
            reason,
            "cannot write {}; requests that need a disk write, such as for a longer lease, will be \
             refused",
            shared.directory
        );
    }
}
