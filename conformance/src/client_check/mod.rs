//! `client`: checks a client of any design against the rules of `docs/src/write-a-client.md`.
//!
//! Each case gets its own driver process. A script creates a situation on the stage, and the judge
//! then searches the recorded history for a broken rule.
//!
//! The check has its own mock server, which assumes nothing about a client's design. Any delay in a
//! history counts in the client's favour.

mod cases;
mod history;
mod judge;
mod message;
mod network;
mod report;
mod rule;
mod scripts;
mod server;
mod stage;

use cases::{CASES, Case, PLAIN, TRUSTED_TLS};
use report::{Report, Verdict};
use rule::Rule;
use stage::{Stage, Stop};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// More runtimes don't start in time on a busy machine.
const DRIVER_COUNT_AT_ONCE: usize = 4;
/// How often a case is played if it misses its point.
const ATTEMPT_COUNT_MAX: usize = 3;
/// How long to watch for requests that the client sends after its last outcome.
const LINGER_TIME: Duration = Duration::from_millis(100);

/// Runs the plain case, and then those whose names contain `filter`. Returns whether none failed.
pub(crate) async fn check(command: &str, filter: &str) -> Result<bool, String> {
    let cases = chosen(filter)?;
    let mut report = Report::default();

    let plain = run(command, &PLAIN).await;
    report.add(&PLAIN, &plain);
    if plain.played.is_err() {
        return report.close();
    }

    let places = Arc::new(Semaphore::new(DRIVER_COUNT_AT_ONCE));
    let mut running = Vec::new();
    for &case in &cases {
        let places = Arc::clone(&places);
        let command = command.to_owned();
        running.push(tokio::spawn(async move {
            let _place = places.acquire().await;
            run(&command, case).await
        }));
    }

    let mut has_tls = false;
    for (case, task) in cases.into_iter().zip(running) {
        let mut verdict = task.await.map_err(|error| error.to_string())?;
        has_tls |= case.name == TRUSTED_TLS && verdict.played.is_ok();
        if case.subject == Rule::Tls && !has_tls && verdict.played.is_ok() {
            verdict.played = Err(Stop::Skipped("The client refuses a good certificate too."));
        }
        report.add(case, &verdict);
    }
    report.close()
}

fn chosen(filter: &str) -> Result<Vec<&'static Case>, String> {
    let is_named = |case: &Case| case.name.contains(filter);
    if !CASES.iter().any(is_named) && !is_named(&PLAIN) {
        let names: Vec<_> = CASES.iter().map(|case| case.name).collect();
        return Err(format!("no case matches `{filter}`; there are plain, {}", names.join(", ")));
    }

    let needs_tls = CASES.iter().any(|case| is_named(case) && case.subject == Rule::Tls);
    Ok(CASES.iter().filter(|it| is_named(it) || (needs_tls && it.name == TRUSTED_TLS)).collect())
}

async fn run(command: &str, case: &Case) -> Verdict {
    for _ in 1..ATTEMPT_COUNT_MAX {
        let verdict = attempt(command, case).await;
        if !matches!(verdict.played, Err(Stop::Missed(_))) {
            return verdict;
        }
    }
    attempt(command, case).await
}

async fn attempt(command: &str, case: &Case) -> Verdict {
    let mut stage = match Stage::start(command) {
        Ok(stage) => stage,
        Err(error) => {
            let played = Err(Stop::Broken(format!("The driver could not be started: {error}.")));
            return Verdict { played, transcript: Vec::new() };
        }
    };

    let played = (case.script)(&mut stage).await;
    let lingered = stage.pause(LINGER_TIME).await;
    stage.stop().await;

    let history = &stage.server.history;
    let played = match played.and(lingered) {
        // A driver that exits may give back the locks of its callers.
        Err(broken @ Stop::Broken(_)) => Err(broken),
        played => judge::judge(history, case.subject).map_err(Stop::Failed).and(played),
    };
    Verdict { played, transcript: history.transcript() }
}
