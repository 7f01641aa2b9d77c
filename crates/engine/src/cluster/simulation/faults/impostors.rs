//! Messages that a member must not act on, at any moment of a run. The damage would show only after
//! several further faults, so the refusal itself is checked.

use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::Simulation;
use crate::peer::hello::PeerProcess;
use crate::peer::ids::{GroupId, Incarnation};
use crate::peer::message::PeerMessage;
use crate::peer::version::Version;
use ticketing_raft_log::{Body, MemberStatus, Message, NodeId, RaftLog, Role};

/// The incarnation of a second process in some slot.
const IMPOSTOR: Incarnation = Incarnation(u64::MAX - 1);
/// No slot has so many processes in one run.
const UNUSED_GENERATION: u32 = 1_000;

impl Simulation {
    /// A member gets a message in the name of the `other` slot.
    pub(crate) fn impostor_speaks(&mut self, slot: u8, other: u8) {
        let choice = self.world.random.below(4);
        let Some(process) = self.running(slot) else { return };
        let Some((group, _)) = process.engine.member() else { return };
        let known = process.view().lineages.heard().find(|node| node.slot() == other);
        let unknown = NodeId::new(UNUSED_GENERATION, other).expect("valid");
        match (choice, known) {
            (0, _) => self.claim_leadership(
                slot,
                GroupId(group.0 ^ 1),
                unknown,
                "a member of another group",
            ),
            (1, Some(node)) => self.claim_leadership(slot, group, node, "a copy of a member"),
            (2, _) => self.admit_again(slot, other),
            _ => self.ask_for_taken_slot(other),
        }
    }

    fn claim_leadership(&mut self, slot: u8, group: GroupId, from: NodeId, sender: &str) {
        tell!(self, Fault, "{sender} tells slot {slot} that it leads as {from}");
        let own = self.running(slot).expect("runs").incarnation;
        self.with(slot, own, |process, now| {
            let log = process.view().log.expect("is a member");
            let (to, term) = (log.id(), log.term());
            let body = Body::Heartbeat { commit: 0, unneeded: 0 };
            let message = Message { from, to, term: term + 1, body };
            let message = PeerMessage::Raft { group, message };
            process.engine.peer_message(from.slot(), IMPOSTOR, message, now).expect("valid");
            let after = process.view().log.map(RaftLog::term);
            assert!(after == Some(term), "{to} follows {sender}");
        });
    }

    /// A voter is offered a new id. It would forget its votes and its log.
    fn admit_again(&mut self, slot: u8, other: u8) {
        tell!(self, Fault, "slot {slot}, if a voter, gets a stray admission from slot {other}");
        let own = self.running(slot).expect("runs").incarnation;
        self.with(slot, own, |process, now| {
            let locks = process.view();
            let voter = locks.log.filter(|log| log.role() != Role::Learner);
            let (Some(log), Some(sender)) = (voter, locks.bootstrap.linked_to(other)) else {
                return;
            };
            let (group, id) = (locks.group, log.id());
            let node = NodeId::new(id.generation() + 1, slot).expect("valid");
            let message = PeerMessage::Admitted { group, node, token_floor: 0 };
            process.engine.peer_message(other, sender, message, now).expect("valid");
            assert!(process.engine.member() == Some((group, id)), "voter {id} has changed its id");
        });
    }

    /// For a moment, the address of a slot leads to a new process, while the leader still hears the
    /// old one.
    fn ask_for_taken_slot(&mut self, slot: u8) {
        let Some(leader) = self.leader() else { return };
        let (Some(process), Some(old)) = (self.running(leader), self.running(slot)) else { return };
        let version = old.view().versions.own();
        let old = PeerProcess { incarnation: old.incarnation, version };
        let locks = process.view();
        let lives =
            |member: &MemberStatus| member.id.slot() == slot && member.is_heard == Some(true);
        let is_heard = locks.log.expect("leads").status().members.iter().any(lives);
        if !is_heard || locks.bootstrap.linked_to(slot) != Some(old.incarnation) {
            return;
        }
        tell!(self, Fault, "a second process asks slot {leader} to admit it as slot {slot}");
        self.with(leader, process.incarnation, |process, now| {
            let new = PeerProcess { incarnation: IMPOSTOR, version: Version::NEWEST };
            process.engine.set_link(slot, Some(new));
            process.engine.peer_message(slot, IMPOSTOR, PeerMessage::Join, now).expect("valid");
            process.engine.set_link(slot, Some(old));
            let leadership = process.view().leadership.expect("leads");
            let is_admitted = leadership.admissions().proposed().any(|it| it == (slot, IMPOSTOR));
            assert!(!is_admitted, "slot {slot} is given away while its process lives");
        });
    }
}
