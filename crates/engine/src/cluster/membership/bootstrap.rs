//! How a process becomes a member: all nodes bootstrap the cluster together, once; later processes
//! join it. See "Membership" in the cluster protocol.
//!
//! Bootstrapping takes two phases, coordinated by the process in slot 0. It asks all others to
//! promise a round, and commits the round once all have promised. A process keeps only its latest
//! promise, and a member promises nothing, so at most one round can complete. The number of that
//! round becomes the group id, which every Raft message and report carries.
//!
//! A process that promised a round may have missed its commit. The others may then have formed a
//! cluster and lost its state. So the process refuses a first-epoch round from another coordinator
//! if a majority of the processes have been replaced since the first round that it promised.
//!
//! A node with a state directory records each promise before sending it, and records its membership
//! before sending any further message. So a process that finds a promise at startup has never acted
//! as a member of that round's group, and completes the round if a member reports that group.
//!
//! The same protocol bootstraps a later epoch, if a majority of the directories have a permit. The
//! permits show which tokens may have been granted, and the new epoch grants nothing until every
//! lease of the previous epoch has expired. The first epoch waits in the same way for leases that
//! another server or cluster has left in a directory, or that nodes without directories may have
//! granted before they all restarted.

mod reasons;

use super::slot_history::{BootstrapSettings, Permit, Promise, SlotHistory};
use crate::cluster::log::old_leases::lease_seconds_for;
use crate::limits::{
    BOOTSTRAP_ROUND_TIME_MAX, EPOCH_TOKEN_COUNT_MAX, JOIN_REQUEST_PAUSE, PEER_STATUS_TIME_MAX,
    STATUS_PAUSE,
};
use crate::marks::mark;
use crate::peer::ids::{GroupId, Incarnation};
use crate::peer::message::{EpochStart, FreshStatus, PeerMessage, PeerStatus};
use ticketing_lock_core::Instant;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_raft_log::NodeId;

/// The slot whose process coordinates the bootstrap.
const COORDINATOR_SLOT: u8 = 0;
/// The generation in the node id of every founder.
const FIRST_GENERATION: u32 = 1;
/// A coordinator's round numbers differ by multiples of this, so the remainder identifies the
/// coordinator. With a state directory, that also holds across its restarts.
const ROUND_STEP: u64 = 1 << 32;

/// What the caller has to do.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(clippy::large_enum_variant, reason = "actions are rare, and most of them are messages")]
pub(crate) enum Action {
    /// Start the log as one of the first members.
    Bootstrap { group: GroupId, node: NodeId, voters: Vec<NodeId>, epoch_start: EpochStart },
    /// Start the log as a learner that the leader has admitted.
    Join { group: GroupId, node: NodeId, token_floor: u64 },
    /// Record this promise in the state directory, before any further message is sent.
    Record { promise: Promise, permit: Option<Permit> },
    /// Exit, because a peer has said that this process is no longer a member.
    Removed,
    /// Send the message to the slot.
    Send(u8, PeerMessage),
}

/// The process that this node trusts for a slot: the one that it reaches at the slot's configured
/// address or, without such a link, the latest one to make contact. [`Bootstrap::receive`] ignores
/// any other process that claims the slot.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(test, derive(Hash))]
struct Peer {
    incarnation: Incarnation,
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
    Member { group: GroupId, node: NodeId, founders: Option<Founders> },
    Removed,
}

/// The processes that bootstrap a cluster together, indexed by slot, and the starting parameters of
/// their epoch.
#[derive(Clone, Debug)]
#[cfg_attr(test, derive(Hash))]
struct Founders {
    incarnations: Vec<Incarnation>,
    epoch_start: EpochStart,
}

impl Founders {
    fn commit(&self, round: u64) -> PeerMessage {
        let Self { incarnations, epoch_start } = self.clone();
        PeerMessage::Commit { round, incarnations, epoch_start }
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

/// The state machine through which this process bootstraps or joins a cluster.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(crate) struct Bootstrap {
    settings: BootstrapSettings,
    history: SlotHistory,
    phase: Phase,
    peers: Vec<Option<Peer>>,
    round: Option<Round>,
    /// When the most recently promised round times out.
    promised_until: Instant,
    /// The number of the first promised round that may have been committed, and the incarnation of
    /// each slot's process in that round.
    first_round: Option<(u64, Vec<Incarnation>)>,
    /// Whether a majority of the processes in `first_round` have since been replaced. They may have
    /// formed a cluster without this process.
    may_have_missed_bootstrap: bool,
    next_status: Instant,
    next_join: Instant,
}

impl Bootstrap {
    pub(crate) fn new(settings: BootstrapSettings, history: SlotHistory, now: Instant) -> Self {
        Self {
            settings,
            history,
            phase: Phase::Fresh,
            peers: vec![None; usize::from(settings.slot_count)],
            round: None,
            promised_until: now,
            first_round: None,
            may_have_missed_bootstrap: false,
            next_status: now,
            next_join: now,
        }
    }

    /// Makes this process the member that it has restored from its state directory.
    pub(crate) fn resume(&mut self, group: GroupId, node: NodeId) {
        self.become_member(group, node, None);
    }

    /// Makes any first epoch that this process helps to bootstrap wait for the longest lease. The
    /// old cluster may go on granting after this process has started, so the wait never shrinks.
    pub(crate) const fn assume_old_leases(&mut self) {
        self.history.foreign_leases_until = Instant::from_nanos(u64::MAX);
    }

    /// The group and this process's node id, once it is a member.
    pub(crate) fn member(&self) -> Option<(GroupId, NodeId)> {
        match self.phase {
            Phase::Member { group, node, .. } => Some((group, node)),
            Phase::Fresh | Phase::Removed => None,
        }
    }

    /// The incarnation of the process that this node trusts for `slot`.
    pub(crate) fn incarnation_of(&self, slot: u8) -> Option<Incarnation> {
        self.peers.get(usize::from(slot)).copied().flatten().map(|peer| peer.incarnation)
    }

    /// The process at the other end of this node's link to a slot.
    pub(crate) fn linked_to(&self, slot: u8) -> Option<Incarnation> {
        let peer = self.peers.get(usize::from(slot)).copied().flatten();
        peer.filter(|peer| peer.is_linked).map(|peer| peer.incarnation)
    }

    /// Sends the periodic messages of a process that is not a member, and starts bootstrap rounds.
    pub(crate) fn tick(&mut self, now: Instant, actions: &mut Vec<Action>) {
        if !matches!(self.phase, Phase::Fresh) {
            return;
        }

        if now >= self.next_status {
            self.next_status = now.after(STATUS_PAUSE);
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
                self.next_join = now.after(JOIN_REQUEST_PAUSE);
                actions.push(Action::Send(slot, PeerMessage::Join));
            }
        } else if self.settings.slot == COORDINATOR_SLOT && self.round.is_none() {
            self.start_round(now, actions);
        }
    }

    /// Records which process this node's link to `slot` reaches. `None` means that the link is
    /// closed.
    pub(crate) fn set_link(&mut self, slot: u8, incarnation: Option<Incarnation>) {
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

    /// Records that a process claims `slot`. Returns whether it is the slot's trusted process.
    pub(crate) fn observe(&mut self, slot: u8, incarnation: Incarnation) -> bool {
        let peer = &mut self.peers[usize::from(slot)];
        if peer.is_none_or(|peer| peer.incarnation != incarnation && !peer.is_linked) {
            *peer = Some(Peer { incarnation, is_linked: false, status: None });
        }
        peer.is_some_and(|peer| peer.incarnation == incarnation)
    }

    /// Discards the status of a process whose link is closed.
    pub(crate) fn peer_closed(&mut self, slot: u8, incarnation: Incarnation) {
        if let Some(peer) = &mut self.peers[usize::from(slot)]
            && peer.incarnation == incarnation
        {
            peer.status = None;
        }
    }

    /// Handles a bootstrap or membership message from a peer. Join requests, restart announcements,
    /// reports and Raft messages are left to the caller.
    pub(crate) fn receive(
        &mut self,
        slot: u8,
        incarnation: Incarnation,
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
                    if own.is_learner {
                        mark!(LearnerChangesId);
                    }
                    self.become_member(group, node, None);
                    actions.push(Action::Join { group, node, token_floor });
                }
            }
            PeerMessage::Commit { round, incarnations, epoch_start } => {
                let incarnations = incarnations.clone();
                let epoch_start = *epoch_start;
                let founders = Founders { incarnations, epoch_start };
                self.receive_commit(slot, *round, founders, now, actions);
            }
            PeerMessage::Prepare { round, incarnations, epoch_start } => {
                self.receive_prepare(slot, *round, incarnations, *epoch_start, now, actions);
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
            PeerMessage::Resumed { .. }
            | PeerMessage::Join
            | PeerMessage::Raft { .. }
            | PeerMessage::Report(_) => {}
        }
    }

    /// Whether to accept an admission as `node`. Two successive leaders may both admit this
    /// process. The later id wins, because the cluster no longer sends to the earlier one. Only a
    /// learner may change its id: a voter would forget the votes that it cast under the old id.
    fn accepts_admission(&self, group: GroupId, node: NodeId, is_learner: bool) -> bool {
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

        // If the peer is a member of the round that we promised, that round was committed. Don't
        // wait for the commit message: founders only resend it to the processes that it lists, and
        // only until they restart.
        if let (Phase::Fresh, PeerStatus::Member { group, .. }) = (&self.phase, status)
            && let Some(Promise { round, epoch_start }) = self.history.promise
            && GroupId(round) == group
            && self.may_take_part(round, epoch_start, now)
        {
            mark!(CommitInferredFromStatus);
            let founders = Founders { incarnations: Vec::new(), epoch_start };
            return self.start_cluster(GroupId(round), founders, actions);
        }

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
            actions.push(Action::Send(slot, founders.commit(group.0)));
        }
    }

    fn start_round(&mut self, now: Instant, actions: &mut Vec<Action>) {
        let Some(epoch_start) = self.epoch_start(now) else { return };
        let last =
            self.history.promise.map_or(self.settings.incarnation.0, |promise| promise.round);
        let number = last.wrapping_add(ROUND_STEP);
        self.promise(Promise { round: number, epoch_start }, now, actions);

        let mut incarnations: Vec<_> = self
            .peers
            .iter()
            .map(|peer| peer.map_or(Incarnation(0), |peer| peer.incarnation))
            .collect();
        incarnations[usize::from(self.settings.slot)] = self.settings.incarnation;
        let mut promised = vec![false; incarnations.len()];
        promised[usize::from(self.settings.slot)] = true;
        let until = now.after(BOOTSTRAP_ROUND_TIME_MAX);

        for slot in self.others() {
            let incarnations = incarnations.clone();
            let prepare = PeerMessage::Prepare { round: number, incarnations, epoch_start };
            actions.push(Action::Send(slot, prepare));
        }

        let founders = Founders { incarnations, epoch_start };
        self.round = Some(Round { number, promised, founders, until });
    }

    fn receive_prepare(
        &mut self,
        slot: u8,
        round: u64,
        incarnations: &[Incarnation],
        epoch_start: EpochStart,
        now: Instant,
        actions: &mut Vec<Action>,
    ) {
        let is_first = epoch_start.is_first();
        let may_promise = slot == COORDINATOR_SLOT
            // Without a link the promise could not be sent.
            && self.is_linked(slot)
            && matches!(self.phase, Phase::Fresh)
            && self.names_this_process(incarnations)
            // The round must wait out any foreign leases in our directory.
            && (!is_first || epoch_start.foreign_lease_seconds >= self.foreign_lease_seconds(now))
            && if is_first { self.may_bootstrap(now) } else { now >= self.history.next_epoch_from };
        // A missed bootstrap only matters for the first epoch. A later epoch waits for all old
        // leases anyway.
        if !may_promise || is_first && self.may_have_missed(round, incarnations) {
            return;
        }

        self.promise(Promise { round, epoch_start }, now, actions);
        actions.push(Action::Send(slot, PeerMessage::Promise { round }));
    }

    fn promise(&mut self, promise: Promise, now: Instant, actions: &mut Vec<Action>) {
        self.history.promise = Some(promise);
        self.history.was_member |= !promise.epoch_start.is_first();
        self.promised_until = now.after(BOOTSTRAP_ROUND_TIME_MAX);
        if self.settings.has_directory {
            actions.push(Action::Record { promise, permit: self.history.permit });
        }
    }

    /// Whether the processes of an earlier round may have bootstrapped the cluster without this one
    /// and lost its state.
    fn may_have_missed(&mut self, round: u64, incarnations: &[Incarnation]) -> bool {
        let (_, first) = match &mut self.first_round {
            Some(first) if first.0 % ROUND_STEP != round % ROUND_STEP => first,
            // This is the first round seen, or the same coordinator is asking again, which means
            // that it has committed none of its earlier rounds.
            first => first.insert((round, incarnations.to_vec())),
        };
        let gone_count = first.iter().zip(incarnations).filter(|(one, other)| one != other).count();
        if gone_count > incarnations.len() / 2 {
            mark!(BootstrapMayBeMissed);
            self.may_have_missed_bootstrap = true;
        }
        self.may_have_missed_bootstrap
    }

    /// Whether a round was proposed to this process, not to an earlier one of its slot.
    fn names_this_process(&self, incarnations: &[Incarnation]) -> bool {
        incarnations.len() == self.peers.len()
            && incarnations[usize::from(self.settings.slot)] == self.settings.incarnation
    }

    /// Counts a promise only if it comes from the process that the round names.
    fn receive_promise(
        &mut self,
        slot: u8,
        incarnation: Incarnation,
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
        if self.may_take_part(number, founders.epoch_start, now) {
            self.start_cluster(GroupId(number), founders, actions);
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
        // A commit for a round other than the promised one only counts once the promised round has
        // timed out, and only if a founder other than the coordinator has resent it.
        let may_commit = self.history.promise.is_some_and(|promise| promise.round == round)
            || slot != COORDINATOR_SLOT && now >= self.promised_until;
        if may_commit && self.may_take_part(round, founders.epoch_start, now) {
            self.start_cluster(GroupId(round), founders, actions);
        }
    }

    /// Whether this process may become a founder of the committed `round` now.
    ///
    /// Without a permit, it enters a later epoch only after a majority has done so. Its disk may
    /// merely be unmounted, and if the old log comes back, it must not find a majority that is
    /// unaware of this epoch. Meanwhile, the other founders keep resending the commit.
    fn may_take_part(&self, round: u64, epoch_start: EpochStart, now: Instant) -> bool {
        let statuses = self.others().filter_map(|slot| self.status(slot, now));
        let members = statuses.filter(
            |status| matches!(status, PeerStatus::Member { group, .. } if *group == GroupId(round)),
        );
        epoch_start.is_first()
            || self.history.permit.is_some()
            || members.count() > self.peers.len() / 2
    }

    fn start_cluster(&mut self, group: GroupId, founders: Founders, actions: &mut Vec<Action>) {
        let id = |slot| NodeId::new(FIRST_GENERATION, slot).expect("a slot of a cluster");
        let node = id(self.settings.slot);
        let voters = (0..self.settings.slot_count).map(id).collect();
        let epoch_start = founders.epoch_start;
        self.become_member(group, node, Some(founders));
        actions.push(Action::Bootstrap { group, node, voters, epoch_start });
    }

    fn become_member(&mut self, group: GroupId, node: NodeId, founders: Option<Founders>) {
        self.phase = Phase::Member { group, node, founders };
        self.round = None;
        self.history = SlotHistory { was_member: true, ..SlotHistory::default() };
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

    /// Whether this process may bootstrap the first epoch. A promise in the state directory allows
    /// that even after the bootstrap window, because it shows that the slot started in time.
    fn may_bootstrap(&self, now: Instant) -> bool {
        let has_begun = self.settings.has_directory && self.history.promise.is_some();
        (now < self.settings.bootstrap_until || has_begun)
            && !self.history.was_member
            && !self.may_have_missed_bootstrap
    }

    /// The token floor of this process's permit, unless the permit has expired.
    fn permit_token_floor(&self, now: Instant) -> Option<u64> {
        let unix_milliseconds = self.settings.unix_milliseconds(now);
        let permit =
            self.history.permit.filter(|permit| unix_milliseconds < permit.until_milliseconds)?;
        Some(permit.token_floor)
    }

    fn own_status(&self, now: Instant) -> FreshStatus {
        FreshStatus {
            may_bootstrap: self.may_bootstrap(now),
            may_begin_again: now >= self.history.next_epoch_from,
            permit_token_floor: self.permit_token_floor(now),
            foreign_lease_seconds: self.foreign_lease_seconds(now),
        }
    }

    fn foreign_lease_seconds(&self, now: Instant) -> u8 {
        lease_seconds_for(now.until(self.history.foreign_leases_until)).min(LEASE_SECONDS_MAX)
    }

    /// The status of another slot, if its process is linked and not a member.
    fn fresh_status(&self, slot: u8, now: Instant) -> Option<FreshStatus> {
        let status = self.status(slot, now)?;
        if !self.is_linked(slot) {
            return None;
        }
        match status {
            PeerStatus::Fresh(status) => Some(status),
            PeerStatus::Member { .. } => None,
        }
    }

    /// The starting parameters of the epoch to bootstrap, or `None` unless all processes are ready.
    fn epoch_start(&self, now: Instant) -> Option<EpochStart> {
        let others = self.others().map(|slot| self.fresh_status(slot, now));
        let all: Vec<_> = [Some(self.own_status(now))].into_iter().chain(others).collect();
        let all: Vec<_> = all.into_iter().collect::<Option<_>>()?;
        let clock_floor = self.settings.clock_floor(now);

        if all.iter().all(|status| status.may_bootstrap) {
            let needs = all.iter().map(|status| status.foreign_lease_seconds);
            return Some(EpochStart {
                token_floor: clock_floor,
                old_lease_seconds: 0,
                foreign_lease_seconds: needs.max()?,
            });
        }

        let floors: Vec<_> = all.iter().filter_map(|status| status.permit_token_floor).collect();
        let is_ready = all.iter().all(|status| status.may_begin_again);
        let floor = floors.iter().max()?;
        if !is_ready || floors.len() <= all.len() / 2 {
            return None;
        }

        mark!(LaterEpochProposed);
        let token_floor = floor.saturating_add(EPOCH_TOKEN_COUNT_MAX).max(clock_floor);
        Some(EpochStart {
            token_floor,
            old_lease_seconds: LEASE_SECONDS_MAX,
            ..EpochStart::default()
        })
    }

    fn is_linked(&self, slot: u8) -> bool {
        self.linked_to(slot).is_some()
    }

    /// The latest status of a slot, unless it is out of date.
    fn status(&self, slot: u8, now: Instant) -> Option<PeerStatus> {
        let (status, at) = self.peers[usize::from(slot)]?.status?;
        (now < at.after(PEER_STATUS_TIME_MAX)).then_some(status)
    }

    fn others(&self) -> impl Iterator<Item = u8> + Clone + use<> {
        let own = self.settings.slot;
        (0..self.settings.slot_count).filter(move |slot| *slot != own)
    }
}

#[cfg(test)]
mod tests;
