//! Random logs of a cluster with one wrong clock, judged by who really held the key.

use super::*;
use crate::commands::history::timeline::Row;
use std::time::Duration;
use ticketing_test_models::seeds;

const LOCK_COUNT: u64 = 60;
const QUESTION_COUNT: usize = 20;
const LIMIT_DEFAULT: usize = 10;

/// The SplitMix64 generator.
struct Dice(u64);

impl Dice {
    fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % end
    }

    fn choose(&mut self, values: &[u64]) -> u64 {
        values[self.below(values.len() as u64) as usize]
    }
}

fn moment(milliseconds: u64) -> Time {
    time("0").plus(Duration::from_millis(milliseconds))
}

/// Writes one node's log. `events` has the true time of each grant and end in milliseconds, and
/// `clock` is what the node shows at the true time 0.
fn node_log(run: u64, events: &[u64], clock: u64, dice: &mut Dice) -> String {
    let delay_max = dice.choose(&[10, 100, 500]);
    // After the first lock, the node may be paused, and it may lose lines.
    let pause_start = events[2] + dice.below(events[events.len() - 1]);
    let pause = pause_start..pause_start + dice.choose(&[0, 2_000]);
    let lost_start = 3 + dice.below(events.len() as u64);
    let lost = lost_start..lost_start + dice.choose(&[0, 0, 5, 1_000]);

    let mut log = String::new();
    let mut write = |run: String, number: u64, written: u64, is_late: bool| {
        let is_end = number.is_multiple_of(2);
        let object = json!({
            "timestamp": moment(clock + written).to_string(),
            "message": if is_end { "a lock has ended" } else { "a lock was granted" },
            "key": KEY,
            "token": u64::div_ceil(number, 2),
            "how": "released",
            "number": number,
            "late": is_late,
            "run": run,
            "target": log_targets::GRANTS,
        });
        writeln!(log, "{object}").expect("a string takes any text");
    };

    let mut written = 0;
    let kept = (1..).zip(events).filter(|(number, _)| !lost.contains(number));
    for (number, event) in kept.clone() {
        let is_late = pause.contains(event);
        written = written.max(if is_late { pause.end } else { event + dice.below(delay_max) });
        write(run.to_string(), number, written, is_late);
    }

    // After a restart, the node may log the same events again.
    if dice.below(2) == 0 {
        kept.for_each(|(number, _)| write(format!("1{run}"), number, written + 1_000, true));
    }
    log
}

fn check(seed: u64) {
    /// Leaves room for a clock that is slow.
    const START_MILLISECONDS: u64 = 60_000;

    let mut dice = Dice(seed);
    let step_max = dice.choose(&[5, 100, 2_000, 10_000]);
    let mut events = vec![0];
    while (events.len() as u64) < 2 * LOCK_COUNT {
        events.push(events[events.len() - 1] + 1 + dice.below(step_max));
    }

    // Line delays can hide an error of up to a second.
    let error = dice.choose(&[0, 1_001, 3_000, 60_000]);
    let wrong_clock = dice.choose(&[START_MILLISECONDS - error, START_MILLISECONDS + error]);
    let clocks = [wrong_clock, START_MILLISECONDS, START_MILLISECONDS];
    let logs: Vec<_> = (0..dice.choose(&[2, 3]))
        .map(|run| node_log(run, &events, clocks[run as usize], &mut dice))
        .collect();
    let mut record = record_of(
        &logs.iter().map(String::as_str).collect::<Vec<_>>(),
        KEY,
        Time::MAX,
        LIMIT_DEFAULT,
    );

    for row in timeline::rows(&record) {
        let Row::Lock(row) = row else { continue };
        let granted = moment(START_MILLISECONDS + events[2 * row.token as usize - 2]);
        let latest = row.granted.latest().plus(clocks::LINE_DELAY_MAX);
        assert!(granted <= latest, "the grant of token {} is dated too early", row.token);
    }

    for _ in 0..QUESTION_COUNT {
        let token = 1 + dice.below(LOCK_COUNT);
        let (granted, ended) = (events[2 * token as usize - 2], events[2 * token as usize - 1]);
        record.window.at = moment(START_MILLISECONDS + granted + dice.below(ended - granted));
        let rows = timeline::rows(&record);
        let answer = || format::text(&rows, Some(record.window.at));
        assert!(is_honest(&rows, token, record.window.at), "token {token} held:\n{}", answer());
    }
}

/// Whether the rows name only `holder`, or else admit that they don't know.
fn is_honest(rows: &[Row<'_>], holder: u64, at: Time) -> bool {
    let mut named = Vec::new();
    let mut is_in_gap = false;
    for row in rows {
        match row {
            Row::Lock(row) if row.is_uncertain => return true,
            Row::Lock(row) if row.granted.time() <= at => match row.ended {
                Some(ended) if at < ended.time() => named.push(row.token),
                None if row.token == holder => named.push(row.token),
                _ => {}
            },
            Row::Gap { from, to } => {
                // The line at which a gap begins may itself be late.
                let from = from.map(|from| from.minus(clocks::LINE_DELAY_MAX));
                is_in_gap |= from <= Some(at) && to.is_none_or(|to| at <= to);
            }
            _ => {}
        }
    }
    named == [holder] || named.is_empty() && is_in_gap
}

#[test]
fn no_answer_hides_the_holder_or_names_a_wrong_one_without_saying_so() {
    seeds::run(200, check);
}
