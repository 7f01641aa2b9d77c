//! Runs the TLS handshake of incoming connections, and explains its failures.

use super::background::{Background, Offloaded};
use super::socket::Socket;
use super::unauthenticated::Place;
use rustls::{AlertDescription, InvalidMessage, PeerIncompatible, ServerConfig};
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};

/// The most that the server sends before it signs. A `HelloRetryRequest` and the record after it
/// take 99 bytes, while the smallest certificate with a signature takes several hundred.
const RETRY_REQUEST_SIZE_BYTES_MAX: u64 = 128;

/// Performs the server's side of a TLS handshake on the background threads. After the first step,
/// the connection is charged `state_place_count` units of the memory budget for its TLS state.
///
/// The server normally signs in that step. But if it prefers another key exchange than the client
/// has prepared, it only sends a `HelloRetryRequest`, and signs a round trip later.
pub(crate) async fn accept(
    config: Arc<ServerConfig>,
    mut socket: Socket,
    threads: &Background,
    place: &mut Place,
    state_place_count: usize,
) -> io::Result<TlsStream<Socket>> {
    place.wait(poll_fn(|cx| socket.poll_first_record(cx))).await??;
    let mut handshake = Offloaded::new(Handshake::new(config, socket));

    let source = place.source();
    loop {
        let stream = place
            .wait_for_server(handshake.step(threads, source, Handshake::poll_queued))
            .await
            .transpose()?;
        // Charge for the TLS state even if a fast peer has finished in one step, because that peer
        // has yet to authenticate.
        let is_signed = handshake.inspect(Handshake::is_signed).unwrap_or(true);
        place.record_tls_state(state_place_count, is_signed);
        if let Some(stream) = stream {
            return Ok(stream);
        }
        place.wait(handshake.ready()).await?;
    }
}

/// The server's side of a TLS handshake, whose socket can be watched between two polls.
struct Handshake {
    accept: Accept<Socket>,
}

impl Handshake {
    fn new(config: Arc<ServerConfig>, socket: Socket) -> Self {
        Self { accept: TlsAcceptor::from(config).accept(socket) }
    }

    /// Whether the server has sent its signature. `tokio-rustls` hides a handshake's progress, so
    /// this goes by the amount of output.
    fn is_signed(&self) -> bool {
        self.accept.get_ref().is_some_and(|it| it.sent_bytes() > RETRY_REQUEST_SIZE_BYTES_MAX)
    }

    /// Fails the handshake if the peer sends too much while it is waiting for a thread.
    fn poll_queued(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<TlsStream<Socket>>> {
        self.accept.get_mut().map_or(Poll::Pending, |socket| socket.poll_excess_input(cx).map(Err))
    }
}

impl Future for Handshake {
    type Output = io::Result<TlsStream<Socket>>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        // Don't waste a signature on a peer that disconnected while it was waiting for a thread.
        if !self.is_signed() && self.accept.get_mut().is_some_and(Socket::has_hung_up) {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        Pin::new(&mut self.accept).poll(cx)
    }
}

/// What to do about a TLS error in a client's handshake.
pub(crate) fn remedy(error: &io::Error) -> &'static str {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    match tls {
        Some(rustls::Error::PeerIncompatible(PeerIncompatible::NoKxGroupsInCommon)) => {
            "the client allows none of this server's key exchanges; enable P-384, X25519 or P-256 \
             in the client"
        }
        Some(rustls::Error::PeerIncompatible(PeerIncompatible::NoSignatureSchemesInCommon)) => {
            "the client allows no signature scheme for the key in TICKETING_TLS_KEY; enable one in \
             the client, or use a certificate with another type of key"
        }
        Some(rustls::Error::PeerIncompatible(PeerIncompatible::NoCipherSuitesInCommon)) => {
            "the client allows no cipher suite for the key in TICKETING_TLS_KEY; enable TLS 1.3 in \
             the client, or ECDHE with AES-GCM and that type of key"
        }
        Some(rustls::Error::AlertReceived(
            AlertDescription::HandshakeFailure | AlertDescription::IllegalParameter,
        )) => {
            "the client has rejected the key exchange or signature that this server chose; let it \
             offer only what it accepts"
        }
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            "the peer does not use TLS; if it is a health check, point it at the port in \
             TICKETING_HTTP_LISTEN"
        }
        _ => "check that the client uses TLS 1.2 or 1.3",
    }
}

/// Whether this alert from a peer means that it has rejected our certificate.
pub(crate) const fn refuses_certificate(alert: AlertDescription) -> bool {
    matches!(
        alert,
        AlertDescription::BadCertificate
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateRequired
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateUnknown
            | AlertDescription::DecryptError
            | AlertDescription::UnknownCA
            | AlertDescription::UnsupportedCertificate
    )
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests;
