//! The protocol's error codes, and the decoding errors that close a connection.

use crate::kind::RequestKind;
use core::fmt;

macro_rules! error_codes {
    ($($(#[$doc:meta])* $name:ident = $code:literal, $kinds:literal, $text:literal;)*) => {
        /// Codes of an `E` reply. The refused request holds nothing and has released nothing.
        /// See "Reply frames" and "Error codes" in the client protocol.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[repr(u8)]
        pub enum ErrorCode { $($(#[$doc])* $name = $code,)* }

        impl ErrorCode {
            /// All codes in ascending order.
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// Converts a code from the wire. `None` if it is unknown.
            pub const fn from_wire(code: u8) -> Option<Self> {
                match code { $($code => Some(Self::$name),)* _ => None }
            }

            /// Returns the code's name as it appears in the protocol specification.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => stringify!($name),)* }
            }

            /// Returns a short description of when the server sends this code.
            pub const fn text(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }

            /// Returns the opcodes of the requests that can get this code.
            pub const fn request_opcodes(self) -> &'static str {
                match self { $(Self::$name => $kinds,)* }
            }
        }
    };
}

error_codes! {
    /// A key is empty, too long or not UTF-8, or contains a space, LF or CR. Also sent for a key or
    /// a renewal that the server doesn't permit.
    BadKey = 1, "ARSG", "a key is invalid";
    /// The lease is out of range.
    BadLease = 2, "AS", "lease out of range";
    /// The server or node can't serve the request now, for example because it is starting, draining
    /// or stopping. Also sent to a waiter that is skipped because its client seems frozen.
    NotActive = 3, "ARSG", "this server or node is not currently granting locks";
    /// No leader is known, or there is no majority.
    NoLeader = 4, "ARSG", "no leader known, or no majority";
    /// The number of keys is outside 2–16, or they are not strictly ascending.
    BadKeySet = 5, "SG", "a key set must have 2 to 16 keys in strictly ascending order";
    /// The release doesn't list exactly the keys that were granted with its token. At least one of
    /// the listed keys is still held with that token.
    GroupMismatch = 6, "RG", "the token is current but was granted for a different set of keys";
    /// The token is 0.
    BadToken = 7, "RG", "the fencing token must not be 0";
}

impl ErrorCode {
    /// Whether a request of this kind can get this code.
    pub fn answers(self, kind: RequestKind) -> bool {
        self.request_opcodes().as_bytes().contains(&kind.opcode())
    }
}

/// An invalid request frame. The server closes the connection.
/// See "What ends a connection" in the client protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestFault {
    /// The body length is outside the opcode's range.
    BodyLength,
    /// The key records are not exactly as long as the rest of the body.
    RecordsLength,
    /// The request id is 0.
    RequestIdZero,
    /// The opcode is unknown.
    UnknownOpcode,
}

/// An invalid reply. The client closes the connection. See "Reply frames" in the client protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyFault {
    /// The body length is wrong for the opcode.
    BodyLength,
    /// A single server sent a leader announcement (`L`), which only cluster nodes may send.
    NotInCluster,
    /// The request id is 0.
    RequestIdZero,
    /// The leader's slot number doesn't exist in the cluster.
    Slot,
    /// The token of a grant is 0.
    TokenZero,
    /// The error code is unknown.
    UnknownCode,
    /// The opcode is unknown.
    UnknownOpcode,
}

/// An invalid server hello. The client closes the connection.
/// See "Connection" in the client protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HelloFault {
    /// The magic bytes are wrong, so the peer doesn't speak Ticketing's client protocol.
    Magic,
    /// The mode is neither 0 nor 1.
    Mode,
    /// The slot does not match the mode: 255 in single mode, 0–4 in a cluster.
    Slot,
    /// The server uses another version of the protocol.
    Version,
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name(), self.text())
    }
}

impl fmt::Display for RequestFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::BodyLength => "body length is outside the opcode's range",
            Self::RecordsLength => "key records do not match the body length",
            Self::RequestIdZero => "request id is 0",
            Self::UnknownOpcode => "unknown request opcode",
        })
    }
}

impl fmt::Display for ReplyFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::BodyLength => "reply body length does not match the opcode",
            Self::NotInCluster => "leader announcement outside cluster mode",
            Self::RequestIdZero => "request id of a reply is 0",
            Self::Slot => "slot number is out of range for this cluster",
            Self::TokenZero => "a lock was granted with the invalid fencing token 0",
            Self::UnknownCode => "unknown error code",
            Self::UnknownOpcode => "unknown reply opcode",
        })
    }
}

impl fmt::Display for HelloFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Magic => "not a Ticketing server (wrong magic)",
            Self::Mode => "unknown mode in the server's hello",
            Self::Slot => "slot in the server's hello is not valid for its mode",
            Self::Version => "the server uses a different protocol version",
        })
    }
}

impl core::error::Error for RequestFault {}
impl core::error::Error for ReplyFault {}
impl core::error::Error for HelloFault {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_codes_round_trip_and_others_are_rejected() {
        for code in ErrorCode::ALL {
            assert_eq!(ErrorCode::from_wire(*code as u8), Some(*code));
        }
        assert_eq!(ErrorCode::from_wire(0), None);
        assert_eq!(ErrorCode::from_wire(8), None);
    }

    #[test]
    fn each_code_answers_only_some_kinds_of_requests() {
        assert!(ErrorCode::BadLease.answers(RequestKind::Acquire));
        assert!(!ErrorCode::BadLease.answers(RequestKind::Release));
        assert!(ErrorCode::BadToken.answers(RequestKind::ReleaseSet));
        assert!(!ErrorCode::BadKeySet.answers(RequestKind::Acquire));
    }
}
