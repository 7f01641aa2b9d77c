//! A cluster with state directories under load, whose clients keep some of their locks.

use super::cluster::{Cluster, START_TIME_MAX};
use super::kept;
use super::workload::{Outcome, Workload};
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::{Storage, wait_until};

/// Duration of the load between two faults.
const LOAD_TIME: Duration = Duration::from_millis(200);

/// What faults need of a cluster, so that Ticketing and etcd get the same ones.
pub(crate) trait Subject {
    fn slot_count(&self) -> usize;
    fn storage(&mut self, slot: usize) -> &mut Storage;
    /// Starts these nodes at the same time.
    fn start(&mut self, slots: &[usize]) -> Result<(), String>;
    fn kill(&mut self, slots: &[usize]) -> Result<(), String>;
    /// Stops these nodes in order, at the same time.
    fn stop(&mut self, slots: &[usize]) -> Result<(), String>;
    /// Drops what a killed node has not synced.
    fn cut_power(&mut self, slot: usize) -> Result<(), String>;
    /// Makes the slot's next process join as a new node.
    fn lose_disk(&mut self, slot: usize) -> Result<(), String>;
    fn wait_ready(&self, slot: usize) -> Result<(), String>;
    fn leader(&self) -> Result<usize, String>;
    /// Asks for a free key until it is granted.
    fn wait_for_grant(&mut self) -> Result<(), String>;
    /// Grows with each lock that is granted and kept, at least between two checks.
    fn kept_count(&self) -> usize;
    /// Checks that these are still held, and releases them. Returns their number.
    fn check_kept(&mut self) -> Result<usize, String>;

    fn slots(&self) -> Vec<usize> {
        (0..self.slot_count()).collect()
    }

    /// Waits until all nodes are ready and have had some load. Returns the slot of the leader.
    fn settle(&self) -> Result<usize, String> {
        (0..self.slot_count()).try_for_each(|slot| self.wait_ready(slot))?;
        let before = self.kept_count();
        sleep(LOAD_TIME);
        if !wait_until(START_TIME_MAX, || self.kept_count() > before) {
            return Err(format!("all nodes are ready, but grant nothing for {START_TIME_MAX:?}"));
        }
        self.leader()
    }
}

pub(crate) struct Ticketing {
    /// It comes first, so that the clients end while they are still answered.
    pub(crate) workload: Workload,
    pub(crate) cluster: Cluster,
    probe_count: usize,
}

impl Ticketing {
    /// Starts all nodes and the load.
    pub(crate) fn under_load(mut cluster: Cluster) -> Result<Self, String> {
        cluster.keep_state()?;
        cluster.start_all()?;
        Ok(Self { workload: Workload::start_keeping(&cluster), cluster, probe_count: 0 })
    }

    /// Ends the load, checks the history, and waits until all nodes have the same state.
    pub(crate) fn finish(mut self) -> Result<Outcome, String> {
        self.cluster.check_running()?;
        let outcome = self.workload.finish()?;
        self.cluster.wait_for_same_state().map(|()| outcome)
    }
}

impl Subject for Ticketing {
    fn slot_count(&self) -> usize {
        self.cluster.slot_count()
    }

    fn storage(&mut self, slot: usize) -> &mut Storage {
        &mut self.cluster.storage[slot]
    }

    fn start(&mut self, slots: &[usize]) -> Result<(), String> {
        self.cluster.start_together(slots)
    }

    fn kill(&mut self, slots: &[usize]) -> Result<(), String> {
        self.cluster.check_running()?;
        self.cluster.kill_together(slots)
    }

    fn stop(&mut self, slots: &[usize]) -> Result<(), String> {
        self.cluster.stop_together(slots)
    }

    fn cut_power(&mut self, slot: usize) -> Result<(), String> {
        self.storage(slot).cut_power()
    }

    fn lose_disk(&mut self, slot: usize) -> Result<(), String> {
        self.storage(slot).remove()
    }

    fn wait_ready(&self, slot: usize) -> Result<(), String> {
        self.cluster.wait_ready(slot, START_TIME_MAX).map(drop)
    }

    fn leader(&self) -> Result<usize, String> {
        self.cluster.leader(START_TIME_MAX)
    }

    fn wait_for_grant(&mut self) -> Result<(), String> {
        self.probe_count += 1;
        self.cluster.acquire_free(&format!("probe-{}", self.probe_count)).map(drop)
    }

    fn kept_count(&self) -> usize {
        self.workload.kept_count()
    }

    fn check_kept(&mut self) -> Result<usize, String> {
        let locks = self.workload.take_kept();
        kept::check_and_release(&self.cluster, &locks).map(|()| locks.len())
    }
}
