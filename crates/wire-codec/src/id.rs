//! Newtypes for the protocol's fencing tokens, request ids and slot numbers.

use core::num::NonZeroU64;

/// A fencing token. It is never 0, and grows with each grant of the same server or cluster identity
/// (`tokens-grow`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(NonZeroU64);

/// A request id. It is not 0. The client chooses it, and the server repeats it in the reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(NonZeroU64);

/// The number of a node in its cluster, 0–4.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(u8);

impl Token {
    /// Creates a token. `None` for 0.
    pub const fn new(value: u64) -> Option<Self> {
        match NonZeroU64::new(value) {
            Some(value) => Some(Self(value)),
            None => None,
        }
    }

    /// Returns the numeric value.
    pub const fn get(self) -> u64 {
        self.0.get()
    }
}

impl RequestId {
    /// Creates a request id. `None` for 0.
    pub const fn new(value: u64) -> Option<Self> {
        match NonZeroU64::new(value) {
            Some(value) => Some(Self(value)),
            None => None,
        }
    }

    /// Returns the numeric value.
    pub const fn get(self) -> u64 {
        self.0.get()
    }
}

impl Slot {
    /// Creates a slot. `None` above [`crate::limits::SLOT_MAX`].
    pub const fn new(value: u8) -> Option<Self> {
        if value <= crate::limits::SLOT_MAX { Some(Self(value)) } else { None }
    }

    /// Returns the numeric value.
    pub const fn get(self) -> u8 {
        self.0
    }
}
