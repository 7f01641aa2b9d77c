//! The handshake: the server's hello, the message that the client signs to authenticate, and the
//! server's result byte. See "Connection" in the client protocol.

use crate::error::HelloFault;
use crate::id::Slot;
use crate::limits::{FINGERPRINT_SIZE_BYTES, HELLO_SIZE_BYTES, NONCE_SIZE_BYTES, SLOT_MAX};
use crate::reader::Reader;

/// The first bytes of a hello.
pub(crate) const MAGIC: [u8; 8] = *b"TCKCLI3\0";
/// Version of the protocol.
pub(crate) const WIRE_VERSION: u16 = 3;
/// The slot byte that means "no slot". Used in a single server's hello, and in replies when no
/// leader is known.
pub const NO_SLOT: u8 = 255;
/// The domain separator at the start of the message that the client signs.
pub(crate) const PROOF_DOMAIN: [u8; 16] = *b"TCK/CLIENT/AUTH3";
/// Size in bytes of the message that the client signs. See [`proof_message`].
pub const PROOF_MESSAGE_SIZE: usize = 16 + 2 + 1 + FINGERPRINT_SIZE_BYTES + 1 + NONCE_SIZE_BYTES;
/// Result byte: the server accepted the proof, and frames follow.
pub const VERDICT_ACCEPTED: u8 = 1;
/// Result byte: the server refused the proof and closes the connection.
pub const VERDICT_REFUSED: u8 = 0;

/// Whether the server is part of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// A node of a cluster.
    Cluster {
        /// The server's slot.
        self_slot: Slot,
    },
    /// A single server.
    Single,
}

impl Mode {
    const fn byte(self) -> u8 {
        match self {
            Self::Single => 0,
            Self::Cluster { .. } => 1,
        }
    }

    const fn slot_byte(self) -> u8 {
        match self {
            Self::Single => NO_SLOT,
            Self::Cluster { self_slot } => self_slot.get(),
        }
    }
}

/// The first message on a connection, sent by the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hello {
    /// Whether the server is a cluster node and, if so, its slot.
    pub mode: Mode,
    /// A new value for each connection, of which at least 96 bits are random.
    pub nonce: [u8; NONCE_SIZE_BYTES],
}

impl Hello {
    /// Encodes the hello.
    pub fn encode(&self) -> [u8; HELLO_SIZE_BYTES] {
        let mut bytes = [0; HELLO_SIZE_BYTES];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..10].copy_from_slice(&WIRE_VERSION.to_be_bytes());
        bytes[10] = self.mode.byte();
        bytes[11] = self.mode.slot_byte();
        bytes[12..].copy_from_slice(&self.nonce);
        bytes
    }

    /// Decodes a hello.
    ///
    /// # Errors
    /// Returns the error for the first invalid field, in wire order.
    pub fn decode(bytes: &[u8; HELLO_SIZE_BYTES]) -> Result<Self, HelloFault> {
        let mut reader = Reader::new(bytes);
        if reader.array() != Some(&MAGIC) {
            return Err(HelloFault::Magic);
        }
        if reader.array() != Some(&WIRE_VERSION.to_be_bytes()) {
            return Err(HelloFault::Version);
        }

        let mode = reader.u8();
        let slot = reader.u8();
        let mode = match (mode, slot) {
            (Some(0), Some(NO_SLOT)) => Mode::Single,
            (Some(1), Some(slot @ 0..=SLOT_MAX)) => {
                Mode::Cluster { self_slot: Slot::new(slot).ok_or(HelloFault::Slot)? }
            }
            (Some(0 | 1), _) => return Err(HelloFault::Slot),
            _ => return Err(HelloFault::Mode),
        };

        let nonce = *reader.array().ok_or(HelloFault::Magic)?;
        Ok(Self { mode, nonce })
    }
}

/// Returns the message that the client signs with HMAC-SHA-256, using the client token as the key.
pub fn proof_message(
    hello: &Hello,
    fingerprint: &[u8; FINGERPRINT_SIZE_BYTES],
) -> [u8; PROOF_MESSAGE_SIZE] {
    let mut message = [0; PROOF_MESSAGE_SIZE];
    message[..16].copy_from_slice(&PROOF_DOMAIN);
    message[16..18].copy_from_slice(&WIRE_VERSION.to_be_bytes());
    message[18] = hello.mode.byte();
    message[19..51].copy_from_slice(fingerprint);
    message[51] = hello.mode.slot_byte();
    message[52..].copy_from_slice(&hello.nonce);
    message
}
