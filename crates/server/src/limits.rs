//! Limits of the server, with their units. Operators can change those named `DEFAULT`.

mod former;

use std::time::Duration;
use ticketing_lock_core::limits as table;
use ticketing_wire_codec::limits::{self as codec, REQUEST_SIZE_BYTES_MAX};

pub use ticketing_engine::limits::{
    BATCH_SIZE_BYTES, BOOTSTRAP_ROUND_TIME_MAX, CHECKSUM_EVERY_ENTRIES, CLIENT_SEARCH_STEP_COUNT,
    DISK_LOOK_PAUSE, DISK_RETRY_PAUSE, DISK_TIME_MAX, DRAIN_TIME_MAX, DUE_COUNT_PER_TURN_MAX,
    EARLIER_PROCESS_COUNT_MAX, ENTRIES_IN_FLIGHT_MAX, FRAME_TIME_MAX, HAND_OVER_TIME_MAX,
    IN_FLIGHT_COUNT_DEFAULT, IN_FLIGHT_TOTAL_COUNT_MAX, JOIN_REQUEST_PAUSE, KEY_COUNT_ALWAYS,
    KEY_MEMORY_SIZE_BYTES, LEADERLESS_TIME_MAX, LEASE_MEMORY_TIME, LEASE_REVIEW_PAUSE,
    LEAVING_COUNT_PER_TURN_MAX, LIFE_OVER_TIME_MIN, LIFE_TOKEN_COUNT_MAX, LOG_FILE_SIZE_BYTES,
    LOG_SIZE_PER_STORED_SNAPSHOT, ORPHAN_COUNT_MAX, OTHER_MACHINE_TIME, PEER_STATUS_TIME_MAX,
    PENDING_SIZE_BYTES_MAX, PERMIT_TIME, POOLED_BUFFER_COUNT_MAX, POOLED_BUFFER_SIZE_BYTES_MAX,
    READY_LAG_ENTRIES_MAX, RECORD_MEMORY_SIZE_BYTES, RELIEF_PAUSE, REPORT_PAUSE,
    SNAPSHOT_PIECE_SIZE_BYTES, SNAPSHOT_SLICE_NODE_COUNT, STATUS_PAUSE, TOKEN_BLOCK_SIZE,
    TOKEN_MARGIN, TOKENS_PER_MILLISECOND, UNWRITTEN_SIZE_BYTES_MAX, WAITERS_PER_KEY_DEFAULT,
};

#[expect(deprecated, reason = "they stay for programs of earlier releases")]
pub use former::{
    COMPARE_EVERY_ENTRIES, DIRECTORY_CHECK_PAUSE, DIRECTORY_CHECK_TIME_MAX, JOIN_ASK_PAUSE,
    LEASE_CONFIRMATION_TIME_MAX, LEASE_MARGIN_DIVISOR, MADE_ROOM_PAUSE, MOVE_ON_TIME,
    SAVED_CLIENTS_SIZE_BYTES_MAX, SAVED_HEAD_SIZE_BYTES_MAX, STANDSTILL_TIME_MIN,
};

/// Default of `TICKETING_MAX_CONNECTIONS`: most authenticated connections.
pub const CONNECTION_COUNT_DEFAULT: u32 = 16_384;
/// Largest value of that setting. The lock table supports no more sessions.
pub const CONNECTION_COUNT_MAX: u32 = table::SESSION_COUNT_MAX;
/// Default of `TICKETING_MAX_KEYS`: most keys held or waited for at once.
pub const KEY_COUNT_DEFAULT: u32 = 4_000_000;
/// Largest value of `TICKETING_THREADS`.
pub const THREAD_COUNT_MAX: u32 = 256;

/// Most unauthenticated connections. A new one displaces another one of the address that has most
/// of them. At 20,000 silent connections per second each still has 0.4 s, which is longer than a
/// round trip.
pub const UNAUTHENTICATED_COUNT_MAX: usize = 8_192;
/// Most places of unauthenticated connections. There are fewer if the server has little memory.
pub const UNAUTHENTICATED_PLACE_COUNT_MAX: usize = 16_384;
/// Memory that a place stands for. A silent connection takes one.
pub const PLACE_SIZE_BYTES: usize = 2 * 1024;
/// Places that an unauthenticated connection takes from its first signature on, for its TLS state.
pub const TLS_PLACE_COUNT: usize = 8;
/// Most bytes that a client may send for its TLS handshake, and again until it has authenticated.
/// The first message of a client has at most 2 KB, also with post-quantum keys.
pub const STRANGER_INPUT_SIZE_BYTES_MAX: u64 = 8 * 1024;
/// Connections that the kernel queues until they are accepted. The kernel has a limit of its own.
pub const LISTEN_BACKLOG: i32 = 4_096;
/// Connections accepted before other tasks run. Each costs about 30 µs.
pub const ACCEPT_COUNT_PER_TURN_MAX: usize = 16;
/// Most threads for TLS handshakes: half of the available processors, but no more than this.
pub const BACKGROUND_THREAD_COUNT_MAX: usize = 8;
/// How much lower the priority of these threads is, as for `nice`. An I/O thread gets ten times
/// their share of a processor, and interrupts them at once.
pub const BACKGROUND_NICENESS: i32 = 10;
/// File descriptors reserved for everything except client connections: listeners, epoll, standard
/// streams, state files, the peer port of a cluster node, operators, and HTTP connections.
pub const DESCRIPTOR_RESERVE_COUNT: u64 = 160 + HTTP_CONNECTION_COUNT_MAX as u64;

/// How long the server waits for a client during its whole handshake, TLS included. Protocol,
/// "Connection".
pub const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(5);
/// How long a connection that the server ends stays open after the last reply. Closing it at once
/// could reset it before the client has read the reply.
pub const LINGER_TIME_MAX: Duration = Duration::from_secs(2);
/// Most connections in that state. Further ones are closed at once.
pub const LINGER_COUNT_MAX: usize = 256;
/// Most bytes that such a connection may still send before it is reset.
pub const LINGER_SIZE_BYTES_MAX: usize = 1024 * 1024;
/// Time limit from a stop signal to the flush of the log.
pub const SHUTDOWN_TIME_MAX: Duration = Duration::from_secs(4);
/// How long a stopping single server waits for clients that make no progress, first until they have
/// read their replies, then until they have closed. The next start has to wait for it.
pub const STOP_PATIENCE: Duration = Duration::from_millis(50);
/// How long it waits for clients to read their replies while others make progress.
pub const STOP_READ_TIME_MAX: Duration = Duration::from_millis(500);
/// Most log bytes that wait to be written. Lines beyond them are dropped and counted. The write in
/// progress may hold as many again.
pub const LOG_SIZE_BYTES_MAX: usize = 128 * 1024;
/// Time limit for writing the rest of the log when the process ends. Its reader may be blocked.
pub const LOG_FLUSH_TIME_MAX: Duration = Duration::from_millis(750);

/// Time that a delayed start gets to finish after a signal to stop. Then the process exits.
pub const STOPPED_START_TIME_MAX: Duration = Duration::from_secs(3);
/// Interval at which the server checks that the disk has space for the locks that are held.
pub const DISK_SPACE_PAUSE: Duration = Duration::from_secs(1);
/// That space grows in steps of this size. One is enough for 10,000 locks.
pub const DISK_SPACE_STEP_SIZE_BYTES: u64 = 1024 * 1024;
/// Pause after a failed accept, usually for lack of file descriptors. It keeps the CPU load low.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Pause after a failed accept if an unauthenticated connection was aborted to free its descriptor.
pub const ACCEPT_PAUSE_AFTER_ABORT: Duration = Duration::from_millis(1);
/// A client that needs this long for its part of a handshake is overloaded, not just far away: two
/// round trips between continents take less.
pub const CROWD_SLOW_TIME_MIN: Duration = Duration::from_secs(1);
/// Such clients must outnumber the quick ones by this many, because a few may have lost a packet.
pub const CROWD_SLOW_COUNT_MIN: usize = 8;
/// The clients in a crowd may need this many times as long as one that has just got in.
pub const CROWD_SLOWNESS_FACTOR: u32 = 2;
/// How often the server looks for room in a crowd while it leaves newcomers in the kernel's queue.
pub const CROWD_CHECK_PAUSE: Duration = Duration::from_millis(2);

/// Interval at which the files of tokens and certificates are checked. A change counts after the
/// second check that finds it.
pub const CREDENTIAL_CHECK_PAUSE: Duration = Duration::from_secs(20);
/// Interval at which open connections get the present rights of their tokens.
pub const LOGIN_REVIEW_PAUSE: Duration = Duration::from_secs(1);
/// Most tokens in a rights file. Each costs a hash per handshake, half a microsecond.
pub const APPLICATION_TOKEN_COUNT_MAX: usize = 256;
/// Largest rights file. Each of its lines takes memory while it is read.
pub(crate) const RIGHTS_FILE_SIZE_BYTES_MAX: usize = 1 << 20;
/// Largest file of `--env-file`.
pub(crate) const ENV_FILE_SIZE_BYTES_MAX: usize = 1 << 20;
/// Longest name of an application. It stands in tables and log lines.
pub const APPLICATION_NAME_SIZE_BYTES_MAX: usize = 64;
/// If reading these files takes longer, their disk is reported.
pub const CREDENTIAL_READ_TIME_MAX: Duration = Duration::from_secs(10);
/// Largest file of this kind.
pub const CREDENTIAL_FILE_SIZE_BYTES_MAX: u64 = ticketing_auth::PEM_FILE_SIZE_BYTES_MAX as u64;
/// The end of a certificate is announced this many days before.
pub const CERTIFICATE_NOTICE_DAYS: [u64; 4] = [30, 7, 1, 0];

/// Shortest interval between two warnings that remote peers can trigger at will.
pub const WARNING_PAUSE: Duration = Duration::from_secs(10);
/// Shortest interval between two log lines about refusals of the same kind. If all kinds happen all
/// the time, the log grows by 5 MB a day.
pub const REFUSAL_LOG_PAUSE: Duration = Duration::from_secs(60);
/// Interval at which new refusals are looked for.
pub const REFUSAL_LOOK_PAUSE: Duration = Duration::from_secs(1);
/// Pause between two searches for the holder of most keys, while the table is full.
pub(crate) const MOST_KEYS_PAUSE: Duration = Duration::from_secs(10);
/// Most holders that such a search remembers at a time, because memory may be short.
pub(crate) const MOST_KEYS_CANDIDATE_COUNT_MAX: usize = 1_024;

/// Idle time before the kernel probes whether the client's host still exists.
pub const KEEPALIVE_IDLE: Duration = Duration::from_secs(10);
/// Interval between two of these probes.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);
/// Unanswered probes that close the connection.
pub const KEEPALIVE_PROBE_COUNT: u32 = 3;
/// A connection is closed when data or probes stay unacknowledged for this long.
pub const PEER_SILENCE_TIME_MAX: Duration = Duration::from_secs(20);

/// Size of the read buffer. It holds a few hundred requests, so that one connection's input delays
/// other connections and deadlines by less than a millisecond.
pub const READ_SIZE_BYTES: usize = 16 * 1024;
/// The same while memory is short: the replies may stay unread, and then take memory too.
pub const READ_SIZE_BYTES_MIN: usize = 2 * 1024;
/// Most bytes that all connections together read before those with more input wait in line. That
/// takes 50 ms.
pub const FIRST_READS_SIZE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The share of a connection is at least this: a few dozen requests.
pub const FIRST_READ_SIZE_BYTES_MIN: usize = 1024;
/// Reads per poll of a connection before other tasks run. The second read usually finds nothing.
pub const READS_PER_POLL_MAX: usize = 2;
/// Largest kernel buffers of a client's socket, one for each direction. They hold the requests of a
/// round trip even if that takes long. The kernel takes twice this.
pub const SOCKET_BUFFER_SIZE_BYTES_MAX: usize = 256 * 1024;
/// The same if the server has little memory.
pub const SOCKET_BUFFER_SIZE_BYTES_MIN: usize = 32 * 1024;
/// Largest plaintext of one TLS record. The client can only read complete records.
pub const TLS_RECORD_SIZE_BYTES_MAX: usize = 16 * 1024;
/// From this size on, the part of a TLS record that has arrived takes more memory than an idle
/// connection has.
pub const TLS_RECORD_PART_SIZE_BYTES_MIN: u64 = 4 * 1024;
/// Longest sleep of the timer task. No deadline is shorter, so a new one never has to wake it.
pub const TIMER_SLEEP_MAX: Duration = Duration::from_secs(1);

/// Smallest value of `TICKETING_MEMORY_LIMIT`.
pub const MEMORY_LIMIT_SIZE_BYTES_MIN: usize = 32_000_000;
/// The server may allocate this much even if other processes have used up the memory that they
/// share. Less if its limit is low.
pub const MEMORY_ALWAYS_SIZE_BYTES: usize = 16_000_000;
/// The locks leave this fraction of the memory to connections.
pub const MEMORY_RESERVE_DIVISOR: usize = 4;
/// The locks leave no more than this.
pub const MEMORY_RESERVE_SIZE_BYTES_MAX: usize = 256_000_000;
/// Unauthenticated connections take at most this fraction of what the locks leave to connections.
pub const STRANGERS_RESERVE_DIVISOR: usize = 4;
/// Kernel memory of an open connection without its buffers.
pub const CONNECTION_KERNEL_SIZE_BYTES: usize = 4 * 1024;
/// Cached files count as free while a control group has less than half of its limit left, or less
/// than this. In a small group, the reserves alone can take half of the limit.
pub(crate) const MEMORY_AMPLE_SIZE_BYTES_MIN: usize = 1_000_000_000;
/// Interval at which the server asks the system how much memory is left.
pub const MEMORY_PAUSE: Duration = Duration::from_secs(1);
/// The same while memory is scarce.
pub const MEMORY_PAUSE_MIN: Duration = Duration::from_millis(100);
/// Interval at which the server reads the limits of the system again.
pub const MEMORY_LIMIT_PAUSE: Duration = Duration::from_secs(5);

/// If deadlines are handled this late, each connection is read once more before a reply is written
/// to it: clients may have disconnected meanwhile. Under full load the delay is below 1 ms.
pub const SOCKET_DELAY_TIME_MIN: Duration = Duration::from_millis(20);
/// If deadlines are handled this late, the whole process was paused: stopped, suspended, or on a
/// paused machine. The deadlines of frames and unread replies then restart.
pub const PROCESS_PAUSE_TIME_MIN: Duration = Duration::from_millis(500);

const _: () = {
    // A lost host's waiters leave their queues within 30 s, on idle connections too.
    assert!(
        KEEPALIVE_IDLE.as_secs() + KEEPALIVE_PROBE_COUNT as u64 * KEEPALIVE_INTERVAL.as_secs() < 30
    );
    assert!(PEER_SILENCE_TIME_MAX.as_secs() + KEEPALIVE_INTERVAL.as_secs() < 30);
    // Changed files are noticed within a minute.
    assert!(2 * CREDENTIAL_CHECK_PAUSE.as_secs() + CREDENTIAL_READ_TIME_MAX.as_secs() < 60);
    // A stop signal ends the process within 5 s, unless a node has to save its state.
    assert!(SHUTDOWN_TIME_MAX.as_millis() + LOG_FLUSH_TIME_MAX.as_millis() < 5_000);
    // A leader without a successor still has a second for its clients.
    let hand_over = HAND_OVER_TIME_MAX.as_millis() + 2 * REDIRECT_TIME.as_millis();
    assert!(hand_over + 1_000 < SHUTDOWN_TIME_MAX.as_millis());
    assert!(FRAME_TIME_MAX.as_nanos() >= TIMER_SLEEP_MAX.as_nanos());
    assert!(DRAIN_TIME_MAX.as_nanos() >= TIMER_SLEEP_MAX.as_nanos());
    // A pause too short to be detected costs a frame at most half of its time.
    assert!(
        2 * (TIMER_SLEEP_MAX.as_millis() + PROCESS_PAUSE_TIME_MIN.as_millis())
            <= FRAME_TIME_MAX.as_millis()
    );
    // No lease and no queued wait is shorter than this.
    assert!(TIMER_SLEEP_MAX.as_secs() <= 1);
    // The lock table takes every request that the codec accepts.
    assert!(table::KEY_SIZE_BYTES_MAX == codec::KEY_SIZE_BYTES_MAX);
    assert!(table::LEASE_SECONDS_MAX == codec::LEASE_SECONDS_MAX);
    assert!(table::SET_KEY_COUNT_MAX == codec::SET_KEY_COUNT_MAX);
    assert!(READ_SIZE_BYTES > REQUEST_SIZE_BYTES_MAX);
    assert!(POOLED_BUFFER_SIZE_BYTES_MAX > REQUEST_SIZE_BYTES_MAX);
    // Every waiting request may be granted after the last one was admitted.
    assert!(TOKEN_MARGIN > IN_FLIGHT_TOTAL_COUNT_MAX);
    assert!(TOKEN_BLOCK_SIZE > 4 * TOKEN_MARGIN);
};

/// Tokens stay below this, because databases store them as signed numbers. The clock gets there in
/// the year 2248.
pub const TOKEN_LIMIT: u64 = 1 << 63;
/// Milliseconds from 1970 to 2025. A clock before that is wrong: this program was written later.
pub const UNIX_MILLISECONDS_MIN: u64 = 1_735_689_600_000;

/// Interval at which a durable single server looks for a fault of its disk, to log it.
pub(crate) const DISK_REPORT_PAUSE: Duration = Duration::from_millis(500);

/// Time limit for the last writes of a stopped node. It comes after [`SHUTDOWN_TIME_MAX`], because
/// clients that read nothing can use that up.
pub const SAVE_TIME_MAX: Duration = Duration::from_secs(10);
/// Interval at which a planned stop checks whether leadership has been handed over.
pub const HAND_OVER_PAUSE: Duration = Duration::from_millis(5);
/// How long a stopping node still redirects requests before it closes its connections.
pub const REDIRECT_TIME: Duration = Duration::from_millis(250);
/// How long `ticketing-server check` waits for the first bytes of the process at an address.
pub const HELLO_WAIT_TIME_MAX: Duration = Duration::from_secs(1);

/// Most connections to the admin socket. Further ones wait.
pub const ADMIN_CONNECTION_COUNT_MAX: usize = 16;
/// Interval at which the server checks that the file of its admin socket is still there.
pub(crate) const ADMIN_SOCKET_CHECK_PAUSE: Duration = Duration::from_secs(1);
/// Longest request over the admin socket: a key, a token and their names.
pub const ADMIN_REQUEST_SIZE_BYTES_MAX: u64 = 256;
/// Time limit for such a request. Then the answer is the status.
pub const ADMIN_REQUEST_TIME_MAX: Duration = Duration::from_millis(500);
/// Time limit for writing a part of the answer.
pub const ADMIN_WRITE_TIME_MAX: Duration = Duration::from_secs(1);
/// Keys or waiters that are read for an operator at a time. That takes 0.14 ms.
pub const ADMIN_STEP_COUNT_PER_TURN: u32 = 256;
/// Pause before more of them are read, so that a long list takes little from clients.
pub const ADMIN_TURN_PAUSE: Duration = Duration::from_millis(1);
/// How long an operator's release waits for a majority of the nodes.
pub const ADMIN_RELEASE_TIME_MAX: Duration = Duration::from_secs(3);
/// Interval at which the log repeats that a drain goes on.
pub(crate) const DRAIN_LOG_PAUSE: Duration = Duration::from_secs(60);
/// How long `step-down` waits for the hand-over, and for the election after it.
pub(crate) const STEP_DOWN_TIME_MAX: Duration = Duration::from_secs(4);
/// Interval at which these requests look whether they are done.
pub const ADMIN_POLL_PAUSE: Duration = Duration::from_millis(5);
/// Most operators that are answered on the client port at once. As many more wait, and further ones
/// are closed.
pub(crate) const OPERATOR_CONNECTION_COUNT_MAX: usize = 8;
/// Time limit for the request of such an operator, and for each part of the answer. It allows for
/// lost packets.
pub(crate) const OPERATOR_STEP_TIME_MAX: Duration = Duration::from_secs(5);
/// Time limit for the whole answer, because the lock table does not shrink while it is listed.
pub(crate) const OPERATOR_ANSWER_TIME_MAX: Duration = Duration::from_secs(300);

/// A server is not alive if its I/O threads take longer to say how it is.
pub const LIVENESS_TIME_MAX: Duration = Duration::from_secs(3);

/// Most HTTP connections. Each carries one request, so this is enough for many scrapers and pages.
pub const HTTP_CONNECTION_COUNT_MAX: usize = 32;
/// Pause after each new HTTP connection. Timers round it up to the next millisecond. So a flood
/// takes little processor time, also under a container's quota, and never much of it in one piece.
pub const HTTP_ACCEPT_PAUSE: Duration = Duration::from_micros(100);
/// HTTP connections that may wait to be accepted. The last one waits for one or two seconds.
pub const HTTP_BACKLOG: i32 = 1_024;
/// The kernel's buffer for the request of each of them.
pub const HTTP_RECEIVE_SIZE_BYTES: usize = 2 * 1024;
/// Largest head of an HTTP request. Browsers also send the cookies of other ports of the host.
pub const HTTP_HEAD_SIZE_BYTES_MAX: usize = 16 * 1024;
/// Time limit for an HTTP request and its response.
pub const HTTP_TIME_MAX: Duration = Duration::from_secs(10);
/// Interval at which the server looks whether a peer has received all of its response.
pub const HTTP_CLOSE_PAUSE: Duration = Duration::from_millis(100);
/// Shortest time between two readings of the status for HTTP requests, however many there are.
pub const HTTP_OBSERVATION_PAUSE: Duration = Duration::from_millis(10);

/// Time between two samples of the live page.
pub const PAGE_SAMPLE_PAUSE: Duration = Duration::from_secs(1);
/// Samples that the page shows.
pub const PAGE_SAMPLE_COUNT_MAX: usize = 120;
/// Events that it shows.
pub const PAGE_EVENT_COUNT_MAX: usize = 20;
/// Events about busy keys that it shows beside those, so that neither kind displaces the other.
pub(crate) const PAGE_BUSY_KEY_COUNT_MAX: usize = 10;
/// Refusals or expiries with a shorter time between them are one event.
pub const PAGE_EVENT_MERGE_TIME: Duration = Duration::from_secs(60);
/// Longest lines that it shows, and oldest holders.
pub const PAGE_KEY_COUNT_MAX: usize = 10;
/// Members of a line that it reads to tell whether the waiters are standbys.
pub(crate) const PAGE_STANDBY_LOOK_COUNT_MAX: u32 = 16;
/// Pause between two searches for those keys, however many pages are open.
pub const PAGE_SEARCH_PAUSE: Duration = Duration::from_millis(200);
/// Pages that wait for a search. More of them would take the connections that probes need.
pub const PAGE_WAITING_COUNT_MAX: usize = 4;
/// The result of a search is not shown after this time.
pub const PAGE_KEYS_AGE_MAX: Duration = Duration::from_secs(5);
