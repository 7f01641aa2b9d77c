//! Group `line`: calls reach a queue in their order, and keep their place when they are sent again.

use super::{Moment, lease};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, hex, same};
use crate::limits::{EARLINESS_MAX, QUIET_TIME};
use crate::mock::conn::Cut;
use crate::mock::frame::{Answer, Identity, NO_SLOT, QueueHint, Request, answer, answer_byte};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::suite::warm_up::{answer_withdrawal, probe};
use std::collections::HashMap;
use std::time::Duration;

const TOKEN: u64 = 0x11e;
const WAIT_MS: u64 = 30_000;
const CALL_COUNT: usize = 100;
const NO_LEADER: Answer = |id| answer_byte('E', id, 4);
/// The calls of these clients block, so that their drivers cannot start them in order.
const THREAD_PER_CALL: &[&str] = &["c-blocking", "go", "java-blocking", "python-blocking", "ruby"];

/// Why an acquire is sent again.
#[derive(Clone, Copy)]
enum Cause {
    Refused(Answer),
    Cut,
    LeadershipLost,
}

pub(super) fn scenarios() -> Vec<Scenario> {
    let mut all = vec![
        Scenario::new(Group::Line, "note-of-set", |context| {
            hinted(context, true, Cause::Refused(NO_LEADER))
        }),
        Scenario::new(Group::Line, "first-is-the-first-sending", first_sending),
        Scenario::new(Group::Line, "first-grows-with-each-call", first_grows),
        Scenario::new(Group::Line, "no-note-with-wait-0", wait_zero),
        Scenario::new(Group::Line, "new-call-is-a-new-place", new_call),
        Scenario::new(Group::Line, "R-to-note-is-no-withdrawal", no_withdrawal),
        Scenario::new(Group::Line, "M-to-note-names-no-leader", no_leader_from_hint),
        Scenario::new(Group::Line, "calls-in-order", |context| in_order(context, true))
            .except(THREAD_PER_CALL),
        Scenario::new(Group::Line, "queued-calls-in-order", |context| in_order(context, false))
            .except(THREAD_PER_CALL),
        Scenario::new(Group::Line, "spaced-calls-in-order", spaced),
    ];
    for (name, cause) in [
        ("M", Cause::Refused(|id| answer_byte('M', id, NO_SLOT))),
        ("NoLeader", Cause::Refused(NO_LEADER)),
        ("NotActive", Cause::Refused(|id| answer_byte('E', id, 3))),
        ("cut", Cause::Cut),
        ("I", Cause::LeadershipLost),
    ] {
        all.push(Scenario::new(Group::Line, format!("note-after-{name}"), move |context| {
            hinted(context, false, cause)
        }));
    }
    let answers: [(&str, Option<Answer>); 8] = [
        ("R", Some(|id| answer('R', id))),
        ("N", Some(|id| answer('N', id))),
        ("I", Some(|id| answer('I', id))),
        ("M", Some(|id| answer_byte('M', id, NO_SLOT))),
        ("NotActive", Some(|id| answer_byte('E', id, 3))),
        ("NoLeader", Some(NO_LEADER)),
        ("E-6", Some(|id| answer_byte('E', id, 6))),
        ("nothing", None),
    ];
    for (name, reply) in answers {
        all.push(Scenario::new(
            Group::Line,
            format!("{name}-to-note-is-ignored"),
            move |context| ignored(context, reply),
        ));
        if matches!(name, "R" | "N") {
            let name = format!("{name}-to-note-proves-no-time");
            all.push(Scenario::new(Group::Line, name, move |context| no_proof(context, reply)));
        }
    }
    all
}

pub(super) fn hint_of(request: &Request) -> Check<QueueHint> {
    request.hint.map_or_else(|| fail("a hint before the acquire", request.describe()), Ok)
}

pub(super) fn without_hint(request: &Request) -> Check {
    request.hint.map_or(Ok(()), |hint| fail("no hint", format!("{hint:?}")))
}

/// Checks that a hint has the time between two sendings.
fn check_age(hint: QueueHint, first: Moment, again: Moment) -> Check {
    let least = (again.earliest - first.latest).saturating_sub(EARLINESS_MAX);
    let most = again.latest - first.earliest + EARLINESS_MAX;
    let age = Duration::from_micros(hint.now - hint.first);
    if !(least..=most).contains(&age) {
        return fail(format!("a hint with {least:?} to {most:?} since first"), format!("{age:?}"));
    }
    Ok(())
}

/// Makes the client send the acquire again, and returns that.
async fn again(server: &mut MockServer, request: &Request, cause: Cause) -> Check<Request> {
    match cause {
        Cause::Refused(refusal) => {
            server.reply(request.conn, &refusal(request.id())).await?;
            return server.request_of(request.op()).await;
        }
        Cause::Cut => server.cut(request.conn, Cut::Close),
        Cause::LeadershipLost => server.reply(request.conn, &answer('I', request.id())).await?,
    }
    server.sent_again(request.conn, request.id()).await
}

/// Each later sending has a hint with the same first time.
async fn hinted(context: TestContext, is_set: bool, cause: Cause) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = match is_set {
        true => broker.acquire_set("61,62", WAIT_MS, 30),
        false => broker.acquire("61", WAIT_MS, 30),
    };
    let mut request = server.request().await?;
    without_hint(&request)?;
    let sent = Moment { earliest: call.at, latest: request.at };
    let mut first = None;
    for _ in 0..2 {
        server.quiet_for(QUIET_TIME / 2).await?;
        let earliest = clock::now();
        request = again(&mut server, &request, cause).await?;
        let hint = hint_of(&request)?;
        same("first", *first.get_or_insert(hint.first), hint.first)?;
        check_age(hint, sent, Moment { earliest, latest: request.at })?;
    }
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

/// The time in which a call waits for a connection earns it no place.
async fn first_sending(context: TestContext) -> Check {
    let (mut server, broker) = unconnected(&context).await?;
    let _call = broker.acquire("61", WAIT_MS, 30);
    server.quiet().await?;
    let earliest = clock::now();
    server.pause(0, false);
    let request = server.request_of('A').await?;
    without_hint(&request)?;
    let second = again(&mut server, &request, Cause::Refused(NO_LEADER)).await?;
    let sent = Moment { earliest, latest: request.at };
    check_age(hint_of(&second)?, sent, Moment { earliest: request.at, latest: second.at })
}

async fn unconnected(context: &TestContext) -> Check<(MockServer, Broker)> {
    let mut server = MockServer::listen(Identity::single()).await?;
    server.pause(0, true);
    let broker = context.open_on(&server, "").await?;
    Ok((server, broker))
}

fn start(broker: &Broker, number: usize) -> Pending {
    broker.acquire(&hex(number.to_string().as_bytes()), WAIT_MS, 30)
}

/// Calls that were first sent in one write, and are sent again in reverse order, still have their
/// order in their hints.
async fn first_grows(context: TestContext) -> Check {
    let (mut server, broker) = context.lively("").await?;
    let _calls: Vec<_> = (0..CALL_COUNT).map(|number| start(&broker, number)).collect();
    let mut requests = Vec::new();
    for _ in 0..CALL_COUNT {
        requests.push(server.request_of('A').await?);
    }
    let mut firsts = HashMap::new();
    for part in requests.rchunks(CALL_COUNT / 4) {
        for request in part.iter().rev() {
            server.reply(request.conn, &NO_LEADER(request.id())).await?;
        }
        for _ in part {
            let request = server.request_of('A').await?;
            firsts.insert(request.key().to_vec(), hint_of(&request)?.first);
        }
    }
    let firsts: Vec<_> = requests.iter().map(|request| firsts.get(request.key())).collect();
    match firsts.windows(2).find(|pair| pair[0] >= pair[1]) {
        Some(pair) => fail("first grows in the order of the first sendings", format!("{pair:?}")),
        None => Ok(()),
    }
}

async fn wait_zero(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let _call = broker.acquire("61", 0, 30);
    let mut request = server.request_of('A').await?;
    for cause in [Cause::Refused(NO_LEADER), Cause::Cut] {
        request = again(&mut server, &request, cause).await?;
        without_hint(&request)?;
    }
    Ok(())
}

/// Sends a call twice, the second time with a hint, and lets it time out.
pub(super) async fn hinted_call(server: &mut MockServer, broker: &Broker) -> Check<Request> {
    let mut call = broker.acquire("62", WAIT_MS, 30);
    let first = server.request_of('A').await?;
    without_hint(&first)?;
    let second = again(server, &first, Cause::Refused(NO_LEADER)).await?;
    hint_of(&second)?;
    server.reply(second.conn, &answer('T', second.id())).await?;
    call.expect("error Timeout").await?;
    Ok(second)
}

async fn new_call(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let earlier = hint_of(&hinted_call(&mut server, &broker).await?)?;
    let later = hint_of(&hinted_call(&mut server, &broker).await?)?;
    if later.first < earlier.now {
        return fail(format!("a first time after {earlier:?}"), format!("{later:?}"));
    }
    Ok(())
}

async fn ignored(context: TestContext, reply: Option<Answer>) -> Check {
    let (mut server, broker) = context.single().await?;
    server.hint_answer = reply;
    let mut call = broker.acquire("61", WAIT_MS, 30);
    let first = server.request_of('A').await?;
    let second = again(&mut server, &first, Cause::Refused(NO_LEADER)).await?;
    hint_of(&second)?;
    server.quiet().await?;
    server.none_closed()?;
    server.reply_success(&second, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

async fn no_leader_from_hint(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    server.hint_answer = Some(|id| answer_byte('M', id, 2));
    let mut call = broker.acquire("61", WAIT_MS, 30);
    let first = server.request_of('A').await?;
    let second = again(&mut server, &first, Cause::Refused(|id| answer_byte('M', id, 1))).await?;
    server.reply(second.conn, &answer('T', second.id())).await?;
    call.expect("error Timeout").await?;
    same("slot of the next request", 1, probe(&mut server, &broker).await?.slot)
}

/// Starts a client that has only one connection, so that refused requests return to it.
async fn one_connection(context: &TestContext) -> Check<(MockServer, Broker)> {
    let mut server = MockServer::listen(Identity::cluster(3)).await?;
    server.pause(1, true);
    server.pause(2, true);
    server.heartbeat = Some(NO_SLOT);
    let broker = context.open_on(&server, "").await?;
    server.connected(1).await?;
    Ok((server, broker))
}

/// A hint skips the log, so that its answer may overtake an earlier grant.
async fn no_proof(context: TestContext, reply: Option<Answer>) -> Check {
    let (mut server, broker) = one_connection(&context).await?;
    answer_withdrawal(&mut server, &broker, 'R').await?;
    server.hint_answer = reply;
    let mut call = broker.acquire("61", WAIT_MS, 30);
    let acquire = server.request_of('A').await?;
    server.quiet().await?;
    let _other = broker.acquire("62", WAIT_MS, 30);
    let other = server.request_of('A').await?;
    hint_of(&again(&mut server, &other, Cause::Refused(NO_LEADER)).await?)?;
    lease::grant_counts_from_sending(&mut server, &mut call, &acquire).await
}

/// `R` to a hint does not show that the server keeps the order of its decisions.
async fn no_withdrawal(context: TestContext) -> Check {
    let (mut server, broker) = one_connection(&context).await?;
    server.hint_answer = Some(|id| answer('R', id));
    hinted_call(&mut server, &broker).await?;
    let mut call = broker.acquire("63", WAIT_MS, 30);
    let acquire = server.request_of('A').await?;
    server.quiet().await?;
    probe(&mut server, &broker).await?;
    lease::grant_counts_from_sending(&mut server, &mut call, &acquire).await
}

/// Checks that the calls arrive in their order, over one connection.
async fn arrive_in_order(server: &mut MockServer, count: usize) -> Check {
    server.pause(0, false);
    let mut conn = None;
    for number in 0..count {
        let request = server.request_of('A').await?;
        same("the next key", &*number.to_string(), &String::from_utf8_lossy(request.key()))?;
        same("connection", *conn.get_or_insert(request.conn), request.conn)?;
    }
    Ok(())
}

async fn in_order(context: TestContext, is_connected: bool) -> Check {
    let (mut server, broker) =
        if is_connected { context.single().await? } else { unconnected(&context).await? };
    let _calls: Vec<_> = (0..CALL_COUNT).map(|number| start(&broker, number)).collect();
    if !is_connected {
        broker.send("ready", "timeout_ms=100").expect("error NotConnected").await?;
    }
    arrive_in_order(&mut server, CALL_COUNT).await
}

/// Calls of several threads that wait for a connection are sent in the order in which they began.
async fn spaced(context: TestContext) -> Check {
    const COUNT: usize = 6;
    let (mut server, broker) = unconnected(&context).await?;
    let mut calls = Vec::new();
    for number in 0..COUNT {
        calls.push(start(&broker, number));
        broker.send("ready", "timeout_ms=300").expect("error NotConnected").await?;
    }
    arrive_in_order(&mut server, COUNT).await
}
