//! In-memory storage for requests, and the indexes over them.
//!
//! Each request is a [`Node`], and is in the queue of each of its keys. A grant also has a timer,
//! and is in either [`RecentGrants`] or the [`Owners`] index. A waiter has a timer and is in its
//! session's list. A second node, its *proxy*, represents it in [`Owners`] and [`Order`].
//!
//! [`Store`] keeps these structures consistent: other modules may read nodes, keys and timers, but
//! only its methods change them. The caller decides which request is granted, and with which token.

mod arrivals;
mod buckets;
mod check;
mod growth;
pub(crate) mod holds;
mod key_cells;
pub(crate) mod keys;
mod memory;
pub(crate) mod node;
mod order;
mod owners;
mod pool;
mod recent;
mod search_tree;
mod sessions;
mod timers;

use alloc::vec::Vec;
use core::time::Duration;

use crate::command::{Owner, SessionId};
use crate::limits::SET_KEY_COUNT_MAX;
use crate::time::Instant;
use holds::{Hold, Holds};
use keys::Keys;
use node::{NIL, Node, Nodes, QUEUE, State};
use order::Order;
use owners::Owners;
use recent::RecentGrants;
use sessions::Sessions;
use timers::Timers;

#[derive(Debug)]
pub(crate) struct Store {
    nodes: Nodes,
    keys: Keys,
    timers: Timers,
    owners: Owners,
    recent: RecentGrants,
    holds: Holds,
    grant_count: u32,
    order: Order,
    sessions: Sessions,
}

/// Finding and reading requests.
impl Store {
    pub(crate) fn new(hash_seed: &[u8; 16]) -> Self {
        Self {
            nodes: Nodes::new(),
            keys: Keys::new(hash_seed),
            timers: Timers::new(),
            owners: Owners::new(hash_seed),
            recent: RecentGrants::new(),
            holds: Holds::default(),
            grant_count: 0,
            order: Order::new(hash_seed),
            sessions: Sessions::new(),
        }
    }

    pub(crate) const fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    pub(crate) const fn keys(&self) -> &Keys {
        &self.keys
    }

    pub(crate) const fn timers(&self) -> &Timers {
        &self.timers
    }

    pub(crate) const fn grant_count(&self) -> usize {
        self.grant_count as usize
    }

    pub(crate) const fn hold_count(&self) -> usize {
        self.holds.count()
    }

    pub(crate) const fn waiter_count(&self) -> usize {
        self.order.arrivals().count()
    }

    /// Whether any waiter has a non-zero enqueue time (`since`).
    pub(crate) const fn has_enqueue_times(&self) -> bool {
        self.order.has_enqueue_times()
    }

    /// Returns the grant that holds a key.
    pub(crate) fn holder(&self, entry: u32) -> Option<u32> {
        self.nodes.as_grant(self.keys.first(entry))
    }

    #[inline(always)]
    pub(crate) fn find_holder(&self, token: u64, key: &[u8]) -> Option<u32> {
        if let Some(grant) = self.recent.find(&self.nodes, token)
            && let Node { key_count: 1, key: entry, .. } = *self.nodes.get(grant)
        {
            return self.keys.is(entry, key).then_some(grant);
        }
        self.find_holder_by_key(token, key)
    }

    fn find_holder_by_key(&self, token: u64, key: &[u8]) -> Option<u32> {
        let entry = self.keys.lookup(key)?;
        let holder = self.holder(entry)?;
        (self.nodes.get(holder).number == token).then_some(holder)
    }

    /// Returns the waiter with this arrival number.
    pub(crate) fn find_waiter(&self, arrival: u64) -> Option<u32> {
        self.order.arrivals().find(&self.nodes, arrival).map(|proxy| self.nodes.get(proxy).key)
    }

    /// Returns the owner's oldest waiter.
    pub(crate) fn waiter_of(&self, owner: Owner) -> Option<u32> {
        self.owners.first(&self.nodes, owner, State::Proxy).map(|proxy| self.nodes.get(proxy).key)
    }

    /// Returns the owner's oldest grant. May miss grants made since the last call to
    /// [`Self::index_all_grants`].
    pub(crate) fn grant_of(&self, owner: Owner) -> Option<u32> {
        self.owners.first(&self.nodes, owner, State::Holding)
    }

    /// Returns the owner's grant with this token. Request id 0 matches any request of the session.
    pub(crate) fn find_grant(&mut self, owner: Owner, token: u64) -> Option<u32> {
        if owner.request_id == 0 {
            let grant = self.timers.find_grant(&self.nodes, token);
            return grant.filter(|grant| self.nodes.get(*grant).owner.session == owner.session);
        }
        self.index_all_grants();
        self.owners.grant(&self.nodes, owner, token)
    }

    /// Adds all recent grants to the owner index. Must be called before looking up grants by owner,
    /// and before moving their nodes.
    pub(crate) fn index_all_grants(&mut self) {
        self.recent.drain(|grant| self.owners.add(&mut self.nodes, grant));
    }

    pub(crate) fn keys_of(&self, request: u32) -> impl Iterator<Item = &[u8]> {
        self.nodes.links(request).map(|link| self.keys.bytes(self.nodes.get(link).key))
    }

    pub(crate) fn first_key(&self, request: u32) -> u32 {
        self.nodes.get(self.nodes.first_link(request)).key
    }

    pub(crate) fn has_exactly(&self, request: u32, keys: &[&[u8]]) -> bool {
        if usize::from(self.nodes.get(request).key_count) != keys.len() {
            return false;
        }
        // The caller found `request` by looking up one of `keys`, so a single key must match.
        if keys.len() == 1 {
            return true;
        }
        let mut link = self.nodes.first_link(request);
        keys.iter().all(|key| {
            let is_equal = self.keys.bytes(self.nodes.get(link).key) == *key;
            link = self.nodes.next_link(link);
            is_equal
        })
    }

    /// Whether a waiter is first in the queue of each of its keys. A holder is always first in its
    /// queues, so this implies that all the keys are free.
    pub(crate) fn heads_all_queues(&self, waiter: u32) -> bool {
        self.nodes.links(waiter).all(|link| self.keys.first(self.nodes.get(link).key) == link)
    }

    pub(crate) fn since_of(&self, waiter: u32) -> u64 {
        self.order.since_of(&self.nodes, waiter)
    }

    /// Returns the renewal count and grant time of a long hold, or `None` for any other node.
    #[inline]
    pub(crate) fn hold(&self, request: u32) -> Option<Hold> {
        self.nodes.get(request).is_long_hold().then(|| self.holds.get(request))
    }

    /// Returns how long a grant has been held. `now` must not be before the table's clock.
    #[inline]
    pub(crate) fn held_nanoseconds(&self, grant: u32, now: Instant) -> u64 {
        match self.hold(grant) {
            Some(hold) => hold.held_nanoseconds(now),
            None => self.nodes.get(grant).lease_age_nanoseconds(now),
        }
    }

    /// Returns the long holds, sorted by token. If there are more than `count_max`, returns an
    /// arbitrary subset of that size.
    pub(crate) fn holds_by_token(&self, count_max: usize) -> Vec<u32> {
        let mut holds = Vec::with_capacity(self.holds.count().min(count_max));
        holds.extend(self.timers.holds(&self.nodes).take(count_max));
        holds.sort_unstable_by_key(|hold| self.nodes.get(*hold).number);
        holds
    }
}

/// The lifecycle of a request: joining its queues, waiting, holding, and leaving the queues.
impl Store {
    /// Adds a key that isn't in the store yet. The caller must then add a request to its queue.
    #[inline(always)]
    pub(crate) fn add_key(&mut self, hash: u32, key: &[u8]) -> u32 {
        self.keys.insert(hash, key)
    }

    /// Adds a request for one key to the end of its queue.
    #[inline(always)]
    pub(crate) fn join_queue(&mut self, request: Node) -> u32 {
        let index = self.nodes.insert(request);
        self.nodes.push_back::<QUEUE>(self.keys.grow_queue(request.key), index);
        index
    }

    /// Appends a multi-key request to the queue of each of its keys. `entries` contains each key's
    /// index in the store, or `None` if the key has yet to be added.
    #[inline(always)]
    pub(crate) fn join_queues(
        &mut self,
        set: Node,
        keys: &[&[u8]],
        hashes: &[u32],
        entries: &[Option<u32>],
    ) -> u32 {
        let index = self.nodes.insert(set);
        let mut link = NIL;
        for (at, key) in keys.iter().enumerate() {
            let entry = entries[at].unwrap_or_else(|| self.keys.insert(hashes[at], key));
            link = self.nodes.insert_link(index, link, entry);
            self.nodes.push_back::<QUEUE>(self.keys.grow_queue(entry), link);
        }
        index
    }

    /// Moves a new request to the front of its queues, if none of its keys is held and `since` is
    /// earlier than the enqueue time of every waiter there. Returns whether it was moved.
    #[inline(always)]
    pub(crate) fn go_first(&mut self, request: u32, since: u64) -> bool {
        self.order.go_first(&mut self.nodes, &mut self.keys, request, since)
    }

    #[inline(always)]
    pub(crate) fn begin_waiting(&mut self, index: u32, arrival: u64, since: u64, now: Instant) {
        self.start(index, State::Waiting, arrival, now);
        self.sessions.add_waiter(&mut self.nodes, index);
        let proxy = self.nodes.insert_proxy(index, since);
        self.owners.add(&mut self.nodes, proxy);
        self.order.add(&mut self.nodes, &mut self.keys, index, proxy, since);
    }

    pub(crate) fn stop_waiting(&mut self, waiter: u32) {
        let Node { state, number: arrival, .. } = *self.nodes.get(waiter);
        assert!(matches!(state, State::Waiting | State::Dropping));
        let proxy = self.order.proxy(&self.nodes, arrival);
        self.order.remove(&mut self.nodes, waiter, proxy);
        self.owners.remove(&mut self.nodes, proxy);
        self.nodes.remove(proxy);
        self.timers.stop(&mut self.nodes, waiter);
        self.sessions.remove_waiter(&mut self.nodes, waiter);
    }

    #[inline(always)]
    pub(crate) fn begin_holding(&mut self, index: u32, token: u64, now: Instant) {
        self.nodes.get_mut(index).set_long_hold(false);
        self.start(index, State::Holding, token, now);
        self.recent.add(token, index, |older| self.owners.add(&mut self.nodes, older));
        self.grant_count += 1;
    }

    /// Puts the request into its new state and starts its timer.
    #[inline(always)]
    fn start(&mut self, index: u32, state: State, number: u64, now: Instant) {
        let node = self.nodes.get_mut(index);
        node.state = state;
        node.number = number;
        self.timers.start(&mut self.nodes, index, now);
    }

    /// Turns a grant into a long hold, and renews its lease at `now`.
    pub(crate) fn begin_hold(&mut self, grant: u32, hold: Hold, now: Instant) {
        self.holds.add(grant, hold);
        self.timers.stop(&mut self.nodes, grant);
        self.nodes.get_mut(grant).set_long_hold(true);
        self.timers.start(&mut self.nodes, grant, now);
    }

    /// Renews the lease of a long hold, and counts the renewal.
    pub(crate) fn renew_hold(&mut self, grant: u32, now: Instant) {
        self.holds.set(grant, self.holds.get(grant).renewed());
        self.timers.stop(&mut self.nodes, grant);
        self.timers.start(&mut self.nodes, grant, now);
    }

    #[inline(always)]
    pub(crate) fn stop_holding(&mut self, grant: u32) {
        if self.nodes.get(grant).is_long_hold() {
            self.holds.remove();
        }
        self.stop_lease(grant);
    }

    /// Removes a single-key grant together with its key. The key must have no waiters, and the
    /// grant must not be a long hold.
    #[inline(always)]
    pub(crate) fn remove_with_key(&mut self, grant: u32, entry: u32) {
        self.stop_lease(grant);
        self.nodes.remove(grant);
        self.keys.remove(entry);
    }

    #[inline(always)]
    fn stop_lease(&mut self, grant: u32) {
        self.timers.stop(&mut self.nodes, grant);
        if self.recent.remove(self.nodes.get(grant).number) {
            self.owners.remove(&mut self.nodes, grant);
        }
        self.grant_count -= 1;
    }

    /// Removes a node from its key's queue and frees it. Also removes the key if its queue is now
    /// empty. Returns the queue's head if that has changed to another node, and otherwise [`NIL`].
    pub(crate) fn leave_queue(&mut self, link: u32) -> u32 {
        let entry = self.nodes.get(link).key;
        let first = self.keys.shrink_queue(entry);
        let was_first = *first == link;
        self.nodes.unlink::<QUEUE>(first, link);
        let next = *first;
        self.nodes.remove(link);
        if next == NIL {
            self.keys.remove(entry);
        }
        if was_first { next } else { NIL }
    }

    /// Removes a multi-key request from all its queues and frees it. Returns the result of
    /// [`Self::leave_queue`] for each queue, in key order.
    #[inline(always)]
    pub(crate) fn leave_queues(&mut self, set: u32) -> [u32; SET_KEY_COUNT_MAX] {
        let mut next = [NIL; SET_KEY_COUNT_MAX];
        let mut count = 0;
        let mut link = self.nodes.first_link(set);
        while link != NIL {
            let link_next = self.nodes.next_link(link);
            next[count] = self.leave_queue(link);
            count += 1;
            link = link_next;
        }
        self.nodes.remove(set);
        next
    }
}

/// Dropping waiters in bulk, without granting a lock to any of the waiters being dropped.
impl Store {
    pub(crate) fn mark_session(&mut self, session: SessionId) {
        self.sessions.mark_dropping(&mut self.nodes, session);
    }

    pub(crate) fn first_marked(&self, session: SessionId) -> Option<u32> {
        self.sessions.first_dropping(&self.nodes, session)
    }

    /// Marks all waiters to be dropped. The caller must drop them before adding another waiter.
    pub(crate) fn mark_all_waiters(&mut self) {
        for wait_seconds in 1..=u8::MAX {
            self.timers.mark_dropping(&mut self.nodes, wait_seconds);
        }
        self.order.forget_latest_since();
    }

    pub(crate) fn newest_waiter(&self, session: SessionId) -> Option<u32> {
        self.sessions.newest(&self.nodes, session)
    }

    /// Checks whether removing `waiter` would put another waiter of the same session at the head of
    /// a queue. If so, makes that successor the session's newest waiter, so that it is dropped
    /// first, and returns `true`.
    pub(crate) fn promote_own_successor(&mut self, waiter: u32) -> bool {
        let next = self.own_successor(waiter);
        next.inspect(|next| self.sessions.make_newest(&mut self.nodes, *next)).is_some()
    }

    fn own_successor(&self, waiter: u32) -> Option<u32> {
        let session = self.nodes.get(waiter).owner.session;
        let links = self.nodes.links(waiter);
        let heads = links.filter(|link| self.keys.first(self.nodes.get(*link).key) == *link);
        let mut successors = heads.map(|head| self.nodes.next::<QUEUE>(head, head));
        let own =
            successors.find(|next| *next != NIL && self.nodes.get(*next).owner.session == session);
        own.map(|link| self.nodes.request_of(link))
    }
}

/// The deadlines of leases and waits.
impl Store {
    /// Returns the request with the earliest pending deadline, if that has passed.
    #[inline(always)]
    pub(crate) fn due(&mut self, now: Instant) -> Option<u32> {
        self.timers.due(now)
    }

    /// Like [`Self::due`], but reports each expired timer only once until [`Self::rearm`].
    pub(crate) fn poll_due(&mut self, now: Instant) -> Option<u32> {
        self.timers.due(now).inspect(|request| self.timers.mark_polled(&self.nodes, *request))
    }

    pub(crate) fn rearm(&mut self) {
        self.timers.rearm(&self.nodes);
    }

    /// Converts deadlines and grant times to a new clock, where `from` on the old clock corresponds
    /// to `to`. Overdue deadlines become `to`. Also calls [`Self::rearm`].
    pub(crate) fn change_clock(&mut self, from: Instant, to: Instant) {
        for index in 0..self.nodes.slot_count() {
            if let Some(hold) = self.hold(index) {
                let moved = Hold::new(hold.renewal_count(), hold.held_nanoseconds(from), to);
                self.holds.set(index, moved);
            }
            let node = self.nodes.get_mut(index);
            if matches!(node.state, State::Holding | State::Waiting | State::Dropping) {
                node.deadline = to.after(from.until(node.deadline));
            }
        }
        self.rearm();
    }

    /// Restores the saved times of `index`, which must be the request that was added last. `left`
    /// is the rest of its lease or wait, and `held` is the age of a long hold, both in nanoseconds.
    /// Returns `false` if [`Timers::shorten_last`] rejects the deadline.
    pub(crate) fn set_times(&mut self, index: u32, left: u64, held: u64, now: Instant) -> bool {
        if let Some(hold) = self.hold(index) {
            self.holds.set(index, Hold::new(hold.renewal_count(), held, now));
        }
        self.timers.shorten_last(&mut self.nodes, index, now.after(Duration::from_nanos(left)))
    }

    /// Sorts the timers of long holds by deadline. Call this after the last [`Self::set_times`].
    pub(crate) fn sort_holds(&mut self) {
        self.timers.sort_holds(&mut self.nodes);
    }
}
