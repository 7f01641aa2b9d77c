//! A cluster of real processes on loopback, and clients with its identity.

use crate::process::rig::PROGRAM;
use crate::support::{Client, PATIENCE, acquire, connect, eventually, id, release};
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use ticketing_test_servers::{Settings, free_slots};
use ticketing_wire_codec::{Reply, Token};

pub(super) const NODE_COUNT: usize = 3;

/// A cluster whose methods panic if something fails.
pub(super) struct Cluster(ticketing_test_servers::Cluster);

impl Cluster {
    /// Creates an identity with free ports. No node is started.
    pub(super) fn new() -> Self {
        Self::with_slots(NODE_COUNT)
    }

    /// The same with any number of nodes. One is a single server.
    pub(super) fn with_slots(count: usize) -> Self {
        let slots = free_slots(count).expect("free ports");
        let cluster = ticketing_test_servers::Cluster::new(Path::new(PROGRAM), slots, &[]);
        Self(cluster.expect("an identity"))
    }

    /// A cluster whose nodes have state directories, and are ready.
    pub(super) fn with_directories() -> Self {
        let mut cluster = Self::new();
        cluster.start_all();
        cluster
    }

    /// Starts all nodes with their directories, and waits until they are ready.
    pub(super) fn start_all(&mut self) {
        (0..NODE_COUNT).for_each(|slot| self.start_with_directory(slot));
        (0..NODE_COUNT).for_each(|slot| drop(self.ready(slot)));
        // A follower can be ready before its directory records that it is a member. If a test
        // killed it then, it would restart as if it had only promised to bootstrap the cluster.
        self.wait_for_acknowledgements();
    }

    /// Waits until all nodes have the leader's whole log on their disks.
    pub(super) fn wait_for_acknowledgements(&self) {
        let is_done = |slot| {
            let status = self.status(slot).expect("it answers");
            status.text().matches("lag=0").count() == NODE_COUNT
        };
        eventually("all nodes have acknowledged the log", || (0..NODE_COUNT).any(is_done));
    }

    pub(super) fn stop_all(&mut self) {
        for slot in 0..self.slot_count() {
            let end = self.take(slot).and_then(|process| process.stop(PATIENCE));
            assert_eq!(end.expect("it exits").code(), Some(0));
        }
    }

    /// Checks that a key is held, and releases it with its token.
    pub(super) fn expect_held(&self, key: &str, token: Token) {
        let mut client = self.leader().1;
        client.send(&[acquire(1, 0, 1, key), release(2, token, key)].concat());
        assert_eq!(client.receive(), Reply::TimedOut { request_id: id(1) });
        assert_eq!(client.receive(), Reply::Released { request_id: id(2) });
    }

    /// Starts a node and returns its start line. Kills the slot's previous process.
    pub(super) fn start(&mut self, slot: usize, more: Settings<'_>) -> String {
        self.0.start(slot, more).expect("it starts").line.clone()
    }

    /// The state directory of a slot.
    pub(super) fn directory(&self, slot: usize) -> PathBuf {
        self.path(&format!("{slot}.state"))
    }

    /// Starts a node with the slot's state directory. Kills the slot's previous process.
    pub(super) fn start_with_directory(&mut self, slot: usize) {
        let directory = self.directory(slot);
        self.start(slot, &[("TICKETING_STATE_DIR", directory.to_str().expect("text"))]);
    }

    /// Waits until the slot says that it waits for all of `words`.
    pub(super) fn waits_for(&self, slot: usize, words: &[&str]) {
        eventually(&format!("slot {slot} waits for {words:?}"), || {
            let status = self.status(slot).expect("it answers");
            let reason = status.value("waiting_for").unwrap_or_default();
            !status.is_ready() && words.iter().all(|word| reason.contains(word))
        });
    }

    /// Waits for a log line that contains all of `words`.
    pub(super) fn wait_for_log(&self, slot: usize, words: &[&str]) {
        self.0.wait_for_log(slot, words, PATIENCE).expect("logged");
    }

    /// Waits until the slot is ready and returns its status.
    pub(super) fn ready(&self, slot: usize) -> Vec<String> {
        let status = self.wait_ready(slot, PATIENCE).expect("ready");
        status.text().lines().map(str::to_owned).collect()
    }

    /// Waits for a leader. Returns its slot and a client.
    pub(super) fn leader(&self) -> (usize, Client) {
        let leader = self.0.leader(PATIENCE).expect("a leader");
        (leader, self.client(leader))
    }

    /// Opens an authenticated connection to a slot that knows the leader.
    pub(super) fn client(&self, slot: usize) -> Client {
        let stream = connect(self.identity.slots[slot].clients);
        let mut client = Client::log_in(stream, &self.identity.login());
        assert!(matches!(client.receive(), Reply::Leader { leader: Some(_) }));
        client
    }
}

impl Deref for Cluster {
    type Target = ticketing_test_servers::Cluster;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Cluster {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}
