//! A simulated cluster: processes, faults and the properties that must hold.

mod promotions;
mod stops;

use crate::machine::{TestMachine, chain};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use ticketing_raft_log::{
    Body, Event, MembershipChange, Message, NodeId, Output, ProposalId, RaftLog, Role, SavedLog,
    SnapshotOutcome, StepFault,
};
use ticketing_test_models::network::{LinkState, World};

const TICK_MICROSECONDS: u64 = 10_000;
const SETTLE_MICROSECONDS: u64 = 15_000_000;

pub(crate) struct Process {
    incarnation: u64,
    /// `None` until the leader has added the process.
    pub(crate) log: Option<RaftLog<TestMachine>>,
    machine: TestMachine,
    out: Output,
    tick_every: u64,
    paused_until: u64,
    /// Messages that arrived while the process was paused.
    backlog: Vec<Message>,
    /// Processes that this leader is adding, by proposal.
    admissions: BTreeMap<ProposalId, u64>,
    /// Processes that this leader has added, in case they ask again.
    admitted: BTreeMap<u64, NodeId>,
    role: Role,
}

pub(crate) enum SimEvent {
    Tick { slot: u8, incarnation: u64 },
    Deliver { epoch: u64, message: Box<Message> },
    LinkClosed { slot: u8, incarnation: u64, peer: NodeId },
    Admitted { slot: u8, incarnation: u64, id: NodeId },
    Propose,
    Fault,
    Resume { slot: u8, incarnation: u64 },
    SnapshotSent { slot: u8, incarnation: u64, peer: NodeId, outcome: SnapshotOutcome },
    Return { slot: u8, saved: Box<(SavedLog, TestMachine)> },
}

pub(crate) struct Cluster {
    pub(crate) world: World<SimEvent>,
    pub(crate) slots: Vec<Option<Process>>,
    incarnations: u64,
    seed: u64,
    next_value: u64,
    proposed: BTreeMap<(u64, ProposalId), u64>,
    /// The value and the hash of each applied index, from the first node that applied it.
    agreed: BTreeMap<u64, (u64, u64)>,
    values: BTreeSet<u64>,
    acknowledged: BTreeSet<u64>,
    leaders: BTreeMap<u64, NodeId>,
    ids: BTreeSet<NodeId>,
    promotions: promotions::Promotions,
    trace: u64,
    faulting: bool,
    /// Whether entries are proposed continuously.
    busy: bool,
}

impl Cluster {
    pub(crate) fn new(seed: u64, slot_count: u8) -> Self {
        let mut cluster = Self {
            world: World::new(seed, usize::from(slot_count)),
            slots: Vec::new(),
            incarnations: 0,
            seed,
            next_value: 1,
            proposed: BTreeMap::new(),
            agreed: BTreeMap::new(),
            values: BTreeSet::new(),
            acknowledged: BTreeSet::new(),
            leaders: BTreeMap::new(),
            ids: BTreeSet::new(),
            promotions: promotions::Promotions::default(),
            trace: 0,
            faulting: false,
            busy: true,
        };
        let voters: Vec<_> =
            (0..slot_count).map(|slot| NodeId::new(1, slot).expect("valid")).collect();
        for id in &voters {
            let process = cluster.process(id.slot());
            cluster.slots.push(Some(process));
            cluster.ids.insert(*id);
            let log = RaftLog::bootstrap(*id, &voters, seed);
            cluster.live(id.slot()).log = Some(log);
        }
        cluster.world.after(1_000, SimEvent::Propose);
        cluster
    }

    fn process(&mut self, slot: u8) -> Process {
        self.incarnations += 1;
        let incarnation = self.incarnations;
        // Clocks run up to 10 % slow or fast.
        let tick_every = TICK_MICROSECONDS * (90 + self.world.random.below(21)) / 100;
        self.world.after(tick_every, SimEvent::Tick { slot, incarnation });
        Process {
            incarnation,
            log: None,
            machine: TestMachine::default(),
            out: Output::default(),
            tick_every,
            paused_until: 0,
            backlog: Vec::new(),
            admissions: BTreeMap::new(),
            admitted: BTreeMap::new(),
            role: Role::Learner,
        }
    }

    pub(crate) fn live(&mut self, slot: u8) -> &mut Process {
        self.slots[usize::from(slot)].as_mut().expect("lives")
    }

    pub(crate) fn leader(&self) -> Option<u8> {
        let leading = self.slots.iter().flatten().filter_map(|process| process.log.as_ref());
        leading
            .filter(|log| log.role() == Role::Leader)
            .max_by_key(|log| log.term())
            .map(|log| log.id().slot())
    }

    pub(crate) fn trace(&self) -> u64 {
        self.trace
    }

    pub(crate) fn run_with_faults(&mut self, duration: u64) {
        self.faulting = true;
        self.world.after(1_500_000, SimEvent::Fault);
        self.run(duration);
        self.faulting = false;
    }

    pub(crate) fn run(&mut self, duration: u64) {
        let end = self.world.now + duration;
        while let Some(event) = self.world.next(end) {
            self.handle(event);
        }
    }

    fn handle(&mut self, event: SimEvent) {
        self.trace = chain(self.trace, self.world.now);
        match event {
            SimEvent::Tick { slot, incarnation } => self.tick(slot, incarnation),
            SimEvent::Deliver { epoch, message } => self.deliver(epoch, *message),
            SimEvent::LinkClosed { slot, incarnation, peer } => {
                self.with(slot, incarnation, |log, machine, out| {
                    log.link_closed(peer, machine, out)
                });
            }
            SimEvent::Admitted { slot, incarnation, id } => self.admitted(slot, incarnation, id),
            SimEvent::Propose => {
                if self.busy {
                    self.propose();
                }
                let pause = self.world.random.below(20_000);
                self.world.after(pause, SimEvent::Propose);
            }
            SimEvent::Fault if self.faulting => {
                self.fault();
                let pause = 200_000 + self.world.random.below(1_500_000);
                self.world.after(pause, SimEvent::Fault);
            }
            SimEvent::Fault => {}
            SimEvent::Resume { slot, incarnation } => self.resume(slot, incarnation),
            SimEvent::SnapshotSent { slot, incarnation, peer, outcome } => {
                self.with(slot, incarnation, |log, machine, out| {
                    log.snapshot_sent(peer, outcome, machine, out);
                });
            }
            SimEvent::Return { slot, saved } => self.go_on(slot, *saved),
        }
    }

    /// Calls a process and handles its output, unless the process was replaced or is paused.
    fn with(
        &mut self,
        slot: u8,
        incarnation: u64,
        call: impl FnOnce(&mut RaftLog<TestMachine>, &mut TestMachine, &mut Output),
    ) {
        let now = self.world.now;
        let Some(process) = self.slots[usize::from(slot)].as_mut() else { return };
        if process.incarnation != incarnation || process.paused_until > now {
            return;
        }
        if let Some(log) = &mut process.log {
            call(log, &mut process.machine, &mut process.out);
            self.handle_output(slot);
        }
    }

    fn tick(&mut self, slot: u8, incarnation: u64) {
        let Some(process) = self.slots[usize::from(slot)].as_ref() else { return };
        if process.incarnation != incarnation {
            return;
        }
        let tick_every = process.tick_every;
        self.world.after(tick_every, SimEvent::Tick { slot, incarnation });
        if process.log.is_none() && self.world.random.one_in(10) {
            self.request_admission(slot, incarnation);
        }
        self.with(slot, incarnation, |log, machine, out| log.tick(machine, out));
    }

    fn request_admission(&mut self, slot: u8, joiner: u64) {
        let Some(leader) = self.leader() else { return };
        if !self.world.is_up(leader, slot) || !self.world.is_up(slot, leader) {
            return;
        }
        let incarnation = self.live(leader).incarnation;
        if self.live(leader).admissions.values().any(|other| *other == joiner) {
            return;
        }
        if let Some(id) = self.live(leader).admitted.get(&joiner).copied() {
            self.world.after(500, SimEvent::Admitted { slot, incarnation: joiner, id });
            return;
        }
        let mut proposed = None;
        self.with(leader, incarnation, |log, machine, out| {
            proposed = log.admit(slot, machine, out).ok();
        });
        if let Some((proposal, MembershipChange::AddLearner(_))) = proposed {
            self.live(leader).admissions.insert(proposal, joiner);
        }
    }

    fn admitted(&mut self, slot: u8, incarnation: u64, id: NodeId) {
        let seed = self.seed ^ incarnation;
        let Some(process) = self.slots[usize::from(slot)].as_mut() else { return };
        if process.incarnation == incarnation && process.log.is_none() {
            process.log = Some(RaftLog::join(id, seed));
        }
    }

    fn deliver(&mut self, epoch: u64, message: Message) {
        let (from, to) = (message.from.slot(), message.to.slot());
        if !self.world.arrives(from, to, epoch) {
            return;
        }
        let now = self.world.now;
        let Some(process) = self.slots[usize::from(to)].as_mut() else { return };
        if process.paused_until > now {
            process.backlog.push(message);
            return;
        }
        let incarnation = process.incarnation;
        let sender = message.from;
        let mut is_removed = false;
        self.with(to, incarnation, |log, machine, out| {
            if let Err(fault) = log.step(message, machine, out) {
                assert!(!fault.is_violation(), "a valid message was rejected: {fault}");
                is_removed = fault == StepFault::SenderRemoved;
            }
        });
        // The removed process exits and is started again.
        let of = |process: &Process| process.log.as_ref().map(RaftLog::id);
        if is_removed && self.slots[usize::from(from)].as_ref().and_then(of) == Some(sender) {
            self.crash(from, true);
        }
    }

    fn handle_output(&mut self, slot: u8) {
        let process = self.live(slot);
        let incarnation = process.incarnation;
        let messages = take(&mut process.out.messages);
        let events = take(&mut process.out.events);
        let history = take(&mut process.machine.history);
        let acknowledged = take(&mut process.machine.acknowledged);
        let id = process.log.as_ref().expect("runs").id();
        for (index, value, hash) in history {
            let first = *self.agreed.entry(index).or_insert((value, hash));
            assert_eq!(first, (value, hash), "{id} differs at index {index}");
            assert!(self.values.insert(value) || first.0 == value, "applied twice");
        }
        for (proposal, value) in acknowledged {
            assert_eq!(self.proposed.get(&(incarnation, proposal)), Some(&value));
            self.acknowledged.insert(value);
        }
        for event in events {
            self.event(slot, incarnation, id, event);
        }
        for message in messages {
            self.transmit(slot, incarnation, message);
        }
    }

    fn event(&mut self, slot: u8, incarnation: u64, id: NodeId, event: Event) {
        match event {
            Event::Leadership { term, role, .. } => {
                self.live(slot).role = role;
                if role == Role::Leader {
                    let first = *self.leaders.entry(term).or_insert(id);
                    assert_eq!(first, id, "two leaders of term {term}");
                } else {
                    self.live(slot).admissions.clear();
                }
            }
            Event::Membership { proposal, change, refused } => {
                let joiner = proposal.and_then(|p| self.live(slot).admissions.remove(&p));
                if let (Some(joiner), MembershipChange::AddLearner(new), None) =
                    (joiner, change, refused)
                {
                    assert!(self.ids.insert(new), "{new} was given out twice");
                    self.live(slot).admitted.insert(joiner, new);
                    let slot = new.slot();
                    let event = SimEvent::Admitted { slot, incarnation: joiner, id: new };
                    self.world.after(500, event);
                }
            }
            Event::Removed => {
                // A process is only removed after the next one in its slot has taken over.
                assert!(
                    self.slots[usize::from(slot)]
                        .as_ref()
                        .is_some_and(|p| p.incarnation == incarnation)
                );
            }
            Event::SnapshotInstalled { index } => {
                let hash = self.live(slot).machine.hash;
                if let Some(agreed) = self.agreed.range(..=index).next_back() {
                    assert_eq!(agreed.1.1, hash, "snapshot at {index} differs");
                }
            }
        }
    }

    fn transmit(&mut self, slot: u8, incarnation: u64, message: Message) {
        self.promotions.check(&message);
        let to = message.to.slot();
        let snapshot_to = matches!(message.body, Body::Snapshot { .. }).then_some(message.to);
        let up = self.world.is_up(slot, to);
        self.world.send(slot, to, |epoch| SimEvent::Deliver { epoch, message: Box::new(message) });
        if let Some(peer) = snapshot_to {
            let outcome = if up { SnapshotOutcome::Sent } else { SnapshotOutcome::Failed };
            // Before or after the peer's reply.
            let delay = self.world.random.below(5_000);
            let event = SimEvent::SnapshotSent { slot, incarnation, peer, outcome };
            self.world.after(delay, event);
        }
    }

    fn propose(&mut self) {
        let Some(leader) = self.leader() else { return };
        let value = self.next_value;
        self.next_value += 1;
        let incarnation = self.live(leader).incarnation;
        let data = Bytes::copy_from_slice(&value.to_be_bytes());
        // The id is known before the entry can be applied, because ids count up.
        let now = self.world.now;
        let process = self.live(leader);
        if process.paused_until > now {
            return;
        }
        let (log, machine, out) =
            (process.log.as_mut().expect("leads"), &mut process.machine, &mut process.out);
        if let Ok(proposal) = log.propose(data, machine, out) {
            self.proposed.insert((incarnation, proposal), value);
        }
        self.handle_output(leader);
    }

    fn fault(&mut self) {
        let count = self.slots.len() as u8;
        let slot = self.world.random.below(u64::from(count)) as u8;
        let other = (slot + 1 + self.world.random.below(u64::from(count) - 1) as u8) % count;
        match self.world.random.below(8) {
            0 => self.world.set_link(slot, other, LinkState::Silent),
            1 => {
                for peer in (0..count).filter(|peer| *peer != slot) {
                    self.world.set_link(slot, peer, LinkState::Silent);
                    self.world.set_link(peer, slot, LinkState::Silent);
                }
            }
            2 => self.pause(slot),
            3 if self.may_crash(slot) => self.crash(slot, true),
            4 => self.close_link(slot, other),
            5 => self.stop(slot),
            6 => (0..count).for_each(|slot| self.stop(slot)),
            _ => self.heal(),
        }
    }

    fn heal(&mut self) {
        let slots = 0..self.slots.len() as u8;
        for (from, to) in slots.clone().flat_map(|from| slots.clone().map(move |to| (from, to))) {
            if !self.world.is_up(from, to) {
                self.world.set_link(from, to, LinkState::Up);
            }
        }
    }

    /// Whether the other processes would still contain a majority of active voters. A process that
    /// is still joining may crash at any time.
    fn may_crash(&self, slot: u8) -> bool {
        let newest = self.slots.iter().flatten().filter_map(|process| process.log.as_ref());
        let Some(newest) = newest.max_by_key(|log| log.applied()) else { return false };
        let members = newest.membership();
        let is_whole = |process: &Option<Process>| {
            process.as_ref().and_then(|process| process.log.as_ref()).is_some_and(|log| {
                let is_voter = members.is_voter(log.id());
                let was_voter = !members.is_joint() || members.outgoing.contains(&log.id());
                is_voter && was_voter && log.role() != Role::Learner
            })
        };
        let others = (0..).zip(&self.slots).filter(|(other, _)| *other != slot);
        let minority = (self.slots.len() - 1) / 2;
        let broken = others.filter(|(_, process)| !is_whole(process)).count();
        broken < minority && self.slots[usize::from(slot)].is_some()
    }

    fn pause(&mut self, slot: u8) {
        let until = self.world.now + 100_000 + self.world.random.below(3_000_000);
        if let Some(process) = &mut self.slots[usize::from(slot)] {
            process.paused_until = until;
            let incarnation = process.incarnation;
            self.world.at(until, SimEvent::Resume { slot, incarnation });
        }
    }

    fn resume(&mut self, slot: u8, incarnation: u64) {
        let Some(process) = &mut self.slots[usize::from(slot)] else { return };
        if process.incarnation == incarnation {
            for message in take(&mut process.backlog) {
                self.with(slot, incarnation, |log, machine, out| {
                    let _ = log.step(message, machine, out);
                });
            }
        }
    }

    /// Replaces a process by a new one without a log. Peers may or may not notice that it ended.
    fn crash(&mut self, slot: u8, notice: bool) {
        let dead = self.slots[usize::from(slot)].take();
        let id = dead.and_then(|process| process.log).map(|log| log.id());
        self.disconnect(slot, id.filter(|_| notice));
        let process = self.process(slot);
        self.slots[usize::from(slot)] = Some(process);
    }

    /// Closes the connections of a process that has ended. Its peers notice it if `id` is given.
    fn disconnect(&mut self, slot: u8, id: Option<NodeId>) {
        for peer in (0..self.slots.len() as u8).filter(|peer| *peer != slot) {
            let up = self.world.is_up(slot, peer);
            let (state, back) = (self.state(slot, peer), self.state(peer, slot));
            self.world.set_link(slot, peer, state);
            self.world.set_link(peer, slot, back);
            if let (true, Some(id)) = (up, id) {
                let incarnation = self.slots[usize::from(peer)].as_ref().map(|p| p.incarnation);
                if let Some(incarnation) = incarnation {
                    let event = SimEvent::LinkClosed { slot: peer, incarnation, peer: id };
                    self.world.after(200 + self.world.distance, event);
                }
            }
        }
    }

    fn state(&self, from: u8, to: u8) -> LinkState {
        if self.world.is_up(from, to) { LinkState::Up } else { LinkState::Silent }
    }

    /// Closes the connection between two running processes.
    fn close_link(&mut self, slot: u8, other: u8) {
        for (from, to) in [(slot, other), (other, slot)] {
            let state = self.state(from, to);
            self.world.set_link(from, to, state);
            let peer = self.slots[usize::from(from)].as_ref().and_then(|p| p.log.as_ref());
            let peer = peer.map(|log| log.id());
            let incarnation = self.slots[usize::from(to)].as_ref().map(|p| p.incarnation);
            if let (Some(peer), Some(incarnation)) = (peer, incarnation) {
                self.world.after(100, SimEvent::LinkClosed { slot: to, incarnation, peer });
            }
        }
    }

    /// Checks that the cluster recovers by itself when the faults end.
    pub(crate) fn heal_and_check(&mut self) {
        self.heal();
        self.run(SETTLE_MICROSECONDS);
        let before = self.acknowledged.len();
        self.run(2_000_000);
        assert!(self.acknowledged.len() > before + 20, "no progress after healing");
        let leader = self.leader().expect("a leader");
        let status = self.live(leader).log.as_ref().expect("leads").status();
        assert!(!status.is_joint, "{status:?}");
        for slot in 0..self.slots.len() as u8 {
            let log = self.live(slot).log.as_ref().expect("admitted");
            let member = status.members.iter().find(|member| member.id == log.id());
            assert!(member.is_some_and(|member| member.is_voter), "{} in {status:?}", log.id());
            assert!(log.applied() + 20 > status.applied, "{} lags: {status:?}", log.id());
        }
        for value in &self.acknowledged {
            assert!(self.values.contains(value), "acknowledged {value} was lost");
        }
    }

    /// Returns how long nothing is committed after the leader has crashed.
    pub(crate) fn leader_gap(&mut self, notice: bool) -> u64 {
        self.run(3_000_000);
        let leader = self.leader().expect("a leader");
        let died = self.world.now;
        self.crash(leader, notice);
        let before = self.acknowledged.len();
        while self.acknowledged.len() == before {
            self.run(1_000);
            assert!(self.world.now < died + 10_000_000, "no new leader");
        }
        self.world.now - died
    }

    /// Replaces a process while nothing is proposed.
    pub(crate) fn replace_in_silence(&mut self) {
        self.run(3_000_000);
        self.busy = false;
        let slot_count = self.slots.len() as u8;
        let slot = (self.leader().expect("a leader") + 1) % slot_count;
        self.crash(slot, true);
        self.run(3_000_000);
        let leader = self.leader().expect("a leader");
        let status = self.live(leader).log.as_ref().expect("leads").status();
        let log = self.live(slot).log.as_ref().expect("admitted");
        let is_voter = |id| status.members.iter().any(|other| other.id == id && other.is_voter);
        assert!(is_voter(log.id()) && !status.is_joint, "{} in {status:?}", log.id());
    }

    /// Returns how long nothing is committed after a leadership transfer has started.
    pub(crate) fn hand_over_gap(&mut self) -> u64 {
        self.run(3_000_000);
        let leader = self.leader().expect("a leader");
        let began = self.world.now;
        let incarnation = self.live(leader).incarnation;
        self.with(leader, incarnation, |log, machine, out| {
            assert!(log.hand_over(machine, out).is_some());
        });
        while self.leader().is_none_or(|slot| slot == leader) {
            self.run(500);
            assert!(self.world.now < began + 10_000_000, "no new leader");
        }
        let before = self.acknowledged.len();
        while self.acknowledged.len() == before {
            self.run(500);
            assert!(self.world.now < began + 10_000_000, "no progress");
        }
        self.world.now - began
    }

    /// Restarts two of three processes without their logs. The cluster must stop for ever.
    pub(crate) fn lose_majority(&mut self) {
        self.run(3_000_000);
        self.crash(0, true);
        self.crash(1, true);
        self.run(1_000_000);
        let before = self.acknowledged.len();
        self.run(30_000_000);
        assert_eq!(self.acknowledged.len(), before, "a proposal was committed without a majority");
        assert_eq!(self.leader(), None);
    }

    /// Proposes more entries than the log keeps, and restarts one process after the other.
    pub(crate) fn fill_and_replace(&mut self) {
        self.run(3_000_000);
        for round in 0..6 {
            for _ in 0..5_000 {
                self.propose();
                self.run(50);
            }
            let slot = round % 3;
            self.crash(slot, true);
            self.run(4_000_000);
            assert!(self.may_crash(slot), "round {round}: slot {slot} has not rejoined");
            assert!(
                self.slots[usize::from(slot)].as_ref().is_some_and(|p| p.machine.index > 5_000)
            );
        }
        let made: usize =
            self.slots.iter().flatten().map(|process| process.machine.snapshots_made).sum();
        assert!(made > 0, "no snapshot was made");
        self.heal_and_check();
    }
}
