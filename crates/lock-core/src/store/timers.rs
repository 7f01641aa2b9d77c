//! Timers: one ring for each length of lease and each length of wait.
//!
//! Time never goes back, so timers of equal length end in the order in which they started. Each
//! ring is therefore sorted by deadline, and starting, stopping and expiring a timer take constant
//! time. A ring's cursor points to its first *pending* timer. Those before it have been *polled*:
//! reported as due, but not yet stopped.
//!
//! The rings of waiters are also sorted by arrival number, and those of grants by token. A renewal
//! would break that order, so long holds have separate rings.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::node::{NIL, Nodes, State, TIMER};
use crate::time::Instant;

/// Number of timer classes: one for each kind of timer and duration in seconds. Classes 0–255 are
/// for leases, 256–511 for waits, and 512–767 for the leases of long holds.
const CLASS_COUNT: usize = 768;
const WAIT_CLASS: usize = 256;
const HOLD_CLASS: usize = 512;

#[derive(Clone, Copy, Debug)]
struct Class {
    first: u32,
    cursor: u32,
    /// A copy of the deadline of the node at `cursor`, so that comparing classes loads no nodes.
    deadline: Instant,
}

const EMPTY: Class = Class { first: NIL, cursor: NIL, deadline: NEVER };
const NEVER: Instant = Instant::from_nanos(u64::MAX);

#[derive(Debug)]
pub(crate) struct Timers {
    classes: Box<[Class; CLASS_COUNT]>,
    /// Bit set of the classes that have a pending timer, meaning that their cursor isn't [`NIL`].
    armed: [u64; CLASS_COUNT / 64],
    /// A lower bound on all pending deadlines. If [`Self::due`] finds that the bound has passed but
    /// no timer is due, it raises the bound to the earliest pending deadline.
    deadline_min: Instant,
}

impl Timers {
    pub(crate) fn new() -> Self {
        Self {
            classes: Box::new([EMPTY; CLASS_COUNT]),
            armed: [0; CLASS_COUNT / 64],
            deadline_min: NEVER,
        }
    }

    /// Starts the timer of a request that has just been queued, granted or renewed.
    #[inline(always)]
    pub(crate) fn start(&mut self, nodes: &mut Nodes, index: u32, now: Instant) {
        let class = class_of(nodes, index);
        let node = nodes.get_mut(index);
        node.deadline = if node.state == State::Holding {
            now.after_lease(node.lease_seconds)
        } else {
            now.after_seconds(node.wait_seconds)
        };
        let deadline = node.deadline;

        let ring = &mut self.classes[class];
        nodes.push_back::<TIMER>(&mut ring.first, index);
        if ring.cursor == NIL {
            let is_idle = self.is_idle();
            self.set_cursor(nodes, class, index);
            if is_idle || deadline < self.deadline_min {
                self.deadline_min = deadline;
            }
        }
    }

    pub(crate) fn request_moved(&mut self, nodes: &mut Nodes, from: u32, to: u32) {
        let ring = &mut self.classes[class_of(nodes, to)];
        nodes.relink::<TIMER>(&mut ring.first, from, to);
        if ring.cursor == from {
            ring.cursor = to;
        }
    }

    /// Brings forward the deadline of `index`, which must be the most recently started timer.
    ///
    /// Returns `false` if `deadline` is after the timer's current deadline, or before that of the
    /// previous timer in its ring. Long holds are exempt from the second check, so the caller must
    /// call [`Self::sort_holds`] afterwards.
    pub(crate) fn shorten_last(
        &mut self,
        nodes: &mut Nodes,
        index: u32,
        deadline: Instant,
    ) -> bool {
        let class = class_of(nodes, index);
        let before = nodes.previous::<TIMER>(self.classes[class].first, index);
        let is_sorted =
            class >= HOLD_CLASS || before == NIL || nodes.get(before).deadline <= deadline;
        if !is_sorted || deadline > nodes.get(index).deadline {
            return false;
        }

        nodes.get_mut(index).deadline = deadline;
        if self.classes[class].cursor == index {
            self.set_cursor(nodes, class, index);
        }
        self.deadline_min = self.deadline_min.min(deadline);
        true
    }

    /// Sorts the timer rings of long holds by deadline, then by token.
    pub(crate) fn sort_holds(&mut self, nodes: &mut Nodes) {
        let mut holds: Vec<u32> = self.holds(nodes).collect();
        holds.sort_unstable_by_key(|hold| (nodes.get(*hold).deadline, nodes.get(*hold).number));
        self.classes[HOLD_CLASS..].fill(EMPTY);
        for hold in holds {
            let class = class_of(nodes, hold);
            nodes.push_back::<TIMER>(&mut self.classes[class].first, hold);
        }
        self.rearm(nodes);
    }

    /// Returns all long holds, in no particular order.
    pub(crate) fn holds(&self, nodes: &Nodes) -> impl Iterator<Item = u32> {
        self.classes[HOLD_CLASS..].iter().flat_map(move |&Class { first, .. }| {
            let member = |at: u32| (at != NIL).then_some(at);
            core::iter::successors(member(first), move |at| member(nodes.next::<TIMER>(first, *at)))
        })
    }

    /// Stops a request's timer. The request must still be in the state in which the timer started.
    #[inline(always)]
    pub(crate) fn stop(&mut self, nodes: &mut Nodes, index: u32) {
        let class = class_of(nodes, index);
        if self.classes[class].cursor == index {
            self.advance_cursor(nodes, class);
        }
        nodes.unlink::<TIMER>(&mut self.classes[class].first, index);
    }

    /// Returns when to call `due` next. May be too early, never too late.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        (!self.is_idle()).then_some(self.deadline_min)
    }

    /// Returns the request with the earliest pending deadline, if that has passed. The timer stays
    /// pending until it is stopped or marked as polled.
    pub(crate) fn due(&mut self, now: Instant) -> Option<u32> {
        if now < self.deadline_min || self.is_idle() {
            return None;
        }
        let Class { cursor, deadline, .. } = self.earliest();
        if deadline <= now {
            return Some(cursor);
        }
        self.deadline_min = deadline;
        None
    }

    /// Marks the request that `due` returned as polled, so that `due` moves on to the next.
    pub(crate) fn mark_polled(&mut self, nodes: &Nodes, index: u32) {
        let class = class_of(nodes, index);
        assert!(self.classes[class].cursor == index);
        self.advance_cursor(nodes, class);
    }

    /// Undoes [`Self::mark_polled`] for all timers, so that [`Self::due`] returns them again.
    pub(crate) fn rearm(&mut self, nodes: &Nodes) {
        for class in 0..CLASS_COUNT {
            self.set_cursor(nodes, class, self.classes[class].first);
        }
        if !self.is_idle() {
            self.deadline_min = self.earliest().deadline;
        }
    }

    /// Returns the longest lease of any grant in seconds, or 0 if there are no grants.
    pub(crate) fn longest_lease(&self) -> u8 {
        let is_used = |class: usize| self.classes[class].first != NIL;
        let has_grants = |lease: usize| is_used(lease) || is_used(HOLD_CLASS + lease);
        (0..=u8::MAX).rev().find(|lease| has_grants(usize::from(*lease))).unwrap_or(0)
    }

    /// Returns the oldest grant with this lease length that was never renewed, or [`NIL`].
    pub(crate) fn first_holding(&self, lease_seconds: u8) -> u32 {
        self.classes[lease_seconds as usize].first
    }

    /// Finds a grant by its token alone. In the worst case, this scans all newer grants and then
    /// all long holds.
    pub(crate) fn find_grant(&self, nodes: &Nodes, token: u64) -> Option<u32> {
        let find_in = |class: &Class| {
            let mut at = nodes.last::<TIMER>(class.first);
            while at != NIL && nodes.get(at).number > token {
                at = nodes.previous::<TIMER>(class.first, at);
            }
            (at != NIL && nodes.get(at).number == token).then_some(at)
        };
        let plain = self.classes[..WAIT_CLASS].iter().find_map(find_in);
        plain.or_else(|| self.holds(nodes).find(|hold| nodes.get(*hold).number == token))
    }

    /// Returns the oldest waiter with this wait length, or [`NIL`].
    pub(crate) fn first_waiting(&self, wait_seconds: u8) -> u32 {
        self.classes[WAIT_CLASS + wait_seconds as usize].first
    }

    /// Marks all waiters with this wait length to be dropped.
    pub(crate) fn mark_dropping(&self, nodes: &mut Nodes, wait_seconds: u8) {
        let first = self.first_waiting(wait_seconds);
        let mut at = first;
        while at != NIL {
            nodes.get_mut(at).state = State::Dropping;
            at = nodes.next::<TIMER>(first, at);
        }
    }

    fn is_idle(&self) -> bool {
        self.armed.iter().fold(0, |all, bits| all | bits) == 0
    }

    #[inline(always)]
    fn advance_cursor(&mut self, nodes: &Nodes, class: usize) {
        let Class { first, cursor, .. } = self.classes[class];
        self.set_cursor(nodes, class, nodes.next::<TIMER>(first, cursor));
    }

    #[inline(always)]
    fn set_cursor(&mut self, nodes: &Nodes, class: usize, index: u32) {
        let ring = &mut self.classes[class];
        ring.cursor = index;
        if index == NIL {
            self.armed[class / 64] &= !(1 << (class % 64));
        } else {
            ring.deadline = nodes.get(index).deadline;
            self.armed[class / 64] |= 1 << (class % 64);
        }
    }

    /// Returns the class with the earliest pending deadline. Ties go to the lowest class number.
    fn earliest(&self) -> Class {
        let mut found = EMPTY;
        for (word, bits) in self.armed.iter().enumerate() {
            let mut bits = *bits;
            while bits != 0 {
                let class = self.classes[word * 64 + bits.trailing_zeros() as usize];
                if found.cursor == NIL || class.deadline < found.deadline {
                    found = class;
                }
                bits &= bits - 1;
            }
        }
        assert!(found.cursor != NIL);
        found
    }

    /// Panics unless every ring is sorted and has a valid cursor. Returns the number of timers.
    pub(crate) fn check_invariants(&self, nodes: &Nodes) -> u32 {
        let mut count = 0;
        for (class, ring) in self.classes.iter().enumerate() {
            let is_armed = self.armed[class / 64] >> (class % 64) & 1 == 1;
            assert!(is_armed == (ring.cursor != NIL));

            let mut is_cursor_seen = ring.cursor == NIL;
            let mut at = ring.first;
            let mut before = (0, Instant::from_nanos(0));
            while at != NIL {
                let node = nodes.get(at);
                assert!(class_of(nodes, at) == class);
                assert!(node.number > before.0 || class >= HOLD_CLASS);
                assert!(node.deadline >= before.1);
                before = (node.number, node.deadline);

                if at == ring.cursor {
                    assert!(node.deadline == ring.deadline);
                    is_cursor_seen = true;
                }
                if is_cursor_seen && ring.cursor != NIL {
                    assert!(node.deadline >= self.deadline_min);
                }

                count += 1;
                at = nodes.next::<TIMER>(ring.first, at);
            }
            assert!(is_cursor_seen);
        }
        count
    }
}

#[inline(always)]
fn class_of(nodes: &Nodes, index: u32) -> usize {
    let node = nodes.get(index);
    match node.state {
        State::Holding if node.is_long_hold() => HOLD_CLASS + node.lease_seconds as usize,
        State::Holding => node.lease_seconds as usize,
        State::Waiting | State::Dropping => WAIT_CLASS + node.wait_seconds as usize,
        State::Free | State::Link | State::Proxy => unreachable!("only requests have timers"),
    }
}
