//! [`LockTable`], with its methods for applying commands, handling deadlines and managing memory.
//!
//! The table decides what happens to each request, assigns tokens and arrival numbers, and emits
//! events. Requests are kept in a [`Store`], and [`Budget`] decides when that grows and shrinks.

mod acquire;
mod budget;
mod hand_off;
mod history;
mod inspect;
mod load;
mod restore;
mod shrink;
mod snapshots;

pub use inspect::{KeyState, Lease, QueuePlace, Waiter};
pub use load::Loader;

use crate::command::{Command, Event, EventSink, GrantChange, Request, TableLimits};
use crate::snapshot::export::Export;
use crate::store::Store;
use crate::store::node::{Node, State};
use crate::time::Instant;
use budget::Budget;
use history::{Change, History};

/// Roughly how many slots one shrinking step examines. Steps are small because they delay requests.
const SLOT_COUNT_PER_STEP: usize = 2_048;

/// The complete lock state: holders, FIFO queues and local deadlines.
///
/// Memory grows with the number of requests. It is reused, so a steady load does not allocate.
/// [`LockTable::set_memory_left`] limits it, and [`LockTable::shrink_if_sparse`] gives it back.
#[derive(Debug)]
pub struct LockTable {
    limits: TableLimits,
    /// The last token issued, or the floor from [`Command::RaiseTokenFloor`] if that is higher.
    token_last: u64,
    /// The arrival number of the most recently queued request.
    arrival_last: u64,
    history: History,
    /// The time at which commands take effect. Only [`LockTable::change_clock`] can move it back.
    clock: Instant,
    store: Store,
    budget: Budget,
    export: Option<Export>,
}

/// A lease or wait whose time is up. The caller ends it by applying the matching command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub enum Due<'a> {
    /// A long hold's lease has run out. Apply [`Command::ExpireHold`].
    Hold {
        token: u64,
        key: &'a [u8],
        /// How many times the grant has been renewed. The count wraps, so the command must be
        /// applied before another 2^16 renewals.
        renewal_count: u16,
    },
    /// The lease of a grant that was never renewed has run out. Apply [`Command::Expire`].
    Lease {
        token: u64,
        /// One of the grant's keys.
        key: &'a [u8],
    },
    /// A waiter's time is up. Apply [`Command::TimeOut`].
    Wait { arrival: u64 },
}

/// The outcome of the fast path for uncontended single-key acquires and releases.
enum FastPath<D, U> {
    Done(D),
    /// The slow path must continue from this partial result. The command may still succeed.
    Unfinished(U),
}

impl LockTable {
    /// Creates an empty table. `hash_seed` must be random if keys come from untrusted clients.
    pub fn new(hash_seed: [u8; 16], limits: TableLimits) -> Self {
        Self {
            limits,
            token_last: 0,
            arrival_last: 0,
            history: History::new(),
            clock: Instant::from_nanos(0),
            store: Store::new(&hash_seed),
            budget: Budget::new(),
            export: None,
        }
    }

    /// Applies a command. The same commands produce the same state and events on every replica.
    /// Never panics: an invalid command is refused or has no effect.
    #[inline(always)]
    pub fn apply(&mut self, command: Command<'_>, now: Instant, events: &mut impl EventSink) {
        self.advance_clock(now);

        // Most commands take a free key, or release one that no request waits for.
        match command {
            Command::Acquire { owner, wait_seconds, lease_seconds, keys: &[key], since } => {
                let request = Request { owner, wait_seconds, lease_seconds, since };
                match self.take_free_key(request, key) {
                    FastPath::Done(token) => {
                        let granted = Event::Granted { owner, token, key_count: 1, lease_seconds };
                        self.emit(granted, events);
                        events.grant_changed(
                            token,
                            GrantChange::Granted(owner.session),
                            move || [key],
                        );
                    }
                    FastPath::Unfinished(admitted) => {
                        self.finish_acquire(request, &[key], admitted, events);
                    }
                }
            }
            Command::Release { owner, token, keys: &[key] } => match self.free_key(token, key) {
                FastPath::Done(held_nanoseconds) => {
                    self.emit(Event::Released { owner }, events);
                    events.held(held_nanoseconds);
                    events.grant_changed(token, GrantChange::Released, move || [key]);
                }
                FastPath::Unfinished(grant) => self.finish_release(owner, grant, &[key], events),
            },
            _ => self.apply_any(command, events),
        }
    }

    #[inline(never)]
    fn apply_any(&mut self, command: Command<'_>, events: &mut impl EventSink) {
        match command {
            Command::Acquire { owner, wait_seconds, lease_seconds, keys, since } => {
                let request = Request { owner, wait_seconds, lease_seconds, since };
                let admitted = self.admit(request, keys);
                self.finish_acquire(request, keys, admitted, events);
            }
            Command::ClearWaiters => self.clear_waiters(events),
            Command::CloseSession { session } => self.close_session(session, events),
            Command::Configure { limits } => {
                self.limits = limits;
                let detail =
                    (limits.key_count_max as u64) << 32 | limits.waiters_per_key_max as u64;
                self.history.change(Change::Configured, detail);
            }
            Command::Expire { token, key } => self.expire(token, key, None, events),
            Command::ExpireHold { token, key, renewal_count } => {
                self.expire(token, key, Some(renewal_count), events);
            }
            Command::RaiseTokenFloor { floor } => {
                if floor > self.token_last {
                    self.token_last = floor;
                    self.history.change(Change::FloorRaised, floor);
                }
            }
            Command::Reclaim { owner, token } => self.reclaim(owner, token, events),
            Command::Release { owner, token, keys } => self.release(owner, token, keys, events),
            Command::Renew { owner, token, key } => self.renew(owner, token, key, events),
            Command::TimeOut { arrival } => self.time_out(arrival, events),
            Command::Withdraw { owner, target } => self.withdraw(owner, target, events),
        }
    }

    /// Returns the last token issued, or the floor from [`Command::RaiseTokenFloor`] if higher.
    pub fn token_last(&self) -> u64 {
        self.token_last
    }

    /// Returns the current limits.
    pub fn limits(&self) -> TableLimits {
        self.limits
    }

    /// Returns a checksum of the effects of all commands so far. It is equal on replicas that have
    /// applied the same commands, and cheap enough to compare every few entries.
    pub fn history(&self) -> u64 {
        self.history.get()
    }

    fn advance_clock(&mut self, now: Instant) {
        self.clock = self.clock.max(now);
    }

    #[inline(always)]
    fn emit(&mut self, event: Event, events: &mut impl EventSink) {
        self.history.event(&event);
        events.event(event);
    }

    /// Checks the whole state and panics if it is inconsistent. This is slow for a large table, so
    /// only tests, simulation and fuzzing call it.
    pub fn check_invariants(&self) {
        self.store.check_invariants();
        for index in 0..self.store.nodes().slot_count() {
            let Node { state, number, .. } = *self.store.nodes().get(index);
            assert!(state != State::Holding || number <= self.token_last);
            assert!(
                state != State::Waiting || number <= self.arrival_last && !self.is_grantable(index)
            );
        }
    }

    #[cfg(test)]
    pub(crate) const fn store(&self) -> &Store {
        &self.store
    }
}

/// The deadlines of leases and waits.
impl LockTable {
    /// Returns when to call [`LockTable::apply_due`] or [`LockTable::poll_due`] next, or `None` if
    /// no timer is pending. The result may be too early, but never too late. If it was too early,
    /// calling either method at that time corrects it.
    pub fn next_deadline(&self) -> Option<Instant> {
        self.store.timers().next_deadline()
    }

    /// Ends at most `count_max` leases and waits whose time is up, in deadline order, and returns
    /// how many it ended. Only for a table that isn't replicated.
    pub fn apply_due(
        &mut self,
        now: Instant,
        count_max: usize,
        events: &mut impl EventSink,
    ) -> usize {
        self.advance_clock(now);
        for count in 0..count_max {
            let Some(request) = self.store.due(self.clock) else {
                return count;
            };
            if self.store.nodes().get(request).state == State::Holding {
                self.expire_grant(request, events);
            } else {
                self.expire_wait(request, events);
            }
        }
        count_max
    }

    /// Returns the next lease or wait whose time is up, without ending it, so that the caller can
    /// replicate the command first. Each is returned only once until [`LockTable::rearm_due`].
    pub fn poll_due(&mut self, now: Instant) -> Option<Due<'_>> {
        self.advance_clock(now);
        let request = self.store.poll_due(self.clock)?;
        let Node { state, number, .. } = *self.store.nodes().get(request);
        Some(if state == State::Holding {
            let key = self.store.keys().bytes(self.store.first_key(request));
            match self.store.hold(request) {
                Some(hold) => Due::Hold { token: number, key, renewal_count: hold.renewal_count() },
                None => Due::Lease { token: number, key },
            }
        } else {
            Due::Wait { arrival: number }
        })
    }

    /// Makes [`LockTable::poll_due`] return all overdue requests again, in case the commands that
    /// were proposed to end them have been lost.
    pub fn rearm_due(&mut self) {
        self.store.rearm();
    }

    /// Switches the table to a new clock. At `to` on the new clock, each lease and wait has the
    /// time left that it had at `from`, or at the table's current time if that is later. Also has
    /// the effect of [`LockTable::rearm_due`].
    pub fn change_clock(&mut self, from: Instant, to: Instant) {
        self.store.change_clock(from.max(self.clock), to);
        self.clock = to;
    }
}

/// Memory management.
impl LockTable {
    /// Sets how much more memory the table's pools may allocate. An acquire is refused if they
    /// can't grow enough within that limit.
    ///
    /// Replicas must all refuse the same requests, so a replicated table has no such limit.
    /// Instead, the leader checks the replicas' free memory before it proposes an acquire.
    #[inline]
    pub fn set_memory_left(&mut self, bytes: usize) {
        self.budget.set_memory_left(Some(bytes));
    }

    /// Tries to reserve capacity for requests with `key_count` keys in total, and returns whether
    /// they fit. Allocates at most `bytes_left`, and subtracts the allocation from it.
    ///
    /// The capacity suits any mix of grants, waiters and key sizes. It stays reserved until
    /// requests use it, the table shrinks, or [`LockTable::give_back_room`] is called.
    #[inline]
    pub fn reserve(&mut self, key_count: usize, bytes_left: &mut usize) -> bool {
        self.budget.reserve(&mut self.store, key_count, bytes_left)
    }

    /// Allocates the array that long holds need (8 bytes per `Node` record), within the limit of
    /// [`LockTable::set_memory_left`]. Returns whether the array now exists.
    pub fn reserve_long_holds(&mut self) -> bool {
        self.budget.reserve_long_holds(&mut self.store)
    }

    /// Frees the capacity that the pools have allocated in advance, keeping enough for a few
    /// requests. Unlike shrinking, this doesn't release the slots of requests that have ended.
    pub fn give_back_room(&mut self) {
        self.budget.give_back_room(&mut self.store);
    }

    /// Performs one shrinking step if needed. Shrinking starts once vacated slots have made up half
    /// of the table's memory, and at least 1 MiB, for a few seconds. That delay is skipped if the
    /// table is larger than `bytes_left`, the memory that is still available. No step is taken
    /// during a snapshot.
    ///
    /// Returns whether it took a step. If so, call it again soon. A step may move entries, which
    /// affects scans with [`LockTable::visit_keys`] and [`LockTable::visit_sessions`].
    pub fn shrink_if_sparse(&mut self, bytes_left: usize, now: Instant) -> bool {
        self.budget.review(&self.store, bytes_left, now);
        self.shrink_step(SLOT_COUNT_PER_STEP)
    }

    /// Performs one shrinking step of about `slot_count` slots, even if the table isn't sparse.
    /// Returns whether more steps follow. During a snapshot, it takes no step and returns `false`.
    pub fn shrink_by(&mut self, slot_count: usize) -> bool {
        self.budget.begin_shrinking();
        self.shrink_step(slot_count) && self.budget.is_shrinking()
    }

    /// Runs all shrinking steps at once to free unused memory. Frees nothing during a snapshot.
    pub fn shrink(&mut self) {
        while self.shrink_by(usize::MAX) {}
    }

    /// Performs one shrinking step and returns whether it did. A snapshot in progress tracks
    /// requests by slot index, so nothing may move until it is complete.
    fn shrink_step(&mut self, slot_count: usize) -> bool {
        self.export.is_none() && self.budget.shrink(&mut self.store, slot_count)
    }

    /// Returns the memory allocated for all pools and hash buckets, including unused capacity.
    pub fn size_bytes(&self) -> usize {
        self.store.size_bytes()
    }
}
