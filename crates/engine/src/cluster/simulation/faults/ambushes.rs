//! Faults that wait for a rare moment. An election or a step of a replacement takes a millisecond,
//! so a fault at a random time would almost never meet it.

use super::severed::NOTICE_MICROSECONDS_MAX;
use crate::cluster::node::view::View;
use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::event::Event;
use crate::peer::ids::Incarnation;
use crate::peer::message::PeerMessage;
use ticketing_raft_log::Role;

/// Too short for an election, and long enough for a new process to connect.
const HICCUP_MICROSECONDS: u64 = 200_000;
/// Much longer than an election.
const ABSENCE_MICROSECONDS: u64 = 8_000_000;

/// The short stages in the life of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// It leads, and none of its entries is applied yet.
    Elected,
    /// It leads, and has proposed to admit the process in this slot.
    Admitting(u8),
    /// It is a learner that knows the leader, before and after it has a snapshot.
    Learning { has_state: bool },
    /// It is replacing the earlier process of its slot.
    Replacing,
}

impl Stage {
    fn describe(self) -> String {
        match self {
            Self::Elected => "newly elected".into(),
            Self::Admitting(slot) => format!("admitting slot {slot}"),
            Self::Learning { has_state: false } => "waiting for its first snapshot".into(),
            Self::Learning { has_state: true } => "waiting to become a voter".into(),
            Self::Replacing => "replacing its predecessor".into(),
        }
    }

    fn of(locks: &View<'_>) -> Option<Self> {
        let log = locks.log?;
        let members = log.membership();
        match locks.leadership {
            Some(leadership) if !leadership.has_applied_own_entry() => Some(Self::Elected),
            Some(leadership) => {
                leadership.admissions().proposed().next().map(|(slot, _)| Self::Admitting(slot))
            }
            None if log.role() == Role::Learner => {
                log.leader().map(|_| Self::Learning { has_state: log.applied() > 0 })
            }
            None => (members.is_joint() && !members.outgoing.contains(&log.id()))
                .then_some(Self::Replacing),
        }
    }
}

/// An admission that the network holds back until the same process gets another one.
pub(crate) struct LateAdmission {
    from: u8,
    incarnation: Incarnation,
    message: PeerMessage,
}

impl Simulation {
    /// May set an ambush for a process that has just entered a stage.
    pub(crate) fn watch_stage(&mut self, slot: u8) {
        let Some(process) = &mut self.slots[usize::from(slot)] else { return };
        let stage = Stage::of(&process.view());
        let is_new = std::mem::replace(&mut process.stage, stage) != stage;
        if is_new && stage == Some(Stage::Elected) {
            if !process.late_requests.is_empty() {
                tell!(self, Healed, "the delayed requests reach slot {slot}");
            }
            process.late_requests.drain(..).for_each(|request| self.world.after(1, request));
        }
        if let Some(stage) = stage.filter(|_| is_new && self.takes_ambush()) {
            self.world.after(1, Event::Ambush { slot, stage });
        }
    }

    fn takes_ambush(&mut self) -> bool {
        let count = &mut self.conditions.ambush_count;
        let takes = self.is_faulting && *count > 0 && self.world.random.one_in(3);
        *count -= u8::from(takes);
        takes
    }

    pub(crate) fn ambush(&mut self, slot: u8, stage: Stage) {
        let Some(leader) = self.leader() else { return };
        tell!(self, Fault, "an ambush finds slot {slot} {}", stage.describe());
        let others = (0..self.slots.len() as u8).filter(|other| *other != slot);
        match (stage, self.world.random.below(3)) {
            (Stage::Elected, 0) => self.crash_if_survivable(slot),
            (Stage::Elected, _) => others.for_each(|other| self.cut(other, slot)),
            (Stage::Admitting(joiner), _) => {
                others.for_each(|other| self.pause_for(other, HICCUP_MICROSECONDS));
                self.crash_if_survivable(joiner);
            }
            (_, 0) => self.crash_if_survivable(leader),
            (_, 1) if self.may_lose_majority() => self.crash_together(others),
            _ => {
                self.crash_if_survivable(slot);
                for other in others.filter(|other| *other != leader) {
                    self.pause_for(other, ABSENCE_MICROSECONDS);
                }
            }
        }
    }

    /// Returns the request, or holds it back until its receiver leads. The client then gives the
    /// connection up, and withdraws the request at the present leader.
    pub(crate) fn hold_back(&mut self, slot: u8, client: usize, request: Event) -> Option<Event> {
        let may = self.is_faulting && self.conditions.is_restless && self.clients[client].withdraws;
        if !may || self.leader().is_none_or(|leader| leader == slot) {
            return Some(request);
        }
        self.slots[usize::from(slot)].as_mut()?.late_requests.push(request);
        tell!(self, Fault, "a request of client {client} is delayed until slot {slot} leads");
        self.sever(slot, client, NOTICE_MICROSECONDS_MAX);
        None
    }

    /// Delivers an admission, or holds it back while leadership moves.
    pub(crate) fn deliver_admission(
        &mut self,
        from: u8,
        incarnation: Incarnation,
        to: u8,
        message: PeerMessage,
    ) {
        let holds_back = self.takes_ambush();
        let Some(process) = &mut self.slots[usize::from(to)] else { return };
        let target = process.incarnation;
        if let Some(late) = process.late_admission.take() {
            tell!(self, Healed, "the delayed admission from slot {} reaches slot {to}", late.from);
            self.deliver(late.from, late.incarnation, (to, target), late.message);
        } else if holds_back && process.view().log.is_none() {
            process.late_admission = Some(LateAdmission { from, incarnation, message });
            tell!(self, Fault, "the admission from slot {from} to slot {to} is delayed");
            self.transfer_leadership(from);
            return self.cut(from, to);
        }
        self.deliver(from, incarnation, (to, target), message);
    }
}
