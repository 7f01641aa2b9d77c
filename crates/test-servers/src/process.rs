//! A child process that does not outlive the test.

use crate::output::next_line_of;
use crate::wait::wait_until;
use std::net::SocketAddr;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

/// Longest time from SIGSTOP until all threads have stopped.
const STOP_TIME_MAX: Duration = Duration::from_secs(30);

/// A running process. It is killed when this is dropped.
#[derive(Debug)]
pub struct Process {
    child: Child,
    /// The line that was last read from its standard output.
    pub line: String,
}

impl Process {
    /// Starts a process without waiting for it.
    pub fn spawn(command: &mut Command) -> Result<Self, String> {
        let child = command.spawn();
        let child = child.map_err(|error| format!("{:?}: {error}", command.get_program()))?;
        Ok(Self { child, line: String::new() })
    }

    /// Starts a process and waits for its first line on standard output. A server listens then.
    pub fn start(command: &mut Command) -> Result<Self, String> {
        let mut process = Self::spawn(command.stdout(Stdio::piped()))?;
        process.read_line()?;
        Ok(process)
    }

    /// Waits for the next line on standard output, which must be a pipe.
    pub fn read_line(&mut self) -> Result<(), String> {
        self.line = next_line_of(&mut self.child)?;
        if self.line.is_empty() { Err("the process ended without output".into()) } else { Ok(()) }
    }

    /// Returns the addresses in the start line of a server.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        addresses(&self.line)
    }

    /// Returns the process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the resident memory of the process. Works only on Linux.
    pub fn resident_bytes(&self) -> Result<u64, String> {
        self.size_bytes("VmRSS:")
    }

    /// Returns the most that it has ever been.
    pub fn peak_resident_bytes(&self) -> Result<u64, String> {
        self.size_bytes("VmHWM:")
    }

    fn size_bytes(&self, name: &str) -> Result<u64, String> {
        let path = format!("/proc/{}/status", self.id());
        let status = std::fs::read_to_string(&path).map_err(|error| format!("{path}: {error}"))?;
        let size = status.lines().find_map(|line| line.strip_prefix(name)?.strip_suffix("kB"));
        let size = size.and_then(|size| size.trim().parse::<u64>().ok());
        size.map(|kibibytes| kibibytes * 1_024).ok_or_else(|| format!("{path}: no {name}"))
    }

    /// Sends the signal with this name. After `STOP` it waits until all threads have stopped: one
    /// thread takes the signal, and the others go on working until that one gets a processor.
    pub fn signal(&self, name: &str) -> Result<(), String> {
        // The shell's own: slim machines have no program `kill`.
        let command = format!("kill -{name} {}", self.id());
        match Command::new("sh").args(["-c", &command]).status() {
            Ok(status) if status.success() => {}
            other => return Err(format!("{command}: {other:?}")),
        }
        if name == "STOP" && !wait_until(STOP_TIME_MAX, || !self.is_running()) {
            return Err(format!("{command}: the process still runs after {STOP_TIME_MAX:?}"));
        }
        Ok(())
    }

    /// Whether a thread has neither stopped nor ended. Only Linux tells.
    fn is_running(&self) -> bool {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.id()));
        threads.into_iter().flatten().flatten().any(|thread| {
            let stat = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
            stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with(['R', 'S', 'D']))
        })
    }

    /// Returns the exit status, or `None` while the process runs.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Closes standard input and waits until the process exits by itself.
    pub fn wait(&mut self, time_max: Duration) -> Result<ExitStatus, String> {
        drop(self.child.stdin.take());
        wait_until(time_max, || self.exit_status().is_some());
        self.exit_status().ok_or_else(|| format!("the process still runs after {time_max:?}"))
    }

    /// Kills the process and waits until it has exited.
    pub fn kill(&mut self) {
        // Both calls fail if the process has exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Stops the process with SIGTERM and waits until it has exited.
    pub fn stop(mut self, time_max: Duration) -> Result<ExitStatus, String> {
        self.signal("TERM")?;
        self.wait(time_max)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

fn addresses(line: &str) -> Vec<SocketAddr> {
    let list = line.strip_prefix("ticketing-server listening on ");
    let list = list.and_then(|rest| rest.split(' ').next()).unwrap_or_default();
    list.split(',').filter_map(|address| address.trim_end().parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Result<Process, String> {
        Process::start(Command::new("sh").args(["-c", script]).stdin(Stdio::piped()))
    }

    #[test]
    fn the_addresses_are_parsed_from_the_start_line() {
        let line = "ticketing-server listening on 127.0.0.1:5225,[::1]:5225 mode=single auth=off\n";
        let expected = ["127.0.0.1:5225", "[::1]:5225"].map(|text| text.parse().expect("valid"));
        assert_eq!(addresses(line), expected);
        assert_eq!(addresses("started"), []);
    }

    #[test]
    fn a_process_is_stopped_and_its_status_returned() {
        let process = shell("trap 'exit 3' TERM; echo started; while :; do read line; done");
        let process = process.expect("it prints a line");
        assert_eq!(process.line, "started\n");
        let status = process.stop(Duration::from_secs(30)).expect("it exits");
        assert_eq!(status.code(), Some(3));
        assert!(shell("exit 1").expect_err("no output").contains("without output"));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_suspended_process_runs_no_more_when_the_call_returns() {
        let process = shell("echo started; exec sleep 60").expect("it prints a line");
        assert!(process.is_running());
        process.signal("STOP").expect("it exists");
        assert!(!process.is_running());
        process.signal("CONT").expect("it exists");
        assert!(process.is_running());
    }

    #[test]
    fn a_process_that_does_not_exit_is_an_error() {
        let mut process = shell("echo started; exec sleep 60").expect("it prints a line");
        assert_eq!(process.exit_status(), None);
        assert!(process.wait(Duration::from_millis(20)).is_err());
    }
}
