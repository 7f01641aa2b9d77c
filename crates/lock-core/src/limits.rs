//! Limits of the lock table.

/// Longest key.
pub const KEY_SIZE_BYTES_MAX: usize = 128;
/// Most keys in one request.
pub const SET_KEY_COUNT_MAX: usize = 16;
/// Longest lease.
pub const LEASE_SECONDS_MAX: u8 = 250;
/// A lease ends later by this fraction of its length. Time services adjust clocks by up to 8 %, and
/// a lease must never end early for its holder.
pub const LEASE_MARGIN_DIVISOR: u64 = 8;
/// Size of the dense index in a session id.
pub const SESSION_INDEX_BITS: u32 = 20;
/// Session indices are below this.
pub const SESSION_COUNT_MAX: u32 = 1 << SESSION_INDEX_BITS;
/// Most waiters for one key, whatever the configured limit. A queue's length has 24 bits and counts
/// the holder too.
pub const WAITERS_PER_KEY_MAX: u32 = (1 << 24) - 2;
/// Most nodes in one table: 64 GiB. A set of n keys takes n + 1 nodes, a request for one key takes
/// one. The proxies of waiters are not counted.
pub const NODE_COUNT_MAX: u32 = 1 << 30;
/// Most keys in one table, whatever the configured limit.
pub const KEY_COUNT_MAX: u32 = (1 << 29) - 1;
