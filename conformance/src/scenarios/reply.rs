//! Group `reply`: valid replies, complete, split at every byte, and many in one segment.

use super::routing;
use crate::driver::Pending;
use crate::failure::{Check, fail, same};
use crate::mock::frame::{NO_SLOT, Request, answer, leader, success_reply, with_id};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::vectors::{Case, Vectors};
use std::time::Duration;

const TOKEN: u64 = 0x8000_0000_0000_0001;
/// Error codes after which a client repeats the request: `NotActive` and `NoLeader`.
const CODES_RETRIED: [u8; 2] = [3, 4];

/// How the bytes of a reply are sent.
#[derive(Clone, Copy, Debug)]
enum Form {
    Whole,
    /// In two parts, split at this position.
    At(usize),
    ByteByByte,
}

/// The effect of a reply on the request.
enum Effect {
    Granted(u64),
    Outcome(String),
    /// The request is sent again, to this slot if there is one.
    Again(Option<usize>),
}

pub(super) fn scenarios(vectors: &Vectors) -> Vec<Scenario> {
    let mut all = Vec::new();
    for topic in ["reply-single", "reply-cluster"] {
        for case in vectors.of(topic) {
            for kind in kinds(case) {
                let name = format!("{}-to-{kind}", case.id);
                let case = case.clone();
                all.push(Scenario::new(Group::Reply, name, move |context| {
                    replay(context, case.clone(), *kind)
                }));
            }
        }
    }
    all.push(Scenario::new(Group::Reply, "coalesced", coalesced));
    all.push(Scenario::new(Group::Reply, "valid-before-counts-from-sending", valid_before));
    all
}

/// Returns the opcodes of the requests that a reply can answer. `L` answers none and is sent during
/// an acquire.
fn kinds(case: &Case) -> &'static [char] {
    match (case.op(), case.code()) {
        ('A' | 'L', _) => &['A'],
        ('S', _) => &['S'],
        ('R', _) => &['R'],
        ('G', _) => &['G'],
        ('T' | 'B', _) | ('E', 2) => &['A', 'S'],
        ('N', _) | ('E', 6 | 7) => &['R', 'G'],
        ('E', 5) => &['S', 'G'],
        _ => &['A', 'R', 'S', 'G'],
    }
}

fn effect(case: &Case) -> Effect {
    match (case.op(), case.code()) {
        ('A' | 'S', _) => Effect::Granted(case.token()),
        ('R' | 'G', _) => Effect::Outcome("released".into()),
        ('N', _) => Effect::Outcome("not-held".into()),
        ('T', _) => Effect::Outcome("error Timeout".into()),
        ('B', _) => Effect::Outcome("error Busy".into()),
        ('E', code) if !CODES_RETRIED.contains(&code) => {
            Effect::Outcome(format!("error Rejected {code}"))
        }
        ('M', _) if case.slot() != NO_SLOT => Effect::Again(Some(case.slot().into())),
        _ => Effect::Again(None),
    }
}

/// Returns all forms for a reply of this size.
fn forms(size: usize) -> Vec<Form> {
    let mut forms = vec![Form::Whole, Form::ByteByByte];
    forms.extend((1..size).map(Form::At));
    forms
}

async fn deliver(server: &mut MockServer, conn: usize, bytes: &[u8], form: Form) -> Check {
    let places: Vec<usize> = match form {
        Form::Whole => Vec::new(),
        Form::At(place) => vec![place],
        Form::ByteByByte => (1..bytes.len()).collect(),
    };
    server.conns[conn].write_split(bytes, &places).await
}

async fn replay(context: TestContext, case: Case, kind: char) -> Check {
    let (mut server, broker) = match case.cluster_size() {
        Some(voter_count) => context.cluster(voter_count).await?,
        None => context.single().await?,
    };
    let bytes = case.bytes();
    let ends_session = case.op() == 'I' && matches!(kind, 'A' | 'S');
    let forms = if ends_session { vec![Form::ByteByByte] } else { forms(bytes.len()) };
    for form in forms {
        if case.op() == 'L' {
            announce(&mut server, &broker, &bytes, case.slot(), form).await?;
        } else if matches!(kind, 'A' | 'S') {
            to_acquire(&mut server, &broker, &case, kind, form).await?;
        } else {
            to_release(&mut server, &broker, &case, kind, form).await?;
        }
    }
    Ok(())
}

async fn to_acquire(
    server: &mut MockServer,
    broker: &Broker,
    case: &Case,
    op: char,
    form: Form,
) -> Check {
    let mut call = match op {
        'S' => broker.acquire_set("61,62", 5_000, 30),
        _ => broker.acquire("61", 5_000, 30),
    };
    let request = server.request_of(op).await?;
    deliver(server, request.conn, &with_id(&case.bytes(), request.id()), form).await?;
    match effect(case) {
        Effect::Granted(token) => call.granted(token).await.map(drop),
        Effect::Outcome(text) => call.expect(&text).await.map(drop),
        // Only `I` leaves the result of an acquire unknown, so that it is withdrawn.
        Effect::Again(_) if case.op() == 'I' => {
            let again = server.sent_again(request.conn, request.id()).await?;
            server.only_closed(request.conn)?;
            server.reply_success(&again, TOKEN).await?;
            call.granted(TOKEN).await.map(drop)
        }
        Effect::Again(slot) => {
            again(server, &request, slot, 'T').await?;
            call.expect("error Timeout").await.map(drop)
        }
    }
}

async fn to_release(
    server: &mut MockServer,
    broker: &Broker,
    case: &Case,
    op: char,
    form: Form,
) -> Check {
    let call: Pending = match op {
        'G' => broker.hold_set(server, "61,62", TOKEN).await?,
        _ => broker.hold(server, "61", TOKEN).await?,
    };
    let mut release = broker.release(&call);
    let request = server.request_of(op).await?;
    deliver(server, request.conn, &with_id(&case.bytes(), request.id()), form).await?;
    match effect(case) {
        Effect::Outcome(text) => release.expect(&text).await.map(drop),
        Effect::Again(slot) => {
            again(server, &request, slot, op).await?;
            release.expect("released").await.map(drop)
        }
        Effect::Granted(_) => fail("a reply that answers releases", &case.id),
    }
}

/// Answers the repeated request with `op`. It must go to the named leader, unless the leader had
/// named itself. The client then forgets the leader, so that the next request can go to any slot.
async fn again(server: &mut MockServer, first: &Request, slot: Option<usize>, op: char) -> Check {
    let second = server.request_of(first.op()).await?;
    if let Some(slot) = slot.filter(|slot| *slot != first.slot) {
        same("slot of the next attempt", slot, second.slot)?;
    }
    let forget = if server.identity.cluster.is_some() { leader(NO_SLOT) } else { Vec::new() };
    server.reply(second.conn, &[forget, answer(op, second.id())].concat()).await
}

/// Sends `L` before a reply on the same connection, so that the client has read both. The next
/// request must go to the leader.
async fn announce(
    server: &mut MockServer,
    broker: &Broker,
    bytes: &[u8],
    slot: u8,
    form: Form,
) -> Check {
    // The client may already be using that slot, so it is led to another one first.
    routing::announce(server, broker, u8::from(slot == 0)).await?;

    let mut call = broker.acquire("61", 5_000, 30);
    let request = server.request_of('A').await?;
    deliver(server, request.conn, bytes, form).await?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await?;
    let mut call = broker.acquire("62", 5_000, 30);
    let request = server.request_of('A').await?;
    if slot != NO_SLOT {
        same("slot of the next request", usize::from(slot), request.slot)?;
    }
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

/// Many replies arrive in one segment, in another order than the requests, or split within a frame.
async fn coalesced(context: TestContext) -> Check {
    const COUNT: usize = 12;
    let (mut server, broker) = context.single().await?;
    for round in 0..8 {
        let mut calls = Vec::new();
        let mut requests: Vec<Request> = Vec::new();
        for index in 0..COUNT {
            calls.push(broker.acquire(&format!("{:02x}", 0x61 + index), 5_000, 30));
            requests.push(server.request_of('A').await?);
        }
        let mut streams: Vec<Vec<u8>> = vec![Vec::new(); server.conns.len()];
        for (index, request) in requests.iter().enumerate().rev() {
            let reply = match index % 3 {
                0 => success_reply(request, 100 + index as u64),
                1 => answer('T', request.id()),
                _ => answer('B', request.id()),
            };
            streams[request.conn].extend(reply);
        }
        for (conn, stream) in streams.iter().enumerate().filter(|(_, bytes)| !bytes.is_empty()) {
            let places = if round == 0 { vec![] } else { vec![5 + 3 * round] };
            let places: Vec<usize> =
                places.into_iter().filter(|place| *place < stream.len()).collect();
            server.conns[conn].write_split(stream, &places).await?;
        }
        for (index, call) in calls.iter_mut().enumerate() {
            match index % 3 {
                0 => drop(call.granted(100 + index as u64).await?),
                1 => drop(call.expect("error Timeout").await?),
                _ => drop(call.expect("error Busy").await?),
            }
        }
    }
    Ok(())
}

/// `valid_before` is computed from the time before the request was sent, not from the grant.
async fn valid_before(context: TestContext) -> Check {
    const LEASE: Duration = Duration::from_secs(30);
    const HELD_BACK: Duration = Duration::from_millis(1_200);
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 5_000, 30);
    let request = server.request_of('A').await?;
    tokio::time::sleep(HELD_BACK).await;
    server.reply_success(&request, TOKEN).await?;
    let remaining = call.granted(TOKEN).await?;
    let elapsed = crate::clock::now() - call.at;
    // Allows 1 ms for rounding, and 1 s for the delay between the driver and this process.
    let most = LEASE - HELD_BACK + Duration::from_millis(1);
    let least = LEASE.saturating_sub(elapsed + Duration::from_secs(1));
    if remaining > most || remaining < least {
        return fail(
            format!("remaining_ms from {} to {}", least.as_millis(), most.as_millis()),
            remaining.as_millis().to_string(),
        );
    }
    Ok(())
}
