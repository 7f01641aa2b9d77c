//! The extra state of a long hold (a grant that has been renewed): its renewal count and the time
//! of the original grant.
//!
//! These don't fit into a node, so they are stored in an array parallel to the node pool. The array
//! isn't allocated until a grant is renewed, or a long hold is restored from a snapshot.
//!
//! From then on, it costs 8 bytes for each node.

use alloc::vec::Vec;

use super::growth::make_room;
use super::node::Nodes;
use crate::time::Instant;

const MILLISECOND_NANOSECONDS: u64 = 1_000_000;

/// A long hold's renewal count in the low 16 bits, and the time of its grant in milliseconds in the
/// high 48. The time uses wrapping arithmetic, because a grant may predate the clock's origin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Hold(u64);

impl Hold {
    /// Creates the state of a long hold that was granted `held_nanoseconds` before `now`.
    pub(crate) const fn new(renewal_count: u16, held_nanoseconds: u64, now: Instant) -> Self {
        let held = held_nanoseconds / MILLISECOND_NANOSECONDS;
        Self(milliseconds(now).wrapping_sub(held) << u16::BITS | renewal_count as u64)
    }

    pub(crate) const fn renewal_count(self) -> u16 {
        self.0 as u16
    }

    /// Returns a copy with the renewal count incremented, wrapping on overflow.
    pub(crate) const fn renewed(self) -> Self {
        Self(self.0 >> u16::BITS << u16::BITS | self.renewal_count().wrapping_add(1) as u64)
    }

    /// The time since the grant. `now` must not be before the table's clock.
    pub(crate) const fn held_nanoseconds(self, now: Instant) -> u64 {
        let held = milliseconds(now).wrapping_sub(self.0 >> u16::BITS) & u64::MAX >> u16::BITS;
        held.saturating_mul(MILLISECOND_NANOSECONDS)
    }
}

const fn milliseconds(time: Instant) -> u64 {
    time.as_nanos() / MILLISECOND_NANOSECONDS
}

#[derive(Debug, Default)]
pub(crate) struct Holds {
    /// Indexed like the node pool. An entry is only meaningful if its node is a long hold.
    by_node: Vec<Hold>,
    count: usize,
}

impl Holds {
    /// Returns the number of long holds.
    pub(crate) const fn count(&self) -> usize {
        self.count
    }

    /// Whether the array for long holds has been allocated.
    pub(crate) const fn is_used(&self) -> bool {
        self.by_node.capacity() > 0
    }

    pub(crate) const fn size_bytes(&self) -> usize {
        self.by_node.capacity() * size_of::<Hold>()
    }

    /// Tries to reserve entries for all existing nodes and `count` more, allocating at most
    /// `bytes_left`. Returns how many more nodes the array can now cover.
    pub(crate) fn make_room(
        &mut self,
        nodes: &Nodes,
        count: usize,
        bytes_left: &mut usize,
    ) -> usize {
        let slot_count = nodes.slot_count() as usize;
        let used_count = nodes.count() as usize;
        // `growth::make_room` counts from the array's length, so first match that length to the
        // node pool, as far as the current capacity allows.
        self.by_node.resize(slot_count.min(self.by_node.capacity()), Hold::default());
        let more = slot_count.max(used_count + count) - self.by_node.len();
        make_room(&mut self.by_node, more, bytes_left);
        self.by_node.capacity().saturating_sub(used_count)
    }

    /// Shrinks the array to cover the node pool's slots and at most `count` more.
    pub(crate) fn keep_room(&mut self, nodes: &Nodes, count: usize) {
        self.by_node.truncate(nodes.slot_count() as usize);
        self.by_node.shrink_to(nodes.slot_count() as usize + count);
    }

    pub(crate) fn get(&self, grant: u32) -> Hold {
        self.by_node[grant as usize]
    }

    pub(crate) fn set(&mut self, grant: u32, hold: Hold) {
        self.by_node[grant as usize] = hold;
    }

    pub(crate) fn add(&mut self, grant: u32, hold: Hold) {
        if self.by_node.len() <= grant as usize {
            self.by_node.resize(grant as usize + 1, Hold::default());
        }
        self.set(grant, hold);
        self.count += 1;
    }

    pub(crate) const fn remove(&mut self) {
        self.count -= 1;
    }
}
