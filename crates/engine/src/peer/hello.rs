//! The handshake messages between nodes. See "Handshake" in the cluster protocol.

use super::ids::Incarnation;
use super::version::Version;
use std::fmt;

/// Starts the hello of the side that opened the connection.
const DIALER_MAGIC: [u8; 8] = *b"TCKPEER\0";
/// Starts the hello of the side that accepted the connection.
const ACCEPTOR_MAGIC: [u8; 8] = *b"TCKNODE\0";
/// The version of the handshake, in the dialer's hello. Nodes refuse any other.
const HANDSHAKE_VERSION: u16 = 1;
pub const DIALER_HELLO_SIZE_BYTES: usize = 8 + 2 + 1 + 1 + 1 + 8 + 32 + 32;
pub const ACCEPTOR_HELLO_SIZE_BYTES: usize = 8 + 2 + 1 + 1 + 8 + 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Messages, from the dialer to the acceptor.
    Messages,
    /// One snapshot, from the dialer to the acceptor.
    Snapshot,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DialerHello {
    pub purpose: Purpose,
    pub from_slot: u8,
    pub to_slot: u8,
    pub incarnation: Incarnation,
    pub fingerprint: [u8; 32],
    pub nonce: [u8; 32],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcceptorHello {
    pub verdict: Verdict,
    pub slot: u8,
    pub process: PeerProcess,
    pub nonce: [u8; 32],
}

/// The process that accepted a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerProcess {
    pub incarnation: Incarnation,
    /// The newest version of the cluster protocol that the process supports.
    pub version: Version,
}

/// Whether the acceptor accepts the connection, or why not. Sent in its hello and again after the
/// dialer's proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Accepted,
    Identity,
    Slot,
    Token,
    Version,
}

impl Verdict {
    pub const fn byte(self) -> u8 {
        match self {
            Self::Accepted => 0,
            Self::Identity => 1,
            Self::Slot => 2,
            Self::Token => 3,
            Self::Version => 4,
        }
    }

    pub const fn from_byte(byte: u8) -> Option<Self> {
        match byte {
            0 => Some(Self::Accepted),
            1 => Some(Self::Identity),
            2 => Some(Self::Slot),
            3 => Some(Self::Token),
            4 => Some(Self::Version),
            _ => None,
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Accepted => "accepted",
            Self::Identity => {
                "different cluster identity or number of slots (compare TICKETING_CLUSTER_ID and \
                 TICKETING_CLUSTER_SLOTS on both nodes)"
            }
            Self::Slot => {
                "unexpected slot number (compare TICKETING_SLOT and \
                 TICKETING_CLUSTER_SLOTS on both nodes)"
            }
            Self::Token => "wrong peer token (compare TICKETING_PEER_TOKEN)",
            Self::Version => "incompatible peer protocol version (upgrade the nodes one at a time)",
        })
    }
}

/// The bytes are not a hello of this protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HelloFault;

impl DialerHello {
    pub fn encode(&self) -> [u8; DIALER_HELLO_SIZE_BYTES] {
        let mut bytes = [0; DIALER_HELLO_SIZE_BYTES];
        bytes[..8].copy_from_slice(&DIALER_MAGIC);
        bytes[8..10].copy_from_slice(&HANDSHAKE_VERSION.to_be_bytes());
        bytes[10] = match self.purpose {
            Purpose::Messages => 0,
            Purpose::Snapshot => 1,
        };
        bytes[11] = self.from_slot;
        bytes[12] = self.to_slot;
        bytes[13..21].copy_from_slice(&self.incarnation.0.to_be_bytes());
        bytes[21..53].copy_from_slice(&self.fingerprint);
        bytes[53..].copy_from_slice(&self.nonce);
        bytes
    }

    /// Decodes a dialer's hello. The outer error means that the bytes are not a hello. The inner
    /// error is the verdict with which to refuse a hello of an unsupported version.
    pub fn decode(
        bytes: &[u8; DIALER_HELLO_SIZE_BYTES],
    ) -> Result<Result<Self, Verdict>, HelloFault> {
        if bytes[..8] != DIALER_MAGIC {
            return Err(HelloFault);
        }
        if bytes[8..10] != HANDSHAKE_VERSION.to_be_bytes() {
            return Ok(Err(Verdict::Version));
        }

        let purpose = match bytes[10] {
            0 => Purpose::Messages,
            1 => Purpose::Snapshot,
            _ => return Err(HelloFault),
        };
        Ok(Ok(Self {
            purpose,
            from_slot: bytes[11],
            to_slot: bytes[12],
            incarnation: Incarnation(u64::from_be_bytes(array(bytes, 13))),
            fingerprint: array(bytes, 21),
            nonce: array(bytes, 53),
        }))
    }
}

impl AcceptorHello {
    pub fn encode(&self) -> [u8; ACCEPTOR_HELLO_SIZE_BYTES] {
        let mut bytes = [0; ACCEPTOR_HELLO_SIZE_BYTES];
        bytes[..8].copy_from_slice(&ACCEPTOR_MAGIC);
        bytes[8..10].copy_from_slice(&self.process.version.0.to_be_bytes());
        bytes[10] = self.verdict.byte();
        bytes[11] = self.slot;
        bytes[12..20].copy_from_slice(&self.process.incarnation.0.to_be_bytes());
        bytes[20..].copy_from_slice(&self.nonce);
        bytes
    }

    pub fn decode(bytes: &[u8; ACCEPTOR_HELLO_SIZE_BYTES]) -> Result<Self, HelloFault> {
        if bytes[..8] != ACCEPTOR_MAGIC {
            return Err(HelloFault);
        }
        Ok(Self {
            verdict: Verdict::from_byte(bytes[10]).ok_or(HelloFault)?,
            slot: bytes[11],
            process: PeerProcess {
                incarnation: Incarnation(u64::from_be_bytes(array(bytes, 12))),
                version: Version(u16::from_be_bytes(array(bytes, 8))),
            },
            nonce: array(bytes, 20),
        })
    }
}

fn array<const SIZE: usize>(bytes: &[u8], at: usize) -> [u8; SIZE] {
    *bytes[at..].first_chunk().expect("within the hello")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hellos_round_trip() {
        let dialer = DialerHello {
            purpose: Purpose::Snapshot,
            from_slot: 2,
            to_slot: 1,
            incarnation: Incarnation(u64::MAX - 1),
            fingerprint: [3; 32],
            nonce: [4; 32],
        };
        assert_eq!(DialerHello::decode(&dialer.encode()), Ok(Ok(dialer)));
        let process = PeerProcess { incarnation: Incarnation(9), version: Version(7) };
        let acceptor = AcceptorHello { verdict: Verdict::Slot, slot: 1, process, nonce: [5; 32] };
        assert_eq!(AcceptorHello::decode(&acceptor.encode()), Ok(acceptor));
    }

    #[test]
    fn an_unknown_version_gets_a_verdict_and_other_bytes_a_fault() {
        let dialer = DialerHello {
            purpose: Purpose::Messages,
            from_slot: 0,
            to_slot: 1,
            incarnation: Incarnation(1),
            fingerprint: [0; 32],
            nonce: [0; 32],
        };
        let mut bytes = dialer.encode();
        bytes[9] = 2;
        assert_eq!(DialerHello::decode(&bytes), Ok(Err(Verdict::Version)));
        bytes[0] = b'X';
        assert_eq!(DialerHello::decode(&bytes), Err(HelloFault));
        let mut purpose = dialer.encode();
        purpose[10] = 2;
        assert_eq!(DialerHello::decode(&purpose), Err(HelloFault));
    }

    #[test]
    fn verdict_bytes_round_trip() {
        for byte in 0..=5 {
            assert_eq!(Verdict::from_byte(byte).map(Verdict::byte), (byte < 5).then_some(byte));
        }
    }
}
