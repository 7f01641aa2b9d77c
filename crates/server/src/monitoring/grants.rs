//! Logs the grants of the keys in `TICKETING_LOG_GRANTS`, and how each grant has ended.

use crate::clock::boot_time;
use crate::config::LoggedKeys;
use crate::driver::Shared;
use crate::limits::{
    GRANT_LINE_COUNT_PER_ROUND_MAX, GRANT_LINE_COUNT_PER_TURN_MAX, GRANT_LOG_LATE_TIME,
    GRANT_LOG_PAUSE, GRANT_LOG_STALL_TIME_MIN,
};
use crate::log_targets;
use crate::os::log;
use std::sync::Arc;
use std::time::Duration;
use ticketing_engine::requests::statistics::grants::GrantRecord;
use ticketing_lock_core::GrantChange;
use tokio::sync::oneshot;
use tokio::task::{self, JoinSet};
use tokio::time::timeout;
use tracing::info;

/// The task that writes the lines. It outlives the server's other tasks, because locks are still
/// released and revoked while the server stops.
pub(crate) struct GrantLogger {
    /// Dropping this tells the task to finish.
    running: oneshot::Sender<()>,
    task: JoinSet<()>,
}

impl GrantLogger {
    /// Must be called before the engine serves its first client or peer. `run` is random, and tells
    /// this process's lines from those of other processes.
    pub(crate) fn start(shared: &Arc<Shared>, keys: &LoggedKeys, run: [u8; 4]) -> Self {
        shared.log_grants(keys.prefixes());
        let prefixes = keys.to_string();
        let run = base16ct::lower::encode_string(&run);
        info!(target: log_targets::GRANTS, prefixes, number = 0, run, "logging grants");

        // A restarted node may have found its leader by the time of the writer's first round.
        let lateness = Lateness::new(boot_time(), shared.is_leaderless());
        let writer = Writer { shared: Arc::clone(shared), run, records: Vec::new(), lateness };
        let (running, stopped) = oneshot::channel();
        let mut task = JoinSet::new();
        task.spawn(writer.log_until(stopped));
        Self { running, task }
    }

    /// Logs the remaining records of an engine that has stopped.
    pub(crate) async fn finish(self) {
        drop(self.running);
        self.task.join_all().await;
    }
}

struct Writer {
    shared: Arc<Shared>,
    run: String,
    /// A buffer that is empty between turns.
    records: Vec<GrantRecord>,
    lateness: Lateness,
}

impl Writer {
    async fn log_until(mut self, mut stopped: oneshot::Receiver<()>) {
        while timeout(GRANT_LOG_PAUSE, &mut stopped).await.is_err() {
            self.lateness.check(boot_time(), self.shared.is_leaderless());
            for _ in 0..GRANT_LINE_COUNT_PER_ROUND_MAX / GRANT_LINE_COUNT_PER_TURN_MAX {
                if !self.log_some() {
                    break;
                }
                task::yield_now().await;
            }
        }

        while self.log_some() {}
    }

    /// Logs the oldest records, and returns whether there may be more.
    fn log_some(&mut self) -> bool {
        let Self { shared, run, records, lateness } = self;
        let taken_at = boot_time();
        log::count_dropped(shared.take_grants(GRANT_LINE_COUNT_PER_TURN_MAX, records));
        let is_full = records.len() == GRANT_LINE_COUNT_PER_TURN_MAX;

        for mut record in records.drain(..) {
            record.is_late |= lateness.check(boot_time(), false);
            log_one(&record, run);
        }

        if !is_full {
            lateness.catch_up(taken_at);
        }
        is_full
    }
}

/// Knows when lines may be about events that happened much earlier. Its times are those of
/// [`boot_time`], so that a suspended machine counts as a stall.
struct Lateness {
    /// When the engine last had no records left. Every record that it has now is younger.
    caught_up_at: Duration,
    late_until: Duration,
}

impl Lateness {
    fn new(now: Duration, is_leaderless: bool) -> Self {
        let mut lateness = Self { caught_up_at: now, late_until: now };
        lateness.check(now, is_leaderless);
        lateness
    }

    /// Returns whether a line that is written `now` is late.
    fn check(&mut self, now: Duration, is_leaderless: bool) -> bool {
        if is_leaderless || now > self.caught_up_at + GRANT_LOG_STALL_TIME_MIN {
            self.late_until = now + GRANT_LOG_LATE_TIME;
        }
        now < self.late_until
    }

    /// Notes that all records from before `time` have been logged.
    fn catch_up(&mut self, time: Duration) {
        self.check(time, false);
        self.caught_up_at = time;
    }
}

/// The logger quotes and escapes strings such as keys. The token is logged as a string too, because
/// most JSON parsers would round such a large number.
fn log_one(record @ GrantRecord { number, token, change, client, .. }: &GrantRecord, run: &str) {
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
                run,
                "a lock was granted"
            );
        }
        GrantChange::Released => "released",
        GrantChange::Expired => "expired",
        GrantChange::Withdrawn => "withdrawn",
        GrantChange::Revoked => "revoked",
    };
    info!(target: log_targets::GRANTS, key, %token, how, number, late, run, "a lock has ended");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_late_for_a_second_after_a_stall_or_a_time_without_a_leader() {
        let mut lateness = Lateness::new(Duration::ZERO, false);
        for (milliseconds, is_leaderless, is_late) in [
            (500, false, false),
            (1_001, false, true),
            (1_500, false, true),
            (2_000, false, true),
            (2_001, false, false),
            (2_100, true, true),
            (2_600, false, true),
            (3_099, false, true),
            (3_100, false, false),
        ] {
            let now = Duration::from_millis(milliseconds);
            assert_eq!(lateness.check(now, is_leaderless), is_late, "at {now:?}");
            lateness.catch_up(now);
        }
    }

    #[test]
    fn lines_are_late_behind_a_backlog_even_if_no_pause_is_long() {
        let mut lateness = Lateness::new(Duration::ZERO, false);
        for milliseconds in (0..4_000).step_by(100) {
            let now = Duration::from_millis(milliseconds);
            assert_eq!(lateness.check(now, false), milliseconds > 500, "at {now:?}");
        }
    }

    #[test]
    fn the_first_lines_of_a_node_are_late_even_if_it_finds_its_leader_immediately() {
        assert!(Lateness::new(Duration::ZERO, true).check(GRANT_LOG_PAUSE, false));
    }
}
