//! Runs each kind of server until it has to stop.

use super::durable;
use super::node::ClusterNode;
use super::role::Role;
use super::stop::{AnyDisk, StopLimits, Stopping};
use crate::driver::Shared;
use crate::driver::node::SharedNode;
use crate::driver::propose::propose;
use crate::limits::{
    HAND_OVER_PAUSE, HAND_OVER_TIME_MAX, REDIRECT_TIME, SHUTDOWN_TIME_MAX, STOP_PATIENCE,
};
use crate::log_targets;
use crate::monitoring::node_log;
use crate::network::peers::Peers;
use crate::storage::directory::Origin;
use crate::storage::single::Displaced;
use std::sync::Arc;
use ticketing_engine::cluster::node::Exit;
use tokio::task::JoinSet;
use tokio::time;
use tracing::{error, warn};

/// Why a server ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// This node's lock state differs from the state that a majority of the nodes agree on.
    Diverged,
    /// The node can no longer be a member, for example because another process took over its slot.
    /// A single server has lost its state directory to another process, or with its disk.
    Removed,
    /// The server was stopped.
    Stopped,
}

impl Role {
    /// Adds the role's tasks to `workers`, and returns when the server has to stop.
    pub(super) async fn serve(
        self,
        shared: &Arc<Shared>,
        workers: &mut JoinSet<()>,
        stop: impl Future<Output = ()>,
    ) -> (End, Stopping) {
        let forgets_locks = matches!(self, Self::Single { forgets_locks: true, .. });
        let (end, begun, patience, disk) = match self {
            Self::Single { disk: None, .. } => {
                stop.await;
                (End::Stopped, time::Instant::now(), STOP_PATIENCE, None)
            }
            Self::Single { disk: Some(disk), .. } => {
                // The temporary directory is often in memory, and nobody cleans up after a server.
                if shared.directory == Origin::Setting {
                    workers.spawn(disk.clone().keep_space(Arc::clone(shared)));
                }
                let end = serve_alone(shared, stop, disk.persist_wanted(shared)).await;
                let disk = (end == End::Stopped).then_some(AnyDisk::Single(disk));
                (end, time::Instant::now(), STOP_PATIENCE, disk)
            }
            Self::Durable(shared, disk) => {
                workers.spawn(propose(shared.clone()));
                let end = serve_alone(&shared, stop, disk.watch(&shared)).await;
                let begun = time::Instant::now();
                durable::answer_requests(&shared).await;
                (end, begun, STOP_PATIENCE, (end == End::Stopped).then_some(AnyDisk::Durable(disk)))
            }
            Self::Node(node) => {
                let ClusterNode { shared, listener, peers, compared, disk, .. } = *node;
                peers.start(listener, compared, workers);
                workers.spawn(node_log::report(shared.clone()));
                let (end, begun) = serve_in_cluster(&shared, &peers, stop).await;
                (end, begun, SHUTDOWN_TIME_MAX, disk.map(AnyDisk::Node))
            }
        };

        let limits = StopLimits { until: begun + SHUTDOWN_TIME_MAX, patience };
        (end, Stopping { limits, disk, forgets_locks })
    }
}

/// Serves as a single server until `stop` completes, or until it has lost its state directory.
async fn serve_alone(
    shared: &Shared,
    stop: impl Future<Output = ()>,
    displaced: impl Future<Output = Displaced>,
) -> End {
    let cause = tokio::select! {
        () = stop => return End::Stopped,
        cause = displaced => cause,
    };

    let what = match cause {
        Displaced::ByServer => {
            "was replaced, and another server is running in the new one without knowing about this \
             server's locks; stopping"
        }
        Displaced::ByMount => {
            "is now on another device or mount, because a disk was mounted or unmounted; \
             stopping. Mount the right disk, and start the server again"
        }
    };
    error!(target: log_targets::ROLE, "{} {what}", shared.directory);
    End::Removed
}

/// Serves as a cluster node until it has to exit, or until `stop` completes, after which it tries
/// to hand over leadership. Returns the reason, and the time at which the shutdown began.
async fn serve_in_cluster(
    shared: &SharedNode,
    peers: &Peers,
    stop: impl Future<Output = ()>,
) -> (End, time::Instant) {
    tokio::select! {
        () = stop => {}
        exit = peers.wait_for_exit() => return (report_exit(exit), time::Instant::now()),
    }

    let begun = time::Instant::now();
    shared.engine(|engine, now| engine.begin_hand_over(now));
    let is_handed_over = || shared.engine(|engine, now| engine.is_handed_over(now));
    let handed_over = async {
        loop {
            while !is_handed_over() {
                time::sleep(HAND_OVER_PAUSE).await;
            }
            time::sleep(REDIRECT_TIME).await;
            // Another stopping node may have handed leadership to this one in the meantime.
            if is_handed_over() {
                return;
            }
        }
    };

    let until = begun + HAND_OVER_TIME_MAX + 2 * REDIRECT_TIME;
    if time::timeout_at(until, handed_over).await.is_err() {
        warn!(target: log_targets::ROLE, "leadership was not handed over in time; stopping anyway");
    }
    (End::Stopped, begun)
}

/// Logs why the node has to exit. The node marks its log as abandoned, so a restart is enough, and
/// nobody has to touch the state directory.
fn report_exit(exit: Exit) -> End {
    const REJOIN: &str = "stopping. Restart this node, and it will join as a new member";

    match exit {
        Exit::Diverged(index) => {
            error!(
                target: log_targets::ROLE,
                index,
                "this node's lock state differs from the majority's, because of a bug or faulty \
                 memory; {REJOIN}"
            );
            return End::Diverged;
        }
        Exit::Replaced => error!(
            target: log_targets::ROLE,
            "another process has taken over this node's slot; stopping. Only restart this node if \
             that process is no longer running"
        ),
        Exit::MissingEntries => {
            error!(
                target: log_targets::ROLE,
                "TICKETING_STATE_DIR lacks log entries that this node had acknowledged; {REJOIN}"
            );
        }
        Exit::Outdated => error!(
            target: log_targets::ROLE,
            "TICKETING_STATE_DIR is outdated: the cluster no longer accepts the member saved in \
             it; {REJOIN}"
        ),
        Exit::Superseded(slot) => error!(
            target: log_targets::ROLE,
            "the cluster was bootstrapped more than once, and the state of slot {slot} supersedes \
             this node's; {REJOIN}"
        ),
    }
    End::Removed
}
