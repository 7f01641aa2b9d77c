//! The invariant `first-come`: a request stands where it would have stood, had it arrived at its
//! first sending plus the delay of its queue position hint.
//!
//! The places are computed from the bytes of connections and from when they were delivered, on the
//! clock of the process that got them. That accounts for the drift of clocks. While a connection is
//! stalled, the moment at which its input is read is unknown, so a place is a range.

use super::invariants::KEY_COUNT;
use crate::cluster::simulation::world::Process;
use crate::cluster::simulation::world::call::{describe_request, names};
use crate::peer::ids::Incarnation;
use std::collections::BTreeMap;
use ticketing_lock_core::{Instant, LockTable, Owner, QueuePlace, SessionId};
use ticketing_wire_codec::{QueueHint, Step, decode_request};

/// Hints of a connection that follow each other within this time may count with the same delay.
const CHAIN_MICROSECONDS: i64 = 1_000_000;

/// What an observer sees of a process, before or after a turn.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    incarnation: Incarnation,
    microseconds: i64,
    leads: bool,
    is_stalled: bool,
}

impl Moment {
    pub(crate) fn of(process: &Process, client: usize, now: Instant) -> Self {
        Self {
            incarnation: process.incarnation,
            microseconds: (now.as_nanos() / 1_000) as i64,
            leads: process.view().leadership.is_some(),
            is_stalled: process.stalled.contains_key(&client),
        }
    }

    /// The place of a request that is executed now.
    fn place(self, hinted: Option<i64>) -> i64 {
        hinted.unwrap_or(i64::MAX).min(self.microseconds)
    }
}

#[derive(Clone, Copy, Debug)]
struct Place {
    incarnation: Incarnation,
    earliest: i64,
    latest: i64,
}

#[derive(Debug, Default)]
struct Connection {
    /// The least and the greatest of the process's clock minus the client's, over a chain of hints.
    offsets: Option<(i64, i64)>,
    chain_until: i64,
    /// The times in hints that may not have been read yet.
    unread_hints: Vec<i64>,
    /// The acquires that may not have been executed yet, with the first sending of each hinted one.
    unread_acquires: Vec<(u64, Option<i64>)>,
}

impl Connection {
    fn add_offset(&mut self, offset: i64) -> i64 {
        let (least, greatest) = self.offsets.unwrap_or((offset, offset));
        self.offsets.insert((least.min(offset), greatest.max(offset))).0
    }
}

#[derive(Debug, Default)]
pub(crate) struct Places {
    connections: BTreeMap<SessionId, Connection>,
    places: BTreeMap<Owner, Place>,
    /// How often a waiter was seen ahead of one that had arrived before it.
    pub(crate) sorted_in_count: u64,
}

impl Places {
    /// Notes a turn of a session, in which these whole frames were delivered.
    pub(crate) fn turn(&mut self, session: SessionId, bytes: &[u8], before: Moment, after: Moment) {
        let connection = self.connections.entry(session).or_default();
        let (now, mut rest, mut first, mut least) = (before.microseconds, bytes, None, 0);
        while let Ok(Step::Complete { value, size }) = decode_request(rest) {
            if let Some(hint) = QueueHint::decode(&rest[..size]) {
                if !before.is_stalled && now >= connection.chain_until {
                    connection.offsets = None;
                }
                least = connection.add_offset(now - hint.now_microseconds as i64);
                first = Some(hint.first_microseconds.get() as i64);
                if before.is_stalled {
                    connection.unread_hints.push(hint.now_microseconds as i64);
                }
            } else if value.kind.is_acquire() {
                let (incarnation, request_id) = (before.incarnation, value.request_id.get());
                let earliest = before.place(first.map(|first| first + least));
                let place = Place { incarnation, earliest, latest: i64::MAX };
                self.places.insert(Owner { session, request_id }, place);
                connection.unread_acquires.push((request_id, first.take()));
            }
            rest = &rest[size..];
        }
        if after.is_stalled {
            return;
        }
        for sent in std::mem::take(&mut connection.unread_hints) {
            connection.add_offset(now - sent);
        }
        for (request_id, first) in connection.unread_acquires.drain(..) {
            let hinted =
                first.zip(connection.offsets).map(|(first, (_, greatest))| first + greatest);
            let place = self.places.get_mut(&Owner { session, request_id }).expect("delivered");
            place.latest = after.place(hinted);
            if first.is_some() && (before.leads || before.is_stalled) {
                connection.chain_until = now + CHAIN_MICROSECONDS + 1;
            }
        }
    }

    /// Checks the queues of any replica, and that no holder has passed one of their waiters.
    pub(crate) fn check(&mut self, table: &LockTable, now: Instant) {
        if table.waiter_count() == 0 {
            return;
        }
        for key in names((1 << KEY_COUNT) - 1) {
            let mut waiters = Vec::new();
            table.visit_waiters(&key, QueuePlace::default(), u32::MAX, now, |it| waiters.push(it));
            // A snapshot does not say how long ago a lease has ended.
            let holder = table.key_state(&key, now).and_then(|state| state.holder);
            let holder = holder.filter(|holder| !holder.lease_left.is_zero());
            // The age of a long hold is rounded.
            let holder = holder.filter(|holder| !holder.is_long_hold);
            for (at, waiter) in waiters.iter().enumerate() {
                if let Some(holder) = holder.filter(|holder| holder.held < waiter.waited) {
                    self.check_order(holder.owner, waiter.owner);
                }
                for ahead in &waiters[..at] {
                    self.check_order(ahead.owner, waiter.owner);
                    self.sorted_in_count += u64::from(ahead.waited < waiter.waited);
                }
            }
        }
    }

    fn check_order(&self, ahead: Owner, behind: Owner) {
        if let (Some(one), Some(two)) = (self.places.get(&ahead), self.places.get(&behind))
            && one.incarnation == two.incarnation
        {
            assert!(
                one.earliest <= two.latest,
                "out of line: {} is ahead of {} ({one:?}, {two:?})",
                describe_request(ahead),
                describe_request(behind)
            );
        }
    }
}
