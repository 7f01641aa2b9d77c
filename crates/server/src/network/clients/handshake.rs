//! The client handshake: optional TLS, then the server's hello, the client's proof of its token,
//! and the server's verdict. See "Connection" in the client protocol.

use super::connection::Session;
use super::lost::LostConnections;
use super::mismatch::{Expected, Mismatch};
use crate::credentials::{ClientCredentials, OperatorLogin};
use crate::driver::Shared;
use crate::driver::outcomes::Outcome;
use crate::limits::TLS_PLACE_COUNT;
use crate::log_targets;
use crate::network::transport::background::Background;
use crate::network::transport::linger::Lingering;
use crate::network::transport::socket::Socket;
use crate::network::transport::stream::Transport;
use crate::network::transport::tls::{self, refuses_certificate};
use crate::network::transport::unauthenticated::Place;
use ring::rand::{SecureRandom, SystemRandom};
use rustls::AlertDescription;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use ticketing_auth::operator_fingerprint;
use ticketing_engine::requests::access::logins::LoginRefusal;
use ticketing_engine::requests::access::rights::Rights;
use ticketing_engine::requests::command::nonce;
use ticketing_wire_codec::limits::PROOF_SIZE_BYTES;
use ticketing_wire_codec::{Hello, Mode, VERDICT_ACCEPTED, VERDICT_REFUSED, proof_message};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tracing::debug;

/// Accepts the connections of clients.
pub(crate) struct ClientAcceptor {
    pub(crate) shared: Arc<Shared>,
    pub(crate) credentials: ClientCredentials,
    /// How long connections stay open after their token is removed.
    pub(crate) removed_token_grace: Duration,
    pub(crate) lost: LostConnections,
    /// The threads that run TLS handshakes.
    pub(crate) threads: Background,
    pub(crate) lingering: Lingering,
    /// The mode that the server announces in its hello: single server or cluster.
    pub(crate) mode: Mode,
    /// The cluster fingerprint, which is part of the message that a client's proof authenticates.
    pub(crate) fingerprint: [u8; 32],
}

/// Who has authenticated.
pub(crate) enum Accepted {
    Client(Session),
    /// An operator opens no session, and so can connect even at the clients' connection limit.
    Operator(OperatorLogin),
}

/// Why a handshake failed.
pub(crate) enum Refusal {
    /// This application has reached its connection limit.
    Application(Arc<Rights>),
    /// The client does not accept the server's certificate.
    Certificate(AlertDescription),
    /// The connection was dropped before it authenticated, usually to make room for others.
    Displaced,
    /// The connection failed.
    Io(io::Error),
    /// Memory is short.
    Memory,
    /// The proof matches no token. Carries the transport, for the caller to close gracefully.
    Proof(Transport, Mismatch),
    /// The peer was too slow after TLS, or on a port without TLS.
    Time,
    /// The peer was too slow to begin or complete the TLS handshake.
    TimeInTls,
    Tls(io::Error),
    /// The limit of authenticated connections is reached.
    TooMany,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Application(rights) => write!(
                f,
                "application {} has reached its limit of {} connections; raise `connections` in \
                 TICKETING_RIGHTS_FILE, or let its clients share connections",
                rights.name(),
                rights.connection_count_max().unwrap_or_default()
            ),
            Self::Certificate(alert) => write!(
                f,
                "the client rejected the certificate in TICKETING_TLS_CERT: {alert:?}; check its \
                 host names and expiry date, and that the client trusts its CA"
            ),
            Self::Displaced => f.write_str(
                "too many connections are waiting to authenticate; if this address is not one of \
                 your clients, limit its connections with a firewall",
            ),
            Self::Io(error) => write!(
                f,
                "the connection failed: {error}; if a client reports an error, check that both \
                 sides use TLS or neither"
            ),
            Self::Memory => f.write_str(
                "memory is low; raise the server's memory limit (the log shows which one applies), \
                 or lower TICKETING_MAX_CONNECTIONS or TICKETING_MAX_KEYS",
            ),
            Self::Proof(_, mismatch) => mismatch.fmt(f),
            Self::Time => f.write_str(
                "the handshake timed out; if this address is one of your clients, check its \
                 network and its load",
            ),
            Self::TimeInTls => f.write_str(
                "the handshake timed out; this server uses TLS, so if a client reports an error, \
                 check that it has a ticketings:// URL",
            ),
            Self::Tls(error) => {
                write!(f, "the TLS handshake failed: {error}; {}", tls::remedy(error))
            }
            Self::TooMany => f.write_str(
                "the connection limit has been reached; raise TICKETING_MAX_CONNECTIONS, or let \
                 clients share connections",
            ),
        }
    }
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        let tls = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        match (tls, error.kind()) {
            (Some(rustls::Error::AlertReceived(alert)), _) if refuses_certificate(*alert) => {
                Self::Certificate(*alert)
            }
            (Some(_), _) | (None, io::ErrorKind::InvalidData) => Self::Tls(error),
            (None, io::ErrorKind::TimedOut) => Self::Time,
            (None, _) => Self::Io(error),
        }
    }
}

impl ClientAcceptor {
    /// Authenticates a connection within the time limit and opens a client's session.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
        peer: SocketAddr,
        place: &mut Place,
    ) -> Result<(Transport, Accepted), Refusal> {
        let socket = Socket::new(stream)?;
        let mut transport = match self.credentials.tls() {
            None => Transport::Plain(socket),
            Some(config) => {
                // Boxed because it is large and needed for TLS only.
                let accept = tls::accept(config, socket, &self.threads, place, TLS_PLACE_COUNT);
                match Box::pin(accept).await.map_err(Refusal::from) {
                    Err(Refusal::Time) => return Err(Refusal::TimeInTls),
                    stream => Transport::tls(stream?),
                }
            }
        };

        transport.socket().renew_allowance();
        let authenticated = place.wait(self.authenticate(&mut transport.stream(), peer)).await??;
        let accepted = match authenticated {
            Ok(accepted) => accepted,
            Err(mismatch) => return Err(Refusal::Proof(transport, mismatch)),
        };

        transport.socket().lift_allowance();
        transport.socket().watch_host()?;
        self.shared.outcomes.count(Outcome::HandshakeAccepted);
        Ok((transport, accepted))
    }

    /// Exchanges the hello, proof and verdict. The inner result is about the proof.
    async fn authenticate<S>(
        &self,
        stream: &mut S,
        peer: SocketAddr,
    ) -> Result<Result<Accepted, Mismatch>, Refusal>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let random = random()?;
        let session = Session::reserve(&self.shared, random[0]).ok_or(Refusal::TooMany)?;
        let hello = Hello { mode: self.mode, nonce: nonce(session.id(), random[1]) };
        stream.write_all(&hello.encode()).await?;
        stream.flush().await?;

        let mut proof = [0; PROOF_SIZE_BYTES];
        stream.read_exact(&mut proof).await?;
        let accepted = self.admit(session, peer, &hello, &proof)?;

        let verdict = if accepted.is_ok() { VERDICT_ACCEPTED } else { VERDICT_REFUSED };
        stream.write_all(&[verdict]).await?;
        if accepted.is_ok() {
            stream.flush().await?;
        }
        Ok(accepted)
    }

    /// Checks the proof, and opens the session if it comes from a client rather than an
    /// operator. This isn't `async`, so its locals don't enlarge the future of every
    /// unauthenticated connection.
    fn admit(
        &self,
        mut session: Session,
        peer: SocketAddr,
        hello: &Hello,
        proof: &[u8; PROOF_SIZE_BYTES],
    ) -> Result<Result<Accepted, Mismatch>, Refusal> {
        let message = proof_message(hello, &self.fingerprint);
        let Some(login) = self.credentials.tokens().find(&message, proof) else {
            let mismatch = || Mismatch::of(proof, self.expected());
            return Ok(self.find_operator(hello, proof).ok_or_else(mismatch));
        };

        // At a connection limit, close without a verdict. The client would take a negative verdict
        // to mean that its token is wrong.
        if let Err(refusal) = session.open(peer, login) {
            let application = match refusal {
                LoginRefusal::Application(rights) => Some(rights),
                LoginRefusal::Server => None,
            };
            self.lost.record_refusal(application.clone(), self.shared.now());
            return Err(application.map_or(Refusal::TooMany, Refusal::Application));
        }
        Ok(Ok(Accepted::Client(session)))
    }

    fn expected(&self) -> Expected {
        Expected {
            has_tls: self.credentials.tls().is_some(),
            has_token: self.credentials.tokens().is_required,
            has_operator_token: self.credentials.tokens().has_operator(),
            is_cluster: self.mode != Mode::Single,
        }
    }

    fn find_operator(&self, hello: &Hello, proof: &[u8; PROOF_SIZE_BYTES]) -> Option<Accepted> {
        let message = proof_message(hello, &operator_fingerprint(&self.fingerprint));
        self.credentials.tokens().find_operator(&message, proof).map(Accepted::Operator)
    }

    /// Counts a failed handshake.
    pub(crate) fn record_refusal(&self, peer: SocketAddr, refusal: &Refusal) {
        debug!(target: log_targets::CLIENT_HANDSHAKE, %peer, %refusal, "connection refused");
        let outcome = match refusal {
            Refusal::Application(_) => Outcome::HandshakeApplication,
            Refusal::Certificate(_) => Outcome::HandshakeCertificate,
            Refusal::Displaced => Outcome::HandshakeDisplaced,
            Refusal::Memory => Outcome::HandshakeMemory,
            // Don't warn, because health checks and port scans disconnect early all the time.
            Refusal::Io(_) => return self.shared.outcomes.count(Outcome::HandshakeDisconnected),
            Refusal::Proof(..) => Outcome::HandshakeToken,
            Refusal::Time | Refusal::TimeInTls => Outcome::HandshakeTime,
            Refusal::Tls(_) => Outcome::HandshakeTls,
            Refusal::TooMany => Outcome::HandshakeTooMany,
        };
        self.shared.outcomes.refuse(outcome, Some(peer), refusal);
    }
}

fn random() -> io::Result<[u64; 2]> {
    let mut bytes = [0; 16];
    SystemRandom::new().fill(&mut bytes).map_err(|_| {
        io::Error::other("cannot get random bytes; check that getrandom(2) is allowed")
    })?;
    let number = u128::from_ne_bytes(bytes);
    Ok([number as u64, (number >> 64) as u64])
}
