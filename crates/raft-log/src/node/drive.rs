//! Handling the output of raft-rs.

use super::{Event, Output, RaftLog, Role};
use crate::convert;
use crate::durability::Position;
use crate::id::ProposalId;
use crate::machine::{Applied, StateMachine};
use crate::membership::{Membership, MembershipChange};
use crate::message::Body;
use crate::storage;
use bytes::Bytes;
use raft::eraftpb::{Entry, HardState};

/// A learner is ready to replace a voter if it lacks at most this many entries.
const PROMOTION_LAG_ENTRIES_MAX: u64 = 256;

impl<M: StateMachine> RaftLog<M> {
    /// Handles the output of raft-rs until there is none left. Must follow every input.
    pub(super) fn run_until_idle(&mut self, machine: &mut M, out: &mut Output) {
        loop {
            while self.raft.has_ready() {
                self.handle_ready(machine, out);
                self.report_leadership(out);
            }
            self.report_leadership(out);
            self.begin_snapshot(machine);
            let left = self.leave_joint();
            if !left && !self.raft.has_ready() {
                break;
            }
        }
        self.compact();
    }

    /// Handles one batch of output from raft-rs: stores new entries in the in-memory log, sends
    /// messages, and applies the committed entries that are on disk.
    ///
    /// Applying an entry may remove this leader from the cluster, which makes it step down. That
    /// must not happen while a `Ready` is outstanding, so the `Ready` is advanced first.
    fn handle_ready(&mut self, machine: &mut M, out: &mut Output) {
        let messages = self.raft.take_messages();
        let committed = if self.raft.has_ready() { self.store(machine, out) } else { Vec::new() };
        self.send(messages, out);
        for entry in &committed {
            self.apply(entry, machine, out);
        }
        self.advance_apply();
        if self.role() == Role::Leader && !self.membership.contains(self.id) {
            self.raft.step_down();
        }
    }

    /// Stores the next `Ready` in the in-memory log, and returns its committed entries.
    fn store(&mut self, machine: &mut M, out: &mut Output) -> Vec<Entry> {
        let mut ready = self.raft.ready();
        if ready.snapshot().get_metadata().index > 0 {
            self.install(&ready.snapshot().data, machine, out);
        }

        let entries = ready.take_entries();
        let HardState { term, vote, commit, .. } = self.raft.hard_state();
        let size_bytes: usize = entries.iter().map(storage::size_bytes).sum();
        let appended_size_bytes = self.durability.latest().appended_size_bytes + size_bytes as u64;
        let latest = Position { ready: ready.number(), term, vote, commit, appended_size_bytes };
        let first_index = entries.first().map(|entry| entry.index);
        self.durability.advance(latest, ready.must_sync(), first_index);
        if !self.durability.is_on() || self.applied == 0 {
            self.durability.skip();
        }

        self.raft.log_mut().append(entries);
        let committed = ready.take_committed_entries();
        self.raft.report_stored(ready);
        self.raft.report_persisted(self.durability.persisted_ready());
        committed
    }

    fn send(&mut self, messages: Vec<raft::eraftpb::Message>, out: &mut Output) {
        for message in messages {
            let Some(mut message) = convert::from_raft(message, self.snapshots.sent_membership())
            else {
                continue;
            };
            if let Body::Heartbeat { unneeded, .. } = &mut message.body {
                // Send at least 1, because followers read 0 as "unknown".
                *unneeded = self.needed_index().clamp(1, self.applied.max(1));
            }
            if self.role() == Role::Leader {
                out.messages.push(message);
            } else {
                self.durability.send(message, &mut out.messages);
            }
        }
    }

    fn install(&mut self, data: &Bytes, machine: &mut M, out: &mut Output) {
        let (meta, image) = self.image.take().expect("raft-rs restores what was just stepped");
        machine.install(image);
        self.snapshots.cancel();
        self.raft.log_mut().reset(meta.index, meta.term);
        self.applied = meta.index;
        if self.durability.is_on() {
            self.durability.pin(meta.index);
            out.installed = Some((meta.clone(), data.clone()));
        }
        out.events.push(Event::SnapshotInstalled { index: meta.index });
        self.set_membership(meta.membership, out);
    }

    fn set_membership(&mut self, membership: Membership, out: &mut Output) {
        self.membership = membership;
        self.update_campaign_order();
        self.activity.retain_members(&self.membership);
        if self.membership.has_removed(self.id) && !self.removed_reported {
            self.removed_reported = true;
            out.events.push(Event::Removed);
        }
    }

    fn apply(&mut self, entry: &Entry, machine: &mut M, out: &mut Output) {
        assert_eq!(entry.index, self.applied + 1, "entries are applied in order, each once");
        self.applied = entry.index;
        let proposal = self.take_proposal(entry.index);
        if let Some(change) = convert::change_of(entry) {
            self.durability.record_change(entry.index);
            self.apply_change(change, proposal, out);
        } else if !entry.data.is_empty() {
            let Entry { index, term, .. } = *entry;
            let is_late = term < self.term();
            machine.apply(Applied { index, term, proposal, is_late, data: &entry.data });
        }
    }

    fn take_proposal(&mut self, index: u64) -> Option<ProposalId> {
        if self.role() == Role::Leader { self.proposals.take(index) } else { None }
    }

    fn apply_change(
        &mut self,
        change: MembershipChange,
        proposal: Option<ProposalId>,
        out: &mut Output,
    ) {
        let refused = match self.membership.after(change) {
            Ok(after) => {
                self.raft.apply_change(change);
                self.set_membership(after, out);
                None
            }
            Err(fault) => Some(fault),
        };
        out.events.push(Event::Membership { proposal, change, refused });
    }

    /// Starts a snapshot for peers whose next entries are no longer in the log.
    fn begin_snapshot(&mut self, machine: &mut M) {
        let peers = self.raft.log_mut().take_snapshot_requests();
        // Dropping the snapshot requests is safe: raft-rs repeats them after the next heartbeat
        // reply.
        if peers.is_empty() || self.role() != Role::Leader || self.durability.pinned().is_some() {
            return;
        }
        if self.snapshots.is_making() {
            self.snapshots.add_receivers(peers);
            return;
        }
        let meta = self.applied_meta();
        machine.begin_snapshot();
        self.snapshots.begin(meta, peers);
        self.continue_snapshot(machine);
    }

    /// Does more work on the snapshot in progress, and sends it to the waiting peers once complete.
    pub(super) fn continue_snapshot(&mut self, machine: &mut M) {
        if !self.snapshots.is_making() {
            return;
        }
        let Some(data) = machine.continue_snapshot() else { return };
        if self.role() != Role::Leader {
            self.snapshots.cancel();
            return;
        }

        let Some((meta, receivers)) = self.snapshots.finish(data.len()) else { return };
        self.raft.log_mut().set_snapshot(Some(convert::snapshot(&meta, data)));
        for id in receivers {
            // raft-rs may have just forgotten that the peer is active, and would send it nothing.
            if self.is_heard(id) {
                self.raft.mark_active(id);
            }
            self.raft.send_append(id);
        }
        self.raft.log_mut().set_snapshot(None);
    }

    /// Proposes to leave the joint membership, and returns whether it did. Any leader among the new
    /// voters does this, including one that was elected in the middle of the replacement.
    fn leave_joint(&mut self) -> bool {
        self.membership.is_joint() && self.append_change(MembershipChange::LeaveJoint).is_ok()
    }

    /// Once a learner has caught up, proposes that it replace the voter in its slot.
    ///
    /// This compares log positions, because the progress state is unreliable: if a peer replies
    /// before its snapshot is reported as sent, raft-rs keeps probing it until the next entry.
    pub(super) fn promote_learner(&mut self) {
        if self.role() != Role::Leader || self.membership.is_joint() {
            return;
        }

        let last = self.raft.last_index();
        let ready = self.membership.learners.iter().copied().find(|id| {
            self.is_heard(*id)
                && self.raft.progress(*id).is_some_and(|progress| {
                    // If the log is short, even a learner with no entries would pass the lag check.
                    progress.matched > 0
                        && !progress.awaits_snapshot()
                        && progress.matched + PROMOTION_LAG_ENTRIES_MAX >= last
                })
        });
        let Some(new) = ready else { return };

        if let Some(old) = self.membership.voter_in(new.slot()) {
            // Fails while another change is pending. The next tick tries again.
            let _ = self.append_change(MembershipChange::Replace { old, new });
        }
    }
}
