//! The timeline's lines about processes and their nodes' events.

use super::tell;
use crate::cluster::disk::Finding;
use crate::cluster::node::{Exit, NodeEvent, Origin};
use crate::cluster::simulation::world::Simulation;
use ticketing_raft_log::{MembershipChange, Role};

impl Simulation {
    pub(crate) fn tell_start(&mut self, slot: u8) {
        let Some(process) = &self.slots[usize::from(slot)] else { return };
        tell!(
            self,
            Process,
            "slot {slot} starts as incarnation {}: version {}, clock speed {} %, {}",
            process.incarnation,
            self.conditions.version(slot),
            process.rate,
            match &self.disks[usize::from(slot)] {
                Some(disk) => format!("disk writes take up to {} µs", disk.latency_max),
                None => "no state directory".into(),
            }
        );
        self.tell_events(slot);
    }

    pub(crate) fn tell_finding(&self, slot: u8, finding: Finding) {
        tell!(
            self,
            Process,
            "slot {slot} opens its state directory: {}",
            describe_finding(finding)
        );
    }

    pub(crate) fn tell_exit(&self, slot: u8, exit: Exit) {
        tell!(self, Node, "slot {slot} has to exit: {}", describe_exit(exit));
    }

    pub(crate) fn tell_events(&mut self, slot: u8) {
        let (Some(_), Some(process)) = (&self.timeline, &mut self.slots[usize::from(slot)]) else {
            return;
        };
        while let Some(event) = process.engine.take_event() {
            tell!(self, Node, "slot {slot} {}", describe_event(event));
        }
    }
}

fn describe_finding(finding: Finding) -> String {
    match finding {
        Finding::Damaged(reason) => format!("it is damaged ({reason})"),
        Finding::NoLog => "there is no log".into(),
        Finding::OtherSlot(slot) => format!("it belongs to slot {slot}"),
        Finding::Resumed { grant_count } => format!("there is a log (held locks: {grant_count})"),
    }
}

fn describe_exit(exit: Exit) -> String {
    match exit {
        Exit::Diverged(index) => format!("its state differs from the majority's at index {index}"),
        Exit::Replaced => "its slot was given to another process".into(),
        Exit::MissingEntries => "its log lacks entries that it had acknowledged".into(),
        Exit::Outdated => "its state directory is outdated".into(),
        Exit::Superseded(slot) => format!("the bootstrap of slot {slot} takes precedence"),
    }
}

fn describe_event(event: NodeEvent) -> String {
    match event {
        NodeEvent::BecameMember(node, origin) => {
            let how = match origin {
                Origin::Bootstrapped => "bootstraps the cluster",
                Origin::Admitted => "is admitted as a learner",
                Origin::Resumed => "resumes from its log",
            };
            format!("generation {} {how}", node.generation())
        }
        NodeEvent::Leadership { role: Role::Leader, term, handed_over_by, .. } => {
            match handed_over_by {
                Some(old) => format!("leads term {term}: slot {} has handed over", old.slot()),
                None => format!("leads term {term}: it was elected"),
            }
        }
        NodeEvent::Leadership { role: Role::Candidate, term, .. } => {
            format!("is a candidate in term {term}")
        }
        NodeEvent::Leadership { role, term, leader, .. } => {
            let role = if role == Role::Learner { "learner" } else { "voter" };
            match leader {
                Some(leader) => {
                    format!("follows slot {} in term {term}, as a {role}", leader.slot())
                }
                None => format!("has no leader in term {term}"),
            }
        }
        NodeEvent::MembersChanged(change) => describe_change(change),
        NodeEvent::SnapshotInstalled { index } => {
            format!("installs a snapshot up to index {index}")
        }
        NodeEvent::SteppingDown(reason) => format!("steps down: {reason}"),
        NodeEvent::DiskFailing(reason) => format!("cannot write its state directory: {reason}"),
        NodeEvent::DiskRecovered => "can write its state directory again".into(),
        NodeEvent::Dropped(count) => format!("has dropped {count} events"),
    }
}

fn describe_change(change: MembershipChange) -> String {
    match change {
        MembershipChange::AddLearner(node) => format!("adds the learner {node}"),
        MembershipChange::RemoveLearner(node) => format!("removes the learner {node}"),
        MembershipChange::Replace { old, new } => {
            format!("enters joint consensus, to replace {old} with {new}")
        }
        MembershipChange::LeaveJoint => "leaves joint consensus: only the new voters count".into(),
    }
}
