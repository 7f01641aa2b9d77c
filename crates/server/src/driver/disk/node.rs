//! Writes the log of a cluster node or a durable single server on a thread of its own. The thread
//! holds the engine's lock only between two jobs.

use crate::driver::node::SharedNode;
use crate::limits::{HAND_OVER_PAUSE, SAVE_TIME_MAX};
use crate::log_targets;
use crate::storage::directory::StateError;
use crate::storage::node_files::NodeFiles;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, Thread};
use ticketing_engine::cluster::disk::{Files, Outcome, Store};
use tokio::sync::oneshot;
use tokio::time;
use tracing::{error, warn};

/// A final function for the disk thread to run on its files before it exits.
type LastJob<F> = Box<dyn FnOnce(F) + Send>;

/// A handle to the thread that writes a node's files. Dropping it tells the thread to exit.
pub(crate) struct NodeDisk<F = NodeFiles> {
    shared: SharedNode,
    thread: Thread,
    last: Sender<LastJob<F>>,
}

impl<F: Files + Send + 'static> NodeDisk<F> {
    pub(crate) fn start(store: Store<F>, shared: &SharedNode) -> Result<Self, StateError> {
        let own = shared.clone();
        let (last, ends) = channel();
        let run = move || write_jobs(store, &own, &ends);
        let spawned = thread::Builder::new().name("disk".into()).spawn(run);
        let thread = spawned.map_err(StateError::Thread)?.thread().clone();
        shared.set_disk_thread(thread.clone());
        Ok(Self { shared: shared.clone(), thread, last })
    }

    /// Flushes the node's remaining state at shutdown. A timeout is safe, because everything that
    /// the node has acknowledged is already durable.
    pub(crate) async fn close(&self) {
        let closed = async {
            while !self.shared.engine(|engine, now| engine.close_directory(now)) {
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

fn write_jobs<F: Files>(mut store: Store<F>, shared: &SharedNode, last: &Receiver<LastJob<F>>) {
    let mut done = None;
    loop {
        if let Ok(last) = last.try_recv() {
            return last(store.into_files());
        }

        let next = shared.engine(|engine, now| {
            if let Some((job, result)) = done.take() {
                engine.finish_job(job, result, now);
            }
            engine.take_job(now)
        });
        let Some(job) = next else {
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
