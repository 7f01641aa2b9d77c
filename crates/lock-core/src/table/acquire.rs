//! How a request enters the table: it is refused, granted or queued.

use super::{FastPath, LockTable};
use crate::command::{Event, EventSink, GrantChange, RefusedReason, Request};
use crate::limits::{
    KEY_COUNT_MAX, KEY_SIZE_BYTES_MAX, LEASE_SECONDS_MAX, NODE_COUNT_MAX, SET_KEY_COUNT_MAX,
    WAITERS_PER_KEY_MAX,
};
use crate::store::node::{NIL, Node};

impl LockTable {
    /// Whether an acquire would time out at once, or be refused with [`RefusedReason::Waiters`] or
    /// [`RefusedReason::Capacity`]. Doesn't validate the keys or check the memory limit.
    pub fn refuses(&self, wait_seconds: u8, keys: &[&[u8]]) -> bool {
        let mut found_count = 0;
        for key in keys {
            if let Some(entry) = self.store.keys().lookup(key) {
                found_count += 1;
                if wait_seconds == 0 || self.check_queue(entry).is_err() {
                    return true;
                }
            }
        }
        let node_count = if keys.len() == 1 { 1 } else { keys.len() + 1 };
        self.check_capacity(keys.len() - found_count, node_count).is_err()
    }

    /// The fast path of an acquire: if the key is unused and the request isn't refused, grants it
    /// and returns the token. Otherwise returns the result of admitting the request, to be passed
    /// to [`Self::finish_acquire`].
    pub(super) fn take_free_key(
        &mut self,
        request: Request,
        key: &[u8],
    ) -> FastPath<u64, Result<Admitted, AdmitError>> {
        if !request.is_well_formed() || !is_well_formed(key) {
            return FastPath::Unfinished(Err(AdmitError::Refused(RefusedReason::Malformed)));
        }
        match self.admit_one(request, key) {
            Ok(Admitted { index, is_free: true }) => FastPath::Done(self.begin_holding(index)),
            admitted => FastPath::Unfinished(admitted),
        }
    }

    #[inline(never)]
    pub(super) fn finish_acquire(
        &mut self,
        request: Request,
        keys: &[&[u8]],
        admitted: Result<Admitted, AdmitError>,
        events: &mut impl EventSink,
    ) {
        match admitted {
            Ok(Admitted { index, is_free }) => {
                if is_free || self.store.go_first(index, request.since) {
                    self.grant(index, events);
                } else {
                    self.enqueue(index, request.since, events);
                }
            }
            Err(AdmitError::Refused(reason)) => {
                if reason == RefusedReason::Waiters {
                    self.report_full_queue(keys, events);
                }
                self.emit(Event::Refused { owner: request.owner, reason }, events);
            }
            Err(AdmitError::WouldWait) => {
                let key_count = keys.len() as u8;
                self.emit(Event::TimedOut { owner: request.owner, key_count }, events);
            }
        }
    }

    /// Reports the full queue that caused a refusal. The queue is looked up again here, so that the
    /// hot path doesn't have to pass it along.
    #[cold]
    fn report_full_queue(&self, keys: &[&[u8]], events: &mut impl EventSink) {
        let mut entries = keys.iter().filter_map(|key| self.store.keys().lookup(key));
        if let Some(entry) = entries.find(|entry| self.check_queue(*entry).is_err()) {
            self.report_contention(entry, None, events);
        }
    }

    /// Appends a request to the queue of each of its keys. On error, the state is unchanged.
    pub(super) fn admit(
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
        let hash = self.store.keys().hash(key);
        if let Some(entry) = self.store.keys().find(hash, key) {
            return self.admit_behind(request, entry);
        }
        self.check_capacity(1, 1)?;
        self.take_room(1)?;
        let entry = self.store.add_key(hash, key);
        Ok(Admitted { index: self.store.join_queue(request.node(1, entry)), is_free: true })
    }

    fn admit_behind(&mut self, request: Request, entry: u32) -> Result<Admitted, AdmitError> {
        if request.wait_seconds == 0 {
            return Err(AdmitError::WouldWait);
        }
        self.check_queue(entry)?;
        self.check_capacity(0, 1)?;
        self.take_room(1)?;
        Ok(Admitted { index: self.store.join_queue(request.node(1, entry)), is_free: false })
    }

    fn admit_set(&mut self, request: Request, keys: &[&[u8]]) -> Result<Admitted, AdmitError> {
        let mut hashes = [0; SET_KEY_COUNT_MAX];
        let mut entries = [None; SET_KEY_COUNT_MAX];
        for (at, key) in keys.iter().enumerate() {
            hashes[at] = self.store.keys().hash(key);
            entries[at] = self.store.keys().find(hashes[at], key);
        }
        let entries = &entries[..keys.len()];

        let found_count = entries.iter().flatten().count();
        if found_count > 0 && request.wait_seconds == 0 {
            return Err(AdmitError::WouldWait);
        }
        for entry in entries.iter().flatten() {
            self.check_queue(*entry)?;
        }
        self.check_capacity(keys.len() - found_count, keys.len() + 1)?;
        self.take_room(keys.len())?;

        let set = request.node(keys.len() as u8, NIL);
        let index = self.store.join_queues(set, keys, &hashes, entries);
        Ok(Admitted { index, is_free: found_count == 0 })
    }

    /// Checks that the key may have one more waiter.
    fn check_queue(&self, entry: u32) -> Result<(), AdmitError> {
        let waiter_count_max = self.limits.waiters_per_key_max.min(WAITERS_PER_KEY_MAX);
        let is_held = self.store.holder(entry).is_some();
        if self.store.keys().member_count(entry) - u32::from(is_held) < waiter_count_max {
            Ok(())
        } else {
            Err(AdmitError::Refused(RefusedReason::Waiters))
        }
    }

    /// Checks the limits on keys and nodes, and that tokens and arrival numbers haven't run out.
    /// Both counters last for centuries unless a command raises the token floor. If one does run
    /// out, requests are refused instead of letting it wrap.
    fn check_capacity(&self, key_count: usize, node_count: usize) -> Result<(), AdmitError> {
        let key_count_max = self.limits.key_count_max.min(KEY_COUNT_MAX);
        let keys_fit = self.store.keys().count() + key_count <= key_count_max as usize;
        let used_count = self.store.nodes().count() as usize - self.store.waiter_count();
        let nodes_fit = used_count + node_count <= NODE_COUNT_MAX as usize;
        let has_numbers = self.token_last < u64::MAX && self.arrival_last < u64::MAX;
        if (keys_fit || key_count == 0) && nodes_fit && has_numbers {
            Ok(())
        } else {
            Err(AdmitError::Refused(RefusedReason::Capacity))
        }
    }

    #[inline]
    fn take_room(&mut self, key_count: usize) -> Result<(), AdmitError> {
        let has_room = self.budget.take_room(&mut self.store, key_count);
        if has_room { Ok(()) } else { Err(AdmitError::Refused(RefusedReason::Memory)) }
    }

    /// Grants a request that is first in the queue of each of its keys.
    pub(super) fn grant(&mut self, index: u32, events: &mut impl EventSink) {
        let token = self.begin_holding(index);
        let Node { owner, key_count, lease_seconds, .. } = *self.store.nodes().get(index);
        self.emit(Event::Granted { owner, token, key_count, lease_seconds }, events);
        self.report_change(index, token, GrantChange::Granted(owner.session), events);
    }

    /// Makes the request the holder of its keys, and returns its new token.
    #[inline(always)]
    fn begin_holding(&mut self, index: u32) -> u64 {
        assert!(self.token_last < u64::MAX);
        self.token_last += 1;
        let token = self.token_last;
        self.store.begin_holding(index, token, self.clock);
        token
    }

    pub(super) fn enqueue(&mut self, index: u32, since: u64, events: &mut impl EventSink) {
        assert!(self.arrival_last < u64::MAX);
        self.arrival_last += 1;
        let owner = self.store.nodes().get(index).owner;
        let arrival = self.arrival_last;
        self.store.begin_waiting(index, arrival, since, self.clock);
        self.history.queued(owner, arrival, since);
        events.event(Event::Queued { owner, arrival });
    }
}

impl Request {
    const fn is_well_formed(&self) -> bool {
        self.lease_seconds >= 1 && self.lease_seconds <= LEASE_SECONDS_MAX
    }

    const fn node(self, key_count: u8, key: u32) -> Node {
        Node::request(self.owner, self.wait_seconds, self.lease_seconds, key_count, key)
    }
}

/// A request that has been added to its queues. `is_free` means that all of them were empty.
pub(super) struct Admitted {
    pub(super) index: u32,
    pub(super) is_free: bool,
}

/// Why a request was not added to its queues.
pub(super) enum AdmitError {
    Refused(RefusedReason),
    /// A key is in use and the request has a wait of 0, so it times out at once.
    WouldWait,
}

/// Whether there are 1 to [`SET_KEY_COUNT_MAX`] keys, in strictly ascending order and each of a
/// valid size.
pub(super) fn are_well_formed(keys: &[&[u8]]) -> bool {
    (1..=SET_KEY_COUNT_MAX).contains(&keys.len())
        && keys.iter().all(|key| is_well_formed(key))
        && keys.is_sorted_by(|left, right| left < right)
}

fn is_well_formed(key: &[u8]) -> bool {
    (1..=KEY_SIZE_BYTES_MAX).contains(&key.len())
}
