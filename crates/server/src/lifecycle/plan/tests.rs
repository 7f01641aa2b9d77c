//! Tests of the plans.

use super::node;
use super::single::{Facts, Plan, decide};
use crate::config::{OnMissingState, Settings};
use crate::lifecycle::start_error::StartError;
use crate::lifecycle::state_choice::StateChoice;
use crate::limits::{TOKEN_BLOCK_SIZE, TOKEN_LIMIT, TOKENS_PER_MILLISECOND, UNIX_MILLISECONDS_MIN};
use crate::storage::directory::{Origin, StateError};
use crate::storage::durable::Logged;
use crate::storage::foreign::ForeignLocks;
use crate::storage::port_note::Note;
use crate::storage::single::{Predecessor, RunEnd};
use clap::Parser;
use std::sync::LazyLock;
use std::time::Duration;
use ticketing_engine::requests::Persisted;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_lock_core::{LockTable, TableLimits, lease_time};

const LONGEST: Duration = lease_time(LEASE_SECONDS_MAX);
const CLOCK_TOKEN: u64 = UNIX_MILLISECONDS_MIN * TOKENS_PER_MILLISECOND;
/// Unknown, behind the clock, ahead of it by a crash's reserve, and far ahead.
const TOKENS: [u64; 4] = [0, 77, CLOCK_TOKEN + TOKEN_BLOCK_SIZE, 2 * CLOCK_TOKEN];
const LEASE_SECONDS: [u8; 3] = [0, 30, LEASE_SECONDS_MAX];

/// Runs `$body` for every combination of the values.
macro_rules! for_all {
    ($body:block) => { $body };
    ($name:pat in $values:expr, $($rest:tt)*) => { for $name in $values { for_all!($($rest)*) } };
}

fn choice(flags: &str) -> StateChoice {
    StateChoice::of(&Settings::parse_from(["server"].into_iter().chain(flags.split_whitespace())))
}

/// Every kind of settings, and whether it may take a missing record for a first start.
fn choices() -> Vec<(StateChoice, bool)> {
    let mut all = Vec::new();
    for_all!(
        listen in ["127.0.0.1:5225", "127.0.0.1:0", "0.0.0.0:5225"],
        directory in ["", "--state-dir=state", "--state-dir=state --durable=true"],
        value in ["", "grant", "wait", "refuse"],
        {
            let flag = if value.is_empty() { "" } else { "--on-missing-state=" };
            let choice = choice(&format!("--listen={listen} {directory} {flag}{value}"));
            let is_local = listen.ends_with(":0") || cfg!(unix) && listen.starts_with("127.");
            if choice.origin == Origin::Default {
                all.push((StateChoice { has_unrecorded_run: true, ..choice.clone() }, false));
                all.push((choice.without_directory(&"it is broken"), false));
            }
            let is_default = directory.is_empty() && value.is_empty();
            all.push((choice, value == "grant" || is_local && is_default));
        }
    );

    let settings = Settings::parse_from(["server", "--state-dir=state"]);
    all.push((StateChoice::for_init(&settings, "state".into()), true));
    all
}

/// Nothing, and every token with every lease.
fn sources() -> impl Iterator<Item = Option<ForeignLocks>> {
    let with_token = |token| {
        let file = "file".into();
        let locks = ForeignLocks { file, time_left: Duration::ZERO, token };
        LEASE_SECONDS.map(|it| Some(ForeignLocks { time_left: lease_time(it), ..locks.clone() }))
    };
    TOKENS.into_iter().flat_map(with_token).chain([None])
}

fn record(source: &ForeignLocks, end: RunEnd) -> Predecessor {
    let lease_seconds_max =
        LEASE_SECONDS.into_iter().find(|it| lease_time(*it) == source.time_left);
    let lease_seconds_max = lease_seconds_max.expect("one of them");
    let limits = TableLimits { key_count_max: 1, waiters_per_key_max: 1 };
    Predecessor {
        persisted: Persisted { lease_seconds_max, token_ceiling: source.token },
        table: (end == RunEnd::Stopped).then(|| LockTable::new([0; 16], limits)),
        lease_time_left: source.time_left,
        end,
    }
}

/// The facts that a survey finds in a directory with this `log`.
fn facts(choice: &StateChoice, record: Option<Predecessor>, log: Option<Logged>) -> Facts {
    Facts {
        choice: choice.clone(),
        record,
        has_marker: log.is_some(),
        log: None,
        discards_locks: false,
        cluster: None,
        unix_milliseconds: UNIX_MILLISECONDS_MIN,
    }
}

#[test]
fn a_single_server_covers_the_leases_and_tokens_of_every_source() {
    for_all!(
        (choice, may_overrule) in choices(),
        own in sources().filter(|own| own.is_none() || choice.directory.is_some()),
        end in [RunEnd::Crashed, RunEnd::InLog, RunEnd::Stopped, RunEnd::Unknown],
        cluster in sources().filter(|cluster| cluster.is_none() || choice.directory.is_some()),
        clock in [0, UNIX_MILLISECONDS_MIN],
        {
            let case = format!("{choice:?}, {own:?} {end:?}, {cluster:?}, clock {clock}");
            let all = || own.iter().chain(&cluster);
            let token = all().map(|source| source.token).max().unwrap_or(0);
            let assumed = if own.is_none() && !may_overrule { LONGEST } else { Duration::ZERO };
            let lease = all().map(|source| source.time_left).fold(assumed, Duration::max);
            let needs_log = own.is_some() && end == RunEnd::InLog && !choice.is_durable;
            let refuses = own.is_none() && choice.directory.is_some()
                && choice.on_missing == OnMissingState::Refuse;

            let facts = Facts {
                cluster: cluster.clone(),
                unix_milliseconds: clock,
                ..facts(&choice, own.as_ref().map(|own| record(own, end)), None)
            };
            // The next test has these cases.
            if facts.needs_log() {
                continue;
            }
            match decide(facts) {
                Err(StartError::State(StateError::InLog(_))) => assert!(needs_log, "{case}"),
                Err(StartError::State(_)) => assert!(refuses, "{case}"),
                Err(_) => assert!(clock == 0 && token == 0, "{case}"),
                Ok(plan) => {
                    assert!(!needs_log && !refuses && plan.token_floor > 0, "{case}");
                    let floor = token.max(clock * TOKENS_PER_MILLISECOND);
                    assert_eq!(plan.token_floor, floor, "{case}");
                    let longest_wait = lease.max(Duration::from_millis(64));
                    assert!((lease..=longest_wait).contains(&plan.wait), "{case}");
                    let has_locks = own.is_some() && end == RunEnd::Stopped;
                    assert_eq!(plan.previous.table.is_some(), has_locks, "{case}");

                    // A crash right after the start must lose neither.
                    assert!(lease_time(plan.record().lease_seconds_max) >= lease, "{case}");
                    assert_eq!(plan.record().token_ceiling, plan.token_floor, "{case}");
                }
            }
        }
    );
}

/// The port's last server has begun with `token`, and has leases that end at `until`.
#[test]
fn a_single_server_waits_for_the_note_only_if_its_record_is_older() {
    let now = UNIX_MILLISECONDS_MIN;
    for_all!(
        (choice, _) in choices(),
        own in sources().filter(|own| own.is_none() || choice.directory.is_some()),
        end in [RunEnd::Crashed, RunEnd::Stopped, RunEnd::Unknown],
        token in [0, 77, 78, CLOCK_TOKEN, 2 * CLOCK_TOKEN],
        (until, left) in [
            (now - 1, Duration::ZERO),
            (now, Duration::ZERO),
            (now + 40_000, Duration::from_secs(40)),
            // The clock was set back, or the server has crashed.
            (now + 3_600_000, LONGEST),
            (u64::MAX, LONGEST),
        ],
        {
            let case = format!("{choice:?}, {own:?} {end:?}, noted {token} {until}");
            let start = |note| {
                let choice = StateChoice { note, ..choice.clone() };
                decide(facts(&choice, own.as_ref().map(|own| record(own, end)), None))
            };
            let (Ok(without), Ok(plan)) = (start(Note::default()), start(Note { token, until }))
            else {
                assert!(start(Note::default()).is_err(), "a note stops no start: {case}");
                assert!(start(Note { token, until }).is_err(), "nor allows one: {case}");
                continue;
            };

            let is_older = own.as_ref().map_or(0, |own| own.token) < token;
            let is_for_tests = choice.is_explicit && choice.on_missing == OnMissingState::Grant;
            if !is_older || left.is_zero() || is_for_tests {
                assert_eq!(format!("{plan:?}"), format!("{without:?}"), "{case}");
                continue;
            }

            assert_eq!(plan.wait, without.wait.max(left), "{case}");
            assert_eq!(plan.previous.table.is_some(), without.previous.table.is_some(), "{case}");
            assert!(lease_time(plan.record().lease_seconds_max) >= left, "a crash: {case}");
            let is_explained = format!("{:?}", plan.remarks).contains("last server on this port");
            let is_damaged = own.is_some() && end == RunEnd::Unknown;
            assert_eq!(is_explained, choice.directory.is_some() && !is_damaged, "{case}");

            // The noted run's record must look older, and a note must not move the tokens ahead.
            assert!(plan.token_floor > token.min(CLOCK_TOKEN) + TOKEN_BLOCK_SIZE, "{case}");
            assert!(plan.token_floor >= without.token_floor && plan.lead <= without.lead, "{case}");
        }
    );
}

/// A durable server has crashed. Its last token is that of the clock.
#[test]
fn a_log_that_is_not_resumed_is_covered_and_leaves_no_token_ahead_of_the_clock() {
    let in_log = || Predecessor { end: RunEnd::InLog, ..Predecessor::without_locks(77) };
    for_all!(
        choice in [choice("--state-dir=state"), choice("--state-dir=state --durable=true")],
        // The `state` file is intact, damaged or missing.
        record in [|it| Some(it), |_| Some(Predecessor::without_locks(0)), |_| None],
        lease in LEASE_SECONDS.map(lease_time),
        is_damaged in [false, true],
        discards_locks in [false, true],
        cluster in sources().filter(|it| it.as_ref().is_none_or(|it| it.token <= CLOCK_TOKEN)),
        // The port's note is one that `state` knows, one that only the log knows, or a later one.
        noted in [77, 78, CLOCK_TOKEN + 1],
        {
            let record: Option<Predecessor> = record(in_log());
            let note = Note { token: noted, until: u64::MAX };
            let choice = StateChoice { note, ..choice.clone() };
            let case = format!("{record:?} {lease:?} {is_damaged} {discards_locks} {cluster:?}");
            let is_intact = record.as_ref().is_some_and(|run| run.end == RunEnd::InLog)
                && !is_damaged && !discards_locks && noted <= CLOCK_TOKEN;
            let log = match is_damaged {
                true => Logged { token: CLOCK_TOKEN - TOKEN_BLOCK_SIZE, time_left: None },
                false => Logged { token: CLOCK_TOKEN, time_left: Some(lease) },
            };

            let found = facts(&choice, record, Some(log));
            let mut facts = Facts { discards_locks, cluster: cluster.clone(), ..found };
            facts.log = facts.needs_log().then_some(log);
            let plan = match decide(facts) {
                Ok(plan) if plan.previous.end != RunEnd::InLog => plan,
                // The server resumes the log, or leaves it for a durable one.
                Ok(_) | Err(StartError::State(StateError::InLog(_))) => {
                    assert!(cluster.is_none() && !discards_locks && noted <= CLOCK_TOKEN, "{case}");
                    continue;
                }
                Err(error) => panic!("{case}: {error}"),
            };

            assert!(!is_intact || cluster.is_some(), "the log could be resumed: {case}");
            let own = if is_intact { lease } else { LONGEST };
            let wait = cluster.as_ref().map_or(own, |it| it.time_left.max(own));
            assert_eq!(plan.wait, wait, "{case}");
            assert!(plan.token_floor >= CLOCK_TOKEN, "{case}");
            // Otherwise tokens would fall in the next new directory or cluster.
            assert_eq!(plan.lead, Duration::ZERO, "{case}");
        }
    );
}

#[test]
fn a_node_waits_for_every_lease_that_its_cluster_has_not_waited_for() {
    for_all!(
        // A new directory, a former member's, and members with logs.
        (was_member, logged_token) in [(false, None), (true, None)]
            .into_iter()
            .chain(TOKENS[1..].iter().map(|token| (true, Some(*token)))),
        single in sources(),
        cluster in sources(),
        {
            let case = format!("{was_member} {logged_token:?}, {single:?}, {cluster:?}");
            let start = |was_member, logged_token| node::decide(node::Facts {
                directory: Some("state".into()),
                was_member,
                logged_token,
                single: single.clone(),
                cluster: cluster.clone(),
                ..node::Facts::default()
            });

            // A member's cluster has waited for all that came before it. Its log would hide a
            // single server that ran later, which a token that isn't smaller shows.
            let ran_later = |it: &&ForeignLocks| logged_token.is_some_and(|own| own <= it.token);
            let unknown = match was_member {
                true => Vec::from_iter(single.iter().filter(ran_later)),
                false => Vec::from_iter(single.iter().chain(&cluster)),
            };
            let leases = || unknown.iter().map(|source| source.time_left);
            let Ok(plan) = start(was_member, logged_token) else {
                assert!(was_member && leases().any(|it| !it.is_zero()), "no reason: {case}");
                continue;
            };

            let wait = plan.foreign_time_left;
            assert!(leases().all(|lease| lease <= wait), "a second holder: {case}");
            assert!(wait.is_zero() || leases().any(|lease| lease == wait), "too long: {case}");
            assert_eq!(wait.is_zero(), plan.warnings.is_empty(), "{case}");

            // The node has recorded its token, and any token is above 0.
            let restarted = start(true, Some(plan.token_floor_min.max(1)));
            assert!(restarted.is_ok_and(|plan| plan.foreign_time_left.is_zero()), "{case}");
        }
    );
}

#[test]
fn a_second_bootstrap_waits_for_the_grants_of_the_first() {
    for can_write in [false, true] {
        let start = |has_granted| {
            let grant_file_error = (!can_write).then(|| "cannot create it".into());
            let facts = node::Facts { may_bootstrap_again: true, ..node::Facts::default() };
            node::decide(node::Facts { has_granted, grant_file_error, ..facts }).expect("no files")
        };

        let first = start(false);
        assert_eq!([first.assumes_old_leases, !first.warnings.is_empty()], [!can_write; 2]);
        assert!(start(first.leaves_file && can_write).assumes_old_leases);
    }
}

/// The plan of a server that grants if it has no record.
fn after(own: Option<Predecessor>, unix_milliseconds: u64) -> Result<Plan, StartError> {
    static CHOICE: LazyLock<StateChoice> =
        LazyLock::new(|| choice("--state-dir=state --on-missing-state=grant"));
    decide(Facts { unix_milliseconds, ..facts(&CHOICE, own, None) })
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
