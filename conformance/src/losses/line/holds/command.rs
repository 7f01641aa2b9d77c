//! `ticketing lock --hold-max`, with a job that prints its token and runs until its input ends.

use super::{COMMAND_LINE, HOLD_MAX_SECONDS, LEASE_SECONDS, Server};
use crate::failure::{Check, fail, hex};
use crate::limits::STEP_LIMIT;
use crate::process::cluster::ClusterProcess;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

/// The path of a command line that has already been built.
const PROGRAM_VARIABLE: &str = "CONFORMANCE_COMMAND_LINE";
const JOB: &str = "echo $TICKETING_FENCING_TOKEN; exec cat";

/// It is killed when this is dropped.
pub(super) struct LockCommand(Child);

pub(super) async fn program() -> Check<PathBuf> {
    let words = ["--package", "ticketing-cli", "--bin", "ticketing"];
    let built = crate::process::program::program(PROGRAM_VARIABLE, &words).await;
    built.or_else(|error| fail("the program `ticketing`", error))
}

impl LockCommand {
    pub(super) fn start(program: &Path, settings: &[(&str, String)], lease: u32) -> Check<Self> {
        let mut command = Command::new(program);
        command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.envs(settings.iter().cloned()).args(["lock", COMMAND_LINE]);
        command.args([format!("--lease={lease}s"), format!("--hold-max={HOLD_MAX_SECONDS}s")]);
        command.args(["--", "sh", "-c", JOB]).process_group(0).kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Ok(Self(command.spawn()?))
    }

    pub(super) fn on_server(program: &Path, server: &Server, lease: u32) -> Check<Self> {
        Self::start(program, &[("TICKETING_ADDRESSES", server.address.to_string())], lease)
    }

    pub(super) fn on_cluster(program: &Path, cluster: &ClusterProcess) -> Check<Self> {
        let settings = [
            ("TICKETING_ADDRESSES", cluster.addresses()),
            ("TICKETING_FINGERPRINT", hex(&cluster.fingerprint())),
            ("TICKETING_TOKEN", String::from_utf8_lossy(cluster.token()).into_owned()),
        ];
        Self::start(program, &settings, LEASE_SECONDS)
    }

    /// Waits until the job runs, and returns its fencing token.
    pub(super) async fn token(&mut self) -> Check<u64> {
        let mut line = String::new();
        if let Some(stdout) = &mut self.0.stdout {
            let mut stdout = BufReader::new(stdout);
            // A line that is missing is reported below.
            let _ = tokio::time::timeout(STEP_LIMIT, stdout.read_line(&mut line)).await;
        }
        let status = self.0.try_wait()?;
        let seen = || format!("{line:?}, exit status {status:?}");
        line.trim().parse().or_else(|_| fail("a job of `ticketing lock` with a token", seen()))
    }

    /// Kills the process that was started. Its own helper may still give the lock back.
    pub(super) async fn kill(&mut self) -> Check {
        Ok(self.0.kill().await?)
    }

    /// Lets the job end, and waits for the command.
    pub(super) async fn end(self, limit: Duration) -> Check<Output> {
        match tokio::time::timeout(limit, self.0.wait_with_output()).await {
            Ok(output) => Ok(output?),
            Err(_) => fail("the end of `ticketing lock`", format!("none within {limit:?}")),
        }
    }
}
