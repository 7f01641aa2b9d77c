//! Converts peer messages to frames and back. Decoding arbitrary bytes gives a message or an error.

use super::fault::PeerFault;
use super::ids::{GroupId, Incarnation};
use super::limits::{
    ENTRIES_PER_MESSAGE_MAX, FRAME_HEAD_SIZE_BYTES, FRAME_SIZE_BYTES_MAX,
    SMALL_FRAME_SIZE_BYTES_MAX,
};
use super::message::{
    Checksum, DrainOrder, DrainReport, EpochStart, Fitness, FreshStatus, MemberReport, Orphan,
    PeerMessage, PeerStatus,
};
use super::scan;
use super::split_append::SplitAppend;
use super::wire::{self, kind};
use bytes::Bytes;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_lock_core::{Owner, SessionId};
use ticketing_raft_log::limits::SLOT_COUNT_MAX;
use ticketing_raft_log::{
    Body, Entry, Membership, MembershipChange, Message, NodeId, Payload, SnapshotMeta, VoteKind,
};

/// Decodes a frame's header into type and payload size, and checks both.
pub fn decode_head(head: [u8; FRAME_HEAD_SIZE_BYTES]) -> Result<(u8, usize), PeerFault> {
    let [a, b, c, d, frame_kind] = head;
    let size = u32::from_be_bytes([a, b, c, d]) as usize;
    if size > size_max(frame_kind)? {
        return Err(PeerFault::Size);
    }
    Ok((frame_kind, size))
}

/// The largest payload of a frame type.
fn size_max(frame_kind: u8) -> Result<usize, PeerFault> {
    match frame_kind {
        kind::RAFT | kind::SNAPSHOT_CHUNK => Ok(FRAME_SIZE_BYTES_MAX),
        kind::ADMITTED..=kind::SNAPSHOT_HEAD => Ok(SMALL_FRAME_SIZE_BYTES_MAX),
        _ => Err(PeerFault::Type),
    }
}

pub fn encode_frame(frame_kind: u8, payload: &impl prost::Message, out: &mut Vec<u8>) {
    let size = payload.encoded_len();
    out.reserve(FRAME_HEAD_SIZE_BYTES + size);
    encode_head(frame_kind, size, out);
    payload.encode_raw(out);
}

fn encode_head(frame_kind: u8, size: usize, out: &mut Vec<u8>) {
    let is_within_limit = size_max(frame_kind).is_ok_and(|size_max| size <= size_max);
    assert!(is_within_limit, "a node sends no frame above the limit");
    out.extend_from_slice(&(size as u32).to_be_bytes());
    out.push(frame_kind);
}

/// Appends the frame for `message` to `out`. If the frame ends with the data of a large entry, that
/// data is returned instead of being copied, and must be sent next. Writes nothing for a Raft
/// snapshot, which is sent on its own connection; see [`snapshot_head`].
#[must_use = "the frame may be incomplete"]
pub(crate) fn encode(message: PeerMessage, out: &mut Vec<u8>) -> Bytes {
    match message {
        PeerMessage::Admitted { group, node, token_floor } => {
            let admitted = wire::Admitted { group: group.0, node: node.get(), token_floor };
            encode_frame(kind::ADMITTED, &admitted, out);
        }
        PeerMessage::Commit { round, incarnations, epoch_start } => {
            encode_frame(kind::COMMIT, &round_to_wire(round, incarnations, epoch_start), out);
        }
        PeerMessage::Resumed { group, node, restart_count } => {
            let status = wire::Status {
                group: group.0,
                node: node.get(),
                resumed: vec![0],
                doubled_restart_count: restart_count.saturating_mul(2),
                ..Default::default()
            };
            encode_frame(kind::STATUS, &status, out);
        }
        PeerMessage::Join => encode_frame(kind::JOIN, &wire::Empty {}, out),
        PeerMessage::Prepare { round, incarnations, epoch_start } => {
            encode_frame(kind::PREPARE, &round_to_wire(round, incarnations, epoch_start), out);
        }
        PeerMessage::Promise { round } => {
            encode_frame(kind::PROMISE, &wire::Promise { round }, out);
        }
        PeerMessage::Raft { group, message } => {
            match raft_to_wire(group, message).map(SplitAppend::of) {
                Some(Ok(append)) => {
                    encode_head(kind::RAFT, append.size_bytes(), out);
                    return append.encode(out);
                }
                Some(Err(raft)) => encode_frame(kind::RAFT, &raft, out),
                None => {}
            }
        }
        PeerMessage::Removed { node } => {
            encode_frame(kind::REMOVED, &wire::Removed { node: node.get() }, out);
        }
        PeerMessage::Report(report) => encode_frame(kind::STATUS, &report_to_wire(&report), out),
        PeerMessage::Status(status) => encode_frame(kind::STATUS, &status_to_wire(status), out),
    }
    Bytes::new()
}

/// Decodes the payload of a frame.
pub fn decode(frame_kind: u8, payload: Bytes) -> Result<PeerMessage, PeerFault> {
    Ok(match frame_kind {
        kind::ADMITTED => {
            let wire::Admitted { group, node, token_floor } = read(payload)?;
            PeerMessage::Admitted { group: GroupId(group), node: node_id(node)?, token_floor }
        }
        kind::COMMIT => {
            let (round, incarnations, epoch_start) = bootstrap_round(payload)?;
            PeerMessage::Commit { round, incarnations, epoch_start }
        }
        kind::JOIN => {
            let wire::Empty {} = read(payload)?;
            PeerMessage::Join
        }
        kind::PREPARE => {
            let (round, incarnations, epoch_start) = bootstrap_round(payload)?;
            PeerMessage::Prepare { round, incarnations, epoch_start }
        }
        kind::PROMISE => PeerMessage::Promise { round: read::<wire::Promise>(payload)?.round },
        kind::RAFT => {
            if scan::entry_count(&payload)? > ENTRIES_PER_MESSAGE_MAX {
                return Err(PeerFault::Payload);
            }
            let raft: wire::Raft = read(payload)?;
            PeerMessage::Raft { group: GroupId(raft.group), message: raft_from_wire(raft)? }
        }
        kind::REMOVED => {
            PeerMessage::Removed { node: node_id(read::<wire::Removed>(payload)?.node)? }
        }
        kind::STATUS => status_from_wire(read(payload)?)?,
        _ => return Err(PeerFault::Type),
    })
}

pub(crate) fn read<M: prost::Message + Default>(payload: Bytes) -> Result<M, PeerFault> {
    M::decode(payload).map_err(|_| PeerFault::Payload)
}

pub(crate) fn node_id(number: u64) -> Result<NodeId, PeerFault> {
    NodeId::from_u64(number).ok_or(PeerFault::Payload)
}

/// Decodes a list of node ids. Fails if it is longer than the maximum number of slots.
pub(crate) fn node_ids(list: &[u64]) -> Result<Vec<NodeId>, PeerFault> {
    if list.len() > SLOT_COUNT_MAX {
        return Err(PeerFault::Payload);
    }
    list.iter().map(|number| node_id(*number)).collect()
}

fn status_to_wire(status: PeerStatus) -> wire::Status {
    match status {
        PeerStatus::Fresh(fresh) => wire::Status {
            may_bootstrap: fresh.may_bootstrap,
            may_begin_again: fresh.may_begin_again,
            token_floor: fresh.permit_token_floor.unwrap_or(0),
            foreign_lease_seconds: fresh.foreign_lease_seconds.into(),
            ..wire::Status::default()
        },
        PeerStatus::Member { group, node, leader_slot } => wire::Status {
            group: group.0,
            node: node.get(),
            leader_slot: leader_slot.map(u32::from),
            ..wire::Status::default()
        },
    }
}

fn report_to_wire(report: &MemberReport) -> wire::Status {
    let MemberReport { group, node, leader_slot, checksum, token_floor, .. } = *report;
    let MemberReport { question, answer, room_bytes, load, .. } = *report;
    let (index, history) = checksum.map_or((0, 0), |own| (own.index, own.history));
    let orphans = report.orphans.iter().map(orphan_to_wire).collect();

    let report =
        wire::Report {
            index,
            history,
            orphans,
            question,
            answer,
            room_bytes,
            load,
            is_disk_failing: report.is_disk_failing,
            drain: report.drain.map(|DrainReport { order, was_idle, term, requested }| {
                wire::Drain { number: order.number, is_on: order.is_on, was_idle, term, requested }
            }),
            settings: report.settings.to_vec(),
            fitness: report.fitness.map(|fitness| wire::Fitness {
                commit_microseconds: fitness.commit_microseconds,
                connection_count: fitness.connection_count,
                is_redirecting: fitness.is_redirecting,
                redirects_holders: fitness.redirects_holders,
                is_unreachable: fitness.is_unreachable,
                declines: fitness.declines,
                was_slow: fitness.was_slow,
            }),
        };

    let report = Some(report);
    let member = status_to_wire(PeerStatus::Member { group, node, leader_slot });
    wire::Status { report, token_floor, ..member }
}

fn status_from_wire(status: wire::Status) -> Result<PeerMessage, PeerFault> {
    let wire::Status { group, node, leader_slot, resumed, report, .. } = status;
    if node == 0 {
        let fresh = FreshStatus {
            may_bootstrap: status.may_bootstrap,
            may_begin_again: status.may_begin_again,
            permit_token_floor: Some(status.token_floor).filter(|floor| *floor > 0),
            foreign_lease_seconds: lease_seconds(status.foreign_lease_seconds)?,
        };
        return Ok(PeerMessage::Status(PeerStatus::Fresh(fresh)));
    }

    let node = node_id(node)?;
    if !resumed.is_empty() {
        let restart_count = status.doubled_restart_count / 2;
        return Ok(PeerMessage::Resumed { group: GroupId(group), node, restart_count });
    }

    let slot = |slot: u32| {
        let slot = u8::try_from(slot).ok().filter(|slot| usize::from(*slot) < SLOT_COUNT_MAX);
        slot.ok_or(PeerFault::Payload)
    };
    let leader_slot = leader_slot.map(slot).transpose()?;
    let Some(report) = report else {
        return Ok(PeerMessage::Status(PeerStatus::Member {
            group: GroupId(group),
            node,
            leader_slot,
        }));
    };

    let wire::Report { index, history, orphans, question, answer, room_bytes, load, .. } = report;
    Ok(PeerMessage::Report(MemberReport {
        group: GroupId(group),
        node,
        token_floor: status.token_floor,
        leader_slot,
        checksum: (index > 0).then_some(Checksum { index, history }),
        orphans: orphans.iter().map(orphan_from_wire).collect::<Result<_, _>>()?,
        question,
        answer,
        room_bytes,
        load,
        is_disk_failing: report.is_disk_failing,
        drain: report.drain.map(|wire::Drain { number, is_on, was_idle, term, requested }| {
            DrainReport { order: DrainOrder { number, is_on }, was_idle, term, requested }
        }),
        settings: report.settings.into(),
        fitness: report.fitness.map(|fitness| Fitness {
            commit_microseconds: fitness.commit_microseconds,
            connection_count: fitness.connection_count,
            is_redirecting: fitness.is_redirecting,
            redirects_holders: fitness.redirects_holders,
            is_unreachable: fitness.is_unreachable,
            declines: fitness.declines,
            was_slow: fitness.was_slow,
        }),
    }))
}

fn orphan_to_wire(orphan: &Orphan) -> wire::Orphan {
    let Orphan { owner: Owner { session, request_id }, token } = *orphan;
    wire::Orphan { session: session.get(), request_id, token }
}

fn orphan_from_wire(orphan: &wire::Orphan) -> Result<Orphan, PeerFault> {
    let wire::Orphan { session, request_id, token } = *orphan;
    if request_id == 0 {
        return Err(PeerFault::Payload);
    }
    let owner = Owner { session: SessionId::from_u64(session), request_id };
    Ok(Orphan { owner, token })
}

fn round_to_wire(
    round: u64,
    incarnations: Vec<Incarnation>,
    epoch_start: EpochStart,
) -> wire::BootstrapRound {
    wire::BootstrapRound {
        round,
        incarnations: incarnations.iter().map(|incarnation| incarnation.0).collect(),
        token_floor: epoch_start.token_floor,
        old_lease_seconds: epoch_start.old_lease_seconds.into(),
        foreign_lease_seconds: epoch_start.foreign_lease_seconds.into(),
    }
}

fn lease_seconds(number: u32) -> Result<u8, PeerFault> {
    let lease = u8::try_from(number).ok().filter(|lease| *lease <= LEASE_SECONDS_MAX);
    lease.ok_or(PeerFault::Payload)
}

fn bootstrap_round(payload: Bytes) -> Result<(u64, Vec<Incarnation>, EpochStart), PeerFault> {
    let round: wire::BootstrapRound = read(payload)?;
    let epoch_start = EpochStart {
        token_floor: round.token_floor,
        old_lease_seconds: lease_seconds(round.old_lease_seconds)?,
        foreign_lease_seconds: lease_seconds(round.foreign_lease_seconds)?,
    };
    if round.incarnations.len() > SLOT_COUNT_MAX {
        return Err(PeerFault::Payload);
    }
    Ok((round.round, round.incarnations.into_iter().map(Incarnation).collect(), epoch_start))
}

fn raft_to_wire(group: GroupId, message: Message) -> Option<wire::Raft> {
    let body = match message.body {
        Body::Append { previous_index, previous_term, commit, entries } => {
            let entries = entries.into_iter().map(entry_to_wire).collect();
            wire::Body::Append(wire::Append { previous_index, previous_term, commit, entries })
        }
        Body::Appended { index, commit } => wire::Body::Appended(wire::Appended { index, commit }),
        Body::AppendRefused { index, hint_index, hint_term, commit } => {
            let refused = wire::AppendRefused { index, hint_index, hint_term, commit };
            wire::Body::AppendRefused(refused)
        }
        Body::Heartbeat { commit, unneeded } => {
            wire::Body::Heartbeat(wire::Heartbeat { commit, unneeded })
        }
        Body::HeartbeatReply { commit } => wire::Body::HeartbeatReply(wire::CommitOnly { commit }),
        Body::Snapshot { .. } => return None,
        Body::TimeoutNow => wire::Body::TimeoutNow(wire::Empty {}),
        Body::Vote { kind, last_index, last_term, commit, commit_term } => {
            let kind = vote_kind_to_wire(kind);
            wire::Body::Vote(wire::Vote { kind, last_index, last_term, commit, commit_term })
        }
        Body::VoteReply { kind, granted, commit, commit_term } => {
            let kind = vote_kind_to_wire(kind);
            wire::Body::VoteReply(wire::VoteReply { kind, granted, commit, commit_term })
        }
    };

    let from = message.from.get();
    let to = message.to.get();
    Some(wire::Raft { group: group.0, from, to, term: message.term, body: Some(body) })
}

fn raft_from_wire(raft: wire::Raft) -> Result<Message, PeerFault> {
    let body = match raft.body.ok_or(PeerFault::Payload)? {
        wire::Body::Append(append) => {
            let entries = append.entries.into_iter().map(entry_from_wire);
            Body::Append {
                previous_index: append.previous_index,
                previous_term: append.previous_term,
                commit: append.commit,
                entries: entries.collect::<Result<_, _>>()?,
            }
        }
        wire::Body::Appended(wire::Appended { index, commit }) => Body::Appended { index, commit },
        wire::Body::AppendRefused(refused) => {
            let wire::AppendRefused { index, hint_index, hint_term, commit } = refused;
            Body::AppendRefused { index, hint_index, hint_term, commit }
        }
        wire::Body::Heartbeat(wire::Heartbeat { commit, unneeded }) => {
            Body::Heartbeat { commit, unneeded }
        }
        wire::Body::HeartbeatReply(wire::CommitOnly { commit }) => Body::HeartbeatReply { commit },
        wire::Body::TimeoutNow(wire::Empty {}) => Body::TimeoutNow,
        wire::Body::Vote(vote) => {
            let wire::Vote { kind, last_index, last_term, commit, commit_term } = vote;
            let kind = vote_kind_from_wire(kind)?;
            Body::Vote { kind, last_index, last_term, commit, commit_term }
        }
        wire::Body::VoteReply(reply) => {
            let wire::VoteReply { kind, granted, commit, commit_term } = reply;
            Body::VoteReply { kind: vote_kind_from_wire(kind)?, granted, commit, commit_term }
        }
    };

    Ok(Message { from: node_id(raft.from)?, to: node_id(raft.to)?, term: raft.term, body })
}

const fn vote_kind_to_wire(kind: VoteKind) -> u32 {
    match kind {
        VoteKind::Pre => 1,
        VoteKind::Real => 2,
        VoteKind::Transfer => 3,
    }
}

const fn vote_kind_from_wire(kind: u32) -> Result<VoteKind, PeerFault> {
    match kind {
        1 => Ok(VoteKind::Pre),
        2 => Ok(VoteKind::Real),
        3 => Ok(VoteKind::Transfer),
        _ => Err(PeerFault::Payload),
    }
}

pub(crate) fn entry_to_wire(entry: Entry) -> wire::Entry {
    let Entry { index, term, payload } = entry;
    match payload {
        Payload::Data(data) => wire::Entry { index, term, data, change: None },
        Payload::Membership(change) => {
            let change = Some(change_to_wire(change));
            wire::Entry { index, term, data: Bytes::new(), change }
        }
    }
}

pub(crate) fn entry_from_wire(entry: wire::Entry) -> Result<Entry, PeerFault> {
    let payload = match entry.change {
        None => Payload::Data(entry.data),
        Some(change) if entry.data.is_empty() => Payload::Membership(change_from_wire(&change)?),
        Some(_) => return Err(PeerFault::Payload),
    };
    Ok(Entry { index: entry.index, term: entry.term, payload })
}

fn change_to_wire(change: MembershipChange) -> wire::Change {
    let (kind, old, new) = match change {
        MembershipChange::AddLearner(new) => (1, 0, new.get()),
        MembershipChange::LeaveJoint => (2, 0, 0),
        MembershipChange::RemoveLearner(old) => (3, old.get(), 0),
        MembershipChange::Replace { old, new } => (4, old.get(), new.get()),
    };
    wire::Change { kind, old, new }
}

fn change_from_wire(change: &wire::Change) -> Result<MembershipChange, PeerFault> {
    let wire::Change { kind, old, new } = *change;
    Ok(match (kind, old, new) {
        (1, 0, new) => MembershipChange::AddLearner(node_id(new)?),
        (2, 0, 0) => MembershipChange::LeaveJoint,
        (3, old, 0) => MembershipChange::RemoveLearner(node_id(old)?),
        (4, old, new) => MembershipChange::Replace { old: node_id(old)?, new: node_id(new)? },
        _ => return Err(PeerFault::Payload),
    })
}

/// The first frame of a snapshot connection.
pub fn snapshot_head(
    group: GroupId,
    message: &Message,
    meta: &SnapshotMeta,
    size: u64,
) -> wire::SnapshotHead {
    let numbers = |list: &[NodeId]| list.iter().map(|id| id.get()).collect();
    wire::SnapshotHead {
        group: group.0,
        from: message.from.get(),
        to: message.to.get(),
        term: message.term,
        index: meta.index,
        index_term: meta.term,
        voters: numbers(&meta.membership.voters),
        outgoing: numbers(&meta.membership.outgoing),
        learners: numbers(&meta.membership.learners),
        generations: meta.membership.generations.to_vec(),
        size,
    }
}

/// Converts a snapshot head to a Raft message, whose snapshot data is still empty.
pub(crate) fn snapshot_message(head: &wire::SnapshotHead) -> Result<Message, PeerFault> {
    let membership = Membership {
        voters: node_ids(&head.voters)?,
        outgoing: node_ids(&head.outgoing)?,
        learners: node_ids(&head.learners)?,
        generations: head.generations.clone().try_into().map_err(|_| PeerFault::Payload)?,
    };
    let meta = SnapshotMeta { index: head.index, term: head.index_term, membership };
    Ok(Message {
        from: node_id(head.from)?,
        to: node_id(head.to)?,
        term: head.term,
        body: Body::Snapshot { meta, data: Bytes::new() },
    })
}
