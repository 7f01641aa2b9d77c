//! Runs all clients at the same time against a real server, and against a cluster whose leader is
//! killed. Checks the order of grants, mutual exclusion, growing tokens and equal shares.

use crate::clock;
use crate::driver::registry::Language;
use crate::driver::{Driver, Pending};
use crate::failure::{Check, Failure, fail, same};
use crate::losses::line::queue::status_shows;
use crate::mock::tls::Authority;
use crate::process::cluster::ClusterProcess;
use crate::process::server::{ServerProcess, fast_directory};
use crate::suite::scenario::{Broker, TestContext, options_of};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The keys that all clients compete for, in hex.
const KEYS: [&str; 2] = ["7365617473", "73746f636b"];
/// Callers per client and key.
const CALLER_COUNT: usize = 4;
/// Time that each holder keeps the lock. It is long enough for the previous holder to queue again.
const WORK: Duration = Duration::from_millis(2);
/// Time before grants are counted, in which the drivers warm up.
const WARM_UP: Duration = Duration::from_secs(2);
/// Additional time after the leader was killed.
const RECOVERY: Duration = Duration::from_secs(2);
/// Time in which grants are counted.
const COUNTED: Duration = Duration::from_secs(8);
/// Largest difference from an equal share.
const SHARE_TOLERANCE: f64 = 0.10;
/// Rounds of [`check_order`].
const ROUND_COUNT: usize = 3;
const WAIT: Duration = Duration::from_secs(60);
/// Longer than the whole test, so that a lock without a holder would stop it.
const LEASE_SECONDS: u32 = 120;

/// A client and its broker.
#[derive(Clone)]
struct Client {
    name: String,
    broker: Broker,
    /// Set if the leader is killed. A release whose answer is lost with it is sent again, and
    /// finds no lock.
    may_release_twice: bool,
}

/// The resource that a lock protects: a file with a counter and the highest token. It checks that
/// it has one user at a time.
struct Resource {
    file: PathBuf,
    is_in_use: AtomicBool,
}

/// The results for one server or cluster.
pub(crate) struct Results {
    /// `single` or `cluster`.
    name: &'static str,
    /// Number of grants per client and key.
    shares: BTreeMap<String, Vec<u64>>,
    pub(crate) failures: Vec<Failure>,
}

/// Tests a single server. The drivers must have been built.
pub(crate) async fn single(languages: &[Language]) -> Check<Results> {
    let directory = fast_directory()?;
    let socket = directory.path().join("admin");
    let arguments = ["--admin-socket", &socket.to_string_lossy()];
    let server = ServerProcess::start(&arguments).await.map_err(server_failure)?;
    let options = format!("addrs={} mode=single", server.address);
    let clients = clients(languages, &options, false).await?;
    let mut failures = Vec::new();
    let shares = run(&clients, &socket, WARM_UP, async { Ok(()) }, &mut failures).await?;
    failures.extend(server.stop().await.map_err(server_failure).err());
    Ok(Results { name: "single", shares, failures })
}

/// Tests a cluster and kills its leader. The drivers must have been built.
pub(crate) async fn cluster(languages: &[Language]) -> Check<Results> {
    let mut cluster = ClusterProcess::start().await.map_err(server_failure)?;
    let options = format!("addrs={} {}", cluster.addresses(), options_of(&cluster.identity));
    let clients = clients(languages, &options, true).await?;
    let mut failures = Vec::new();
    let socket = cluster.leader().await.map_err(server_failure)?;
    let kill = async {
        tokio::time::sleep(WARM_UP).await;
        cluster.kill_leader().await.map_err(server_failure)
    };
    let shares = run(&clients, &socket, WARM_UP + RECOVERY, kill, &mut failures).await?;
    Ok(Results { name: "cluster", shares, failures })
}

fn server_failure(error: String) -> Failure {
    Failure { expected: "a running server".into(), seen: error }
}

async fn clients(
    languages: &[Language],
    options: &str,
    may_release_twice: bool,
) -> Check<Vec<Client>> {
    let authority = Arc::new(Authority::new()?);
    let mut clients = Vec::new();
    for language in languages {
        let driver = Arc::new(Driver::start(&language.run, &language.directory)?);
        let context = TestContext::new(driver, Arc::clone(&authority), &language.name, "live");
        let broker = context.open(options).await?;
        broker.ready().await?;
        clients.push(Client { name: language.name.clone(), broker, may_release_twice });
    }
    Ok(clients)
}

/// Checks the order of grants, then lets all clients compete while `event` happens.
async fn run(
    clients: &[Client],
    admin_socket: &Path,
    warm_up: Duration,
    event: impl Future<Output = Check>,
    failures: &mut Vec<Failure>,
) -> Check<BTreeMap<String, Vec<u64>>> {
    for round in 0..ROUND_COUNT {
        failures.extend(check_order(clients, admin_socket, round).await.err());
    }
    let (shares, event) = tokio::join!(contend(clients, warm_up, failures), event);
    event?;
    for client in clients {
        failures.extend(client.broker.close().expect("ok").await.err());
    }
    shares
}

impl Results {
    /// Returns a line for each client and for each failure.
    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        for (language, shares) in &self.shares {
            text += &format!("live {}: {language}: grants of each key {shares:?}\n", self.name);
        }
        for failure in &self.failures {
            text += &format!("live {}: FAIL {failure}\n", self.name);
        }
        text
    }
}

/// While one client holds the key, each client queues twice, in a known order. Checks that the lock
/// is granted in that order.
async fn check_order(clients: &[Client], admin_socket: &Path, round: usize) -> Check {
    let key = format!("6f72646572{:02x}", 0x61 + round);
    let Some(first) = clients.get(round % clients.len().max(1)) else {
        return fail("at least one client", "none");
    };
    let mut held = first.acquire(&key);
    granted(&mut held).await?;
    let mut queued: Vec<(usize, Pending)> = Vec::new();
    for place in 0..clients.len() * 2 {
        let client = (place * (round + 1) + round) % clients.len();
        queued.push((client, clients[client].acquire(&key)));
        status_shows(admin_socket, "waiters", queued.len()).await?;
    }
    first.broker.release(&held).expect("released").await?;
    let mut last = 0;
    for place in 0..queued.len() {
        let (client, call) = &mut queued[place];
        let (client, token) = (*client, granted(call).await?);
        if token <= last {
            return fail(format!("a token above {last}"), token.to_string());
        }
        last = token;
        for (_, waiting) in &mut queued[place + 1..] {
            waiting.still_open()?;
        }
        clients[client].broker.release(&queued[place].1).expect("released").await?;
    }
    Ok(())
}

impl Client {
    fn acquire(&self, key: &str) -> Pending {
        self.broker.acquire(key, WAIT.as_millis() as u64, LEASE_SECONDS)
    }

    async fn release(&self, call: &Pending) -> Check {
        match self.broker.release(call).expect("released").await {
            Err(failure) if self.may_release_twice && failure.seen == "not-held" => Ok(()),
            released => released.map(drop),
        }
    }
}

/// Waits for a grant and returns its token.
async fn granted(call: &mut Pending) -> Check<u64> {
    let outcome = call.outcome_within(WAIT * 2).await?;
    let token = outcome.text.strip_prefix("granted token=").and_then(|rest| rest.split(' ').next());
    match token.and_then(|token| token.parse().ok()) {
        Some(token) => Ok(token),
        None => fail("granted", outcome.text),
    }
}

/// Lets all clients compete for all keys. Returns the number of grants per client and key.
async fn contend(
    clients: &[Client],
    warm_up: Duration,
    failures: &mut Vec<Failure>,
) -> Check<BTreeMap<String, Vec<u64>>> {
    let directory = fast_directory()?;
    let start = clock::now() + warm_up;
    let end = start + COUNTED;
    let mut callers = JoinSet::new();
    let mut counts = BTreeMap::new();
    let mut resources = Vec::new();
    for key in KEYS {
        let resource = Arc::new(Resource::new(directory.path().join(key))?);
        let total = Arc::new(AtomicU64::new(0));
        for client in clients {
            let count = Arc::new(AtomicU64::new(0));
            for _ in 0..CALLER_COUNT {
                let caller = Caller {
                    client: client.clone(),
                    key,
                    resource: Arc::clone(&resource),
                    total: Arc::clone(&total),
                    counted: Arc::clone(&count),
                };
                callers.spawn(caller.run(start, end));
            }
            counts.entry(client.name.clone()).or_insert_with(Vec::new).push(count);
        }
        resources.push((resource, total));
    }
    while let Some(ended) = callers.join_next().await {
        match ended {
            Ok(check) => failures.extend(check.err()),
            Err(error) => return fail("a caller that finishes", error.to_string()),
        }
    }
    for (resource, total) in resources {
        let written = resource.read()?.0;
        failures.extend(same("counter in the file", total.load(Ordering::SeqCst), written).err());
    }
    let shares: BTreeMap<String, Vec<u64>> = counts
        .into_iter()
        .map(|(name, counts)| {
            (name, counts.iter().map(|count| count.load(Ordering::SeqCst)).collect())
        })
        .collect();
    failures.extend((0..KEYS.len()).flat_map(|key| unfair(&shares, key)));
    Ok(shares)
}

/// Returns the clients whose share of a key is too far from equal.
fn unfair(shares: &BTreeMap<String, Vec<u64>>, key: usize) -> Vec<Failure> {
    let sum: u64 = shares.values().map(|counts| counts[key]).sum();
    let equal = sum as f64 / shares.len().max(1) as f64;
    // The counted time ends within a turn of all callers. That matters if there were few turns.
    let tolerance = (equal * SHARE_TOLERANCE).max(CALLER_COUNT as f64);
    shares
        .iter()
        .filter(|(_, counts)| (counts[key] as f64 - equal).abs() > tolerance || counts[key] == 0)
        .map(|(name, counts)| Failure {
            expected: format!("{name}: {equal:.0} grants of key {key}, ± {tolerance:.0}"),
            seen: counts[key].to_string(),
        })
        .collect()
}

struct Caller {
    client: Client,
    key: &'static str,
    resource: Arc<Resource>,
    /// Grants of the key to all clients.
    total: Arc<AtomicU64>,
    /// Grants of the key to this client, in the counted time.
    counted: Arc<AtomicU64>,
}

impl Caller {
    async fn run(self, start: Instant, end: Instant) -> Check {
        while clock::now() < end {
            let mut call = self.client.acquire(self.key);
            let token = granted(&mut call).await?;
            self.resource.use_as(&self.client.name, token).await?;
            self.total.fetch_add(1, Ordering::SeqCst);
            if (start..end).contains(&clock::now()) {
                self.counted.fetch_add(1, Ordering::SeqCst);
            }
            self.client.release(&call).await?;
        }
        Ok(())
    }
}

impl Resource {
    fn new(file: PathBuf) -> Check<Self> {
        std::fs::write(&file, "0 0")?;
        Ok(Self { file, is_in_use: AtomicBool::new(false) })
    }

    /// Returns the counter and the highest token.
    fn read(&self) -> Check<(u64, u64)> {
        let text = std::fs::read_to_string(&self.file)?;
        let numbers = text
            .split_once(' ')
            .and_then(|(count, token)| Some((count.parse().ok()?, token.parse().ok()?)));
        numbers.map_or_else(|| fail("a counter and a token", &text), Ok)
    }

    /// Increments the counter. There must be no other user, and `token` must be the highest so far.
    async fn use_as(&self, client: &str, token: u64) -> Check {
        if self.is_in_use.swap(true, Ordering::SeqCst) {
            return fail(
                format!("{client} as the only holder, with token {token}"),
                "another holder",
            );
        }
        let (count, highest) = self.read()?;
        if token <= highest {
            return fail(format!("{client}: a token above {highest}"), token.to_string());
        }
        tokio::time::sleep(WORK).await;
        std::fs::write(&self.file, format!("{} {token}", count + 1))?;
        self.is_in_use.store(false, Ordering::SeqCst);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unequal_shares_are_reported() {
        let shares =
            |go: u64| BTreeMap::from([("go".to_owned(), vec![go]), ("c".to_owned(), vec![100])]);
        assert!(unfair(&shares(95), 0).is_empty());
        assert_eq!(unfair(&shares(50), 0).len(), 2);
        assert!(!unfair(&shares(0), 0).is_empty());
    }

    #[test]
    fn an_incomplete_turn_is_fair() {
        let shares = BTreeMap::from([("go".to_owned(), vec![8]), ("c".to_owned(), vec![12])]);
        assert!(unfair(&shares, 0).is_empty());
    }

    #[tokio::test]
    async fn concurrent_users_and_old_tokens_are_detected() {
        let directory = tempfile::tempdir().expect("a directory");
        let resource = Resource::new(directory.path().join("g")).expect("a file");
        let (one, two) = tokio::join!(resource.use_as("a", 5), resource.use_as("b", 6));
        assert!(one.is_ok());
        assert!(two.expect_err("overlap").seen.contains("another holder"));
        assert!(resource.use_as("c", 5).await.expect_err("old").expected.contains("above 5"));
        assert_eq!(resource.read(), Ok((1, 5)));
    }
}
