//! Deterministic FIFO, lease and fencing state machine.
//!
//! [`LockTable`] keeps, for each key, its holder and a FIFO queue of waiters. [`LockTable::apply`]
//! takes a [`Command`] and passes the resulting [`Event`]s to a sink. The crate reads no clock,
//! uses no randomness and does no I/O, so the same commands produce the same events and the same
//! digest on every replica. The `now` argument only affects local deadlines and durations.
//!
//! ```
//! use ticketing_lock_core::{Command, Event, Instant, LockTable, Owner, SessionId, TableLimits};
//!
//! let limits = TableLimits { key_count_max: 1_000, waiters_per_key_max: 100 };
//! let mut table = LockTable::new([0; 16], limits);
//! let owner = Owner { session: SessionId::new(0, 0), request_id: 1 };
//! let keys: &[&[u8]] = &[b"order-1234"];
//! let acquire = Command::Acquire { owner, wait_seconds: 5, lease_seconds: 30, keys, since: 0 };
//! let mut events = Vec::new();
//! table.apply(acquire, Instant::from_nanos(0), &mut |event| events.push(event));
//! assert_eq!(events, [Event::Granted { owner, token: 1, key_count: 1, lease_seconds: 30 }]);
//! ```
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod command;
pub mod limits;
mod snapshot;
mod store;
mod table;
mod time;

pub use command::{
    Command, Contention, Event, EventSink, ExpiredGrant, GrantChange, Holder, Owner, RefusedReason,
    SessionId, TableLimits,
};
pub use snapshot::Stored;
pub use snapshot::decode::SnapshotFault;
pub use table::{Due, KeyState, Lease, Loader, LockTable, QueuePlace, Waiter};
pub use time::{Instant, lease_time};
