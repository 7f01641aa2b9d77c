//! Limits of the links between nodes, with their units.

use crate::limits::DESCRIPTOR_RESERVE_COUNT;
use std::time::Duration;
use ticketing_raft_log::limits::{APPEND_SIZE_BYTES_MAX, APPENDS_IN_FLIGHT_MAX};

/// Largest send buffer that a link keeps for reuse. A peer that is catching up may need more.
pub(super) const SPARE_FRAMES_SIZE_BYTES_MAX: usize = 128 * 1024;
/// A link is closed if more bytes than this are queued for it when a write begins. Raft later
/// resends the entries that the peer is missing.
pub(super) const QUEUED_SIZE_BYTES_MAX: usize = 32 << 20;
// The queue must fit all the appends that can be in flight to a peer that is catching up.
const _: () = assert!(
    QUEUED_SIZE_BYTES_MAX as u64 >= 2 * APPENDS_IN_FLIGHT_MAX as u64 * APPEND_SIZE_BYTES_MAX
);

/// Time limit for the DNS lookup of a peer. It leaves time for several name servers, because
/// resolvers typically wait 5 s before they try the next one.
pub(super) const LOOKUP_TIME_MAX: Duration = Duration::from_secs(30);
/// Maximum number of resolved addresses to try for one peer.
pub(super) const ADDRESS_COUNT_MAX: usize = 16;
/// Delay before a peer's next address is tried, in parallel with the attempts still in progress.
pub(super) const NEXT_ADDRESS_PAUSE: Duration = Duration::from_millis(250);
/// Time limit for the TCP connect to one address.
pub(super) const PEER_CONNECT_TIME_MAX: Duration = Duration::from_secs(5);
/// Time limit for TLS and handshake with a peer.
pub(super) const PEER_HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(3);
/// Pause before a closed or refused link is opened again.
pub(super) const REDIAL_PAUSE: Duration = Duration::from_millis(100);
/// Time limit for sending or receiving each chunk of a snapshot.
pub(super) const SNAPSHOT_SILENCE_TIME_MAX: Duration = Duration::from_secs(5);
/// Time limit for the receiver to decode and confirm a complete snapshot.
pub(super) const SNAPSHOT_TAKEN_TIME_MAX: Duration = Duration::from_secs(60);
/// A link is closed if data or keepalive probes stay unacknowledged for this long, on the
/// assumption that the peer's host is gone.
#[cfg(target_os = "linux")]
pub(super) const PEER_UNACKNOWLEDGED_TIME_MAX: Duration = Duration::from_secs(4);
/// Idle time before the kernel probes the other host, and between two probes. An acceptor sends
/// nothing on a link and would not notice a lost host otherwise.
pub(super) const PEER_PROBE_PAUSE: Duration = Duration::from_secs(2);
/// Number of unanswered TCP keepalive probes after which an idle link is closed. On Linux,
/// `PEER_UNACKNOWLEDGED_TIME_MAX` takes precedence, and Windows keeps its default.
pub(super) const PEER_PROBE_COUNT: u32 = 3;
/// Maximum number of unauthenticated connections on the peer port. If another arrives at the limit,
/// the address with the most connections loses one.
pub(super) const UNAUTHENTICATED_PEER_COUNT_MAX: usize = 64;
// The reserve of file descriptors must also cover links, snapshot connections and the server's
// basic needs.
const _: () = assert!(UNAUTHENTICATED_PEER_COUNT_MAX as u64 + 64 <= DESCRIPTOR_RESERVE_COUNT);
/// How many logged refusals are remembered to suppress repeats. At the limit, no more are logged.
pub(super) const LOGGED_REFUSAL_COUNT_MAX: usize = 64;
/// The period after which all logged refusals are forgotten, so that they can be logged again.
pub(super) const LOGGED_REFUSAL_TIME: Duration = Duration::from_secs(600);
