//! A real server process on a free loopback port.

use crate::limits::STEP_LIMIT;
use crate::process::program::program;
use crate::process::shell::send_signal;
use std::ffi::OsStr;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;
use ticketing_test_servers::Process;
use tokio::sync::OnceCell;

/// The server stops within 5 s.
const STOP_LIMIT: Duration = Duration::from_secs(10);
/// The path of a server that has already been built.
const SERVER_VARIABLE: &str = "CONFORMANCE_SERVER";
const ANY_PORT: &str = "127.0.0.1:0";

/// A running server. It is killed when dropped. Without `--state-dir`, it starts with no locks.
pub struct ServerProcess {
    /// The address that the server listens on.
    pub address: SocketAddr,
    process: Process,
    /// The server's `TMPDIR`, which holds its default admin socket.
    home: TempDir,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Profile {
    /// Builds quickly and has debug assertions.
    Debug,
    /// Like published binaries, for measurements.
    Release,
}

/// Builds the server, once per process, and returns its path.
pub(crate) async fn server_binary(profile: Profile) -> Result<PathBuf, String> {
    static BINARIES: [OnceCell<Result<PathBuf, String>>; 2] = [const { OnceCell::const_new() }; 2];
    BINARIES[profile as usize].get_or_init(|| build(profile)).await.clone()
}

async fn build(profile: Profile) -> Result<PathBuf, String> {
    const WORDS: [&str; 4] = ["--package", "ticketing-server", "--bin", "ticketing-server"];
    match profile {
        Profile::Debug => program(SERVER_VARIABLE, &WORDS).await,
        Profile::Release => program(SERVER_VARIABLE, &[&WORDS[..], &["--release"]].concat()).await,
    }
}

/// Keeps this process's own settings for servers from reaching `command`.
fn remove_settings(command: &mut Command) {
    for (name, _) in std::env::vars_os() {
        if is_server_setting(&name) {
            command.env_remove(name);
        }
    }
}

impl ServerProcess {
    /// Starts a server on a free port.
    pub async fn start(arguments: &[&str]) -> Result<Self, String> {
        Self::run(Command::new(server_binary(Profile::Debug).await?), ANY_PORT, arguments).await
    }

    /// Starts a server for measurements on a free port.
    pub(crate) async fn start_for_measuring(arguments: &[&str]) -> Result<Self, String> {
        Self::run(Command::new(server_binary(Profile::Release).await?), ANY_PORT, arguments).await
    }

    /// Starts a server at an address.
    pub async fn start_at(address: SocketAddr, arguments: &[&str]) -> Result<Self, String> {
        let program = server_binary(Profile::Debug).await?;
        Self::start_program(&program, address, arguments).await
    }

    /// Starts another server program at an address.
    pub(crate) async fn start_program(
        program: &Path,
        address: SocketAddr,
        arguments: &[&str],
    ) -> Result<Self, String> {
        Self::run(Command::new(program), &address.to_string(), arguments).await
    }

    /// Like [`Self::start_at`], in a session of its own. Linux shares the processors between
    /// sessions, so busy clients then leave time for its threads of low priority, as if they ran on
    /// other machines.
    pub(crate) async fn start_apart(
        address: SocketAddr,
        arguments: &[&str],
    ) -> Result<Self, String> {
        let mut command = Command::new("setsid");
        command.arg(server_binary(Profile::Debug).await?);
        Self::run(command, &address.to_string(), arguments).await
    }

    async fn run(mut command: Command, address: &str, arguments: &[&str]) -> Result<Self, String> {
        command.args(["--listen", address, "--log", "warn"]).args(arguments);
        remove_settings(&mut command);
        let home = TempDir::new().map_err(|error| format!("a temporary directory: {error}"))?;
        command.env("TMPDIR", home.path()).env("TICKETING_ON_MISSING_STATE", "grant");

        let start = blocking(move || Process::start(command.stdin(Stdio::null())));
        let process = tokio::time::timeout(STEP_LIMIT, start)
            .await
            .map_err(|_| format!("the server printed no start line within {STEP_LIMIT:?}"))??;
        let address = process.addresses().first().copied();
        let address = address.ok_or_else(|| format!("no address in `{}`", process.line))?;
        Ok(Self { address, process, home })
    }

    /// Stops the server with SIGTERM and checks that it exits with status 0 in time.
    pub async fn stop(self) -> Result<(), String> {
        let status = blocking(move || self.process.stop(STOP_LIMIT)).await?;
        if status.success() { Ok(()) } else { Err(format!("the server ended with {status}")) }
    }

    /// Sends the signal with this name.
    pub(crate) async fn signal(&self, name: &str) -> Result<(), String> {
        let is_sent = send_signal(name, &self.process.id().to_string()).await;
        if is_sent { Ok(()) } else { Err(format!("the server ended before SIG{name}")) }
    }

    /// Frees a key as an operator does, with `ticketing-server release`.
    pub async fn force_release(&self, key: &str, token: u64) -> Result<(), String> {
        let mut command = Command::new(server_binary(Profile::Debug).await?);
        command.args(["release", key, "--token", &token.to_string()]);
        command.args(["--listen", &self.address.to_string()]).env("TMPDIR", self.home.path());
        remove_settings(&mut command);

        let output = blocking(move || command.output().map_err(|error| error.to_string())).await?;
        if output.status.success() { Ok(()) } else { Err(format!("{output:?}")) }
    }

    /// Kills the server.
    pub async fn kill(self) -> Result<(), String> {
        let mut process = self.process;
        blocking(move || {
            process.kill();
            Ok(())
        })
        .await
    }
}

/// Runs a function on a thread where it may block.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    tokio::task::spawn_blocking(work).await.map_err(|error| error.to_string())?
}

fn is_server_setting(name: &OsStr) -> bool {
    name.to_str().is_some_and(|name| name.starts_with("TICKETING_"))
}

/// In memory if possible, so that the disk accesses of other programs do not count. On a busy disk,
/// one write can take seconds.
pub(crate) fn fast_directory() -> std::io::Result<TempDir> {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir())
}
