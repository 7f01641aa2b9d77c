//! The outgoing link to a peer.

use super::handshake::{self, Refusal};
use super::limits::{
    PEER_HANDSHAKE_TIME_MAX, PEER_PROBE_COUNT, PEER_PROBE_PAUSE, QUEUED_SIZE_BYTES_MAX,
    REDIAL_PAUSE, SPARE_FRAMES_SIZE_BYTES_MAX,
};
use super::{PeerStream, Peers, route, tls};
use crate::driver::link_faults::LinkFault;
use crate::log_targets;
use crate::os::tcp;
use bytes::Buf;
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::sync::Arc;
use ticketing_auth::PeerTokens;
use ticketing_engine::peer::frames::Frames;
use ticketing_engine::peer::hello::{PeerProcess, Purpose, Verdict};
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::net::TcpStream;
use tracing::{debug, info, warn};

/// Connects to a peer, sends its frames, and reconnects when the link ends.
pub(super) async fn maintain_link(peers: Arc<Peers>, slot: u8) {
    let mut last_refusal = String::new();
    loop {
        match open(&peers, slot, Purpose::Messages).await {
            Ok((stream, process)) => {
                info!(target: log_targets::PEER_DIAL, slot, "connected to peer");
                last_refusal.clear();
                peers.shared.link_faults.set(slot, Ok(()));
                peers.shared.engine(|engine, _| engine.set_link(slot, Some(process)));

                let error = run_link(&peers, slot, stream).await;
                debug!(target: log_targets::PEER_DIAL, slot, %error, "disconnected from peer");
                peers.shared.engine(|engine, now| {
                    engine.set_link(slot, None);
                    engine.peer_closed(slot, process.incarnation, now);
                });
            }
            Err(refusal) => {
                let kind = refusal.kind();
                let refusal = refusal.to_string();
                if refusal != last_refusal {
                    let address = peers.config.peer_address(slot);
                    warn!(
                        target: log_targets::PEER_DIAL,
                        slot,
                        address,
                        "cannot connect to peer: {refusal}"
                    );
                    peers
                        .shared
                        .link_faults
                        .set(slot, Err(LinkFault { kind, reason: refusal.clone() }));
                    last_refusal = refusal;
                }
            }
        }
        tokio::time::sleep(REDIAL_PAUSE).await;
    }
}

/// Connects to a peer and authenticates. During a token rotation the peer may know only one of this
/// node's tokens, so they are tried in turn: first as written, then without stray quotes or blanks.
pub(super) async fn open(
    peers: &Peers,
    slot: u8,
    purpose: Purpose,
) -> Result<(Box<dyn PeerStream>, PeerProcess), Refusal> {
    let addresses = peers.routes[usize::from(slot)].look_up().await?;
    let tokens = peers.credentials.tokens();
    let mut token = 0;
    loop {
        let stream = route::connect(&addresses).await?;
        let opened = authenticate(peers, slot, purpose, &tokens, token, stream).await;
        token += 1;
        let is_refused = matches!(opened, Err(Refusal::Verdict(Verdict::Token)));
        if !is_refused || token == tokens.form_count() {
            return opened;
        }
    }
}

/// Performs the TLS handshake, if configured, and authenticates with the token at index `token`.
/// Times out after [`PEER_HANDSHAKE_TIME_MAX`].
async fn authenticate(
    peers: &Peers,
    slot: u8,
    purpose: Purpose,
    tokens: &PeerTokens,
    token: usize,
    stream: TcpStream,
) -> Result<(Box<dyn PeerStream>, PeerProcess), Refusal> {
    let attempt = async {
        let address = peers.config.peer_address(slot);
        set_socket_options(&stream)?;
        let mut stream: Box<dyn PeerStream> = match peers.credentials.tls() {
            None => Box::new(stream),
            Some(config) => Box::new(tls::connect(&config, address, stream, &peers.threads).await?),
        };
        let process = handshake::dial(peers, slot, purpose, tokens, token, &mut *stream).await?;
        Ok((stream, process))
    };
    match tokio::time::timeout(PEER_HANDSHAKE_TIME_MAX, attempt).await {
        Ok(result) => result,
        Err(_) => Err(io::Error::from(io::ErrorKind::TimedOut).into()),
    }
}

/// Sets the options of every socket between nodes.
pub(super) fn set_socket_options(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let options = SockRef::from(stream);
    let keepalive = TcpKeepalive::new().with_time(PEER_PROBE_PAUSE).with_interval(PEER_PROBE_PAUSE);
    options.set_tcp_keepalive(&tcp::with_probe_count(keepalive, PEER_PROBE_COUNT))?;
    #[cfg(target_os = "linux")]
    options.set_tcp_user_timeout(Some(super::limits::PEER_UNACKNOWLEDGED_TIME_MAX))?;
    Ok(())
}

/// Sends frames until the link ends. Returns the reason.
async fn run_link(peers: &Peers, slot: u8, stream: Box<dyn PeerStream>) -> io::Error {
    let (reader, writer) = tokio::io::split(stream);
    tokio::select! {
        error = write(peers, slot, writer) => error,
        error = wait_for_end(reader) => error,
    }
}

async fn write(peers: &Peers, slot: u8, mut writer: WriteHalf<Box<dyn PeerStream>>) -> io::Error {
    let mut frames = Frames::default();
    loop {
        if frames.capacity_bytes() > SPARE_FRAMES_SIZE_BYTES_MAX {
            frames = Frames::default();
        }

        peers.shared.peers[usize::from(slot)].notified().await;
        frames = peers.shared.engine(|engine, _| engine.take_frames(slot, frames));
        if frames.remaining() > QUEUED_SIZE_BYTES_MAX {
            return io::Error::other("the peer is too far behind");
        }

        let written = async {
            writer.write_all_buf(&mut frames).await?;
            writer.flush().await
        };
        if let Err(error) = written.await {
            return error;
        }
    }
}

/// Waits for the link to end. The acceptor never sends on a link, so any data is an error too.
async fn wait_for_end(mut reader: ReadHalf<Box<dyn PeerStream>>) -> io::Error {
    let mut byte = [0];
    match reader.read(&mut byte).await {
        Ok(0) => io::ErrorKind::UnexpectedEof.into(),
        Ok(_) => io::Error::new(io::ErrorKind::InvalidData, "unexpected data from the peer"),
        Err(error) => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn peer_sockets_have_keepalive() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("bound");
        let address = listener.local_addr().expect("bound");
        let stream = TcpStream::connect(address).await.expect("connected");
        set_socket_options(&stream).expect("the options exist");
        let options = SockRef::from(&stream);
        assert!(stream.nodelay().expect("an option"));
        assert!(options.keepalive().expect("an option"));
        assert_eq!(options.tcp_keepalive_time().expect("an option"), PEER_PROBE_PAUSE);
        assert_eq!(options.tcp_keepalive_interval().expect("an option"), PEER_PROBE_PAUSE);
    }
}
