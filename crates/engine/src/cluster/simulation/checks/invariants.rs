//! Invariants of all grants that clients have received, in simulated real time.

use crate::cluster::log::old_leases::OLD_LEASES_OWNER;
use crate::cluster::simulation::timeline::Seconds;
use crate::cluster::simulation::world::call::describe_keys;
use crate::peer::ids::Incarnation;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use ticketing_lock_core::{Owner, SessionId};

/// The keys that all clients compete for.
pub(crate) const KEY_COUNT: u64 = 3;
/// In the records, each epoch's terms and indices begin at a multiple of this.
pub(crate) const EPOCH_INDEX_COUNT: u64 = 1 << 40;

/// A grant and the time in which its client relied on it, in microseconds.
#[derive(Clone, Debug)]
pub(crate) struct Held {
    /// One bit per key.
    pub(crate) keys: u8,
    pub(crate) token: u64,
    /// When the request was executed, relative to other requests of the same process.
    pub(crate) arrival: Arrival,
    /// Whether the request was sent again, with a queue position hint.
    pub(crate) is_hinted: bool,
    pub(crate) sent: u64,
    pub(crate) lease: u64,
    pub(crate) from: u64,
    /// When the client stopped relying on it. Equal to `from` if the grant arrived too late.
    /// Each confirmed renewal moves it.
    pub(crate) until: u64,
}

impl Held {
    pub(crate) fn name(&self) -> String {
        format!("{} token {}", describe_keys(self.keys), self.token)
    }
}

impl fmt::Display for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [sent, from, until] = [self.sent, self.from, self.until].map(Seconds);
        write!(f, "{} (asked for at {sent}, held from {from} until {until})", self.name())
    }
}

/// A position in the order in which one process received requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Arrival {
    pub(crate) incarnation: Incarnation,
    pub(crate) number: u64,
}

#[derive(Default)]
pub(crate) struct Records {
    ended: Vec<Held>,
    /// The largest token received so far, over time.
    newest: Vec<(u64, u64)>,
    /// The process that leads each term.
    leaders: BTreeMap<u64, Incarnation>,
    /// Requests that some node has granted, by the process that received them.
    granted: BTreeSet<(Incarnation, Owner)>,
    /// The last entry that granted each request, and the first that withdrew it.
    granted_at: BTreeMap<Owner, u64>,
    withdrawn_at: BTreeMap<Owner, u64>,
    /// Requests that were refused, by the process that received them.
    refused: BTreeSet<(Incarnation, Owner)>,
    /// The only requests that may be both granted and refused: those of frozen clients.
    skipped: BTreeSet<(Incarnation, Owner)>,
    /// For each token of a process, whether it was sent to a client or skipped.
    is_sent: BTreeMap<(Incarnation, u64), bool>,
    /// Sessions whose requests never wait, and have ascending ids.
    pub(crate) in_order: Vec<SessionId>,
}

impl Records {
    /// Checks a received grant. Its token is larger than every token that any client had received
    /// when the request was sent.
    pub(crate) fn reported(&mut self, held: &Held) {
        let known = self.newest.partition_point(|(at, _)| *at <= held.sent);
        if let Some((_, token)) = self.newest[..known].last() {
            assert!(held.token > *token, "a token below {token}, which was granted before: {held}");
        }
        self.newest.push((held.from, self.newest_token().max(held.token)));
    }

    pub(crate) fn newest_token(&self) -> u64 {
        self.newest.last().map_or(0, |(_, token)| *token)
    }

    /// Notes the leader of a term. There is only one.
    pub(crate) fn leads(&mut self, term: u64, incarnation: Incarnation) {
        let first = *self.leaders.entry(term).or_insert(incarnation);
        assert_eq!(first, incarnation, "two leaders of term {}", term % EPOCH_INDEX_COUNT);
    }

    /// Notes that a node has applied a withdrawal. Its target must never be granted after it.
    pub(crate) fn withdrawn(&mut self, index: u64, target: Owner) {
        assert!(target != OLD_LEASES_OWNER, "the wait for old leases is withdrawn");
        let first = self.withdrawn_at.entry(target).or_insert(index);
        *first = index.min(*first);
        self.check_withdrawn(target);
    }

    fn check_withdrawn(&self, owner: Owner) {
        if let (Some(granted), Some(withdrawn)) =
            (self.granted_at.get(&owner), self.withdrawn_at.get(&owner))
        {
            assert!(granted <= withdrawn, "{owner:?} was withdrawn and is granted");
        }
    }

    /// Whether no node has applied this grant yet. The grants of floods don't count.
    pub(crate) fn is_new_grant(&self, index: u64, owner: Owner) -> bool {
        self.granted_at.get(&owner) != Some(&index) && !self.in_order.contains(&owner.session)
    }

    /// Notes that a node has applied a grant from an entry of this term.
    pub(crate) fn granted(&mut self, term: u64, index: u64, owner: Owner) {
        let last = self.granted_at.entry(owner).or_insert(index);
        *last = index.max(*last);
        self.check_withdrawn(owner);
        let incarnation = self.leaders.get(&term).expect("every term with entries has a leader");
        let request = (*incarnation, owner);
        assert!(!self.refused.contains(&request), "{request:?} was refused and is granted");
        self.granted.insert(request);
    }

    /// Notes that a request was refused. It must never be granted.
    pub(crate) fn refused(&mut self, incarnation: Incarnation, owner: Owner) {
        let request = (incarnation, owner);
        if self.skipped.contains(&request) {
            return;
        }
        assert!(!self.granted.contains(&request), "{request:?} is granted and was refused");
        self.refused.insert(request);
    }

    /// Notes that a process takes back the grant of a frozen waiter. Its token must reach nobody.
    pub(crate) fn skipped(&mut self, incarnation: Incarnation, owner: Owner, token: u64) {
        self.skipped.insert((incarnation, owner));
        let before = self.is_sent.insert((incarnation, token), false);
        assert_eq!(before, None, "token {token} was sent and is taken back");
    }

    /// Notes that a process sends a grant.
    pub(crate) fn sent(&mut self, incarnation: Incarnation, token: u64) {
        let before = self.is_sent.insert((incarnation, token), true);
        assert_ne!(before, Some(false), "token {token} was taken back and is sent");
    }

    pub(crate) fn skipped_count(&self) -> usize {
        self.skipped.len()
    }

    pub(crate) fn ended(&mut self, held: Held) {
        self.ended.push(held);
    }

    /// Whether a client has received this token, and has stopped relying on it.
    pub(crate) fn has_ended(&self, token: u64) -> bool {
        self.ended.iter().rev().any(|held| held.token == token)
    }

    /// Checks every key, including the locks still held.
    pub(crate) fn check<'a>(&'a self, holding: impl Iterator<Item = &'a Held>) {
        let all: Vec<_> = self.ended.iter().chain(holding).collect();
        for key in 0..KEY_COUNT {
            let mut of_key: Vec<_> =
                all.iter().copied().filter(|held| held.keys & 1 << key != 0).collect();
            check_holders(&mut of_key);
            check_queue(&mut of_key);
        }
        for session in self.in_order.iter().copied() {
            let owner = |request_id| Owner { session, request_id };
            let indices = self.granted_at.range(owner(0)..owner(u64::MAX)).map(|(_, index)| index);
            assert!(indices.is_sorted(), "the log has the requests of {session:?} out of order");
        }
    }
}

/// Checks that no two clients relied on a key at the same time, and that tokens grow.
fn check_holders(held: &mut [&Held]) {
    held.sort_unstable_by_key(|held| held.token);
    let mut last: Option<&Held> = None;
    for held in held.iter() {
        if let Some(last) = last {
            assert!(last.token < held.token, "one token twice: {last} and {held}");
            assert!(last.until <= held.from, "two holders: {last} and {held}");
        }
        // A grant that arrived too late had no holder.
        if held.until > held.from {
            last = Some(held);
        }
    }
}

/// Checks that no request without a hint was granted before one that its process had received
/// earlier. [`Places`](super::places::Places) checks those with hints.
fn check_queue(held: &mut [&Held]) {
    held.sort_unstable_by_key(|held| held.arrival);
    for of_process in held.chunk_by(|one, two| one.arrival.incarnation == two.arrival.incarnation) {
        let mut last = of_process[0];
        for next in &of_process[1..] {
            assert!(last.token < next.token || next.is_hinted, "out of order: {last}, {next}");
            last = if last.token < next.token { next } else { last };
        }
    }
}
