//! Scenarios. Each tests one behaviour of a client against a mock server.

use crate::driver::registry::client_of;
use crate::driver::{Driver, LOSS_WARNING, Outcome, Pending, WAIT_WARNING};
use crate::failure::{Check, fail, hex};
use crate::limits::SCENARIO_LIMIT;
use crate::mock::frame::{Identity, NO_SLOT};
use crate::mock::server::MockServer;
use crate::mock::tls::Authority;
use crate::process::usage::Usage;
pub(crate) use crate::suite::group::Group;
use crate::suite::warm_up::warm_up;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub(crate) struct Scenario {
    /// Group and name, such as `cut/grant-then-cut`.
    pub(crate) id: String,
    pub(crate) group: Group,
    pub(crate) run: Run,
    pub(crate) suite: Suite,
    pub(crate) time_max: Duration,
    /// The drivers to which it does not apply. A client's name covers all its modes.
    pub(crate) exceptions: Vec<&'static str>,
}

/// The scenarios of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Suite {
    Usual,
    /// Those that take minutes.
    Long,
    /// Those that need [`crate::process::isolation`].
    Isolated,
}

type Run = Arc<dyn Fn(TestContext) -> Pin<Box<dyn Future<Output = Check> + Send>> + Send + Sync>;

impl Scenario {
    pub(crate) fn new<F, R>(group: Group, name: impl fmt::Display, run: R) -> Self
    where
        R: Fn(TestContext) -> F + Send + Sync + 'static,
        F: Future<Output = Check> + Send + 'static,
    {
        let run: Run = Arc::new(move |context| Box::pin(run(context)));
        let (suite, time_max) = (Suite::Usual, SCENARIO_LIMIT);
        Self { id: format!("{group}/{name}"), group, run, suite, time_max, exceptions: Vec::new() }
    }

    pub(crate) fn long(self, time_max: Duration) -> Self {
        Self { suite: Suite::Long, time_max, ..self }
    }

    pub(crate) fn isolated(self) -> Self {
        Self { suite: Suite::Isolated, ..self }
    }

    pub(crate) fn except(mut self, drivers: &[&'static str]) -> Self {
        self.exceptions.extend(drivers);
        self
    }
}

/// What a running scenario works with. Its commands have tags of their own.
#[derive(Clone)]
pub(crate) struct TestContext {
    driver: Arc<Driver>,
    authority: Arc<Authority>,
    /// The client that the driver calls, without its mode: `c` for `c-blocking` too.
    pub(crate) client: Arc<str>,
    prefix: Arc<str>,
    next: Arc<AtomicU32>,
    brokers: Arc<Mutex<Vec<String>>>,
}

#[derive(Clone)]
pub(crate) struct Broker {
    context: TestContext,
    /// Tag of its `open` command.
    pub(crate) tag: String,
}

impl TestContext {
    /// `prefix` must be unique within the driver process.
    pub(crate) fn new(
        driver: Arc<Driver>,
        authority: Arc<Authority>,
        language: &str,
        prefix: &str,
    ) -> Self {
        Self {
            driver,
            authority,
            client: client_of(language).into(),
            prefix: prefix.into(),
            next: Arc::default(),
            brokers: Arc::default(),
        }
    }

    pub(crate) fn authority(&self) -> &Authority {
        &self.authority
    }

    /// Runs a scenario with a driver process of its own, which is then killed. It must still be
    /// running by then, because a sanitizer reports a fault by ending the process.
    pub(crate) async fn alone<F>(self, run: impl FnOnce(Self) -> F) -> Check
    where
        F: Future<Output = Check>,
    {
        let context = self.with_another_driver()?;
        let check = run(context.clone()).await;

        // A scenario that has failed may have left the driver stopped.
        context.signal("CONT").await?;
        let ping = context.send("ping", "").expect("error BadCommand").await;
        ping.and(check).and(context.signal("KILL").await)
    }

    pub(crate) fn with_another_driver(&self) -> Check<Self> {
        let driver = Arc::new(self.driver.another()?);
        Ok(Self::new(driver, Arc::clone(&self.authority), &self.client, &self.prefix))
    }

    /// Ends the input of a driver that nothing else uses. It must then exit.
    pub(crate) async fn finish(self) -> Check {
        match Arc::try_unwrap(self.driver) {
            Ok(driver) => driver.finish().await,
            Err(_) => fail("an unused driver", "a broker still uses it"),
        }
    }

    /// Sends a signal to the driver, which other scenarios must not share.
    pub(crate) async fn signal(&self, name: &str) -> Check {
        self.driver.signal(name).await
    }

    pub(crate) fn usage(&self) -> Check<Usage> {
        Ok(self.driver.usage()?)
    }

    pub(crate) fn has_process(&self, pid: u32) -> bool {
        self.driver.has_process(pid)
    }

    /// A key that no other scenario has, so that it tells their warnings apart.
    pub(crate) fn own_key(&self) -> String {
        format!("{}/key", self.prefix)
    }

    /// The warnings of long waits for [`Self::own_key`].
    pub(crate) fn warnings(&self) -> Vec<Outcome> {
        self.driver.warnings(WAIT_WARNING, &self.own_key())
    }

    /// The lines about a lost lock on [`Self::own_key`].
    pub(crate) fn losses(&self) -> Vec<Outcome> {
        self.driver.warnings(LOSS_WARNING, &self.own_key())
    }

    /// Sends a command with a new tag.
    pub(crate) fn send(&self, verb: &str, rest: &str) -> Pending {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        self.driver.send(verb, format!("{}-{number}", self.prefix), rest)
    }

    /// Sends an `open` command, which may fail.
    pub(crate) fn send_open(&self, options: &str) -> Pending {
        let pending = self.send("open", options);
        let mut brokers = self.brokers.lock().unwrap_or_else(PoisonError::into_inner);
        brokers.push(pending.tag.clone());
        pending
    }

    /// Opens a broker with the options of the `open` command.
    pub(crate) async fn open(&self, options: &str) -> Check<Broker> {
        let mut pending = self.send_open(options);
        pending.expect("ok").await?;
        Ok(Broker { context: self.clone(), tag: pending.tag })
    }

    /// Opens a broker for a mock server, with additional options.
    pub(crate) async fn open_on(&self, server: &MockServer, more: &str) -> Check<Broker> {
        self.open(&format!("addrs={} {} {more}", server.addresses(), options_of(&server.identity)))
            .await
    }

    /// Starts a mock server and a broker whose two connections are up.
    pub(crate) async fn single(&self) -> Check<(MockServer, Broker)> {
        self.connected(Identity::single(), "").await
    }

    /// Starts a mock cluster and a broker whose connections are all up.
    pub(crate) async fn cluster(&self, voter_count: u8) -> Check<(MockServer, Broker)> {
        self.connected(Identity::cluster(voter_count), "").await
    }

    /// Like [`Self::cluster`], with three nodes that follow each request with an `L`. So a client
    /// that closes one connection as silent keeps the others that it has used since.
    pub(crate) async fn lively(&self, more: &str) -> Check<(MockServer, Broker)> {
        let (mut server, broker) = self.connected(Identity::cluster(3), more).await?;
        server.heartbeat = Some(NO_SLOT);
        Ok((server, broker))
    }

    /// Starts a mock server and a broker whose connections are all up, with additional options.
    pub(crate) async fn connected(
        &self,
        identity: Identity,
        more: &str,
    ) -> Check<(MockServer, Broker)> {
        let mut server = MockServer::listen(identity).await?;
        let broker = self.connected_to(&mut server, more).await?;
        Ok((server, broker))
    }

    /// Opens a broker and waits until it uses all its connections.
    pub(crate) async fn connected_to(&self, server: &mut MockServer, more: &str) -> Check<Broker> {
        let broker = self.open_on(server, more).await?;
        server.connected(server.identity.connection_count()).await?;
        // `ready` needs only one connection, so the client may not have completed the other
        // handshakes.
        broker.ready().await?;
        warm_up(server, &broker).await?;
        Ok(broker)
    }

    /// Closes all brokers of the scenario, without waiting for the outcome.
    pub(crate) fn clear(&self) -> Vec<Pending> {
        let brokers = self.brokers.lock().unwrap_or_else(PoisonError::into_inner);
        brokers.iter().map(|tag| self.send("close", &format!("broker={tag}"))).collect()
    }
}

/// Returns the options of `open` that describe the server's identity.
pub(crate) fn options_of(identity: &Identity) -> String {
    let mut options = match &identity.cluster {
        None => "mode=single".to_owned(),
        Some(cluster) => format!("mode=cluster fingerprint={}", hex(&cluster.fingerprint)),
    };
    if !identity.token.is_empty() {
        options += &format!(" token={}", hex(&identity.token));
    }
    options
}

impl Broker {
    /// Sends a command for this broker.
    pub(crate) fn send(&self, verb: &str, rest: &str) -> Pending {
        self.context.send(verb, &format!("broker={} {rest}", self.tag))
    }

    pub(crate) async fn ready(&self) -> Check {
        self.send("ready", "timeout_ms=20000").expect("ok").await.map(drop)
    }

    /// Sends `acquire`. The key is in hex.
    pub(crate) fn acquire(&self, key: &str, wait_ms: u64, lease: u32) -> Pending {
        self.send("acquire", &format!("key={key} wait_ms={wait_ms} lease={lease}"))
    }

    /// Sends `acquire-set`. The keys are in hex, separated by commas.
    pub(crate) fn acquire_set(&self, keys: &str, wait_ms: u64, lease: u32) -> Pending {
        self.send("acquire-set", &format!("keys={keys} wait_ms={wait_ms} lease={lease}"))
    }

    pub(crate) fn release(&self, acquire: &Pending) -> Pending {
        self.context.send("release", &format!("ticket={}", acquire.tag))
    }

    pub(crate) fn drop_ticket(&self, acquire: &Pending) -> Pending {
        self.context.send("drop", &format!("ticket={}", acquire.tag))
    }

    /// Waits for the client to report the end of a lease.
    pub(crate) fn lease_end(&self, acquire: &Pending) -> Pending {
        self.context.send("lease-end", &format!("ticket={}", acquire.tag))
    }

    /// Asks for the time until `valid_before`.
    pub(crate) fn remaining(&self, acquire: &Pending) -> Pending {
        self.context.send("remaining", &format!("ticket={}", acquire.tag))
    }

    pub(crate) fn cancel(&self, acquire: &Pending) -> Pending {
        self.context.send("cancel", &format!("target={}", acquire.tag))
    }

    pub(crate) fn close(&self) -> Pending {
        self.send("close", "")
    }

    /// Acquires a key, which the mock server grants with `token`.
    pub(crate) async fn hold(
        &self,
        server: &mut MockServer,
        key: &str,
        token: u64,
    ) -> Check<Pending> {
        let mut call = self.acquire(key, 5_000, 30);
        let request = server.request_of('A').await?;
        server.reply_success(&request, token).await?;
        call.granted(token).await?;
        Ok(call)
    }

    /// Like [`Self::hold`], for a set of keys.
    pub(crate) async fn hold_set(
        &self,
        server: &mut MockServer,
        keys: &str,
        token: u64,
    ) -> Check<Pending> {
        let mut call = self.acquire_set(keys, 5_000, 30);
        let request = server.request_of('S').await?;
        server.reply_success(&request, token).await?;
        call.granted(token).await?;
        Ok(call)
    }

    /// Acquires `count` keys, which the mock server grants with different tokens.
    pub(crate) async fn hold_many(
        &self,
        server: &mut MockServer,
        count: usize,
    ) -> Check<Vec<Pending>> {
        const COUNT_AT_ONCE: usize = 250;
        server.probe_answer = Some('R');
        let mut held = Vec::new();
        while held.len() < count {
            let numbers = held.len()..count.min(held.len() + COUNT_AT_ONCE);
            let start =
                |number: usize| self.acquire(&hex(number.to_string().as_bytes()), 20_000, 250);
            let mut calls: Vec<_> = numbers.clone().map(start).collect();
            for number in numbers {
                let request = server.request_of('A').await?;
                server.reply_success(&request, number as u64 + 1).await?;
            }
            for call in &mut calls {
                call.outcome().await?;
            }
            held.append(&mut calls);
        }
        Ok(held)
    }

    /// Acquires and releases a key, to check that the client still works.
    pub(crate) async fn acquire_and_release(&self, server: &mut MockServer) -> Check {
        const TOKEN: u64 = 0x7734;
        let call = self.hold(server, "776f726b73", TOKEN).await?;
        let mut release = self.release(&call);
        let request = server.request_of('R').await?;
        server.reply_success(&request, TOKEN).await?;
        release.expect("released").await.map(drop)
    }
}

/// Checks that `seen` is one of `allowed`.
pub(crate) fn one_of(what: &str, allowed: &[&str], seen: &str) -> Check {
    if allowed.contains(&seen) {
        return Ok(());
    }
    fail(format!("{what}: {}", allowed.join(" or ")), seen)
}
