//! Long waits keep their places over many rounds and a fault.

use super::client::{Client, LONG_LEASE_SECONDS, Programs, Target};
use super::order::tolerance;
use super::queue::{KEY, Queue, status_shows};
use super::{End, Part, Proxy, Server, part};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail};
use crate::limits::STEP_LIMIT;
use crate::losses::rounds::Rounds;
use crate::losses::server_failure;
use crate::mock::frame::Identity;
use crate::process::cluster::ClusterProcess;
use crate::suite::scenario::options_of;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;

/// The names of these parts begin with it.
pub(super) const NAME: &str = "long waits";
const WAITER_COUNT_MIN: usize = 10;
const SPACING: Duration = Duration::from_millis(200);
/// Rounds of each waiter before the fault, and after it.
const ROUND_COUNT: usize = 3;

pub(super) fn parts(all: &Programs, previous: &[PathBuf]) -> Vec<Part> {
    let mut parts = vec![
        part(&format!("{NAME}, orderly restart"), restart(all.clone())),
        part(&format!("{NAME}, killed leader"), killed_leader(all.clone())),
    ];
    for program in previous {
        let name = format!("{NAME} on {}", program.display());
        parts.push(part(&name, older_server(all.clone(), program.clone())));
    }
    parts
}

/// A broker with a proxy of its own for each node.
struct Waiter {
    client: Client,
    proxies: Vec<Proxy>,
    rounds: watch::Sender<Rounds>,
}

impl Waiter {
    async fn open(program: Programs, nodes: &[SocketAddr], identity: &Identity) -> Check<Self> {
        let rounds = watch::Sender::new(Rounds::default());
        let mut proxies = Vec::new();
        for node in nodes {
            proxies.push(Proxy::start_with_rounds(*node, rounds.clone()).await?);
        }
        let addresses: Vec<_> = proxies.iter().map(|proxy| proxy.address.to_string()).collect();
        let options = format!("addrs={} {}", addresses.join(","), options_of(identity));
        let target = Target { options, connection_count: identity.connection_count() as u64 };
        Ok(Self { client: program.each(&target).await?.remove(0), proxies, rounds })
    }

    async fn reaches(&self, what: &str, is_reached: fn(&Rounds) -> bool) -> Check {
        let (mut rounds, limit) = (self.rounds.subscribe(), STEP_LIMIT * 2);
        if tokio::time::timeout(limit, rounds.wait_for(is_reached)).await.is_err() {
            return fail(format!("{}: {what}", self.client.language), format!("none in {limit:?}"));
        }
        Ok(())
    }
}

async fn begin_whole_rounds(waiters: &[Waiter]) -> Check {
    for waiter in waiters {
        waiter.rounds.send_modify(|rounds| rounds.keeps_wait = true);
    }
    for waiter in waiters {
        waiter.reaches("a last round", |rounds| rounds.is_in_whole_round).await?;
    }
    Ok(())
}

/// The holder of a key, and the brokers that wait for it.
struct Line {
    holder: Client,
    held: Pending,
    waiters: Vec<Waiter>,
}

impl Line {
    async fn open(
        programs: &Programs,
        target: &Target,
        nodes: &[SocketAddr],
        identity: &Identity,
    ) -> Check<Self> {
        let mut waiters = Vec::new();
        for program in programs.0.iter().cycle().take(programs.0.len().max(WAITER_COUNT_MIN)) {
            waiters.push(Waiter::open(Programs(vec![program.clone()]), nodes, identity).await?);
        }
        let holder = programs.clients(1, target).await?.remove(0);
        let held = holder.hold(KEY, LONG_LEASE_SECONDS).await?;
        Ok(Self { holder, held, waiters })
    }

    async fn at_server(programs: &Programs, address: SocketAddr) -> Check<Self> {
        Self::open(programs, &Target::single(address), &[address], &Identity::single()).await
    }

    async fn line_up(&self, socket: &Path) -> Check<Queue> {
        let mut queue = Queue::new(Duration::ZERO, LONG_LEASE_SECONDS).with_long_waits();
        let clients: Vec<_> = self.waiters.iter().map(|waiter| &waiter.client).collect();
        queue.line_up(clients, socket, SPACING).await?;
        self.pass_rounds().await?;
        Ok(queue)
    }

    async fn pass_rounds(&self) -> Check {
        for waiter in &self.waiters {
            waiter.rounds.send_replace(Rounds::default());
        }
        for waiter in &self.waiters {
            waiter.reaches("further rounds", |rounds| rounds.timeout_count >= ROUND_COUNT).await?;
        }
        Ok(())
    }

    fn cut(&self) {
        self.waiters.iter().flat_map(|waiter| &waiter.proxies).for_each(Proxy::cut_all);
    }

    /// A waiter is absent between two rounds, so all begin a whole round before the holder
    /// releases. The later half does so first, so that only the hints can restore the order.
    async fn serve(&self, queue: Queue, socket: &Path) -> Check<String> {
        let begun = clock::now();
        for half in self.waiters.rchunks(self.waiters.len().div_ceil(2)) {
            begin_whole_rounds(half).await?;
        }
        status_shows(socket, "waiters", queue.len()).await?;
        let tolerance = tolerance(begun);
        self.holder.release(&self.held).await?;
        queue.drain().await?.check(tolerance)
    }
}

async fn restart(programs: Programs) -> Check<String> {
    let mut server = Server::start(None).await?;
    let (line, socket) = (Line::at_server(&programs, server.address).await?, server.admin_socket());
    let queue = line.line_up(&socket).await?;
    server.restart(End::Stop).await?;
    line.pass_rounds().await?;
    line.serve(queue, &socket).await
}

async fn killed_leader(programs: Programs) -> Check<String> {
    let mut cluster = ClusterProcess::start().await.map_err(server_failure)?;
    let nodes: Vec<SocketAddr> = cluster.addresses().split(',').flat_map(str::parse).collect();
    let line = Line::open(&programs, &Target::cluster(&cluster), &nodes, &cluster.identity).await?;
    let queue = line.line_up(&cluster.leader().await.map_err(server_failure)?).await?;
    cluster.kill_leader().await.map_err(server_failure)?;
    line.pass_rounds().await?;
    line.serve(queue, &cluster.leader().await.map_err(server_failure)?).await
}

/// The fault is a cut of all connections.
async fn older_server(programs: Programs, program: PathBuf) -> Check<String> {
    let server = Server::start(Some(&program)).await?;
    let (line, socket) = (Line::at_server(&programs, server.address).await?, server.admin_socket());
    let queue = line.line_up(&socket).await?;
    line.cut();
    line.pass_rounds().await?;
    line.serve(queue, &socket).await
}
