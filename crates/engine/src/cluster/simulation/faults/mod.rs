//! Injected faults.

pub(super) mod ambushes;
mod endings;
mod flood;
mod forced_releases;
mod freezes;
mod impostors;
mod operator;
pub(super) mod restarts;
pub(super) mod severed;

use crate::cluster::disk::Side;
use crate::cluster::simulation::timeline::{Seconds, tell};
use crate::cluster::simulation::world::event::Event;
use crate::cluster::simulation::world::{Process, Simulation};
use crate::peer::ids::Incarnation;
use crate::peer::message::{EpochStart, FreshStatus, PeerMessage, PeerStatus};
use ticketing_raft_log::{Membership, SnapshotOutcome};
use ticketing_test_models::network::LinkState;

/// Interval at which a stopping process checks whether leadership has been handed over.
pub(crate) const STOP_POLL_MICROSECONDS: u64 = 250_000;
/// Longest time until a crashed node is started again.
const DOWN_MICROSECONDS_MAX: u64 = 3_000_000;
/// The incarnation of a process that was started with the wrong slot.
pub(crate) const MISCONFIGURED: Incarnation = Incarnation(u64::MAX);

impl Simulation {
    /// Runs with random faults. The first one comes after `first` microseconds.
    pub(crate) fn run_with_faults(&mut self, first: u64, duration: u64) {
        tell!(self, Run, "random faults begin");
        self.is_faulting = true;
        self.world.after(first, Event::Fault);
        self.run(duration);
        // Most other faults reopen links, which would hide what a node has forgotten.
        if self.conditions.has_crash_loops && self.term() > 0 {
            self.restart_fault();
        }
        self.end_faults();
    }

    /// All faults but the firewall end by themselves.
    fn end_faults(&mut self) {
        self.is_faulting = false;
        tell!(self, Run, "there will be no new random faults");
        if let Some(slot) = self.conditions.walled_slot.take() {
            tell!(self, Healed, "clients can reach slot {slot} again");
        }
    }

    pub(crate) fn fault(&mut self) {
        if !self.is_faulting {
            return;
        }
        if self.is_single() {
            return self.fault_alone();
        }
        let has_begun = self.term() > 0;
        let pause = if has_begun {
            200_000 + self.world.random.below(1_500_000)
        } else {
            self.world.random.below(200_000)
        };
        self.world.after(pause, Event::Fault);
        let count = self.slots.len() as u8;
        let slot = self.world.random.below(u64::from(count)) as u8;
        let other = (slot + 1 + self.world.random.below(u64::from(count) - 1) as u8) % count;
        if has_begun {
            self.impostor_speaks(slot, other);
            self.strain();
            if self.conditions.has_crash_loops && self.world.random.one_in(5) {
                self.restart_fault();
            }
        }
        if self.slots[usize::from(slot)].is_none() {
            return;
        }
        match self.world.random.below(10) {
            0 => self.cut(slot, other),
            1 => (0..count).filter(|peer| *peer != slot).for_each(|peer| {
                self.cut(slot, peer);
                self.cut(peer, slot);
            }),
            2 => self.pause(slot),
            3 => self.crash_if_survivable(slot),
            4 => {
                // Of five nodes, both may be down.
                for slot in [slot, other] {
                    if self.may_end(slot) {
                        self.crash_and_stay_down(slot);
                    }
                }
            }
            5 => {
                tell!(self, Fault, "slot {slot} and slot {other} are briefly disconnected");
                self.break_link(slot, other);
                self.world.after(100_000, Event::Connect { slot });
            }
            6 if self.may_lose_majority() && self.world.random.one_in(3) => {
                (0..count).for_each(|slot| self.stop(slot));
            }
            6 if self.is_durable(slot) || self.may_crash(slot) && self.stopping.is_none() => {
                self.stop(slot);
            }
            7 => self.misconfigured_process_speaks(slot, other),
            8 if self.may_lose_majority() => {
                if self.all_slots().all(|slot| self.is_durable(slot)) {
                    self.endanger_directory(slot);
                }
                // At least a majority.
                let survivors = self.world.random.below(u64::from(count / 2 + 1)) as u8;
                let slots = (0..count - survivors).map(|distance| (slot + distance) % count);
                if self.world.random.one_in(3) {
                    self.crash_together(slots);
                } else {
                    self.cut_power(slots);
                }
            }
            9 => self.disk_fault(slot),
            _ => {}
        }
    }

    /// Whether the slot's process may end at any moment, because it has a state directory.
    fn is_durable(&self, slot: u8) -> bool {
        self.disks[usize::from(slot)].is_some() && self.corrupted.is_empty()
    }

    /// Whether the cluster has to come back after the end of the slot's process.
    pub(crate) fn may_end(&self, slot: u8) -> bool {
        self.is_durable(slot) || self.may_crash(slot)
    }

    pub(crate) fn may_lose_majority(&self) -> bool {
        let durable_count = self.all_slots().filter(|slot| self.is_durable(*slot)).count();
        durable_count + 1 >= self.slots.len() && self.all_slots().all(|slot| self.may_end(slot))
    }

    pub(crate) fn crash_if_survivable(&mut self, slot: u8) {
        if self.may_end(slot) {
            self.endanger_directory(slot);
            match self.world.random.below(3) {
                0 if self.is_spare(slot) && self.has_log(slot) => self.copy_incompletely(slot),
                0 | 1 => self.crash(slot),
                _ => self.cut_power([slot]),
            }
        }
    }

    /// Stops a node, and starts it with a log file that lacks its end.
    pub(crate) fn copy_incompletely(&mut self, slot: u8) {
        self.stop_at_once(slot);
        self.drop_cache(slot);
        let side = Side::BOTH[self.world.random.below(2) as usize];
        let files = self.disk(slot).files.clone();
        if files.has_member() {
            tell!(self, Fault, "a log file of slot {slot} is truncated, as by an incomplete copy");
            files.directory().cut_log(side, |size| self.world.random.below(size));
        }
        self.start(slot);
    }

    /// Whether the cluster can do without the slot's directory.
    fn is_spare(&self, slot: u8) -> bool {
        self.is_durable(slot) && self.running(slot).is_some() && self.may_crash(slot)
    }

    /// May lose the directory of a node that crashes, if the cluster can do without it.
    fn endanger_directory(&mut self, slot: u8) {
        if self.is_spare(slot) && self.world.random.one_in(3) {
            self.lose_directory(slot);
        }
    }

    /// Has a leader that does not stop pass its leadership on. Returns the slot of the successor.
    pub(crate) fn transfer_leadership(&mut self, leader: u8) -> Option<u8> {
        let process = self.slots[usize::from(leader)].as_mut()?;
        let now = process.local(self.world.now);
        let successor = process.view_mut().member?.hand_over(now)?.slot();
        tell!(self, Fault, "slot {leader} is made to pass its leadership to slot {successor}");
        Some(successor)
    }

    /// Drops everything in one direction for a while, then breaks the connection.
    pub(crate) fn cut(&mut self, from: u8, to: u8) {
        tell!(self, Fault, "the link from slot {from} to slot {to} silently drops everything");
        self.world.set_link(from, to, LinkState::Silent);
        let time = 100_000 + self.world.random.below(3_000_000);
        self.world.after(time, Event::Heal { from, to });
    }

    /// A process that was started with the wrong slot connects, sends messages and disconnects.
    fn misconfigured_process_speaks(&mut self, node: u8, slot: u8) {
        tell!(self, Fault, "a misconfigured new process tells slot {node} that it is slot {slot}");
        let own = self.slots[usize::from(node)].as_ref().expect("lives").incarnation;
        let mut incarnations = vec![MISCONFIGURED; self.slots.len()];
        incarnations[usize::from(node)] = own;
        let may_bootstrap = self.world.random.one_in(2);
        let fresh = PeerMessage::Status(PeerStatus::Fresh(FreshStatus {
            may_bootstrap,
            ..FreshStatus::default()
        }));
        let says = match self.world.random.below(4) {
            0 => vec![fresh, PeerMessage::Join],
            1 => vec![
                fresh,
                PeerMessage::Prepare {
                    round: MISCONFIGURED.0,
                    incarnations,
                    epoch_start: EpochStart::default(),
                },
            ],
            _ => vec![fresh],
        };
        for message in says {
            self.receive_from_misconfigured(node, slot, message);
        }
        if self.world.random.one_in(2) {
            self.with(node, own, |process, now| {
                process.engine.peer_closed(slot, MISCONFIGURED, now)
            });
        }
    }

    pub(crate) fn stop(&mut self, slot: u8) {
        if self.slots[usize::from(slot)].is_none() {
            return;
        }
        self.stopping = self.stopping.or((!self.is_durable(slot)).then_some(slot));
        let incarnation = self.begin_hand_over(slot);
        self.world.after(STOP_POLL_MICROSECONDS, Event::Stop { slot, incarnation });
    }

    /// Starts a planned stop of the slot's process and returns its incarnation.
    pub(crate) fn begin_hand_over(&mut self, slot: u8) -> Incarnation {
        tell!(self, Operator, "asks slot {slot} to stop gracefully");
        let incarnation = self.slots[usize::from(slot)].as_ref().expect("lives").incarnation;
        self.with(slot, incarnation, |process, now| process.engine.begin_hand_over(now));
        incarnation
    }

    pub(crate) fn continue_stop(&mut self, slot: u8, incarnation: Incarnation) {
        let now = self.world.now;
        let Some(process) = self.process(slot, incarnation) else { return };
        let is_handed_over = process.engine.is_handed_over(process.local(now));
        if is_handed_over && self.is_durable(slot) {
            self.stop_for_a_while(slot);
        } else if is_handed_over && self.may_crash(slot) {
            self.end_as(slot, "stops");
            self.start(slot);
        } else {
            self.world.after(STOP_POLL_MICROSECONDS, Event::Stop { slot, incarnation });
        }
    }

    pub(crate) fn pause(&mut self, slot: u8) {
        let time = 100_000 + self.world.random.below(3_000_000);
        self.pause_for(slot, time);
    }

    pub(crate) fn pause_for(&mut self, slot: u8, time: u64) {
        let until = self.world.now + time;
        if let Some(process) = &mut self.slots[usize::from(slot)] {
            process.paused_until = until;
            tell!(self, Fault, "slot {slot} is paused until {}", Seconds(until));
            let incarnation = process.incarnation;
            self.world.at(until, Event::Resume { slot, incarnation });
        }
    }

    /// Whether a majority of active voters is left without this slot's state. The slot may be in
    /// any state, so a process can crash repeatedly while it joins.
    pub(crate) fn may_crash(&self, slot: u8) -> bool {
        let count = self.slots.len() as u8;
        if self.logs().next().is_none() {
            // During the bootstrap only one slot ever crashes.
            return slot == (self.seed % u64::from(count)) as u8;
        }
        // A new process would copy the wrong value, and two nodes with it may be a majority.
        let is_wrong = |other| {
            self.is_corrupted(other)
                || !self.corrupted.is_empty() && self.slots[usize::from(other)].is_none()
        };
        let others = (0..count).filter(|other| *other != slot);
        !others.clone().any(is_wrong)
            && others.filter(|other| self.is_active_voter(*other)).count() > self.slots.len() / 2
    }

    /// Whether the slot's process counts for every majority, and is not about to lose its state. A
    /// replacement is over only when all nodes know it: the leader may take the news with it.
    pub(crate) fn is_active_voter(&self, slot: u8) -> bool {
        let Some(own) = self.logs().find(|log| log.id().slot() == slot) else { return false };
        let counts = |members: &Membership| {
            members.is_voter(own.id())
                && (!members.is_joint() || members.outgoing.contains(&own.id()))
                && members.learner_in(slot).is_none()
        };
        self.stopping != Some(slot)
            && (self.has_log(slot) || self.disks[usize::from(slot)].is_none())
            && self.logs().all(|log| !log.is_change_unwritten())
            && own.applied() > 1
            && self.logs().all(|log| log.applied() == 0 || counts(log.membership()))
    }

    pub(crate) fn crash_and_stay_down(&mut self, slot: u8) {
        self.endanger_directory(slot);
        if self.end(slot) {
            self.drop_cache(slot);
            let time = self.world.random.below(DOWN_MICROSECONDS_MAX);
            self.world.after(time, Event::Start { slot });
        }
    }

    /// Kills the slot's process, and starts a new one.
    pub(crate) fn crash(&mut self, slot: u8) {
        self.crash_together([slot]);
    }

    /// Kills these processes at the same time, and starts new ones.
    pub(crate) fn crash_together(&mut self, slots: impl IntoIterator<Item = u8>) {
        let running: Vec<_> = slots.into_iter().filter(|slot| self.end(*slot)).collect();
        running.into_iter().for_each(|slot| self.start(slot));
    }

    /// Kills the slot's process. Returns whether there was one.
    pub(crate) fn end(&mut self, slot: u8) -> bool {
        self.end_as(slot, "is killed")
    }

    /// Ends the slot's process. The timeline says `how`, unless the process had to exit anyway.
    pub(crate) fn end_as(&mut self, slot: u8, how: &str) -> bool {
        self.tell_events(slot);
        let is_corrupted = self.is_corrupted(slot);
        let Some(mut dead) = self.slots[usize::from(slot)].take() else { return false };
        let how = if dead.engine.exit().is_some() { "exits" } else { how };
        tell!(self, Process, "slot {slot} (incarnation {}) {how}", dead.incarnation);

        self.interrupt_job(slot, &mut dead);
        // Its directory may or may not have the wrong value.
        if is_corrupted && dead.engine.exit().is_none() && self.has_log(slot) {
            self.lose_directory(slot);
        }
        self.disconnect(slot, dead);
        true
    }

    /// Closes the connections of a process that has ended.
    fn disconnect(&mut self, slot: u8, mut dead: Process) {
        self.stopping = self.stopping.filter(|stopping| *stopping != slot);
        // Snapshot transfers to this process fail.
        for event in std::mem::take(&mut dead.backlog) {
            if let Event::Snapshot { from: slot, incarnation, message, .. } = event {
                let (to, outcome) = (message.to, SnapshotOutcome::Failed);
                self.world.after(200, Event::SnapshotEnd { slot, incarnation, to, outcome });
            }
        }
        for peer in (0..self.slots.len() as u8).filter(|peer| *peer != slot) {
            for (from, to) in [(slot, peer), (peer, slot)] {
                let is_up = self.world.is_up(from, to);
                self.world.set_link(
                    from,
                    to,
                    if is_up { LinkState::Up } else { LinkState::Silent },
                );
            }
            if let Some(process) = &mut self.slots[usize::from(peer)] {
                process.engine.set_link(slot, None);
                let (incarnation, peer_incarnation) = (process.incarnation, dead.incarnation);
                let event =
                    Event::PeerClosed { slot: peer, incarnation, peer: slot, peer_incarnation };
                self.world.after(200 + self.world.distance, event);
            }
        }
        for client in dead.sessions.into_keys() {
            self.clients[client].disconnected(slot, self.world.now);
            self.record(client);
        }
    }
}
