//! How grants and waits end, and how keys go to the next waiter.

use crate::command::{Event, EventSink, Owner, RefusedReason, SessionId};
use crate::limits::SET_KEY_COUNT_MAX;
use crate::store::holds::Hold;
use crate::store::node::{NIL, Node, QUEUE, State};
use crate::table::history::Change;
use crate::table::{LockTable, are_well_formed};
use crate::time::Instant;

impl LockTable {
    pub(crate) fn release(
        &mut self,
        owner: Owner,
        token: u64,
        keys: &[&[u8]],
        events: &mut impl EventSink,
    ) {
        let grant = keys.iter().find_map(|key| self.find_holder(token, key));
        self.finish_release(owner, grant, keys, events);
    }

    /// Ends a plain grant of this key alone, if no request waits for it, and returns how long it
    /// was held. Otherwise changes nothing, and returns the grant that holds the key with this
    /// token.
    pub(crate) fn free_key(&mut self, token: u64, key: &[u8]) -> Result<u64, Option<u32>> {
        let grant = self.find_holder(token, key).ok_or(None)?;
        let node = self.nodes.get(grant);
        let entry = node.key;
        let is_simple = node.key_count == 1 && !node.is_long_hold() && self.export.is_none();
        if !is_simple || self.keys.member_count(entry) > 1 {
            return Err(Some(grant));
        }
        let held_nanoseconds = node.lease_age_nanoseconds(self.clock);
        self.stop_holding(grant);
        self.nodes.remove(grant);
        self.keys.remove(entry);
        Ok(held_nanoseconds)
    }

    /// `grant` holds one of the keys with the release's token.
    #[inline(never)]
    pub(crate) fn finish_release(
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
            Some(grant) if !self.has_exactly(grant, keys) => {
                self.emit(Event::GroupMismatch { owner }, events);
            }
            Some(grant) => {
                self.emit(Event::Released { owner }, events);
                self.end_grant(grant, events);
            }
        }
    }

    /// `renewal_count` is what the timer has seen. A renewal since then has confirmed a new lease.
    pub(crate) fn expire(
        &mut self,
        token: u64,
        key: &[u8],
        renewal_count: Option<u16>,
        events: &mut impl EventSink,
    ) {
        if let Some(grant) = self.find_holder(token, key)
            && self.hold(grant).map(Hold::renewal_count) == renewal_count
        {
            self.expire_grant(grant, events);
        }
    }

    pub(crate) fn expire_grant(&mut self, grant: u32, events: &mut impl EventSink) {
        let token = self.nodes.get(grant).number;
        self.emit(Event::Expired { token }, events);
        self.end_grant(grant, events);
    }

    pub(crate) fn reclaim(&mut self, owner: Owner, token: u64, events: &mut impl EventSink) {
        let found = if owner.request_id == 0 {
            let grant = self.timers.find_grant(&self.nodes, token);
            grant.filter(|grant| self.nodes.get(*grant).owner.session == owner.session)
        } else {
            self.index_all_grants();
            self.owners.grant(&self.nodes, owner, token)
        };
        if let Some(grant) = found {
            self.history.change(Change::Reclaimed, token);
            events.reclaimed();
            self.end_grant(grant, events);
        }
    }

    /// Ends every wait and grant of the target. There is more than one only if a client has used an
    /// id again.
    pub(crate) fn withdraw(&mut self, owner: Owner, target: Owner, events: &mut impl EventSink) {
        while let Some(proxy) = self.owners.first(&self.nodes, target, State::Proxy) {
            self.time_out_waiter(self.nodes.get(proxy).key, events);
        }
        // Only now, because the end of one wait may grant another. After that none is left.
        self.index_all_grants();
        while let Some(grant) = self.owners.first(&self.nodes, target, State::Holding) {
            self.history.change(Change::Withdrawn, self.nodes.get(grant).number);
            self.end_grant(grant, events);
        }
        self.emit(Event::Withdrawn { owner }, events);
    }

    pub(crate) fn time_out(&mut self, arrival: u64, events: &mut impl EventSink) {
        if let Some(proxy) = self.find_proxy(arrival) {
            self.time_out_waiter(self.nodes.get(proxy).key, events);
        }
    }

    pub(crate) fn find_proxy(&self, arrival: u64) -> Option<u32> {
        self.waiters.find(&self.nodes, arrival)
    }

    pub(crate) fn time_out_waiter(&mut self, waiter: u32, events: &mut impl EventSink) {
        let Node { owner, key_count, .. } = *self.nodes.get(waiter);
        self.emit(Event::TimedOut { owner, key_count }, events);
        self.end_waiter(waiter, events);
    }

    /// Marks all of the session's waiters first, so that removing one cannot grant another.
    pub(crate) fn close_session(&mut self, session: SessionId, events: &mut impl EventSink) {
        self.sessions.mark_dropping(&mut self.nodes, session);
        while let Some(waiter) = self.sessions.first_dropping(&self.nodes, session) {
            self.drop_waiter(waiter, events);
        }
    }

    /// Drops at most `count_max` of the session's waiters, and returns whether there may be more.
    /// For a table that is not replicated. It grants nothing to the session: the newest go first,
    /// and one that holds back another of the session goes after that.
    pub fn drop_newest_waiters(
        &mut self,
        session: SessionId,
        count_max: usize,
        now: Instant,
        events: &mut impl EventSink,
    ) -> bool {
        self.advance_clock(now);
        for _ in 0..count_max {
            let Some(waiter) = self.sessions.newest(&self.nodes, session) else { return false };
            // This happens at most once to each waiter, because the order of queues has no cycle.
            match self.own_successor(waiter) {
                Some(next) => self.sessions.make_newest(&mut self.nodes, next),
                None => self.drop_waiter(waiter, events),
            }
        }
        true
    }

    /// Returns a waiter of the same session that would head a queue without this one.
    fn own_successor(&self, waiter: u32) -> Option<u32> {
        let session = self.nodes.get(waiter).owner.session;
        let mut link = self.nodes.first_link(waiter);
        while link != NIL {
            if self.keys.first(self.nodes.get(link).key) == link {
                let next = self.nodes.next::<QUEUE>(link, link);
                if next != NIL && self.nodes.get(next).owner.session == session {
                    return Some(self.nodes.request_of(next));
                }
            }
            link = self.nodes.next_link(link);
        }
        None
    }

    /// Drops all waiters in an order that the timers already keep.
    pub(crate) fn clear_waiters(&mut self, events: &mut impl EventSink) {
        for wait_seconds in 1..=u8::MAX {
            self.timers.mark_dropping(&mut self.nodes, wait_seconds);
        }
        for wait_seconds in 1..=u8::MAX {
            loop {
                let waiter = self.timers.first_waiting(wait_seconds);
                if waiter == NIL {
                    break;
                }
                self.drop_waiter(waiter, events);
            }
        }
        // The next waiters may take their since from a clock that is behind.
        self.since_max = 0;
    }

    fn drop_waiter(&mut self, waiter: u32, events: &mut impl EventSink) {
        let owner = self.nodes.get(waiter).owner;
        self.emit(Event::WaiterDropped { owner }, events);
        self.end_waiter(waiter, events);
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
        let entry = self.keys.find(self.keys.hash(key), key)?;
        let holder = self.holder(entry)?;
        (self.nodes.get(holder).number == token).then_some(holder)
    }

    fn has_exactly(&self, request: u32, keys: &[&[u8]]) -> bool {
        if usize::from(self.nodes.get(request).key_count) != keys.len() {
            return false;
        }
        // A grant of one key was found by that key.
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

    fn end_grant(&mut self, grant: u32, events: &mut impl EventSink) {
        self.export_before_change(grant);
        let node = self.nodes.get(grant);
        assert!(node.state == State::Holding);
        events.held(self.held_nanoseconds(grant, self.clock));
        if node.is_long_hold() {
            self.holds.remove();
        }
        self.stop_holding(grant);
        self.leave_queues(grant, events);
    }

    #[inline(always)]
    fn stop_holding(&mut self, grant: u32) {
        self.timers.stop(&mut self.nodes, grant);
        if self.recent.remove(self.nodes.get(grant).number) {
            self.owners.remove(&mut self.nodes, grant);
        }
        self.holding_count -= 1;
    }

    fn end_waiter(&mut self, waiter: u32, events: &mut impl EventSink) {
        self.export_before_change(waiter);
        self.stop_waiting(waiter);
        self.leave_queues(waiter, events);
    }

    fn stop_waiting(&mut self, waiter: u32) {
        let Node { state, number: arrival, .. } = *self.nodes.get(waiter);
        assert!(matches!(state, State::Waiting | State::Dropping));
        let proxy = self.find_proxy(arrival).expect("every waiter has one");
        self.give_up_place(waiter, proxy);
        self.waiters.remove(&mut self.nodes, proxy);
        self.owners.remove(&mut self.nodes, proxy);
        self.nodes.remove(proxy);
        self.timers.stop(&mut self.nodes, waiter);
        self.sessions.remove_waiter(&mut self.nodes, waiter);
    }

    /// Removes a request from all its queues, frees it, and then grants the requests that have
    /// become grantable, in key order. Only queues that it headed get a new head.
    fn leave_queues(&mut self, request: u32, events: &mut impl EventSink) {
        if self.nodes.get(request).key_count == 1 {
            let next = self.leave_queue(request);
            if next != NIL {
                self.try_grant(next, events);
            }
            return;
        }
        let mut next = [NIL; SET_KEY_COUNT_MAX];
        let mut count = 0;
        let mut link = self.nodes.first_link(request);
        while link != NIL {
            let link_next = self.nodes.next_link(link);
            next[count] = self.leave_queue(link);
            count += 1;
            link = link_next;
        }
        self.nodes.remove(request);
        for link in &next[..count] {
            if *link != NIL {
                self.try_grant(*link, events);
            }
        }
    }

    /// Removes a member from its queue and frees its node. Returns the queue's new head if the
    /// member was the old one, otherwise [`NIL`].
    fn leave_queue(&mut self, link: u32) -> u32 {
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

    /// Grants the request of `link`, a new head, if it heads all its queues.
    fn try_grant(&mut self, link: u32, events: &mut impl EventSink) {
        let request = self.nodes.request_of(link);
        if self.nodes.get(request).state == State::Waiting && self.is_grantable(request) {
            self.export_before_change(request);
            events.waited(self.nodes.get(request).waited_nanoseconds(self.clock));
            self.stop_waiting(request);
            self.grant(request, events);
        }
    }

    /// Whether a waiter heads all its queues. A holder heads the queues of its keys, so all keys
    /// are then free. When the tokens are used up, no waiter can be granted.
    pub(crate) fn is_grantable(&self, waiter: u32) -> bool {
        let mut link = self.nodes.first_link(waiter);
        while link != NIL {
            if self.keys.first(self.nodes.get(link).key) != link {
                return false;
            }
            link = self.nodes.next_link(link);
        }
        self.token_last < u64::MAX
    }
}
