//! Logs the changes of a state that may flap, without flooding the log or losing the final state.

use crate::driver::warning_limit::WarningLimit;
use crate::limits::{CHANGE_LOG_BURST_COUNT_MAX, WARNING_PAUSE};
use ticketing_lock_core::Instant;

/// Logs the changes of one state. Over the rate limit, it holds back the newest line and counts
/// the lines that this replaces. Dropping it logs the line that is held back.
#[derive(Default)]
pub(crate) struct ChangeLog {
    limit: WarningLimit<CHANGE_LOG_BURST_COUNT_MAX>,
    newest: Option<Box<dyn FnOnce(Option<u64>) + Send>>,
    skipped_count: u64,
}

impl ChangeLog {
    /// Adds a log statement, which receives the number of lines skipped before it, if any.
    pub(crate) fn add(&mut self, now: Instant, line: impl FnOnce(Option<u64>) + Send + 'static) {
        if self.newest.replace(Box::new(line)).is_some() {
            self.skipped_count += 1;
        }
        self.flush_if_due(now);
    }

    /// Logs the line that is held back, if the limit allows it by now. Call this regularly.
    pub(crate) fn flush_if_due(&mut self, now: Instant) {
        if self.newest.is_some() && self.limit.allows(now, WARNING_PAUSE) {
            self.flush();
        }
    }

    fn flush(&mut self) {
        if let Some(line) = self.newest.take() {
            line(Some(std::mem::take(&mut self.skipped_count)).filter(|count| *count > 0));
        }
    }
}

impl Drop for ChangeLog {
    fn drop(&mut self) {
        self.flush();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_ends_with_its_last_line_and_the_number_skipped() {
        let (sender, lines) = std::sync::mpsc::channel();
        let line = |number: u32| {
            let sender = sender.clone();
            move |skipped| sender.send((number, skipped)).expect("open")
        };
        let burst = CHANGE_LOG_BURST_COUNT_MAX;
        let start = Instant::from_nanos(0);
        let mut log = ChangeLog::default();

        (0..=burst + 500).for_each(|number| log.add(start, line(number)));
        log.flush_if_due(start.after(WARNING_PAUSE / 2));
        assert!(lines.try_iter().eq((0..burst).map(|number| (number, None))));

        let later = start.after(WARNING_PAUSE);
        log.flush_if_due(later);
        (1..=2).for_each(|number| log.add(later, line(number)));
        assert!(lines.try_iter().eq([(burst + 500, Some(500))]));

        drop(log);
        assert!(lines.try_iter().eq([(2, Some(1))]));
    }
}
