//! Logs the busiest of the keys for which acquires have timed out or found the queue full.

use crate::clock::unix_milliseconds;
use crate::driver::Shared;
use crate::driver::overloads::Overload;
use crate::log_targets;
use std::sync::Arc;
use ticketing_engine::requests::statistics::busy_keys::BusyKey;
use tracing::info;

/// Logs the busy keys reported since the last call, and records them for the live page.
pub(crate) fn log(shared: &Shared) {
    for busy in shared.take_busy_keys() {
        let key: Arc<str> = String::from_utf8_lossy(busy.key()).into();
        let BusyKey { timeout_count, refusal_count, waiter_count, holder: grant, .. } = busy;
        let holder = busy.client.unwrap_or_default();
        info!(
            target: log_targets::EXPIRIES,
            key = &*key,
            timeouts = timeout_count,
            refusals = refusal_count,
            waiters = waiter_count,
            token = grant.map(|grant| display(grant.token)),
            name = holder.name.as_deref(),
            application = holder.application(),
            client = holder.address.map(display),
            held = grant.map(|grant| display(format!("{:.1}s", grant.held.as_secs_f64()))),
            "a key was too busy for its callers; check its holder, or spread the work over more \
             keys"
        );

        shared.overloads.add(Overload {
            unix_milliseconds: unix_milliseconds(),
            key,
            timeout_count,
            refusal_count,
            waiter_count,
            holder,
        });
    }
}
