//! An acquire. It is sent again only if the server certainly did not accept it or has withdrawn it.
//! Guarantees `safe-retry` and `honest-doubt`.

use crate::backoff::Backoff;
use crate::call::{Abandoned, Call, Operation, Outcome};
use crate::clock::{self, Instant};
use crate::error::Error;
use crate::event::Event;
use crate::keys::Keys;
use crate::limits::SEARCH_WINDOW;
use crate::options::Terms;
use crate::pool::{LaneSet, Stage, Submission};
use crate::shared::Shared;
use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;
use ticketing_wire_codec::{ErrorCode, Reply, Token};
use tokio::time::sleep_until;

pub(crate) struct Grant {
    pub(crate) keys: Keys,
    pub(crate) token: Token,
    pub(crate) granted_at: Instant,
    pub(crate) valid_before: Instant,
}

/// The meaning of a reply.
enum Answer {
    Granted(Token),
    /// The node did nothing because it is not the leader. Try again.
    NotLeading,
    Failed(Error),
}

/// The caller's side of the call. If it is dropped before the caller has the grant, for example by
/// cancelling, the request is withdrawn or the grant released.
struct Waiter<'a> {
    shared: &'a Arc<Shared>,
    call: Arc<Call>,
    begun_at: Instant,
    /// Why there is no ticket.
    error: Option<Error>,
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        match self.call.abandon() {
            Abandoned::Grant(token) => {
                self.shared.release_in_background(self.call.keys.clone(), token, clock::now());
            }
            Abandoned::Nothing => {}
            Abandoned::Sent(withdrawal) => {
                self.shared.withdraw(&self.call, &withdrawal);
            }
        }
        tell(self.shared, &self.call.keys, self.begun_at, self.error.as_ref());
    }
}

/// Tells the listener how a call has ended.
fn tell(shared: &Shared, keys: &Keys, begun_at: Instant, error: Option<&Error>) {
    shared.listener.tell(|| {
        let (keys, waited) = (keys.listed(), clock::now() - begun_at);
        match error {
            None => Event::Acquired { keys, waited },
            Some(error) => Event::AcquireFailed { keys, error, waited },
        }
    });
}

pub(crate) async fn acquire(
    shared: &Arc<Shared>,
    keys: Keys,
    terms: Terms,
) -> Result<Grant, Error> {
    let begun_at = clock::now();
    let Some(permit) = shared.pending.try_take() else {
        tell(shared, &keys, begun_at, Some(&Error::ClientCapacity));
        return Err(Error::ClientCapacity);
    };
    let is_immediate = terms.wait_seconds == 0;
    let window =
        if is_immediate { SEARCH_WINDOW } else { Duration::from_secs(terms.wait_seconds.into()) };
    let deadline = begun_at + window;
    let operation = Operation::Acquire { is_immediate, lease_seconds: terms.lease_seconds };
    let call = Arc::new(Call::new(keys, operation, deadline, Some(permit)));
    let mut waiter = Waiter { shared, call, begun_at, error: Some(Error::Cancelled) };
    let mut backoff = Backoff::retry();
    // The error to return if the deadline passes between attempts. `None` while no connection has
    // been usable.
    let mut error_at_deadline = None;
    let result = loop {
        match shared.pool.submit(&waiter.call, LaneSet::default()) {
            Submission::Closed => break Err(Error::Closed),
            Submission::NoneUsable => {
                if shared.pool.wait_usable(Stage::Open, deadline).await {
                    continue;
                }
                break Err(wait_ended(shared, error_at_deadline));
            }
            Submission::Queued(_) => {
                error_at_deadline.get_or_insert(Error::Timeout);
                match poll_fn(|cx| waiter.call.poll_outcome(cx)).await {
                    Outcome::Unsent => {}
                    Outcome::Unanswered => break Err(Error::Indeterminate),
                    Outcome::Answered { reply, decided_after } => match interpret(reply) {
                        Answer::Granted(token) => {
                            let lease = Duration::from_secs(terms.lease_seconds.into());
                            let valid_before = decided_after + lease;
                            break check_budget(&waiter, token, valid_before, terms.budget);
                        }
                        Answer::Failed(error) => break Err(error),
                        Answer::NotLeading => {
                            error_at_deadline = Some(Error::NoLeader);
                            pause(&mut backoff, deadline).await;
                        }
                    },
                }
            }
        }
        if clock::now() >= deadline {
            break Err(wait_ended(shared, error_at_deadline));
        }
    };
    waiter.error = result.as_ref().err().cloned();
    result
}

/// Returns the error if the wait ends between attempts.
fn wait_ended(shared: &Shared, error_at_deadline: Option<Error>) -> Error {
    match error_at_deadline {
        // Without a connection the last answer is out of date, and would hide the cause.
        Some(Error::NoLeader) if !shared.pool.is_usable() => shared.pool.unreachable(),
        Some(error) => error,
        None => shared.pool.unreachable(),
    }
}

fn interpret(reply: Reply) -> Answer {
    match reply {
        Reply::Granted { token, .. } | Reply::GrantedSet { token, .. } => Answer::Granted(token),
        Reply::TimedOut { .. } => Answer::Failed(Error::Timeout),
        Reply::Busy { .. } => Answer::Failed(Error::Busy),
        Reply::Moved { .. }
        | Reply::Refused { code: ErrorCode::NoLeader | ErrorCode::NotActive, .. } => {
            Answer::NotLeading
        }
        Reply::Refused { code, .. } => Answer::Failed(Error::Rejected(code)),
        // The session passes no other reply to an acquire.
        _ => Answer::Failed(Error::Indeterminate),
    }
}

/// Releases a grant that has too little time left (guarantee `known-deadline`).
fn check_budget(
    waiter: &Waiter<'_>,
    token: Token,
    valid_before: Instant,
    budget: Duration,
) -> Result<Grant, Error> {
    let (keys, granted_at) = (waiter.call.keys.clone(), clock::now());
    let remaining = valid_before.saturating_duration_since(granted_at);
    if remaining >= budget && !remaining.is_zero() {
        return Ok(Grant { keys, token, granted_at, valid_before });
    }
    waiter.shared.release_in_background(keys, token, granted_at);
    Err(Error::InsufficientLease)
}

async fn pause(backoff: &mut Backoff, deadline: Instant) {
    sleep_until(deadline.min(clock::now() + backoff.next())).await;
}
