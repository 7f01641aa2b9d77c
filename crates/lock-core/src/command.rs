//! Commands and events: the input and output of the lock table.

use core::time::Duration;

use crate::limits::{SESSION_COUNT_MAX, SESSION_INDEX_BITS};

/// Identifies a client session. The low 20 bits are a dense index, which the engine reuses only
/// after the session has closed. The other 44 bits distinguish sessions that have the same index,
/// including sessions of other server processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionId(u64);

impl SessionId {
    /// Combines the low 20 bits of an index with the low 44 bits of `unique_bits`.
    pub const fn new(index: u32, unique_bits: u64) -> Self {
        Self(unique_bits << SESSION_INDEX_BITS | (index % SESSION_COUNT_MAX) as u64)
    }

    /// Creates an id from its numeric value.
    pub const fn from_u64(value: u64) -> Self {
        Self(value)
    }

    /// Returns the numeric value.
    pub const fn get(self) -> u64 {
        self.0
    }

    /// Returns the dense index.
    pub const fn index(self) -> u32 {
        self.0 as u32 % SESSION_COUNT_MAX
    }
}

/// Identifies a request by its session and its request id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Owner {
    /// The session that sent the request.
    pub session: SessionId,
    /// The id of the request within its session. [`Command::Reclaim`] treats 0 as a wildcard.
    pub request_id: u64,
}

/// The capacity of a lock table. A limit of zero means zero, not unlimited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TableLimits {
    /// Maximum number of keys that can be held or waited for at once.
    pub key_count_max: u32,
    /// Maximum number of waiters for one key.
    pub waiters_per_key_max: u32,
}

/// A change to apply to the lock table.
///
/// `keys` is either one key or a set of 2–16 keys in strictly ascending order. The caller should
/// validate commands first, but an invalid acquire or release just gets [`Event::Refused`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub enum Command<'a> {
    /// Acquires all keys or none. The request is granted, queued or refused, except that with a
    /// wait of 0 it times out at once if any of its keys is held or waited for.
    Acquire {
        owner: Owner,
        /// How long the request may wait in the queue. With 0, it is never queued.
        wait_seconds: u8,
        /// The length of the lease, from 1 to
        /// [`LEASE_SECONDS_MAX`](crate::limits::LEASE_SECONDS_MAX).
        lease_seconds: u8,
        keys: &'a [&'a [u8]],
        /// The enqueue time, from which the request counts as waiting. Waiters are ordered by this
        /// value, then by arrival. An early time never displaces a holder, and the value is ignored
        /// if `wait_seconds` is 0.
        since: u64,
    },
    /// Drops every waiter, in order of `wait_seconds` and then of arrival. Used when a server
    /// drains or stops, and when the leader changes. A new leader may get events for sessions that
    /// it doesn't know, because they were connected to an earlier leader.
    ClearWaiters,
    /// Drops the session's waiters in order of arrival. Its grants stay.
    CloseSession { session: SessionId },
    /// Sets the capacity. It is part of the state, so that all replicas refuse the same requests.
    Configure {
        /// The new limits. Existing grants and waiters stay.
        limits: TableLimits,
    },
    /// Ends a grant whose lease has run out. No effect if the token does not hold the key, or if
    /// the grant was renewed.
    Expire {
        token: u64,
        /// Any one of the grant's keys, used to look the grant up.
        key: &'a [u8],
    },
    /// Ends a long hold (a grant that has been renewed) whose lease has run out. No effect if it
    /// was renewed again after its timer fired.
    ExpireHold {
        token: u64,
        key: &'a [u8],
        /// The renewal count when the timer fired, from [`Due::Hold`](crate::Due::Hold).
        renewal_count: u16,
    },
    /// Makes all later tokens greater than `floor`.
    RaiseTokenFloor { floor: u64 },
    /// Revokes a grant, for example because its reply cannot be delivered. No effect if the request
    /// does not hold the token. May follow [`Command::CloseSession`].
    Reclaim {
        /// The request that was granted. Request id 0 matches any request of the session, but makes
        /// the lookup slower.
        owner: Owner,
        token: u64,
    },
    /// Releases a grant. The keys must be exactly those that it was granted for.
    Release { owner: Owner, token: u64, keys: &'a [&'a [u8]] },
    /// Renews a grant's lease, which makes the grant a long hold. `key` may be any of its keys.
    Renew { owner: Owner, token: u64, key: &'a [u8] },
    /// Times out a waiter. No effect if the request is no longer waiting.
    TimeOut {
        /// The waiter's arrival number, from [`Event::Queued`]. These numbers are never reused, so
        /// a late command can't time out another request.
        arrival: u64,
    },
    /// Cancels an acquire. If it is still waiting, it gets [`Event::TimedOut`]. If it has already
    /// been granted, its keys are released.
    Withdraw {
        /// The withdrawal request itself, which gets [`Event::Withdrawn`].
        owner: Owner,
        /// The acquire to cancel.
        target: Owner,
    },
}

/// The parameters of an acquire, apart from its keys.
#[derive(Clone, Copy)]
pub(crate) struct Request {
    pub(crate) owner: Owner,
    pub(crate) wait_seconds: u8,
    pub(crate) lease_seconds: u8,
    pub(crate) since: u64,
}

/// Why a request was refused. A refusal leaves all grants and waiters unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusedReason {
    /// The table has too many keys or requests, or has run out of tokens or arrival numbers.
    Capacity,
    /// The lease is out of range, or the number, order or size of the keys is invalid.
    Malformed,
    /// The table couldn't reserve memory for the request. See [`LockTable::set_memory_left`].
    ///
    /// [`LockTable::set_memory_left`]: crate::LockTable::set_memory_left
    Memory,
    /// Too many waiters for one of the keys.
    Waiters,
}

/// An effect of a command. `owner` identifies the request that the event is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub enum Event {
    /// A grant's lease ran out. This event doesn't answer any request.
    Expired { token: u64 },
    /// The request now holds its keys. [`Command::Acquire`] can only grant its own request, and
    /// other commands can only grant requests that were waiting.
    Granted {
        owner: Owner,
        token: u64,
        /// Number of keys; more than 1 for a set.
        key_count: u8,
        lease_seconds: u8,
    },
    /// A release had the right token, but its keys aren't exactly those of the grant.
    GroupMismatch { owner: Owner },
    /// A release failed because its token holds none of the given keys.
    NotHeld { owner: Owner },
    /// A renewal failed because its token doesn't hold the key.
    NotRenewed { owner: Owner },
    /// The request is now waiting in the queue of each of its keys.
    Queued {
        owner: Owner,
        /// The arrival number, which increases by one for every request that is queued.
        arrival: u64,
    },
    /// The request was invalid or over a limit.
    Refused { owner: Owner, reason: RefusedReason },
    /// The grant was released.
    Released { owner: Owner },
    /// The grant's lease was renewed.
    Renewed { owner: Owner, token: u64 },
    /// The request's wait ended without a grant. The request is gone and will never be granted.
    TimedOut {
        owner: Owner,
        /// Number of keys; more than 1 for a set.
        key_count: u8,
    },
    /// The waiter was dropped because its session is closing, or by [`Command::ClearWaiters`].
    WaiterDropped { owner: Owner },
    /// A withdrawal is complete: its target is neither holding nor waiting for any key.
    Withdrawn { owner: Owner },
}

/// The details of a grant whose lease has just run out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpiredGrant {
    /// The request that was granted.
    pub owner: Owner,
    /// The fencing token.
    pub token: u64,
    /// Number of keys; more than 1 for a set.
    pub key_count: u8,
    /// Time since the grant, measured like [`Holder::held`].
    pub held: Duration,
    /// Whether the grant was ever renewed.
    pub is_long_hold: bool,
    /// Number of requests waiting for the grant's first key.
    pub waiter_count: u32,
}

/// The grant that holds a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The request that was granted.
    pub owner: Owner,
    /// The fencing token.
    pub token: u64,
    /// Number of keys that the grant holds.
    pub key_count: u8,
    /// Time since the grant. A table restored from an untimed snapshot counts from the restore.
    pub held: Duration,
    /// Time until the lease ends.
    pub lease_left: Duration,
    /// Whether the grant has ever been renewed.
    pub is_long_hold: bool,
}

/// The state of a key's queue when an acquire timed out in it, or found it full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contention {
    /// The length of the wait that timed out, or `None` if the queue was full.
    pub wait_seconds: Option<u8>,
    /// Number of requests waiting for the key, including the one that is timing out.
    pub waiter_count: u32,
    /// The key's holder. `None` if the key is free, but its first waiter is blocked on another key.
    pub holder: Option<Holder>,
}

/// How a grant has begun or ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrantChange {
    /// A request of this session now holds the keys.
    Granted(SessionId),
    /// Ended by [`Command::Release`].
    Released,
    /// Ended because the lease ran out.
    Expired,
    /// Ended by [`Command::Withdraw`].
    Withdrawn,
    /// Ended by [`Command::Reclaim`].
    Revoked,
}

/// Receives the events of a command, in order.
pub trait EventSink {
    /// Handles one event.
    fn event(&mut self, event: Event);

    /// Reports how long a waiter has waited when it is granted, for statistics. Unlike events,
    /// durations differ between replicas.
    fn waited(&mut self, _nanoseconds: u64) {}

    /// Reports how long a grant was held when it ends for any reason, for statistics.
    fn held(&mut self, _nanoseconds: u64) {}

    /// Reports that [`Command::Reclaim`] has revoked a grant, for statistics.
    fn reclaimed(&mut self) {}

    /// Reports the details of an [`Event::Expired`], for logging.
    fn expired(&mut self, _first_key: &[u8], _grant: ExpiredGrant) {}

    /// Reports that an acquire timed out waiting for the key or found its queue full, for logging.
    /// Acquires with a wait of 0 and withdrawn waiters aren't reported.
    fn contended(&mut self, _key: &[u8], _contention: Contention) {}

    /// Reports that the grant with this token has begun or ended, for logging. An end is reported
    /// before the grants that it causes. `keys` looks up the grant's keys, if the sink needs them.
    fn grant_changed<'k, K>(&mut self, _token: u64, _change: GrantChange, _keys: impl FnOnce() -> K)
    where
        Self: Sized,
        K: IntoIterator<Item = &'k [u8]>,
    {
    }
}

impl<F: FnMut(Event)> EventSink for F {
    fn event(&mut self, event: Event) {
        self(event);
    }
}
