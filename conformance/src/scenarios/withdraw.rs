//! Group `withdraw`: acquires that were sent but not answered are withdrawn, over their own
//! connection if the caller cancels, and over another one if the connection is lost.

use super::{Moment, remaining_wait, same_acquire, slot_out_of_turn, timing};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, same, same_bytes};
use crate::limits::{ANSWER_GRACE, RELEASE_ATTEMPT};
use crate::mock::conn::Cut;
use crate::mock::frame::{self, Answer, Identity, NO_SLOT, Request, answer, answer_byte, leader};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use std::time::{Duration, Instant};

const TOKEN: u64 = 0x0123_4567_89ab_cdef;

/// After these answers the client asks again.
const UNSETTLED: [Answer; 4] = [
    |id| answer('I', id),
    |id| answer_byte('M', id, NO_SLOT),
    |id| answer_byte('E', id, 3),
    |id| answer_byte('E', id, 4),
];

pub(super) fn scenarios() -> Vec<Scenario> {
    let mut all = vec![
        Scenario::new(Group::Withdraw, "cancelled-while-queued", cancelled_queued),
        Scenario::new(Group::Withdraw, "cancelled-then-I", cancelled_then_i),
        Scenario::new(Group::Withdraw, "cancelled-then-lost", cancelled_then_lost),
        Scenario::new(Group::Withdraw, "lost-then-remaining-wait", lost_then_remaining_wait),
        Scenario::new(Group::Withdraw, "lost-then-wait-0", lost_then_wait_zero),
        Scenario::new(Group::Withdraw, "lost-then-wait-is-over", lost_then_over),
        Scenario::new(Group::Withdraw, "lost-then-no-server", lost_then_no_server),
        Scenario::new(Group::Withdraw, "lost-then-unsettled", lost_then_unsettled),
        Scenario::new(Group::Withdraw, "lost-then-no-answer", lost_then_no_answer),
        Scenario::new(Group::Withdraw, "I-from-former-leader", former_leader),
    ];
    for (name, set, op) in [("key", false, 'T'), ("set", true, 'T'), ("key-busy", false, 'B')] {
        all.push(Scenario::new(Group::Withdraw, format!("cancelled-{name}"), move |context| {
            cancelled(context, set, op)
        }));
    }
    for (shape, set) in [("key", false), ("set", true)] {
        for (when, is_early) in [("before", true), ("after", false)] {
            let name = format!("granted-{shape}-{when}-withdrawal-is-read");
            let run = move |context| race(context, set, is_early);
            all.push(Scenario::new(Group::Withdraw, name, run));
        }
        let name = format!("granted-{shape}-after-N");
        all.push(Scenario::new(Group::Withdraw, name, move |context| {
            granted_after_n(context, set)
        }));
    }
    let unknown: [(&str, Answer); 3] = [
        ("N", |id| answer('N', id)),
        ("E-1", |id| answer_byte('E', id, 1)),
        ("E-6", |id| answer_byte('E', id, 6)),
    ];
    for (name, reply) in unknown {
        all.push(Scenario::new(Group::Withdraw, format!("lost-then-{name}"), move |context| {
            lost_then_unknown(context, reply)
        }));
    }
    all
}

/// Sends an acquire of key `a`, which is not answered.
async fn sent(
    context: &TestContext,
    wait_ms: u64,
) -> Check<(MockServer, Broker, Pending, Request)> {
    let (mut server, broker) = context.single().await?;
    let call = broker.acquire("61", wait_ms, 30);
    let acquire = server.request_of('A').await?;
    Ok((server, broker, call, acquire))
}

async fn cancel(broker: &Broker, call: &mut Pending) -> Check {
    broker.cancel(call).expect("ok").await?;
    call.expect("error Cancelled").await.map(drop)
}

/// Sends an acquire of key `a`, or of the set of `a` and `b`, and cancels it.
async fn sent_and_cancelled(
    context: &TestContext,
    set: bool,
) -> Check<(MockServer, Broker, Request, Instant)> {
    let (mut server, broker) = context.single().await?;
    let mut call = match set {
        true => broker.acquire_set("61,62", 255_000, 30),
        false => broker.acquire("61", 255_000, 30),
    };
    let acquire = server.request().await?;

    let cancelled_at = clock::now();
    cancel(&broker, &mut call).await?;
    Ok((server, broker, acquire, cancelled_at))
}

/// Checks that a request releases the grant of [`sent_and_cancelled`].
fn releases_grant(release: &Request, set: bool) -> Check {
    let expected = match set {
        true => frame::release_set(release.id(), TOKEN, &[b"a", b"b"]),
        false => frame::release(release.id(), TOKEN, b"a"),
    };
    same_bytes("background release", &expected, &release.bytes)
}

/// A cancelled acquire is withdrawn at once and once, over its own connection. `op` is its answer.
async fn cancelled(context: TestContext, set: bool, op: char) -> Check {
    let (mut server, broker, acquire, begun) = sent_and_cancelled(&context, set).await?;
    let request = server.withdrawal(acquire.conn, acquire.id()).await?;
    same("connection of the withdrawal", acquire.conn, request.conn)?;
    timing("time until the withdrawal", Duration::ZERO, begun, request.at)?;
    let replies = [answer(op, acquire.id()), answer('R', request.id())].concat();
    server.reply(request.conn, &replies).await?;
    server.quiet().await?;
    same("open connections", 2, server.open_count())?;
    broker.acquire_and_release(&mut server).await
}

async fn cancelled_queued(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    server.pause(0, true);
    let broker = context.open_on(&server, "").await?;
    let mut call = broker.acquire("61", 20_000, 30);
    broker.send("ready", "timeout_ms=200").expect("error NotConnected").await?;
    call.still_open()?;
    cancel(&broker, &mut call).await?;
    server.pause(0, false);
    server.connected(2).await?;
    server.quiet().await?;
    broker.acquire_and_release(&mut server).await
}

/// The server grants the lock before it processes the withdrawal. The grant is released too.
async fn race(context: TestContext, set: bool, is_early: bool) -> Check {
    let (mut server, broker, acquire, _) = sent_and_cancelled(&context, set).await?;
    if is_early {
        server.reply_success(&acquire, TOKEN).await?;
    }
    let mut requests = vec![server.request().await?];
    if !is_early {
        server.reply_success(&acquire, TOKEN).await?;
    }
    requests.push(server.request().await?);
    // They may use different connections, so that the order is unknown.
    requests.sort_by_key(|request| request.withdraws().is_none());
    let (withdrawal, release) = (&requests[0], &requests[1]);
    let expected =
        frame::withdrawal(withdrawal.id(), acquire.id(), &server.conns[acquire.conn].nonce);
    same_bytes("withdrawal", &expected, &withdrawal.bytes)?;
    server.reply(withdrawal.conn, &answer('R', withdrawal.id())).await?;
    releases_grant(release, set)?;
    server.reply(release.conn, &answer('N', release.id())).await?;
    server.quiet().await?;
    same("open connections", 2, server.open_count())?;
    broker.acquire_and_release(&mut server).await
}

/// The server refuses the withdrawal, and grants the lock later. The grant is released.
async fn granted_after_n(context: TestContext, set: bool) -> Check {
    let (mut server, broker, acquire, _) = sent_and_cancelled(&context, set).await?;
    let withdrawal = server.withdrawal(acquire.conn, acquire.id()).await?;
    server.reply(withdrawal.conn, &answer('N', withdrawal.id())).await?;
    server.quiet().await?;

    server.reply_success(&acquire, TOKEN).await?;

    let release = server.request().await?;
    releases_grant(&release, set)?;
    server.reply_success(&release, TOKEN).await?;
    broker.acquire_and_release(&mut server).await
}

/// `I` to a cancelled acquire closes the connection, and the acquire is withdrawn over another one.
async fn cancelled_then_i(context: TestContext) -> Check {
    let (mut server, broker, mut call, acquire) = sent(&context, 5_000).await?;
    cancel(&broker, &mut call).await?;
    server.withdrawal(acquire.conn, acquire.id()).await?;
    server.reply(acquire.conn, &answer('I', acquire.id())).await?;
    let request = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    server.reply(request.conn, &answer('R', request.id())).await?;
    server.quiet().await?;
    server.only_closed(acquire.conn)?;
    broker.acquire_and_release(&mut server).await
}

/// If a cancelled acquire is lost, the client withdraws it over another connection.
async fn cancelled_then_lost(context: TestContext) -> Check {
    let (mut server, broker, mut call, acquire) = sent(&context, 60_000).await?;
    cancel(&broker, &mut call).await?;
    server.withdrawal(acquire.conn, acquire.id()).await?;
    server.cut(acquire.conn, Cut::Close);
    let request = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    server.reply(request.conn, &answer('R', request.id())).await?;
    server.quiet().await
}

/// A lost acquire that was withdrawn is sent again with the remaining wait.
async fn lost_then_remaining_wait(context: TestContext) -> Check {
    let (mut server, _broker, mut call, acquire) = sent(&context, 5_000).await?;
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    server.cut(acquire.conn, Cut::Close);
    let again = server.sent_again(acquire.conn, acquire.id()).await?;
    same("opcode", 'A', again.op())?;
    remaining_wait(Duration::from_secs(5), call.at, &again, 4)?;
    server.reply_success(&again, TOKEN).await?;
    call.granted(TOKEN).await?;
    server.quiet().await
}

async fn lost_then_wait_zero(context: TestContext) -> Check {
    let (mut server, _broker, mut call, acquire) = sent(&context, 0).await?;
    server.cut(acquire.conn, Cut::Reset);
    let again = server.sent_again(acquire.conn, acquire.id()).await?;
    same_acquire(call.at, &acquire, &again)?;
    server.reply(again.conn, &answer('T', again.id())).await?;
    call.expect("error Timeout").await?;
    server.quiet().await
}

/// The wait ends before the withdrawal is confirmed.
async fn lost_then_over(context: TestContext) -> Check {
    let (mut server, _broker, mut call, acquire) = sent(&context, 1_000).await?;
    server.cut(acquire.conn, Cut::Close);
    let request = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    tokio::time::sleep(Duration::from_millis(1_050).saturating_sub(request.at - acquire.at)).await;
    call.still_open()?;
    server.reply(request.conn, &answer('R', request.id())).await?;
    call.expect("error Timeout").await?;
    server.quiet().await
}

/// No server can be asked until the answer grace ends.
async fn lost_then_no_server(context: TestContext) -> Check {
    let (mut server, _broker, mut call, acquire) = sent(&context, 0).await?;
    server.refuse(0);
    server.cut_all();
    let outcome = call.expect("error Indeterminate").await?;
    let begun = Moment { earliest: call.at, latest: acquire.at };
    timing("answer grace", ANSWER_GRACE, begun, outcome.at)
}

/// The client asks again after each answer that settles nothing, and after another lost connection.
async fn lost_then_unsettled(context: TestContext) -> Check {
    let (mut server, _broker, mut call, acquire) = sent(&context, 20_000).await?;
    server.cut(acquire.conn, Cut::Close);
    let mut conns = Vec::new();
    for reply in UNSETTLED {
        let request = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
        server.reply(request.conn, &reply(request.id())).await?;
        conns.push(request.conn);
    }
    let request = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    for conn in conns {
        same(
            "connection open after an answer to a withdrawal",
            true,
            server.conns[conn].is_open(),
        )?;
    }
    server.cut(request.conn, Cut::Close);
    let again = server.sent_again(acquire.conn, acquire.id()).await?;
    same_acquire(call.at, &acquire, &again)?;
    server.reply_success(&again, TOKEN).await?;
    call.granted(TOKEN).await?;
    server.quiet().await
}

/// Without an answer, the withdrawal is sent again after 2 s over another connection.
async fn lost_then_no_answer(context: TestContext) -> Check {
    let (mut server, broker) = context.lively("").await?;
    let mut call = broker.acquire("61", 20_000, 30);
    let acquire = server.request_of('A').await?;
    let earliest = clock::now();
    server.cut(acquire.conn, Cut::Close);
    let first = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    let second = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    let begun = Moment { earliest, latest: first.at };
    timing("withdrawal sent again", RELEASE_ATTEMPT, begun, second.at)?;
    same("another connection", true, first.conn != second.conn)?;
    server.reply(second.conn, &answer('R', second.id())).await?;
    let again = server.request_of('A').await?;
    server.reply_success(&again, TOKEN).await?;
    call.granted(TOKEN).await?;
    server.quiet().await
}

/// The server refuses the withdrawal. The acquire is not sent again.
async fn lost_then_unknown(context: TestContext, reply: Answer) -> Check {
    let (mut server, broker, mut call, acquire) = sent(&context, 5_000).await?;
    server.cut(acquire.conn, Cut::Close);
    let request = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    server.reply(request.conn, &reply(request.id())).await?;
    call.expect("error Indeterminate").await?;
    server.quiet().await?;
    broker.acquire_and_release(&mut server).await
}

/// A node that has lost leadership answers `I`. The client closes its connection and withdraws the
/// acquire at the new leader, where it then acquires the lock.
async fn former_leader(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    let mut call = broker.acquire("61", 5_000, 30);
    let acquire = server.request_of('A').await?;
    let next = slot_out_of_turn(&acquire);
    let replies = [leader(next as u8), answer('I', acquire.id())].concat();
    server.reply(acquire.conn, &replies).await?;
    let request = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    server.only_closed(acquire.conn)?;
    same("slot of the withdrawal", next, request.slot)?;
    server.reply(request.conn, &answer('R', request.id())).await?;
    let again = server.request_of('A').await?;
    same("slot of the next attempt", next, again.slot)?;
    same_acquire(call.at, &acquire, &again)?;
    server.reply_success(&again, TOKEN).await?;
    call.granted(TOKEN).await?;
    server.quiet().await
}
