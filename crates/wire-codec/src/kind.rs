//! The kinds of requests and their opcodes. See "Request frames" in the client protocol.

use crate::limits::{
    ACQUIRE_BODY_SIZE_BYTES_MAX, ACQUIRE_FIXED_SIZE_BYTES, ACQUIRE_SET_BODY_SIZE_BYTES_MAX,
    ACQUIRE_SET_FIXED_SIZE_BYTES, RELEASE_BODY_SIZE_BYTES_MAX, RELEASE_FIXED_SIZE_BYTES,
    RELEASE_SET_BODY_SIZE_BYTES_MAX, RELEASE_SET_FIXED_SIZE_BYTES,
};

/// The kinds of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RequestKind {
    /// `A`: acquire one key.
    Acquire,
    /// `R`: release one key.
    Release,
    /// `S`: acquire a key set, all or nothing.
    AcquireSet,
    /// `G`: release a key set.
    ReleaseSet,
}

impl RequestKind {
    /// All request kinds, in the order in which the protocol specification lists them.
    pub const ALL: [Self; 4] = [Self::Acquire, Self::Release, Self::AcquireSet, Self::ReleaseSet];

    /// Returns the opcode.
    pub const fn opcode(self) -> u8 {
        match self {
            Self::Acquire => b'A',
            Self::Release => b'R',
            Self::AcquireSet => b'S',
            Self::ReleaseSet => b'G',
        }
    }

    /// Whether the request acquires keys.
    pub const fn is_acquire(self) -> bool {
        matches!(self, Self::Acquire | Self::AcquireSet)
    }

    pub(crate) const fn from_opcode(opcode: u8) -> Option<Self> {
        match opcode {
            b'A' => Some(Self::Acquire),
            b'R' => Some(Self::Release),
            b'S' => Some(Self::AcquireSet),
            b'G' => Some(Self::ReleaseSet),
            _ => None,
        }
    }

    pub(crate) fn body_size_fits(self, size: usize) -> bool {
        let range = match self {
            Self::Acquire => ACQUIRE_FIXED_SIZE_BYTES..=ACQUIRE_BODY_SIZE_BYTES_MAX,
            Self::Release => RELEASE_FIXED_SIZE_BYTES..=RELEASE_BODY_SIZE_BYTES_MAX,
            Self::AcquireSet => ACQUIRE_SET_FIXED_SIZE_BYTES..=ACQUIRE_SET_BODY_SIZE_BYTES_MAX,
            Self::ReleaseSet => RELEASE_SET_FIXED_SIZE_BYTES..=RELEASE_SET_BODY_SIZE_BYTES_MAX,
        };
        range.contains(&size)
    }
}
