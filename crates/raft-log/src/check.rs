//! Validation of messages from peers. raft-rs panics on invalid ones.

use crate::convert::check_membership;
use crate::error::StepFault;
use crate::id::NodeId;
use crate::limits::TERM_OR_INDEX_LIMIT;
use crate::membership::Membership;
use crate::message::{Body, Entry, Message, SnapshotMeta};

/// The part of this node's state that messages are checked against.
pub(crate) struct View<'a> {
    pub(crate) id: NodeId,
    pub(crate) term: u64,
    pub(crate) last_index: u64,
    pub(crate) is_leader: bool,
    pub(crate) membership: &'a Membership,
}

/// Checks a message, except for the data of a snapshot.
pub(crate) fn check(message: &Message, view: &View<'_>) -> Result<(), StepFault> {
    if message.to != view.id || message.from == view.id {
        return Err(StepFault::Addressee);
    }
    // The term must be in range and not 0, which raft-rs reserves for local messages.
    check_range(message.term)?;
    if message.term == 0 {
        return Err(StepFault::Position);
    }
    if view.membership.has_removed(message.from) {
        return Err(StepFault::SenderRemoved);
    }

    match &message.body {
        Body::Append { previous_index, previous_term, commit, entries } => {
            check_range(*commit)?;
            check_position(*previous_index, *previous_term, message.term)?;
            check_entries(entries, *previous_index, *previous_term, message.term)
        }
        Body::Appended { index, commit } => {
            check_member(message.from, view)?;
            check_range(*commit)?;
            check_range(*index)?;
            // A follower can't acknowledge more entries than the leader of its term has.
            if view.is_leader && message.term == view.term && *index > view.last_index {
                return Err(StepFault::Position);
            }
            Ok(())
        }
        Body::AppendRefused { index, hint_index, hint_term, commit } => {
            check_member(message.from, view)?;
            [*index, *hint_index, *hint_term, *commit].into_iter().try_for_each(check_range)
        }
        Body::Heartbeat { commit, unneeded } => {
            check_range(*unneeded)?;
            // raft-rs panics on a commit index beyond the log, which a correct leader sends only if
            // this node has lost entries. raft-rs ignores the commit index of an earlier term.
            if message.term >= view.term && *commit > view.last_index {
                return Err(StepFault::Commit);
            }
            Ok(())
        }
        Body::HeartbeatReply { commit } => {
            check_member(message.from, view)?;
            check_range(*commit)
        }
        Body::Snapshot { meta, .. } => check_snapshot(meta, message, view),
        Body::TimeoutNow => Ok(()),
        Body::Vote { last_index, last_term, commit, commit_term, .. } => {
            [*last_index, *last_term, *commit, *commit_term]
                .into_iter()
                .try_for_each(check_range)?;
            check_position(*last_index, *last_term, message.term)
        }
        Body::VoteReply { commit, commit_term, .. } => {
            check_member(message.from, view)?;
            [*commit, *commit_term].into_iter().try_for_each(check_range)
        }
    }
}

fn check_range(number: u64) -> Result<(), StepFault> {
    if number < TERM_OR_INDEX_LIMIT { Ok(()) } else { Err(StepFault::Position) }
}

/// Checks an index and its term: only index 0 has term 0, and no entry is newer than the message.
fn check_position(index: u64, term: u64, message_term: u64) -> Result<(), StepFault> {
    check_range(index)?;
    if (index == 0) == (term == 0) && term <= message_term {
        Ok(())
    } else {
        Err(StepFault::Position)
    }
}

pub(crate) fn check_entries(
    entries: &[Entry],
    previous_index: u64,
    previous_term: u64,
    message_term: u64,
) -> Result<(), StepFault> {
    let mut index = previous_index;
    let mut term = previous_term.max(1);
    for entry in entries {
        index += 1;
        if entry.index != index || entry.term < term || entry.term > message_term {
            return Err(StepFault::Entries);
        }
        term = entry.term;
    }
    check_range(index)
}

fn check_member(from: NodeId, view: &View<'_>) -> Result<(), StepFault> {
    if view.membership.contains(from) { Ok(()) } else { Err(StepFault::SenderUnknown) }
}

fn check_snapshot(
    meta: &SnapshotMeta,
    message: &Message,
    view: &View<'_>,
) -> Result<(), StepFault> {
    check_position(meta.index, meta.term, message.term)?;
    check_membership(&meta.membership)?;
    if meta.index == 0 || !meta.membership.contains(view.id) {
        return Err(StepFault::Snapshot);
    }
    Ok(())
}
