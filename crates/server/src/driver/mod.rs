//! The engine behind its mutex.
//!
//! This folder also has what keeps the engine going (turns, the proposing task and the disk
//! threads), and what the connections record for the status and the log.

mod calls;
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
pub(crate) mod sessions;
pub(crate) mod silence;
mod timers;
pub(crate) mod turns;
mod wakers;
pub(crate) mod warning_limit;

use crate::clock::{Clock, unix_milliseconds};
use crate::os::memory;
use crate::storage::directory::Origin;
use crate::storage::grant_file::GrantFile;
use engines::{Engines, either};
use link_faults::LinkFaults;
use most_keys::MostKeys;
use outcomes::Outcomes;
use overloads::Overloads;
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::Waker;
use std::thread::Thread;
use ticketing_engine::cluster::node::Node;
use ticketing_engine::requests::Engine;
use ticketing_lock_core::Instant;
use ticketing_raft_log::limits::SLOT_COUNT_MAX;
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

thread_local! {
    /// A reusable buffer for the wakers that `Shared::change` collects.
    static WAKERS: Cell<Vec<Waker>> = const { Cell::new(Vec::new()) };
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

    pub(crate) fn now(&self) -> Instant {
        self.clock.now()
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
