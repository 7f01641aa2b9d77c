//! The lock table: its state, and how requests enter it.

pub(crate) mod budget;
pub(crate) mod due;
pub(crate) mod hand_off;
pub(crate) mod history;
pub(crate) mod inspect;
pub(crate) mod load;
pub(crate) mod renew;
pub(crate) mod restore;
pub(crate) mod shrink;
pub(crate) mod shrinking;

use crate::command::{Command, Event, EventSink, Owner, RefusedReason, TableLimits};
use crate::limits::{
    KEY_COUNT_MAX, KEY_SIZE_BYTES_MAX, LEASE_SECONDS_MAX, NODE_COUNT_MAX, SET_KEY_COUNT_MAX,
    WAITERS_PER_KEY_MAX,
};
use crate::snapshot::export::Export;
use crate::store::arrivals::Arrivals;
use crate::store::holds::Holds;
use crate::store::keys::Keys;
use crate::store::node::{NIL, Node, Nodes, QUEUE, State};
use crate::store::owners::Owners;
use crate::store::recent::RecentGrants;
use crate::store::search_tree::SearchTrees;
use crate::store::sessions::Sessions;
use crate::store::timers::Timers;
use crate::table::history::{Change, History};
use crate::table::shrinking::Shrinking;
use crate::time::Instant;

/// The complete lock state: holders, FIFO queues and local deadlines.
///
/// Memory grows with the number of requests. It is reused, so a steady load does not allocate.
/// [`LockTable::set_memory_left`] limits it, and [`LockTable::shrink_if_sparse`] gives it back.
#[derive(Debug)]
pub struct LockTable {
    pub(crate) limits: TableLimits,
    /// The newest token, or the floor if that is higher.
    pub(crate) token_last: u64,
    /// The newest arrival number.
    pub(crate) arrival_last: u64,
    pub(crate) history: History,
    /// The latest time passed in. It never goes back.
    pub(crate) clock: Instant,
    pub(crate) holding_count: u32,
    /// The number of keys in further requests that certainly fit into the memory of all pools.
    pub(crate) room: usize,
    /// The most requests that are still to come. It is known only while the table is restored.
    pub(crate) expected_count: usize,
    /// How much more memory may be allocated. `None` if the table is replicated.
    pub(crate) memory_left: Option<usize>,
    pub(crate) shrinking: Shrinking,
    pub(crate) nodes: Nodes,
    pub(crate) keys: Keys,
    pub(crate) holds: Holds,
    pub(crate) recent: RecentGrants,
    pub(crate) waiters: Arrivals,
    /// No waiter has a later since. It only saves work, and may differ between replicas.
    pub(crate) since_max: u64,
    /// The waiters whose since is not 0.
    pub(crate) dated_count: u32,
    pub(crate) trees: SearchTrees,
    pub(crate) owners: Owners,
    pub(crate) sessions: Sessions,
    pub(crate) timers: Timers,
    pub(crate) export: Option<Export>,
}

/// A lease or a wait that has ended. The caller applies the matching command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub enum Due<'a> {
    /// Apply [`Command::ExpireHold`].
    Hold {
        token: u64,
        key: &'a [u8],
        /// How often the grant was renewed. It wraps, so the command has to be applied before
        /// 2^16 further renewals.
        renewal_count: u16,
    },
    /// Apply [`Command::Expire`].
    Lease {
        token: u64,
        /// One of the grant's keys.
        key: &'a [u8],
    },
    /// Apply [`Command::TimeOut`].
    Wait { arrival: u64 },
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
            holding_count: 0,
            room: 0,
            expected_count: usize::MAX,
            memory_left: None,
            shrinking: Shrinking::No,
            nodes: Nodes::new(),
            keys: Keys::new(&hash_seed),
            holds: Holds::default(),
            recent: RecentGrants::new(),
            waiters: Arrivals::new(),
            since_max: 0,
            dated_count: 0,
            trees: SearchTrees::new(&hash_seed),
            owners: Owners::new(&hash_seed),
            sessions: Sessions::new(),
            timers: Timers::new(),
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
                    Ok(token) => self.emit(Event::Granted { owner, token, key_count: 1 }, events),
                    Err(admitted) => self.finish_acquire(request, 1, admitted, events),
                }
            }
            Command::Release { owner, token, keys: &[key] } => match self.free_key(token, key) {
                Ok(held_nanoseconds) => {
                    self.emit(Event::Released { owner }, events);
                    events.held(held_nanoseconds);
                }
                Err(grant) => self.finish_release(owner, grant, &[key], events),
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
                self.finish_acquire(request, keys.len() as u8, admitted, events);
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

    /// Returns the number of keys that are held or waited for.
    pub fn key_count(&self) -> usize {
        self.keys.count()
    }

    /// Returns the number of grants; a set counts as one.
    pub fn grant_count(&self) -> usize {
        self.holding_count as usize
    }

    /// Returns the number of waiters; a set counts as one.
    pub fn waiter_count(&self) -> usize {
        self.waiters.count()
    }

    /// Returns the longest lease of all grants, or 0 without any.
    pub fn longest_lease(&self) -> u8 {
        self.timers.longest_lease()
    }

    /// Returns the number of nodes that grants and waiters take: one or more for each key.
    pub fn node_count(&self) -> usize {
        self.nodes.count() as usize
    }

    /// Whether an acquire would be refused or time out at once.
    pub fn refuses(&self, wait_seconds: u8, keys: &[&[u8]]) -> bool {
        let mut found_count = 0;
        for key in keys {
            if let Some(entry) = self.keys.find(self.keys.hash(key), key) {
                found_count += 1;
                if wait_seconds == 0 || self.check_queue(entry).is_err() {
                    return true;
                }
            }
        }
        let node_count = if keys.len() == 1 { 1 } else { keys.len() + 1 };
        self.check_capacity(keys.len() - found_count, node_count).is_err()
    }

    /// Returns the newest token, or the floor if that is higher.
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

    pub(crate) fn advance_clock(&mut self, now: Instant) {
        self.clock = self.clock.max(now);
    }

    #[inline(always)]
    pub(crate) fn emit(&mut self, event: Event, events: &mut impl EventSink) {
        self.history.event(&event);
        events.event(event);
    }

    /// Grants a free key and returns the token. Otherwise returns the result of admitting the
    /// request.
    fn take_free_key(
        &mut self,
        request: Request,
        key: &[u8],
    ) -> Result<u64, Result<Admitted, AdmitError>> {
        if !request.is_well_formed() || !is_well_formed(key) {
            return Err(Err(AdmitError::Refused(RefusedReason::Malformed)));
        }
        match self.admit_one(request, key) {
            Ok(Admitted { index, is_free: true }) => Ok(self.begin_holding(index)),
            admitted => Err(admitted),
        }
    }

    #[inline(never)]
    fn finish_acquire(
        &mut self,
        request: Request,
        key_count: u8,
        admitted: Result<Admitted, AdmitError>,
        events: &mut impl EventSink,
    ) {
        match admitted {
            Ok(Admitted { index, is_free }) => {
                if is_free || self.go_first(index, request.since) {
                    self.grant(index, events);
                } else {
                    self.enqueue(index, request.since, events);
                }
            }
            Err(AdmitError::Refused(reason)) => {
                self.emit(Event::Refused { owner: request.owner, reason }, events);
            }
            Err(AdmitError::Busy) => {
                self.emit(Event::TimedOut { owner: request.owner, key_count }, events);
            }
        }
    }

    /// Adds a request to the ends of the queues of its keys, or changes nothing.
    pub(crate) fn admit(
        &mut self,
        request: Request,
        keys: &[&[u8]],
    ) -> Result<Admitted, AdmitError> {
        if !request.is_well_formed() || !are_well_formed(keys) {
            Err(AdmitError::Refused(RefusedReason::Malformed))
        } else if let [key] = keys {
            self.admit_one(request, key)
        } else {
            self.admit_set(request, keys)
        }
    }

    #[inline(always)]
    fn admit_one(&mut self, request: Request, key: &[u8]) -> Result<Admitted, AdmitError> {
        let hash = self.keys.hash(key);
        if let Some(entry) = self.keys.find(hash, key) {
            return self.admit_behind(request, entry);
        }
        self.check_capacity(1, 1)?;
        self.take_room(1)?;
        let entry = self.keys.insert(hash, key);
        Ok(Admitted { index: self.join_queue(request, entry), is_free: true })
    }

    fn admit_behind(&mut self, request: Request, entry: u32) -> Result<Admitted, AdmitError> {
        if request.wait_seconds == 0 {
            return Err(AdmitError::Busy);
        }
        self.check_queue(entry)?;
        self.check_capacity(0, 1)?;
        self.take_room(1)?;
        Ok(Admitted { index: self.join_queue(request, entry), is_free: false })
    }

    #[inline(always)]
    fn join_queue(&mut self, request: Request, entry: u32) -> u32 {
        let index = self.nodes.insert(request.node(1, entry));
        self.nodes.push_back::<QUEUE>(self.keys.grow_queue(entry), index);
        index
    }

    fn admit_set(&mut self, request: Request, keys: &[&[u8]]) -> Result<Admitted, AdmitError> {
        let mut hashes = [0; SET_KEY_COUNT_MAX];
        let mut entries = [None; SET_KEY_COUNT_MAX];
        for (at, key) in keys.iter().enumerate() {
            hashes[at] = self.keys.hash(key);
            entries[at] = self.keys.find(hashes[at], key);
        }
        let entries = &entries[..keys.len()];
        let found_count = entries.iter().flatten().count();
        if found_count > 0 && request.wait_seconds == 0 {
            return Err(AdmitError::Busy);
        }
        for entry in entries.iter().flatten() {
            self.check_queue(*entry)?;
        }
        self.check_capacity(keys.len() - found_count, keys.len() + 1)?;
        self.take_room(keys.len())?;
        let index = self.nodes.insert(request.node(keys.len() as u8, NIL));
        let mut link = NIL;
        for (at, key) in keys.iter().enumerate() {
            let entry = entries[at].unwrap_or_else(|| self.keys.insert(hashes[at], key));
            link = self.nodes.insert_link(index, link, entry);
            self.nodes.push_back::<QUEUE>(self.keys.grow_queue(entry), link);
        }
        Ok(Admitted { index, is_free: found_count == 0 })
    }

    /// Checks that the key may have one more waiter.
    fn check_queue(&self, entry: u32) -> Result<(), AdmitError> {
        let waiter_count_max = self.limits.waiters_per_key_max.min(WAITERS_PER_KEY_MAX);
        let is_held = self.holder(entry).is_some();
        if self.keys.member_count(entry) - u32::from(is_held) < waiter_count_max {
            Ok(())
        } else {
            Err(AdmitError::Refused(RefusedReason::Waiters))
        }
    }

    /// Checks the limits of keys and nodes, and that a token and an arrival number are left. These
    /// numbers last for centuries unless a command raises them; at the end they stop rather than
    /// wrap.
    fn check_capacity(&self, key_count: usize, node_count: usize) -> Result<(), AdmitError> {
        let key_count_max = self.limits.key_count_max.min(KEY_COUNT_MAX);
        let keys_fit = self.keys.count() + key_count <= key_count_max as usize;
        let used_count = self.nodes.count() as usize - self.waiters.count();
        let nodes_fit = used_count + node_count <= NODE_COUNT_MAX as usize;
        let has_numbers = self.token_last < u64::MAX && self.arrival_last < u64::MAX;
        if (keys_fit || key_count == 0) && nodes_fit && has_numbers {
            Ok(())
        } else {
            Err(AdmitError::Refused(RefusedReason::Capacity))
        }
    }

    /// Returns the grant that holds a key.
    pub(crate) fn holder(&self, entry: u32) -> Option<u32> {
        let request = self.nodes.request_of(self.keys.first(entry));
        (self.nodes.get(request).state == State::Holding).then_some(request)
    }

    /// Grants a request that is in the queues of its keys.
    pub(crate) fn grant(&mut self, index: u32, events: &mut impl EventSink) {
        let token = self.begin_holding(index);
        let Node { owner, key_count, .. } = *self.nodes.get(index);
        self.emit(Event::Granted { owner, token, key_count }, events);
    }

    /// Returns the token.
    #[inline(always)]
    fn begin_holding(&mut self, index: u32) -> u64 {
        assert!(self.token_last < u64::MAX);
        self.token_last += 1;
        let token = self.token_last;
        self.nodes.get_mut(index).set_long_hold(false);
        self.start(index, State::Holding, token);
        self.recent.add(token, index, |older| self.owners.add(&mut self.nodes, older));
        self.holding_count += 1;
        token
    }

    /// Must be called before grants are sought by their owners, or moved.
    pub(crate) fn index_all_grants(&mut self) {
        self.recent.drain(|grant| self.owners.add(&mut self.nodes, grant));
    }

    pub(crate) fn enqueue(&mut self, index: u32, since: u64, events: &mut impl EventSink) {
        assert!(self.arrival_last < u64::MAX);
        self.arrival_last += 1;
        let arrival = self.arrival_last;
        let owner = self.start(index, State::Waiting, arrival).owner;
        self.sessions.add_waiter(&mut self.nodes, index);
        let proxy = self.nodes.insert_proxy(index, since);
        self.owners.add(&mut self.nodes, proxy);
        self.waiters.insert(&mut self.nodes, proxy);
        self.take_place(index, since);
        self.history.queued(owner, arrival, since);
        events.event(Event::Queued { owner, arrival });
    }

    /// Puts the request into its new state and starts its timer.
    #[inline(always)]
    pub(crate) fn start(&mut self, index: u32, state: State, number: u64) -> &Node {
        let node = self.nodes.get_mut(index);
        node.state = state;
        node.number = number;
        self.timers.start(&mut self.nodes, index, self.clock);
        self.nodes.get(index)
    }
}

/// An acquire without its keys.
#[derive(Clone, Copy)]
pub(crate) struct Request {
    pub(crate) owner: Owner,
    pub(crate) wait_seconds: u8,
    pub(crate) lease_seconds: u8,
    pub(crate) since: u64,
}

impl Request {
    const fn is_well_formed(&self) -> bool {
        self.lease_seconds >= 1 && self.lease_seconds <= LEASE_SECONDS_MAX
    }

    const fn node(self, key_count: u8, key: u32) -> Node {
        Node::request(self.owner, self.wait_seconds, self.lease_seconds, key_count, key)
    }
}

/// A request that is in its queues, and whether all of its keys were free.
pub(crate) struct Admitted {
    pub(crate) index: u32,
    pub(crate) is_free: bool,
}

/// Why a request was not added to its queues.
pub(crate) enum AdmitError {
    Refused(RefusedReason),
    Busy,
}

/// Whether the keys are one key or a set in strictly ascending order, each of a valid size.
pub(crate) fn are_well_formed(keys: &[&[u8]]) -> bool {
    (1..=SET_KEY_COUNT_MAX).contains(&keys.len())
        && keys.iter().all(|key| is_well_formed(key))
        && keys.is_sorted_by(|left, right| left < right)
}

pub(crate) fn is_well_formed(key: &[u8]) -> bool {
    (1..=KEY_SIZE_BYTES_MAX).contains(&key.len())
}
