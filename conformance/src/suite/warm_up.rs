//! Brings a client's connections into the state from which a scenario starts.

use crate::driver::Pending;
use crate::failure::{Check, fail};
use crate::mock::frame::{Request, answer, answer_byte};
use crate::mock::server::MockServer;
use crate::suite::scenario::Broker;

/// Sends an acquire that times out, and returns its request.
pub(crate) async fn probe(server: &mut MockServer, broker: &Broker) -> Check<Request> {
    let mut call = broker.acquire("61", 5_000, 30);
    let request = server.request_of('A').await?;
    server.reply(request.conn, &answer('T', request.id())).await?;
    call.expect("error Timeout").await?;
    Ok(request)
}

/// Refuses an acquire with `NoLeader`, which sends it to the next connection, until `is_last`
/// accepts that connection. The client then stays there.
async fn refuse_until(
    server: &mut MockServer,
    broker: &Broker,
    mut is_last: impl FnMut(usize) -> bool,
) -> Check<usize> {
    let mut call = broker.acquire("61", 15_000, 30);
    loop {
        let request = tokio::select! {
            request = server.request_of('A') => request?,
            outcome = call.outcome() => {
                return fail("the next connection after each `NoLeader`", outcome?.text);
            }
        };
        if is_last(request.conn) {
            server.reply(request.conn, &answer('T', request.id())).await?;
            call.expect("error Timeout").await?;
            return Ok(request.conn);
        }
        server.reply(request.conn, &answer_byte('E', request.id(), 4)).await?;
    }
}

/// Makes sure that the client can use every open connection. After the handshake, it may not have
/// read the verdict yet.
pub(crate) async fn warm_up(server: &mut MockServer, broker: &Broker) -> Check {
    let mut unused: Vec<usize> =
        (0..server.conns.len()).filter(|index| server.conns[*index].is_open()).collect();
    let is_last = |conn| {
        unused.retain(|index| *index != conn);
        unused.is_empty()
    };
    refuse_until(server, broker, is_last).await.map(drop)
}

/// Makes the client use another connection than `conn` from now on, and returns that.
pub(crate) async fn move_on(server: &mut MockServer, broker: &Broker, conn: usize) -> Check<usize> {
    refuse_until(server, broker, |other| other != conn).await
}

/// Cancels a call, and answers its withdrawal with `op`. Returns the connection.
pub(crate) async fn answer_withdrawal(
    server: &mut MockServer,
    broker: &Broker,
    op: char,
) -> Check<usize> {
    let mut call = broker.acquire("61", 9_000, 30);
    let acquire = server.request_of('A').await?;
    broker.cancel(&call).expect("ok").await?;
    call.expect("error Cancelled").await?;
    let request = server.withdrawal(acquire.conn, acquire.id()).await?;
    let replies = [answer('T', acquire.id()), answer(op, request.id())].concat();
    server.reply(request.conn, &replies).await?;
    // The client has read the replies once a later call has ended.
    probe(server, broker).await?;
    Ok(request.conn)
}

/// Answers a withdrawal with `N` on both connections to a single server.
pub(crate) async fn refuse_withdrawals(server: &mut MockServer, broker: &Broker) -> Check {
    let conn = answer_withdrawal(server, broker, 'N').await?;
    move_on(server, broker, conn).await?;
    answer_withdrawal(server, broker, 'N').await.map(drop)
}

/// Starts one acquire for each of `count` keys, half of them on each of two connections.
pub(crate) async fn on_two_connections(
    server: &mut MockServer,
    broker: &Broker,
    count: u8,
) -> Check<Vec<(Pending, Request)>> {
    let mut calls: Vec<(Pending, Request)> = Vec::new();
    for index in 0..count {
        if index == count / 2 {
            move_on(server, broker, calls[0].1.conn).await?;
        }
        let call = broker.acquire(&format!("{:02x}", 0x61 + index), 20_000, 30);
        calls.push((call, server.request_of('A').await?));
    }
    Ok(calls)
}
