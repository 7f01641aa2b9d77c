//! Requests that may hold a lock although no client uses it: the reply could not be delivered, or
//! the connection ended before the request was decided.
//!
//! Only the leader can take such a lock back, and leadership may have moved. So a node remembers
//! these requests until an entry has ended them, and reports them to whichever node leads.

use super::versions::VERSION_WITHDRAWALS;
use crate::cluster::leader::hand_over::HandOver;
use crate::cluster::membership::lives::OLD_LEASES_OWNER;
use crate::cluster::node::replicated::Replicated;
use crate::limits::{ORPHAN_COUNT_MAX, PENDING_SIZE_BYTES_MAX};
use crate::peer::message::Orphan;
use std::collections::BTreeSet;
use ticketing_lock_core::{Command, Instant};

/// The orphans of this node.
#[derive(Debug, Default)]
pub(crate) struct Orphans(BTreeSet<Orphan>);

impl Orphans {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Orphan> {
        self.0.iter().copied()
    }

    /// Beyond the limit, the lock is held until its lease ends.
    pub(crate) fn add(&mut self, orphan: Orphan) {
        if self.0.len() < ORPHAN_COUNT_MAX && had_client(&orphan) {
            self.0.insert(orphan);
        }
    }

    /// Removes the orphan that an applied command has ended.
    pub(crate) fn applied(&mut self, command: &Command<'_>) {
        if self.0.is_empty() {
            return;
        }
        match *command {
            // In the first version of the log, a reclaim does not name the request.
            Command::Reclaim { owner, token } if owner.request_id == 0 => {
                self.0.retain(|orphan| orphan.token != token);
            }
            Command::Reclaim { owner, token } => {
                self.0.remove(&Orphan { owner, token });
            }
            Command::Withdraw { target: owner, .. } => {
                self.0.remove(&Orphan { owner, token: 0 });
            }
            _ => {}
        }
    }
}

impl Replicated {
    /// Takes a lock back, if this node leads. Otherwise the leader is told.
    pub(crate) fn abandon(&mut self, orphan: Orphan) {
        self.replica.orphans.add(orphan);
        if self.is_leader() {
            self.end_orphan(orphan);
        } else {
            self.next_report = Instant::from_nanos(0);
        }
    }

    /// Proposes to end a request, whatever it has. Before all members know withdrawals, a grant can
    /// only be ended by its token.
    fn end_orphan(&mut self, Orphan { owner, token }: Orphan) {
        if token > 0 {
            self.enqueue(Command::Reclaim { owner, token });
        } else if self.replica.version >= VERSION_WITHDRAWALS {
            self.enqueue(Command::Withdraw { owner, target: owner });
        }
    }

    /// Ends the orphans that are left from earlier terms.
    pub(crate) fn end_own_orphans(&mut self) {
        let orphans: Vec<_> = self.replica.orphans.iter().collect();
        orphans.into_iter().for_each(|orphan| self.end_orphan(orphan));
    }

    /// Ends the orphans of a node. It reports them again until they have ended.
    pub(crate) fn end_reported_orphans(&mut self, orphans: &[Orphan]) {
        let may_propose = self.is_leader() && self.hand_over == HandOver::Inactive;
        if may_propose && self.pending_size_bytes < PENDING_SIZE_BYTES_MAX {
            // Nodes of an earlier version report the lock of the old leases too.
            orphans.iter().copied().filter(had_client).for_each(|orphan| self.end_orphan(orphan));
        }
    }
}

/// The lock that stands for the leases of the last life never had a client. Only time may end it.
fn had_client(orphan: &Orphan) -> bool {
    orphan.owner != OLD_LEASES_OWNER
}
