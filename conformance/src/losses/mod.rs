//! Real servers under clients that lose connections, leaders and interest: no call may fail, and no
//! lock may be left to its lease.

mod cancellations;
mod contest;
mod crowd;
mod key;
pub(crate) mod line;
mod proxy;
mod restarts;
mod rounds;
mod server;

use crate::delay;
use crate::driver::Driver;
use crate::driver::registry::{Language, is_among};
use crate::failure::{Check, Failure};
use crate::mock::tls::Authority;
use crate::process::cluster::ClusterProcess;
use crate::process::server::ServerProcess;
use crate::scenarios::CANNOT_CANCEL;
use crate::suite::scenario::{Broker, TestContext, options_of};
use contest::Contest;
use proxy::Proxy;
use server::{End, Server};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Longest time for which a key may be free while clients wait for it.
const GAP_MAX: Duration = Duration::from_secs(1);
/// The same while nodes are replaced as planned: twice the documented time, because all clients
/// compete for this machine.
const PLANNED_GAP_MAX: Duration = Duration::from_millis(400);
/// Load before and after each killed leader.
const LOAD_TIME: Duration = Duration::from_millis(700);
/// Connections that are cut per round.
const CUT_COUNT: usize = 20;
/// Pause between two cuts. Most sessions are then long enough to reset the client's back-off.
const CUT_PAUSE: Duration = Duration::from_millis(25);
/// Calls that each client cancels per round.
const CANCELLATION_COUNT: usize = 400;

/// Runs all parts and reports a line after each. The drivers must have been built.
pub(crate) async fn judge(languages: &[Language], rounds: usize, report: impl Fn(String)) -> Check {
    let watch = tokio::spawn(delay::watch());
    report(format!("leader killed {rounds} times: {}", killed_leaders(languages, rounds).await?));
    let figures = killed_server(languages, rounds).await?;
    report(format!("durable server killed {rounds} times: {figures}"));
    report(format!("3 nodes replaced {rounds} times: {}", rolling(languages, rounds).await?));
    report(format!("{} connections cut: {}", rounds * CUT_COUNT, cuts(languages, rounds).await?));
    for language in languages.iter().filter(|language| !is_among(&language.name, CANNOT_CANCEL)) {
        let count = rounds * CANCELLATION_COUNT;
        let figures = cancellations::judge(language, count).await.map_err(|failure| Failure {
            expected: format!("{}: {}", language.name, failure.expected),
            ..failure
        })?;
        report(format!("{}: {count} calls cancelled: {figures}", language.name));
        let figures = crowd::judge(language, rounds).await?;
        report(format!("{}: {figures}", language.name));
    }
    watch.abort();
    Ok(())
}

async fn killed_leaders(languages: &[Language], rounds: usize) -> Check<String> {
    let mut cluster = ClusterProcess::start().await.map_err(server_failure)?;
    let options = format!("addrs={} {}", cluster.addresses(), options_of(&cluster.identity));
    let contest = Contest::start(languages, &options).await?;
    for _ in 0..rounds {
        tokio::time::sleep(LOAD_TIME).await;
        cluster.replace_leader().await.map_err(server_failure)?;
    }
    tokio::time::sleep(LOAD_TIME).await;
    contest.finish(GAP_MAX).await
}

async fn killed_server(languages: &[Language], rounds: usize) -> Check<String> {
    let mut server = Server::start_durable().await?;
    let options = format!("addrs={} mode=single", server.address);
    let contest = Contest::start(languages, &options).await?;
    for _ in 0..rounds {
        tokio::time::sleep(restarts::RUN_TIME).await;
        server.restart(End::Kill).await?;
    }
    tokio::time::sleep(LOAD_TIME).await;
    contest.finish(GAP_MAX).await
}

/// Replaces one node after another, as an upgrade does.
async fn rolling(languages: &[Language], rounds: usize) -> Check<String> {
    let mut cluster = ClusterProcess::start().await.map_err(server_failure)?;
    let options = format!("addrs={} {}", cluster.addresses(), options_of(&cluster.identity));
    let contest = Contest::start(languages, &options).await?;
    for _ in 0..rounds {
        cluster.replace_all().await.map_err(server_failure)?;
    }
    tokio::time::sleep(LOAD_TIME).await;
    contest.finish(PLANNED_GAP_MAX).await
}

async fn cuts(languages: &[Language], rounds: usize) -> Check<String> {
    let server = ServerProcess::start(&[]).await.map_err(server_failure)?;
    let proxy = Proxy::start(server.address).await?;
    let options = format!("addrs={} mode=single", proxy.address);
    let contest = Contest::start(languages, &options).await?;
    for number in 0..rounds * CUT_COUNT {
        tokio::time::sleep(CUT_PAUSE).await;
        proxy.cut(number);
    }
    contest.finish(GAP_MAX).await
}

/// Restarts a single server under load, `count` times in order, and reports a line after each part.
/// The drivers must have been built. `previous` are server programs of earlier versions.
pub(crate) async fn judge_restarts(
    languages: &[Language],
    count: usize,
    previous: &[PathBuf],
    report: impl Fn(String),
) -> Check {
    let watch = tokio::spawn(delay::watch());
    let check = restarts::judge(languages, count, previous, report).await;
    watch.abort();
    check
}

/// Starts the driver of each client.
fn drivers(languages: &[Language]) -> Check<Vec<(String, TestContext)>> {
    let start = |language: &Language| Ok((language.name.clone(), driver(language)?));
    languages.iter().map(start).collect()
}

fn driver(language: &Language) -> Check<TestContext> {
    let driver = Arc::new(Driver::start(&language.run, &language.directory)?);
    Ok(TestContext::new(driver, Arc::new(Authority::new()?), &language.name, "losses"))
}

/// Starts the client's driver and opens brokers.
async fn brokers(language: &Language, count: usize, options: &str) -> Check<Vec<Broker>> {
    let context = driver(language)?;
    let mut brokers = Vec::new();
    for _ in 0..count {
        let broker = context.open(options).await?;
        broker.ready().await?;
        brokers.push(broker);
    }
    Ok(brokers)
}

fn server_failure(error: String) -> Failure {
    Failure { expected: "a running server".into(), seen: error }
}

/// Adds the delays of this machine to a time limit.
fn extended(limit: Duration, since: std::time::Instant) -> Duration {
    limit + delay::worst_since(since) * crate::limits::DELAY_COUNT_MAX
}
