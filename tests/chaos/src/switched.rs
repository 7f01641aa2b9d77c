//! One state directory on a simulated disk, which single servers of any version and setting use in
//! turn. Each of them is checked against all that the earlier ones have granted.

use crate::Plan;
use crate::client::{Answer, Connection, Request};
use crate::cluster::{Cluster, until_served};
use crate::kept::LEASE_SECONDS;
use std::fs;
use std::path::Path;
use std::time::Duration;
use ticketing_test_servers::releases::{STORES_AT_STOP, unpack_state};
use ticketing_test_servers::{Status, Storage};

/// Its tokens are those of the year 2100, so the clock cannot hide that a server has lost them.
const FIRST_CASE: &str = "single-stopped-ahead";
/// The name of the servers' `TMPDIR`.
const TEMPORARY: &str = "tmp";
/// The simulated disk logs this.
pub(crate) const KILLED: &str = "power-cut: killed";
/// A shorter wait for old leases is sat out, and the locks must be there after it.
const LONG_WAIT_SECONDS: f64 = LEASE_SECONDS as f64 / 2.0;
const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Server<'a> {
    pub(crate) program: &'a Path,
    pub(crate) is_durable: bool,
}

/// What a server does with the directory. In none of these cases has a key two holders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reaction {
    /// It has all locks, and its tokens are higher than all before.
    Serves,
    /// It grants nothing until the old leases are over.
    Waits,
    /// It is not durable, and exits because the locks are in a log.
    Refuses,
}

/// What the servers have acknowledged.
#[derive(Clone, Default)]
struct Granted {
    /// The keys and tokens with the longest lease.
    locks: Vec<(String, u64)>,
    last_token: u64,
}

pub(crate) struct Directory {
    cluster: Cluster,
    granted: Granted,
    backed_up: Granted,
    key_count: usize,
    /// Whether a server may start without the record of an earlier run.
    pub(crate) may_be_new: bool,
}

impl Directory {
    pub(crate) fn new(server: &Path, plan: Plan) -> Result<Self, String> {
        let cluster = Cluster::on_disks(server, 1, plan)?;
        let (granted, backed_up) = Default::default();
        Ok(Self { cluster, granted, backed_up, key_count: 0, may_be_new: false })
    }

    /// Replaces everything by the first files.
    pub(crate) fn begin(&mut self) -> Result<(), String> {
        self.kill();
        self.granted = Granted::default();
        self.forget_note()?;
        let path = self.storage().directory();
        if path.exists() {
            self.storage().cut_power()?;
            self.storage().remove()?;
        }

        let failed = |error| format!("the case {FIRST_CASE} of {STORES_AT_STOP}: {error}");
        let unpacked = unpack_state(STORES_AT_STOP, FIRST_CASE).map_err(failed)?;
        let first = unpacked.path().join(FIRST_CASE).join("0");
        let copy = |name| fs::copy(first.join(name), path.join(name)).map(drop);
        let copied = fs::create_dir(&path)
            .and_then(|()| ["lock", "locks", "state"].into_iter().try_for_each(copy));
        copied.map_err(failed)
    }

    pub(crate) fn storage(&self) -> &Storage {
        &self.cluster.storage[0]
    }

    pub(crate) fn back_up(&mut self) -> Result<(), String> {
        self.backed_up = self.granted.clone();
        self.storage().back_up()
    }

    /// Goes back to the moment of the backup, and forgets the log of the servers.
    pub(crate) fn restore(&mut self) -> Result<(), String> {
        self.kill();
        self.granted = self.backed_up.clone();
        self.forget_note()?;
        fs::write(self.cluster.path("0.log"), "").map_err(|error| format!("the log: {error}"))?;
        self.storage().restore()
    }

    /// Empties the servers' `TMPDIR`. The port's note would tell them that the files are a copy.
    fn forget_note(&self) -> Result<(), String> {
        let path = self.cluster.path(TEMPORARY);
        let _ = fs::remove_dir_all(&path);
        fs::create_dir(path).map_err(|error| format!("the temporary directory: {error}"))
    }

    /// What the servers and the disk have logged.
    pub(crate) fn log(&self) -> String {
        self.cluster.log(0)
    }

    /// Starts a server and checks it. If it serves, it grants one more lock with this lease.
    pub(crate) fn run(&mut self, server: Server<'_>, lease: u8) -> Result<Reaction, String> {
        self.cluster.use_server(server.program);
        let setting = server.is_durable.then(|| ("TICKETING_DURABLE", "true".to_owned()));
        let grant = self.may_be_new.then(|| ("TICKETING_ON_MISSING_STATE", "grant".to_owned()));
        let temporary = ("TMPDIR", self.cluster.path(TEMPORARY).display().to_string());
        self.cluster.variables = setting.into_iter().chain(grant).chain([temporary]).collect();
        match self.cluster.start(0) {
            Ok(()) => {}
            Err(_) if !server.is_durable && self.has_log() => return Ok(Reaction::Refuses),
            Err(error) => return Err(error),
        }
        let reaction =
            self.until_decided(|cluster| reaction(&Status::read(&cluster.admin_socket(0)).ok()?))?;
        let expected =
            if reaction == Reaction::Serves { Answer::TimedOut } else { Answer::Moved(None) };
        for (key, _) in self.granted.locks.clone() {
            self.expect(Request::Acquire { key: &key, wait: 0, lease: 1 }, expected)?;
        }
        if reaction == Reaction::Serves {
            self.take_lock(lease)?;
        }
        Ok(reaction)
    }

    pub(crate) fn take_lock(&mut self, lease: u8) -> Result<(), String> {
        self.key_count += 1;
        let (key, last) = (format!("key-{}", self.key_count), self.granted.last_token);
        match self.ask(Request::Acquire { key: &key, wait: 0, lease }, false)? {
            Answer::Granted(token) if token > last => {
                self.granted.last_token = token;
                self.granted.locks.extend((lease == LEASE_SECONDS).then_some((key, token)));
                Ok(())
            }
            other => Err(format!("a free key was answered {other:?}; the last token was {last}")),
        }
    }

    /// Checks that the tokens release their locks.
    pub(crate) fn release_all(&mut self) -> Result<(), String> {
        for (key, token) in std::mem::take(&mut self.granted.locks) {
            self.expect(Request::Release { key: &key, token }, Answer::Released)?;
        }
        Ok(())
    }

    pub(crate) fn stop(&mut self) -> Result<(), String> {
        match self.cluster.terminate(0)? {
            Some(0) => Ok(()),
            code => Err(format!("the stop ended with the code {code:?}")),
        }
    }

    /// Kills the server, if one runs.
    pub(crate) fn kill(&mut self) {
        let _ = self.cluster.kill(0);
    }

    fn has_log(&self) -> bool {
        let state = fs::read(self.storage().directory().join("state"));
        state.is_ok_and(|state| state.starts_with(b"ticketing-server state 3\n"))
    }

    fn expect(&mut self, request: Request<'_>, expected: Answer) -> Result<(), String> {
        match self.ask(request, expected == Answer::Moved(None))? {
            answer if answer == expected => Ok(()),
            answer => Err(format!("{request:?} of a held lock was answered {answer:?}")),
        }
    }

    /// A server that does not wait may still refuse a request while the disk is slow.
    fn ask(&mut self, request: Request<'_>, is_waiting: bool) -> Result<Answer, String> {
        self.until_decided(|cluster| {
            let mut server = Connection::open(&cluster.identity, 0).ok()?;
            server.set_answer_time_max(ANSWER_TIME_MAX).ok()?;
            let answer = server.call_all(&[request]).ok()?[0];
            (is_waiting || answer != Answer::Moved(None)).then_some(answer)
        })
    }

    /// Fails at once if the server has ended.
    fn until_decided<T>(&mut self, attempt: impl Fn(&Cluster) -> Option<T>) -> Result<T, String> {
        until_served(|| match attempt(&self.cluster) {
            Some(value) => Ok(Ok(value)),
            None => match self.cluster.exit_status(0) {
                Some(status) => Ok(Err(format!("the server ended with {status}"))),
                None => Err(format!("{:?}", Status::read(&self.cluster.admin_socket(0)))),
            },
        })?
    }
}

/// Returns `None` while the server is about to serve.
fn reaction(status: &Status) -> Option<Reaction> {
    if status.is_ready() {
        return Some(Reaction::Serves);
    }
    let (_, seconds) = status.value("waiting_for")?.strip_suffix(" s")?.rsplit_once(' ')?;
    (seconds.parse::<f64>().ok()? >= LONG_WAIT_SECONDS).then_some(Reaction::Waits)
}
