//! The state directory of a cluster node: read at the start, and then written by a thread of its
//! own. The thread holds the engine's lock only between two jobs.

use crate::limits::{HAND_OVER_PAUSE, SAVE_TIME_MAX};
use crate::net::shared::Shared;
use crate::os::memory;
use crate::storage::directory::StateError;
use crate::storage::node_files::{Names, NodeFiles};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, Thread};
use ticketing_engine::cluster::disk::{self, Finding, OpenSettings, Outcome, Sizes, Store};
use ticketing_engine::cluster::node::{Node, NodeSettings};
use ticketing_engine::peer::hello::PEER_VERSION;
use ticketing_lock_core::Instant;
use tokio::time;
use tracing::{error, info, warn};

/// Creates the node that a state directory has. `log_id` is secret and random.
///
/// # Errors
/// If the directory cannot be used. The message says what to do.
pub(crate) fn restart(
    names: &Names,
    settings: NodeSettings,
    log_id: [u8; 32],
    now: Instant,
) -> Result<(Node, Store<NodeFiles>), StateError> {
    let open_settings = OpenSettings {
        slot: settings.bootstrap.slot,
        version: PEER_VERSION,
        table: settings.table,
        hash_seed: settings.hash_seed,
        seed: settings.seed,
        log_id,
        sizes: Sizes::USUAL,
        memory_left: &memory::left_for_saved_locks_bytes,
    };
    let opened = disk::open(NodeFiles::open(names.clone())?, &open_settings, now);
    let (store, restart) = opened.map_err(|error| names.explain(error))?;
    match restart.finding {
        Finding::Damaged(_) | Finding::OtherSlot(_) => warn!("{}", restart.finding),
        Finding::NoLog | Finding::Resumed { .. } => info!("{}", restart.finding),
    }
    Ok((Node::restart(settings, restart, now), store))
}

/// The thread that writes a node's files. It ends after this is dropped.
#[derive(Debug)]
pub(crate) struct NodeDisk {
    thread: Thread,
    has_ended: Arc<AtomicBool>,
}

impl NodeDisk {
    pub(crate) fn start(store: Store<NodeFiles>, shared: &Arc<Shared>) -> Result<Self, StateError> {
        let has_ended = Arc::new(AtomicBool::new(false));
        let (own, ends) = (Arc::clone(shared), Arc::clone(&has_ended));
        let run = move || write_jobs(store, &own, &ends);
        let spawned = thread::Builder::new().name("disk".into()).spawn(run);
        let thread = spawned.map_err(StateError::Thread)?.thread().clone();
        shared.set_disk_thread(thread.clone());
        Ok(Self { thread, has_ended })
    }

    /// Writes what the process knows at its end. All that it has acknowledged is durable anyway.
    pub(crate) async fn close(self, shared: &Shared) {
        let closed = async {
            while shared.cluster(|engine, now| engine.close_directory(now)) == Some(false) {
                time::sleep(HAND_OVER_PAUSE).await;
            }
        };
        if time::timeout(SAVE_TIME_MAX, closed).await.is_err() {
            error!("TICKETING_STATE_DIR does not answer; stopping anyway");
        }
    }
}

impl Drop for NodeDisk {
    fn drop(&mut self) {
        self.has_ended.store(true, Ordering::Release);
        self.thread.unpark();
    }
}

fn write_jobs(mut store: Store<NodeFiles>, shared: &Shared, has_ended: &AtomicBool) {
    let mut done = None;
    while !has_ended.load(Ordering::Acquire) {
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
            warn!("TICKETING_STATE_DIR was emptied or replaced; its files are written again");
        }
        done = Some((job, result));
    }
}
