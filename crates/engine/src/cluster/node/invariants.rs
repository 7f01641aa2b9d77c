//! The rules that a node's state must obey between any two calls. The simulations check them.
//!
//! A part of the node checks its own fields, and this file checks that the parts agree.

use super::Node;
use super::process::Process;
use super::roles::{Role, Standing};
use crate::cluster::leader::hand_over::Stage;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::log::old_leases::OldLeases;
use crate::cluster::membership::member::Member;
use crate::requests::locks::Locks;
use crate::requests::sessions::Sessions;
use ticketing_lock_core::Instant;
use ticketing_raft_log::{NodeId, Role as LogRole};

impl Node {
    /// Panics if the state is inconsistent. Its cost grows with the number of sessions and of
    /// unanswered requests, but not with the size of the lock table, which has its own check.
    pub(crate) fn check_invariants(&self, sessions: &Sessions) {
        self.check_links();
        self.check_hand_over(sessions);
        for session in sessions.asleep() {
            let will_wake = self.process.has_stalled || self.is_undecided(session);
            assert!(will_wake, "nothing will wake the stalled {session:?}");
        }
        if let Some(journal) = &self.process.journal {
            let is_running = self.process.exit.is_none();
            journal.check_invariants(self.standing.member().filter(|_| is_running));
        }

        match self.standing.member() {
            Some(member) => self.check_member(member),
            None => assert_eq!(self.process.bootstrap.member(), None, "a member has no log"),
        }
        match &self.standing {
            Standing::Member(member, Role::Leader(own)) => self.check_leader(member, own, sessions),
            _ => assert_eq!(sessions.in_flight_count(), 0, "only a leader owes replies"),
        }
    }

    const fn is_leader(&self) -> bool {
        self.standing.leadership().is_some()
    }

    fn check_links(&self) {
        let Process { settings, peers, bootstrap, outbox, .. } = &self.process;
        for slot in 0..settings.bootstrap.slot_count {
            let linked = peers[slot].linked();
            assert_eq!(bootstrap.linked_to(slot), linked, "two processes in slot {slot}");
            assert_eq!(outbox.has_link(slot), linked.is_some(), "the link to slot {slot}");
        }
    }

    fn check_hand_over(&self, sessions: &Sessions) {
        let Process { hand_over, has_work, .. } = &self.process;
        hand_over.check_invariants(sessions);
        match hand_over.stage() {
            Stage::Inactive | Stage::Done => {}
            Stage::Following => assert!(!self.is_leader(), "a stopping leader doesn't hand over"),
            // Only the next `drive` ends the hand-over of a deposed leader.
            stage => assert!(self.is_leader() || *has_work, "a follower is at {stage:?}"),
        }
    }

    fn check_member(&self, member: &Member) {
        let Member { log, replica, epoch, .. } = member;
        assert!(member.is_output_handled(), "the log's output is left for a later call");
        assert_eq!(log.id().slot(), self.process.settings.bootstrap.slot);
        match self.process.bootstrap.member() {
            Some(known) => assert_eq!(known, (epoch.group(), log.id()), "a process has two ids"),
            None => assert!(self.process.exit.is_some(), "a removed member keeps running"),
        }

        assert_eq!(self.is_leader(), log.role() == LogRole::Leader, "the log has another role");
        assert!(self.is_leader() || self.process.single.is_none(), "a single server doesn't lead");
        // A learner that is admitted again starts a new log, but still knows the leader.
        if log.term() > 0 {
            assert_eq!(
                self.standing.leader_slot(),
                log.leader().map(NodeId::slot),
                "the leader's slot"
            );
        }

        let old_leases = OldLeases::of(replica.table(), Instant::from_nanos(0));
        assert_eq!(replica.has_old_leases(), old_leases.is_some(), "the wait for old leases");
    }

    fn check_leader(&self, member: &Member, leadership: &Leadership, sessions: &Sessions) {
        let Member { log, replica, .. } = member;
        leadership.check_invariants(replica, sessions);
        assert!(
            leadership.proposed_version() <= Some(self.process.versions.own()),
            "an unknown version"
        );

        let proposals = leadership.proposals();
        if proposals.count() == 0 {
            assert!(leadership.has_applied_own_entry(), "a term without a first entry");
            let has_waiters = replica.table().waiter_count() > 0;
            assert!(!(has_waiters && self.process.drain.is_on()), "a drain has left waiters");
        } else if proposals.in_flight_size_bytes() == 0 {
            let is_blocked = !log.is_written() || log.is_handing_over();
            assert!(self.process.has_work || is_blocked, "nothing will propose the open batch");
        }
    }
}
