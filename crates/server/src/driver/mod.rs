//! The engine behind its lock, and the wakers of the tasks that use it.
//!
//! This folder also has what keeps the engine going (turns, the proposing task and the disk
//! threads), and what the connections record for the status and the log.

pub(crate) mod disk;
pub(crate) mod engines;
pub(crate) mod link_faults;
mod most_connections;
pub(crate) mod most_keys;
pub(crate) mod node;
pub(crate) mod outcomes;
pub(crate) mod overloads;
pub(crate) mod propose;
pub(crate) mod scan;
pub(crate) mod silence;
pub(crate) mod turns;
pub(crate) mod warning_limit;

use crate::clock::{Clock, unix_milliseconds};
use crate::limits::{
    PROCESS_PAUSE_TIME_MIN, READ_SIZE_BYTES, SOCKET_DELAY_TIME_MIN, TIMER_SLEEP_MAX,
};
use crate::os::memory;
use crate::storage::directory::Origin;
use crate::storage::grant_file::GrantFile;
use engines::{Engines, either};
use link_faults::LinkFaults;
use most_keys::MostKeys;
use outcomes::Outcomes;
use overloads::Overloads;
use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::Waker;
use std::thread::Thread;
use std::time::Duration;
use ticketing_engine::cluster::node::Node;
use ticketing_engine::requests::access::logins::open::OpenSessions;
use ticketing_engine::requests::access::logins::{Login, LoginRefusal, TokenId};
use ticketing_engine::requests::sessions::clients::ClientInfo;
use ticketing_engine::requests::sessions::holders::Holders;
use ticketing_engine::requests::statistics::busy_keys::BusyKey;
use ticketing_engine::requests::statistics::expiries::ExpiryReport;
use ticketing_engine::requests::statistics::grants::GrantRecord;
use ticketing_engine::requests::{
    Backlog, Counters, Durability, Engine, FinalState, Outgoing, Persisted, Turn,
};
use ticketing_lock_core::{Instant, LockTable, SessionId};
use ticketing_raft_log::limits::SLOT_COUNT_MAX;
use ticketing_wire_codec::Token;
use turns::Turns;

/// The message for the log and the status while [`Shared::is_disk_full`] is set.
pub(crate) fn describe_no_space(directory: Origin) -> String {
    format!(
        "no space in {directory} for the locks that are held; free some space outside that \
         directory, or the next start may have to wait for old leases to expire"
    )
}

/// The engine, shared by all tasks.
pub(crate) struct Shared {
    state: Mutex<State>,
    clock: Clock,
    pub(crate) start_unix_milliseconds: u64,
    /// The number of times that deadlines were handled at least [`SOCKET_DELAY_TIME_MIN`] late.
    delay_count: AtomicU32,
    pub(crate) turns: Turns,
    pub(crate) outcomes: Outcomes,
    pub(crate) link_faults: LinkFaults,
    pub(crate) most_keys: MostKeys,
    pub(crate) overloads: Overloads,
    /// Notified when the engine needs new lease or token limits written to the state directory.
    pub(crate) disk: tokio::sync::Notify,
    /// Woken when a cluster node or durable server has a job for its state directory.
    disk_thread: OnceLock<Thread>,
    /// Whether a non-durable single server's last attempt to reserve disk space for its locks
    /// failed.
    pub(crate) is_disk_full: AtomicBool,
    /// Who has chosen the state directory, which decides what messages call it.
    pub(crate) directory: Origin,
    /// The file that a node creates before it delivers its first grant.
    grant_file: Option<GrantFile>,
    /// Notified when there are frames for a peer, by slot.
    pub(crate) peers: [tokio::sync::Notify; SLOT_COUNT_MAX],
    /// Notified when a leader has something to propose.
    pub(crate) proposals: tokio::sync::Notify,
    /// Notified when there are snapshots to send.
    pub(crate) snapshots_ready: tokio::sync::Notify,
    /// Notified when a cluster node or durable server has events to log.
    pub(crate) events: tokio::sync::Notify,
    /// Notified when a cluster node has to exit.
    pub(crate) exit: tokio::sync::Notify,
    /// Read-locked while keys or waiters are listed for an operator. This keeps the lock table from
    /// shrinking, which would move its entries.
    pub(crate) table_layout: tokio::sync::RwLock<()>,
}

struct State {
    engine: Engines,
    /// The waker of each connection's task, by session index.
    session_wakers: Vec<Option<Waker>>,
    /// When each connection last had input, by session index.
    heard_at: Vec<Instant>,
    /// When the next check for expired deadlines is due.
    due_at: Instant,
    /// When expired deadlines were last handled.
    timeouts_handled_at: Instant,
}

/// The buffers of an I/O thread. A task uses them within one poll only.
pub(crate) struct Scratch {
    /// Input from the socket.
    pub(crate) input: Box<[u8]>,
    /// Replies to write.
    pub(crate) out: Vec<u8>,
    /// Whether the engine has woken another connection since this flag was last cleared.
    pub(crate) has_woken: bool,
    /// Tasks to wake after the lock is released.
    wakers: Vec<Waker>,
}

thread_local! {
    static SCRATCH: RefCell<Scratch> = RefCell::new(Scratch {
        input: vec![0; READ_SIZE_BYTES].into_boxed_slice(),
        out: Vec::new(),
        has_woken: false,
        wakers: Vec::new(),
    });
    /// A reusable buffer for the wakers that `Shared::change` collects.
    static WAKERS: Cell<Vec<Waker>> = const { Cell::new(Vec::new()) };
}

/// Runs a function with this thread's buffers.
pub(crate) fn with_scratch<T>(use_them: impl FnOnce(&mut Scratch) -> T) -> T {
    SCRATCH.with_borrow_mut(use_them)
}

impl Shared {
    pub(crate) fn new(engine: Engines, clock: Clock) -> Self {
        let due_at = clock.now();
        let session_wakers = Vec::new();
        let heard_at = Vec::new();
        let state = State { engine, session_wakers, heard_at, due_at, timeouts_handled_at: due_at };
        Self {
            state: Mutex::new(state),
            clock,
            start_unix_milliseconds: unix_milliseconds(),
            delay_count: AtomicU32::new(0),
            turns: Turns::new(),
            outcomes: Outcomes::default(),
            link_faults: LinkFaults::default(),
            most_keys: MostKeys::default(),
            overloads: Overloads::default(),
            disk: tokio::sync::Notify::new(),
            disk_thread: OnceLock::new(),
            is_disk_full: AtomicBool::new(false),
            directory: Origin::Setting,
            grant_file: None,
            peers: Default::default(),
            proposals: tokio::sync::Notify::new(),
            snapshots_ready: tokio::sync::Notify::new(),
            events: tokio::sync::Notify::new(),
            exit: tokio::sync::Notify::new(),
            table_layout: tokio::sync::RwLock::new(()),
        }
    }

    pub(crate) fn set_disk_thread(&self, thread: Thread) {
        self.disk_thread.get_or_init(|| thread);
    }

    pub(crate) fn now(&self) -> Instant {
        self.clock.now()
    }

    /// Counts the times that the process fell behind. If the count has changed, sockets may have
    /// input or disconnects that the server hasn't seen yet.
    pub(crate) fn delay_count(&self) -> u32 {
        self.delay_count.load(Ordering::Relaxed)
    }

    /// Reserves a session ID. Returns `None` if all session indexes are in use.
    pub(crate) fn reserve(&self, random: u64) -> Option<SessionId> {
        either!(&mut self.lock().engine, |engine| engine.reserve(random))
    }

    /// Gives up a reserved session.
    pub(crate) fn cancel(&self, session: SessionId) {
        either!(&mut self.lock().engine, |engine| engine.cancel(session));
    }

    /// Opens a reserved session once the client at `peer` has authenticated.
    pub(crate) fn open(
        &self,
        session: SessionId,
        peer: SocketAddr,
        login: Login,
    ) -> Result<(), LoginRefusal> {
        let mut state = self.lock();
        let index = session.index() as usize;
        let now = self.clock.now();
        if state.session_wakers.len() <= index {
            state.session_wakers.resize(index + 1, None);
            state.heard_at.resize(index + 1, now);
        }
        state.heard_at[index] = now;
        either!(&mut state.engine, |engine| {
            engine.record_client(session, peer, memory::left_for_locks_bytes() == 0);
            engine.open_as(session, login)
        })?;
        self.turns.record_opened();
        Ok(())
    }

    /// Applies each token's current rights to its open sessions, but treats a token that has left
    /// the rights file as removed. If `grace` is set, also ends the sessions whose token was
    /// removed at least that long ago, and returns their clients.
    pub(crate) fn review_logins(
        &self,
        accepted: &dyn Fn(&TokenId) -> Option<Login>,
        grace: Duration,
    ) -> Vec<ClientInfo> {
        self.change(|state, now| {
            either!(&mut state.engine, |engine| {
                let ended = engine.review_logins(accepted, grace, now).into_iter();
                ended.map(|session| engine.holders().of_session(session)).collect()
            })
        })
    }

    /// The logins in use, each with its number of open sessions. A login may appear more than once.
    pub(crate) fn logins(&self) -> Vec<(Login, u32)> {
        either!(&mut self.lock().engine, |engine| OpenSessions::of(engine).logins())
    }

    /// The name of an open session's application, if it has one.
    pub(crate) fn application(&self, session: SessionId) -> Option<String> {
        let client = either!(&self.lock().engine, |engine| engine.holders().of_session(session));
        client.application().map(str::to_owned)
    }

    /// The address of a session's client, if it is still known.
    pub(crate) fn peer(&self, session: SessionId) -> Option<SocketAddr> {
        either!(&self.lock().engine, |engine| engine.holders().of_session(session)).address
    }

    /// Calls `read` with the lock table and its clients' details, blocking all requests meanwhile.
    pub(crate) fn read_locks<T>(
        &self,
        read: impl FnOnce(&LockTable, Holders<'_>, Instant) -> T,
    ) -> T {
        let state = self.lock();
        let (table, holders) = either!(&state.engine, |engine| (engine.table(), engine.holders()));
        read(table, holders, self.clock.now())
    }

    /// Revokes the grant that holds this key with this token, and returns its holder, if any. On a
    /// server with a log, this only takes effect once it is committed.
    pub(crate) fn free(&self, key: &[u8], token: Token) -> Option<ClientInfo> {
        self.change(|state, now| either!(&mut state.engine, |engine| engine.free(key, token, now)))
    }

    /// Takes the expired locks that have to be logged.
    pub(crate) fn take_expiries(&self) -> ExpiryReport {
        either!(&mut self.lock().engine, |engine| engine.take_expiries(self.clock.now()))
    }

    /// Takes the busy keys that have to be logged.
    pub(crate) fn take_busy_keys(&self) -> Vec<BusyKey> {
        either!(&mut self.lock().engine, |engine| engine.take_busy_keys(self.clock.now()))
    }

    /// See [`Engine::log_grants`].
    pub(crate) fn log_grants<'a>(&self, prefixes: impl Iterator<Item = &'a str>) {
        either!(&mut self.lock().engine, |engine| engine.log_grants(prefixes));
    }

    /// See [`Engine::take_grants`].
    pub(crate) fn take_grants(&self, count_max: usize, out: &mut Vec<GrantRecord>) -> u64 {
        either!(&mut self.lock().engine, |engine| engine.take_grants(count_max, out))
    }

    /// Whether this is a cluster node that knows no leader.
    pub(crate) fn is_leaderless(&self) -> bool {
        self.lock().engine.cluster().is_some_and(|engine| {
            !engine.is_single() && engine.status(self.clock.now()).leader_slot().is_none()
        })
    }

    /// Takes the unresponsive clients that were skipped in a queue and have yet to be logged, each
    /// with how long it had been silent.
    pub(crate) fn take_skipped(&self) -> Vec<(ClientInfo, Duration)> {
        either!(&mut self.lock().engine, |engine| engine.take_skipped(self.clock.now()))
    }

    /// Begins or cancels a drain.
    pub(crate) fn set_draining(&self, is_on: bool) {
        self.change(|state, now| {
            either!(&mut state.engine, |engine| engine.set_draining(is_on, now))
        });
    }

    pub(crate) fn is_draining(&self) -> bool {
        either!(&self.lock().engine, |engine| engine.is_draining())
    }

    /// Whether lease lengths are recorded, so that the server knows how long leases granted before
    /// a restart may still run.
    pub(crate) fn records_leases(&self) -> bool {
        self.lock().engine.records_leases()
    }

    /// Sets the waker of the session's connection task.
    pub(crate) fn set_waker(&self, session: SessionId, task: &Waker) {
        self.lock().session_wakers[session.index() as usize] = Some(task.clone());
    }

    /// Runs one turn of a session: passes the first `input_size` bytes of `scratch.input` to the
    /// engine, and appends the session's replies to `scratch.out`.
    pub(crate) fn turn(
        &self,
        session: SessionId,
        input_size: usize,
        scratch: &mut Scratch,
    ) -> Turn {
        let Scratch { input, out, has_woken, wakers } = scratch;
        let mut state = self.lock();
        // Read with the lock held, so that the engine never sees time go backwards.
        let now = self.clock.now();

        // Under full load the timer task may run late, so every turn handles expired deadlines too.
        self.handle_due(&mut state, now);
        if input_size > 0 {
            state.heard_at[session.index() as usize] = now;
        }

        let turn = either!(&mut state.engine, |engine| {
            engine.set_memory_left(memory::left_for_locks_bytes());
            let turn = engine.turn(session, &input[..input_size], now, out);
            let excess_bytes = memory::excess_bytes();
            if excess_bytes > 0 {
                engine.relieve(excess_bytes, now);
            }
            turn
        });

        state.collect(wakers);
        let wants_disk = turn == Turn::Stall || state.engine.wants_disk();
        self.notify_peers(&mut state);
        self.unlock(state);

        if wants_disk {
            self.disk.notify_one();
        }
        *has_woken |= !wakers.is_empty();
        wakers.drain(..).for_each(Waker::wake);
        turn
    }

    /// Records whether the session has replies waiting to be written.
    pub(crate) fn set_backlog(&self, session: SessionId, backlog: Backlog) {
        let mut state = self.lock();
        let now = self.clock.now();
        either!(&mut state.engine, |engine| engine.set_backlog(session, backlog, now));
    }

    /// Removes a batch of a disconnected session's waiters. Returns whether there may be more.
    pub(crate) fn leave_queues(&self, session: SessionId) -> bool {
        self.change(|state, now| {
            either!(&mut state.engine, |engine| engine.leave_queues(session, now))
        })
    }

    /// Records whether the session's connection is buffering a large, incomplete TLS record.
    pub(crate) fn set_large_part(&self, session: SessionId, has_large_part: bool) {
        let mut state = self.lock();
        let now = self.clock.now();
        either!(&mut state.engine, |engine| engine.set_large_part(session, has_large_part, now));
    }

    pub(crate) fn close(&self, session: SessionId, outgoing: &Outgoing) {
        self.turns.record_closed();
        self.change(|state, now| {
            state.session_wakers[session.index() as usize] = None;
            either!(&mut state.engine, |engine| engine.close(session, outgoing, now));
        });
    }

    /// Handles expired deadlines, and returns how long the timer task may sleep.
    pub(crate) fn handle_timeouts(&self) -> Duration {
        let (sleep, wants_disk) = self.change(|state, now| {
            self.handle_due(state, now);
            (now.until(state.due_at), state.engine.wants_disk())
        });
        if wants_disk {
            self.disk.notify_one();
        }
        sleep
    }

    /// Handles expired deadlines, and increments `delay_count` if they are late. Both happen under
    /// the mutex, so a connection sees the new count before it writes any resulting grant.
    #[inline]
    fn handle_due(&self, state: &mut State, now: Instant) {
        if state.handle_timeouts(now) >= SOCKET_DELAY_TIME_MIN {
            self.delay_count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Does one step of freeing the lock table's unused memory. Returns whether it made progress.
    pub(crate) fn shrink_step(&self) -> bool {
        let Ok(_table_layout) = self.table_layout.try_write() else { return false };
        self.change(|state, now| {
            let bytes_left = memory::left_for_locks_bytes();
            either!(&mut state.engine, |engine| engine.shrink_step(bytes_left, now))
        })
    }

    /// Ends every session.
    pub(crate) fn shut_down(&self) {
        self.change(|state, now| either!(&mut state.engine, |engine| engine.shut_down(now)));
    }

    /// After [`Self::shut_down`], ends the sessions with unwritten replies. Returns how many.
    pub(crate) fn abandon_unread(&self) -> usize {
        self.change(|state, _| either!(&mut state.engine, |engine| engine.abandon_unread()))
    }

    pub(crate) fn wanted(&self) -> Option<Persisted> {
        self.lock().engine.wanted()
    }

    pub(crate) fn set_durability(&self, durability: Durability) {
        self.change(|state, _| state.engine.set_durability(durability));
    }

    /// Takes the lock table out of a stopped single server, so that it can be saved for the next
    /// run. `None` if a durable server still has log entries to apply.
    pub(crate) fn take_final_state(&self) -> Option<FinalState> {
        self.change(|state, now| state.engine.take_final_state(now))
    }

    pub(crate) fn counters(&self) -> Counters {
        either!(&self.lock().engine, |engine| engine.counters())
    }

    /// How much longer a single server must wait at startup, usually for old leases to expire.
    pub(crate) fn time_to_active(&self) -> Duration {
        let state = self.lock();
        state.engine.time_to_active(self.clock.now())
    }

    /// The longest lease, in seconds, that a non-durable single server still grants while writes to
    /// its state directory are failing. `None` otherwise.
    pub(crate) fn lease_limit(&self) -> Option<u8> {
        self.lock().engine.lease_limit()
    }

    /// Calls `change` with the engine of a cluster node or durable single server. Returns `None` on
    /// a single server that isn't durable. Tasks that never run there use [`node::SharedNode`].
    pub(crate) fn cluster<T>(
        &self,
        change: impl FnOnce(&mut Engine<Node>, Instant) -> T,
    ) -> Option<T> {
        self.change(|state, now| {
            let bytes_left = memory::left_for_locks_bytes();
            either!(&mut state.engine, |engine| engine.set_memory_left(bytes_left));
            state.engine.cluster().map(|engine| change(engine, now))
        })
    }

    #[inline]
    fn notify_peers(&self, state: &mut State) {
        if let Some(engine) = state.engine.cluster() {
            for (slot, peer) in (0_u8..).zip(&self.peers) {
                if engine.frames_size_bytes(slot) > 0 {
                    peer.notify_one();
                }
            }
            if engine.has_proposals() {
                self.proposals.notify_one();
            }
            if let Some(thread) = self.disk_thread.get()
                && engine.has_job()
            {
                thread.unpark();
            }
            if engine.has_snapshots() {
                self.snapshots_ready.notify_one();
            }
            if engine.has_events() {
                self.events.notify_one();
            }
            if engine.exit().is_some() {
                self.exit.notify_one();
            }
        }
    }

    /// Runs `change` under the mutex, then wakes the connections and cluster tasks that have work.
    fn change<T>(&self, change: impl FnOnce(&mut State, Instant) -> T) -> T {
        let mut wakers = WAKERS.take();
        let mut state = self.lock();
        let now = self.clock.now();
        let result = change(&mut state, now);
        state.collect(&mut wakers);
        self.notify_peers(&mut state);
        self.unlock(state);
        wakers.drain(..).for_each(Waker::wake);
        WAKERS.set(wakers);
        result
    }

    /// Releases the mutex, and then creates the [`GrantFile`] if this node sees its first lock. A
    /// turn ends here, so the file exists before any grant is written to a socket.
    #[inline]
    fn unlock(&self, state: MutexGuard<'_, State>) {
        let has_locks = || either!(&state.engine, |engine| engine.table().grant_count() > 0);
        let due = self.grant_file.as_ref().filter(|file| file.is_pending() && has_locks());
        drop(state);

        if let Some(file) = due {
            file.write();
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // Ignore poisoning, because the server program aborts on any panic (see `stop_on_panic`).
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Handles expired deadlines, and returns how long this call was overdue.
    #[inline]
    fn handle_timeouts(&mut self, now: Instant) -> Duration {
        if now < self.due_at {
            return Duration::ZERO;
        }
        // Both the connections and the timer task call this, so a long delay means that the whole
        // server has stalled, for example because the process was paused.
        let delay = self.due_at.max(self.timeouts_handled_at).until(now);
        if delay >= PROCESS_PAUSE_TIME_MIN {
            either!(&mut self.engine, |engine| engine.restart_deadlines(now));
        }
        self.timeouts_handled_at = now;
        either!(&mut self.engine, |engine| engine.handle_timeouts(now));
        let sleep = Instant::from_nanos(now.as_nanos() + TIMER_SLEEP_MAX.as_nanos() as u64);
        let deadline = either!(&self.engine, |engine| engine.next_deadline());
        self.due_at = deadline.map_or(sleep, |next| next.min(sleep));
        delay
    }

    fn collect(&mut self, wakers: &mut Vec<Waker>) {
        for index in either!(&mut self.engine, |engine| engine.drain_woken()) {
            // A task without a waker hasn't started yet. Its first poll calls the engine anyway.
            wakers.extend(self.session_wakers[index as usize].clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketing_engine::limits::{DUE_COUNT_PER_TURN_MAX, FRAME_TIME_MAX};
    use ticketing_engine::requests::EngineSettings;
    use ticketing_lock_core::TableLimits;
    use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
    use ticketing_wire_codec::{RequestId, encode_acquire};

    const START: Instant = Instant::from_nanos(1_000_000_000);

    fn after(milliseconds: u64) -> Instant {
        Instant::from_nanos(START.as_nanos() + milliseconds * 1_000_000)
    }

    fn acquire(number: u64) -> Vec<u8> {
        let id = RequestId::new(number).expect("not zero");
        let key = number.to_string();
        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        encode_acquire(&mut buffer, id, 0, 1, key.as_bytes()).expect("valid").to_vec()
    }

    /// A state in which one session has an incomplete frame since `START`.
    fn begun() -> State {
        let engine = Engine::new(&EngineSettings {
            connection_count_max: 2,
            in_flight_count_max: 1,
            table: TableLimits { key_count_max: 100_000, waiters_per_key_max: 1 },
            hash_seed: [7; 16],
            token_floor: 1,
            persisted: Persisted::UNLIMITED,
            active_from: START,
        });
        let engine = Engines::Single(Box::new(engine));
        let mut state = State {
            engine,
            session_wakers: vec![],
            heard_at: vec![],
            due_at: START,
            timeouts_handled_at: START,
        };
        state.handle_timeouts(START);
        turn(&mut state, &acquire(1)[..5]);
        state
    }

    fn turn(state: &mut State, input: &[u8]) {
        either!(&mut state.engine, |engine| {
            let session = engine.reserve(0).expect("room");
            assert_eq!(engine.open_as(session, Login { token: [0; 32], rights: None }), Ok(()));
            let _ = engine.turn(session, input, START, &mut Vec::new());
        });
    }

    fn is_woken_at(state: &mut State, milliseconds: u64) -> bool {
        state.handle_timeouts(after(milliseconds));
        either!(&mut state.engine, |engine| engine.drain_woken()).len() > 0
    }

    #[test]
    fn a_frame_deadline_is_met_when_timers_are_in_time() {
        let mut state = begun();
        let frame = FRAME_TIME_MAX.as_millis() as u64;
        // A delay that is normal on a busy machine.
        let is_late = |milliseconds| milliseconds % 1_000 == 400;
        for milliseconds in (0..frame).filter(|at| is_late(*at)) {
            assert!(!is_woken_at(&mut state, milliseconds));
        }
        assert!(is_woken_at(&mut state, frame));
    }

    #[test]
    fn a_process_pause_restarts_the_frame_deadline() {
        let mut state = begun();
        let frame = FRAME_TIME_MAX.as_millis() as u64;
        assert!(!is_woken_at(&mut state, 10 * frame));
        for milliseconds in (0..frame).step_by(1_000) {
            assert!(!is_woken_at(&mut state, 10 * frame + milliseconds));
        }
        assert!(is_woken_at(&mut state, 11 * frame));
    }

    #[test]
    fn a_backlog_of_timeouts_is_not_a_process_pause() {
        let mut state = begun();
        let frames: Vec<u8> = (2..60 * DUE_COUNT_PER_TURN_MAX as u64).flat_map(acquire).collect();
        turn(&mut state, &frames);
        either!(&mut state.engine, |engine| engine.drain_woken());
        let frame = FRAME_TIME_MAX.as_millis() as u64;
        for milliseconds in (1_200..frame).step_by(400) {
            assert!(!is_woken_at(&mut state, milliseconds));
        }
        assert!(state.due_at < after(1_201), "leases are still due");
        assert!(is_woken_at(&mut state, frame));
    }
}
