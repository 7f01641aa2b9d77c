//! A node's roles. A process is joining or a member, and a member follows or leads.
//!
//! Each role owns the state that only exists in that role. Code for one role is written as methods
//! of [`AsMember`] or [`AsLeader`], which can only be created while the node has that role.

use super::process::Process;
use crate::cluster::health::catch_up::CatchUp;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::log::orphans::Orphans;
use crate::cluster::log::replica::Replica;
use crate::cluster::membership::member::Member;
use crate::peer::version::Version;
use crate::requests::statistics::key_log::KeyLog;
use ticketing_lock_core::LockTable;
use ticketing_raft_log::RaftLog;
use ticketing_wire_codec::Slot;

/// Whether a process has become a member. A member never goes back: it exits if it is removed.
#[allow(clippy::large_enum_variant, reason = "there is one, and a box would slow every request")]
pub(super) enum Standing {
    /// The process is waiting to bootstrap the cluster or to be admitted. Operators see this table,
    /// which stays empty. The key log passes to the member's replica.
    Joining(LockTable, KeyLog),
    Member(Member, Role),
}

/// A member's role, as of the last event from its log. Between calls, it matches the log's role.
#[allow(clippy::large_enum_variant, reason = "as for `Standing`")]
pub(super) enum Role {
    /// Learners and candidates count as followers too.
    Follower(Following),
    Leader(Leadership),
}

/// The state that a member keeps only while it isn't the leader.
#[derive(Default)]
pub(super) struct Following {
    pub(super) leader_slot: Option<u8>,
    /// Set after a restart, until the node has applied the entries that it missed. A leader needn't
    /// catch up, because only a node with all committed entries can be elected.
    pub(super) catch_up: Option<CatchUp>,
}

/// A node that is a member, borrowed for one call.
pub(super) struct AsMember<'a> {
    pub(super) process: &'a mut Process,
    pub(super) member: &'a mut Member,
    pub(super) role: &'a mut Role,
}

/// A node that is the leader, borrowed for one call.
pub(super) struct AsLeader<'a> {
    pub(super) process: &'a mut Process,
    pub(super) member: &'a mut Member,
    pub(super) leadership: &'a mut Leadership,
}

impl Standing {
    #[inline]
    pub(super) const fn member(&self) -> Option<&Member> {
        match self {
            Self::Joining(..) => None,
            Self::Member(member, _) => Some(member),
        }
    }

    #[inline]
    pub(super) const fn member_mut(&mut self) -> Option<&mut Member> {
        match self {
            Self::Joining(..) => None,
            Self::Member(member, _) => Some(member),
        }
    }

    #[inline]
    pub(super) const fn leadership(&self) -> Option<&Leadership> {
        match self {
            Self::Joining(..) => None,
            Self::Member(_, role) => role.leadership(),
        }
    }

    #[inline]
    pub(super) fn log(&self) -> Option<&RaftLog<Replica>> {
        self.member().map(|member| &member.log)
    }

    #[inline]
    pub(super) fn replica(&self) -> Option<&Replica> {
        self.member().map(|member| &member.replica)
    }

    #[inline]
    pub(super) const fn table(&self) -> &LockTable {
        match self {
            Self::Joining(empty, _) => empty,
            Self::Member(member, _) => member.replica.table(),
        }
    }

    pub(super) const fn key_log(&mut self) -> &mut KeyLog {
        match self {
            Self::Joining(_, key_log) => key_log,
            Self::Member(member, _) => member.replica.key_log(),
        }
    }

    /// The version of the protocol that the cluster uses, as far as this process knows.
    #[inline]
    pub(super) fn version(&self) -> Version {
        self.replica().map_or(Version::FIRST, Replica::version)
    }

    pub(super) fn leader_slot(&self) -> Option<u8> {
        match self {
            Self::Joining(..) => None,
            Self::Member(member, role) => role.leader_slot(member),
        }
    }
}

impl Role {
    #[inline]
    pub(super) const fn leadership(&self) -> Option<&Leadership> {
        match self {
            Self::Follower(_) => None,
            Self::Leader(leadership) => Some(leadership),
        }
    }

    pub(super) fn leader_slot(&self, own: &Member) -> Option<u8> {
        match self {
            Self::Follower(following) => following.leader_slot,
            Self::Leader(_) => Some(own.log.id().slot()),
        }
    }

    /// The slot to redirect clients to. `None` if no leader is known, or this node is the leader.
    pub(super) fn other_leader(&self) -> Option<Slot> {
        match self {
            Self::Follower(following) => following.leader_slot.and_then(Slot::new),
            Self::Leader(_) => None,
        }
    }

    pub(super) const fn is_catching_up(&self) -> bool {
        matches!(self, Self::Follower(Following { catch_up: Some(_), .. }))
    }

    /// Becomes or stays a follower. Returns the leadership that this has ended, if any.
    pub(super) fn follow(&mut self, leader_slot: Option<u8>) -> Option<Leadership> {
        let (catch_up, ended) = match std::mem::replace(self, Self::Follower(Following::default()))
        {
            Self::Follower(following) => (following.catch_up, None),
            Self::Leader(leadership) => (None, Some(leadership)),
        };
        *self = Self::Follower(Following { leader_slot, catch_up });
        ended
    }
}

impl Following {
    pub(super) fn begin_catch_up_round(&mut self, round: CatchUp, orphans: &mut Orphans) {
        self.catch_up = Some(round);
        orphans.add(round.orphan());
    }
}

impl AsMember<'_> {
    #[inline]
    pub(super) const fn as_leader(&mut self) -> Option<AsLeader<'_>> {
        let Role::Leader(leadership) = self.role else { return None };
        Some(AsLeader { process: self.process, member: self.member, leadership })
    }

    pub(super) fn leader_slot(&self) -> Option<u8> {
        self.role.leader_slot(self.member)
    }
}
