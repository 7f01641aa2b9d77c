//! Violations of the peer protocol.

use std::fmt;

/// A frame that violates the peer protocol. It ends the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerFault {
    /// The payload cannot be decoded, or a value is out of range.
    Payload,
    /// The frame or the snapshot exceeds its limit.
    Size,
    /// The frame's type is unknown or not allowed here.
    Type,
}

impl fmt::Display for PeerFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Payload => "malformed frame payload",
            Self::Size => "frame or snapshot exceeds the size limit",
            Self::Type => "unexpected frame type",
        })
    }
}
