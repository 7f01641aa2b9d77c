//! A cluster of three servers, which share their cores.

use std::io::{self, Error};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use tempfile::TempDir;
use ticketing_test_servers::{Identity, Slot, Status, free_slots};

use crate::clock::{NANOS_PER_SECOND, now_nanos};
use crate::driver::{EtcdDriver, TicketingDriver};
use crate::process::{Process, Spec};
use crate::system::{System, etcd_arguments};

pub(crate) const NODE_COUNT: usize = 3;
/// A cluster without a leader within this time has failed to start.
const LEADER_NANOS_MAX: u64 = 20 * NANOS_PER_SECOND;
const LEADER_POLL: Duration = Duration::from_millis(20);
/// File name of the admin socket in a node's directory.
const ADMIN_SOCKET: &str = "admin";

/// A running cluster. Dropping it kills every node.
#[derive(Debug)]
pub(crate) struct Cluster {
    plan: ClusterPlan,
    nodes: Vec<Process>,
}

/// The configuration of a cluster. Also used to restart a node.
#[derive(Debug)]
struct ClusterPlan {
    system: System,
    program: PathBuf,
    cores: Vec<usize>,
    slots: Vec<Slot>,
    /// Only for Ticketing.
    identity: Option<Identity>,
    /// Whether the nodes of Ticketing have state directories.
    is_durable: bool,
}

impl Cluster {
    /// Starts all nodes on free loopback ports. Each may use all of `cores`.
    pub(crate) fn start(
        system: System,
        program: &Path,
        cores: &[usize],
        is_durable: bool,
    ) -> io::Result<Self> {
        let slots = free_slots(NODE_COUNT)?;
        let identity = match system {
            _ if system.is_ticketing() => {
                Some(Identity::new(program, slots.clone(), &[]).map_err(Error::other)?)
            }
            System::Etcd => None,
            other => return Err(Error::other(format!("{} has no clusters here", other.name()))),
        };
        let (program, cores) = (program.to_owned(), cores.to_owned());
        let plan = ClusterPlan { system, program, cores, slots, identity, is_durable };
        // etcd only listens when a majority is running, so all nodes are started first.
        let mut nodes =
            (0..NODE_COUNT).map(|slot| plan.spawn(slot)).collect::<io::Result<Vec<_>>>()?;
        nodes.iter_mut().try_for_each(Process::wait_until_it_listens)?;
        Ok(Self { plan, nodes })
    }

    /// Waits for a leader and returns its slot.
    pub(crate) fn leader(&self) -> io::Result<usize> {
        let end = now_nanos() + LEADER_NANOS_MAX;
        while now_nanos() < end {
            if let Some(leader) = (0..NODE_COUNT).find(|slot| self.leads(*slot)) {
                return Ok(leader);
            }
            thread::sleep(LEADER_POLL);
        }
        let logs: Vec<_> = self.nodes.iter().map(Process::log_tail).collect();
        Err(Error::other(format!("no node leads within 20 s: {}", logs.join("\n"))))
    }

    /// A node that does not answer is not the leader.
    fn leads(&self, slot: usize) -> bool {
        let node = &self.nodes[slot];
        let leads = match self.plan.system {
            System::Etcd => EtcdDriver::leads(node.address()),
            _ => Status::read(&node.home().join(ADMIN_SOCKET)).map(|status| status.is_leader()),
        };
        leads.unwrap_or(false)
    }

    /// Returns the leader and the other nodes.
    pub(crate) fn split(&self, leader: usize) -> (&Process, Vec<&Process>) {
        let others = self.nodes.iter().enumerate().filter(|(slot, _)| *slot != leader);
        (&self.nodes[leader], others.map(|(_, node)| node).collect())
    }

    /// Returns a driver for a cluster of Ticketing.
    pub(crate) fn ticketing_driver(&self) -> io::Result<TicketingDriver> {
        let identity = self.plan.identity.as_ref();
        let identity = identity.ok_or_else(|| Error::other("not a cluster of Ticketing"))?;
        let driver = TicketingDriver::new().with_token(Some(identity.token()));
        Ok(driver.in_cluster(identity.fingerprint, NODE_COUNT as u8))
    }

    pub(crate) fn kill(&mut self, slot: usize) {
        self.nodes[slot].kill();
    }

    /// Starts a new process in the slot of a killed node. Returns the path of its admin socket.
    pub(crate) fn start_successor(&mut self, slot: usize) -> io::Result<PathBuf> {
        self.nodes[slot] = self.plan.spawn(slot)?;
        Ok(self.nodes[slot].home().join(ADMIN_SOCKET))
    }
}

impl ClusterPlan {
    fn spawn(&self, slot: usize) -> io::Result<Process> {
        let home = TempDir::new()?;
        let mut spec = Spec {
            program: self.program.clone(),
            arguments: Vec::new(),
            variables: Vec::new(),
            address: self.slots[slot].clients,
            cores: self.cores.clone(),
            home,
        };
        match &self.identity {
            Some(identity) => {
                spec.variables = identity.settings(slot, &spec.home.path().join(ADMIN_SOCKET));
                let state = spec.home.path().join("state").display().to_string();
                spec.variables.extend(self.is_durable.then_some(("TICKETING_STATE_DIR", state)));
            }
            None => spec.arguments = etcd_arguments(slot, &self.slots),
        }
        Process::spawn(spec)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_names_a_system_without_clusters() {
        let error =
            Cluster::start(System::Redis, Path::new("redis"), &[0], false).expect_err("none");
        assert!(error.to_string().contains("Redis"), "{error}");
    }
}
