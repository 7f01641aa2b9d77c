//! Tracks the free memory of all nodes. Every node stores every lock, so the node with the least
//! memory limits the number of locks. The leader has to refuse a request before proposing it,
//! because a committed command takes effect on every node.

use crate::cluster::log::replica::Replica;
use crate::cluster::membership::member::Member;
use crate::limits::{KEY_COUNT_ALWAYS, KEY_MEMORY_SIZE_BYTES, RECORD_MEMORY_SIZE_BYTES};
use ticketing_raft_log::limits::LOG_SIZE_BYTES_MAX;

/// This node's free memory.
#[derive(Debug)]
pub(crate) struct Capacity {
    /// The memory that this node has left, before the reserves for the log and a snapshot.
    own_bytes: usize,
}

/// A measurement of the memory that a node has available for new locks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    size_bytes: usize,
    /// The size of the lock table ([`Replica::load_count`]) when the memory was measured.
    load: usize,
}

impl Room {
    /// The memory that a peer has reported. `load` is the size of the peer's lock table at the
    /// time, which may lag behind this node's. Without it, the size of this node's table is used.
    pub(crate) fn reported(size_bytes: u64, load: Option<u64>, own: &Replica) -> Self {
        let size = |number| usize::try_from(number).unwrap_or(usize::MAX);
        Self { size_bytes: size(size_bytes), load: load.map_or(own.load_count(), size) }
    }

    /// Whether the node has memory for `key_count` more keys. `load` is the table's current size,
    /// so that any growth since the measurement is counted too.
    fn fits(self, load: usize, key_count: usize) -> bool {
        let growth = load.saturating_sub(self.load) + key_count;
        growth.saturating_mul(KEY_MEMORY_SIZE_BYTES) <= self.size_bytes
    }
}

impl Capacity {
    pub(crate) const fn new() -> Self {
        Self { own_bytes: usize::MAX }
    }

    pub(crate) const fn set_own(&mut self, bytes_left: usize) {
        self.own_bytes = bytes_left;
    }

    /// The memory that this node has available for new locks, after reserving enough for a snapshot
    /// and for the log entries that a lagging peer may need.
    pub(crate) fn own_room_bytes(&self, own: Option<&Member>) -> usize {
        let (log_size_bytes, load) =
            own.map_or((0, 0), |own| (own.log.log_size_bytes(), own.replica.load_count()));
        let reserve = LOG_SIZE_BYTES_MAX.saturating_sub(log_size_bytes);
        let snapshot = load.saturating_mul(RECORD_MEMORY_SIZE_BYTES);
        self.own_bytes.saturating_sub(reserve).saturating_sub(snapshot)
    }

    /// Whether `key_count` more keys fit into the free memory of this node and of each peer that
    /// has reported it. Memory isn't checked while the table stays within `KEY_COUNT_ALWAYS`.
    #[inline]
    pub(crate) fn fits_everywhere(
        &self,
        key_count: usize,
        own: &Member,
        reported: impl Iterator<Item = Room>,
    ) -> bool {
        let key_count = key_count + own.replica.undecided_key_count();
        let load = own.replica.load_count();
        if load + key_count <= KEY_COUNT_ALWAYS {
            return true;
        }
        let own = Room { size_bytes: self.own_room_bytes(Some(own)), load };
        reported.chain([own]).all(|room| room.fits(load, key_count))
    }
}
