//! What a node reports about itself: the events that the server logs, and the reasons to exit.

use crate::cluster::health::step_downs::Reason;
use std::collections::VecDeque;
use ticketing_raft_log::{MembershipChange, NodeId, Role};

/// How many events wait for the caller. An election causes about four on each node.
const EVENT_COUNT_MAX: usize = 256;

/// Something that has happened to a node. Requests cause no events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeEvent {
    /// This process has become the given member.
    BecameMember(NodeId, Origin),
    /// The term, the leader or this node's role has changed.
    Leadership {
        /// This node's id.
        node: NodeId,
        role: Role,
        term: u64,
        leader: Option<NodeId>,
        /// The previous leader, if this node is the leader because that node handed over to it.
        handed_over_by: Option<NodeId>,
    },
    /// This node has applied a change of the members.
    MembersChanged(MembershipChange),
    /// A snapshot from the leader has replaced this node's state, including the members, up to a
    /// log index. There are no events for the changes that it contains.
    SnapshotInstalled {
        index: u64,
    },
    /// This leader has started an automatic step-down.
    SteppingDown(Reason),
    /// The state directory can't be written, for the given reason.
    DiskFailing(String),
    DiskRecovered,
    /// This many events were dropped, because the caller didn't take them in time.
    Dropped(u64),
}

/// How a process has become a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// It bootstrapped the cluster together with the other nodes.
    Bootstrapped,
    /// The leader admitted it as a learner.
    Admitted,
    /// It restored the member from its state directory.
    Resumed,
}

/// Why the process has to exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// This node's state differs from the majority's at the given log index.
    Diverged(u64),
    /// The cluster has given this node's slot to another process while this one was running. If
    /// this one is a learner, the other may be the slot's voter, which has come back.
    Replaced,
    /// The log from which this process resumed lacks entries that its member had acknowledged.
    MissingEntries,
    /// The cluster has refused or removed the member that this process resumed, before the process
    /// had caught up. The member is no longer in the cluster, or another process has resumed it
    /// from a copy of the state directory. A peer's refusal doesn't say which.
    Outdated,
    /// The node in the given slot belongs to another bootstrap, which takes precedence over this
    /// node's.
    Superseded(u8),
}

/// The events that the caller has yet to take. A full queue drops its oldest event. That may be the
/// last one of its kind, so after [`NodeEvent::Dropped`] only the status has the current state.
#[derive(Debug, Default)]
pub(super) struct Events {
    queue: VecDeque<NodeEvent>,
    dropped_count: u64,
    is_disk_failing: bool,
}

impl Events {
    pub(super) fn push(&mut self, event: NodeEvent) {
        if self.queue.len() == EVENT_COUNT_MAX {
            self.queue.pop_front();
            self.dropped_count += 1;
        }
        self.queue.push_back(event);
    }

    /// Adds an event if the disk has started or stopped failing since the last call.
    pub(super) fn record_disk(&mut self, fault: Option<&str>) {
        if self.is_disk_failing != fault.is_some() {
            self.is_disk_failing = fault.is_some();
            self.push(match fault {
                Some(reason) => NodeEvent::DiskFailing(reason.to_owned()),
                None => NodeEvent::DiskRecovered,
            });
        }
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn take(&mut self) -> Option<NodeEvent> {
        match std::mem::take(&mut self.dropped_count) {
            0 => self.queue.pop_front(),
            count => Some(NodeEvent::Dropped(count)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take_all(mut events: Events) -> Vec<NodeEvent> {
        std::iter::from_fn(|| events.take()).collect()
    }

    #[test]
    fn a_full_queue_keeps_the_newest_events_and_counts_the_others() {
        let all =
            (0..EVENT_COUNT_MAX as u64 + 3).map(|index| NodeEvent::SnapshotInstalled { index });
        let mut events = Events::default();
        all.clone().for_each(|event| events.push(event));

        let expected: Vec<_> = [NodeEvent::Dropped(3)].into_iter().chain(all.skip(3)).collect();
        assert_eq!(take_all(events), expected);
    }

    #[test]
    fn a_disk_fault_has_one_event_for_its_start_and_one_for_its_end() {
        let mut events = Events::default();
        for fault in [None, Some("full"), Some("hanging"), None, None] {
            events.record_disk(fault);
        }
        let expected = [NodeEvent::DiskFailing("full".into()), NodeEvent::DiskRecovered];
        assert_eq!(take_all(events), expected);
    }
}
