//! Scenario `vanished-host`: a host is disconnected without a FIN or RST. Its waiters must leave
//! their queues within 30 s, and other clients must not be affected. Guarantees `lease-ends` and
//! `no-ghosts`.

use super::Plan;
use super::network::Network;
use crate::clock::now;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use ticketing_test_servers::{Process, Status, wait_until};

/// Time limit for the server to detect the lost host.
const NOTICE_TIME_MAX: Duration = Duration::from_secs(30);
/// An earlier detection means that the server received a FIN or RST.
const NOTICE_TIME_MIN: Duration = Duration::from_secs(5);
/// Time limit for anything that takes milliseconds on an idle machine.
const PATIENCE: Duration = Duration::from_secs(10);
/// Connections per client.
const CONNECTION_COUNT: u64 = 2;

/// The namespace of the host that is disconnected.
const DISCONNECTED: usize = 0;
/// The namespace of another host.
const CONNECTED: usize = 1;

const TOKEN: &str = "the-token-for-this-test";

/// The server and its clients' environment.
struct Setup {
    network: Network,
    client: PathBuf,
    server: Process,
    home: PathBuf,
}

/// Disconnects a host whose clients wait for two keys. One key is granted afterwards, so that one
/// connection is idle and another has data that is never acknowledged.
pub(crate) fn run(server: &Path, _: Plan) -> Result<String, String> {
    let setup = Setup::start(server)?;
    let mut holder = setup.client(None, "idle")?;
    let mut other_holder = setup.client(None, "busy")?;
    holder.read_line()?;
    other_holder.read_line()?;
    let mut disconnected = Vec::new();
    for (index, key) in (1..).zip(["idle", "busy"]) {
        disconnected.push(setup.client(Some(DISCONNECTED), key)?);
        setup.wait("in_flight", index, PATIENCE)?;
    }
    let mut next = setup.client(Some(CONNECTED), "idle")?;
    setup.wait("in_flight", 3, PATIENCE)?;
    setup.wait("sessions", 5 * CONNECTION_COUNT, PATIENCE)?;

    setup.network.set_connected(DISCONNECTED, false)?;
    let cut = now();
    end(other_holder)?;
    setup.wait("in_flight", 2, PATIENCE)?;
    setup.wait("in_flight", 1, NOTICE_TIME_MAX)?;
    let waiter_left = cut.elapsed();
    setup.wait("sessions", 2 * CONNECTION_COUNT, left(cut))?;
    let all_left = cut.elapsed();
    if waiter_left < NOTICE_TIME_MIN {
        return Err(format!(
            "detected after {waiter_left:?}, which is too early: the server received a FIN or RST"
        ));
    }
    if all_left > NOTICE_TIME_MAX {
        return Err(format!("the lost host was detected only after {all_left:?}"));
    }
    for client in &mut disconnected {
        if let Some(status) = client.exit_status() {
            return Err(format!("the disconnected client has exited: {status}"));
        }
    }

    end(holder)?;
    let released = now();
    next.read_line()?;
    let handed_on = released.elapsed();
    end(next)?;
    if handed_on > PATIENCE {
        return Err(format!("the next waiter got the lock only after {handed_on:?}"));
    }
    Ok(format!(
        "the waiter was removed after {waiter_left:.1?}, all connections after {all_left:.1?}"
    ))
}

impl Setup {
    fn start(server: &Path) -> Result<Self, String> {
        let network = Network::new(2)?;
        let home = std::env::temp_dir().join(format!("ticketing-vanish-{}", std::process::id()));
        std::fs::create_dir_all(&home).map_err(|error| format!("{}: {error}", home.display()))?;
        let server_process = Process::start(
            Command::new(server)
                .env_clear()
                .env("TICKETING_LISTEN", format!("{}:0", network.host_address()))
                .env("TICKETING_TOKEN", TOKEN)
                .env("TICKETING_ADMIN_SOCKET", home.join("admin")),
        )?;
        let client = server.with_file_name("ticketing");
        Ok(Self { network, client, server: server_process, home })
    }

    /// Starts `ticketing lock` on one of the hosts, or on this one. While it holds the key, its
    /// command waits for the end of standard input.
    fn client(&self, host: Option<usize>, key: &str) -> Result<Process, String> {
        let mut command = match host {
            Some(host) => self.network.command(host, &self.client),
            None => Command::new(&self.client),
        };
        command
            .args(["lock", key, "--wait", "255s", "--lease", "250s", "--"])
            .args(["sh", "-c", "echo held; cat"])
            .env("TICKETING_ADDRESSES", self.server.addresses()[0].to_string())
            .env("TICKETING_TOKEN", TOKEN);
        Process::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()))
    }

    /// Waits until the server's status has this value.
    fn wait(&self, name: &str, value: u64, time_max: Duration) -> Result<(), String> {
        let (value, mut last) = (value.to_string(), None);
        let is_reached = wait_until(time_max, || {
            last = Status::read(&self.home.join("admin")).ok();
            last.as_ref().and_then(|status| status.value(name)) == Some(&value)
        });
        if is_reached {
            return Ok(());
        }
        Err(format!("{name} is not {value} within {time_max:?}; the last status: {last:?}"))
    }
}

impl Drop for Setup {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.home);
    }
}

/// Ends the client's command, which releases the lock.
fn end(mut client: Process) -> Result<(), String> {
    let status = client.wait(PATIENCE)?;
    if status.success() { Ok(()) } else { Err(format!("a connected client failed: {status}")) }
}

fn left(since: Instant) -> Duration {
    NOTICE_TIME_MAX.saturating_sub(since.elapsed())
}
