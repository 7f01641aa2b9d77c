//! A single server with TLS, its clients, and connections without a token.

use super::programs;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use ticketing_test_servers::{Process, Status, free_address, wait_until};

pub(crate) const TOKEN: &str = "the-token-for-this-test";
const TOKEN_HEX: &str = "7468652d746f6b656e2d666f722d746869732d74657374";

/// A server with a certificate of its own.
pub(crate) struct Server {
    program: PathBuf,
    home: PathBuf,
    pub(crate) address: SocketAddr,
    process: Option<Process>,
}

impl Server {
    /// Creates an RSA certificate, whose signatures take the most time, and starts a server.
    pub(crate) fn start(program: &Path, name: &str, key_bits: u32) -> Result<Self, String> {
        let home = std::env::temp_dir().join(format!("ticketing-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&home).map_err(|error| format!("{}: {error}", home.display()))?;
        let address = free_address(std::net::Ipv4Addr::LOCALHOST).map_err(|e| e.to_string())?;
        let mut server = Self { program: program.to_owned(), home, address, process: None };
        let made = Command::new("openssl")
            .args(["req", "-x509", "-nodes", "-days", "2", "-subj", "/CN=localhost"])
            .args(["-newkey", &format!("rsa:{key_bits}")])
            .args(["-addext", "subjectAltName=IP:127.0.0.1"])
            .args(["-addext", "basicConstraints=critical,CA:FALSE"])
            .args(["-keyout", "key.pem", "-out", "cert.pem"])
            .current_dir(&server.home)
            .output()
            .map_err(|error| format!("openssl: {error}; install it"))?;
        if !made.status.success() {
            return Err(format!("openssl: {}", String::from_utf8_lossy(&made.stderr)));
        }
        server.restart()?;
        Ok(server)
    }

    /// Stops the process, if there is one, and starts another one at the same address.
    pub(crate) fn restart(&mut self) -> Result<(), String> {
        self.restart_as(Command::new(&self.program))
    }

    /// The same with a limit on open files.
    pub(crate) fn restart_with_files(&mut self, count_max: usize) -> Result<(), String> {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("ulimit -n {count_max} && exec \"$0\"")]).arg(&self.program);
        self.restart_as(command)
    }

    pub(crate) fn certificate(&self) -> PathBuf {
        self.home.join("cert.pem")
    }

    fn restart_as(&mut self, mut command: Command) -> Result<(), String> {
        if let Some(process) = self.process.take() {
            process.stop(Duration::from_secs(10))?;
        }
        let process = Process::start(
            command
                .env_clear()
                .env("TICKETING_LISTEN", self.address.to_string())
                .env("TICKETING_ON_MISSING_STATE", "grant")
                .env("TICKETING_TOKEN", TOKEN)
                .env("TICKETING_TLS_CERT", self.certificate())
                .env("TICKETING_TLS_KEY", self.home.join("key.pem"))
                .env("TICKETING_ADMIN_SOCKET", self.home.join("admin"))
                .stderr(Stdio::null()),
        );
        self.process = Some(process?);
        Ok(())
    }

    /// Waits until this number of clients is connected.
    pub(crate) fn wait_for_sessions(&self, count: usize, time_max: Duration) -> Result<(), String> {
        let mut last = String::new();
        let is_reached = wait_until(time_max, || {
            let status = Status::read(&self.home.join("admin")).ok();
            last = status.as_ref().and_then(|status| status.value("sessions")).unwrap_or("").into();
            last == count.to_string()
        });
        if is_reached {
            return Ok(());
        }
        Err(format!("{last} of {count} connections are back after {time_max:?}"))
    }

    /// Starts an authenticated client that acquires a lock every few milliseconds.
    pub(crate) fn ping(&self) -> Result<Ping, String> {
        let mut child = Command::new(self.program.with_file_name("ticketing"))
            .args(["ping", "--count", "1000000", "--interval", "3ms"])
            .env("TICKETING_ADDRESSES", self.address.to_string())
            .env("TICKETING_TOKEN", TOKEN)
            .env("TICKETING_TLS_CA", self.certificate())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| format!("ticketing ping: {error}"))?;
        let output = BufReader::new(child.stdout.take().expect("piped"));
        let (sender, times) = channel();
        // It ends with the process.
        std::thread::spawn(move || {
            output.lines().map_while(Result::ok).all(|line| sender.send(line).is_ok())
        });
        let ping = Ping { times, _process: Killed(child) };
        ping.next()?;
        Ok(ping)
    }

    /// Starts a program with this many clients, each with two connections.
    pub(crate) fn clients(&self, count: usize, is_release: bool) -> Result<Killed, String> {
        let mut child = Command::new(programs::client_driver(is_release)?)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .map_err(|error| format!("conformance-driver: {error}"))?;
        let ca = self.certificate();
        let options = format!("addrs={} mode=single token={TOKEN_HEX}", self.address);
        let mut commands = child.stdin.take().expect("piped");
        for number in 0..count {
            writeln!(commands, "open client-{number} {options} tls=ca:{}", ca.display())
                .map_err(|error| format!("conformance-driver: {error}"))?;
        }
        child.stdin = Some(commands);
        Ok(Killed(child))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.home);
    }
}

/// A process that is killed when this is dropped.
pub(crate) struct Killed(Child);

impl Drop for Killed {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A running `ticketing ping`.
pub(crate) struct Ping {
    times: Receiver<String>,
    _process: Killed,
}

impl Ping {
    /// Returns how long the acquire takes that is under way, or the next one.
    pub(crate) fn next(&self) -> Result<Duration, String> {
        while self.times.try_recv().is_ok() {}
        let line = self.times.recv().map_err(|_| "`ticketing ping` has ended")?;
        let time = line.strip_prefix("acquire ").and_then(|rest| rest.split(' ').next());
        let milliseconds = time.and_then(|time| time.parse::<f64>().ok());
        let milliseconds = milliseconds.ok_or(format!("`ticketing ping` says {line:?}"))?;
        Ok(Duration::from_secs_f64(milliseconds / 1_000.0))
    }
}

/// Opens connections that all send the same bytes, and keeps them open.
pub(crate) fn flood(
    address: SocketAddr,
    count: usize,
    bytes: &[u8],
) -> Result<Vec<TcpStream>, String> {
    let open = |_| {
        let mut stream = TcpStream::connect(address)?;
        // The server may close it at once.
        let _ = stream.write_all(bytes);
        Ok(stream)
    };
    let opened: std::io::Result<Vec<_>> = (0..count).map(open).collect();
    opened.map_err(|error| format!("{address}: {error}"))
}
