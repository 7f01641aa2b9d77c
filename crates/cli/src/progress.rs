//! Reports why `ticketing lock` is still waiting. If standard error isn't a terminal, only a
//! refused token and outages during a long wait are reported.

use crate::args::Lock;
use crate::duration::Given;
use crate::messages::Messages;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::pending;
use std::io::{self, IsTerminal};
use std::time::Duration;
use ticketing_client::{Broker, Error, Event, TOKEN_REFUSED};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// The interval between progress checks. Waits shorter than this are not reported.
const SILENT_WAIT: Duration = Duration::from_millis(300);
/// How long the first connection attempts may stay unanswered before that is reported.
const SILENT_CONNECT: Duration = Duration::from_secs(2);
/// Waits up to this long get no warning about a refused token, because the error follows soon.
const SHORT_WAIT: Duration = Duration::from_secs(3);

/// The latest state of each address: `Ok` if connected, otherwise the reason for the failure.
type States = BTreeMap<String, Result<(), String>>;

/// Tracks the state of a broker's connections.
#[derive(Clone, Default)]
pub(crate) struct Progress(watch::Sender<States>);

impl Progress {
    /// Returns an event listener that records the broker's connection changes.
    pub(crate) fn listener(&self) -> impl Fn(&Event<'_>) + use<> {
        let states = self.0.clone();
        move |event| {
            let (address, state) = match event {
                Event::Connected { address } => (address, Ok(())),
                Event::Disconnected { address, reason } => (address, Err((*reason).to_owned())),
                _ => return,
            };
            states.send_modify(|states| drop(states.insert((*address).to_owned(), state)));
        }
    }

    /// On a terminal, reports whether we are waiting for the lock or for a connection, and reports
    /// again whenever that changes.
    pub(crate) async fn report(&self, lock: &Lock, messages: &Messages) -> Infallible {
        if !io::stderr().is_terminal() {
            pending::<()>().await;
        }

        let begin = Instant::now();
        let mut said = None;
        // Round up, because the protocol counts waits in whole seconds.
        let seconds = lock.whole_wait().as_millis().div_ceil(1000);
        let longest =
            lock.wait_max.as_ref().map_or_else(|| format!("{seconds}s"), Given::to_string);

        loop {
            sleep(SILENT_WAIT).await;
            let states = self.0.borrow();
            let is_connected = states.values().any(Result::is_ok);
            if said == Some(is_connected) || states.is_empty() && begin.elapsed() < SILENT_CONNECT {
                continue;
            }
            said = Some(is_connected);

            if !is_connected {
                messages.say(format_args!(
                    "no connection to {}; still trying",
                    failures(&states, lock)
                ));
            } else if seconds > 0 {
                let keys = lock.keys().join(", ");
                messages.say(format_args!("waiting for {keys}, {longest} at most"));
            }
        }
    }

    /// Warns once if the token is refused during a wait longer than [`SHORT_WAIT`], even without a
    /// terminal. The acquire keeps trying, because the server may be about to load a new token.
    pub(crate) async fn report_refusal(&self, lock: &Lock, messages: &Messages) -> Infallible {
        if lock.whole_wait() > SHORT_WAIT {
            let is_refusal =
                |state: &Result<_, String>| state.as_ref().is_err_and(|why| why == TOKEN_REFUSED);
            // Don't warn while any node is connected, because the call may still succeed.
            let is_refused = |states: &States| {
                states.values().any(is_refusal) && !states.values().any(Result::is_ok)
            };
            let _ = self.0.subscribe().wait_for(is_refused).await;
            let problem = lock.settings.explain(Error::Unauthorized).problem;
            let end =
                if lock.wait_max.is_some() { "for a few seconds" } else { "until --wait runs out" };
            messages.say(format_args!("warning: {problem}; trying again {end}"));
        }
        pending().await
    }
}

/// Prints the broker's warnings about prolonged outages during a long wait, even without a
/// terminal.
pub(crate) async fn report_outages(broker: &Broker, messages: &Messages) -> Infallible {
    let mut warnings = broker.divert_warnings();
    while let Some(warning) = warnings.recv().await {
        messages.say(format_args!("warning: {warning}"));
    }
    pending().await
}

/// Lists the addresses whose connection has failed, each with the reason. If no attempt has
/// finished yet, reports that none of the addresses has answered.
fn failures(states: &States, lock: &Lock) -> String {
    if states.is_empty() {
        return format!("{}: no answer", lock.settings.hosts());
    }
    let failures = states.iter().filter_map(|(address, state)| {
        state.as_ref().err().map(|reason| format!("{address}: {reason}"))
    });
    failures.collect::<Vec<_>>().join("; nor to ")
}
