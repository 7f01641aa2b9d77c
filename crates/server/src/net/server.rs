//! The server from start to stop.

use super::clients::connection::{Connection, Ended};
use super::clients::handshake::{ClientAcceptor, Refusal};
use super::clients::logins;
use super::clients::lost::LostConnections;
use super::engine_settings::{engine_settings, random};
use super::observe::admin::Admin;
use super::observe::http::{self, Http};
use super::observe::status::Status;
use super::peers::Peers;
use super::peers::propose::propose;
use super::persist::disk::Disk;
use super::persist::durable::{self, DurableDisk, durable_server};
use super::persist::node::{self, NodeDisk};
use super::persist::single::{report_active, single_server};
use super::shared::Shared;
use super::shared::engines::Engines;
use super::shared::outcomes::{self, Outcome};
use super::start_error::StartError;
use super::stop::{StopLimits, end_sessions};
use super::transport::background::Background;
use super::transport::credentials::{ClientCredentials, Files, PACE, PeerCredentials, Reload};
use super::transport::linger::{self, Lingering};
use super::transport::listener;
use super::transport::reserved::ReservedPorts;
use super::transport::runtime::start_lookup_thread;
use super::transport::unauthenticated::{Displaced, Place, UnauthenticatedConnections};
use crate::clock::{Clock, unix_milliseconds};
use crate::config::{ClusterConfig, Settings};
use crate::limits::{
    HAND_OVER_PAUSE, HAND_OVER_TIME_MAX, HANDSHAKE_TIME_MAX, LINGER_TIME_MAX, REDIRECT_TIME,
    SHUTDOWN_TIME_MAX, STOP_PATIENCE,
};
use crate::os::memory;
use crate::os::open_files::ConnectionLimits;
use crate::storage::node_files::Names;
use base16ct::lower::encode_string as hex;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use ticketing_auth::SINGLE_FINGERPRINT;
use ticketing_engine::cluster::membership::past::BootstrapSettings;
use ticketing_engine::cluster::node::{Exit, Node, NodeSettings};
use ticketing_engine::requests::{Counters, EndReason, Engine, EngineSettings};
use ticketing_lock_core::Instant;
use ticketing_wire_codec::{Mode, Slot};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time;
use tracing::{debug, error, info, warn};

/// A server that is listening but does not accept connections yet.
pub struct Server {
    acceptor: Arc<ClientAcceptor>,
    unauthenticated: Arc<UnauthenticatedConnections>,
    disk: Option<Disk>,
    durable: Option<DurableDisk>,
    cluster: Option<ClusterNode>,
    admin: Option<Admin>,
    http: Option<Http>,
    reload: Reload,
    listeners: Vec<TcpListener>,
    addresses: Vec<SocketAddr>,
}

/// The additional parts of a cluster node.
struct ClusterNode {
    config: ClusterConfig,
    listener: TcpListener,
    peers: Arc<Peers>,
    disk: Option<NodeDisk>,
}

/// Why a server ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// A majority of the nodes agreed on another state than this node's.
    Diverged,
    /// Another process took over the node's slot.
    Removed,
    /// The server was stopped.
    Stopped,
}

impl Server {
    /// Reads the files that the settings name and binds all addresses. Must be called within a
    /// tokio runtime.
    ///
    /// # Errors
    /// If a setting cannot be used. The message names it and says what to do.
    pub fn bind(settings: &Settings) -> Result<Self, StartError> {
        Self::bind_reserved(settings, &mut ReservedPorts::default())
    }

    /// The same, with listeners that are open already.
    pub(crate) fn bind_reserved(
        settings: &Settings,
        ports: &mut ReservedPorts,
    ) -> Result<Self, StartError> {
        if let Some(fault) = settings.unsupported().next() {
            return Err(StartError::Config(fault));
        }
        settings.check_openness().map_err(StartError::Config)?;
        let mut files = Files::default();
        let credentials =
            ClientCredentials::read(settings, &mut files).map_err(StartError::Credentials)?;
        let listeners = settings
            .listen
            .iter()
            .map(|address| ports.bind(*address))
            .collect::<Result<Vec<_>, _>>()
            .map_err(StartError::Listen)?;
        for listener in &listeners {
            listener::limit_buffers(listener, memory::socket_buffer_size_bytes());
        }
        let addresses = listeners.iter().filter_map(|socket| socket.local_addr().ok()).collect();
        let http = settings.http_listen.map(http::bind).transpose().map_err(StartError::Listen)?;
        let admin = match &settings.admin_socket {
            Some(path) => Some(Admin::bind(path).map_err(StartError::Admin)?),
            None => Admin::bind_default(settings),
        };
        let threads =
            Background::for_tls("tls", credentials.tls().is_some()).map_err(StartError::Thread)?;
        let clock = Clock::start();
        let limits = ConnectionLimits::new(settings.max_connections);
        let unauthenticated =
            UnauthenticatedConnections::new(limits.unauthenticated, HANDSHAKE_TIME_MAX);
        let config = settings.cluster().map_err(|error| StartError::Config(error.into()))?;
        let log_directory = settings.state_dir.as_deref().filter(|_| settings.durable);
        let (shared, disk, durable, cluster) = match (config, log_directory) {
            (None, None) => {
                let (shared, disk) = single_server(settings, clock)?;
                (shared, disk, None, None)
            }
            (None, Some(path)) => {
                let (shared, disk) = durable_server(settings, path, clock)?;
                (shared, None, Some(disk), None)
            }
            (Some(config), _) => {
                let (shared, node) = cluster_node(settings, config, &mut files, ports, clock)?;
                (shared, None, None, Some(node))
            }
        };
        let (mode, fingerprint) = match &cluster {
            None => (Mode::Single, SINGLE_FINGERPRINT),
            Some(ClusterNode { config, .. }) => {
                let self_slot = Slot::new(config.slot).expect("checked against the slots");
                (Mode::Cluster { self_slot }, config.fingerprint())
            }
        };
        let acceptor = Arc::new(ClientAcceptor {
            shared,
            credentials,
            removed_token_grace: settings.removed_token_grace,
            lost: LostConnections::default(),
            threads,
            lingering: Lingering::new(limits.lingering),
            mode,
            fingerprint,
        });
        let reload = Reload::start(files).map_err(StartError::Thread)?;
        let http = http.map(|listener| Http::start(listener, &acceptor.shared, reload.status()));
        let http = http.transpose().map_err(StartError::Thread)?;
        Ok(Self {
            acceptor,
            unauthenticated,
            disk,
            durable,
            cluster,
            admin,
            http,
            reload,
            listeners,
            addresses,
        })
    }

    /// The addresses that the server listens on. Port 0 is replaced by the actual port.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// The address of the live page.
    pub(crate) fn http_address(&self) -> Option<SocketAddr> {
        self.http.as_ref().map(|http| http.address)
    }

    /// Returns a function that tells whether a new server is ready for clients. A node also waits
    /// for its cluster to agree on the version, without which there are no long holds.
    pub(crate) fn readiness(&self) -> impl Fn() -> bool + use<> {
        let (shared, credentials) = (Arc::clone(&self.acceptor.shared), self.reload.status());
        move || {
            let status = Status::read(&shared, &credentials);
            status.waiting_for().is_none() && status.node.is_none_or(|node| node.is_version_agreed)
        }
    }

    /// Returns a function that reads the engine's counters.
    pub fn counters(&self) -> impl Fn() -> Counters + Send + use<> {
        let shared = Arc::clone(&self.acceptor.shared);
        move || shared.counters()
    }

    /// Returns a function that has the files of tokens and certificates read again. New connections
    /// use what is read, and open ones stay.
    pub fn reload(&self) -> impl Fn() + Send + use<> {
        self.reload.request()
    }

    /// Serves until `stop` completes, then closes every connection after its replies. That takes at
    /// most [`SHUTDOWN_TIME_MAX`].
    pub async fn serve(self, stop: impl Future<Output = ()>) -> End {
        let Self {
            acceptor,
            unauthenticated,
            disk,
            durable,
            cluster,
            admin,
            reload,
            listeners,
            ..
        } = self;
        let shared = Arc::clone(&acceptor.shared);
        // Every session holds a sender, so the channel closes when all sessions have ended.
        let (open, all_ended) = mpsc::channel::<()>(1);
        let mut workers = JoinSet::new();
        for listener in listeners {
            let (acceptor, unauthenticated, open) =
                (Arc::clone(&acceptor), Arc::clone(&unauthenticated), open.clone());
            let connections = Arc::clone(&unauthenticated);
            let take = move |stream, peer: SocketAddr| {
                let place = connections.enter_if(peer.into(), memory::admits_connection);
                let Some(place) = place else {
                    let is_short = memory::excess_bytes() > 0;
                    let refusal = if is_short { Refusal::Memory } else { Refusal::Displaced };
                    return acceptor.note(peer, &refusal);
                };
                tokio::spawn(accept_client(
                    Arc::clone(&acceptor),
                    stream,
                    peer,
                    place,
                    open.clone(),
                ));
            };
            workers.spawn(listener::accept(listener, take, move || unauthenticated.displace_one()));
        }
        workers.spawn(outcomes::log_refusals(Arc::clone(&shared)));
        workers.spawn(logins::review(Arc::clone(&acceptor)));
        let searcher = Arc::clone(&acceptor);
        workers.spawn(async move { searcher.lost.search(&searcher.shared).await });
        drop(open);
        workers.spawn(run_timers(Arc::clone(&shared)));
        workers.spawn(report_active(Arc::clone(&shared)));
        let locks = Arc::clone(&shared);
        workers.spawn(memory::watch(move || locks.shrink_step()));
        if let Some(admin) = admin {
            workers.spawn(admin.serve(Arc::clone(&shared), reload.status()));
        }
        workers.spawn(reload.run(PACE));
        if let Some(disk) = disk.clone() {
            workers.spawn(disk.clone().keep_space(Arc::clone(&shared)));
            workers.spawn(disk.persist_wanted(Arc::clone(&shared)));
        }
        if durable.is_some() {
            workers.spawn(propose(Arc::clone(&shared)));
            workers.spawn(durable::report_disk(Arc::clone(&shared)));
        }
        let patience = if cluster.is_some() { SHUTDOWN_TIME_MAX } else { STOP_PATIENCE };
        let mut node_disk = None;
        let (end, begun) = match cluster {
            None => {
                stop.await;
                let begun = time::Instant::now();
                if durable.is_some() {
                    durable::answer_requests(&shared).await;
                }
                (End::Stopped, begun)
            }
            Some(ClusterNode { listener, peers, disk, .. }) => {
                node_disk = disk;
                peers.start(listener, &mut workers);
                serve_in_cluster(&shared, &peers, stop).await
            }
        };
        let Counters { sessions, in_flight, granted, expired, reclaimed, .. } = shared.counters();
        info!(sessions, in_flight, granted, expired, reclaimed, "stopping");
        // New connections are refused first, then the open ones are closed.
        drop(self.http);
        workers.shutdown().await;
        unauthenticated.displace_all();
        let limits = StopLimits { until: begun + SHUTDOWN_TIME_MAX, patience };
        end_sessions(&shared, all_ended, &acceptor.lingering, disk, limits).await;
        if let Some(disk) = node_disk {
            disk.close(&shared).await;
        }
        if let Some(disk) = durable {
            disk.close(shared).await;
        }
        end
    }
}

/// Serves as a cluster node until `stop` completes and leadership is handed over, or until the node
/// has to exit. Also returns when the stop began.
async fn serve_in_cluster(
    shared: &Shared,
    peers: &Peers,
    stop: impl Future<Output = ()>,
) -> (End, time::Instant) {
    tokio::select! {
        () = stop => {}
        exit = peers.wait_for_exit() => {
            let end = match exit {
                Exit::Diverged(index) => {
                    error!(
                        index,
                        "a majority of the nodes has another state than this one, so its memory or \
                         its program is defective; stopping"
                    );
                    End::Diverged
                }
                Exit::Over => {
                    error!(
                        "a majority of the nodes has lost the locks; stopping, so that the cluster \
                         can begin again when this node is started"
                    );
                    End::Removed
                }
                Exit::Removed => {
                    error!("another process has taken over this node's slot; stopping");
                    End::Removed
                }
            };
            return (end, time::Instant::now());
        }
    }
    let begun = time::Instant::now();
    shared.cluster(|engine, now| engine.begin_hand_over(now));
    let is_handed_over = || shared.cluster(|engine, now| engine.is_handed_over(now)) != Some(false);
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
        warn!("leadership was not handed over in time; stopping anyway");
    }
    (End::Stopped, begun)
}

/// The engine of a cluster node, and its listener for peers.
fn cluster_node(
    settings: &Settings,
    config: ClusterConfig,
    files: &mut Files,
    ports: &mut ReservedPorts,
    clock: Clock,
) -> Result<(Arc<Shared>, ClusterNode), StartError> {
    let credentials = PeerCredentials::read(settings, files).map_err(StartError::Credentials)?;
    settings.slot_warnings().for_each(|warning| warn!("{warning}"));
    start_lookup_thread();
    let listener = ports
        .bind(config.peer_listen)
        .map_err(|error| StartError::Listen(error.for_setting("TICKETING_PEER_LISTEN")))?;
    let now = clock.now();
    let bootstrap = BootstrapSettings {
        slot: config.slot,
        slot_count: config.slot_count(),
        incarnation: u64::from_be_bytes(random()?),
        bootstrap_until: bootstrap_until(&config, now),
        has_directory: settings.state_dir.is_some(),
        unix_milliseconds_at_zero: unix_milliseconds().saturating_sub(now.as_nanos() / 1_000_000),
    };
    let EngineSettings { connection_count_max, in_flight_count_max, table, hash_seed, .. } =
        engine_settings(settings, now)?;
    let seed = u64::from_be_bytes(random()?);
    let node_settings = NodeSettings { bootstrap, table, hash_seed, seed };
    let (locks, store) = match &settings.state_dir {
        None => (Node::new(node_settings, now), None),
        Some(path) => {
            let names = Names::new(path, &config.fingerprint());
            let restarted = node::restart(&names, node_settings, random()?, now);
            restarted.map(|(locks, store)| (locks, Some(store))).map_err(StartError::State)?
        }
    };
    let mut engine = Engine::over(locks, connection_count_max, in_flight_count_max);
    engine.allow_long_holds(settings.long_holds);
    let shared = Arc::new(Shared::new(Engines::Cluster(Box::new(engine)), clock));
    let disk = store.map(|store| NodeDisk::start(store, &shared));
    let disk = disk.transpose().map_err(StartError::State)?;
    let peers = Peers::new(Arc::clone(&shared), config.clone(), bootstrap.incarnation, credentials)
        .map_err(StartError::Thread)?;
    Ok((shared, ClusterNode { config, listener, peers, disk }))
}

/// The end of the bootstrap window on this process's clock.
fn bootstrap_until(config: &ClusterConfig, now: Instant) -> Instant {
    let unix_seconds = unix_milliseconds() / 1_000;
    if !config.id.may_bootstrap(unix_seconds) {
        return now;
    }
    let seconds_left = config.window_end_unix_seconds().saturating_sub(unix_seconds);
    now.after(Duration::from_secs(seconds_left))
}

impl fmt::Display for Server {
    /// The start line. It is read by people and programs: words, then `name=value` pairs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses: Vec<_> = self.addresses.iter().map(ToString::to_string).collect();
        let on_off = |is_on| if is_on { "on" } else { "off" };
        let mode = if self.cluster.is_some() { "cluster" } else { "single" };
        write!(
            f,
            "ticketing-server listening on {} mode={mode} auth={} tls={}",
            addresses.join(","),
            on_off(self.acceptor.credentials.tokens().is_required()),
            on_off(self.acceptor.credentials.tls().is_some())
        )?;
        if let Some(http) = &self.http {
            write!(f, " http={}", http.address)?;
        }
        match &self.cluster {
            None if self.durable.is_some() => f.write_str(" durable=on"),
            None => Ok(()),
            Some(ClusterNode { config, disk, .. }) => write!(
                f,
                " slot={} slots={} peers={} state={} fingerprint={}",
                config.slot,
                config.slot_count(),
                config.peer_listen,
                on_off(disk.is_some()),
                hex(&config.fingerprint())
            ),
        }
    }
}

/// Authenticates a connection, then serves it in a task of its own.
async fn accept_client(
    acceptor: Arc<ClientAcceptor>,
    stream: TcpStream,
    peer: SocketAddr,
    (mut place, mut displaced): (Place, Displaced),
    open: mpsc::Sender<()>,
) {
    let accepted = tokio::select! {
        accepted = acceptor.accept(stream, peer, &mut place) => accepted,
        _ = &mut displaced => Err(Refusal::Displaced),
    };
    match accepted {
        Ok((transport, session)) => {
            // A new task frees the memory of the handshake. With the boxes it has the smallest size
            // of a task, 256 bytes. Without them it would keep room for its end all the time.
            let connection = Connection::new(transport, session);
            let mut client = Box::new(ServedClient { connection, acceptor, open });
            tokio::spawn(async move {
                let is_flushed = client.connection.serve().await;
                Box::pin(end_connection(*client, is_flushed)).await;
            });
        }
        Err(refusal) => {
            acceptor.note(peer, &refusal);
            if let Refusal::Proof(mut transport) = refusal {
                let close = Box::pin(linger::close(transport.stream()));
                tokio::select! {
                    _ = time::timeout(LINGER_TIME_MAX, close) => {}
                    _ = displaced => {}
                }
            }
        }
    }
}

/// What the task of an authenticated connection owns.
struct ServedClient {
    connection: Connection,
    acceptor: Arc<ClientAcceptor>,
    open: mpsc::Sender<()>,
}

/// Ends the session, reports why, and lets the client read the last replies.
async fn end_connection(client: ServedClient, is_flushed: bool) {
    let ServedClient { connection, acceptor, open } = client;
    let Ended { reason, peer, application, flushed } = connection.end(is_flushed).await;
    drop(open);
    if let Some(reason) = reason {
        debug!(peer = peer.map(tracing::field::display), application, %reason, "connection ended");
        let outcome = match reason {
            EndReason::DrainTime => Some(Outcome::EndedDrainTime),
            EndReason::Fault(_) => Some(Outcome::EndedViolation),
            EndReason::FrameTime => Some(Outcome::EndedFrameTime),
            EndReason::Memory => Some(Outcome::EndedMemory),
            EndReason::Behind
            | EndReason::Shutdown
            | EndReason::ShutdownTime
            | EndReason::Withdrawn => None,
        };
        if let Some(outcome) = outcome {
            let whose = application.map(|name| format!("application {name}: ")).unwrap_or_default();
            acceptor.shared.outcomes.refuse(outcome, peer, &format_args!("{whose}{reason}"));
        }
    }
    if let Some(mut transport) = flushed {
        acceptor.lingering.linger(transport.stream()).await;
    }
}

/// Handles deadlines that no connection's turn has handled.
async fn run_timers(shared: Arc<Shared>) {
    loop {
        let sleep = shared.handle_timeouts();
        if sleep.is_zero() {
            tokio::task::yield_now().await;
        } else {
            time::sleep(sleep).await;
        }
    }
}
