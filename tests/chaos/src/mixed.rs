//! An idle cluster with state directories, whose nodes run different programs. Many of them run
//! side by side, so they are asked only a few times a second.

use super::client::{Answer, Connection};
use super::cluster::Cluster;
use super::kept::{self, Kept};
use super::past_clock;
use crate::clock::now;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

pub(super) const SLOTS: [usize; 3] = [0, 1, 2];
/// The key that is held through a fault.
const KEY: &str = "held";
/// The exit code of a node that has to be started again.
const EXIT_CODE_REPLACED: i32 = 3;
/// Pause between two looks at nodes that are changing, and at nodes that wait.
const POLL: Duration = Duration::from_millis(100);
const WATCH_PAUSE: Duration = Duration::from_secs(1);
/// Time limit for an election or a join on a busy machine.
const CHANGE_TIME_MAX: Duration = Duration::from_secs(60);
/// The lowest other slot usually wins an election, so slots 0 and 1 need few. A busy machine needs
/// many more.
const ELECTION_COUNT_MAX: usize = 200;
/// Lines of each node's log in an error.
const LOG_LINE_COUNT: usize = 12;

pub(super) struct Mixed {
    pub(super) cluster: Cluster,
    /// The program of each slot's present or next process.
    pub(super) programs: [PathBuf; 3],
}

/// A lock with the longest lease.
#[derive(Clone, Copy)]
pub(super) struct Held {
    asked: Instant,
    token: u64,
}

impl Held {
    fn check_lower_than(self, later: u64) -> Result<(), String> {
        if later > self.token {
            return Ok(());
        }
        Err(format!("a falling token: {later} was granted after {}", self.token))
    }
}

impl Mixed {
    pub(super) fn start(program: &Path) -> Result<Self, String> {
        let mut cluster = Cluster::new(program, SLOTS.len())?;
        cluster.keep_state()?;
        cluster.start_together(&SLOTS)?;
        Ok(Self { cluster, programs: SLOTS.map(|_| program.to_owned()) })
    }

    /// Further processes and commands see a clock that was set back.
    pub(super) fn set_clock_back(&mut self) -> Result<(), String> {
        past_clock::variables().map(|variables| self.cluster.variables = variables)
    }

    /// Starts a process in each slot that has none.
    pub(super) fn start_missing(&mut self) -> Result<(), String> {
        for slot in SLOTS {
            if self.cluster.nodes[slot].is_none() {
                self.cluster.use_server(&self.programs[slot]);
                self.cluster.start(slot)?;
                if let Some(process) = &self.cluster.nodes[slot]
                    && !self.cluster.variables.is_empty()
                {
                    past_clock::unlink_shared_memory(process.id());
                }
            }
        }
        Ok(())
    }

    /// One step of a rolling upgrade, or of its undoing.
    pub(super) fn replace(&mut self, slot: usize, program: &Path) -> Result<(), String> {
        if self.cluster.nodes[slot].is_some() {
            self.cluster.stop_together(&[slot])?;
        }
        program.clone_into(&mut self.programs[slot]);
        self.start_missing()?;
        self.settle().map(drop)
    }

    /// Waits until the cluster can lose any node, and returns the slot of the leader.
    pub(super) fn settle(&self) -> Result<usize, String> {
        let is_settled = |slot| {
            let status = self.cluster.status(slot);
            status.is_ok_and(|status| !status.is_replacing && status.other_member_count == 0)
                && (*self.cluster).status(slot).is_ok_and(|status| status.is_ready())
        };
        let leader = || SLOTS.into_iter().find(|slot| self.leads(*slot));
        poll(|| SLOTS.into_iter().all(is_settled).then(leader).flatten())
            .ok_or_else(|| format!("not all nodes are ready after {CHANGE_TIME_MAX:?}"))
    }

    fn leads(&self, slot: usize) -> bool {
        (*self.cluster).status(slot).is_ok_and(|status| status.is_leader())
    }

    /// Suspends other leaders until this slot is elected. No process is replaced.
    pub(super) fn elect(&self, wanted: usize) -> Result<(), String> {
        for _ in 0..ELECTION_COUNT_MAX {
            let leader = self.settle()?;
            if leader == wanted {
                return Ok(());
            }
            self.cluster.signal(leader, "STOP")?;
            let next = poll(|| SLOTS.into_iter().find(|slot| *slot != leader && self.leads(*slot)));
            self.cluster.signal(leader, "CONT")?;
            next.ok_or_else(|| format!("no node takes over from slot {leader}"))?;
            poll(|| (!self.leads(leader)).then_some(()));
        }
        Err(format!("slot {wanted} has won none of {ELECTION_COUNT_MAX} elections"))
    }

    pub(super) fn hold(&self) -> Result<Held, String> {
        Ok(Held { asked: now(), token: self.cluster.acquire(KEY, kept::LEASE_SECONDS)? })
    }

    /// Checks that all nodes come back, that the lock is still held, and that tokens rise.
    pub(super) fn check_kept(&mut self, held: Held) -> Result<(), String> {
        let started = now();
        while !self.ask_all(held)?.contains(&Answer::TimedOut) {
            if started.elapsed() > CHANGE_TIME_MAX {
                return Err(format!("no node serves after {CHANGE_TIME_MAX:?}"));
            }
            sleep(POLL);
        }
        self.settle()?;
        held.check_lower_than(self.cluster.acquire_free("later")?)?;
        kept::check_and_release(&self.cluster, &[Kept { key: KEY.into(), token: held.token }])
    }

    /// Asks for the key for this long. Returns whether it was granted.
    pub(super) fn watch(&mut self, held: Held, time: Duration) -> Result<bool, String> {
        let started = now();
        while started.elapsed() < time {
            if self.ask_all(held)?.iter().any(|answer| matches!(answer, Answer::Granted(_))) {
                return Ok(true);
            }
            sleep(WATCH_PAUSE);
        }
        Ok(false)
    }

    /// Asks every node for the key, whatever its role. Fails if it is granted within its lease, or
    /// with a token that is not higher.
    fn ask_all(&mut self, held: Held) -> Result<Vec<Answer>, String> {
        self.supervise()?;
        let mut answers = Vec::new();
        for slot in SLOTS {
            let connection = Connection::open(&self.cluster.identity, slot);
            let Ok(answer) = connection.and_then(|mut open| open.acquire(KEY, 0, 1)) else {
                continue;
            };
            if let Answer::Granted(token) = answer {
                let age = held.asked.elapsed();
                if age.as_secs() < kept::LEASE_SECONDS.into() {
                    return Err(format!("a second holder: slot {slot} grants after {age:.1?}"));
                }
                held.check_lower_than(token)?;
            }
            answers.push(answer);
        }
        Ok(answers)
    }

    /// Starts the nodes again that ask for it by their exit code.
    fn supervise(&mut self) -> Result<(), String> {
        for slot in SLOTS {
            match self.cluster.exit_status(slot) {
                Some(status) if status.code() == Some(EXIT_CODE_REPLACED) => {
                    self.cluster.kill(slot)?;
                }
                Some(status) => return Err(format!("slot {slot} ended with {status}")),
                None => {}
            }
        }
        self.start_missing()
    }

    fn waiting_for(&self, slot: usize) -> String {
        let status = (*self.cluster).status(slot).ok();
        status.as_ref().and_then(|status| status.value("waiting_for")).unwrap_or_default().into()
    }

    /// Adds the end of each node's log to an error.
    pub(super) fn explain(&self, error: &str) -> String {
        let of_slot = |slot| {
            let log = self.cluster.log(slot);
            let lines: Vec<_> = log.lines().collect();
            let last = lines[lines.len().saturating_sub(LOG_LINE_COUNT)..].join("\n    ");
            format!("\n  slot {slot} waits for: {}\n    {last}", self.waiting_for(slot))
        };
        format!("{error}{}", SLOTS.map(of_slot).concat())
    }
}

fn poll<T>(mut look: impl FnMut() -> Option<T>) -> Option<T> {
    let started = now();
    loop {
        match look() {
            None if started.elapsed() < CHANGE_TIME_MAX => sleep(POLL),
            found => return found,
        }
    }
}
