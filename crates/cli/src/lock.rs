//! `ticketing lock`: acquires the lock, runs the command and releases the lock.

use crate::args::Lock;
use crate::exit::{self, CUT_OFF, Code, Failure, NOT_ACQUIRED, SUCCESS};
use crate::front::Keeper;
use crate::messages::Messages;
use crate::minimum_hold::MinimumHold;
use crate::processes::{Processes, Variable};
use crate::progress::{Progress, report_outages};
use crate::settings::{FENCING_TOKEN_VARIABLE, TOKEN_VARIABLE, URL_VARIABLE};
use crate::signals::{self, Signals};
use crate::supervise::Supervisor;
use crate::terms::{Terms, unix_end};
use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use ticketing_client::{Broker, Error, ErrorCode, ReleaseOutcome, TicketSet};
use tokio::sync::Notify;
use tokio::time::Instant;

/// Minimum wait for the lock while probing the minimum-hold key. If our probe makes the lock's
/// holder skip its run, this gives it time to release the lock to us.
const WAIT_MIN: Duration = Duration::from_secs(1);
const TOO_LATE_FOR_BUDGET: &str = "the lock was granted with too little of its lease left, so the \
                                   command was not run; try again, or use a shorter --budget";
const LEASE_RAN_OUT: &str = "the lease ran out before this process could use the lock, as after a \
                             pause, so the command was not run; try again, and use a longer \
                             --lease if it happens again";
const NESTED: &str = "timed out waiting for the lock. If the `ticketing lock` around this call has \
                      the same key, waiting longer cannot help, so move the work into a script \
                      without a lock, call that under the outer lock, and keep this lock for runs \
                      without the outer one; ticketing-server locks shows who holds the key";

/// The locks that were granted.
#[derive(Default)]
struct Held {
    lock: Option<TicketSet>,
    minimum_hold: Option<TicketSet>,
}

pub(crate) async fn run(
    lock: Lock,
    keeper: Option<Keeper>,
    messages: &Messages,
) -> Result<Code, Failure> {
    let mut terms = Terms::of(&lock)?;
    let minimum_hold = |time| MinimumHold::of(&lock.keys(), time, lock.skip_exit_code.into());
    let minimum_hold = lock.hold_min.as_ref().map(minimum_hold).transpose()?;

    // The default client name shows the PID of the process that the caller started, because that is
    // the process an operator should signal.
    let pid = keeper.as_ref().map_or_else(std::process::id, Keeper::front_pid);
    #[cfg_attr(windows, allow(unreachable_code, reason = "Windows has no keeper"))]
    let (relay, front) = keeper.map(|keeper| (keeper.relay, keeper.front)).unzip();

    // From here on, signals such as SIGTERM are caught instead of terminating this process.
    let mut signals = Signals::listen(relay)?;
    let children = signals::listen_to_children()?;

    let progress = Progress::default();
    let builder = lock.settings.builder(messages)?.listener(progress.listener());
    let program = shown_program(&lock.command[0]);
    let broker = builder.client_name_flag(lock.client_name.as_deref(), pid, &program).build();
    let broker = broker.map_err(|error| lock.settings.explain(error))?;

    let mut held = Held::default();
    let started = tokio::select! {
        biased;
        signal = signals.next() => Err(Ok(exit::of_signal(signal.number))),
        acquired = held.acquire(&broker, &lock, &mut terms, minimum_hold) => acquired.map_err(Err),
        never = progress.report(&lock, messages) => match never {},
        never = progress.report_refusal(&lock, messages) => match never {},
        never = report_outages(&broker, messages) => match never {},
    };

    let started = started.and_then(|ticket| {
        let variables = variables(ticket, &terms, &lock);
        Ok((ticket, Processes::start(&lock.command, &variables, front).map_err(Err)?))
    });
    let (ticket, processes) = match started {
        Ok(started) => started,
        Err(outcome) => {
            // The command never ran, so release the locks to let another host run it. `close` waits
            // for the releases.
            drop(held);
            broker.close().await;
            return outcome;
        }
    };

    let end = Supervisor::new(processes, ticket, terms, &mut signals, children, messages).run();
    let end = end.await;
    let was_lost = end.is_over && release(ticket, messages).await;

    // Close the broker first, so that dropping the tickets doesn't release them. The minimum hold
    // must stay, surviving processes may still be using the protected resource, and if the release
    // above got no answer, we have waited long enough.
    broker.close().await;
    drop(held);
    Ok(if was_lost && end.code == SUCCESS { CUT_OFF } else { end.code })
}

/// Returns the part of the command's first word that is safe to show in the client name. By
/// mistake, that word can be a whole quoted command line or an assignment, which may contain
/// secrets.
fn shown_program(word: &OsStr) -> PathBuf {
    if Path::new(word).is_file() {
        return word.into();
    }
    let text = word.to_string_lossy();
    text.split_whitespace().next().filter(|first| !first.contains('=')).unwrap_or_default().into()
}

impl Held {
    /// Acquires the lock, then the minimum hold, if any. Returns the lock if the command may start.
    async fn acquire(
        &mut self,
        broker: &Broker,
        lock: &Lock,
        terms: &mut Terms,
        minimum_hold: Option<MinimumHold>,
    ) -> Result<&TicketSet, Failure> {
        let waits = !lock.whole_wait().is_zero();
        let acquired = match &minimum_hold {
            Some(minimum_hold) if waits => {
                wait_unless_skipped(broker, lock, terms, minimum_hold).await?
            }
            _ => broker.acquire_set(&lock.keys(), terms.options(lock.whole_wait())).await,
        };

        let skipped = lock.skip_exit_code.into();
        let ticket = match acquired {
            Ok(ticket) => self.lock.insert(ticket),
            Err(Error::InsufficientLease) => return Err(too_late(lock)),
            Err(Error::Timeout) if minimum_hold.is_some() => {
                return Err(Failure::new(skipped, "skipped: another run holds the lock"));
            }
            Err(Error::Timeout) if env::var_os(FENCING_TOKEN_VARIABLE).is_some() => {
                return Err(Failure::naming(skipped, NESTED, &lock.keys()));
            }
            Err(Error::Timeout) => return Err(Failure::of_timeout(skipped, &lock.keys())),
            Err(Error::Busy) => return Err(Failure::of_busy(&lock.keys())),
            Err(Error::Rejected(ErrorCode::BadKey)) => {
                return Err(Failure::of_rights(&lock.keys()));
            }
            Err(error) => return Err(lock.settings.explain_call(error, broker)),
        };
        terms.granted(ticket);

        if let Some(minimum_hold) = minimum_hold {
            self.minimum_hold = Some(minimum_hold.acquire(broker, waits).await?);
        }

        if terms.has_budget(ticket) { Ok(ticket) } else { Err(too_late(lock)) }
    }
}

/// The failure for a lock with too little of its lease left to start the command.
fn too_late(lock: &Lock) -> Failure {
    let problem = if lock.budget.time.is_zero() { LEASE_RAN_OUT } else { TOO_LATE_FOR_BUDGET };
    Failure::new(NOT_ACQUIRED, problem)
}

/// Waits for the lock while probing the minimum-hold key. The inner result is that of the acquire.
/// The outer one is an error as soon as a probe finds another run, so that this run is skipped.
///
/// If a probe keeps the lock's holder from getting the minimum-hold key, that holder skips its run
/// and leaves the job to this call.
async fn wait_unless_skipped(
    broker: &Broker,
    lock: &Lock,
    terms: &Terms,
    minimum_hold: &MinimumHold,
) -> Result<Result<TicketSet, Error>, Failure> {
    let keys = lock.keys();
    let begin = Instant::now();
    let left = || lock.whole_wait().saturating_sub(begin.elapsed());

    // First try without queueing. Such an acquire has its own time limit for finding a server, so
    // retry it or cut it short to match the wait that the user asked for.
    loop {
        let result = tokio::select! {
            biased;
            result = broker.acquire_set(&keys, terms.options(Duration::ZERO)) => result,
            Err(error) = broker.ready(left()) => Err(error),
        };
        match result {
            Err(Error::Timeout) => break,
            // Don't retry a refused token for the whole of `--wait-max`, which can be days.
            Err(Error::Unauthorized) if lock.wait_max.is_some() => return Ok(result),
            Err(cause @ (Error::NoLeader | Error::NotConnected { .. } | Error::Unauthorized))
                if !left().is_zero() =>
            {
                if lock.wait_max.is_some() {
                    broker.check_outage(&keys[0], begin, cause);
                }
            }
            result => return Ok(result),
        }
    }

    let is_over = Notify::new();
    let wait = async {
        let result = broker.acquire_set(&keys, terms.options(left().max(WAIT_MIN))).await;
        is_over.notify_one();
        Ok(result)
    };
    let (result, ()) = tokio::try_join!(wait, minimum_hold.watch(broker, is_over.notified()))?;
    Ok(result)
}

fn variables(ticket: &TicketSet, terms: &Terms, lock: &Lock) -> Vec<Variable> {
    // A long hold has no fixed deadline. Unset the variable in that case, so that the command
    // doesn't mistake an inherited value for its own deadline.
    let valid_before = (!terms.is_long_hold()).then(|| unix_end(ticket).as_millis().to_string());
    let mut variables = vec![
        (FENCING_TOKEN_VARIABLE, Some(ticket.token().to_string())),
        ("TICKETING_VALID_BEFORE", valid_before),
        // Secrets in the environment would leak to the command's children and crash reports. Always
        // remove a server's peer token, and remove the client token unless `--pass-token` is given.
        ("TICKETING_PEER_TOKEN", None),
    ];
    let url = lock.settings.url_for_command(lock.pass_token);
    variables.extend(url.map(|url| (URL_VARIABLE, Some(url))));
    if !lock.pass_token {
        variables.push((TOKEN_VARIABLE, None));
    }
    variables
}

/// Releases the lock, and returns whether the answer proves that the lock had been lost. A failed
/// release is only reported, because the command is done and the lock ends with its lease.
async fn release(ticket: &TicketSet, messages: &Messages) -> bool {
    let began_in_time = !ticket.remaining().is_zero();
    let outcome = ticket.release().await;

    // A lease that only ran out while the release was waiting for a server has covered the work.
    let has_expired_since = began_in_time && ticket.remaining().is_zero();
    match outcome {
        Ok(ReleaseOutcome::NotHeld) if ticket.was_release_repeated() => messages.say(
            "the lock may have been lost: the release had to be sent again and found no lock, \
             most likely because its first attempt had freed the key; check the fencing token in \
             your database to see whether another client wrote while the command was running",
        ),
        Ok(ReleaseOutcome::NotHeld) if !has_expired_since => {
            messages.say(
                "the lock was no longer held when the command ended: its lease had expired, an \
                 operator had released it, or the server had restarted; check the fencing token in \
                 your database to see whether another client has written since",
            );
            return true;
        }
        Ok(ReleaseOutcome::NotHeld | ReleaseOutcome::Released) => {}
        Err(Error::ReleaseUnconfirmed) => messages.say(Error::ReleaseUnconfirmed),
        Err(error) => {
            messages.say(format_args!(
                "the lock was not released: {error}; it will be freed when its lease expires"
            ));
        }
    }
    false
}
