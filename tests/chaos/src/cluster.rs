//! A cluster of real processes, and the faults that can be caused.

use super::client::{Answer, Caller, Connection};
use super::distance::start_proxy;
use super::history::History;
use super::network::Network;
use super::status::Status;
use super::{Plan, programs};
use std::io;
use std::net::SocketAddr;
use std::ops::Deref;
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::time::Duration;
use ticketing_test_servers::{Process, Slot, Storage, free_address, free_slots, wait_until};

/// Time limit from the start of all processes to the first leader.
pub(crate) const START_TIME_MAX: Duration = Duration::from_secs(20);
/// Time limit for all nodes to reach the same state after the load has ended.
const AGREEMENT_TIME_MAX: Duration = Duration::from_secs(15);
/// Time limit for a process to exit after SIGTERM.
const STOP_TIME_MAX: Duration = Duration::from_secs(30);
/// Time limit for the cluster to serve a request.
const SERVICE_TIME_MAX: Duration = Duration::from_secs(30);
/// Time limit for one of the server's commands.
const COMMAND_SECONDS_MAX: &str = "60";

pub(crate) struct Cluster {
    nodes: ticketing_test_servers::Cluster,
    network: Option<Network>,
    /// Where the nodes listen for their peers, if these connect to a proxy.
    behind_proxies: Vec<SocketAddr>,
    /// The memory limit of each slot's process, if they have one.
    memory: Vec<String>,
    /// The shell script that starts each slot's process, if they have one.
    scripts: Vec<String>,
    /// The state directory of each slot, if they have one.
    pub(crate) storage: Vec<Storage>,
    /// Further environment of the next processes and commands.
    pub(crate) variables: Vec<(&'static str, String)>,
    history: History,
}

impl Cluster {
    /// Creates the identity of a cluster on loopback, or with one slot that of a single server. No
    /// process is started.
    pub(crate) fn new(server: &Path, slot_count: usize) -> Result<Self, String> {
        Self::on_loopback(server, slot_count, &[])
    }

    /// Like [`Self::new`], with state directories on simulated disks.
    pub(crate) fn on_disks(server: &Path, slot_count: usize, plan: Plan) -> Result<Self, String> {
        let mut cluster = Self::new(&programs::with_glibc(server, plan.is_release)?, slot_count)?;
        cluster.keep_state()?;
        cluster.storage.iter_mut().try_for_each(Storage::simulate_disk)?;
        Ok(cluster)
    }

    /// Like [`Self::new`], with a shorter bootstrap window.
    pub(crate) fn with_window(server: &Path, window: Duration) -> Result<Self, String> {
        Self::on_loopback(server, 3, &["--window", &window.as_secs().to_string()])
    }

    fn on_loopback(server: &Path, slot_count: usize, other: &[&str]) -> Result<Self, String> {
        let slots = free_slots(slot_count).map_err(|error| error.to_string())?;
        Self::make(server, slots, other, None)
    }

    /// Like [`Self::new`], with a network namespace for each slot.
    pub(crate) fn in_namespaces(server: &Path, slot_count: usize) -> Result<Self, String> {
        let network = Network::new(slot_count)?;
        let slots = (0..slot_count).map(|slot| Slot {
            clients: SocketAddr::new(network.client_address(slot), 5225),
            peers: SocketAddr::new(network.peer_address(slot), 6225),
        });
        Self::make(server, slots.collect(), &[], Some(network))
    }

    /// Like [`Self::new`], with three nodes that are far from each other.
    pub(crate) fn far_apart(server: &Path, round_trip: Duration) -> Result<Self, String> {
        let mut cluster = Self::new(server, 3)?;
        for slot in &cluster.nodes.identity.slots {
            let node = free_address(slot.peers.ip()).map_err(|error| error.to_string())?;
            start_proxy(slot.peers, node, round_trip / 2)?;
            cluster.behind_proxies.push(node);
        }
        Ok(cluster)
    }

    fn make(
        server: &Path,
        slots: Vec<Slot>,
        other: &[&str],
        network: Option<Network>,
    ) -> Result<Self, String> {
        let nodes = ticketing_test_servers::Cluster::new(server, slots, other)?;
        Ok(Self {
            nodes,
            network,
            behind_proxies: Vec::new(),
            memory: Vec::new(),
            scripts: Vec::new(),
            storage: Vec::new(),
            variables: Vec::new(),
            history: History::new(),
        })
    }

    /// Gives every slot a state directory.
    pub(crate) fn keep_state(&mut self) -> Result<(), String> {
        for slot in self.storage.len()..self.slot_count() {
            self.storage.push(Storage::new(&self.nodes.path(&format!("{slot}.storage")))?);
        }
        Ok(())
    }

    /// Limits the memory of each slot's process.
    pub(crate) fn limit_memory(&mut self, sizes: &[&str]) {
        self.memory = sizes.iter().map(|size| (*size).to_owned()).collect();
    }

    /// Starts each slot's process through a shell script, whose first argument is the server.
    pub(crate) fn start_through(&mut self, scripts: Vec<String>) {
        self.scripts = scripts;
    }

    /// Starts further processes with this program.
    pub(crate) fn use_server(&mut self, server: &Path) {
        self.nodes.server = server.to_owned();
    }

    /// Starts all processes and waits until they are ready. Returns the slot of the leader.
    pub(crate) fn start_all(&mut self) -> Result<usize, String> {
        for slot in 0..self.slot_count() {
            self.start(slot)?;
        }
        self.settled_leader()
    }

    /// Waits until the cluster can lose any node, and returns the slot of the leader.
    pub(crate) fn settled_leader(&self) -> Result<usize, String> {
        for slot in 0..self.slot_count() {
            self.wait_ready(slot, START_TIME_MAX)?;
        }
        self.leader(START_TIME_MAX)
    }

    pub(crate) fn start(&mut self, slot: usize) -> Result<(), String> {
        let process = self.spawn(slot, &[])?;
        self.nodes.nodes[slot] = Some(process);
        Ok(())
    }

    /// Starts these processes side by side, as their machines would.
    pub(crate) fn start_together(&mut self, slots: &[usize]) -> Result<(), String> {
        let processes: Vec<_> = std::thread::scope(|scope| {
            let start = |slot| {
                scope.spawn({
                    let cluster = &*self;
                    move || cluster.spawn(slot, &[])
                })
            };
            let threads: Vec<_> = slots.iter().copied().map(start).collect();
            threads.into_iter().map(|thread| thread.join().expect("no panic")).collect()
        });
        for (slot, process) in slots.iter().zip(processes) {
            self.nodes.nodes[*slot] = Some(process?);
        }
        Ok(())
    }

    /// Runs a command of the server with the slot's settings.
    pub(crate) fn run(&self, slot: usize, arguments: &[&str]) -> Result<(), String> {
        let mut command = Command::new("timeout");
        command.arg(COMMAND_SECONDS_MAX).arg(&self.nodes.server);
        command.args(arguments).env_clear().envs(self.settings(slot));
        match command.envs(self.environment(slot)).output() {
            Ok(output) if output.status.success() => Ok(()),
            other => Err(format!("slot {slot}: `{}`: {other:?}", arguments.join(" "))),
        }
    }

    /// Starts a process in the slot's place with other settings. It is not part of the cluster.
    pub(crate) fn spawn(&self, slot: usize, other: &[(&str, &str)]) -> Result<Process, String> {
        let command = match (&self.network, self.scripts.get(slot)) {
            (Some(network), _) => network.command(slot, &self.nodes.server),
            (None, Some(script)) => {
                let mut command = Command::new("sh");
                command.args(["-c", script]).arg(&self.nodes.server);
                command
            }
            (None, None) => Command::new(&self.nodes.server),
        };
        let peers = self.behind_proxies.get(slot).copied();
        let peers = peers.unwrap_or(self.nodes.identity.slots[slot].peers).to_string();
        let environment = self.environment(slot);
        let mut settings = Vec::new();
        settings.extend((!self.identity.is_single()).then_some(("TICKETING_PEER_LISTEN", &*peers)));
        settings
            .extend(self.memory.get(slot).map(|size| ("TICKETING_MEMORY_LIMIT", size.as_str())));
        settings.extend(environment.iter().map(|(name, value)| (*name, value.as_str())));
        settings.extend(other);
        self.nodes.spawn(slot, command, &settings)
    }

    fn environment(&self, slot: usize) -> Vec<(&'static str, String)> {
        let storage = self.storage.get(slot).map(Storage::variables).unwrap_or_default();
        [storage, self.variables.clone()].concat()
    }

    /// Returns a client with this number in the history. The scenario itself has 0.
    pub(crate) fn caller(&self, number: usize) -> Caller {
        Caller { identity: self.identity.clone(), history: self.history.clone(), number }
    }

    /// Connects to the leader, also if the machine stands still for a moment.
    pub(crate) fn connect(&self) -> Result<Connection, String> {
        until_served(|| {
            let connection = self.caller(0).open(self.leader(START_TIME_MAX)?);
            let connection = connection.map_err(|error| error.to_string())?;
            connection.set_answer_time_max(SERVICE_TIME_MAX).map_err(|error| error.to_string())?;
            Ok(connection)
        })
    }

    /// Sends a request until a leader decides it.
    pub(crate) fn ask(
        &self,
        request: impl Fn(&mut Connection) -> io::Result<Answer>,
    ) -> Result<Answer, String> {
        until_served(|| match request(&mut self.connect()?).map_err(|error| error.to_string())? {
            open @ (Answer::Indeterminate | Answer::Moved(_)) => Err(format!("{open:?}")),
            answer => Ok(answer),
        })
    }

    /// Tries to acquire the key until it is granted. Returns the token.
    pub(crate) fn acquire(&self, key: &str, lease_seconds: u8) -> Result<u64, String> {
        until_served(|| match self.ask(|leader| leader.acquire(key, 0, lease_seconds))? {
            Answer::Granted(token) => Ok(token),
            other => Err(format!("key {key}: {other:?}")),
        })
    }

    /// Gets a short lock on a key that begins like this, and returns its token. Each attempt has
    /// its own key, because one without an answer may have been granted.
    pub(crate) fn acquire_free(&self, prefix: &str) -> Result<u64, String> {
        let mut attempt = 0;
        until_served(|| {
            attempt += 1;
            match self.connect()?.acquire(&format!("{prefix}-{attempt}"), 0, 1) {
                Ok(Answer::Granted(token)) => Ok(token),
                other => Err(format!("a free key: {other:?}")),
            }
        })
    }

    /// Returns how the slot's process has ended, if it has.
    pub(crate) fn exit_status(&mut self, slot: usize) -> Option<ExitStatus> {
        self.nodes.nodes[slot].as_mut().and_then(Process::exit_status)
    }

    /// Fails if a process has ended by itself.
    pub(crate) fn check_running(&mut self) -> Result<(), String> {
        for slot in 0..self.slot_count() {
            if let Some(status) = self.exit_status(slot) {
                return Err(format!("slot {slot} ended with {status}:\n{}", self.log(slot)));
            }
        }
        Ok(())
    }

    pub(crate) fn status(&self, slot: usize) -> Result<Status, String> {
        let status = self.nodes.status(slot);
        let status = status.map_err(|error| format!("slot {slot}: no status: {error}"))?;
        Status::parse(&status)
            .ok_or_else(|| format!("slot {slot} is not a member:\n{}", status.text()))
    }

    /// Waits until all nodes have applied the same entries and have the same state. There must be
    /// no requests in the meantime.
    pub(crate) fn wait_for_same_state(&self) -> Result<(), String> {
        let mut last = Vec::new();
        let is_same = wait_until(AGREEMENT_TIME_MAX, || {
            last = (0..self.slot_count()).map(|slot| self.status(slot)).collect();
            let seen: Vec<_> = last.iter().flatten().map(|status| status.state).collect();
            seen.len() == self.slot_count() && seen.iter().all(|state| *state == seen[0])
        });
        if is_same {
            Ok(())
        } else {
            Err(format!("the nodes do not reach the same state: {last:?}"))
        }
    }

    pub(crate) fn wait_for_log(&self, slot: usize, text: &str) -> Result<(), String> {
        self.nodes.wait_for_log(slot, &[text], START_TIME_MAX)
    }

    /// Sends the signal with this name.
    pub(crate) fn signal(&self, slot: usize, name: &str) -> Result<(), String> {
        self.nodes.nodes[slot].as_ref().ok_or("no process")?.signal(name)
    }

    pub(crate) fn kill(&mut self, slot: usize) -> Result<(), String> {
        self.nodes.take(slot).map(drop)
    }

    /// Kills these processes in the same moment, so that none can react to the end of another.
    pub(crate) fn kill_together(&mut self, slots: &[usize]) -> Result<(), String> {
        self.signal_together(slots, "KILL").map(drop)
    }

    /// Stops these processes in order, at the same time.
    pub(crate) fn stop_together(&mut self, slots: &[usize]) -> Result<(), String> {
        for (slot, mut process) in slots.iter().zip(self.signal_together(slots, "TERM")?) {
            let status = process.wait(STOP_TIME_MAX)?;
            if !status.success() {
                return Err(format!("slot {slot} stopped with {status}:\n{}", self.log(*slot)));
            }
        }
        Ok(())
    }

    /// Removes these processes from the cluster, and sends them one signal.
    fn signal_together(&mut self, slots: &[usize], name: &str) -> Result<Vec<Process>, String> {
        let taken: Result<Vec<_>, _> = slots.iter().map(|slot| self.nodes.take(*slot)).collect();
        let processes = taken?;
        let ids: Vec<_> = processes.iter().map(|process| process.id().to_string()).collect();
        let script = format!("kill -{name} {}", ids.join(" "));
        match Command::new("sh").args(["-c", &script]).status() {
            Ok(status) if status.success() => Ok(processes),
            other => Err(format!("{script}: {other:?}")),
        }
    }

    /// Kills these processes, removes the state directories of the `lost` slots, and only then
    /// starts new processes.
    pub(crate) fn crash(&mut self, slots: &[usize], lost: &[usize]) -> Result<(), String> {
        slots.iter().try_for_each(|slot| self.kill(*slot))?;
        lost.iter().try_for_each(|slot| self.storage[*slot].remove())?;
        slots.iter().try_for_each(|slot| self.start(*slot))
    }

    /// Sends `TERM`, waits for the process and returns its exit code.
    pub(crate) fn terminate(&mut self, slot: usize) -> Result<Option<i32>, String> {
        self.nodes.take(slot)?.stop(STOP_TIME_MAX).map(|status| status.code())
    }

    /// Disconnects a slot's host from the other nodes without a reset, or connects it again.
    pub(crate) fn set_connected(&self, slot: usize, is_connected: bool) -> Result<(), String> {
        self.network.as_ref().ok_or("not in namespaces")?.set_connected(slot, is_connected)
    }
}

pub(crate) fn until_served<T>(mut attempt: impl FnMut() -> Result<T, String>) -> Result<T, String> {
    let mut result = Err(String::new());
    wait_until(SERVICE_TIME_MAX, || {
        result = attempt();
        result.is_ok()
    });
    result.map_err(|error| format!("not served within {SERVICE_TIME_MAX:?}: {error}"))
}

impl Deref for Cluster {
    type Target = ticketing_test_servers::Cluster;

    fn deref(&self) -> &Self::Target {
        &self.nodes
    }
}
