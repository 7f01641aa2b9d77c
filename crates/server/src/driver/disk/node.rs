//! The state directory of a cluster node: read at the start, and then written by a thread of its
//! own. The thread holds the engine's lock only between two jobs.

use crate::config::ClusterConfig;
use crate::driver::Shared;
use crate::limits::{HAND_OVER_PAUSE, SAVE_TIME_MAX};
use crate::log_targets;
use crate::os::memory;
use crate::storage::directory::StateError;
use crate::storage::foreign::{ForeignLocks, other_slot_warning, token_after_single};
use crate::storage::node_files::{Names, NodeFiles};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, Thread};
use ticketing_engine::cluster::disk::{self, Files, Finding, OpenSettings, Outcome, Sizes, Store};
use ticketing_engine::cluster::node::{Node, NodeSettings};
use ticketing_engine::peer::version::Version;
use ticketing_lock_core::Instant;
use tokio::sync::oneshot;
use tokio::time;
use tracing::{error, info, warn};

/// Opens the state directory and creates the node from its content. `log_id` must be secret and
/// random.
///
/// # Errors
/// If the directory cannot be used. The message says what to do.
pub(crate) fn restart(
    path: &Path,
    config: &ClusterConfig,
    settings: NodeSettings,
    log_id: [u8; 32],
    now: Instant,
) -> Result<(Node, Store<NodeFiles>), StateError> {
    let names = Names::new(path, &config.fingerprint());
    let files = NodeFiles::open(names.clone())?;
    let foreign = ForeignLocks::of_node(path, config)?;

    let token_floor_min = token_after_single(path);
    let opening = OpenSettings { token_floor_min, ..open_settings(&settings, log_id) };
    let opened = disk::open(files, &opening, now);
    let (store, mut startup) = opened.map_err(|error| names.explain(error))?;

    if let Some(foreign) = foreign {
        warn!(target: log_targets::NODE_DISK, "{foreign}");
        startup.wait_for_foreign_leases(now.after(foreign.time_left));
    }
    match startup.finding {
        Finding::Damaged(_) => warn!(target: log_targets::NODE_DISK, "{}", startup.finding),
        finding @ Finding::OtherSlot(_) => {
            warn!(
                target: log_targets::NODE_DISK,
                "{}",
                other_slot_warning(path, config).unwrap_or_else(|| finding.to_string())
            );
        }
        Finding::NoLog | Finding::Resumed { .. } => info!(
            target: log_targets::NODE_DISK,
            "{}",
            startup.finding
        ),
    }
    Ok((Node::restart(settings, startup, now), store))
}

pub(crate) fn open_settings(node: &NodeSettings, log_id: [u8; 32]) -> OpenSettings<'static> {
    OpenSettings {
        slot: node.bootstrap.slot,
        version: Version::NEWEST,
        table: node.table,
        hash_seed: node.hash_seed,
        seed: node.seed,
        log_id,
        sizes: Sizes::USUAL,
        token_floor_min: 0,
        memory_left: &memory::left_for_saved_locks_bytes,
    }
}

/// A final function for the disk thread to run on its files before it exits.
type LastJob<F> = Box<dyn FnOnce(F) + Send>;

/// A handle to the thread that writes a node's files. Dropping it tells the thread to exit.
#[derive(Debug)]
pub(crate) struct NodeDisk<F = NodeFiles> {
    thread: Thread,
    last: Sender<LastJob<F>>,
}

impl<F: Files + Send + 'static> NodeDisk<F> {
    pub(crate) fn start(store: Store<F>, shared: &Arc<Shared>) -> Result<Self, StateError> {
        let own = Arc::clone(shared);
        let (last, ends) = channel();
        let run = move || write_jobs(store, &own, &ends);
        let spawned = thread::Builder::new().name("disk".into()).spawn(run);
        let thread = spawned.map_err(StateError::Thread)?.thread().clone();
        shared.set_disk_thread(thread.clone());
        Ok(Self { thread, last })
    }

    /// Flushes the node's remaining state at shutdown. A timeout is safe, because everything that
    /// the node has acknowledged is already durable.
    pub(crate) async fn close(&self, shared: &Shared) {
        let closed = async {
            while shared.cluster(|engine, now| engine.close_directory(now)) == Some(false) {
                time::sleep(HAND_OVER_PAUSE).await;
            }
        };
        if time::timeout(SAVE_TIME_MAX, closed).await.is_err() {
            error!(
                target: log_targets::NODE_DISK,
                "TICKETING_STATE_DIR does not answer; stopping anyway"
            );
        }
    }

    /// Runs a function on the thread, which then ends. Nothing more is written to the log.
    pub(crate) async fn end_with<T: Send + 'static>(
        self,
        last: impl FnOnce(F) -> T + Send + 'static,
    ) -> T {
        let (sender, receiver) = oneshot::channel();
        // The result is discarded if the caller has stopped waiting for it.
        let queued = self.last.send(Box::new(move |files| drop(sender.send(last(files)))));
        assert!(queued.is_ok(), "the thread runs until it has its last job");
        self.thread.unpark();
        receiver.await.expect("the thread runs it")
    }
}

impl<F> Drop for NodeDisk<F> {
    fn drop(&mut self) {
        // Sending fails if the thread has already exited after `end_with`.
        let _ = self.last.send(Box::new(|_| {}));
        self.thread.unpark();
    }
}

fn write_jobs<F: Files>(mut store: Store<F>, shared: &Shared, last: &Receiver<LastJob<F>>) {
    let mut done = None;
    loop {
        if let Ok(last) = last.try_recv() {
            return last(store.into_files());
        }

        let next = shared.cluster(|engine, now| {
            if let Some((job, result)) = done.take() {
                engine.finish_job(job, result, now);
            }
            engine.take_job(now)
        });
        let Some(job) = next.flatten() else {
            thread::park();
            continue;
        };

        let result = store.run(&job).map_err(|error| error.to_string());
        if result == Ok(Outcome::Moved) {
            warn!(
                target: log_targets::NODE_DISK,
                "TICKETING_STATE_DIR was emptied or replaced; rewriting its files"
            );
        }
        done = Some((job, result));
    }
}
