//! Detects several independent servers behind one address, such as that of a load balancer.

use std::time::Duration;
use ticketing_client::{AcquireOptions, Broker, Error, ReleaseOutcome};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

/// How many connections to test. With two equally likely servers, the chance that all connections
/// reach the same one is 1 in 128.
pub(crate) const CONNECTION_COUNT: usize = 8;
/// Time to wait for the first connection.
const READY_LIMIT: Duration = Duration::from_secs(5);
/// How long to wait for the remaining connections after the first. They may never succeed if the
/// token has a connection limit.
const OTHERS_LIMIT: Duration = Duration::from_secs(1);

/// Returns the brokers that could connect, at least one, and closes the others.
pub(crate) async fn connected(brokers: &[Broker]) -> Result<Vec<&Broker>, Error> {
    let mut attempts = JoinSet::new();
    for (index, broker) in brokers.iter().cloned().enumerate() {
        attempts.spawn(async move { broker.ready(READY_LIMIT).await.map(|()| index) });
    }
    let mut ready = vec![attempts.join_next().await.expect("a broker").expect("no panic")?];
    let deadline = Instant::now() + OTHERS_LIMIT;
    while let Ok(Some(attempt)) = timeout_at(deadline, attempts.join_next()).await {
        ready.extend(attempt.expect("no panic"));
    }
    for index in (0..brokers.len()).filter(|index| !ready.contains(index)) {
        brokers[index].close().await;
    }
    Ok(ready.into_iter().map(|index| &brokers[index]).collect())
}

/// Tries to acquire `key` through each broker. Returns whether two held it at the same time.
pub(crate) async fn grant_twice(
    brokers: &[&Broker],
    key: &str,
    options: AcquireOptions,
) -> Result<bool, Error> {
    let [first, others @ ..] = brokers else { return Ok(false) };
    if others.is_empty() {
        return Ok(false);
    }

    let ticket = first.acquire(key, options).await?;
    let mut is_granted_again = false;
    for other in others {
        match other.acquire(key, options).await {
            Ok(second) => {
                second.release().await?;
                is_granted_again = true;
                break;
            }
            Err(Error::Timeout) => {}
            Err(error) => return Err(error),
        }
    }

    // A second grant is legitimate if the first one had expired or was lost in a server restart.
    Ok(ticket.release().await? == ReleaseOutcome::Released && is_granted_again)
}
