//! Tests of the plans.

use super::single::{Facts, Plan, decide};
use crate::config::Settings;
use crate::lifecycle::start_error::StartError;
use crate::lifecycle::state_choice::StateChoice;
use crate::limits::{TOKEN_BLOCK_SIZE, TOKEN_LIMIT, TOKENS_PER_MILLISECOND, UNIX_MILLISECONDS_MIN};
use crate::storage::single::{Predecessor, RunEnd};
use clap::Parser;
use std::sync::LazyLock;
use std::time::Duration;
use ticketing_engine::requests::Persisted;

fn choice(flags: &str) -> StateChoice {
    StateChoice::of(&Settings::parse_from(["server"].into_iter().chain(flags.split_whitespace())))
}

/// The plan of a server that grants if it has no record.
fn after(own: Option<Predecessor>, unix_milliseconds: u64) -> Result<Plan, StartError> {
    static CHOICE: LazyLock<StateChoice> =
        LazyLock::new(|| choice("--state-dir=state --on-missing-state=grant"));
    decide(Facts { choice: CHOICE.clone(), own, cluster: None, unix_milliseconds })
}

fn crashed(token_ceiling: u64) -> Predecessor {
    let persisted = Persisted { lease_seconds_max: 0, token_ceiling };
    Predecessor { persisted, table: None, lease_time_left: Duration::ZERO, end: RunEnd::Crashed }
}

/// What an operator or a fault does between two runs.
#[test]
fn tokens_grow_whatever_happens_to_the_state_directory() {
    // The file, if there is one, and the last token of all runs.
    let (mut file, mut last) = (None, 0);
    let mut clock = UNIX_MILLISECONDS_MIN;
    for step in 0..4_000_u64 {
        let predecessor = match step.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 61 {
            // The directory is switched off for this run, and the old file stays.
            0 => None,
            // The file was removed or damaged.
            1 => {
                file = None;
                Some(Predecessor::without_locks(0))
            }
            _ => file.map(crashed),
        };
        clock += 1;
        let is_unknown = predecessor.as_ref().is_some_and(|known| known.end == RunEnd::Unknown);
        let start = after(predecessor, clock).expect("a clock that is right");
        assert!(start.token_floor >= last, "step {step}");
        assert_eq!(start.lead, Duration::ZERO, "tokens never stay ahead of the clock");
        // Most runs crash soon, as in a crash loop.
        let wait = if is_unknown { Duration::ZERO } else { start.wait };
        assert!(wait <= Duration::from_millis(TOKEN_BLOCK_SIZE / TOKENS_PER_MILLISECOND));
        clock += wait.as_millis() as u64;
        last = start.token_floor + TOKENS_PER_MILLISECOND - 1;
        if step.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 61 != 0 {
            file = Some(start.token_floor + TOKEN_BLOCK_SIZE);
        }
    }
}

#[test]
fn tokens_go_on_above_the_earlier_ones_when_the_clock_was_set_back() {
    let hour = 3_600_000;
    let mut ceiling = (UNIX_MILLISECONDS_MIN + hour) * TOKENS_PER_MILLISECOND;
    let mut leads = Vec::new();
    for crash in 0..100 {
        // The machine is so fast that no time passes between the waits.
        let clock = UNIX_MILLISECONDS_MIN + crash * 64;
        let start = after(Some(crashed(ceiling)), clock).expect("the clock is not needed");
        assert_eq!(start.token_floor, ceiling);
        leads.push(start.lead);
        ceiling = start.token_floor + TOKEN_BLOCK_SIZE;
    }
    assert!(leads[0] > Duration::from_secs(3_500));
    assert!(leads.iter().all(|lead| *lead <= leads[0]), "crashes do not add up");
}

#[test]
fn a_clock_that_cannot_be_right_is_refused_unless_a_state_file_has_the_tokens() {
    let too_late = TOKEN_LIMIT / TOKENS_PER_MILLISECOND;
    for clock in [0, UNIX_MILLISECONDS_MIN - 1, too_late, u64::MAX] {
        for unknown in [None, Some(Predecessor::without_locks(0))] {
            let error = after(unknown, clock).expect_err("a wrong clock");
            assert!(error.to_string().contains("set the clock"), "{error}");
        }
        let start = after(Some(crashed(1 << 61)), clock).expect("the file is enough");
        assert_eq!(start.token_floor, 1 << 61);
    }
    for clock in [UNIX_MILLISECONDS_MIN, too_late - 1] {
        let start = after(None, clock).expect("a possible clock");
        assert_eq!(start.token_floor, clock * TOKENS_PER_MILLISECOND);
    }
}
