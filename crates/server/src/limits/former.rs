//! Deprecated limits, kept for compatibility with earlier releases. The server doesn't use them.

use std::time::Duration;
use ticketing_engine::limits as engine;

/// Number of log entries between two checksums that the nodes compare.
#[deprecated(note = "use `CHECKSUM_EVERY_ENTRIES`")]
pub const COMPARE_EVERY_ENTRIES: u64 = engine::CHECKSUM_EVERY_ENTRIES;
/// How long a client may leave its replies unread.
#[deprecated(note = "use `UNREAD_REPLY_TIME_MAX`")]
pub const DRAIN_TIME_MAX: Duration = engine::UNREAD_REPLY_TIME_MAX;
/// How often a joining node asks to be admitted to the cluster.
#[deprecated(note = "use `JOIN_REQUEST_PAUSE`")]
pub const JOIN_ASK_PAUSE: Duration = engine::JOIN_REQUEST_PAUSE;
/// The server extends each lease by its length divided by this.
#[deprecated(note = "it is a limit of the lock table")]
pub const LEASE_MARGIN_DIVISOR: u64 = ticketing_lock_core::limits::LEASE_MARGIN_DIVISOR;
/// Pause after closing a connection to make room for a new one.
#[deprecated(note = "the value of the first release")]
pub const MADE_ROOM_PAUSE: Duration = Duration::from_millis(1);
/// How long a stopping node keeps redirecting clients to the leader.
#[deprecated(note = "the value of the first release")]
pub const MOVE_ON_TIME: Duration = Duration::from_millis(250);
/// A timer this late means that the whole process did not run.
#[deprecated(note = "the value of the first release")]
pub const STANDSTILL_TIME_MIN: Duration = Duration::from_millis(500);
/// Has no effect.
#[deprecated(note = "a node checks its state directory every `DISK_LOOK_PAUSE`")]
pub const DIRECTORY_CHECK_PAUSE: Duration = Duration::from_secs(5);
/// Has no effect.
#[deprecated(note = "a node whose disk does not answer acknowledges nothing")]
pub const DIRECTORY_CHECK_TIME_MAX: Duration = Duration::from_secs(20);
/// Has no effect.
#[deprecated(note = "the log of a cluster has its leases")]
pub const LEASE_CONFIRMATION_TIME_MAX: Duration = Duration::from_secs(2);
/// Has no effect.
#[deprecated(note = "a node's snapshot has the addresses of all clients")]
pub const SAVED_CLIENTS_SIZE_BYTES_MAX: usize = 16 << 20;
/// Has no effect.
#[deprecated(note = "the memory limit bounds what a node reads from its state directory")]
pub const SAVED_HEAD_SIZE_BYTES_MAX: u64 = 64 << 20;
