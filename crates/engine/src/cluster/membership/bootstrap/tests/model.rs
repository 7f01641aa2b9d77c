//! Explores every order of events in the bootstrap of three slots: processes crash and start again
//! with or without their state directory, and messages are late, reordered or lost.
//!
//! The processes are those of the server. What they know of each other is up to date whenever they
//! act; the messages of a round may arrive at any time, also from processes that are gone.

use super::*;
use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

const SLOT_COUNT: usize = 3;

/// How much may happen in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Budget {
    crashes: u8,
    /// Crashes that also destroy the state directory.
    lost_directories: u8,
    /// Times that a promise expires.
    pauses: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct InFlight {
    from: u8,
    incarnation: u64,
    to: u8,
    round: u64,
    content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Content {
    Commit(Vec<u64>, Beginning),
    Prepare(Vec<u64>, Beginning),
    Promise,
}

/// A life in which a majority has taken part, so that it may have granted locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Life {
    group: u64,
    token_floor: u64,
}

#[derive(Clone, Hash)]
struct World {
    now: Instant,
    processes: Vec<Bootstrap>,
    directories: [Option<u64>; SLOT_COUNT],
    /// Whether each directory has recorded a membership, not only a promise.
    were_members: [bool; SLOT_COUNT],
    has_lost_directory: bool,
    in_flight: Vec<InFlight>,
    budget: Budget,
    lives: Vec<Life>,
    incarnations: u64,
    /// The floor of each group that some process has joined.
    floors: Vec<(u64, u64)>,
}

impl World {
    fn new(budget: Budget) -> Self {
        let mut world = Self {
            now: NOW,
            processes: Vec::new(),
            directories: [None; SLOT_COUNT],
            were_members: [false; SLOT_COUNT],
            has_lost_directory: false,
            in_flight: Vec::new(),
            budget,
            lives: Vec::new(),
            incarnations: 0,
            floors: Vec::new(),
        };
        for slot in 0..SLOT_COUNT {
            let process = world.process(slot);
            world.processes.push(process);
        }
        world.inform();
        world
    }

    fn process(&mut self, slot: usize) -> Bootstrap {
        self.incarnations += 1;
        let floor = self.directories[slot];
        let settings = BootstrapSettings {
            slot: slot as u8,
            slot_count: SLOT_COUNT as u8,
            incarnation: self.incarnations,
            bootstrap_until: later(NOW, Duration::from_secs(900)),
            was_member: self.were_members[slot],
            has_directory: true,
            record: floor.map(|token_floor| LifeRecord { token_floor, ..LifeRecord::default() }),
            again_from: NOW,
            unix_milliseconds_at_zero: 1,
        };
        Bootstrap::new(settings, self.now)
    }

    fn incarnation(&self, slot: usize) -> u64 {
        self.processes[slot].settings.incarnation
    }

    fn group(&self, slot: usize) -> Option<u64> {
        self.processes[slot].member().map(|(group, _)| group)
    }

    /// The group that has a majority now.
    fn leading_group(&self) -> Option<u64> {
        let groups: Vec<_> = (0..SLOT_COUNT).filter_map(|slot| self.group(slot)).collect();
        let count = |group: &u64| groups.iter().filter(|other| *other == group).count();
        groups.iter().copied().find(|group| count(group) > SLOT_COUNT / 2)
    }

    /// Every state that can follow.
    fn successors(&self) -> Vec<Self> {
        let mut next = Vec::new();
        for slot in 0..SLOT_COUNT {
            next.push(self.after(|world| world.act(slot)));
            if self.budget.crashes > 0 {
                next.push(self.after(|world| world.crash(slot)));
                if self.budget.lost_directories > 0 && self.directories[slot].is_some() {
                    next.push(self.after(|world| {
                        world.budget.lost_directories -= 1;
                        (world.directories[slot], world.were_members[slot]) = (None, false);
                        world.has_lost_directory = true;
                        world.crash(slot);
                    }));
                }
            }
            if let (Some(group), None) = (self.leading_group(), self.group(slot)) {
                next.push(self.after(|world| world.admit(slot, group)));
            }
        }
        // A message that is never delivered is lost.
        for at in 0..self.in_flight.len() {
            next.push(self.after(|world| world.deliver(at)));
        }
        if self.budget.pauses > 0 {
            next.push(self.after(|world| {
                world.budget.pauses -= 1;
                world.now = later(world.now, BOOTSTRAP_ROUND_TIME_MAX);
            }));
        }
        next
    }

    fn after(&self, change: impl FnOnce(&mut Self)) -> Self {
        let mut next = self.clone();
        change(&mut next);
        next.inform();
        next.forget();
        next.check();
        next.check_way_back();
        next
    }

    /// Drops the messages that can have no effect any more. Those of earlier processes are ignored.
    fn forget(&mut self) {
        let mut in_flight = std::mem::take(&mut self.in_flight);
        in_flight.retain(|message| {
            let receiver = &self.processes[usize::from(message.to)];
            let is_awaited = match &message.content {
                Content::Commit(incarnations, _) | Content::Prepare(incarnations, _) => {
                    receiver.member().is_none() && receiver.names_this_process(incarnations)
                }
                Content::Promise => {
                    receiver.round.as_ref().is_some_and(|round| round.number == message.round)
                }
            };
            is_awaited && message.incarnation == self.incarnation(usize::from(message.from))
        });
        self.in_flight = in_flight;
    }

    fn crash(&mut self, slot: usize) {
        self.budget.crashes -= 1;
        self.processes[slot] = self.process(slot);
    }

    /// All processes learn the state of all others.
    fn inform(&mut self) {
        for slot in 0..SLOT_COUNT {
            self.learn(slot);
        }
    }

    /// The process does what is due.
    fn act(&mut self, slot: usize) {
        let mut actions = self.learn(slot);
        // Commits are repeated until they arrive, which takes less time than giving up.
        let is_commit =
            |action: &Action| matches!(action, Action::Send(_, PeerMessage::Commit { .. }));
        let is_begun = !actions.iter().any(is_commit);
        if self.group(slot).is_some() && is_begun && self.processes[slot].is_life_over(self.now) {
            self.processes[slot] = self.process(slot);
            return;
        }
        self.processes[slot].tick(self.now, &mut actions);
        self.take(slot, actions);
    }

    fn learn(&mut self, slot: usize) -> Vec<Action> {
        let mut actions = Vec::new();
        for other in (0..SLOT_COUNT).filter(|other| *other != slot) {
            let incarnation = self.incarnation(other);
            let status = match self.processes[other].member() {
                Some((group, node)) => PeerStatus::Member { group, node, leader_slot: None },
                None => PeerStatus::Fresh(self.processes[other].own_status(self.now)),
            };
            let process = &mut self.processes[slot];
            process.set_link(other as u8, Some(incarnation));
            let (status, own) = (PeerMessage::Status(status), MemberState::default());
            process.receive(other as u8, incarnation, &status, own, self.now, &mut actions);
        }
        actions
    }

    fn deliver(&mut self, at: usize) {
        let InFlight { from, incarnation, to, round, content } = self.in_flight.remove(at);
        let message = match content {
            Content::Commit(incarnations, beginning) => {
                PeerMessage::Commit { round, incarnations, beginning }
            }
            Content::Prepare(incarnations, beginning) => {
                PeerMessage::Prepare { round, incarnations, beginning }
            }
            Content::Promise => PeerMessage::Promise { round },
        };
        let (mut actions, own) = (Vec::new(), MemberState::default());
        let process = &mut self.processes[usize::from(to)];
        process.receive(from, incarnation, &message, own, self.now, &mut actions);
        self.take(usize::from(to), actions);
    }

    /// The leader of this group admits the process.
    fn admit(&mut self, slot: usize, group: u64) {
        let node = NodeId::new(self.incarnation(slot) as u32 + 1, slot as u8).expect("a slot");
        let from = (0..SLOT_COUNT).find(|from| self.group(*from) == Some(group)).expect("leads");
        let (mut actions, own) = (Vec::new(), MemberState::default());
        let incarnation = self.incarnation(from);
        self.processes[slot].set_link(from as u8, Some(incarnation));
        let token_floor = self.floors.iter().find(|(of, _)| *of == group).expect("begun").1;
        let message = PeerMessage::Admitted { group, node, token_floor };
        self.processes[slot].receive(
            from as u8,
            incarnation,
            &message,
            own,
            self.now,
            &mut actions,
        );
        self.take(slot, actions);
    }

    fn take(&mut self, slot: usize, actions: Vec<Action>) {
        for action in actions {
            let (to, round, content) = match action {
                Action::Bootstrap { group, beginning, .. } => {
                    self.floors.push((group, beginning.token_floor));
                    self.floors.sort_unstable();
                    self.floors.dedup();
                    self.record(slot, beginning.token_floor);
                    continue;
                }
                Action::Join { token_floor, .. } => {
                    self.record(slot, token_floor);
                    continue;
                }
                Action::Record { token_floor } => {
                    self.directories[slot] = Some(token_floor);
                    continue;
                }
                Action::Send(to, PeerMessage::Commit { round, incarnations, beginning }) => {
                    (to, round, Content::Commit(incarnations, beginning))
                }
                Action::Send(to, PeerMessage::Prepare { round, incarnations, beginning }) => {
                    (to, round, Content::Prepare(incarnations, beginning))
                }
                Action::Send(to, PeerMessage::Promise { round }) => (to, round, Content::Promise),
                Action::Removed | Action::Send(..) => continue,
            };
            let incarnation = self.incarnation(slot);
            self.in_flight.push(InFlight { from: slot as u8, incarnation, to, round, content });
        }
        self.in_flight.sort_unstable();
        self.in_flight.dedup();
    }

    fn record(&mut self, slot: usize, floor: u64) {
        self.directories[slot] = self.directories[slot].max(Some(floor));
        self.were_members[slot] = true;
    }

    /// With all directories, a restart of all processes would begin a life, whatever has happened.
    fn check_way_back(&self) {
        let recorded_count = self.directories.iter().flatten().count();
        let is_first = !self.were_members.contains(&true);
        let has_way = is_first || recorded_count > SLOT_COUNT / 2 || self.has_lost_directory;
        assert!(has_way, "the identity is over, although no directory was lost");
    }

    /// A life that may grant locks waits for the leases of every earlier one, and its tokens are
    /// above theirs.
    fn check(&mut self) {
        let Some(group) = self.leading_group() else { return };
        if self.lives.last().is_some_and(|life| life.group == group) {
            return;
        }
        assert!(self.lives.iter().all(|life| life.group != group), "an earlier life goes on");
        let token_floor = self.floors.iter().find(|(of, _)| *of == group).expect("begun").1;
        if let Some(last) = self.lives.last() {
            let member = self.processes.iter().find_map(|process| match &process.phase {
                Phase::Member { group: of, founders: Some(founders), .. } if *of == group => {
                    Some(founders.beginning)
                }
                _ => None,
            });
            let beginning = member.expect("a founder takes part");
            assert!(beginning.old_lease_seconds > 0, "it does not wait for old leases");
            assert!(token_floor >= last.token_floor + LIFE_TOKEN_COUNT_MAX, "the tokens fall");
            // The lost directory may only have been unmounted.
            let is_unaware = |slot: &usize| {
                self.directories[*slot].is_some_and(|floor| floor < token_floor)
                    || self.processes[*slot].settings.record.is_none()
            };
            let unaware_count = (0..SLOT_COUNT).filter(is_unaware).count();
            assert!(unaware_count <= SLOT_COUNT / 2, "a majority knows nothing of this life");
        }
        self.lives.push(Life { group, token_floor });
    }
}

/// Returns the number of states, and the most lives in one of them.
fn explore(budget: Budget) -> (usize, usize) {
    let hash = |world: &World| {
        let mut hasher = DefaultHasher::new();
        world.hash(&mut hasher);
        hasher.finish()
    };
    let first = World::new(budget);
    let (mut seen, mut life_count) = (HashSet::from([hash(&first)]), 0);
    let mut open = vec![first];
    while let Some(world) = open.pop() {
        life_count = life_count.max(world.lives.len());
        open.extend(world.successors().into_iter().filter(|next| seen.insert(hash(next))));
    }
    (seen.len(), life_count)
}

#[test]
fn no_order_of_events_begins_a_life_too_early() {
    let budget = Budget { crashes: 2, lost_directories: 1, pauses: 0 };
    let (state_count, life_count) = explore(budget);
    println!("{state_count} states with {budget:?}");
    assert!(state_count > 10_000 && life_count > 1, "a further life is possible");
}
