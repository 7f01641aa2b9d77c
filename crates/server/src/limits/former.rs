//! Limits that the first release had under these names. The server does not use them.

use std::time::Duration;
use ticketing_engine::limits as engine;

/// Number of log entries between two checksums that the nodes compare.
#[deprecated(note = "use `CHECKSUM_EVERY_ENTRIES`")]
pub const COMPARE_EVERY_ENTRIES: u64 = engine::CHECKSUM_EVERY_ENTRIES;
/// Interval at which a process asks the leader for admission.
#[deprecated(note = "use `JOIN_REQUEST_PAUSE`")]
pub const JOIN_ASK_PAUSE: Duration = engine::JOIN_REQUEST_PAUSE;
/// A lease ends later by this fraction of its length.
#[deprecated(note = "it is a limit of the lock table")]
pub const LEASE_MARGIN_DIVISOR: u64 = ticketing_lock_core::limits::LEASE_MARGIN_DIVISOR;
/// Pause after a connection was given up for a new one.
#[deprecated(note = "the value of the first release")]
pub const MADE_ROOM_PAUSE: Duration = Duration::from_millis(1);
/// How long a stopping node still names the leader.
#[deprecated(note = "the value of the first release")]
pub const MOVE_ON_TIME: Duration = Duration::from_millis(250);
/// A timer this late means that the whole process did not run.
#[deprecated(note = "the value of the first release")]
pub const STANDSTILL_TIME_MIN: Duration = Duration::from_millis(500);
