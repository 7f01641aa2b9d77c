//! Logs the grants of the keys in `TICKETING_LOG_GRANTS`, and how each grant has ended.

use crate::config::LoggedKeys;
use crate::driver::Shared;
use crate::limits::{
    GRANT_LINE_COUNT_PER_ROUND_MAX, GRANT_LINE_COUNT_PER_TURN_MAX, GRANT_LOG_PAUSE,
};
use crate::log_targets;
use crate::os::log;
use std::sync::Arc;
use ticketing_engine::requests::statistics::grants::GrantRecord;
use ticketing_lock_core::GrantChange;
use tokio::task::{self, JoinSet};
use tokio::time;
use tracing::info;

/// The task that writes the lines. It outlives the server's other tasks, because locks are still
/// released and revoked while the server stops.
pub(crate) struct GrantLogger {
    shared: Arc<Shared>,
    task: JoinSet<()>,
}

impl GrantLogger {
    /// Must be called before the engine serves its first client or peer.
    pub(crate) fn start(shared: &Arc<Shared>, keys: &LoggedKeys) -> Self {
        shared.log_grants(keys.prefixes());
        let prefixes = keys.to_string();
        info!(target: log_targets::GRANTS, prefixes, number = 0, "logging grants");

        let mut task = JoinSet::new();
        task.spawn(log_for_ever(Arc::clone(shared)));
        Self { shared: Arc::clone(shared), task }
    }

    /// Logs the remaining records of an engine that has stopped.
    pub(crate) async fn finish(mut self) {
        self.task.shutdown().await;
        let mut records = Vec::new();
        while log_some(&self.shared, &mut records) {}
    }
}

async fn log_for_ever(shared: Arc<Shared>) {
    let mut records = Vec::new();
    loop {
        for _ in 0..GRANT_LINE_COUNT_PER_ROUND_MAX / GRANT_LINE_COUNT_PER_TURN_MAX {
            if !log_some(&shared, &mut records) {
                break;
            }
            task::yield_now().await;
        }
        time::sleep(GRANT_LOG_PAUSE).await;
    }
}

/// Logs the oldest records, and returns whether there may be more. `records` is an empty buffer.
fn log_some(shared: &Shared, records: &mut Vec<GrantRecord>) -> bool {
    log::count_dropped(shared.take_grants(GRANT_LINE_COUNT_PER_TURN_MAX, records));
    let is_full = records.len() == GRANT_LINE_COUNT_PER_TURN_MAX;
    records.drain(..).for_each(|record| log_one(&record));
    is_full
}

/// The logger quotes and escapes strings such as keys. The token is logged as a string too, because
/// most JSON parsers would round such a large number.
fn log_one(record @ GrantRecord { number, token, change, client, .. }: &GrantRecord) {
    let key = &*String::from_utf8_lossy(record.key());
    let late = record.is_late.then_some(true);
    let how = match change {
        GrantChange::Granted(_) => {
            return info!(
                target: log_targets::GRANTS,
                key,
                %token,
                name = client.name.as_deref(),
                application = client.application(),
                client = client.address.map(display),
                number,
                late,
                "a lock was granted"
            );
        }
        GrantChange::Released => "released",
        GrantChange::Expired => "expired",
        GrantChange::Withdrawn => "withdrawn",
        GrantChange::Revoked => "revoked",
    };
    info!(target: log_targets::GRANTS, key, %token, how, number, late, "a lock has ended");
}
