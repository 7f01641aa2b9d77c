//! A real server for the tests of your own code. It needs the program `ticketing-server`.
//!
//! ```no_run
//! use ticketing_client::AcquireOptions;
//! use ticketing_client::testing::TestServer;
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let server = TestServer::builder().nodes(3).tls().start()?;
//! let ticket = server.broker()?.acquire("order-1234", AcquireOptions::new()).await?;
//! # Ok(())
//! # }
//! ```

use crate::shared::Shared;
use crate::{Broker, Error};
use std::fmt;
use std::io::{self, BufRead, BufReader, Read};
#[cfg(unix)]
use std::os::{fd::OwnedFd, unix::net::UnixStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::thread;
use std::time::Duration;
use ticketing_auth::visible_path;

/// How long to wait for the server to print its URL.
const START_LIMIT: Duration = Duration::from_secs(30);
/// How long to wait for the server to exit before killing it.
const STOP_LIMIT: Duration = Duration::from_secs(5);
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long to wait for the rest of the server's standard error after it has exited.
const LOG_LIMIT: Duration = Duration::from_secs(1);
/// Maximum number of bytes kept of the server's first output line, and of its standard error.
const OUTPUT_SIZE_BYTES_MAX: u64 = 64 * 1024;

/// A running `ticketing-server dev` on free loopback ports. Dropping it closes its brokers and
/// stops it. It also ends with the process of the test.
pub struct TestServer {
    url: String,
    brokers: Mutex<Vec<Weak<Shared>>>,
    process: Process,
}

/// Settings of a [`TestServer`].
#[derive(Clone, Debug)]
#[must_use = "settings do nothing until the server is started"]
pub struct TestServerBuilder {
    program: PathBuf,
    node_count: u8,
    has_tls: bool,
    has_long_holds: bool,
}

/// A process that is stopped when it is dropped.
struct Process {
    child: Child,
    /// The child's standard input. Unlike a pipe, a socket can be shut down while a forked process
    /// still has a copy of it.
    #[cfg(unix)]
    input: UnixStream,
}

impl TestServer {
    /// Starts a single server, and blocks until it grants locks.
    ///
    /// # Errors
    /// As [`TestServerBuilder::start`].
    pub fn start() -> io::Result<Self> {
        Self::builder().start()
    }

    /// Returns the settings of a single server without TLS.
    pub fn builder() -> TestServerBuilder {
        let program = "ticketing-server".into();
        TestServerBuilder { program, node_count: 1, has_tls: false, has_long_holds: false }
    }

    /// The URL for [`Broker::from_url`], or for `TICKETING_URL` of a program under test.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns a new broker for this server.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if no Tokio runtime is running.
    pub fn broker(&self) -> Result<Broker, Error> {
        let broker = Broker::from_url(&self.url)?;
        let mut brokers = self.brokers.lock().unwrap_or_else(PoisonError::into_inner);
        brokers.push(Arc::downgrade(broker.shared()));
        Ok(broker)
    }
}

impl TestServerBuilder {
    /// Sets the server program. The default is `ticketing-server` on the `PATH`.
    pub fn program(mut self, path: impl Into<PathBuf>) -> Self {
        self.program = path.into();
        self
    }

    /// Sets the number of nodes: 3 or 5 for a cluster. The default is 1, a single server.
    pub fn nodes(mut self, count: u8) -> Self {
        self.node_count = count;
        self
    }

    /// Turns on TLS with a freshly generated CA. The server's URL includes the path of the CA file.
    pub fn tls(mut self) -> Self {
        self.has_tls = true;
        self
    }

    /// Allows acquires with [`hold_max`](crate::AcquireOptions::hold_max).
    pub fn long_holds(mut self) -> Self {
        self.has_long_holds = true;
        self
    }

    /// Starts the server, and blocks until it grants locks.
    ///
    /// # Errors
    /// Fails if the program cannot be run. Also fails if it exits or isn't ready within 30 s, in
    /// which case the message includes its standard error.
    pub fn start(&self) -> io::Result<TestServer> {
        let name = visible_path(&self.program);
        let mut process = Process::start(self.command()).map_err(|error| {
            let remedy = "install it with `cargo install --locked --path crates/server` in a \
                          clone of Ticketing, or pass its path to `program`";
            io::Error::new(error.kind(), format!("cannot run {name}: {error}; {remedy}"))
        })?;

        let line = read_beginning(process.child.stdout.take().expect("piped"), b'\n')?;
        // The log contains no NUL byte, so this delimiter reads it to the end.
        let log = read_beginning(process.child.stderr.take().expect("piped"), 0)?;
        let problem = match line.recv_timeout(START_LIMIT) {
            Ok(line) => match line.trim_end().strip_prefix("TICKETING_URL=") {
                Some(url) => {
                    return Ok(TestServer { url: url.into(), brokers: Mutex::default(), process });
                }
                None if line.is_empty() => "exited before it was ready".into(),
                None => "did not print TICKETING_URL as its first line".into(),
            },
            Err(RecvTimeoutError::Timeout) => format!("was not ready within {START_LIMIT:?}"),
            Err(RecvTimeoutError::Disconnected) => "produced output that could not be read".into(),
        };

        drop(process);
        let log = log.recv_timeout(LOG_LIMIT).unwrap_or_default();
        Err(io::Error::other(format!("{name} dev {problem}; its standard error:\n{log}")))
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(["dev", "--stop-with-input"]);
        if self.node_count != 1 {
            command.arg("--nodes").arg(self.node_count.to_string());
        }
        command.args(self.has_tls.then_some("--tls"));
        command.args(self.has_long_holds.then_some("--long-holds"));
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }
}

/// Reads `output` on a new thread, and sends the text up to the delimiter `end` to the returned
/// channel. The rest is read and discarded, so that the server never blocks on a full pipe.
fn read_beginning(output: impl Read + Send + 'static, end: u8) -> io::Result<Receiver<String>> {
    let (sender, receiver) = channel();
    thread::Builder::new().name("ticketing-test-server".into()).spawn(move || {
        let mut output = BufReader::new(output);
        let mut bytes = Vec::new();
        if output.by_ref().take(OUTPUT_SIZE_BYTES_MAX).read_until(end, &mut bytes).is_ok() {
            // The receiver of the log is gone if the server has started successfully.
            let _ = sender.send(String::from_utf8_lossy(&bytes).into_owned());
            let _ = io::copy(&mut output, &mut io::sink());
        }
    })?;
    Ok(receiver)
}

impl Drop for TestServer {
    fn drop(&mut self) {
        let brokers = self.brokers.get_mut().unwrap_or_else(PoisonError::into_inner);
        // The brokers' locks end with the server, so there is nothing to release.
        brokers.iter().filter_map(Weak::upgrade).for_each(|broker| broker.close_at_once());
    }
}

impl Process {
    #[cfg(unix)]
    fn start(mut command: Command) -> io::Result<Self> {
        let (input, other_end) = UnixStream::pair()?;
        Ok(Self { child: command.stdin(OwnedFd::from(other_end)).spawn()?, input })
    }

    #[cfg(not(unix))]
    fn start(mut command: Command) -> io::Result<Self> {
        Ok(Self { child: command.stdin(Stdio::piped()).spawn()? })
    }

    #[cfg(unix)]
    fn end_input(&mut self) {
        // `try_wait` fails in a forked process, which therefore leaves its parent's server running.
        if matches!(self.child.try_wait(), Ok(None)) {
            // The shutdown only fails if the server has exited in the meantime.
            let _ = self.input.shutdown(std::net::Shutdown::Write);
        }
    }

    #[cfg(not(unix))]
    fn end_input(&mut self) {
        drop(self.child.stdin.take());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.end_input();
        for _ in 0..STOP_LIMIT.as_millis() / STOP_POLL_INTERVAL.as_millis() {
            if !matches!(self.child.try_wait(), Ok(None)) {
                return;
            }
            thread::sleep(STOP_POLL_INTERVAL);
        }
        // These calls only fail if the server has exited in the meantime.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl fmt::Debug for TestServer {
    /// Leaves out the URL, which may contain a token.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestServer")
            .field("process", &self.process.child.id())
            .finish_non_exhaustive()
    }
}
