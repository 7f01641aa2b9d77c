//! The state of the server at one moment. `ticketing-server status`, the probes, the metrics and
//! the live page all show this, so they cannot disagree.

use super::cut_off;
use super::io_threads::IoThreads;
use crate::clock::unix_milliseconds;
use crate::credentials::comparison::Differences;
use crate::credentials::{CredentialFacts, CredentialStatus, Usage};
use crate::driver::outcomes::{Outcome, update_outcomes};
use crate::driver::overloads::Overload;
use crate::driver::{Shared, describe_no_space};
use crate::os::{log, memory};
use crate::storage::directory::Origin;
use std::fmt;
use std::sync::atomic::Ordering;
use std::time::Duration;
use ticketing_auth::visible;
use ticketing_engine::cluster::health::status::NodeStatus;
use ticketing_engine::requests::Counters;
use ticketing_engine::requests::statistics::histogram::Histogram;

/// Explains why a server that is ready and healthy grants nothing.
const DRAINING: &str = "no new locks are being granted, because an operator has started a drain; \
    ask them before you run `ticketing-server drain --cancel`";

#[derive(Clone, Debug, Default)]
pub(crate) struct Status {
    pub(crate) unix_milliseconds: u64,
    pub(crate) start_unix_milliseconds: u64,
    pub(crate) uptime: Duration,
    /// The cluster node's status. `None` on a single server.
    pub(crate) node: Option<NodeStatus>,
    /// The settings in which other nodes differ from this one. They don't count as faults, because
    /// nodes differ during every token rotation.
    pub(crate) differences: Differences,
    pub(crate) is_draining: bool,
    /// How long it took to sync log records to disk. `None` if the server has no log on disk.
    pub(crate) syncs: Option<Histogram>,
    /// Keys that are held or waited for.
    pub(crate) key_count: usize,
    pub(crate) waiter_count: usize,
    pub(crate) overloads: Vec<Overload>,
    pub(crate) counters: Counters,
    pub(crate) outcomes: Vec<(Outcome, u64)>,
    pub(crate) memory: memory::Usage,
    pub(crate) io_threads: IoThreads,
    pub(crate) dropped_line_count: u64,
    pub(crate) tokens: Usage,
    pub(crate) grant_count: usize,
    /// How much longer a single server must wait at startup, usually for old leases to expire.
    time_to_active: Duration,
    /// The longest lease, in seconds, that is still granted while the state directory can't be
    /// written. `None` if writing works, and always on a durable server or a cluster node.
    lease_limit: Option<u8>,
    /// What messages call the state directory.
    directory: Origin,
    /// The error that is preventing a durable single server from writing its log, if any.
    disk_fault: Option<String>,
    /// Whether a durable single server has not synced its log since its start.
    is_unsynced: bool,
    /// Why a new node has not heard from its peers, if its own attempts to connect show that.
    missing_peers: Option<String>,
    /// Problems with disks and with the links to other nodes.
    faults: Vec<String>,
    /// Status lines about the application or client that holds the most keys, if the lock table was
    /// full recently.
    most_keys_lines: String,
    credentials: CredentialFacts,
}

impl Status {
    /// Collects the current status. The cost doesn't depend on the number of locks.
    pub(crate) fn read(shared: &Shared, credentials: &CredentialStatus) -> Self {
        let mut memory = memory::usage();
        let log = shared.cluster(|engine, now| {
            memory.left_for_locks_bytes = engine.own_room_bytes();
            let mut node = engine.status(now);
            node.disk_fault = node.disk_fault.as_deref().map(without_setting);
            (node, engine.is_single())
        });
        let syncs = log.as_ref().and_then(|(node, _)| node.syncs);
        let (key_count, grant_count, waiter_count) = match &log {
            Some((node, _)) => (node.key_count, node.grant_count, node.waiter_count),
            None => shared.read_locks(|table, _, _| {
                (table.key_count(), table.grant_count(), table.waiter_count())
            }),
        };
        let (node, disk_fault, is_unsynced) = match log {
            Some((single, true)) => (None, single.disk_fault, single.is_first_entry_pending),
            other => (other.map(|(node, _)| node), None, false),
        };

        let mut faults = shared.link_faults.all();
        if let Some(reason) = &disk_fault {
            faults.push(format!("cannot write TICKETING_STATE_DIR: {reason}"));
        }
        if shared.is_disk_full.load(Ordering::Relaxed) {
            faults.push(describe_no_space(shared.directory));
        }
        for slot in node.iter().flat_map(|node| &node.failing_disks) {
            faults.push(format!("slot {slot} cannot write its TICKETING_STATE_DIR"));
        }

        update_outcomes(shared);
        Self {
            unix_milliseconds: unix_milliseconds(),
            start_unix_milliseconds: shared.start_unix_milliseconds,
            uptime: Duration::from_nanos(shared.now().as_nanos()),
            differences: node
                .as_ref()
                .map(|node| Differences::of(&node.settings))
                .unwrap_or_default(),
            is_draining: shared.is_draining(),
            missing_peers: node
                .as_ref()
                .and_then(|node| shared.link_faults.explain(node.waiting.as_ref())),
            node,
            syncs,
            key_count,
            waiter_count,
            overloads: shared.overloads.all(),
            counters: shared.counters(),
            outcomes: shared.outcomes.counts().collect(),
            memory,
            io_threads: IoThreads::read(),
            dropped_line_count: log::dropped_line_count(),
            tokens: credentials.usage(&shared.logins()),
            grant_count,
            time_to_active: shared.time_to_active(),
            lease_limit: shared.lease_limit(),
            directory: shared.directory,
            disk_fault,
            is_unsynced,
            faults,
            most_keys_lines: shared.most_keys.text(),
            credentials: credentials.facts(),
        }
    }

    pub(crate) fn mode(&self) -> &'static str {
        if self.node.is_some() { "cluster" } else { "single" }
    }

    /// Whether the locks of this server or node survive its crash.
    pub(crate) const fn is_durable(&self) -> bool {
        self.syncs.is_some()
    }

    /// Why the server is not ready for clients. `None` if it is.
    pub(crate) fn waiting_for(&self) -> Option<String> {
        match &self.node {
            _ if self.lease_limit == Some(0) || self.disk_fault.is_some() => {
                Some(format!("the disk: cannot write {}", self.directory))
            }
            Some(node) => self.missing_peers.clone().or_else(|| node.waiting_for()),
            None if self.time_to_active.is_zero() => {
                self.is_unsynced.then(|| "the first sync of TICKETING_STATE_DIR".to_owned())
            }
            None => {
                let seconds = self.time_to_active.as_secs_f64();
                Some(format!("the predecessor's leases, {seconds:.1} s"))
            }
        }
    }

    /// Whether clients may still hold locks that the server doesn't know, so that it waits for
    /// them.
    pub(crate) fn has_unknown_holders(&self) -> bool {
        self.node.as_ref().map_or(!self.time_to_active.is_zero(), |node| node.old_leases.is_some())
    }

    /// Whether the server is ready, has no faults, and its cluster (if any) is complete. Only then
    /// is it safe to stop a node.
    fn is_healthy(&self) -> bool {
        self.waiting_for().is_none()
            && self.faults().next().is_none()
            && self.node.as_ref().is_none_or(NodeStatus::is_cluster_whole)
    }

    /// The problems that need an operator's attention, even if the server is ready.
    pub(crate) fn faults(&self) -> impl Iterator<Item = String> {
        let faults = self.faults.iter().chain(&self.credentials.faults).cloned();
        faults.chain(self.lease_limit_line())
    }

    /// A warning about a client that this node keeps redirecting to the leader. It isn't a fault,
    /// or one stray client could block a rolling restart.
    pub(crate) fn cut_off_warning(&self, shows_names: bool) -> Option<String> {
        Some(cut_off::warning(self.node.as_ref()?.cut_off.as_ref()?, shows_names))
    }

    /// Each certificate's setting name and the seconds until it expires (negative once it has
    /// expired).
    pub(crate) fn certificate_seconds_left(&self) -> impl Iterator<Item = (&'static str, i64)> {
        let now = (self.unix_milliseconds / 1_000) as i64;
        let ends = self.credentials.ends_unix_seconds.iter();
        ends.map(move |(setting, end)| (*setting, *end as i64 - now))
    }

    fn lease_limit_line(&self) -> Option<String> {
        let seconds = self.lease_limit.filter(|seconds| *seconds > 0)?;
        Some(format!("lease_limit {seconds} s: cannot write {}", self.directory))
    }
}

/// Formats the status as `name value` lines. The second line says whether the server is ready.
impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let waiting_for = self.waiting_for();
        writeln!(f, "mode {}\nready {}", self.mode(), waiting_for.is_none())?;
        writeln!(f, "healthy {}", self.is_healthy())?;
        if let Some(node) = &self.node {
            write_role(f, node)?;
        }
        write_messages(f, "waiting_for", waiting_for.as_slice())?;
        if self.has_unknown_holders() {
            writeln!(f, "old_holders unknown")?;
        }
        if self.is_draining {
            write_messages(f, "warning", &[DRAINING.to_owned()])?;
        }
        if let Some(line) = self.lease_limit_line() {
            writeln!(f, "{line}")?;
        }
        if let Some(node) = &self.node {
            write_members(f, node)?;
        }

        writeln!(f, "locks {}\nwaiters {}", self.grant_count, self.waiter_count)?;
        writeln!(f, "sessions {}\nin_flight {}", self.counters.sessions, self.counters.in_flight)?;
        let memory::Usage { used_bytes, left_for_locks_bytes, .. } = self.memory;
        writeln!(f, "memory_megabytes {}", used_bytes / 1_000_000)?;
        writeln!(f, "memory_left_for_locks_megabytes {}", left_for_locks_bytes / 1_000_000)?;
        writeln!(f, "durable {}", self.is_durable())?;
        writeln!(f, "version {}", env!("CARGO_PKG_VERSION"))?;
        writeln!(f, "draining {}", self.is_draining)?;

        write!(f, "{}", self.differences)?;
        write_messages(f, "fault", &self.faults)?;
        f.write_str(&self.most_keys_lines)?;
        write_messages(f, "warning", self.cut_off_warning(true).as_slice())?;
        for (outcome, count) in self.outcomes.iter().filter(|(_, count)| *count > 0) {
            writeln!(f, "{} {count}", outcome.name())?;
        }

        for line in &self.credentials.lines {
            writeln!(f, "{line}")?;
        }
        write_messages(f, "fault", &self.credentials.faults)?;
        write_messages(f, "warning", &self.credentials.warnings)?;
        write!(f, "{}", self.tokens)
    }
}

/// Removes the setting's name from the start of a disk error, because the status adds it again.
fn without_setting(reason: &str) -> String {
    reason.trim_start_matches("TICKETING_STATE_DIR: ").to_owned()
}

/// Writes one line per message. Messages are escaped, because a path may contain a line break.
fn write_messages(f: &mut fmt::Formatter<'_>, name: &str, messages: &[String]) -> fmt::Result {
    messages.iter().try_for_each(|message| writeln!(f, "{name} {}", visible(message)))
}

fn write_role(f: &mut fmt::Formatter<'_>, node: &NodeStatus) -> fmt::Result {
    let Some(log) = &node.log else { return writeln!(f, "role none") };
    let leader = node.leader_slot().map_or("none".into(), |slot| slot.to_string());
    writeln!(f, "role {}\nslot {}", node.role().name(), node.slot)?;
    writeln!(f, "generation {}", log.id.generation())?;
    writeln!(f, "term {}\nleader_slot {leader}", log.term)?;
    writeln!(f, "committed {}\napplied {}", log.committed, log.applied)?;
    writeln!(f, "checksum {:016x}\nreplacing {}", node.checksum, log.is_joint)
}

fn write_members(f: &mut fmt::Formatter<'_>, node: &NodeStatus) -> fmt::Result {
    let Some(log) = &node.log else { return Ok(()) };
    if let Some(missing) = &node.missing {
        writeln!(f, "{missing}")?;
    }
    for member in &log.members {
        let slot = member.id.slot();
        let generation = member.id.generation();
        write!(f, "member slot={slot} generation={generation} voter={}", member.is_voter)?;
        if let (Some(matched), Some(is_heard)) = (member.matched, member.is_heard) {
            write!(f, " lag={} heard={is_heard}", log.last.saturating_sub(matched))?;
        }
        writeln!(f)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::directory::StateError;

    #[test]
    fn a_disk_fault_names_the_setting_once() {
        let error = StateError::Io("state".into(), std::io::Error::other("broken"));
        let fault = without_setting(&error.to_string());
        assert!(fault.starts_with("state: broken"), "{fault}");
    }

    #[test]
    fn a_fault_with_a_line_break_stays_one_fault_on_one_line() {
        let status = Status { faults: vec!["a\nfault b".to_owned()], ..Status::default() };
        assert_eq!(status.faults().count(), 1);
        let text = status.to_string();
        assert!(text.contains("\nhealthy false\n"), "{text}");
        assert!(text.contains("\nfault a\\nfault b\n"), "{text}");
    }
}
