//! Both sides of the handshake between nodes. See "Handshake" in the cluster protocol.

use super::tls::certificate_fault;
use super::{PeerStream, Peers};
use crate::driver::link_faults::LinkFaultKind;
use ring::rand::{SecureRandom, SystemRandom};
use std::fmt;
use std::io;
use ticketing_auth::{PEER_PROOF_SIZE_BYTES, PeerSide, PeerTokens};
use ticketing_engine::peer::hello::{
    ACCEPTOR_HELLO_SIZE_BYTES, AcceptorHello, DIALER_HELLO_SIZE_BYTES, DialerHello, PeerProcess,
    Purpose, Verdict,
};
use ticketing_engine::peer::version::Version;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The errors which mean that the peer closed the connection, for example because only one side
/// uses TLS.
const DISCONNECT_KINDS: [io::ErrorKind; 2] =
    [io::ErrorKind::ConnectionReset, io::ErrorKind::UnexpectedEof];

/// Why a handshake failed.
#[derive(Debug)]
pub(super) enum Refusal {
    /// One side does not accept the other's certificate.
    Certificate(String),
    /// The connection failed, or the other side is not a cluster node.
    Io(io::Error),
    /// The acceptor's newest protocol version is below [`Version::OLDEST`].
    Outdated(Version),
    /// The other side did not prove that it knows one of this node's peer tokens.
    Proof,
    /// The acceptor refused the connection.
    Verdict(Verdict),
}

impl Refusal {
    pub(super) fn kind(&self) -> LinkFaultKind {
        match self {
            Self::Io(error) => match error.kind() {
                io::ErrorKind::ConnectionRefused => LinkFaultKind::Refused,
                io::ErrorKind::HostUnreachable | io::ErrorKind::TimedOut => LinkFaultKind::Silent,
                _ => LinkFaultKind::Other,
            },
            Self::Verdict(Verdict::Identity) => LinkFaultKind::Identity,
            _ => LinkFaultKind::Other,
        }
    }
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        certificate_fault(&error).map_or(Self::Io(error), Self::Certificate)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Certificate(fault) => f.write_str(fault),
            Self::Io(error) if DISCONNECT_KINDS.contains(&error.kind()) => f.write_str(
                "the peer closed the connection during the handshake (check that \
                 TICKETING_PEER_TLS_CERT is set on all nodes or on none)",
            ),
            Self::Io(error) => error.fmt(f),
            Self::Outdated(Version(version)) => write!(
                f,
                "the peer is too old for this release: it has version {version} of the cluster \
                 protocol (follow \"From an older release\" on the handbook's Upgrading page)"
            ),
            Self::Proof => f.write_str(
                "the peer failed to authenticate (compare TICKETING_PEER_TOKEN on both nodes)",
            ),
            Self::Verdict(verdict) => verdict.fmt(f),
        }
    }
}

/// Authenticates an outgoing connection with the token at index `token`. Returns the peer's
/// incarnation and protocol version.
pub(super) async fn dial(
    peers: &Peers,
    to_slot: u8,
    purpose: Purpose,
    tokens: &PeerTokens,
    token: usize,
    stream: &mut dyn PeerStream,
) -> Result<PeerProcess, Refusal> {
    let hello = DialerHello {
        purpose,
        from_slot: peers.config.slot,
        to_slot,
        incarnation: peers.incarnation,
        fingerprint: peers.config.fingerprint(),
        nonce: nonce()?,
    };
    let hello = hello.encode();
    stream.write_all(&hello).await?;
    stream.flush().await?;

    let mut answer = [0; ACCEPTOR_HELLO_SIZE_BYTES];
    stream.read_exact(&mut answer).await?;
    let theirs = AcceptorHello::decode(&answer)
        .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "not a cluster node"))?;
    if theirs.verdict != Verdict::Accepted {
        return Err(Refusal::Verdict(theirs.verdict));
    }
    if theirs.slot != to_slot {
        return Err(Refusal::Verdict(Verdict::Slot));
    }
    // An older node can still open its own link, but without ours it gets no vote and no reply.
    if theirs.process.version < Version::OLDEST {
        return Err(Refusal::Outdated(theirs.process.version));
    }

    let hellos = [&hello[..], &answer[..]].concat();
    stream.write_all(&tokens.prove(token, PeerSide::Dialer, &hellos)).await?;
    stream.flush().await?;
    let verdict = stream.read_u8().await?;
    match Verdict::from_byte(verdict) {
        Some(Verdict::Accepted) => {}
        Some(verdict) => return Err(Refusal::Verdict(verdict)),
        None => return Err(Refusal::Proof),
    }

    let mut proof = [0; PEER_PROOF_SIZE_BYTES];
    stream.read_exact(&mut proof).await?;
    if tokens.verify(PeerSide::Acceptor, &hellos, &proof).is_none() {
        return Err(Refusal::Proof);
    }
    Ok(theirs.process)
}

/// Authenticates an incoming connection.
pub(super) async fn accept(
    peers: &Peers,
    stream: &mut dyn PeerStream,
) -> Result<DialerHello, Refusal> {
    let mut hello = [0; DIALER_HELLO_SIZE_BYTES];
    stream.read_exact(&mut hello).await?;
    let theirs = DialerHello::decode(&hello)
        .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "not a cluster node"))?;
    let verdict = match &theirs {
        Err(verdict) => *verdict,
        Ok(theirs) => check_hello(peers, theirs),
    };

    let answer = AcceptorHello {
        verdict,
        slot: peers.config.slot,
        process: PeerProcess { incarnation: peers.incarnation, version: Version::NEWEST },
        nonce: nonce()?,
    };
    let answer = answer.encode();
    stream.write_all(&answer).await?;
    stream.flush().await?;
    let theirs = match theirs {
        Ok(theirs) if verdict == Verdict::Accepted => theirs,
        _ => return Err(Refusal::Verdict(verdict)),
    };

    let mut proof = [0; PEER_PROOF_SIZE_BYTES];
    stream.read_exact(&mut proof).await?;
    let hellos = [&hello[..], &answer[..]].concat();
    let tokens = peers.credentials.tokens();
    let Some(token) = tokens.verify(PeerSide::Dialer, &hellos, &proof) else {
        stream.write_u8(Verdict::Token.byte()).await?;
        stream.shutdown().await?;
        return Err(Refusal::Proof);
    };

    stream.write_u8(Verdict::Accepted.byte()).await?;
    // Answer with a proof for the token that the dialer used, as it may not know any other.
    stream.write_all(&tokens.prove(token, PeerSide::Acceptor, &hellos)).await?;
    stream.flush().await?;
    Ok(theirs)
}

fn check_hello(peers: &Peers, theirs: &DialerHello) -> Verdict {
    if theirs.fingerprint != peers.config.fingerprint() {
        Verdict::Identity
    } else if theirs.to_slot != peers.config.slot
        || theirs.from_slot == peers.config.slot
        || theirs.from_slot >= peers.config.slot_count()
    {
        Verdict::Slot
    } else {
        Verdict::Accepted
    }
}

fn nonce() -> io::Result<[u8; 32]> {
    let mut nonce = [0; 32];
    SystemRandom::new()
        .fill(&mut nonce)
        .map_err(|_| io::Error::other("cannot get random bytes from the operating system"))?;
    Ok(nonce)
}
