//! How a process becomes a member: all nodes bootstrap the cluster together, once; later processes
//! join it. Cluster protocol, "Life of a node".
//!
//! Bootstrapping takes two phases, coordinated by the process in slot 0. It asks all others to
//! promise a round, and commits the round once all have promised. A process keeps only its latest
//! promise, and a member promises nothing, so at most one round can complete. The number of that
//! round becomes the group id, which every message of the cluster carries.
//!
//! A process that promised a round may have missed its commit. The others may then have formed a
//! cluster and lost its state. So the process refuses a round of another coordinator in which a
//! majority of the slots has other processes than in the first round that it promised.
//!
//! A process records its promise in its state directory. Otherwise a first start that is
//! interrupted after the commit would leave a single record, as if all others had been lost.
//!
//! If all nodes have crashed, the same rounds begin the next life of the identity. A majority of
//! the state directories must be left. They show which tokens may have been granted, and the next
//! life grants nothing until every lease of the last one is over.

mod reasons;

use crate::limits::{
    BOOTSTRAP_ROUND_TIME_MAX, JOIN_REQUEST_PAUSE, LIFE_TOKEN_COUNT_MAX, PEER_STATUS_TIME_MAX,
    STATUS_PAUSE,
};
use crate::peer::message::{Beginning, FreshStatus, LifeRecord, PeerMessage, PeerStatus};
use std::time::Duration;
use ticketing_lock_core::Instant;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_raft_log::NodeId;

/// The slot whose process coordinates the bootstrap.
const COORDINATOR_SLOT: u8 = 0;
/// The generation of every slot's first process.
const FIRST_GENERATION: u32 = 1;
/// When a process begins again whose directory has saved locks that it cannot use.
pub const NEVER: Instant = Instant::from_nanos(u64::MAX);

/// The identity of this process and its permission to bootstrap.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(test, derive(Hash))]
pub struct BootstrapSettings {
    pub slot: u8,
    pub slot_count: u8,
    /// Random. Distinguishes the processes that run in a slot one after another.
    pub incarnation: u64,
    /// The end of the bootstrap window. Not in the future if this process must not bootstrap.
    pub bootstrap_until: Instant,
    /// Whether the state directory shows that this slot was a member of the cluster before.
    pub was_member: bool,
    /// Whether there is a state directory. It remembers the membership.
    pub has_directory: bool,
    /// What the state directory remembers of the cluster.
    pub record: Option<LifeRecord>,
    /// From when on this process may begin the next life of the identity.
    pub again_from: Instant,
    /// Unix time at instant 0.
    pub unix_milliseconds_at_zero: u64,
}

impl BootstrapSettings {
    /// The wall clock as a token. No server grants 2^20 locks in a millisecond.
    pub(crate) const fn clock_floor(&self, now: Instant) -> u64 {
        (self.unix_milliseconds_at_zero + now.as_nanos() / 1_000_000) << 20
    }
}

/// What the caller has to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Start the log as a founding member.
    Bootstrap { group: u64, node: NodeId, voters: Vec<NodeId>, beginning: Beginning },
    /// Start the log as a learner that the leader has admitted.
    Join { group: u64, node: NodeId, token_floor: u64 },
    /// Record this floor for tokens in the state directory, before any further message is sent.
    Record { token_floor: u64 },
    /// Exit: another process has taken over the slot.
    Removed,
    /// Send the message to the slot.
    Send(u8, PeerMessage),
}

/// The process that this node trusts for a slot: the one that it reaches at the slot's configured
/// address or, without such a link, the latest one that connected. Messages from any other process
/// that claims the slot are ignored.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(test, derive(Hash))]
struct Peer {
    incarnation: u64,
    is_linked: bool,
    status: Option<(PeerStatus, Instant)>,
}

/// The role of this node and the leader it knows, as its log reports them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MemberState {
    pub(crate) leader_slot: Option<u8>,
    pub(crate) is_learner: bool,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
enum Phase {
    Fresh,
    Member { group: u64, node: NodeId, founders: Option<Founders> },
    Removed,
}

/// The processes, by slot, that bootstrap a cluster together, and how it begins.
#[derive(Clone, Debug)]
#[cfg_attr(test, derive(Hash))]
struct Founders {
    incarnations: Vec<u64>,
    beginning: Beginning,
}

impl Founders {
    fn commit(&self, round: u64) -> PeerMessage {
        let Self { incarnations, beginning } = self.clone();
        PeerMessage::Commit { round, incarnations, beginning }
    }
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
struct Round {
    number: u64,
    promised: Vec<bool>,
    founders: Founders,
    until: Instant,
}

/// The bootstrap and membership of this process.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(crate) struct Bootstrap {
    settings: BootstrapSettings,
    phase: Phase,
    peers: Vec<Option<Peer>>,
    round: Option<Round>,
    round_count: u64,
    /// The round promised last, and when it can no longer complete.
    promise: Option<(u64, Instant)>,
    /// The processes, by slot, of the first promised round that may have been committed.
    first_round: Option<Vec<u64>>,
    /// Whether a majority of them has been replaced.
    may_have_missed_bootstrap: bool,
    next_status: Instant,
    next_join: Instant,
}

impl Bootstrap {
    pub(crate) fn new(settings: BootstrapSettings, now: Instant) -> Self {
        Self {
            settings,
            phase: Phase::Fresh,
            peers: vec![None; usize::from(settings.slot_count)],
            round: None,
            round_count: 0,
            promise: None,
            first_round: None,
            may_have_missed_bootstrap: false,
            next_status: now,
            next_join: now,
        }
    }

    /// Notes that this process goes on as a member that was stopped.
    pub(crate) fn go_on(&mut self, group: u64, node: NodeId) {
        self.become_member(group, node, None);
    }

    /// The group and this process's node id, once it is a member.
    pub(crate) fn member(&self) -> Option<(u64, NodeId)> {
        match self.phase {
            Phase::Member { group, node, .. } => Some((group, node)),
            Phase::Fresh | Phase::Removed => None,
        }
    }

    /// The trusted process of a slot.
    pub(crate) fn incarnation_of(&self, slot: u8) -> Option<u64> {
        self.peers.get(usize::from(slot)).copied().flatten().map(|peer| peer.incarnation)
    }

    /// The process at the other end of this node's link to a slot.
    pub(crate) fn linked_to(&self, slot: u8) -> Option<u64> {
        let peer = self.peers.get(usize::from(slot)).copied().flatten();
        peer.filter(|peer| peer.is_linked).map(|peer| peer.incarnation)
    }

    /// Sends the periodic messages of a process that is not a member, and starts bootstrap rounds.
    pub(crate) fn tick(&mut self, now: Instant, actions: &mut Vec<Action>) {
        if !matches!(self.phase, Phase::Fresh) {
            return;
        }
        if now >= self.next_status {
            self.next_status = later(now, STATUS_PAUSE);
            let status = PeerStatus::Fresh(self.own_status(now));
            for slot in self.others() {
                actions.push(Action::Send(slot, PeerMessage::Status(status)));
            }
        }
        if self.round.as_ref().is_some_and(|round| now >= round.until) {
            self.round = None;
        }
        if let Some(slot) = self.member_to_ask(now) {
            if now >= self.next_join {
                self.next_join = later(now, JOIN_REQUEST_PAUSE);
                actions.push(Action::Send(slot, PeerMessage::Join));
            }
        } else if self.settings.slot == COORDINATOR_SLOT && self.round.is_none() {
            self.start_round(now, actions);
        }
    }

    /// Notes that the link to a slot leads to this process, or is closed.
    pub(crate) fn set_link(&mut self, slot: u8, incarnation: Option<u64>) {
        let peer = &mut self.peers[usize::from(slot)];
        if let Some(peer) = peer {
            peer.is_linked = false;
        }
        if let Some(incarnation) = incarnation {
            let status = peer.filter(|peer| peer.incarnation == incarnation);
            let status = status.and_then(|peer| peer.status);
            *peer = Some(Peer { incarnation, is_linked: true, status });
        }
    }

    /// Notes a process that claims a slot. Returns whether it is the slot's trusted process.
    pub(crate) fn observe(&mut self, slot: u8, incarnation: u64) -> bool {
        let peer = &mut self.peers[usize::from(slot)];
        if peer.is_none_or(|peer| peer.incarnation != incarnation && !peer.is_linked) {
            *peer = Some(Peer { incarnation, is_linked: false, status: None });
        }
        peer.is_some_and(|peer| peer.incarnation == incarnation)
    }

    /// Discards the status of a process whose link is closed.
    pub(crate) fn peer_closed(&mut self, slot: u8, incarnation: u64) {
        if let Some(peer) = &mut self.peers[usize::from(slot)]
            && peer.incarnation == incarnation
        {
            peer.status = None;
        }
    }

    /// Handles any message but those of Raft.
    pub(crate) fn receive(
        &mut self,
        slot: u8,
        incarnation: u64,
        message: &PeerMessage,
        own: MemberState,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        if !self.observe(slot, incarnation) {
            return;
        }
        match message {
            &PeerMessage::Admitted { group, node, token_floor } => {
                if self.accepts_admission(group, node, own.is_learner) {
                    self.become_member(group, node, None);
                    actions.push(Action::Join { group, node, token_floor });
                }
            }
            PeerMessage::Commit { round, incarnations, beginning } => {
                let (incarnations, beginning) = (incarnations.clone(), *beginning);
                let founders = Founders { incarnations, beginning };
                self.receive_commit(slot, *round, founders, now, actions);
            }
            PeerMessage::Prepare { round, incarnations, beginning } => {
                self.receive_prepare(slot, *round, incarnations, *beginning, now, actions);
            }
            PeerMessage::Promise { round } => {
                self.receive_promise(slot, incarnation, *round, now, actions);
            }
            PeerMessage::Removed { node } => {
                if self.member().is_some_and(|(_, own)| own == *node) {
                    self.phase = Phase::Removed;
                    actions.push(Action::Removed);
                }
            }
            PeerMessage::Status(status) => {
                self.receive_status(slot, *status, own.leader_slot, now, actions);
            }
            PeerMessage::GoesOn { .. }
            | PeerMessage::Join
            | PeerMessage::Raft { .. }
            | PeerMessage::Report(_) => {}
        }
    }

    /// Two leaders in a row may both admit this process. The later id counts: the cluster sends
    /// nothing to the earlier one any more. Only a learner may change its id, because a voter would
    /// forget the votes that it gave under the old one.
    fn accepts_admission(&self, group: u64, node: NodeId, is_learner: bool) -> bool {
        let is_due = match self.phase {
            Phase::Fresh => true,
            Phase::Member { group: own_group, node: own, .. } => {
                is_learner && group == own_group && own < node
            }
            Phase::Removed => false,
        };
        is_due && node.slot() == self.settings.slot
    }

    fn receive_status(
        &mut self,
        slot: u8,
        status: PeerStatus,
        leader_slot: Option<u8>,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        let Some(peer) = &mut self.peers[usize::from(slot)] else { return };
        peer.status = Some((status, now));
        let incarnation = peer.incarnation;
        let (Phase::Member { group, node, founders }, PeerStatus::Fresh(_)) = (&self.phase, status)
        else {
            return;
        };
        let own = PeerStatus::Member { group: *group, node: *node, leader_slot };
        actions.push(Action::Send(slot, PeerMessage::Status(own)));
        // The coordinator may have crashed before it sent every commit, so all founders repeat it.
        if let Some(founders) = founders
            && founders.incarnations.get(usize::from(slot)) == Some(&incarnation)
        {
            actions.push(Action::Send(slot, founders.commit(*group)));
        }
    }

    fn start_round(&mut self, now: Instant, actions: &mut Vec<Action>) {
        let Some(beginning) = self.beginning(now) else { return };
        self.round_count += 1;
        let number = self.settings.incarnation.wrapping_add(self.round_count << 32);
        let mut incarnations: Vec<_> =
            self.peers.iter().map(|peer| peer.map_or(0, |peer| peer.incarnation)).collect();
        incarnations[usize::from(self.settings.slot)] = self.settings.incarnation;
        let mut promised = vec![false; incarnations.len()];
        promised[usize::from(self.settings.slot)] = true;
        let until = later(now, BOOTSTRAP_ROUND_TIME_MAX);
        for slot in self.others() {
            let incarnations = incarnations.clone();
            let prepare = PeerMessage::Prepare { round: number, incarnations, beginning };
            actions.push(Action::Send(slot, prepare));
        }
        let founders = Founders { incarnations, beginning };
        self.round = Some(Round { number, promised, founders, until });
    }

    fn receive_prepare(
        &mut self,
        slot: u8,
        round: u64,
        incarnations: &[u64],
        beginning: Beginning,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        let is_first = beginning.old_lease_seconds == 0;
        let may = slot == COORDINATOR_SLOT
            // Without a link the promise could not be sent.
            && self.is_linked(slot)
            && matches!(self.phase, Phase::Fresh)
            && self.names_this_process(incarnations)
            && if is_first { self.may_bootstrap(now) } else { now >= self.settings.again_from };
        // The next life waits for all that may have happened in the meantime.
        if !may || is_first && self.may_have_missed(incarnations) {
            return;
        }
        let token_floor = beginning.token_floor;
        let is_unrecorded = self.settings.has_directory && self.settings.record.is_none();
        // A coordinator of the first version names no floor.
        if is_first && is_unrecorded && token_floor > 0 {
            self.settings.record = Some(LifeRecord { token_floor, ..LifeRecord::default() });
            actions.push(Action::Record { token_floor });
        }
        self.promise = Some((round, later(now, BOOTSTRAP_ROUND_TIME_MAX)));
        actions.push(Action::Send(slot, PeerMessage::Promise { round }));
    }

    /// Whether the processes of an earlier round may have bootstrapped the cluster without this one
    /// and lost its state.
    fn may_have_missed(&mut self, incarnations: &[u64]) -> bool {
        let coordinator = usize::from(COORDINATOR_SLOT);
        let first = match &mut self.first_round {
            Some(first) if first[coordinator] != incarnations[coordinator] => first,
            // The same coordinator asks again, so it has committed none of its earlier rounds.
            first => first.insert(incarnations.to_vec()),
        };
        let gone_count = first.iter().zip(incarnations).filter(|(one, other)| one != other).count();
        self.may_have_missed_bootstrap |= gone_count > incarnations.len() / 2;
        self.may_have_missed_bootstrap
    }

    /// Whether a round was proposed to this process, not to an earlier one of its slot.
    fn names_this_process(&self, incarnations: &[u64]) -> bool {
        incarnations.len() == self.peers.len()
            && incarnations[usize::from(self.settings.slot)] == self.settings.incarnation
    }

    /// Counts a promise only if it comes from the process that the round names.
    fn receive_promise(
        &mut self,
        slot: u8,
        incarnation: u64,
        number: u64,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        let Some(round) = &mut self.round else { return };
        let at = usize::from(slot);
        let named = round.founders.incarnations[at];
        if round.number != number || now >= round.until || incarnation != named {
            return;
        }
        round.promised[at] = true;
        if !round.promised.iter().all(|promised| *promised) || !matches!(self.phase, Phase::Fresh) {
            return;
        }
        let founders = round.founders.clone();
        for slot in self.others() {
            actions.push(Action::Send(slot, founders.commit(number)));
        }
        if self.may_take_part(number, founders.beginning, now) {
            self.start_cluster(number, founders, actions);
        }
    }

    fn receive_commit(
        &mut self,
        slot: u8,
        round: u64,
        founders: Founders,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        let is_named = self.names_this_process(&founders.incarnations);
        if !matches!(self.phase, Phase::Fresh) || !is_named {
            return;
        }
        let may = match self.promise {
            Some((promised, _)) if promised == round => true,
            // A founder repeats the commit. It has to wait while the promised round may complete.
            Some((_, until)) => slot != COORDINATOR_SLOT && now >= until,
            None => slot != COORDINATOR_SLOT,
        };
        if may && self.may_take_part(round, founders.beginning, now) {
            self.start_cluster(round, founders, actions);
        }
    }

    /// A process without a record takes part in a further life only after a majority has begun it.
    /// The real directory of its slot may come back, and must not find a majority that knows
    /// nothing of this life. The other founders repeat the commit until then.
    fn may_take_part(&self, round: u64, beginning: Beginning, now: Instant) -> bool {
        let statuses = self.others().filter_map(|slot| self.status(slot, now));
        let members = statuses
            .filter(|status| matches!(status, PeerStatus::Member { group, .. } if *group == round));
        beginning.old_lease_seconds == 0
            || self.settings.record.is_some()
            || members.count() > self.peers.len() / 2
    }

    fn start_cluster(&mut self, group: u64, founders: Founders, actions: &mut Vec<Action>) {
        let id = |slot| NodeId::new(FIRST_GENERATION, slot).expect("a slot of a cluster");
        let node = id(self.settings.slot);
        let voters = (0..self.settings.slot_count).map(id).collect();
        let beginning = founders.beginning;
        self.become_member(group, node, Some(founders));
        actions.push(Action::Bootstrap { group, node, voters, beginning });
    }

    fn become_member(&mut self, group: u64, node: NodeId, founders: Option<Founders>) {
        self.phase = Phase::Member { group, node, founders };
        self.round = None;
        self.promise = None;
    }

    /// The member to ask for admission: the leader if it is known.
    fn member_to_ask(&self, now: Instant) -> Option<u8> {
        let members = self.others().filter_map(|slot| match self.status(slot, now) {
            Some(PeerStatus::Member { leader_slot, .. }) => Some((slot, leader_slot)),
            _ => None,
        });
        let (slot, leader) = members.max_by_key(|(_, leader)| leader.is_some())?;
        let is_other =
            |leader: &u8| *leader != self.settings.slot && *leader < self.settings.slot_count;
        Some(leader.filter(is_other).unwrap_or(slot))
    }

    fn may_bootstrap(&self, now: Instant) -> bool {
        now < self.settings.bootstrap_until
            && !self.settings.was_member
            && !self.may_have_missed_bootstrap
    }

    fn own_status(&self, now: Instant) -> FreshStatus {
        FreshStatus {
            may_bootstrap: self.may_bootstrap(now),
            may_begin_again: now >= self.settings.again_from,
            record: self.settings.record,
        }
    }

    /// The status of another slot, if its process is linked and not a member.
    pub(crate) fn fresh_status(&self, slot: u8, now: Instant) -> Option<FreshStatus> {
        match self.status(slot, now).filter(|_| self.is_linked(slot))? {
            PeerStatus::Fresh(status) => Some(status),
            PeerStatus::Member { .. } => None,
        }
    }

    /// How the cluster can begin, if this process and all others are ready for it.
    fn beginning(&self, now: Instant) -> Option<Beginning> {
        let others = self.others().map(|slot| self.fresh_status(slot, now));
        let all: Vec<_> = [Some(self.own_status(now))].into_iter().chain(others).collect();
        let all: Vec<_> = all.into_iter().collect::<Option<_>>()?;
        let clock_floor = self.settings.clock_floor(now);
        if all.iter().all(|status| status.may_bootstrap) {
            return Some(Beginning { token_floor: clock_floor, old_lease_seconds: 0 });
        }
        let records: Vec<_> = all.iter().filter_map(|status| status.record).collect();
        let is_ready = all.iter().all(|status| status.may_begin_again);
        let floor = records.iter().map(|record| record.token_floor).max();
        let floor = floor.filter(|_| is_ready && records.len() > all.len() / 2)?;
        let token_floor = floor.saturating_add(LIFE_TOKEN_COUNT_MAX).max(clock_floor);
        let old_lease_seconds = longest_lease(&records).unwrap_or(LEASE_SECONDS_MAX);
        Some(Beginning { token_floor, old_lease_seconds })
    }

    /// Whether a process that is not a member may begin again, as far as it has said.
    pub(crate) fn may_begin_again(&self, slot: u8, now: Instant) -> bool {
        self.fresh_status(slot, now).is_some_and(|status| status.may_begin_again)
    }

    /// Whether the cluster of this member has lost its locks for ever and can begin again without
    /// them. So many other slots have new processes that no majority can decide any more.
    pub(crate) fn is_life_over(&self, now: Instant) -> bool {
        let majority = usize::from(self.settings.slot_count / 2 + 1);
        let others = self.others().filter_map(|slot| self.fresh_status(slot, now));
        let fresh: Vec<_> = others.filter(|status| status.may_begin_again).collect();
        let directories = fresh.iter().filter(|status| status.record.is_some()).count();
        fresh.len() >= majority
            && directories + usize::from(self.settings.has_directory) >= majority
    }

    fn is_linked(&self, slot: u8) -> bool {
        self.linked_to(slot).is_some()
    }

    /// The latest status of a slot, unless it is out of date.
    fn status(&self, slot: u8, now: Instant) -> Option<PeerStatus> {
        let (status, at) = self.peers[usize::from(slot)]?.status?;
        (now < later(at, PEER_STATUS_TIME_MAX)).then_some(status)
    }

    fn others(&self) -> impl Iterator<Item = u8> + Clone + use<> {
        let own = self.settings.slot;
        (0..self.settings.slot_count).filter(move |slot| *slot != own)
    }
}

/// The longest lease that may still run, from a majority of the directories. `None` if one of them
/// does not know its leases, or has missed a process that joined.
fn longest_lease(records: &[LifeRecord]) -> Option<u8> {
    let first = records.first().map(|record| record.leases.joined).filter(|joined| *joined > 0);
    let is_known = records.iter().all(|record| Some(record.leases.joined) == first);
    let longest = records.iter().map(|record| record.leases.seconds_max).max();
    // 0 stands for the first life.
    longest.filter(|_| is_known).map(|seconds| seconds.max(1))
}

pub fn later(now: Instant, duration: Duration) -> Instant {
    Instant::from_nanos(now.as_nanos().saturating_add(duration.as_nanos() as u64))
}

#[cfg(test)]
mod tests;
