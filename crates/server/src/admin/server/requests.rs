//! Parses and answers operators' requests.
//!
//! Each connection carries one request line, such as `keys order-` or `keys order- age 20`. The
//! answer has a line of JSON for each key or waiter, followed by `end` or an error message. An
//! error never begins with a key, which could be mistaken for JSON. An empty line is a keep-alive
//! while the server is working. `status` and an empty request are answered with just the status
//! text.
//!
//! A list of locks is read in batches, so that clients have their turns in between. `release`
//! reuses the mechanism that revokes an undeliverable grant, so it works on every node of a
//! cluster, whichever versions the members are running.
//!
//! A named operator is limited to its keys. Its rights are checked before the lock table is read,
//! so that no answer tells whether another key is held.

use super::changes;
use super::operator::Operator;
use crate::admin::UNSUPPORTED;
use crate::admin::key_order::{FirstKeys, Order};
use crate::admin::lock_lines::{HolderLine, KeyLine, WaiterLine};
use crate::credentials::{CredentialStatus, OperatorRights};
use crate::driver::Shared;
use crate::driver::scan::{Pause, Scan};
use crate::limits::{
    ADMIN_FIRST_KEY_COUNT_MAX, ADMIN_POLL_PAUSE, ADMIN_RELEASE_TIME_MAX, ADMIN_STEP_COUNT_PER_TURN,
};
use crate::monitoring::status::Status;
use clap::ValueEnum;
use std::io;
use std::time::Duration;
use ticketing_engine::cluster::log::old_leases::is_client_key;
use ticketing_engine::requests::sessions::clients::ClientInfo;
use ticketing_engine::requests::sessions::holders::Holders;
use ticketing_lock_core::{Holder, KeyState, Waiter};
use ticketing_raft_log::Role;
use ticketing_wire_codec::Token;
use tokio::time::{sleep, timeout};

#[derive(Debug, PartialEq, Eq)]
enum Request<'a> {
    /// Begins a drain (`true`) or cancels it (`false`).
    Drain(bool),
    DrainProgress,
    /// Lists the keys with this prefix. Given an order and a limit, the list may lack those that
    /// don't come first.
    Keys(&'a str, Option<(Order, usize)>),
    /// Shows one key, followed by its waiters in order.
    Queue(&'a str),
    /// Releases the key if it is held with this fencing token.
    Release(&'a str, Token),
    Status,
    StepDown,
}

impl<'a> Request<'a> {
    /// Parses a request line. Splitting is safe, because keys contain neither spaces nor line
    /// feeds. A non-empty line without its line feed may be truncated, so it is rejected.
    fn parse(line: &'a str) -> Option<Self> {
        if line.is_empty() {
            return Some(Self::Status);
        }
        let words: Vec<_> = line.strip_suffix('\n')?.split(' ').collect();
        match words[..] {
            ["drain", "begin"] => Some(Self::Drain(true)),
            ["drain", "cancel"] => Some(Self::Drain(false)),
            ["drain", "progress"] => Some(Self::DrainProgress),
            ["status"] => Some(Self::Status),
            ["step-down"] => Some(Self::StepDown),
            ["keys", prefix] => Some(Self::Keys(prefix, None)),
            ["keys", prefix, order, limit] => {
                let first = (Order::from_str(order, false).ok()?, limit.parse().ok()?);
                Some(Self::Keys(prefix, Some(first)))
            }
            ["queue", key] => Some(Self::Queue(key)),
            ["release", key, token] => {
                Some(Self::Release(key, token.parse().ok().and_then(Token::new)?))
            }
            _ => None,
        }
    }

    /// Returns the answer for a request that a named operator's rights rule out, or `None` if the
    /// request may proceed.
    fn denial(&self, rights: &OperatorRights) -> Option<Result<(), String>> {
        let name = rights.name();
        match *self {
            // An empty list would read as if the keys were free.
            Self::Keys(prefix, _) if !rights.may_see_some(prefix.as_bytes()) => Some(Err(format!(
                "operator {name} may not see these keys; check the key, or ask for its prefix to \
                 be added to your line in the rights file"
            ))),
            // This isn't an error, because `locks shop` asks for the queue of `shop` before it asks
            // for the keys with that prefix, which may include the operator's.
            Self::Queue(key) if !rights.may_see(key.as_bytes()) => Some(Ok(())),
            Self::Release(..) if !rights.may_release() => Some(Err(format!(
                "operator {name} may only read, so nothing was released; ask an operator who may \
                 release this key"
            ))),
            Self::Release(key, _) if !rights.may_see(key.as_bytes()) => Some(Err(format!(
                "operator {name} may not release this key, so nothing was released; check the key, \
                 or ask an operator who may release it"
            ))),
            Self::Keys(..) | Self::Queue(_) | Self::Release(..) | Self::Status => None,
            // Every remote operator is refused these.
            Self::Drain(_) | Self::DrainProgress | Self::StepDown => None,
        }
    }
}

/// Reads one request and answers it.
pub(super) async fn answer(
    mut operator: Operator<'_>,
    shared: &Shared,
    credentials: &CredentialStatus,
) -> io::Result<()> {
    let line = operator.read_request().await?;
    let request = Request::parse(&line);
    if let Some((request, rights)) = request.as_ref().zip(operator.rights())
        && let Some(end) = request.denial(&rights)
    {
        return finish(&mut operator, end).await;
    }

    let end = match request {
        Some(Request::Status) => {
            return operator.write(Status::read(shared, credentials).to_string().as_bytes()).await;
        }
        Some(Request::Drain(_) | Request::DrainProgress | Request::StepDown)
            if !operator.is_local() =>
        {
            Err("this request needs the admin socket; run it on the server's machine".into())
        }
        Some(Request::Keys(..) | Request::Queue(_)) if !knows_locks(shared) => {
            Err("this node has not joined the cluster yet, so it does not know who holds which \
                 locks; try another node"
                .into())
        }
        Some(Request::Keys(prefix, first)) => {
            send_keys(&mut operator, shared, prefix, first).await.map(Ok)?
        }
        Some(Request::Queue(key)) => send_queue(&mut operator, shared, key).await.map(Ok)?,
        Some(Request::Release(key, token)) => release(&mut operator, shared, key, token).await,
        Some(Request::Drain(is_on)) => changes::set_draining(&mut operator, shared, is_on).await,
        Some(Request::DrainProgress) => {
            operator.send(&[changes::drain_progress(shared)]).await.map(Ok)?
        }
        Some(Request::StepDown) => match changes::step_down(shared).await {
            Ok(leader) => operator.send(&[leader]).await.map(Ok)?,
            Err(reason) => Err(reason),
        },
        None => Err(UNSUPPORTED.into()),
    };
    finish(&mut operator, end).await
}

/// Sends the last line of an answer.
async fn finish(operator: &mut Operator<'_>, end: Result<(), String>) -> io::Result<()> {
    operator.write(format!("{}\n", end.err().unwrap_or("end".into())).as_bytes()).await
}

/// Whether this server can list the locks, which a node can't until it has joined the cluster. A
/// member that has lost contact with the majority still knows the locks committed until then.
fn knows_locks(shared: &Shared) -> bool {
    let status = shared.cluster(|engine, now| engine.status(now));
    let log = status.map(|status| status.log);
    log.is_none_or(|log| log.is_some_and(|log| log.role != Role::Learner))
}

async fn send_keys(
    operator: &mut Operator<'_>,
    shared: &Shared,
    prefix: &str,
    first: Option<(Order, usize)>,
) -> io::Result<()> {
    let rights = operator.rights();
    let matches = |key: &[u8]| {
        key.starts_with(prefix.as_bytes()) && rights.as_ref().is_none_or(|it| it.may_see(key))
    };
    let first = first.filter(|(_, limit)| *limit <= ADMIN_FIRST_KEY_COUNT_MAX);
    let mut first = first.map(|(order, limit)| (order, FirstKeys::new(limit)));

    let _table_layout = shared.table_layout.read().await;
    let mut scan = Scan::new(shared, Pause::Sleep);
    while scan.has_more().await {
        let mut lines = Vec::new();
        scan.read(|table, clients, from, now| {
            let visit = |state: KeyState<'_>| {
                match &mut first {
                    _ if !is_client_key(&state) => return false,
                    None => lines.push(key_line(&state, clients)),
                    Some((order, first)) => {
                        let held_ms = state.holder.map(|holder| milliseconds(holder.held));
                        let rank = order.rank(state.waiter_count, held_ms);
                        if !first.admits(rank, state.key) {
                            return false;
                        }
                        first.add(rank, key_line(&state, clients));
                    }
                }
                true
            };
            table.visit_matching_keys(matches, from, ADMIN_STEP_COUNT_PER_TURN, now, visit)
        });
        operator.send(&lines).await?;
    }
    operator.send(&first.map(|(_, first)| first.into_lines()).unwrap_or_default()).await
}

async fn send_queue(operator: &mut Operator<'_>, shared: &Shared, key: &str) -> io::Result<()> {
    let first = shared.read_locks(|table, clients, now| {
        table.key_state(key.as_bytes(), now).map(|state| key_line(&state, clients))
    });
    // Stop if the key is free. Otherwise we might send newly arrived waiters without the key's
    // line, which has to come first.
    let Some(first) = first else { return Ok(()) };
    operator.send(&[first]).await?;

    let _table_layout = shared.table_layout.read().await;
    let mut scan = Scan::new(shared, Pause::Sleep);
    while scan.has_more().await {
        let mut lines = Vec::new();
        scan.read(|table, clients, from, now| {
            let visit = |waiter: Waiter| lines.push(waiter_line(&waiter, clients));
            table.visit_waiters(key.as_bytes(), from, ADMIN_STEP_COUNT_PER_TURN, now, visit)
        });
        operator.send(&lines).await?;
    }
    Ok(())
}

fn key_line(state: &KeyState<'_>, clients: Holders<'_>) -> KeyLine {
    let holder =
        state.holder.map(|Holder { owner, token, key_count, held, lease_left, is_long_hold }| {
            let who = clients.of_grant(owner.session, is_long_hold).into();
            let held_ms = milliseconds(held);
            let lease_left_ms = milliseconds(lease_left);
            HolderLine {
                token,
                who,
                held_ms,
                lease_left_ms,
                long_hold: is_long_hold,
                keys: key_count,
            }
        });
    let key = String::from_utf8_lossy(state.key).into_owned();
    KeyLine { key, holder, waiters: state.waiter_count }
}

fn waiter_line(waiter: &Waiter, clients: Holders<'_>) -> WaiterLine {
    WaiterLine {
        who: clients.of_session(waiter.owner.session).into(),
        waited_ms: milliseconds(waiter.waited),
        wait_left_ms: milliseconds(waiter.wait_left),
        keys: waiter.key_count,
    }
}

fn milliseconds(time: Duration) -> u64 {
    time.as_millis() as u64
}

/// Ends a grant, and waits up to [`ADMIN_RELEASE_TIME_MAX`] for that to take effect.
async fn release(
    operator: &mut Operator<'_>,
    shared: &Shared,
    key: &str,
    token: Token,
) -> Result<(), String> {
    let is_single = shared.cluster(|engine, _| engine.is_single()) != Some(false);
    let waiting_for = shared.cluster(|engine, now| engine.status(now).waiting_for()).flatten();
    match waiting_for {
        Some(reason) if is_single => {
            return Err(format!(
                "nothing was released, because the server is waiting for {reason}"
            ));
        }
        Some(reason) => {
            return Err(format!(
                "this node is not ready, so nothing was released; it is waiting for: {reason}"
            ));
        }
        None => {}
    }

    let number = token.get();
    let current_token = || {
        shared.read_locks(|table, _, now| Some(table.key_state(key.as_bytes(), now)?.holder?.token))
    };
    let holder = match operator.rights() {
        Some(rights) => free_within(&rights, shared, key, token)?,
        None => shared.free(key.as_bytes(), token),
    };
    let Some(holder) = holder else {
        if current_token().is_none() {
            return Err(match shared.time_to_active().is_zero() {
                true => format!("the key {key} is not held, so nothing was released"),
                false => "nothing was released, because the server is waiting for the \
                          predecessor's leases, and does not know their keys"
                    .into(),
            });
        }
        // The suggested command says `KEY` instead of the real key, because clients choose keys and
        // no quoting is safe in every shell.
        return Err(format!(
            "the key {key} is not held with token {number}, so nothing was released; \
             `ticketing-server locks KEY` shows its holder. Stop that holder before you release \
             its lock, or it will keep working alongside the next one"
        ));
    };
    operator.log_release(key, number, &holder);

    let ended = async {
        while current_token() == Some(number) {
            sleep(ADMIN_POLL_PAUSE).await;
        }
    };
    timeout(ADMIN_RELEASE_TIME_MAX, ended).await.map_err(|_| {
        let (who, verb) = match is_single {
            true => ("the disk", "it does"),
            false => ("a majority of the nodes", "they do"),
        };
        format!(
            "{who} has not confirmed the release of {key} yet; the release will take effect \
             when {verb}"
        )
    })
}

/// Like [`Shared::free`], for a named operator. A release names one key but ends the whole grant,
/// so the operator needs the right to all its keys.
///
/// # Errors
/// If the grant has a key outside the operator's prefixes. The message doesn't name that key.
fn free_within(
    rights: &OperatorRights,
    shared: &Shared,
    key: &str,
    token: Token,
) -> Result<Option<ClientInfo>, String> {
    let is_allowed = shared.read_locks(|table, _, _| {
        let mut keys = table.keys_of_grant(token.get(), key.as_bytes()).peekable();
        keys.peek().is_some().then(|| keys.all(|key| rights.may_see(key)))
    });
    match is_allowed {
        // A grant's keys never change, so the check still holds.
        Some(true) => Ok(shared.free(key.as_bytes(), token)),
        Some(false) => Err(format!(
            "the key {key} is held together with keys that operator {} may not release, so \
             nothing was released; ask an operator who may release them all",
            rights.name()
        )),
        // Don't try anyway. Fencing tokens can be guessed, so this one may have been granted since
        // the check, for keys that nobody has checked.
        None => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::super::operator::Origin;
    use super::*;
    use crate::clock::Clock;
    use crate::driver::engines::Engines;
    use crate::limits::ADMIN_WRITE_TIME_MAX;
    use ticketing_engine::requests::{Engine, EngineSettings, Persisted};
    use ticketing_lock_core::TableLimits;

    /// A key that is free at first may have waiters when its queue is read.
    #[tokio::test]
    async fn the_queue_of_a_free_key_is_not_read() {
        let clock = Clock::start();
        let engine = Engine::new(&EngineSettings {
            connection_count_max: 1,
            in_flight_count_max: 1,
            table: TableLimits { key_count_max: 1, waiters_per_key_max: 1 },
            hash_seed: [7; 16],
            token_floor: 1,
            persisted: Persisted::UNLIMITED,
            active_from: clock.now(),
        });
        let shared = Shared::new(Engines::Single(Box::new(engine)), clock);
        let mut sink = tokio::io::empty();
        let mut operator = Operator::new(&mut sink, Origin::Local { uid: None, pid: None });
        let _no_reading = shared.table_layout.write().await;
        let sent = timeout(ADMIN_WRITE_TIME_MAX, send_queue(&mut operator, &shared, "k")).await;
        assert!(matches!(sent, Ok(Ok(()))));
    }

    #[test]
    fn only_a_complete_request_is_read() {
        let token = Token::new(12).expect("not zero");
        assert_eq!(Request::parse(""), Some(Request::Status));
        assert_eq!(Request::parse("keys \n"), Some(Request::Keys("", None)));
        assert_eq!(Request::parse("keys  age 3\n"), Some(Request::Keys("", Some((Order::Age, 3)))));
        assert_eq!(Request::parse("queue k\n"), Some(Request::Queue("k")));
        assert_eq!(Request::parse("release k 12\n"), Some(Request::Release("k", token)));
        for line in ["release k 1", "release k 0\n", "release k\n", "release k 12 3\n", "keys"] {
            assert_eq!(Request::parse(line), None, "{line:?}");
        }
    }
}
