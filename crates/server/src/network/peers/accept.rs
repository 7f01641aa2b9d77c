//! Accepts links and snapshots from other nodes.

use super::dial::set_socket_options;
use super::frame::{read_frame, violation};
use super::handshake::{self, Refusal};
use super::limits::{
    LOGGED_REFUSAL_COUNT_MAX, LOGGED_REFUSAL_TIME, PEER_HANDSHAKE_TIME_MAX,
    UNAUTHENTICATED_PEER_COUNT_MAX,
};
use super::{PeerStream, Peers, snapshot};
use crate::limits::WARNING_PAUSE;
use crate::log_targets;
use crate::network::transport::socket::Socket;
use crate::network::transport::unauthenticated::{Displaced, Place, UnauthenticatedConnections};
use crate::network::transport::{listener, tls};
use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use ticketing_engine::peer::convert::decode;
use ticketing_engine::peer::hello::{DialerHello, Purpose};
use ticketing_engine::peer::ids::Incarnation;
use ticketing_lock_core::Instant;
use tokio::io::BufReader;
use tokio::net::{TcpListener, TcpStream};
use tracing::{debug, info, warn};

/// Size of the read buffer of a link.
const READ_SIZE_BYTES: usize = 256 << 10;

/// Accepts connections for ever. The number of unauthenticated ones is limited separately, so that
/// silent connections cannot block other nodes.
pub(super) async fn accept(peers: Arc<Peers>, listener: TcpListener) {
    let unauthenticated =
        UnauthenticatedConnections::new(UNAUTHENTICATED_PEER_COUNT_MAX, PEER_HANDSHAKE_TIME_MAX);
    let refusal_log = Arc::new(RefusalLog::new(peers.shared.now()));
    let connections = Arc::clone(&unauthenticated);
    let take = move |_: &TcpListener, stream: TcpStream, address: SocketAddr| {
        if let Some((place, displaced)) = connections.enter(address.into()) {
            let peers = Arc::clone(&peers);
            let refusal_log = Arc::clone(&refusal_log);
            tokio::spawn(accept_one(peers, refusal_log, stream, address.ip(), place, displaced));
        }
    };
    listener::accept(listener, take, unauthenticated).await;
}

async fn accept_one(
    peers: Arc<Peers>,
    refusal_log: Arc<RefusalLog>,
    stream: TcpStream,
    address: IpAddr,
    mut place: Place,
    displaced: Displaced,
) {
    let authenticated = tokio::select! {
        authenticated = authenticate(&peers, stream, &mut place) => authenticated,
        _ = displaced => return debug!(
            target: log_targets::PEER_ACCEPT,
            %address,
            "peer handshake dropped for a newer one"
        ),
    };

    match authenticated {
        Ok((stream, hello)) => {
            refusal_log.forget(address);
            // Continue in a new task, so that this task's handshake state is freed.
            tokio::spawn(async move { serve(&peers, stream, hello).await });
        }
        Err(Refusal::Io(error)) => debug!(
            target: log_targets::PEER_ACCEPT,
            %address,
            %error,
            "peer handshake failed"
        ),
        Err(refusal) => {
            let refusal = refusal.to_string();
            if refusal_log.should_log(address, &refusal, peers.shared.now()) {
                warn!(target: log_targets::PEER_ACCEPT, %address, "peer refused: {refusal}");
            }
        }
    }
}

/// Remembers the logged refusals by address, to avoid flooding the log. A refused node retries ten
/// times a second, and other hosts can cause refusals at will.
struct RefusalLog(Mutex<LoggedRefusals>);

struct LoggedRefusals {
    since: Instant,
    refusals: BTreeSet<(IpAddr, String)>,
}

impl RefusalLog {
    fn new(now: Instant) -> Self {
        Self(Mutex::new(LoggedRefusals { since: now, refusals: BTreeSet::new() }))
    }

    /// Whether to log a refusal. If so, its address and reason are remembered, which suppresses
    /// repeats until the period ends or a handshake from that address succeeds.
    fn should_log(&self, address: IpAddr, refusal: &str, now: Instant) -> bool {
        let mut logged = self.lock();
        if logged.since.until(now) >= LOGGED_REFUSAL_TIME {
            *logged = LoggedRefusals { since: now, refusals: BTreeSet::new() };
        }
        logged.refusals.len() < LOGGED_REFUSAL_COUNT_MAX
            && logged.refusals.insert((address, refusal.to_owned()))
    }

    fn forget(&self, address: IpAddr) {
        self.lock().refusals.retain(|(of, _)| *of != address);
    }

    fn lock(&self) -> MutexGuard<'_, LoggedRefusals> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn authenticate(
    peers: &Peers,
    stream: TcpStream,
    place: &mut Place,
) -> Result<(Box<dyn PeerStream>, DialerHello), Refusal> {
    set_socket_options(&stream)?;
    let mut stream: Box<dyn PeerStream> = match peers.credentials.tls() {
        None => Box::new(stream),
        Some(config) => {
            let mut socket = Socket::new(stream)?;
            // Lift the limit on unauthenticated input, because peer certificates may be large.
            // rustls still limits their size, and the number of handshakes is limited too.
            socket.lift_allowance();
            Box::new(tls::accept(config.server.clone(), socket, &peers.threads, place, 1).await?)
        }
    };
    let hello = place.wait(handshake::accept(peers, &mut *stream)).await??;
    Ok((stream, hello))
}

async fn serve(peers: &Peers, mut stream: Box<dyn PeerStream>, hello: DialerHello) {
    let DialerHello { from_slot: slot, incarnation, .. } = hello;
    if hello.purpose == Purpose::Snapshot {
        match snapshot::receive(peers, slot, incarnation, &mut *stream).await {
            Ok(size) => info!(target: log_targets::PEER_ACCEPT, slot, size, "snapshot received"),
            Err(error) if peers.violation_warning.allows(peers.shared.now(), WARNING_PAUSE) => {
                warn!(target: log_targets::PEER_ACCEPT, slot, %error, "cannot receive snapshot");
            }
            Err(error) => debug!(
                target: log_targets::PEER_ACCEPT,
                slot,
                %error,
                "cannot receive snapshot"
            ),
        }
        return;
    }

    peers.links.opened(slot, incarnation);
    peers.shared.engine(|engine, _| engine.peer_connected(slot, incarnation));

    let error = read(peers, slot, incarnation, stream).await;
    let is_broken = error.kind() == io::ErrorKind::InvalidData;
    if is_broken && peers.violation_warning.allows(peers.shared.now(), WARNING_PAUSE) {
        warn!(
            target: log_targets::PEER_ACCEPT,
            slot,
            %error,
            "peer violated the protocol; closing its link"
        );
    } else {
        debug!(target: log_targets::PEER_ACCEPT, slot, %error, "link from peer closed");
    }

    if peers.links.closed(slot, incarnation) {
        peers.shared.engine(|engine, now| engine.peer_closed(slot, incarnation, now));
    }
}

/// Handles the frames of a link until it ends. Returns the reason.
async fn read(
    peers: &Peers,
    slot: u8,
    incarnation: Incarnation,
    stream: Box<dyn PeerStream>,
) -> io::Error {
    let mut reader = BufReader::with_capacity(READ_SIZE_BYTES, stream);
    loop {
        let (kind, payload) = match read_frame(&mut reader).await {
            Ok(frame) => frame,
            Err(error) => return error,
        };
        let message = match decode(kind, payload) {
            Ok(message) => message,
            Err(fault) => return violation(&fault),
        };
        if let Err(fault) = peers.handle(slot, incarnation, message) {
            return violation(&fault.0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_refusal_is_logged_once_per_address_and_period() {
        let start = Instant::from_nanos(1);
        let refusal_log = RefusalLog::new(start);
        let address = |number: u8| IpAddr::from([127, 0, 0, number]);
        let should_log = |number, refusal| refusal_log.should_log(address(number), refusal, start);
        assert!(should_log(1, "token") && should_log(2, "token") && should_log(1, "slot"));
        // Also if the refusals alternate.
        assert!(!should_log(1, "token") && !should_log(1, "slot") && !should_log(2, "token"));
        // After a successful handshake the next refusal is logged again.
        refusal_log.forget(address(2));
        assert!(should_log(2, "token"));
        let logged = (0..=u8::MAX).filter(|number| should_log(*number, "slot")).count();
        assert_eq!(logged, LOGGED_REFUSAL_COUNT_MAX - 3);
        assert!(refusal_log.should_log(address(1), "token", start.after(LOGGED_REFUSAL_TIME)));
    }
}
