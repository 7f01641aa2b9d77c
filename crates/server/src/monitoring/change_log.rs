//! Logs the changes of a state that may flap, without flooding the log or losing the final state.

use crate::driver::warning_limit::WarningLimit;
use crate::limits::{CHANGE_LOG_BURST_COUNT_MAX, WARNING_PAUSE};
use ticketing_lock_core::Instant;
use tracing::Level;

type Line = Box<dyn FnOnce(Option<u64>) + Send>;

/// Logs the changes of one state. Over the rate limit, it holds back the newest line of each level
/// and counts the others, so a recovery can't hide the error before it. Dropping it logs the lines
/// that are held back.
#[derive(Default)]
pub(crate) struct ChangeLog {
    /// For errors, warnings and other lines. With a shared limit, routine lines would delay the
    /// first error of an outage, even if the log's filter hides them.
    limits: [WarningLimit<CHANGE_LOG_BURST_COUNT_MAX>; 3],
    /// Oldest first.
    held: Vec<(Level, Line)>,
    skipped_count: u64,
}

impl ChangeLog {
    /// Adds a log statement, which receives the number of lines skipped before it, if any.
    pub(crate) fn add(
        &mut self,
        level: Level,
        now: Instant,
        line: impl FnOnce(Option<u64>) + Send + 'static,
    ) {
        self.skipped_count += self.held.extract_if(.., |(held, _)| *held == level).count() as u64;
        self.held.push((level, Box::new(line)));
        self.flush_if_due(now);
    }

    /// Logs the lines that are held back, as soon as the limit of one of them allows it. Call this
    /// regularly.
    pub(crate) fn flush_if_due(&mut self, now: Instant) {
        let [errors, warnings, others] = &self.limits;
        let limit = |level| match level {
            Level::ERROR => errors,
            Level::WARN => warnings,
            _ => others,
        };

        if self.held.iter().any(|(level, _)| limit(*level).allows(now, WARNING_PAUSE)) {
            self.flush();
        }
    }

    fn flush(&mut self) {
        for (_, line) in self.held.drain(..) {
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
    use std::sync::mpsc::{Receiver, channel};

    const BURST_COUNT: usize = CHANGE_LOG_BURST_COUNT_MAX as usize;

    /// Adds a line for each level at the same instant. The receiver gets those that are logged.
    fn flood(levels: impl Iterator<Item = Level>) -> (ChangeLog, Receiver<Level>) {
        let (sender, lines) = channel();
        let mut log = ChangeLog::default();
        for level in levels {
            let sender = sender.clone();
            log.add(level, Instant::from_nanos(0), move |_| sender.send(level).expect("open"));
        }
        (log, lines)
    }

    #[test]
    fn a_flood_hides_no_level() {
        let levels = [Level::ERROR, Level::WARN, Level::INFO];
        let (log, lines) = flood(levels.into_iter().cycle().take(3 * (BURST_COUNT + 2)));
        assert_eq!(lines.try_iter().count(), 3 * BURST_COUNT);

        drop(log);
        assert!(lines.try_iter().eq(levels));
    }

    #[test]
    fn a_flood_of_routine_lines_delays_no_error() {
        let routine = std::iter::repeat_n(Level::INFO, BURST_COUNT + 5);
        let (_log, lines) = flood(routine.chain([Level::ERROR; 2]));
        assert!(lines.try_iter().skip(BURST_COUNT).eq([Level::INFO, Level::ERROR, Level::ERROR]));
    }

    #[test]
    fn a_flood_ends_with_its_last_line_and_the_number_skipped() {
        let (sender, lines) = channel();
        let line = |number: u32| {
            let sender = sender.clone();
            move |skipped| sender.send((number, skipped)).expect("open")
        };
        let burst = CHANGE_LOG_BURST_COUNT_MAX;
        let start = Instant::from_nanos(0);
        let mut log = ChangeLog::default();

        (0..=burst + 500).for_each(|number| log.add(Level::INFO, start, line(number)));
        log.flush_if_due(start.after(WARNING_PAUSE / 2));
        assert!(lines.try_iter().eq((0..burst).map(|number| (number, None))));

        let later = start.after(WARNING_PAUSE);
        log.flush_if_due(later);
        (1..=2).for_each(|number| log.add(Level::INFO, later, line(number)));
        assert!(lines.try_iter().eq([(burst + 500, Some(500))]));

        drop(log);
        assert!(lines.try_iter().eq([(2, Some(1))]));
    }
}
