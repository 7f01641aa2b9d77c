//! Links and snapshots between nodes.
//!
//! Every node opens a link to every other node and sends messages on it. It receives messages on
//! the links that the others open. Each snapshot has a connection of its own.

mod accept;
mod dial;
mod frame;
mod handshake;
mod limits;
mod links;
pub(super) mod propose;
mod route;
mod snapshot;

use super::shared::Shared;
use super::shared::cut_off::CutOffLog;
use super::transport::background::Background;
use super::transport::credentials::PeerCredentials;
use super::transport::credentials::comparison::{OwnSettings, client_facing_flags};
use super::transport::warning_limit::WarningLimit;
use crate::config::ClusterConfig;
use links::Links;
use route::Route;
use std::fmt::Write as _;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use ticketing_engine::cluster::health::status::NodeStatus;
use ticketing_engine::cluster::health::step_downs::StepDowns;
use ticketing_engine::cluster::membership::slots::Slots;
use ticketing_engine::cluster::membership::waiting::WaitReason;
use ticketing_engine::cluster::node::{Exit, PeerViolation};
use ticketing_engine::peer::ids::Incarnation;
use ticketing_engine::peer::message::PeerMessage;
use ticketing_raft_log::Role;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tracing::{Level, error, info, warn};

/// A byte stream between nodes, plain or over TLS.
trait PeerStream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> PeerStream for T {}

/// How often the node checks its state for changes to log, and refreshes its reported settings.
const REPORT_PAUSE: Duration = Duration::from_millis(500);

/// The state shared by all tasks that communicate with other nodes.
pub(crate) struct Peers {
    shared: Arc<Shared>,
    config: ClusterConfig,
    incarnation: Incarnation,
    credentials: PeerCredentials,
    /// The threads for TLS handshakes with peers, separate from the threads for clients.
    threads: Background,
    links: Links,
    /// Resolves each peer's address, indexed by slot.
    routes: Vec<Route>,
    /// Rate-limits warnings about protocol violations and failed incoming snapshots, which a faulty
    /// peer would keep triggering.
    violation_warning: WarningLimit,
}

impl Peers {
    pub(crate) fn new(
        shared: Arc<Shared>,
        config: ClusterConfig,
        incarnation: Incarnation,
        credentials: PeerCredentials,
    ) -> io::Result<Arc<Self>> {
        let links = Links::default();
        let violation_warning = WarningLimit::default();
        let threads = Background::for_tls("peer tls", credentials.tls().is_some())?;
        Ok(Arc::new(Self {
            threads,
            routes: config.slots.iter().map(|slot| Route::new(&slot.peer)).collect(),
            shared,
            config,
            incarnation,
            credentials,
            links,
            violation_warning,
        }))
    }

    /// Starts all tasks.
    pub(crate) fn start(
        self: &Arc<Self>,
        listener: TcpListener,
        own: OwnSettings,
        tasks: &mut JoinSet<()>,
    ) {
        tasks.spawn(publish_settings(Arc::clone(self), own));
        tasks.spawn(accept::accept(Arc::clone(self), listener));
        for slot in (0..self.config.slot_count()).filter(|slot| *slot != self.config.slot) {
            tasks.spawn(dial::maintain_link(Arc::clone(self), slot));
        }
        tasks.spawn(propose::propose(Arc::clone(&self.shared)));
        tasks.spawn(snapshot::send_all(Arc::clone(self)));
        tasks.spawn(report(Arc::clone(self)));
    }

    /// Waits until the process has to exit.
    pub(crate) async fn wait_for_exit(&self) -> Exit {
        loop {
            self.shared.exit.notified().await;
            if let Some(Some(exit)) = self.shared.cluster(|engine, _| engine.exit()) {
                return exit;
            }
        }
    }

    fn handle(
        &self,
        slot: u8,
        incarnation: Incarnation,
        message: PeerMessage,
    ) -> Option<Result<(), PeerViolation>> {
        self.shared.cluster(|engine, now| engine.peer_message(slot, incarnation, message, now))
    }
}

/// Regularly refreshes the values and hashes that this node reports for its settings, so that other
/// nodes can compare them with their own.
async fn publish_settings(peers: Arc<Peers>, mut own: OwnSettings) {
    loop {
        let numbers = own.numbers(&peers.credentials.tokens());
        let client_facing = client_facing_flags();
        peers.shared.cluster(|engine, _| engine.set_compared_settings(numbers, client_facing));
        tokio::time::sleep(REPORT_PAUSE).await;
    }
}

/// Polls the node's state, and logs it if it has changed.
async fn report(peers: Arc<Peers>) {
    let mut step_downs = StepDowns::default();
    let mut cut_off = CutOffLog::default();
    let mut last = (Level::INFO, String::new());
    let mut was_waiting = false;
    let mut was_disk_failing = false;

    loop {
        if let Some(status) = peers.shared.cluster(|engine, now| engine.status(now)) {
            if let Some(reason) = status.step_downs.last
                && status.step_downs != step_downs
            {
                warn!("this leader steps down, because {reason}");
            }
            step_downs = status.step_downs;
            cut_off.update(&status, peers.shared.now());

            let explained = peers.shared.link_faults.explain(status.waiting.as_ref());
            let current = (level(&status), explained.unwrap_or_else(|| describe(&status)));
            if last != current {
                match current.0 {
                    Level::ERROR => error!("{}", current.1),
                    Level::WARN => warn!("{}", current.1),
                    _ => info!("{}", current.1),
                }
                last = current;
            }

            match (status.old_leases, was_waiting) {
                (Some(leases), false) if leases.is_foreign() => warn!("waiting for {leases}"),
                (Some(leases), false) => {
                    warn!(
                        "the cluster has lost its locks and is starting over; waiting for {leases}"
                    );
                }
                (None, true) => info!("the old leases have expired"),
                _ => {}
            }
            was_waiting = status.old_leases.is_some();

            match (&status.disk_fault, was_disk_failing) {
                (Some(reason), false) => error!(
                    reason,
                    "cannot write TICKETING_STATE_DIR; this node does not count towards a majority"
                ),
                (None, true) => info!("TICKETING_STATE_DIR is writable again"),
                _ => {}
            }
            was_disk_failing = status.disk_fault.is_some();
        }
        tokio::time::sleep(REPORT_PAUSE).await;
    }
}

/// The log level at which to report the node's state.
fn level(status: &NodeStatus) -> Level {
    let cannot_join = status.waiting.as_ref().is_some_and(WaitReason::is_final);
    if cannot_join || status.no_leader.is_some() || !status.differing.is_empty() {
        Level::ERROR
    } else if status.missing.is_some() || !status.outdated.is_empty() {
        Level::WARN
    } else {
        Level::INFO
    }
}

fn describe(status: &NodeStatus) -> String {
    match (&status.log, &status.waiting) {
        (Some(log), _) => {
            let role = match log.role {
                Role::Candidate => "candidate",
                Role::Follower => "follower",
                Role::Leader => "leader",
                Role::Learner => "learner",
            };
            let leader = log.leader.map_or("none".to_owned(), |leader| leader.slot().to_string());
            let mut line = format!("{role} ({}), term {}, leader slot {leader}", log.id, log.term);

            if let Some(reason) = &status.no_leader {
                let _ = write!(line, "; {reason}");
            }
            if let Some(missing) = &status.missing {
                let _ = write!(line, "; {missing}");
            }
            if !status.outdated.is_empty() {
                let _ = write!(
                    line,
                    "; an old version runs in {}, which the upgraded cluster no longer accepts; \
                     upgrade that node",
                    Slots(&status.outdated)
                );
            }
            if !status.differing.is_empty() {
                let slots: Vec<_> = status.differing.iter().map(|node| node.slot()).collect();
                let _ = write!(
                    line,
                    "; the lock state differs in {}, because of a bug or faulty memory; a node \
                     will stop automatically if a majority agrees on a state that differs from its \
                     own",
                    Slots(&slots)
                );
            }
            line
        }
        (None, Some(waiting)) => waiting.to_string(),
        (None, None) => String::new(),
    }
}
