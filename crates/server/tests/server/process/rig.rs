//! Runs the binary and kills it at the end of a test.

use crate::support::{PATIENCE, eventually};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::LazyLock;
use ticketing_test_servers::{Process, free_address, output_of};

pub(crate) const NOTHING: &[(&str, &str)] = &[];
pub(crate) const PROGRAM: &Program = &Program;
pub(crate) static NAMED_PROGRAM: LazyLock<Option<OsString>> =
    LazyLock::new(|| std::env::var_os("TICKETING_TEST_SERVER"));

/// The path of the server under test: the one that cargo has built, unless the variable names
/// another, such as a published one.
pub(crate) struct Program;

impl AsRef<OsStr> for Program {
    fn as_ref(&self) -> &OsStr {
        NAMED_PROGRAM.as_deref().unwrap_or(env!("CARGO_BIN_EXE_ticketing-server").as_ref())
    }
}

pub(crate) struct Server {
    process: Process,
    pub(crate) addresses: Vec<SocketAddr>,
}

/// The result of a command.
pub(crate) struct Ended {
    pub(crate) status: ExitStatus,
    pub(crate) output: String,
    pub(crate) errors: String,
}

pub(crate) fn command(arguments: &[&str], environment: &[(&str, impl AsRef<OsStr>)]) -> Command {
    let mut command = Command::new(PROGRAM);
    command.args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // The server would refuse the tests' own variables as unknown settings.
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("TICKETING_")) {
        command.env_remove(name);
    }
    command.envs(environment.iter().map(|(name, value)| (name, value)));
    command
}

/// Lets a server start in a state directory that `init` hasn't prepared, unless the test has chosen
/// what it does there.
pub(crate) fn accept_new_directory(command: &mut Command) {
    let has = |flag: &str, variable: &str| {
        command.get_args().any(|word| word.to_string_lossy().starts_with(flag))
            || command.get_envs().any(|(name, value)| name == variable && value.is_some())
    };
    let setting = "TICKETING_ON_MISSING_STATE";
    if has("--state-dir", "TICKETING_STATE_DIR") && !has("--on-missing-state", setting) {
        command.env(setting, "grant");
    }
}

/// Starts the program in a session of its own. A terminal on its standard input then controls it.
pub(crate) fn in_own_session(command: &mut Command, has_terminal: bool) {
    let begin = move || {
        // SAFETY: plain numbers, and both calls may be made between fork and exec.
        let result = unsafe {
            match libc::setsid() {
                session if session == -1 || !has_terminal => session,
                _ => libc::ioctl(libc::STDIN_FILENO, libc::TIOCSCTTY, 0),
            }
        };
        if result == -1 { Err(io::Error::last_os_error()) } else { Ok(()) }
    };
    // SAFETY: the closure makes system calls that neither allocate nor lock.
    unsafe { command.pre_exec(begin) };
}

/// Both ends of a new terminal: the one of a window, and the one of its programs.
fn terminal() -> (File, File) {
    let open = |path: &str| {
        let mut options = File::options();
        options.read(true).write(true).custom_flags(libc::O_NOCTTY).open(path).expect(path)
    };
    let window = open("/dev/ptmx");
    let mut number = 0;
    // SAFETY: the descriptor is open, and the number is live while it is filled.
    let results = unsafe {
        let descriptor = window.as_raw_fd();
        [libc::unlockpt(descriptor), libc::ioctl(descriptor, libc::TIOCGPTN, &raw mut number)]
    };
    assert_eq!(results, [0, 0]);
    (window, open(&format!("/dev/pts/{number}")))
}

/// Lets the started program ignore SIGHUP, as `nohup` does.
fn ignore_hangup(command: &mut Command) {
    let set = || {
        // SAFETY: sets no handler, and may be called between fork and exec.
        unsafe { libc::signal(libc::SIGHUP, libc::SIG_IGN) };
        Ok(())
    };
    // SAFETY: the closure makes one system call, which neither allocates nor locks.
    unsafe { command.pre_exec(set) };
}

pub(crate) fn run(arguments: &[&str], environment: &[(&str, String)]) -> Ended {
    end(command(arguments, environment))
}

/// Runs a command with these outputs.
pub(crate) fn run_into(arguments: &[&str], stdout: Stdio, stderr: Stdio) -> Ended {
    let mut command = command(arguments, NOTHING);
    command.stdout(stdout).stderr(stderr);
    end(command)
}

/// Runs a command until it exits, and returns those of its outputs that are piped.
pub(crate) fn end(mut command: Command) -> Ended {
    let ended = output_of(command.spawn().expect("the binary starts"));
    let text = |bytes| String::from_utf8(bytes).expect("text");
    Ended { status: ended.status, output: text(ended.stdout), errors: text(ended.stderr) }
}

/// Returns the reading and writing ends of a channel for a program's output. Unlike with a pipe, a
/// read fails if the program stays silent for too long.
pub(crate) fn output_channel() -> (UnixStream, OwnedFd) {
    let (reader, writer) = UnixStream::pair().expect("a pair of sockets");
    reader.set_read_timeout(Some(2 * PATIENCE)).expect("a socket option");
    (reader, writer.into())
}

impl Server {
    /// Starts a server on a free port, unless the arguments say otherwise.
    pub(crate) fn start(arguments: &[&str]) -> Self {
        Self::start_with(arguments, &[("TICKETING_LISTEN", "127.0.0.1:0")])
    }

    pub(crate) fn start_with(arguments: &[&str], environment: &[(&str, &str)]) -> Self {
        Self::spawn(command(arguments, environment), Stdio::null())
    }

    /// Starts a server on a free port and writes its log to a file.
    pub(crate) fn start_logging(arguments: &[&str], log: File) -> Self {
        Self::spawn(command(arguments, &[("TICKETING_LISTEN", "127.0.0.1:0")]), log.into())
    }

    /// Starts a server on a free port without a terminal, as services are.
    pub(crate) fn start_service(arguments: &[&str], log: impl Into<Stdio>) -> Self {
        let mut command = command(arguments, &[("TICKETING_LISTEN", "127.0.0.1:0")]);
        in_own_session(&mut command, false);
        Self::spawn(command, log.into())
    }

    /// Starts a server in a terminal. Dropping the returned end closes the terminal.
    pub(crate) fn start_in_terminal(has_nohup: bool, log: impl Into<Stdio>) -> (Self, File) {
        let (window, programs) = terminal();
        let mut command = command(&["--listen", "127.0.0.1:0"], NOTHING);
        in_own_session(command.stdin(programs), true);
        if has_nohup {
            ignore_hangup(&mut command);
        }
        (Self::spawn(command, log.into()), window)
    }

    /// Starts a server with exactly the settings of `command`.
    pub(crate) fn start_exactly(mut command: Command, log: Stdio) -> Self {
        let process = Process::start(command.stderr(log)).expect("the server starts");
        let addresses = process.addresses();
        assert!(!addresses.is_empty(), "a start line: {:?}", process.line);
        Self { process, addresses }
    }

    fn spawn(mut command: Command, log: Stdio) -> Self {
        accept_new_directory(&mut command);
        Self::start_exactly(command, log)
    }

    /// Starts a service with these outputs. Its address is chosen in advance, since the start line
    /// is not read.
    pub(crate) fn start_into(arguments: &[&str], stdout: Stdio, stderr: Stdio) -> Self {
        let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
        let mut command = command(arguments, &[("TICKETING_LISTEN", address.to_string())]);
        in_own_session(&mut command, false);
        let process = Process::spawn(command.stdout(stdout).stderr(stderr));
        eventually("it listens", || TcpStream::connect(address).is_ok());
        Self { process: process.expect("the binary starts"), addresses: vec![address] }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.addresses[0]
    }

    /// The resident memory of the process.
    pub(crate) fn resident_bytes(&self) -> u64 {
        self.process.resident_bytes().expect("it runs")
    }

    /// The most that it has ever been.
    pub(crate) fn peak_resident_bytes(&self) -> u64 {
        self.process.peak_resident_bytes().expect("it runs")
    }

    /// The bytes that Linux counts as written to disk by the process, which `iotop` shows.
    pub(crate) fn written_bytes(&self) -> u64 {
        let text = std::fs::read_to_string(format!("/proc/{}/io", self.process.id()));
        let text = text.expect("a kernel with CONFIG_TASK_IO_ACCOUNTING");
        let count = text.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok());
        count.expect("a count of bytes")
    }

    /// The number of threads with this name.
    pub(crate) fn thread_count(&self, name: &str) -> usize {
        let tasks = std::fs::read_dir(format!("/proc/{}/task", self.process.id()));
        let names = tasks.expect("the process runs").flatten().map(|task| {
            // The thread may end in the meantime.
            std::fs::read_to_string(task.path().join("comm")).unwrap_or_default()
        });
        names.filter(|other| other.trim_end() == name).count()
    }

    /// The line that the server printed when it started.
    pub(crate) fn line(&self) -> &str {
        &self.process.line
    }

    pub(crate) fn signal(&self, signal: &str) {
        self.process.signal(signal).expect("it runs");
    }

    /// Runs a function while the process is stopped by SIGSTOP.
    pub(crate) fn while_stopped<T>(&self, run: impl FnOnce() -> T) -> T {
        self.signal("STOP");
        let result = run();
        self.signal("CONT");
        result
    }

    /// Lowers the process's limit on open files.
    pub(crate) fn limit_files(&self, count: u32) {
        self.limit(&format!("--nofile={count}"));
    }

    /// Sets a limit of the process with an option of `prlimit`.
    pub(crate) fn limit(&self, option: &str) {
        let pid = self.process.id().to_string();
        let status = Command::new("prlimit").args(["--pid", &pid, option]).status();
        assert!(status.expect("prlimit exists").success());
    }

    /// Waits until the process exits.
    pub(crate) fn wait(mut self) -> ExitStatus {
        self.process.wait(PATIENCE).expect("it exits")
    }

    /// Kills the process.
    pub(crate) fn kill(self) {
        self.signal("KILL");
        assert!(!self.wait().success());
    }

    /// Stops the server with SIGTERM.
    pub(crate) fn stop(self) {
        self.signal("TERM");
        assert_eq!(self.wait().code(), Some(0));
    }
}

/// Starts a server with settings that it must refuse.
pub(crate) fn fail(environment: &[(&str, &str)]) -> Ended {
    end(command(&[], environment))
}
