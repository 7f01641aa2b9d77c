//! The longest lease that a leader may grant: the one that a majority of the state directories has
//! recorded. Cluster protocol, "Leases in the state directories".

use crate::limits::{LEASE_CONFIRMATION_TIME_MAX, LEASE_REVIEW_PAUSE};
use crate::peer::message::LeaseLimit;
use crate::requests::locks::Admission;
use ticketing_lock_core::Instant;
use ticketing_raft_log::limits::SLOT_COUNT_MAX;
use ticketing_raft_log::{Membership, NodeId};
use ticketing_wire_codec::ErrorCode;

/// What a leader demands of the state directories in its term, and what the members have confirmed.
#[derive(Debug)]
pub(crate) struct LeaseQuorum {
    majority: usize,
    demand: LeaseLimit,
    /// The number of the last demand that was sent.
    sent: u64,
    /// The number of the last demand that lowered the lease. Earlier confirmations are void.
    lowered: u64,
    /// The longest lease that was needed at the last review or since.
    needed_seconds: u8,
    next_review: Instant,
    confirmations: [Option<(NodeId, LeaseLimit)>; SLOT_COUNT_MAX],
    /// The longest lease that a majority has confirmed.
    confirmed_seconds: u8,
    /// Since when that has stayed below the demand.
    short_since: Option<Instant>,
    is_overdue: bool,
}

impl LeaseQuorum {
    pub(crate) fn new(slot_count: u8, term: u64, seconds: u8, now: Instant) -> Self {
        Self {
            majority: usize::from(slot_count / 2 + 1),
            demand: LeaseLimit { term, number: 1, seconds, joined: 0 },
            sent: 0,
            lowered: 0,
            needed_seconds: seconds,
            next_review: now,
            confirmations: [None; SLOT_COUNT_MAX],
            confirmed_seconds: 0,
            short_since: None,
            is_overdue: false,
        }
    }

    /// Decides about a request for this lease, and demands it if it is longer than all others.
    pub(crate) fn admit(&mut self, lease_seconds: u8) -> Admission {
        self.needed_seconds = self.needed_seconds.max(lease_seconds);
        if lease_seconds <= self.confirmed_seconds {
            return Admission::Now;
        }
        self.set_demand(self.demand.seconds.max(lease_seconds), self.demand.joined);
        if self.is_overdue { Admission::Never(ErrorCode::NotActive) } else { Admission::Later }
    }

    /// Lets the demand follow the leases in use. `joined` is 0 while it may miss some of them.
    pub(crate) fn review(&mut self, joined: u64, in_use: impl FnOnce() -> u8, now: Instant) {
        if now < self.next_review && joined == self.demand.joined {
            return;
        }
        self.next_review = now.after(LEASE_REVIEW_PAUSE);
        let in_use = in_use();
        // One review does not suffice: after a long suspension, requests that no longer count as in
        // use may still be granted.
        let before = std::mem::replace(&mut self.needed_seconds, in_use);
        self.set_demand(in_use.max(before), joined);
    }

    fn set_demand(&mut self, seconds: u8, joined: u64) {
        let before = self.demand;
        if (seconds, joined) == (before.seconds, before.joined) {
            return;
        }
        self.demand = LeaseLimit { number: before.number + 1, seconds, joined, ..before };
        if seconds < before.seconds {
            self.lowered = self.demand.number;
            self.confirmed_seconds = self.confirmed_seconds.min(seconds);
            for (_, confirmation) in self.confirmations.iter_mut().flatten() {
                confirmation.seconds = confirmation.seconds.min(seconds);
            }
        }
    }

    /// The demand, if it has to be sent.
    pub(crate) fn take_demand(&mut self) -> Option<LeaseLimit> {
        let sent = std::mem::replace(&mut self.sent, self.demand.number);
        (sent != self.demand.number).then_some(self.demand)
    }

    /// Has the demand sent again, because it or a confirmation may be lost.
    pub(crate) fn repeat(&mut self) {
        self.sent = 0;
    }

    /// Whether requests may be waiting for confirmations.
    pub(crate) const fn is_waiting(&self) -> bool {
        self.short_since.is_some() && !self.is_overdue
    }

    pub(crate) fn confirm(&mut self, node: NodeId, confirmation: LeaseLimit) {
        if confirmation.term == self.demand.term && confirmation.number >= self.lowered {
            self.confirmations[usize::from(node.slot())] = Some((node, confirmation));
        }
    }

    /// Counts the confirmations of members. Returns whether waiting requests have to try again.
    pub(crate) fn count(&mut self, members: &Membership, now: Instant) -> bool {
        for of_slot in &mut self.confirmations {
            of_slot.take_if(|(node, _)| !members.contains(*node));
        }
        let mut seconds = self.confirmations.map(|of| of.map_or(0, |(_, limit)| limit.seconds));
        seconds.sort_unstable();
        let confirmed = seconds[SLOT_COUNT_MAX - self.majority];
        let has_grown = confirmed > std::mem::replace(&mut self.confirmed_seconds, confirmed);
        let since = self.short_since.filter(|_| !has_grown).unwrap_or(now);
        self.short_since = (confirmed < self.demand.seconds).then_some(since);
        let is_overdue =
            self.short_since.is_some() && since.until(now) >= LEASE_CONFIRMATION_TIME_MAX;
        std::mem::replace(&mut self.is_overdue, is_overdue) != is_overdue || has_grown
    }

    /// Whether a majority has confirmed these processes.
    pub(crate) fn has_confirmed(&self, joined: u64) -> bool {
        let confirmations = self.confirmations.iter().flatten();
        confirmations.filter(|(_, limit)| limit.joined == joined).count() >= self.majority
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Instant = Instant::from_nanos(0);

    fn node(slot: u8) -> NodeId {
        NodeId::new(1, slot).expect("a slot")
    }

    fn members(count: u8) -> Membership {
        let voters = (0..count).map(node).collect();
        Membership { voters, outgoing: Vec::new(), learners: Vec::new(), generations: [1; 5] }
    }

    fn confirm(quorum: &mut LeaseQuorum, slots: &[u8], limit: LeaseLimit) {
        for slot in slots {
            quorum.confirm(node(*slot), limit);
        }
        quorum.count(&members(5), NOW);
    }

    #[test]
    fn a_lease_needs_a_majority_of_the_members_in_this_term() {
        let mut quorum = LeaseQuorum::new(5, 7, 0, NOW);
        assert!(matches!(quorum.admit(30), Admission::Later));
        let demand = quorum.take_demand().expect("raised");
        confirm(&mut quorum, &[0, 1, 1], demand);
        confirm(&mut quorum, &[2], LeaseLimit { term: 6, ..demand });
        assert!(matches!(quorum.admit(30), Admission::Later));
        confirm(&mut quorum, &[4], demand);
        assert!(matches!(quorum.admit(30), Admission::Now));
        quorum.count(&members(4), NOW);
        assert!(matches!(quorum.admit(30), Admission::Later), "slot 4 was replaced");
    }

    #[test]
    fn a_lower_demand_makes_earlier_confirmations_void() {
        let mut quorum = LeaseQuorum::new(5, 7, 30, NOW);
        let first = quorum.take_demand().expect("new");
        confirm(&mut quorum, &[0, 1, 2], first);
        for (now, seconds) in [(NOW, 30), (NOW.after(LEASE_REVIEW_PAUSE), 2)] {
            quorum.review(9, || 2, now);
            assert_eq!(quorum.take_demand().map(|demand| demand.seconds), Some(seconds));
        }
        assert!(matches!(quorum.admit(2), Admission::Now));
        assert!(matches!(quorum.admit(30), Admission::Later));
        confirm(&mut quorum, &[0, 1, 2], first);
        assert!(matches!(quorum.admit(30), Admission::Later), "they were on their way");
    }

    #[test]
    fn only_longer_leases_are_refused_if_the_disks_do_not_answer() {
        let mut quorum = LeaseQuorum::new(5, 7, 30, NOW);
        let demand = quorum.take_demand().expect("new");
        confirm(&mut quorum, &[0, 1, 2], LeaseLimit { seconds: 2, ..demand });
        assert!(quorum.count(&members(5), NOW.after(LEASE_CONFIRMATION_TIME_MAX)));
        assert!(matches!(quorum.admit(30), Admission::Never(ErrorCode::NotActive)));
        assert!(matches!(quorum.admit(2), Admission::Now));
        confirm(&mut quorum, &[0, 1, 2], demand);
        assert!(matches!(quorum.admit(30), Admission::Now));
    }
}
