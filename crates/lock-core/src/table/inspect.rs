//! Who holds each key and who waits, for operators.
//!
//! A table may have millions of keys, and one key millions of waiters. So a reader takes a bounded
//! number of steps at a time, and the table may change between two calls.

use core::time::Duration;

use crate::command::{Owner, SessionId};
use crate::limits::LEASE_SECONDS_MAX;
use crate::store::node::{NIL, Node, QUEUE, State, TIMER};
use crate::table::LockTable;
use crate::time::Instant;

/// Looking at a key takes this many times as long as passing over another one.
const STEPS_PER_KEY: u32 = 16;
/// The oldest grants are sought among at most this many long holds, which have no order of age.
const SORTED_HOLD_COUNT_MAX: usize = 1_024;

/// A key that is held or waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyState<'a> {
    /// The key.
    pub key: &'a [u8],
    /// `None` while the first waiter also needs another key, which is not free.
    pub holder: Option<Holder>,
    /// Number of requests in the queue.
    pub waiter_count: u32,
}

/// The grant that holds a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The request that was granted.
    pub owner: Owner,
    /// The fencing token.
    pub token: u64,
    /// Number of keys that the grant holds.
    pub key_count: u8,
    /// Time since the grant. A replica that has copied the state counts from then on.
    pub held: Duration,
    /// Time until the lease ends.
    pub lease_left: Duration,
    /// Whether its lease was renewed.
    pub is_long_hold: bool,
}

/// A request that waits for a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Waiter {
    /// The request.
    pub owner: Owner,
    /// Number of keys that it waits for.
    pub key_count: u8,
    /// Time since it began to wait.
    pub waited: Duration,
    /// Time until it gives up.
    pub wait_left: Duration,
}

/// How far a queue has been read.
#[derive(Clone, Copy, Debug, Default)]
pub struct QueuePlace {
    /// The last member that was read, and the number of its request.
    member: u32,
    number: u64,
    /// Since and arrival number of the last waiter that was visited.
    visited: (u64, u64),
}

impl LockTable {
    /// Returns the state of a key, or `None` if it is free.
    pub fn key_state(&self, key: &[u8], now: Instant) -> Option<KeyState<'_>> {
        let entry = self.keys.find(self.keys.hash(key), key)?;
        Some(self.state_of(entry, now))
    }

    /// Visits the session of each grant and waiter among `count` places, some of them repeatedly.
    /// Begins at `place`, which is 0 at first, and returns the place for the next call, or `None`
    /// at the end. A request keeps its place until it ends or the table shrinks.
    pub fn visit_sessions(
        &self,
        place: u32,
        count: u32,
        mut visit: impl FnMut(SessionId),
    ) -> Option<u32> {
        let end = place.saturating_add(count).min(self.nodes.slot_count());
        let nodes = (place..end).map(|index| self.nodes.get(index));
        nodes.filter(|node| node.state != State::Free).for_each(|node| visit(node.owner.session));
        (end < self.nodes.slot_count()).then_some(end)
    }

    /// Returns the first key of each grant, oldest first. The time for one does not depend on the
    /// number of grants. Of more than 1,024 long holds, some are left out.
    pub fn oldest_grants(&self, now: Instant) -> impl Iterator<Item = KeyState<'_>> {
        // The grants of each length of lease are in order already.
        let mut heads: [u32; LEASE_SECONDS_MAX as usize + 1] =
            core::array::from_fn(|lease| self.timers.first_holding(lease as u8));
        let plain = core::iter::from_fn(move || {
            let grants = heads.iter_mut().filter(|grant| **grant != NIL);
            let head = grants.min_by_key(|grant| self.nodes.get(**grant).number)?;
            let first = self.timers.first_holding(self.nodes.get(*head).lease_seconds);
            Some(core::mem::replace(head, self.nodes.next::<TIMER>(first, *head)))
        });
        let mut plain = plain.peekable();
        let mut holds = self.holds_by_token(SORTED_HOLD_COUNT_MAX).into_iter().peekable();
        core::iter::from_fn(move || {
            let token_of = |grant: &u32| self.nodes.get(*grant).number;
            let next = plain.peek().map(token_of);
            let older = holds.next_if(|hold| next.is_none_or(|next| token_of(hold) < next));
            Some(self.state_of(self.first_key(older.or_else(|| plain.next())?), now))
        })
    }

    /// Visits up to `count_max` keys that begin with `prefix`, in no particular order, and passes
    /// over 16 times as many others. Begins at `place`, which is 0 at first, and returns the place
    /// for the next call, or `None` at the end. A key that is in use all the time is visited
    /// exactly once, unless the table shrinks between the calls.
    pub fn visit_keys(
        &self,
        prefix: &[u8],
        place: u32,
        count_max: u32,
        now: Instant,
        visit: impl FnMut(KeyState<'_>),
    ) -> Option<u32> {
        let has_prefix = |entry| self.keys.bytes(entry).starts_with(prefix);
        self.visit_chosen(has_prefix, place, count_max, now, visit)
    }

    /// Like [`LockTable::visit_keys`], for the keys at which one request waits behind another.
    pub fn visit_lines(
        &self,
        place: u32,
        count_max: u32,
        now: Instant,
        visit: impl FnMut(KeyState<'_>),
    ) -> Option<u32> {
        if self.waiter_count() == 0 {
            return None;
        }
        self.visit_chosen(|entry| self.keys.member_count(entry) > 1, place, count_max, now, visit)
    }

    fn visit_chosen(
        &self,
        is_chosen: impl Fn(u32) -> bool,
        place: u32,
        count_max: u32,
        now: Instant,
        mut visit: impl FnMut(KeyState<'_>),
    ) -> Option<u32> {
        let mut steps_left = count_max.saturating_mul(STEPS_PER_KEY);
        for entry in self.keys.places(place) {
            if steps_left == 0 {
                return Some(entry);
            }
            if self.keys.is_used(entry) && is_chosen(entry) {
                visit(self.state_of(entry, now));
                steps_left = steps_left.saturating_sub(STEPS_PER_KEY);
            } else {
                steps_left -= 1;
            }
        }
        None
    }

    /// Visits the waiters of a key in order. Looks at `count_max` members of the queue, and returns
    /// the place for the next call, or `None` at the end. A request that waits all the time is
    /// visited exactly once.
    pub fn visit_waiters(
        &self,
        key: &[u8],
        mut place: QueuePlace,
        count_max: u32,
        now: Instant,
        mut visit: impl FnMut(Waiter),
    ) -> Option<QueuePlace> {
        let entry = self.keys.find(self.keys.hash(key), key)?;
        let first = self.keys.first(entry);
        // If the last member has left, its place is found again from the start of the queue.
        let mut member =
            if self.is_at(place) { self.nodes.next::<QUEUE>(first, place.member) } else { first };
        for _ in 0..count_max {
            if member == NIL {
                return None;
            }
            let index = self.nodes.request_of(member);
            let request = self.nodes.get(index);
            if request.state == State::Waiting {
                let rank = (self.since_of(index), request.number);
                if rank > place.visited {
                    place.visited = rank;
                    visit(waiter(request, now.max(self.clock)));
                }
            }
            (place.member, place.number) = (member, request.number);
            member = self.nodes.next::<QUEUE>(first, member);
        }
        (member != NIL).then_some(place)
    }

    /// Whether the last member that was read is still in its queue. Its node may belong to another
    /// request by now, or to another table.
    fn is_at(&self, QueuePlace { member, number, .. }: QueuePlace) -> bool {
        member < self.nodes.slot_count() && {
            let request = self.nodes.get(self.nodes.request_of(member));
            matches!(request.state, State::Holding | State::Waiting) && request.number == number
        }
    }

    fn state_of(&self, entry: u32, now: Instant) -> KeyState<'_> {
        let holder = self.holder(entry);
        KeyState {
            key: self.keys.bytes(entry),
            waiter_count: self.keys.member_count(entry) - u32::from(holder.is_some()),
            holder: holder.map(|grant| self.holder_of(grant, now.max(self.clock))),
        }
    }

    fn holder_of(&self, grant: u32, now: Instant) -> Holder {
        let node @ Node { owner, number: token, key_count, deadline, .. } = *self.nodes.get(grant);
        let held = Duration::from_nanos(self.held_nanoseconds(grant, now));
        let is_long_hold = node.is_long_hold();
        Holder { owner, token, key_count, held, lease_left: now.until(deadline), is_long_hold }
    }
}

fn waiter(request: &Node, now: Instant) -> Waiter {
    let Node { owner, key_count, deadline, .. } = *request;
    let waited = Duration::from_nanos(request.waited_nanoseconds(now));
    Waiter { owner, key_count, waited, wait_left: now.until(deadline) }
}
