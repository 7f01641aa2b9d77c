//! Limits of the lock table.

/// Maximum length of a key.
pub const KEY_SIZE_BYTES_MAX: usize = 128;
/// Maximum number of keys in one request.
pub const SET_KEY_COUNT_MAX: usize = 16;
/// Maximum length of a lease.
pub const LEASE_SECONDS_MAX: u8 = 250;
/// The server extends each lease by its length divided by this number. Time services can change a
/// clock's speed by up to 8 %, and a lease must never end before its holder expects.
pub(crate) const LEASE_MARGIN_DIVISOR: u64 = 8;
/// Number of bits that the dense index occupies in a session id.
pub const SESSION_INDEX_BITS: u32 = 20;
/// Number of possible session indices.
pub const SESSION_COUNT_MAX: u32 = 1 << SESSION_INDEX_BITS;
/// Hard cap on the waiters for one key, whatever the configured limit. A queue's length is stored
/// in 24 bits and includes the holder.
pub(crate) const WAITERS_PER_KEY_MAX: u32 = (1 << 24) - 2;
/// Maximum number of 64-byte storage nodes for the requests in one table (64 GiB). A request for
/// one key takes one node, and a request for n > 1 keys takes n + 1. A waiting request takes one
/// more node for indexing, which doesn't count towards this limit.
pub(crate) const NODE_COUNT_MAX: u32 = 1 << 30;
/// Hard cap on the keys in one table, whatever the configured limit.
pub(crate) const KEY_COUNT_MAX: u32 = (1 << 29) - 1;
