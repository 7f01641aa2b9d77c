//! Writing the header and the records of a snapshot.

use alloc::collections::BinaryHeap;
use alloc::collections::binary_heap::PeekMut;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::{Format, Header, LONG_HOLD_BIT};
use crate::store::Store;
use crate::store::node::{NIL, State, TIMER};
use crate::time::Instant;

impl Header {
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.format as u32).to_be_bytes());
        out.extend_from_slice(&self.limits.key_count_max.to_be_bytes());
        out.extend_from_slice(&self.limits.waiters_per_key_max.to_be_bytes());
        out.extend_from_slice(&self.token_last.to_be_bytes());
        out.extend_from_slice(&self.arrival_last.to_be_bytes());
        out.extend_from_slice(&self.history.to_be_bytes());
        out.extend_from_slice(&(self.grant_count as u32).to_be_bytes());
        out.extend_from_slice(&(self.waiter_count as u32).to_be_bytes());
    }
}

pub(crate) fn record(store: &Store, index: u32, format: Format, out: &mut Vec<u8>) {
    let node = store.nodes().get(index);
    // A wait of 0 marks the record as a grant. A grant's node reuses `wait_seconds` as a flag.
    let wait_seconds = if node.state == State::Holding { 0 } else { node.wait_seconds };
    out.extend_from_slice(&node.number.to_be_bytes());
    out.extend_from_slice(&node.owner.session.get().to_be_bytes());
    out.extend_from_slice(&node.owner.request_id.to_be_bytes());
    let mark = if node.is_long_hold() { LONG_HOLD_BIT } else { 0 };
    out.extend_from_slice(&[wait_seconds, node.lease_seconds, node.key_count | mark]);

    for key in store.keys_of(index) {
        out.push(key.len() as u8);
        out.extend_from_slice(key);
    }

    if format == Format::Extended && wait_seconds > 0 {
        out.extend_from_slice(&store.since_of(index).to_be_bytes());
    }
    if let Some(hold) = store.hold(index) {
        out.extend_from_slice(&hold.renewal_count().to_be_bytes());
    }
}

/// Appends a record. If `now` is given, also appends the time left on its lease or wait and, for a
/// long hold, the time since its grant, both in nanoseconds.
pub(crate) fn timed_record(
    store: &Store,
    index: u32,
    format: Format,
    now: Option<Instant>,
    out: &mut Vec<u8>,
) {
    record(store, index, format, out);
    if let Some(now) = now {
        let left = now.until(store.nodes().get(index).deadline).as_nanos() as u64;
        out.extend_from_slice(&left.to_be_bytes());
        if let Some(hold) = store.hold(index) {
            out.extend_from_slice(&hold.held_nanoseconds(now).to_be_bytes());
        }
    }
}

/// Visits grants in token order, then waiters in arrival order. Only renewed grants (long holds)
/// need sorting. All other requests are already in order within their timer lists, so those lists
/// are just merged.
pub(crate) fn visit_in_order(store: &Store, mut visit: impl FnMut(u32)) {
    let grants = (0..=u8::MAX).map(|lease| store.timers().first_holding(lease));
    let token_of = |grant: u32| store.nodes().get(grant).number;
    let mut holds = store.holds_by_token(usize::MAX).into_iter().peekable();
    merge(store, grants, &mut |grant| {
        while let Some(hold) = holds.next_if(|hold| token_of(*hold) < token_of(grant)) {
            visit(hold);
        }
        visit(grant);
    });
    holds.for_each(&mut visit);
    let waiters = (0..=u8::MAX).map(|wait| store.timers().first_waiting(wait));
    merge(store, waiters, &mut visit);
}

fn merge(store: &Store, rings: impl Iterator<Item = u32>, visit: &mut impl FnMut(u32)) {
    let mut heads: BinaryHeap<Reverse<(u64, u32, u32)>> = rings
        .filter(|first| *first != NIL)
        .map(|first| Reverse((store.nodes().get(first).number, first, first)))
        .collect();
    while let Some(mut head) = heads.peek_mut() {
        let Reverse((_, index, first)) = *head;
        visit(index);
        let next = store.nodes().next::<TIMER>(first, index);
        if next == NIL {
            PeekMut::pop(head);
        } else {
            *head = Reverse((store.nodes().get(next).number, next, first));
        }
    }
}
