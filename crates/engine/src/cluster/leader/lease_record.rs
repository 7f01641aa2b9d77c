//! What the state directory knows about leases, so that the next life of the identity waits no
//! longer than one of them may really run.
//!
//! The leader demands that the members record the longest lease, and grants it once a majority has
//! confirmed that. A member keeps it until a leader that knows all leases demands less. So every
//! majority of the directories knows every lease, unless a process has run without the directory of
//! its slot.
//!
//! To find that out, each directory also identifies the processes that had joined the cluster. A
//! majority records a new one before that process can take part. So in every majority, a directory
//! that has missed a process of its slot differs from another one.
//!
//! A directory that says that it does not know the leases stands for the longest possible one, and
//! a missing one is in no majority. So such a member confirms everything at once.

use super::lease_quorum::LeaseQuorum;
use crate::cluster::log::versions::VERSION_LEASE_QUORUM;
use crate::cluster::node::replicated::Replicated;
use crate::limits::TOKEN_BLOCK_SIZE;
use crate::peer::message::{LeaseLimit, LeaseRecord, MemberReport, PeerMessage};
use crate::requests::locks::Admission;
use crate::requests::promise::Promise;
use crate::requests::sessions::Sessions;
use crate::requests::{Durability, Engine, Persisted};
use ticketing_lock_core::Instant;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;

/// The log remembers the tokens. Without any, they never reach the limit that a promise has.
pub(crate) const NO_TOKEN: u64 = 0;

const fn limits(lease_seconds_max: u8) -> Persisted {
    Persisted { lease_seconds_max, token_ceiling: TOKEN_BLOCK_SIZE }
}

/// The promise of a process that becomes a member. Its directory does not limit leases yet.
pub(crate) fn first_promise(has_directory: bool) -> Promise {
    let persisted = if has_directory { limits(LEASE_SECONDS_MAX) } else { Persisted::UNLIMITED };
    Promise::new(persisted, Instant::from_nanos(0))
}

/// What leaders have demanded of this member's state directory.
#[derive(Debug, Default)]
pub(crate) struct Demanded {
    /// The latest demand, and the slot of its leader.
    latest: Option<(u8, LeaseLimit)>,
    /// The last answer to it.
    confirmation: Option<LeaseLimit>,
    /// The directory keeps at least this lease.
    seconds: u8,
    /// Whether that includes what earlier processes of the slot have confirmed.
    is_complete: bool,
}

impl Demanded {
    fn receive(&mut self, slot: u8, demand: LeaseLimit) {
        let order = |limit: LeaseLimit| (limit.term, limit.number);
        if self.latest.is_none_or(|(_, latest)| order(latest) <= order(demand)) {
            self.latest = Some((slot, demand));
            self.confirmation = None;
            self.seconds = self.seconds.max(demand.seconds);
        }
    }
}

impl Replicated {
    /// Identifies the processes that have joined the cluster. `None` if this one is no member.
    fn joined(&self) -> Option<u64> {
        let generations = self.log.as_ref()?.membership().generations;
        let count: u64 = generations.iter().map(|generation| u64::from(*generation)).sum();
        Some(self.group.wrapping_add(count))
    }

    /// The same for the state directory. 0 while it must not limit leases.
    fn joined_to_record(&self) -> Option<u64> {
        let log = self.log.as_ref()?;
        let own = log.id();
        // A process that is being replaced must not record its successor.
        let is_newest = log.membership().generations[usize::from(own.slot())] == own.generation();
        let may_limit = self.settings.bootstrap.has_directory && self.demanded.is_complete;
        if may_limit && is_newest { self.joined() } else { Some(0) }
    }

    /// Takes over what the state directory knows about leases, for a process that goes on as a
    /// stopped member. The record covers all that the member has confirmed, because a saved state
    /// is used once. Only a restored snapshot of the disk breaks that, as it does after a crash.
    pub(crate) fn keep_lease_record(&mut self) {
        let leases = self.settings.bootstrap.record.map(|record| record.leases);
        let Some(leases) = leases.filter(|leases| Some(leases.joined) == self.joined()) else {
            return;
        };
        self.recorded_joined = leases.joined;
        (self.demanded.seconds, self.demanded.is_complete) = (leases.seconds_max, true);
        self.replica.promise.set_durability(Durability::Written(limits(leases.seconds_max)));
    }

    /// What the state directory has about leases, as far as this process relies on it.
    pub fn recorded_leases(&self) -> LeaseRecord {
        match self.recorded_joined {
            0 => LeaseRecord::default(),
            joined => {
                let seconds_max = self.replica.promise.last(NO_TOKEN).lease_seconds_max;
                LeaseRecord { joined, seconds_max }
            }
        }
    }

    /// Whether members confirm leases. Until then, no directory limits them.
    const fn has_lease_quorum(&self) -> bool {
        self.replica.version >= VERSION_LEASE_QUORUM
    }

    pub(crate) fn lease_quorum(&mut self) -> Option<&mut LeaseQuorum> {
        self.leadership.as_mut()?.leases.as_mut()
    }

    /// Whether a majority of the state directories, with that of this leader, knows all processes
    /// that have joined.
    pub(crate) fn has_recorded_joined(&self) -> bool {
        let quorum = self.leadership.as_ref().and_then(|of_term| of_term.leases.as_ref());
        let is_confirmed =
            quorum.zip(self.joined()).is_some_and(|(quorum, joined)| quorum.has_confirmed(joined));
        self.joined_to_record() == Some(self.recorded_joined)
            && (is_confirmed || !self.has_lease_quorum())
    }

    /// Decides whether the state directories allow this leader to grant the lease.
    pub(crate) fn admit_lease(&mut self, lease_seconds: u8) -> Admission {
        let of_majority =
            self.lease_quorum().map_or(Admission::Later, |quorum| quorum.admit(lease_seconds));
        self.has_work |= !matches!(of_majority, Admission::Now);
        if !self.replica.promise.covers(lease_seconds, NO_TOKEN) {
            self.replica.promise.want(lease_seconds)
        } else if self.has_lease_quorum() {
            of_majority
        } else {
            Admission::Now
        }
    }

    /// What the state directory has to record next.
    pub(crate) fn leases_to_record(&self) -> Option<LeaseRecord> {
        let joined = self.joined_to_record()?;
        let wanted = self.replica.promise.wanted(NO_TOKEN);
        let is_due = wanted.is_some() || joined != self.recorded_joined;
        let limits = wanted.unwrap_or_else(|| self.replica.promise.last(NO_TOKEN));
        is_due.then_some(LeaseRecord { joined, seconds_max: limits.lease_seconds_max })
    }

    /// Handles what the process that speaks for a member reports about leases.
    pub(crate) fn receive_leases(&mut self, report: &MemberReport) {
        // An earlier process of this member may have confirmed more to a later leader.
        let term = self.log.as_ref().map_or(u64::MAX, |log| log.term());
        if let Some(demand) = report.lease_demand.filter(|demand| demand.term == term) {
            self.demanded.receive(report.node.slot(), demand);
        }
        if let Some((quorum, confirmation)) = self.lease_quorum().zip(report.lease_confirmation) {
            quorum.confirm(report.node, confirmation);
        }
    }

    /// Demands, follows and confirms whatever has changed about leases.
    pub(crate) fn review_leases(&mut self, sessions: &mut Sessions, now: Instant) {
        let Some(joined) = self.joined() else { return };
        self.demand_leases(joined, now);
        self.follow_demand(joined, now);
        self.confirm_leases(joined);
        if let (Some(log), Some(leadership)) = (&self.log, &mut self.leadership)
            && leadership.leases.as_mut().is_some_and(|quorum| quorum.count(log.membership(), now))
        {
            sessions.wake_stalled();
        }
        let untold = self.leadership.as_mut().map(|of_term| std::mem::take(&mut of_term.untold));
        for (incarnation, node) in untold.unwrap_or_default() {
            self.send_admitted(node.slot(), incarnation, node);
        }
    }

    fn demand_leases(&mut self, joined: u64, now: Instant) {
        let has_quorum = self.has_lease_quorum();
        let (Some(log), Some(leadership)) = (&self.log, &mut self.leadership) else { return };
        let (own, replica, members) = (&self.settings.bootstrap, &self.replica, log.membership());
        // The first entry of a life has the leases of the last one. While a slot has two members,
        // the new one does not learn what the old one confirms.
        let is_complete = has_quorum
            && leadership.has_applied_own_entry
            && members.learners.is_empty()
            && !members.is_joint();
        // The directories already have the last demand, so a new leader waits for no disk.
        let first = || LeaseQuorum::new(own.slot_count, log.term(), self.demanded.seconds, now);
        let quorum = leadership.leases.get_or_insert_with(first);
        let in_use = || {
            let longest = replica.table.longest_lease().max(replica.promise.used_lately(now));
            // A cluster without directories has no reason to delay a longer lease.
            if own.has_directory { longest } else { LEASE_SECONDS_MAX }
        };
        quorum.review(if is_complete { joined } else { 0 }, in_use, now);
        if let Some(demand) = quorum.take_demand() {
            self.demanded.receive(own.slot, demand);
            self.report(|report| report.lease_demand = Some(demand));
        }
    }

    fn follow_demand(&mut self, joined: u64, now: Instant) {
        // A learner may have been removed without knowing it.
        let is_voter = self.log.as_ref().is_some_and(|log| log.membership().is_voter(log.id()));
        let demanded = &mut self.demanded;
        if let Some((_, demand)) = demanded.latest
            && is_voter
            && demand.joined == joined
        {
            (demanded.seconds, demanded.is_complete) = (demand.seconds, true);
        }
        let (table, promise) = (&self.replica.table, &mut self.replica.promise);
        if !promise.covers(demanded.seconds, NO_TOKEN) {
            promise.want(demanded.seconds);
        } else if demanded.is_complete {
            promise.review(|| table.longest_lease().max(demanded.seconds), now);
        }
    }

    fn confirm_leases(&mut self, joined: u64) {
        let Some((leader, demand)) = self.demanded.latest else { return };
        let is_recorded = self.joined_to_record() == Some(self.recorded_joined);
        let confirmation = LeaseLimit {
            // The directory may drop at any time what goes beyond the demand.
            seconds: demand.seconds.min(self.replica.promise.last(NO_TOKEN).lease_seconds_max),
            joined: if is_recorded { joined } else { 0 },
            ..demand
        };
        if self.demanded.confirmation.replace(confirmation) == Some(confirmation) {
            return;
        }
        let Some(empty) = self.empty_report() else { return };
        let report = MemberReport { lease_confirmation: Some(confirmation), ..empty };
        if leader == self.settings.bootstrap.slot {
            self.receive_leases(&report);
        } else {
            self.send(leader, PeerMessage::Report(report));
        }
    }
}

#[doc(hidden)]
impl Engine<Replicated> {
    /// What the state directory has to record next.
    pub fn leases_to_record(&self) -> Option<LeaseRecord> {
        self.locks.leases_to_record()
    }

    /// Notes that the state directory has this record, and wakes stalled sessions.
    pub fn leases_recorded(&mut self, record: LeaseRecord) {
        self.locks.recorded_joined = record.joined;
        self.set_lease_durability(Durability::Written(limits(record.seconds_max)));
        self.locks.review_leases(&mut self.sessions, self.locks.replica.now);
    }

    /// While the state directory cannot be written: the longest lease that it has recorded.
    pub fn recorded_lease_limit(&self) -> Option<u8> {
        self.locks.replica.promise.lease_limit(NO_TOKEN)
    }

    /// Notes the state of the state directory, and wakes stalled sessions.
    pub fn set_lease_durability(&mut self, durability: Durability) {
        self.locks.replica.promise.set_durability(durability);
        self.sessions.wake_stalled();
    }
}
