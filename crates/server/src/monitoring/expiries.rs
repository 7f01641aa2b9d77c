//! Logs the locks that have expired.

use crate::driver::Shared;
use crate::log_targets;
use ticketing_engine::limits::EXPIRY_LOG_PERIOD;
use ticketing_engine::requests::statistics::expiries::{Expiry, ExpiryReport};
use tracing::info;

/// Logs the expiries since the last call. The logger quotes and escapes strings such as keys.
pub(crate) fn log(shared: &Shared) {
    let ExpiryReport { expiries, omitted_count } = shared.take_expiries();
    for expiry @ Expiry { grant, client, .. } in &expiries {
        info!(
            target: log_targets::EXPIRIES,
            key = &*String::from_utf8_lossy(expiry.key()),
            // Log the token as a string, because most JSON parsers would round such a large number.
            token = %grant.token,
            name = client.name.as_deref(),
            application = client.application(),
            client = client.address.map(display),
            held = %format_args!("{:.1}s", grant.held.as_secs_f64()),
            long_hold = grant.is_long_hold,
            keys = grant.key_count,
            waiters = grant.waiter_count,
            "a lock has expired without a release"
        );
    }

    if omitted_count > 0 {
        let seconds = EXPIRY_LOG_PERIOD.as_secs();
        info!(
            target: log_targets::EXPIRIES,
            count = omitted_count,
            "more locks have expired in the last {seconds} s, too many to log"
        );
    }
}
