//! Runs the `ticketing` command line as a process.

#[cfg(target_os = "linux")]
pub(crate) mod refusal;
pub(crate) mod servers;
#[cfg(target_os = "linux")]
pub(crate) mod terminal;

use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;
use ticketing_test_servers::{next_line_of, output_of};
use tokio::task::spawn_blocking;

/// Much longer than any test takes, even on a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// Returns the command line with a clean environment for this server.
pub(crate) fn ticketing(address: impl ToString, arguments: &[&str]) -> Command {
    program(env!("CARGO_BIN_EXE_ticketing"), address, arguments)
}

/// Returns a program with the same environment.
pub(crate) fn program(program: &str, address: impl ToString, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(arguments).env_clear().env("PATH", "/usr/bin:/bin");
    command.env("TICKETING_ADDRESSES", address.to_string());
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

pub(crate) async fn output(mut command: Command) -> Output {
    spawn_blocking(move || output_of(command.spawn().expect("it runs"))).await.expect("no panic")
}

pub(crate) async fn end(child: Child) -> Output {
    spawn_blocking(move || output_of(child)).await.expect("no panic")
}

/// Starts a command and waits for its first line of output.
pub(crate) async fn started(mut command: Command) -> Child {
    spawn_blocking(move || {
        let mut child = command.spawn().expect("it runs");
        next_line_of(&mut child).expect("a line");
        child
    })
    .await
    .expect("no panic")
}

/// Waits for a condition. Fails with its name if it does not come.
pub(crate) async fn until(name: &str, mut holds: impl FnMut() -> bool) {
    let wait = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, wait).await.unwrap_or_else(|_| panic!("waited for {name:?}"));
}

pub(crate) fn signal(child: &Child, signal: &str) {
    assert!(kill(signal, &child.id().to_string()), "no process {}", child.id());
}

/// Whether the process with that number, as a program printed it, has ended.
pub(crate) fn is_gone(process: &str) -> bool {
    !kill("0", process.trim())
}

/// By the shell, because slim machines have no program `kill`.
pub(crate) fn kill(signal: &str, process: &str) -> bool {
    let command = format!("kill -{signal} {process}");
    Command::new("sh")
        .args(["-c", &command])
        .stderr(Stdio::null())
        .status()
        .expect("sh starts")
        .success()
}

/// Signals both processes of a `ticketing lock`: the front with this id, and its child, the keeper,
/// which makes the requests.
pub(crate) fn signal_both(front: u32, signal: &str) {
    let keeper = std::fs::read_to_string(format!("/proc/{front}/task/{front}/children"));
    assert!(kill(signal, &format!("{front} {}", keeper.expect("it lives"))));
}

pub(crate) fn code(output: &Output) -> i32 {
    output.status.code().unwrap_or_else(|| panic!("{output:?}"))
}

pub(crate) fn stdout(output: &Output) -> &str {
    str::from_utf8(&output.stdout).expect("text")
}

pub(crate) fn stderr(output: &Output) -> &str {
    str::from_utf8(&output.stderr).expect("text")
}
