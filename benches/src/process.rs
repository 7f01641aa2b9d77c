//! A measured server as a child process.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Error};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, set_parent_process_death_signal};
use rustix::thread::{CpuSet, sched_setaffinity};
use tempfile::TempDir;
use ticketing_test_servers::Process as Server;

use crate::clock::{NANOS_PER_SECOND, ProcessClock, now_nanos};
use crate::proc::{self, Memory, Usage};

/// A server that does not listen within this time has failed to start.
const START_NANOS_MAX: u64 = 60 * NANOS_PER_SECOND;
const START_POLL: Duration = Duration::from_millis(2);
/// A server that does not exit within this time after SIGTERM has failed to stop.
const STOP_TIME_MAX: Duration = Duration::from_secs(60);
/// Size of the log excerpt in error messages.
const LOG_SHOWN_BYTES: usize = 2_000;

#[derive(Debug)]
pub(crate) struct Spec {
    pub(crate) program: PathBuf,
    pub(crate) arguments: Vec<OsString>,
    /// The environment, except for `PATH` and `TMPDIR`.
    pub(crate) variables: Vec<(&'static str, String)>,
    /// The address that the server will listen on.
    pub(crate) address: SocketAddr,
    /// The cores that it may use.
    pub(crate) cores: Vec<usize>,
    /// The working directory and `TMPDIR`, so it holds Ticketing's default state directory. It is
    /// removed at the end.
    pub(crate) home: TempDir,
}

/// A running server. Dropping it kills it.
#[derive(Debug)]
pub(crate) struct Process {
    server: Server,
    address: SocketAddr,
    home: TempDir,
}

impl Process {
    /// Starts the server and waits until it listens. Errors include the end of its log.
    pub(crate) fn start(spec: Spec) -> io::Result<Self> {
        let mut process = Self::spawn(spec)?;
        process.wait_until_it_listens()?;
        Ok(process)
    }

    /// Starts the server without waiting for it.
    pub(crate) fn spawn(spec: Spec) -> io::Result<Self> {
        let log = File::create(spec.home.path().join("log"))?;
        let cores = cpu_set(&spec.cores);
        let mut command = Command::new(&spec.program);
        command.args(&spec.arguments).env_clear().envs(spec.variables);
        command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.current_dir(spec.home.path()).env("TMPDIR", spec.home.path()).stdin(Stdio::null());
        command.stdout(log.try_clone()?).stderr(log);
        // SAFETY: the closure runs between fork and exec. It makes two system calls on existing
        // values, takes no lock and does not allocate.
        unsafe {
            command.pre_exec(move || {
                sched_setaffinity(None, &cores)?;
                // The server must not outlive this process, even if that is killed.
                set_parent_process_death_signal(Some(Signal::KILL))?;
                Ok(())
            });
        }
        let server = Server::spawn(&mut command).map_err(Error::other)?;
        Ok(Self { server, address: spec.address, home: spec.home })
    }

    /// Waits until clients can connect. Errors include the end of the log.
    pub(crate) fn wait_until_it_listens(&mut self) -> io::Result<()> {
        let end = now_nanos() + START_NANOS_MAX;
        loop {
            if TcpStream::connect(self.address).is_ok() {
                return Ok(());
            }
            if let Some(status) = self.server.exit_status() {
                let log = self.log_tail();
                return Err(Error::other(format!(
                    "the server exited during start, {status}: {log}"
                )));
            }
            if now_nanos() > end {
                let (address, log) = (self.address, self.log_tail());
                return Err(Error::other(format!(
                    "the server does not listen on {address}: {log}"
                )));
            }
            thread::sleep(START_POLL);
        }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn home(&self) -> &Path {
        self.home.path()
    }

    /// Returns the end of the server's log.
    pub(crate) fn log_tail(&self) -> String {
        let log = std::fs::read(self.home.path().join("log")).unwrap_or_default();
        let start = log.len().saturating_sub(LOG_SHOWN_BYTES);
        String::from_utf8_lossy(&log[start..]).into_owned()
    }

    pub(crate) fn usage(&self) -> io::Result<Usage> {
        proc::usage(self.server.id())
    }

    pub(crate) fn memory(&self) -> io::Result<Memory> {
        proc::memory(self.server.id())
    }

    pub(crate) fn clock(&self) -> io::Result<ProcessClock> {
        ProcessClock::of(self.server.id())
    }

    pub(crate) fn signal(&self, signal: Signal) -> io::Result<()> {
        let pid = Pid::from_raw(self.server.id() as i32).expect("a child has a process id");
        Ok(kill_process(pid, signal)?)
    }

    /// Stops the server gracefully, and waits until it has exited.
    pub(crate) fn stop(&mut self) -> io::Result<()> {
        self.signal(Signal::TERM)?;
        let status = self.server.wait(STOP_TIME_MAX).map_err(Error::other)?;
        if status.success() {
            return Ok(());
        }
        Err(Error::other(format!("the server's stop failed, {status}: {}", self.log_tail())))
    }

    /// Kills the server, which has no data worth saving.
    pub(crate) fn kill(&mut self) {
        self.server.kill();
    }
}

/// Restricts the calling thread to these cores.
pub(crate) fn run_on(cores: &[usize]) -> io::Result<()> {
    sched_setaffinity(None, &cpu_set(cores))
        .map_err(|error| Error::other(format!("cannot use the cores {cores:?}: {error}")))
}

fn cpu_set(cores: &[usize]) -> CpuSet {
    let mut set = CpuSet::new();
    cores.iter().for_each(|core| set.set(*core));
    set
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;
    use ticketing_test_servers::free_address;

    fn spec(program: &str) -> Spec {
        Spec {
            program: program.into(),
            arguments: vec!["-c".into(), "echo cannot bind; exit 3".into()],
            variables: Vec::new(),
            address: free_address(Ipv4Addr::LOCALHOST).expect("a free port"),
            cores: vec![0],
            home: TempDir::new().expect("a directory"),
        }
    }

    #[test]
    fn the_error_contains_the_log_of_a_server_that_exited() {
        let error = Process::start(spec("/bin/sh")).expect_err("it ended").to_string();
        assert!(error.contains("cannot bind") && error.contains("exit status: 3"), "{error}");
    }

    #[test]
    fn the_error_names_a_missing_program() {
        let error = Process::start(spec("/no/such/server")).expect_err("missing").to_string();
        assert!(error.contains("/no/such/server"), "{error}");
    }
}
