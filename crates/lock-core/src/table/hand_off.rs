//! How grants are renewed, how grants and waits end, and how keys go to the next waiter.

use core::time::Duration;

use super::acquire::are_well_formed;
use super::history::Change;
use super::{FastPath, LockTable};
use crate::command::{
    Event, EventSink, ExpiredGrant, GrantChange, Owner, RefusedReason, SessionId,
};
use crate::store::holds::Hold;
use crate::store::node::{NIL, Node, State};
use crate::time::Instant;

impl LockTable {
    pub(super) fn release(
        &mut self,
        owner: Owner,
        token: u64,
        keys: &[&[u8]],
        events: &mut impl EventSink,
    ) {
        let grant = keys.iter().find_map(|key| self.store.find_holder(token, key));
        self.finish_release(owner, grant, keys, events);
    }

    /// The fast path of a release: ends a single-key grant that has no waiters and was never
    /// renewed, and returns how many nanoseconds it was held. In other cases, or during a snapshot,
    /// changes nothing and returns the matching grant, if any, for [`Self::finish_release`].
    pub(super) fn free_key(&mut self, token: u64, key: &[u8]) -> FastPath<u64, Option<u32>> {
        let Some(grant) = self.store.find_holder(token, key) else {
            return FastPath::Unfinished(None);
        };
        let node = self.store.nodes().get(grant);
        let entry = node.key;
        let is_simple = node.key_count == 1 && !node.is_long_hold() && self.export.is_none();
        if !is_simple || self.store.keys().member_count(entry) > 1 {
            return FastPath::Unfinished(Some(grant));
        }
        let held_nanoseconds = node.lease_age_nanoseconds(self.clock);
        self.store.remove_with_key(grant, entry);
        FastPath::Done(held_nanoseconds)
    }

    /// The slow path of a release. `grant` is the grant that has the release's token and holds one
    /// of `keys`, if there is one.
    #[inline(never)]
    pub(super) fn finish_release(
        &mut self,
        owner: Owner,
        grant: Option<u32>,
        keys: &[&[u8]],
        events: &mut impl EventSink,
    ) {
        if !are_well_formed(keys) {
            self.emit(Event::Refused { owner, reason: RefusedReason::Malformed }, events);
            return;
        }

        match grant {
            None => self.emit(Event::NotHeld { owner }, events),
            Some(grant) if !self.store.has_exactly(grant, keys) => {
                self.emit(Event::GroupMismatch { owner }, events);
            }
            Some(grant) => {
                self.emit(Event::Released { owner }, events);
                self.end_grant(grant, GrantChange::Released, events);
            }
        }
    }

    /// Renews a grant's lease. The first renewal turns the grant into a long hold.
    pub(super) fn renew(
        &mut self,
        owner: Owner,
        token: u64,
        key: &[u8],
        events: &mut impl EventSink,
    ) {
        let Some(grant) = self.store.find_holder(token, key) else {
            return self.emit(Event::NotRenewed { owner }, events);
        };

        if let Some(export) = &mut self.export {
            export.before_renewal(&self.store, grant);
        }

        if self.store.nodes().get(grant).is_long_hold() {
            self.store.renew_hold(grant, self.clock);
        } else {
            // The result is ignored: a replica must not refuse a command, and a server without
            // replication has already reserved the memory.
            self.reserve_long_holds();
            let hold = Hold::new(1, self.store.held_nanoseconds(grant, self.clock), self.clock);
            self.store.begin_hold(grant, hold, self.clock);
        }

        self.emit(Event::Renewed { owner, token }, events);
    }

    /// Expires the grant, unless it was renewed after its timer fired. `renewal_count` is the count
    /// at that moment, or `None` if it had never been renewed.
    pub(super) fn expire(
        &mut self,
        token: u64,
        key: &[u8],
        renewal_count: Option<u16>,
        events: &mut impl EventSink,
    ) {
        if let Some(grant) = self.store.find_holder(token, key)
            && self.store.hold(grant).map(Hold::renewal_count) == renewal_count
        {
            self.expire_grant(grant, events);
        }
    }

    pub(super) fn expire_grant(&mut self, grant: u32, events: &mut impl EventSink) {
        let node @ Node { owner, number: token, key_count, .. } = *self.store.nodes().get(grant);
        let entry = self.store.first_key(grant);
        let expired = ExpiredGrant {
            owner,
            token,
            key_count,
            held: Duration::from_nanos(self.store.held_nanoseconds(grant, self.clock)),
            is_long_hold: node.is_long_hold(),
            waiter_count: self.store.keys().member_count(entry) - 1,
        };
        events.expired(self.store.keys().bytes(entry), expired);
        self.emit(Event::Expired { token }, events);
        self.end_grant(grant, GrantChange::Expired, events);
    }

    pub(super) fn reclaim(&mut self, owner: Owner, token: u64, events: &mut impl EventSink) {
        if let Some(grant) = self.store.find_grant(owner, token) {
            self.history.change(Change::Reclaimed, token);
            events.reclaimed();
            self.end_grant(grant, GrantChange::Revoked, events);
        }
    }

    /// Ends every wait and grant of `target`. There can be several if the client reused the id.
    pub(super) fn withdraw(&mut self, owner: Owner, target: Owner, events: &mut impl EventSink) {
        while let Some(waiter) = self.store.waiter_of(target) {
            self.time_out_waiter(waiter, events);
        }
        // End the grants last, because removing one of the target's waiters may grant another. With
        // no waiters left, the target can't get any new grants.
        self.store.index_all_grants();
        while let Some(grant) = self.store.grant_of(target) {
            self.history.change(Change::Withdrawn, self.store.nodes().get(grant).number);
            self.end_grant(grant, GrantChange::Withdrawn, events);
        }
        self.emit(Event::Withdrawn { owner }, events);
    }

    pub(super) fn time_out(&mut self, arrival: u64, events: &mut impl EventSink) {
        if let Some(waiter) = self.store.find_waiter(arrival) {
            self.expire_wait(waiter, events);
        }
    }

    /// Times out a waiter, and reports the key that blocked it to [`EventSink::contended`]. If
    /// several keys blocked it, reports the one with the longest queue.
    pub(super) fn expire_wait(&mut self, waiter: u32, events: &mut impl EventSink) {
        let nodes = self.store.nodes();
        let keys = self.store.keys();
        let behind = nodes.links(waiter).filter(|link| keys.first(nodes.get(*link).key) != *link);
        let entries = behind.map(|link| nodes.get(link).key);
        if let Some(entry) = entries.max_by_key(|entry| keys.member_count(*entry)) {
            self.report_contention(entry, Some(nodes.get(waiter).wait_seconds), events);
        }
        self.time_out_waiter(waiter, events);
    }

    fn time_out_waiter(&mut self, waiter: u32, events: &mut impl EventSink) {
        let Node { owner, key_count, .. } = *self.store.nodes().get(waiter);
        self.emit(Event::TimedOut { owner, key_count }, events);
        self.end_waiter(waiter, events);
    }

    /// Drops the session's waiters. All are marked first, so that removing one can't grant another.
    pub(super) fn close_session(&mut self, session: SessionId, events: &mut impl EventSink) {
        self.store.mark_session(session);
        while let Some(waiter) = self.store.first_marked(session) {
            self.drop_waiter(waiter, events);
        }
    }

    /// Drops at most `count_max` of the session's waiters, and returns whether there may be more.
    /// Only for a table that isn't replicated.
    ///
    /// This never grants a lock to the session. Waiters are dropped newest first, with one
    /// exception: if dropping a waiter would put another of the session's waiters at the head of a
    /// queue, that other waiter is dropped first.
    pub fn drop_newest_waiters(
        &mut self,
        session: SessionId,
        count_max: usize,
        now: Instant,
        events: &mut impl EventSink,
    ) -> bool {
        self.advance_clock(now);
        for _ in 0..count_max {
            let Some(waiter) = self.store.newest_waiter(session) else { return false };
            // Dropping this waiter could pass a key to another waiter of the same session. If so,
            // promote that one to be dropped first. No waiter is promoted twice, because waiters
            // can't block each other in a cycle.
            if !self.store.promote_own_successor(waiter) {
                self.drop_waiter(waiter, events);
            }
        }
        true
    }

    /// Drops all waiters, in the order of the timer lists: by wait length, then by arrival.
    pub(super) fn clear_waiters(&mut self, events: &mut impl EventSink) {
        self.store.mark_all_waiters();
        for wait_seconds in 1..=u8::MAX {
            loop {
                let waiter = self.store.timers().first_waiting(wait_seconds);
                if waiter == NIL {
                    break;
                }
                self.drop_waiter(waiter, events);
            }
        }
    }

    fn drop_waiter(&mut self, waiter: u32, events: &mut impl EventSink) {
        let owner = self.store.nodes().get(waiter).owner;
        self.emit(Event::WaiterDropped { owner }, events);
        self.end_waiter(waiter, events);
    }

    fn end_grant(&mut self, grant: u32, how: GrantChange, events: &mut impl EventSink) {
        self.export_before_change(grant);
        let Node { state, number: token, .. } = *self.store.nodes().get(grant);
        assert!(state == State::Holding);
        self.report_change(grant, token, how, events);
        events.held(self.store.held_nanoseconds(grant, self.clock));
        self.store.stop_holding(grant);
        self.leave_queues(grant, events);
    }

    fn end_waiter(&mut self, waiter: u32, events: &mut impl EventSink) {
        self.export_before_change(waiter);
        self.store.stop_waiting(waiter);
        self.leave_queues(waiter, events);
    }

    /// Removes a request from all its queues and frees it. Then tries to grant the new head of each
    /// queue in which the request was first, in key order.
    fn leave_queues(&mut self, request: u32, events: &mut impl EventSink) {
        let key_count = usize::from(self.store.nodes().get(request).key_count);
        if key_count == 1 {
            let next = self.store.leave_queue(request);
            if next != NIL {
                self.try_grant(next, events);
            }
            return;
        }
        for link in &self.store.leave_queues(request)[..key_count] {
            if *link != NIL {
                self.try_grant(*link, events);
            }
        }
    }

    /// Called when `link` has become the head of a queue. Grants its request if that is
    /// [grantable](Self::is_grantable) and isn't about to be dropped.
    fn try_grant(&mut self, link: u32, events: &mut impl EventSink) {
        let request = self.store.nodes().request_of(link);
        if self.store.nodes().get(request).state == State::Waiting && self.is_grantable(request) {
            self.export_before_change(request);
            events.waited(self.store.nodes().get(request).waited_nanoseconds(self.clock));
            self.store.stop_waiting(request);
            self.grant(request, events);
        }
    }

    /// Whether a waiter is first in all its queues, and there is still a token left to give it.
    pub(super) fn is_grantable(&self, waiter: u32) -> bool {
        self.store.heads_all_queues(waiter) && self.token_last < u64::MAX
    }

    #[inline]
    fn export_before_change(&mut self, index: u32) {
        if let Some(export) = &mut self.export {
            export.before_change(&self.store, index);
        }
    }
}
