//! The memory of requests, and the indexes that find them.

pub(crate) mod arrivals;
pub(crate) mod buckets;
pub(crate) mod check;
pub(crate) mod growth;
pub(crate) mod holds;
pub(crate) mod key_cells;
pub(crate) mod keys;
pub(crate) mod node;
pub(crate) mod order;
pub(crate) mod owners;
pub(crate) mod pool;
pub(crate) mod recent;
pub(crate) mod search_tree;
pub(crate) mod sessions;
pub(crate) mod timers;
