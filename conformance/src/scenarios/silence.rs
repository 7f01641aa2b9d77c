//! Group `silence`: a connection that has gone silent is replaced, and a living one is not.

use super::{Moment, at_most, line, routing, timing};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, same};
use crate::limits::{BACK_OFF_MS, PROBE_PAUSE, SILENCE, STEP_LIMIT, SUSPICION};
use crate::mock::frame::{Answer, Identity, NO_SLOT, Request, answer, answer_byte, leader};
use crate::mock::server::{Event, MockServer};
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::suite::warm_up::{answer_withdrawal, refuse_withdrawals};
use std::time::{Duration, Instant};

const TOKEN: u64 = 0x511e;
const CLOSED_AFTER: Duration = SILENCE.saturating_add(SUSPICION);
/// When all connections go silent and new ones work, calls take at most this long.
const RELEASE_TIME_MAX: Duration = Duration::from_secs(3);
const ACQUIRE_TIME_MAX: Duration = Duration::from_secs(4);

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Silence;
    vec![
        Scenario::new(group, "after-release", |context| after_release(context, Before::Nothing)),
        Scenario::new(group, "after-N-to-note", |context| {
            after_release(context, Before::QueueHint)
        }),
        Scenario::new(group, "after-N-to-name", |context| after_release(context, Before::Name)),
        Scenario::new(group, "after-N-to-withdrawal", |context| {
            after_release(context, Before::Withdrawal)
        }),
        Scenario::new(group, "after-withdrawal", after_withdrawal),
        Scenario::new(group, "all-silent-release", all_silent_release),
        Scenario::new(group, "all-silent-wait-0", |context| all_silent_acquire(context, 0)),
        Scenario::new(group, "all-silent-wait-30", |context| all_silent_acquire(context, 30_000)),
        Scenario::new(group, "error-names-the-address", went_silent),
        Scenario::new(group, "idle-connections-stay", idle),
        Scenario::new(group, "any-byte-ends-a-suspicion", any_byte),
        Scenario::new(group, "slow-answer-after-other-bytes", slow_answer),
        Scenario::new(group, "byte-after-a-probe", |context| {
            after_probe(context, b"R".into(), Duration::ZERO)
        }),
        Scenario::new(group, "byte-during-a-suspicion", |context| {
            after_probe(context, b"R".into(), SILENCE + SUSPICION / 3)
        }),
        Scenario::new(group, "after-N-to-probe", after_refused_probe),
        Scenario::new(group, "byte-after-a-probe-is-L", |context| {
            after_probe(context, leader(NO_SLOT), Duration::ZERO)
        }),
        Scenario::new(group, "client-was-stopped", |context| context.alone(stopped)),
        Scenario::new(group, "client-was-stopped-for-7s", |context| context.alone(stopped_long)),
        Scenario::new(group, "new-leader-acquire", |context| new_leader(context, false)),
        Scenario::new(group, "new-leader-after-probe", |context| new_leader(context, true)),
        Scenario::new(group, "new-leader-release", new_leader_release),
        Scenario::new(group, "stale-L-then-R", |context| {
            stale(context, |id| answer('R', id), false)
        }),
        Scenario::new(group, "stale-L-after-N", |context| {
            stale(context, |id| answer('N', id), true)
        }),
        Scenario::new(group, "stale-L-then-M", |context| {
            stale(context, |id| answer_byte('M', id, 1), false)
        }),
        Scenario::new(group, "probes-after-M", |context| {
            probes_go_on(context, |id| answer_byte('M', id, 2))
        }),
        Scenario::new(group, "probes-after-I", |context| {
            probes_go_on(context, |id| answer('I', id))
        }),
        Scenario::new(group, "probes-after-E3", |context| {
            probes_go_on(context, |id| answer_byte('E', id, 3))
        }),
        Scenario::new(group, "probes-after-E4", |context| {
            probes_go_on(context, |id| answer_byte('E', id, 4))
        }),
        Scenario::new(group, "L-about-another-node", unsuspected),
    ]
}

/// What a connection has seen before it goes silent.
#[derive(Clone, Copy)]
enum Before {
    Nothing,
    /// `N` to a hint.
    QueueHint,
    /// `N` to the client's name.
    Name,
    /// `N` to a withdrawal.
    Withdrawal,
}

/// Leaves the first attempt of a release unanswered, and confirms the second.
async fn second_attempt(server: &mut MockServer, broker: &Broker) -> Check<(Request, Moment)> {
    let held = broker.hold(server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let first = server.request_of('R').await?;
    let second = server.request_of('R').await?;
    server.reply_success(&second, TOKEN).await?;
    release.expect("released").await?;
    let sent = Moment { earliest: release.at, latest: first.at };
    Ok((first, sent))
}

/// The silent connection is closed. The one that has answered stays.
async fn after_release(context: TestContext, before: Before) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    if matches!(before, Before::Name) {
        server.name_answer = Some(|id| answer('N', id));
    }
    let broker = context.connected_to(&mut server, "").await?;
    match before {
        Before::Nothing | Before::Name => {}
        Before::QueueHint => {
            server.hint_answer = Some(|id| answer('N', id));
            line::hinted_call(&mut server, &broker).await?;
        }
        Before::Withdrawal => refuse_withdrawals(&mut server, &broker).await?,
    }
    let (first, sent) = second_attempt(&mut server, &broker).await?;
    server.closed(first.conn).await?;
    timing("a silent connection is closed", CLOSED_AFTER, sent, clock::now())?;
    server.connected(2).await?;
    let due = CLOSED_AFTER + Duration::from_millis(BACK_OFF_MS[0] / 2);
    timing("a new connection after the back-off", due, sent, clock::now())?;
    server.quiet().await?;
    server.only_closed(first.conn)
}

async fn after_withdrawal(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let call = broker.acquire("61", 30_000, 30);
    let acquire = server.request_of('A').await?;
    broker.cancel(&call).expect("ok").await?;
    let first = server.withdrawal(acquire.conn, acquire.id()).await?;
    let second = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    let sent = Moment { earliest: call.at, latest: first.at };
    timing("the withdrawal over another connection", CLOSED_AFTER, sent, second.at)
}

/// `N` has ended the probes, so only the release can find the silence. The waiter moves on too.
async fn after_refused_probe(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    server.probe_answer = Some('N');
    let _call = broker.acquire("62", 30_000, 30);
    let acquire = server.request_of('A').await?;
    first_probe(&mut server).await?;

    second_attempt(&mut server, &broker).await?;
    let again = server.sent_again(acquire.conn, acquire.id()).await?;
    same("the waiter is sent again", true, again.key() == acquire.key())
}

/// Returns the next request of a connection that is opened from now on. The others get no answer,
/// and must be closed by then.
async fn on_new_connection(server: &mut MockServer) -> Check<Request> {
    let old_count = server.conns.len();
    loop {
        let request = server.request().await?;
        if request.conn >= old_count {
            for conn in 0..old_count {
                server.closed(conn).await?;
            }
            return Ok(request);
        }
    }
}

async fn all_silent_release(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let request = on_new_connection(&mut server).await?;
    server.reply_success(&request, TOKEN).await?;
    let outcome = release.expect("released").await?;
    at_most("a release", RELEASE_TIME_MAX, release.at, outcome.at)
}

/// The idle connection is closed with the silent one, so that the withdrawal is not lost there.
async fn all_silent_acquire(context: TestContext, wait_ms: u64) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", wait_ms, 30);
    let acquire = server.request_of('A').await?;
    let withdrawal = on_new_connection(&mut server).await?;
    let named = Some((acquire.id(), server.conns[acquire.conn].nonce));
    same("a withdrawal before the next sending", true, withdrawal.withdraws() == named)?;
    let sent = Moment { earliest: call.at, latest: acquire.at };
    timing("the withdrawal", PROBE_PAUSE + CLOSED_AFTER, sent, withdrawal.at)?;
    server.reply_success(&withdrawal, TOKEN).await?;
    let again = server.request_of('A').await?;
    same("a hint", wait_ms > 0, again.hint.is_some())?;
    server.reply_success(&again, TOKEN).await?;
    call.granted(TOKEN).await?;
    at_most("an acquire", ACQUIRE_TIME_MAX, call.at, again.at)
}

async fn went_silent(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.send("acquire", "key=61 wait_ms=2000 lease=30 explain=yes");
    server.request_of('A').await?;
    let withdrawal = on_new_connection(&mut server).await?;
    server.reply_success(&withdrawal, TOKEN).await?;
    let text = format!("the connection to {} went silent", server.addresses());
    call.explains("NotConnected", &[&text]).await.map(drop)
}

/// Neither an idle connection nor one that answers probes is closed.
async fn idle(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    server.probe_answer = Some('R');
    let _call = broker.acquire("61", 30_000, 30);
    server.request_of('A').await?;
    server.quiet_for(PROBE_PAUSE * 2 + CLOSED_AFTER).await?;
    server.none_closed()
}

/// Sends bytes that must reach the client before `due`. Returns `false` if this process was too
/// late for that, so that the client may close the connection.
async fn in_time(server: &mut MockServer, conn: usize, bytes: &[u8], due: Instant) -> Check<bool> {
    let sent = server.reply(conn, bytes).await;
    if clock::now() >= due {
        return Ok(false);
    }
    sent.map(|()| true)
}

/// A part of an answer is enough.
async fn any_byte(context: TestContext) -> Check {
    loop {
        let (mut server, broker) = context.single().await?;
        let (first, sent) = second_attempt(&mut server, &broker).await?;
        tokio::time::sleep_until((sent.earliest + SILENCE + SUSPICION / 2).into()).await;
        if in_time(&mut server, first.conn, b"N", sent.earliest + CLOSED_AFTER).await? {
            server.quiet_for(SUSPICION * 3).await?;
            return server.none_closed();
        }
    }
}

/// A cluster with slow disks sends other bytes at once, but its answer waits for three syncs.
async fn slow_answer(context: TestContext) -> Check {
    const SYNC_TIME: Duration = Duration::from_millis(1_500);
    let (mut server, broker) = context.lively("").await?;
    let (first, _) = second_attempt(&mut server, &broker).await?;

    tokio::time::sleep_until((first.at + SYNC_TIME * 3).into()).await;
    server.reply(first.conn, &answer('N', first.id())).await?;

    server.quiet_for(SUSPICION * 2).await?;
    server.none_closed()
}

/// The path dies after bytes that do not answer the probe. They come `delay` after the probe was
/// due, and the silence counts from them.
async fn after_probe(context: TestContext, bytes: Vec<u8>, delay: Duration) -> Check {
    loop {
        let (mut server, broker) = context.cluster(3).await?;
        server.probes.clear();
        let call = broker.send("acquire", "key=61 wait_ms=0 lease=30 wait_max_ms=604800000");
        let acquire = server.request_of('A').await?;
        while server.probes.is_empty() {
            server.quiet().await?;
        }
        let probed = call.at + PROBE_PAUSE;
        tokio::time::sleep_until((probed + delay).into()).await;

        let earliest = clock::now();
        if in_time(&mut server, acquire.conn, &bytes, probed + CLOSED_AFTER).await? {
            let sent = Moment { earliest, latest: clock::now() };
            let withdrawal = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
            return timing("the withdrawal after the last byte", CLOSED_AFTER, sent, withdrawal.at);
        }
    }
}

/// After a pause, the client's timers are due before it has read the answer.
async fn stopped(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let request = server.request_of('R').await?;
    context.signal("STOP").await?;
    server.reply_success(&request, TOKEN).await?;
    tokio::time::sleep(CLOSED_AFTER + SUSPICION).await;
    context.signal("CONT").await?;
    while let Some(event) = server.event_within(SUSPICION * 2).await? {
        if let Event::Request(again) = event {
            server.reply_success(&again, TOKEN).await?;
        }
    }
    release.expect("released").await?;
    server.none_closed()
}

/// However long the pause was, the client reads the answer to its probe before it gives up.
async fn stopped_long(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 60_000, 30);
    let acquire = server.request_of('A').await?;
    let probe = first_probe(&mut server).await?;
    context.signal("STOP").await?;
    server.reply_success(&probe, TOKEN).await?;
    server.probe_answer = Some('R');
    tokio::time::sleep(Duration::from_secs(7)).await;
    context.signal("CONT").await?;
    server.quiet_for(SUSPICION * 2).await?;
    server.none_closed()?;
    server.reply_success(&acquire, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

async fn waiting(server: &mut MockServer, broker: &Broker) -> Check<(Pending, Request)> {
    let call = broker.acquire("61", 30_000, 30);
    let acquire = server.request_of('A').await?;
    same("slot of the acquire", 1, acquire.slot)?;
    Ok((call, acquire))
}

/// Slot 2 sends `L`. Returns the time before that.
async fn slot_2_names(server: &mut MockServer, slot: u8) -> Check<Instant> {
    let before = clock::now();
    server.reply(server.conn_of(2)?, &leader(slot)).await?;
    Ok(before)
}

pub(super) async fn first_probe(server: &mut MockServer) -> Check<Request> {
    let end = clock::now() + STEP_LIMIT;
    while clock::now() < end {
        server.quiet_for(SUSPICION / 50).await?;
        if let Some(probe) = server.probes.first() {
            return Ok(probe.clone());
        }
    }
    fail("a probe", format!("none within {STEP_LIMIT:?}"))
}

/// The old leader stands still. It gets one probe, and only its connection is closed.
async fn new_leader(context: TestContext, is_probed: bool) -> Check {
    let (mut server, broker) = routing::led_by(&context, 1).await?;
    let (mut call, acquire) = waiting(&mut server, &broker).await?;
    if is_probed {
        first_probe(&mut server).await?;
    }
    let named = slot_2_names(&mut server, 2).await?;
    let withdrawal = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    timing("the withdrawal at the new leader", SUSPICION, named, withdrawal.at)?;
    server.reply_success(&withdrawal, TOKEN).await?;
    let again = server.request_of('A').await?;
    same("slot of the next sending", 2, again.slot)?;
    line::hint_of(&again)?;
    server.reply_success(&again, TOKEN).await?;
    call.granted(TOKEN).await?;
    at_most("an acquire after an election", Duration::from_secs(1), named, again.at)?;
    let probed: Vec<usize> = server.probes.iter().map(|probe| probe.slot).collect();
    same("slots that got probes", "[1]", &format!("{probed:?}"))?;
    server.quiet().await?;
    same("the idle connection is open", true, server.conn_of(0)? < 3)
}

async fn new_leader_release(context: TestContext) -> Check {
    let (mut server, broker) = routing::led_by(&context, 1).await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    server.request_of('R').await?;
    let named = slot_2_names(&mut server, 2).await?;
    let again = server.request_of('R').await?;
    same("slot of the next attempt", 2, again.slot)?;
    at_most("a release after an election", Duration::from_secs(1), named, again.at)?;
    server.reply_success(&again, TOKEN).await?;
    release.expect("released").await.map(drop)
}

/// The real leader answers the probe, and keeps its connection and its waiter.
async fn stale(context: TestContext, reply: Answer, is_after_n: bool) -> Check {
    loop {
        let (mut server, broker) = routing::led_by(&context, 1).await?;
        if is_after_n {
            answer_withdrawal(&mut server, &broker, 'N').await?;
        }
        let (mut call, acquire) = waiting(&mut server, &broker).await?;
        let named = slot_2_names(&mut server, 2).await?;
        let probe = first_probe(&mut server).await?;
        at_most("a probe after `L`", SUSPICION, named, probe.at)?;
        if in_time(&mut server, probe.conn, &reply(probe.id()), named + SUSPICION).await? {
            server.probe_answer = Some('R');
            server.quiet_for(SUSPICION * 2).await?;
            server.none_closed()?;
            server.reply_success(&acquire, TOKEN).await?;
            return call.granted(TOKEN).await.map(drop);
        }
    }
}

/// A node that does not lead now may lead again. So its connection is still probed, and closed when
/// it goes silent.
async fn probes_go_on(context: TestContext, reply: Answer) -> Check {
    let (mut server, broker) = routing::led_by(&context, 1).await?;
    let (_call, acquire) = waiting(&mut server, &broker).await?;
    let first = first_probe(&mut server).await?;
    server.probes.clear();
    server.reply(first.conn, &reply(first.id())).await?;
    let second = first_probe(&mut server).await?;
    same("connection of the next probe", acquire.conn, second.conn)?;
    server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    let sent = Moment { earliest: first.at, latest: second.at };
    timing("a silent connection is closed", CLOSED_AFTER, sent, clock::now())
}

/// A node that names another one may be wrong.
async fn unsuspected(context: TestContext) -> Check {
    let (mut server, broker) = routing::led_by(&context, 1).await?;
    let (mut call, acquire) = waiting(&mut server, &broker).await?;
    slot_2_names(&mut server, 0).await?;
    server.quiet_for(SUSPICION * 3).await?;
    server.none_closed()?;
    server.reply_success(&acquire, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}
