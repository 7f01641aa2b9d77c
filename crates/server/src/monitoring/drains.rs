//! Logs a periodic warning while a drain lasts. Every node does so, whichever one received the
//! `drain` command.

use crate::driver::warning_limit::WarningLimit;
use crate::limits::DRAIN_LOG_PAUSE;
use crate::log_targets;
use ticketing_lock_core::Instant;
use tracing::{info, warn};

#[derive(Debug, Default)]
pub(crate) struct DrainLog {
    /// When the drain was first logged, and the limit on its reminders. `None` without a drain.
    logged: Option<(Instant, WarningLimit)>,
}

impl DrainLog {
    pub(crate) fn update(&mut self, is_draining: bool, now: Instant) {
        if !is_draining {
            if self.logged.take().is_some() {
                info!(target: log_targets::DRAINS, "the drain has ended");
            }
            return;
        }

        let (first, limit) = self.logged.get_or_insert_with(|| (now, WarningLimit::default()));
        if limit.allows(now, DRAIN_LOG_PAUSE) {
            warn!(
                target: log_targets::DRAINS,
                seconds = first.until(now).as_secs(),
                "draining: nothing new is granted until `ticketing-server drain --cancel`; ask \
                 whoever started the drain before you cancel it"
            );
        }
    }
}
