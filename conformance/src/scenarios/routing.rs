//! Group `routing`: the number of connections, and the choice of one for each request.

use super::slot_out_of_turn;
use crate::clock;
use crate::failure::{Check, fail, same};
use crate::limits::{QUIET_TIME, STEP_LIMIT};
use crate::mock::conn::Cut;
use crate::mock::frame::{Answer, Identity, NO_SLOT, answer, answer_byte, leader};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::suite::warm_up::{move_on, probe, warm_up};

pub(super) fn scenarios() -> Vec<Scenario> {
    vec![
        Scenario::new(Group::Routing, "two-connections-to-one-address", two_connections),
        Scenario::new(Group::Routing, "one-connection-to-each-slot", one_for_each_slot),
        Scenario::new(Group::Routing, "stays-single", |context| stays(context, Identity::single())),
        Scenario::new(Group::Routing, "stays-cluster", |context| {
            stays(context, Identity::cluster(3))
        }),
        Scenario::new(Group::Routing, "leader-from-M", leader_from_m),
        Scenario::new(Group::Routing, "leader-from-L", leader_from_l),
        Scenario::new(Group::Routing, "leader-from-L-on-an-idle-connection", idle_l),
        Scenario::new(Group::Routing, "leader-kept-after-another-refuses", other_refuses),
        Scenario::new(Group::Routing, "leader-kept-after-another-is-lost", other_lost),
        Scenario::new(Group::Routing, "leader-forgotten-by-L-255", forgotten_by_l),
        Scenario::new(Group::Routing, "leader-forgotten-by-M-255", |context| {
            forgotten_by_refusal(context, |id| answer_byte('M', id, NO_SLOT))
        }),
        Scenario::new(Group::Routing, "leader-forgotten-by-its-NoLeader", |context| {
            forgotten_by_refusal(context, |id| answer_byte('E', id, 4))
        }),
        Scenario::new(Group::Routing, "leader-forgotten-by-its-NotActive", |context| {
            forgotten_by_refusal(context, |id| answer_byte('E', id, 3))
        }),
        Scenario::new(Group::Routing, "leader-lost", leader_lost),
        Scenario::new(Group::Routing, "leader-not-connected", leader_not_connected),
        Scenario::new(Group::Routing, "one-socket-broken", one_socket_broken),
    ]
}

async fn two_connections(context: TestContext) -> Check {
    let (server, _broker) = context.single().await?;
    no_more(server, 2).await
}

async fn one_for_each_slot(context: TestContext) -> Check {
    let (server, _broker) = context.cluster(5).await?;
    no_more(server, 5).await
}

async fn no_more(mut server: MockServer, count: usize) -> Check {
    server.quiet_for(QUIET_TIME * 2).await?;
    same("connections", count, server.conns.len())?;
    same("open connections", count, server.open_count())
}

/// Announces a leader with `L`, followed by the reply to an acquire. When the call ends, the client
/// knows the leader.
pub(super) async fn announce(server: &mut MockServer, broker: &Broker, slot: u8) -> Check {
    let mut call = broker.acquire("61", 5_000, 30);
    let request = server.request_of('A').await?;
    let bytes = [leader(slot), answer('T', request.id())].concat();
    server.reply(request.conn, &bytes).await?;
    call.expect("error Timeout").await.map(drop)
}

/// Starts a cluster of three, and a broker that knows `slot` as its leader.
pub(super) async fn led_by(context: &TestContext, slot: u8) -> Check<(MockServer, Broker)> {
    let (mut server, broker) = context.cluster(3).await?;
    announce(&mut server, &broker, slot).await?;
    Ok((server, broker))
}

async fn always(server: &mut MockServer, broker: &Broker, slot: usize) -> Check {
    for _ in 0..6 {
        same("slot of a request", slot, probe(server, broker).await?.slot)?;
    }
    Ok(())
}

/// Without a leader, requests stay on one connection until it refuses one.
async fn stays(context: TestContext, identity: Identity) -> Check {
    let (mut server, broker) = context.connected(identity, "").await?;
    let mut conn = probe(&mut server, &broker).await?.conn;
    for _ in 0..3 {
        for _ in 0..4 {
            same("connection of a request", conn, probe(&mut server, &broker).await?.conn)?;
        }
        conn = move_on(&mut server, &broker, conn).await?;
    }
    Ok(())
}

async fn leader_from_m(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    for _ in 0..3 {
        let mut call = broker.acquire("61", 9_000, 30);
        let request = server.request_of('A').await?;
        let next = slot_out_of_turn(&request);
        server.reply(request.conn, &answer_byte('M', request.id(), next as u8)).await?;
        let again = server.request_of('A').await?;
        same("slot after M", next, again.slot)?;
        server.reply_success(&again, 3).await?;
        call.granted(3).await?;
        let mut release = broker.release(&call);
        let request = server.request_of('R').await?;
        same("slot of a release", next, request.slot)?;
        server.reply_success(&request, 3).await?;
        release.expect("released").await?;
        always(&mut server, &broker, next).await?;
    }
    Ok(())
}

async fn leader_from_l(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(5).await?;
    for slot in [4, 0, 2] {
        announce(&mut server, &broker, slot).await?;
        always(&mut server, &broker, slot.into()).await?;
    }
    Ok(())
}

async fn idle_l(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    let request = probe(&mut server, &broker).await?;
    let (idle, named) = ((request.slot + 1) % 3, slot_out_of_turn(&request));
    server.reply(server.conn_of(idle)?, &leader(named as u8)).await?;

    // Nothing acknowledges `L`, so the first requests may still go to the old node.
    let end = clock::now() + STEP_LIMIT;
    while probe(&mut server, &broker).await?.slot != named && clock::now() < end {
        server.quiet().await?;
    }
    always(&mut server, &broker, named).await
}

/// Only the leader's own `NotActive` or `NoLeader` makes the client forget it.
async fn other_refuses(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    let _call = broker.acquire("61", 20_000, 30);
    let mut request = server.request_of('A').await?;
    for code in [3, 4] {
        let named = slot_out_of_turn(&request);
        let bytes = [leader(named as u8), answer_byte('E', request.id(), code)].concat();
        server.reply(request.conn, &bytes).await?;
        request = server.request_of('A').await?;
        same("slot of the next attempt", named, request.slot)?;
    }
    Ok(())
}

/// The leader hasn't had a request since it was named, so only its name can lead the client there.
async fn other_lost(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    let request = probe(&mut server, &broker).await?;
    let named = slot_out_of_turn(&request);
    announce(&mut server, &broker, named as u8).await?;

    server.cut(request.conn, Cut::Close);
    // The next attempt shows that the client has noticed the loss.
    let _attempt = server.accept(request.slot).await?;
    always(&mut server, &broker, named).await
}

async fn forgotten_by_l(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    let mut call = broker.acquire("61", 5_000, 30);
    let request = server.request_of('A').await?;
    let other = (request.slot as u8 + 1) % 3;
    let bytes = [leader(other), leader(NO_SLOT), answer('T', request.id())].concat();
    server.reply(request.conn, &bytes).await?;
    call.expect("error Timeout").await?;
    always(&mut server, &broker, request.slot).await
}

/// A leader that refuses because it is not the leader is forgotten. The next node takes over.
async fn forgotten_by_refusal(context: TestContext, refusal: Answer) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    announce(&mut server, &broker, 1).await?;
    let mut call = broker.acquire("61", 5_000, 30);
    let request = server.request_of('A').await?;
    same("slot of a request", 1, request.slot)?;
    server.reply(request.conn, &refusal(request.id())).await?;
    let request = server.request_of('A').await?;
    if request.slot == 1 {
        return fail("the next attempt at another node", request.describe());
    }
    server.reply(request.conn, &answer('T', request.id())).await?;
    call.expect("error Timeout").await?;
    always(&mut server, &broker, request.slot).await
}

/// The leader is forgotten when its connection is lost. Requests do not return to it.
async fn leader_lost(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    announce(&mut server, &broker, 2).await?;
    let conn = probe(&mut server, &broker).await?.conn;
    server.pause(2, true);
    server.cut(conn, Cut::Close);
    // The next attempt shows that the client has noted the loss.
    server.accept(2).await?;
    let slot = probe(&mut server, &broker).await?.slot;
    server.pause(2, false);
    server.connected(3).await?;
    server.quiet().await?;
    always(&mut server, &broker, slot).await
}

/// If the leader cannot be reached, requests go to the other nodes.
async fn leader_not_connected(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::cluster(3)).await?;
    server.refuse(2);
    let broker = context.open_on(&server, "").await?;
    server.connected(2).await?;
    broker.ready().await?;
    let mut call = broker.acquire("61", 9_000, 30);
    for _ in 0..3 {
        let request = server.request_of('A').await?;
        server.reply(request.conn, &answer_byte('M', request.id(), 2)).await?;
    }
    server.listen_again(2).await?;
    loop {
        let request = server.request_of('A').await?;
        if request.slot == 2 {
            server.reply_success(&request, 4).await?;
            break;
        }
        server.reply(request.conn, &answer_byte('M', request.id(), 2)).await?;
    }
    call.granted(4).await?;
    always(&mut server, &broker, 2).await
}

/// In single mode, a lost connection does not interrupt service.
async fn one_socket_broken(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    server.pause(0, true);
    server.cut(0, Cut::Close);
    tokio::time::sleep(QUIET_TIME).await;
    for _ in 0..4 {
        same("connection", 1, probe(&mut server, &broker).await?.conn)?;
    }
    server.pause(0, false);
    server.connected(2).await?;
    warm_up(&mut server, &broker).await
}
