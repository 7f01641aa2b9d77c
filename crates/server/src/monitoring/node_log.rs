//! Logs what happens to a cluster node: its events, and the conditions that only time makes true,
//! such as a peer that has been missing for a while.

use super::change_log::ChangeLog;
use super::cut_off::CutOffLog;
use crate::driver::node::SharedNode;
use crate::log_targets;
use std::fmt::Write as _;
use std::time::Duration;
use ticketing_engine::cluster::health::status::NodeStatus;
use ticketing_engine::cluster::membership::slots::Slots;
use ticketing_engine::cluster::membership::waiting::WaitReason;
use ticketing_engine::cluster::node::{NodeEvent, Origin};
use ticketing_lock_core::Instant;
use ticketing_raft_log::{MembershipChange, NodeId, Role};
use tokio::time::{self, MissedTickBehavior};
use tracing::{Level, error, info, warn};

/// How often the node's status is polled for changes that have no event.
const POLL_PAUSE: Duration = Duration::from_millis(500);

/// Logs the node's events as they happen, and polls its status in between.
pub(crate) async fn report(shared: SharedNode) {
    let mut reporter = Reporter {
        shared: &shared,
        state: StateLog::default(),
        members: MembersLog::default(),
        disk: DiskLog::default(),
        step_downs: ChangeLog::default(),
        cut_off: CutOffLog::default(),
        has_old_leases: false,
    };

    // Polls keep their own rhythm. In the middle of an election, the status can show a problem
    // that is about to end, so a poll after each event would log an error at every recovery.
    let mut polls = time::interval(POLL_PAUSE);
    polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let is_poll = tokio::select! {
            _ = polls.tick() => true,
            () = shared.events.notified() => false,
        };
        let (status, now) = reporter.log_events();
        if is_poll {
            reporter.log_status(&status, now);
        }
    }
}

/// Each subject has its own rate limit, so that a flapping disk can't hide a change of leader.
struct Reporter<'a> {
    shared: &'a SharedNode,
    state: StateLog,
    members: MembersLog,
    disk: DiskLog,
    step_downs: ChangeLog,
    cut_off: CutOffLog,
    has_old_leases: bool,
}

impl Reporter<'_> {
    /// Logs the new events, and returns the status that they have led to, with its time.
    fn log_events(&mut self) -> (NodeStatus, Instant) {
        let (events, status, now) = self.shared.engine(|engine, now| {
            let events: Vec<_> = std::iter::from_fn(|| engine.take_event()).collect();
            (events, engine.status(now), now)
        });

        for event in events {
            self.log_event(event, &status, now);
        }
        self.members.known = describe_members(&status);

        self.state.lines.flush_if_due(now);
        self.members.lines.flush_if_due(now);
        self.disk.lines.flush_if_due(now);
        self.step_downs.flush_if_due(now);
        (status, now)
    }

    fn log_event(&mut self, event: NodeEvent, status: &NodeStatus, now: Instant) {
        match event {
            NodeEvent::BecameMember(node, origin) => {
                let how = match origin {
                    Origin::Bootstrapped => "it has bootstrapped the cluster with the others",
                    Origin::Admitted => "the leader has admitted it",
                    Origin::Resumed => "it has resumed from its state directory",
                };
                info!(target: log_targets::NODE_STATE, "this node is {node}: {how}");
            }
            NodeEvent::Leadership { node, role, term, leader, handed_over_by } => {
                let how = match (role, handed_over_by) {
                    (Role::Leader, Some(old)) => format!("; handed over by slot {}", old.slot()),
                    (Role::Leader, None) => "; elected".to_owned(),
                    _ => String::new(),
                };
                let state = describe_role(node, role, term, leader);
                self.state.update(&state, &how, None, now);
            }
            NodeEvent::MembersChanged(change) => {
                self.members.log(&describe_change(change), status, now);
            }
            NodeEvent::SnapshotInstalled { .. } => self.members.log_snapshot(status, now),
            NodeEvent::SteppingDown(reason) => {
                self.step_downs.add(Level::WARN, now, move |skipped| {
                    warn!(
                        target: log_targets::NODE_STATE,
                        skipped,
                        "this leader steps down, because {reason}"
                    );
                })
            }
            NodeEvent::DiskFailing(reason) => self.disk.update(Some(reason), now),
            NodeEvent::DiskRecovered => self.disk.update(None, now),
            NodeEvent::Dropped(skipped) => {
                warn!(
                    target: log_targets::NODE_STATE,
                    skipped,
                    "this node's state changed too fast to be logged"
                );
            }
        }
    }

    /// Logs the conditions that have no event, and the role or disk fault if its event was dropped.
    fn log_status(&mut self, status: &NodeStatus, now: Instant) {
        let waiting = status.waiting.as_ref();
        let state = current_role(status)
            .or_else(|| self.shared.link_faults.explain(waiting))
            .or_else(|| waiting.map(WaitReason::to_string));
        if let Some(state) = state {
            self.state.update(&state, "", Some(status), now);
        }
        self.disk.update(status.disk_fault.clone(), now);
        self.cut_off.update(status, now);

        match (status.old_leases, self.has_old_leases) {
            (Some(leases), false) if leases.is_foreign() => {
                warn!(target: log_targets::NODE_STATE, "waiting for {leases}");
            }
            (Some(leases), false) => warn!(
                target: log_targets::NODE_STATE,
                "the cluster has lost its locks and is starting over; waiting for {leases}"
            ),
            (None, true) => info!(target: log_targets::NODE_STATE, "the old leases have expired"),
            _ => {}
        }
        self.has_old_leases = status.old_leases.is_some();
    }
}

impl Drop for Reporter<'_> {
    /// Logs the last events, which would be lost when a stopping server cancels the task.
    fn drop(&mut self) {
        self.log_events();
    }
}

/// Logs the node's role or what it is waiting for, together with the cluster's problems.
#[derive(Default)]
struct StateLog {
    lines: ChangeLog,
    last: Option<(Level, String)>,
}

impl StateLog {
    /// Adds a line, unless the state and the problems in `status` are unchanged. `how` says how the
    /// node got into this state.
    fn update(&mut self, state: &str, how: &str, status: Option<&NodeStatus>, now: Instant) {
        let level = status.map_or(Level::INFO, level);
        let problems = status.map(describe_problems).unwrap_or_default();
        let current = Some((level, format!("{state}{problems}")));
        if self.last == current {
            return;
        }
        self.last = current;

        let line = format!("{state}{how}{problems}");
        self.lines.add(level, now, move |skipped| match level {
            Level::ERROR => error!(target: log_targets::NODE_STATE, skipped, "{line}"),
            Level::WARN => warn!(target: log_targets::NODE_STATE, skipped, "{line}"),
            _ => info!(target: log_targets::NODE_STATE, skipped, "{line}"),
        });
    }
}

#[derive(Default)]
struct MembersLog {
    lines: ChangeLog,
    /// The members in the previous status.
    known: String,
}

impl MembersLog {
    fn log(&mut self, change: &str, status: &NodeStatus, now: Instant) {
        let line = format!("the members have changed: {change}");
        let members = describe_members(status);
        self.lines.add(Level::INFO, now, move |skipped| {
            info!(
                target: log_targets::NODE_STATE,
                members,
                skipped,
                "{line}"
            )
        });
    }

    fn log_snapshot(&mut self, status: &NodeStatus, now: Instant) {
        if self.known != describe_members(status) {
            self.log("this node has received them in a snapshot", status, now);
        }
    }
}

#[derive(Default)]
struct DiskLog {
    lines: ChangeLog,
    is_failing: bool,
}

impl DiskLog {
    fn update(&mut self, fault: Option<String>, now: Instant) {
        if self.is_failing == fault.is_some() {
            return;
        }
        self.is_failing = fault.is_some();

        let level = if self.is_failing { Level::ERROR } else { Level::INFO };
        self.lines.add(level, now, move |skipped| match fault {
            Some(reason) => error!(
                target: log_targets::NODE_STATE,
                reason,
                skipped,
                "cannot write TICKETING_STATE_DIR; this node does not count towards a majority"
            ),
            None => info!(
                target: log_targets::NODE_STATE,
                skipped,
                "TICKETING_STATE_DIR is writable again"
            ),
        });
    }
}

/// The log level at which to report the node's state.
fn level(status: &NodeStatus) -> Level {
    let cannot_join = status.waiting.as_ref().is_some_and(WaitReason::is_final);
    if cannot_join || status.no_leader.is_some() || !status.differing.is_empty() {
        Level::ERROR
    } else if status.missing.is_some() || !status.outdated.is_empty() {
        Level::WARN
    } else {
        Level::INFO
    }
}

/// Describes the node's role. `None` until the process is a member.
fn current_role(status: &NodeStatus) -> Option<String> {
    status.log.as_ref().map(|log| describe_role(log.id, log.role, log.term, log.leader))
}

fn describe_role(node: NodeId, role: Role, term: u64, leader: Option<NodeId>) -> String {
    let role = match role {
        Role::Candidate => "candidate",
        Role::Follower => "follower",
        Role::Leader => "leader",
        Role::Learner => "learner",
    };
    let leader = leader.map_or("none".to_owned(), |leader| leader.slot().to_string());
    format!("{role} ({node}), term {term}, leader slot {leader}")
}

/// Lists the problems that a member sees, each after a semicolon.
fn describe_problems(status: &NodeStatus) -> String {
    let mut line = String::new();
    if status.log.is_none() {
        return line;
    }

    if let Some(reason) = &status.no_leader {
        let _ = write!(line, "; {reason}");
    }
    if let Some(missing) = &status.missing {
        let _ = write!(line, "; {missing}");
    }
    if !status.outdated.is_empty() {
        let _ = write!(
            line,
            "; an old version runs in {}, which the upgraded cluster no longer accepts; \
             upgrade that node",
            Slots(&status.outdated)
        );
    }
    if !status.differing.is_empty() {
        let slots: Vec<_> = status.differing.iter().map(|node| node.slot()).collect();
        let _ = write!(
            line,
            "; the lock state differs in {}, because of a bug or faulty memory; a node \
             will stop automatically if a majority agrees on a state that differs from its \
             own",
            Slots(&slots)
        );
    }
    line
}

fn describe_change(change: MembershipChange) -> String {
    match change {
        MembershipChange::AddLearner(node) => format!("{node} has joined as a learner"),
        MembershipChange::RemoveLearner(node) => format!("{node}, a learner, has been removed"),
        MembershipChange::Replace { old, new } => format!("{new} is replacing {old} as a voter"),
        MembershipChange::LeaveJoint => "the replacement is complete".to_owned(),
    }
}

fn describe_members(status: &NodeStatus) -> String {
    let members = status.log.iter().flat_map(|log| &log.members);
    let described = members.map(|member| {
        format!("{}{}", member.id, if member.is_voter { "" } else { " (non-voter)" })
    });
    described.collect::<Vec<_>>().join(", ")
}
