//! A snapshot taken in slices while commands are being applied.
//!
//! Each slice encodes the next range of nodes. A request that is about to change is encoded early,
//! and requests that arrived after the snapshot began are skipped. The result is the state at the
//! start, with records in no particular order.

use alloc::vec::Vec;

use super::{Header, encode};
use crate::store::Store;
use crate::store::node::{Node, State};
use crate::time::Instant;

/// A snapshot in progress.
#[derive(Debug)]
pub(crate) struct Export {
    /// Nodes below this index have already been scanned.
    visited: u32,
    /// Nodes from this index on were added after the snapshot began.
    end: u32,
    header: Header,
    /// How many of the records counted in the header have yet to be encoded.
    missing_count: usize,
    /// If set, each record is followed by the time left on its lease or wait at this instant.
    timed_at: Option<Instant>,
    /// Output for the next slice: the header, and records that were encoded ahead of a change.
    pending: Vec<u8>,
    /// Bit set, by node index, of the grants that were encoded early because of a renewal.
    /// Allocated on first use.
    renewed: Vec<u64>,
}

impl Export {
    /// Starts a snapshot of the store's current state, which `header` must describe.
    pub(crate) fn new(header: Header, store: &Store, timed_at: Option<Instant>) -> Self {
        let mut pending = Vec::new();
        header.write(&mut pending);
        let end = store.nodes().slot_count();
        let missing_count = header.grant_count + header.waiter_count;
        Self { visited: 0, end, header, missing_count, timed_at, pending, renewed: Vec::new() }
    }

    /// Appends the records that were encoded early, and those of the next `node_count_max` nodes.
    /// Returns whether more slices follow.
    pub(crate) fn next_slice(
        &mut self,
        store: &Store,
        node_count_max: u32,
        out: &mut Vec<u8>,
    ) -> bool {
        out.append(&mut self.pending);
        let end = self.visited.saturating_add(node_count_max).min(self.end);
        for index in self.visited..end {
            if self.needs_record(index, store.nodes().get(index)) {
                self.missing_count -= 1;
                encode::timed_record(store, index, self.header.format, self.timed_at, out);
            }
        }
        self.visited = end;
        let has_more = end < self.end;
        assert!(has_more || self.missing_count == 0, "a snapshot has what its header says");
        has_more
    }

    /// Encodes a request early if the snapshot still needs its record, and returns whether it did.
    /// Must be called before a request is removed or a waiter is granted.
    #[cold]
    pub(crate) fn before_change(&mut self, store: &Store, index: u32) -> bool {
        let is_needed = self.needs_record(index, store.nodes().get(index));
        if is_needed {
            self.missing_count -= 1;
            encode::timed_record(
                store,
                index,
                self.header.format,
                self.timed_at,
                &mut self.pending,
            );
        }
        is_needed
    }

    /// Like [`Self::before_change`], but for a renewal. The grant stays in the table, so it is
    /// marked to keep it from being encoded twice.
    pub(crate) fn before_renewal(&mut self, store: &Store, grant: u32) {
        if self.before_change(store, grant) {
            self.renewed.resize(self.end.div_ceil(u64::BITS) as usize, 0);
            self.renewed[(grant / u64::BITS) as usize] |= 1 << (grant % u64::BITS);
        }
    }

    /// Whether the node has a record that still has to be encoded.
    fn needs_record(&self, index: u32, node: &Node) -> bool {
        let is_old = match node.state {
            State::Free | State::Link | State::Proxy => false,
            State::Waiting | State::Dropping => node.number <= self.header.arrival_last,
            State::Holding => node.number <= self.header.token_last,
        };
        is_old && index >= self.visited && index < self.end && !self.is_renewed(index)
    }

    fn is_renewed(&self, index: u32) -> bool {
        let word = self.renewed.get((index / u64::BITS) as usize);
        word.is_some_and(|word| word >> (index % u64::BITS) & 1 == 1)
    }
}
