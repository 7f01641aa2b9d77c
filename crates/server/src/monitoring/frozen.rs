//! Logs frozen clients, whose waiters were skipped because the client had been silent for too long.

use crate::driver::Shared;
use crate::log_targets;
use tracing::warn;

/// Logs the frozen clients reported since the last call.
pub(crate) fn log(shared: &Shared) {
    for (client, silence) in shared.take_skipped() {
        warn!(
            target: log_targets::FROZEN,
            name = client.name.as_deref(),
            application = client.application(),
            client = client.address.map(display),
            silent = %format_args!("{:.1}s", silence.as_secs_f64()),
            "a waiter has lost its turn, because its client was silent for longer than its lease; \
             check whether that process is paused, blocked or cut off"
        );
    }
}
