//! `ticketing lock`: acquires the lock, runs the command and releases the lock.

use crate::args::Lock;
use crate::clock;
use crate::duration::write;
use crate::exit::{self, Failure, USAGE};
use crate::messages::Messages;
use crate::settings::FENCING_TOKEN_VARIABLE;
use crate::signals::Signals;
use crate::supervise::{Deadlines, KILL_MARGIN, Supervisor};
use std::convert::Infallible;
use std::future::pending;
use std::io::{self, IsTerminal};
use std::process::ExitCode;
use std::time::Duration;
use ticketing_client::{AcquireOptions, Error, ReleaseOutcome, TicketSet};
use tokio::time::sleep;

/// Longest default time between TERM and KILL. The default is a tenth of the lease.
const GRACE_MAX: Duration = Duration::from_secs(5);
/// Shorter waits are not reported.
const SILENT_WAIT: Duration = Duration::from_millis(300);

pub(crate) async fn run(lock: Lock, messages: &Messages) -> Result<ExitCode, Failure> {
    let grace = lock.grace.unwrap_or((lock.lease / 10).min(GRACE_MAX));
    let options = options(&lock, grace)?;
    // From here on, signals do not end this process.
    let mut signals = Signals::listen()?;
    let broker = lock.settings.broker()?;
    let acquired = tokio::select! {
        acquired = broker.acquire_set(&lock.keys, options) => acquired,
        never = report_wait(&lock, messages) => match never {},
        signal = signals.next() => {
            broker.close().await;
            return Ok(exit::of_signal(signal));
        }
    };
    let ticket = match acquired {
        Ok(ticket) => ticket,
        Err(error) => {
            // Closing waits for the release of a grant that came too late.
            broker.close().await;
            return Err(lock.settings.explain(error));
        }
    };
    let deadlines = Deadlines::new(ticket.valid_before().into(), grace);
    let supervisor =
        Supervisor { deadlines, signals: &mut signals, messages, passes_token: lock.pass_token };
    let end = supervisor.run(&lock.command, variables(&ticket)).await;
    if end.is_over {
        release(&ticket, messages).await;
    }
    // Closing the broker first keeps the dropped ticket from being released: remaining processes
    // may still use the protected resource, and an unanswered release has taken long enough.
    broker.close().await;
    drop(ticket);
    end.status.map(exit::of_status)
}

/// Reports on a terminal that the program waits. Scripts and logs get no such line.
async fn report_wait(lock: &Lock, messages: &Messages) -> Infallible {
    if !lock.wait.is_zero() && io::stderr().is_terminal() {
        sleep(SILENT_WAIT).await;
        let keys = lock.keys.join(", ");
        // The protocol has whole seconds.
        let seconds = lock.wait.as_millis().div_ceil(1000);
        messages.say(format_args!("waiting for {keys}, {seconds}s at most"));
    }
    pending().await
}

fn options(lock: &Lock, grace: Duration) -> Result<AcquireOptions, Failure> {
    let reserve = grace.saturating_add(KILL_MARGIN);
    let budget = lock.budget.saturating_add(reserve);
    if budget >= lock.lease {
        let problem = format!(
            "--lease {}: it must be longer than --budget {} plus {} to end the command (--grace)",
            write(lock.lease),
            write(lock.budget),
            write(reserve)
        );
        return Err(Failure::new(USAGE, problem));
    }
    Ok(AcquireOptions::new().wait(lock.wait).lease(lock.lease).budget(budget))
}

fn variables(ticket: &TicketSet) -> [(&'static str, String); 2] {
    // Read the wall clock first: a delay between the two reads then makes the result earlier.
    let now = clock::unix_now();
    let valid_before = (now + ticket.remaining()).as_millis();
    [
        (FENCING_TOKEN_VARIABLE, ticket.token().to_string()),
        ("TICKETING_VALID_BEFORE", valid_before.to_string()),
    ]
}

/// Releases the lock. A failure is reported but does not change the exit code, because the command
/// is done and the lock ends with its lease.
async fn release(ticket: &TicketSet, messages: &Messages) {
    match ticket.release().await {
        Ok(ReleaseOutcome::Released) => {}
        Ok(ReleaseOutcome::NotHeld) => {
            messages.say(
                "the lock was no longer held when the command ended: its lease had ended, or the \
                 server had restarted; check the fencing token in the database, and use a longer \
                 --lease",
            );
        }
        Err(Error::ReleaseUnconfirmed) => messages.say(Error::ReleaseUnconfirmed),
        Err(error) => {
            messages.say(format_args!("not released: {error}; the lock ends with its lease"));
        }
    }
}
