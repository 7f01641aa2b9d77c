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
mod route;
mod snapshot;
mod tls;

use super::transport::background::Background;
use crate::config::ClusterConfig;
use crate::credentials::PeerCredentials;
use crate::credentials::comparison::{OwnSettings, client_facing_flags};
use crate::driver::node::SharedNode;
use crate::driver::propose::propose;
use crate::driver::warning_limit::WarningLimit;
use links::Links;
use route::Route;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use ticketing_engine::cluster::node::{Exit, PeerViolation};
use ticketing_engine::peer::ids::Incarnation;
use ticketing_engine::peer::message::PeerMessage;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// A byte stream between nodes, plain or over TLS.
trait PeerStream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> PeerStream for T {}

/// How often the node refreshes its reported settings.
const REPORT_PAUSE: Duration = Duration::from_millis(500);

/// The state shared by all tasks that communicate with other nodes.
pub(crate) struct Peers {
    shared: SharedNode,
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
        shared: SharedNode,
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
        tasks.spawn(propose(self.shared.clone()));
        tasks.spawn(snapshot::send_all(Arc::clone(self)));
    }

    /// Waits until the process has to exit.
    pub(crate) async fn wait_for_exit(&self) -> Exit {
        loop {
            self.shared.exit.notified().await;
            if let Some(exit) = self.shared.engine(|engine, _| engine.exit()) {
                return exit;
            }
        }
    }

    fn handle(
        &self,
        slot: u8,
        incarnation: Incarnation,
        message: PeerMessage,
    ) -> Result<(), PeerViolation> {
        self.shared.engine(|engine, now| engine.peer_message(slot, incarnation, message, now))
    }
}

/// Regularly refreshes the values and hashes that this node reports for its settings, so that other
/// nodes can compare them with their own.
async fn publish_settings(peers: Arc<Peers>, mut own: OwnSettings) {
    loop {
        let numbers = own.numbers(&peers.credentials.tokens());
        let client_facing = client_facing_flags();
        peers.shared.engine(|engine, _| engine.set_compared_settings(numbers, client_facing));
        tokio::time::sleep(REPORT_PAUSE).await;
    }
}
