//! Limits of the links between nodes, with their units.

use crate::limits::DESCRIPTOR_RESERVE_COUNT;
use std::time::Duration;
use ticketing_raft_log::limits::{APPEND_SIZE_BYTES_MAX, APPENDS_IN_FLIGHT_MAX};

/// Largest buffer of sent frames that a link keeps for the next ones. Only a peer that catches up
/// needs more.
pub(super) const SPARE_FRAMES_SIZE_BYTES_MAX: usize = 128 * 1024;
/// Most bytes that wait to be sent to one peer. Beyond it the link is closed, and Raft continues
/// from what the peer has.
pub(super) const QUEUED_SIZE_BYTES_MAX: usize = 32 << 20;
// A peer that catches up gets this much at once.
const _: () = assert!(
    QUEUED_SIZE_BYTES_MAX as u64 >= 2 * APPENDS_IN_FLIGHT_MAX as u64 * APPEND_SIZE_BYTES_MAX
);

/// Most polls of the sockets whose requests a leader gathers for one entry.
pub(super) const GATHER_POLL_COUNT_MAX: usize = 5;
/// After this time of gathering, it begins no further poll.
pub(super) const GATHER_TIME_MAX: Duration = Duration::from_millis(1);

/// Time limit for the lookup of a peer's name. The resolver asks the next name server after 5 s.
pub(super) const LOOKUP_TIME_MAX: Duration = Duration::from_secs(30);
/// Most addresses of a name that are tried.
pub(super) const ADDRESS_COUNT_MAX: usize = 16;
/// Time after which the next address of a name is tried beside the earlier ones.
pub(super) const NEXT_ADDRESS_PAUSE: Duration = Duration::from_millis(250);
/// Time limit for the TCP connect to one address.
pub(super) const PEER_CONNECT_TIME_MAX: Duration = Duration::from_secs(5);
/// Time limit for TLS and handshake with a peer.
pub(super) const PEER_HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(3);
/// Pause before a closed or refused link is opened again.
pub(super) const REDIAL_PAUSE: Duration = Duration::from_millis(100);
/// A snapshot transfer is aborted after this time without progress.
pub(super) const SNAPSHOT_SILENCE_TIME_MAX: Duration = Duration::from_secs(5);
/// Time limit for the receiver to decode and confirm a complete snapshot.
pub(super) const SNAPSHOT_TAKEN_TIME_MAX: Duration = Duration::from_secs(60);
/// A link is closed after unacknowledged bytes or probes of this age. Its host is gone.
#[cfg(target_os = "linux")]
pub(super) const PEER_UNACKNOWLEDGED_TIME_MAX: Duration = Duration::from_secs(4);
/// Idle time before the kernel probes the other host, and between two probes. An acceptor sends
/// nothing on a link and would not notice a lost host otherwise.
pub(super) const PEER_PROBE_PAUSE: Duration = Duration::from_secs(2);
/// Unanswered probes that close a link without unacknowledged bytes.
pub(super) const PEER_PROBE_COUNT: u32 = 3;
/// Unauthenticated connections on the peer port. A new one displaces the oldest.
pub(super) const UNAUTHENTICATED_PEER_COUNT_MAX: usize = 64;
// The reserve also covers links, snapshot connections and what every server needs.
const _: () = assert!(UNAUTHENTICATED_PEER_COUNT_MAX as u64 + 64 <= DESCRIPTOR_RESERVE_COUNT);
/// Most refusals logged per [`LOGGED_REFUSAL_TIME`].
pub(super) const LOGGED_REFUSAL_COUNT_MAX: usize = 64;
/// Each refusal is logged once in this time.
pub(super) const LOGGED_REFUSAL_TIME: Duration = Duration::from_secs(600);
