//! A cluster of server processes.

use crate::{Identity, Process, Slot, Status, wait_until};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// Names and values of additional settings.
pub type Settings<'a> = &'a [(&'a str, &'a str)];

/// An identity, and the processes that have been started with it. They are killed when this is
/// dropped.
#[derive(Debug)]
pub struct Cluster {
    /// The configuration of the nodes and their clients.
    pub identity: Identity,
    /// The running process of each slot.
    pub nodes: Vec<Option<Process>>,
    /// The server program.
    pub server: PathBuf,
    home: TempDir,
}

impl Cluster {
    /// Creates an identity with these slots. Starts no process. `arguments` are added to
    /// `cluster new`.
    pub fn new(server: &Path, slots: Vec<Slot>, arguments: &[&str]) -> Result<Self, String> {
        Ok(Self {
            nodes: slots.iter().map(|_| None).collect(),
            identity: Identity::new(server, slots, arguments)?,
            server: server.to_owned(),
            home: TempDir::new().map_err(|error| format!("a temporary directory: {error}"))?,
        })
    }

    /// Returns the number of slots.
    pub fn slot_count(&self) -> usize {
        self.nodes.len()
    }

    /// Returns a path in the directory that is removed with the cluster.
    pub fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// Returns the settings of a slot's process.
    pub fn settings(&self, slot: usize) -> Vec<(&'static str, String)> {
        let mut settings = self.identity.settings(slot, &self.admin_socket(slot));
        // Tests nodes with one and with two threads on every machine.
        settings.push(("TICKETING_THREADS", (1 + slot % 2).to_string()));
        settings
    }

    /// Kills the slot's process, starts another one, and waits until it listens.
    pub fn start(&mut self, slot: usize, more: Settings<'_>) -> Result<&Process, String> {
        self.nodes[slot] = None;
        let process = self.spawn(slot, Command::new(&self.server), more)?;
        Ok(self.nodes[slot].insert(process))
    }

    /// Starts a process with a slot's settings and waits until it listens. `command` runs the
    /// server.
    pub fn spawn(
        &self,
        slot: usize,
        mut command: Command,
        more: Settings<'_>,
    ) -> Result<Process, String> {
        command.env_clear().env("TMPDIR", self.home.path()).envs(self.settings(slot));
        for (name, value) in more {
            // The server refuses a setting together with a file for it.
            if let Some(name) = name.strip_suffix("_FILE") {
                command.env_remove(name);
            }
            command.env(name, value);
        }
        let log = File::options().create(true).append(true).open(self.log_path(slot));
        let log = log.map_err(|error| format!("the log of slot {slot}: {error}"))?;
        Process::start(command.stdin(Stdio::null()).stderr(log))
            .map_err(|error| format!("slot {slot}: {error}; its log:\n{}", self.log(slot)))
    }

    /// Removes the slot's process from the cluster. Dropping it kills it.
    pub fn take(&mut self, slot: usize) -> Result<Process, String> {
        self.nodes[slot].take().ok_or_else(|| format!("slot {slot} has no process"))
    }

    /// Returns the path of the slot's admin socket.
    pub fn admin_socket(&self, slot: usize) -> PathBuf {
        self.path(&format!("{slot}.admin"))
    }

    fn log_path(&self, slot: usize) -> PathBuf {
        self.path(&format!("{slot}.log"))
    }

    /// Returns everything that the slot's processes have logged.
    pub fn log(&self, slot: usize) -> String {
        fs::read_to_string(self.log_path(slot)).unwrap_or_default()
    }

    /// Waits until the slot has logged a line that contains all of `words`.
    pub fn wait_for_log(
        &self,
        slot: usize,
        words: &[&str],
        time_max: Duration,
    ) -> Result<(), String> {
        let is_logged =
            || self.log(slot).lines().any(|line| words.iter().all(|word| line.contains(word)));
        if wait_until(time_max, is_logged) {
            return Ok(());
        }
        Err(format!("slot {slot} does not log {words:?}; its log:\n{}", self.log(slot)))
    }

    /// Returns the status of the slot's process.
    pub fn status(&self, slot: usize) -> io::Result<Status> {
        Status::read(&self.admin_socket(slot))
    }

    /// Waits until the slot's process is a voter that has caught up.
    pub fn wait_ready(&self, slot: usize, time_max: Duration) -> Result<Status, String> {
        let mut ready = None;
        wait_until(time_max, || {
            ready = self.status(slot).ok().filter(Status::is_ready);
            ready.is_some()
        });
        ready.ok_or_else(|| format!("slot {slot} is not ready after {time_max:?}{}", self.report()))
    }

    /// Waits for a leader and returns its slot.
    pub fn leader(&self, time_max: Duration) -> Result<usize, String> {
        let mut leader = None;
        wait_until(time_max, || {
            let mut started = (0..self.slot_count()).filter(|slot| self.nodes[*slot].is_some());
            leader = started.find(|slot| self.status(*slot).is_ok_and(|status| status.is_leader()));
            leader.is_some()
        });
        leader.ok_or_else(|| format!("no leader after {time_max:?}{}", self.report()))
    }

    fn report(&self) -> String {
        let report = |slot| {
            let status = self.status(slot).map_or_else(|e| e.to_string(), |s| s.text().to_owned());
            format!("\nslot {slot}:\n{status}\n{}", self.log(slot))
        };
        (0..self.slot_count()).map(report).collect()
    }
}
