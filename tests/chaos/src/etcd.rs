//! A cluster of etcd under load, for comparison. It has its default settings, and clients use its
//! lock service through the JSON gateway.

use super::subject::Subject;
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::Duration;
use tempfile::TempDir;
use ticketing_test_servers::{Process, Slot, Storage, free_slots, wait_until};

/// As many as Ticketing has. One more keeps its locks.
const WORKER_COUNT: usize = 8;
/// Only so many of the newest kept locks are checked. A check takes longer than a grant, so each
/// round would otherwise be longer than the one before.
const CHECKED_COUNT_MAX: usize = 8;
/// All locks share one lease, which outlasts the run.
const LEASE_SECONDS: u64 = 36_000;
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1);
const SERVICE_TIME_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(20);

pub(crate) struct Etcd {
    nodes: Vec<Option<Process>>,
    storage: Vec<Storage>,
    clients: Arc<Clients>,
    workers: Vec<JoinHandle<()>>,
    _home: TempDir,
}

#[derive(Default)]
struct Clients {
    slots: Vec<Slot>,
    lease: AtomicU64,
    name_count: AtomicU64,
    /// The keys that stand for the newest kept locks.
    kept: Mutex<Vec<Value>>,
    /// How many there ever were.
    kept_count: AtomicUsize,
    stop: AtomicBool,
}

impl Etcd {
    pub(crate) fn under_load(slot_count: usize) -> Result<Self, String> {
        let home = TempDir::new().map_err(|error| format!("a temporary directory: {error}"))?;
        let slots = free_slots(slot_count).map_err(|error| error.to_string())?;
        let storage = (0..slot_count).map(|slot| Storage::new(&home.path().join(slot.to_string())));
        let mut etcd = Self {
            nodes: (0..slot_count).map(|_| None).collect(),
            storage: storage.collect::<Result<_, _>>()?,
            clients: Arc::new(Clients { slots, ..Clients::default() }),
            workers: Vec::new(),
            _home: home,
        };
        etcd.start(&Vec::from_iter(0..slot_count))?;
        let lease = etcd.clients.ask("lease/grant", &json!({ "TTL": LEASE_SECONDS }))?;
        let lease = lease["ID"].as_str().and_then(|id| id.parse().ok()).ok_or("no lease")?;
        etcd.clients.lease.store(lease, Ordering::Relaxed);
        for worker in 0..=WORKER_COUNT {
            let clients = Arc::clone(&etcd.clients);
            etcd.workers.push(spawn(move || clients.work(worker)));
        }
        Ok(etcd)
    }

    fn command(&self, slot: usize) -> Command {
        let slots = &self.clients.slots;
        let member = |(slot, member): (usize, &Slot)| format!("{slot}=http://{}", member.peers);
        let members: Vec<_> = slots.iter().enumerate().map(member).collect();
        let [clients, peers] =
            [slots[slot].clients, slots[slot].peers].map(|address| format!("http://{address}"));
        let mut command = Command::new("etcd");
        command
            .env_clear()
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
            .args(["--name", &slot.to_string(), "--initial-cluster", &members.join(",")])
            .args(["--listen-client-urls", &clients, "--advertise-client-urls", &clients])
            .args(["--listen-peer-urls", &peers, "--initial-advertise-peer-urls", &peers])
            .arg("--data-dir")
            .arg(self.storage[slot].directory())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        command
    }

    fn leads(&self, slot: usize) -> Option<bool> {
        let status = self.clients.post(slot, "maintenance/status", &json!({}))?;
        Some(status.get("leader")? == &status["header"]["member_id"])
    }
}

impl Subject for Etcd {
    fn slot_count(&self) -> usize {
        self.nodes.len()
    }

    fn storage(&mut self, slot: usize) -> &mut Storage {
        &mut self.storage[slot]
    }

    fn start(&mut self, slots: &[usize]) -> Result<(), String> {
        for slot in slots {
            self.nodes[*slot] = Some(Process::spawn(&mut self.command(*slot))?);
        }
        Ok(())
    }

    fn kill(&mut self, slots: &[usize]) -> Result<(), String> {
        slots.iter().for_each(|slot| self.nodes[*slot] = None);
        Ok(())
    }

    fn stop(&mut self, slots: &[usize]) -> Result<(), String> {
        let mut nodes: Vec<_> = slots.iter().filter_map(|slot| self.nodes[*slot].take()).collect();
        nodes.iter().try_for_each(|node| node.signal("TERM"))?;
        nodes.iter_mut().try_for_each(|node| node.wait(SERVICE_TIME_MAX).map(drop))
    }

    /// Go does not call the C library, so the simulated disk cannot be loaded. The kill has to do.
    fn cut_power(&mut self, _: usize) -> Result<(), String> {
        Ok(())
    }

    /// Only an operator can replace a member of etcd, so the node keeps its disk and catches up.
    fn lose_disk(&mut self, _: usize) -> Result<(), String> {
        Ok(())
    }

    fn wait_ready(&self, slot: usize) -> Result<(), String> {
        let is_ready = wait_until(SERVICE_TIME_MAX, || self.leads(slot).is_some());
        if is_ready { Ok(()) } else { Err(format!("node {slot} of etcd knows no leader")) }
    }

    fn leader(&self) -> Result<usize, String> {
        let mut leader = None;
        wait_until(SERVICE_TIME_MAX, || {
            leader = (0..self.slot_count()).find(|slot| self.leads(*slot) == Some(true));
            leader.is_some()
        });
        leader.ok_or_else(|| "etcd has no leader".into())
    }

    /// Attempts overlap, because a request that arrives too early may wait for its time limit.
    fn wait_for_grant(&mut self) -> Result<(), String> {
        let is_granted = Arc::new(AtomicBool::new(false));
        let mut slots = (0..self.slot_count()).filter(|slot| self.nodes[*slot].is_some()).cycle();
        let is_served = wait_until(SERVICE_TIME_MAX, || {
            let (clients, result) = (Arc::clone(&self.clients), Arc::clone(&is_granted));
            let slot = slots.next().unwrap_or_default();
            spawn(move || result.fetch_or(clients.lock(slot).is_some(), Ordering::Relaxed));
            is_granted.load(Ordering::Relaxed)
        });
        if is_served { Ok(()) } else { Err(format!("no grant within {SERVICE_TIME_MAX:?}")) }
    }

    fn kept_count(&self) -> usize {
        self.clients.kept_count.load(Ordering::Relaxed)
    }

    fn check_kept(&mut self) -> Result<usize, String> {
        let kept = std::mem::take(&mut *self.clients.kept());
        for key in &kept {
            let key = json!({ "key": key });
            if self.clients.ask("kv/range", &key)?["count"] != "1" {
                return Err(format!("etcd has lost the lock {key}"));
            }
            self.clients.ask("lock/unlock", &key)?;
        }
        Ok(kept.len())
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        self.clients.stop.store(true, Ordering::Relaxed);
        self.nodes.clear();
        for worker in self.workers.drain(..) {
            let _ = worker.join();
        }
    }
}

impl Clients {
    fn kept(&self) -> MutexGuard<'_, Vec<Value>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn keep(&self, key: Value) {
        let mut kept = self.kept();
        if kept.len() == CHECKED_COUNT_MAX {
            kept.remove(0);
        }
        kept.push(key);
        self.kept_count.fetch_add(1, Ordering::Relaxed);
    }

    fn work(&self, worker: usize) {
        let mut slot = worker % self.slots.len();
        while !self.stop.load(Ordering::Relaxed) {
            match self.lock(slot) {
                Some(key) if worker == WORKER_COUNT => {
                    self.keep(key);
                    sleep(RETRY_PAUSE);
                }
                Some(key) => drop(self.post(slot, "lock/unlock", &json!({ "key": key }))),
                None => {
                    slot = (slot + 1) % self.slots.len();
                    sleep(RETRY_PAUSE);
                }
            }
        }
    }

    /// Takes a new lock, and returns the key that stands for it.
    fn lock(&self, slot: usize) -> Option<Value> {
        // The gateway expects Base64, which sixteen digits are.
        let name = format!("{:016}", self.name_count.fetch_add(1, Ordering::Relaxed));
        let lease = self.lease.load(Ordering::Relaxed).to_string();
        self.post(slot, "lock/lock", &json!({ "name": name, "lease": lease }))?.get("key").cloned()
    }

    /// Sends a request until a node answers it.
    fn ask(&self, path: &str, body: &Value) -> Result<Value, String> {
        let mut answer = None;
        wait_until(SERVICE_TIME_MAX, || {
            answer = (0..self.slots.len()).find_map(|slot| self.post(slot, path, body));
            answer.is_some()
        });
        answer.ok_or_else(|| format!("etcd does not answer {path} within {SERVICE_TIME_MAX:?}"))
    }

    /// Returns `None` after any failure.
    fn post(&self, slot: usize, path: &str, body: &Value) -> Option<Value> {
        let (address, body): (SocketAddr, _) = (self.slots[slot].clients, body.to_string());
        let mut stream = TcpStream::connect_timeout(&address, ANSWER_TIME_MAX).ok()?;
        stream.set_read_timeout(Some(ANSWER_TIME_MAX)).ok()?;
        let size = body.len();
        let head = format!("POST /v3/{path} HTTP/1.0\r\nHost: {address}\r\nContent-Length: {size}");
        stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).ok()?;
        let (_, body) = response.strip_prefix("HTTP/1.0 200")?.split_once("\r\n\r\n")?;
        serde_json::from_str(body).ok()
    }
}
