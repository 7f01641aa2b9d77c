//! Brokers of all languages.

use super::Server;
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail};
use crate::limits::STEP_LIMIT;
use crate::losses::contest;
use crate::process::cluster::ClusterProcess;
use crate::suite::scenario::{Broker, TestContext, options_of};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Longer than any part, so that a lock that is left to its lease is noticed.
pub(super) const LONG_LEASE_SECONDS: u32 = 250;
const POLL: Duration = Duration::from_millis(10);

/// The driver of each language.
#[derive(Clone)]
pub(super) struct Programs(pub(super) Vec<(String, TestContext)>);

/// Where brokers connect.
pub(super) struct Target {
    pub(super) options: String,
    pub(super) connection_count: u64,
}

/// It is closed when this is dropped.
pub(super) struct Client {
    pub(super) language: String,
    pub(super) broker: Broker,
}

impl Target {
    pub(super) fn single(address: SocketAddr) -> Self {
        Self { options: format!("addrs={address} mode=single"), connection_count: 2 }
    }

    pub(super) fn cluster(cluster: &ClusterProcess) -> Self {
        let options = format!("addrs={} {}", cluster.addresses(), options_of(&cluster.identity));
        Self { options, connection_count: cluster.identity.connection_count() as u64 }
    }
}

impl Programs {
    /// Waits until each driver has started and used a lock.
    pub(super) async fn warm(drivers: Vec<(String, TestContext)>) -> Check<Self> {
        let (programs, server) = (Self(drivers), Server::start(None).await?);
        for client in programs.each(&Target::single(server.address)).await? {
            client.release(&client.hold("61", LONG_LEASE_SECONDS).await?).await?;
        }
        Ok(programs)
    }

    /// Opens one broker of each language.
    pub(super) async fn each(&self, target: &Target) -> Check<Vec<Client>> {
        self.clients(self.0.len(), target).await
    }

    /// Like [`Self::each`], but only waits for one connection. A URL can't ask for events.
    pub(super) async fn each_with(&self, url: &str) -> Check<Vec<Client>> {
        let mut clients = Vec::new();
        for (language, context) in &self.0 {
            let broker = context.open(&format!("url={url}")).await?;
            broker.ready().await?;
            clients.push(Client { language: language.clone(), broker });
        }
        Ok(clients)
    }

    /// Opens brokers of the languages in turn, and waits for all their connections.
    pub(super) async fn clients(&self, count: usize, target: &Target) -> Check<Vec<Client>> {
        let mut clients = Vec::new();
        // One of each language at a time, so that handshakes do not wait for each other.
        while clients.len() < count {
            let first = clients.len();
            for (language, context) in self.0.iter().take(count - first) {
                let broker = context.open(&format!("{} events=yes", target.options)).await?;
                clients.push(Client { language: language.clone(), broker });
            }
            for client in &clients[first..] {
                client.connected(target.connection_count).await?;
            }
        }
        Ok(clients)
    }
}

impl Client {
    /// Acquires a free key, which is in hex.
    pub(super) async fn hold(&self, key: &str, lease_seconds: u32) -> Check<Pending> {
        let mut call = self.broker.acquire(key, 20_000, lease_seconds);
        contest::granted(&self.language, &mut call).await?;
        Ok(call)
    }

    /// Waits for a grant, and returns its time.
    pub(super) async fn granted_at(&self, call: &mut Pending) -> Check<Instant> {
        let outcome = call.outcome_within(STEP_LIMIT * 2).await?;
        if !outcome.text.starts_with("granted ") {
            return fail(format!("{}: granted", self.language), outcome.text);
        }
        Ok(outcome.at)
    }

    pub(super) async fn release(&self, call: &Pending) -> Check {
        contest::release(&self.language, &self.broker, call).await
    }

    /// Waits until the broker has completed `count` handshakes since it was opened.
    pub(super) async fn connected(&self, count: u64) -> Check {
        let end = clock::now() + STEP_LIMIT;
        while self.connected_count().await? < count {
            if clock::now() > end {
                let mut ready = self.broker.send("ready", "timeout_ms=1 explain=yes");
                let cause = ready.explains("NotConnected", &[]).await.unwrap_or_default();
                return fail(
                    format!("{}: {count} handshakes", self.language),
                    format!("fewer. {cause}"),
                );
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Returns how many handshakes the broker has completed.
    async fn connected_count(&self) -> Check<u64> {
        let text = self.broker.send("events", "").outcome().await?.text;
        let count = text.split(' ').find_map(|word| word.strip_prefix("connected=")?.parse().ok());
        count.map_or_else(|| fail("the counts of events", &text), Ok)
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.broker.close();
    }
}

/// Returns the most connections that a broker has made after its first ones, and its language.
pub(super) async fn new_connections<'c>(
    clients: &'c [Client],
    target: &Target,
) -> Check<(u64, &'c str)> {
    let mut most = (0, "");
    for client in clients {
        let count = client.connected_count().await? - target.connection_count;
        most = most.max((count, &client.language));
    }
    Ok(most)
}
