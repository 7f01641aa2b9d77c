//! A snapshot taken in slices while commands are being applied.
//!
//! Each slice encodes the next nodes, a record that is about to end or to be renewed is encoded
//! early, and requests that began after the start are left out. The result is the state at the
//! start, with records in no particular order.

use alloc::vec::Vec;

use crate::snapshot::Format;
use crate::store::node::{Node, State};
use crate::time::Instant;

/// A snapshot in progress.
#[derive(Debug)]
pub(crate) struct Export {
    /// Nodes below this index are done.
    pub(crate) visited: u32,
    /// Nodes from this index on were added after the start.
    pub(crate) end: u32,
    pub(crate) token_last: u64,
    pub(crate) arrival_last: u64,
    /// The records that the header announces and that are not encoded yet.
    pub(crate) missing_count: usize,
    /// The format that the header announces.
    pub(crate) format: Format,
    /// If set, each record is followed by the time that it had left then.
    pub(crate) timed_at: Option<Instant>,
    /// The header, and records encoded early.
    pub(crate) pending: Vec<u8>,
    /// One bit for each node: the grants that were encoded before a renewal. Empty until the first.
    pub(crate) renewed: Vec<u64>,
}

impl Export {
    /// Whether the node has a record that still has to be encoded.
    pub(crate) fn needs_record(&self, index: u32, node: &Node) -> bool {
        let is_old = match node.state {
            State::Free | State::Link | State::Proxy => false,
            State::Waiting | State::Dropping => node.number <= self.arrival_last,
            State::Holding => node.number <= self.token_last,
        };
        is_old && index >= self.visited && index < self.end && !self.is_renewed(index)
    }

    /// Notes that a grant below `end` is encoded, although it goes on.
    pub(crate) fn mark_renewed(&mut self, index: u32) {
        self.renewed.resize(self.end.div_ceil(u64::BITS) as usize, 0);
        self.renewed[(index / u64::BITS) as usize] |= 1 << (index % u64::BITS);
    }

    fn is_renewed(&self, index: u32) -> bool {
        let word = self.renewed.get((index / u64::BITS) as usize);
        word.is_some_and(|word| word >> (index % u64::BITS) & 1 == 1)
    }
}
