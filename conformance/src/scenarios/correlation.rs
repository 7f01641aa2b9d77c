//! Group `correlation`: invalid replies, which end the session, and the recovery.

use super::same_acquire;
use crate::driver::Pending;
use crate::failure::{Check, fail, same, same_bytes};
use crate::mock::frame::{HEAD_SIZE_BYTES, Request, answer, granted, with_id};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::suite::warm_up::on_two_connections;
use crate::vectors::{Case, Vectors, id_of};

/// Token of all grants.
const TOKEN: u64 = 9;

pub(super) fn scenarios(vectors: &Vectors) -> Vec<Scenario> {
    let mut all = Vec::new();
    for topic in ["invalid-frame-reply", "invalid-value-reply"] {
        for case in vectors.of(topic) {
            let given = case.clone();
            all.push(Scenario::new(Group::Correlation, &case.id, move |context| {
                invalid_reply(context, given.clone())
            }));
        }
    }
    for case in vectors.of("invalid-correlation") {
        let given = case.clone();
        all.push(Scenario::new(Group::Correlation, &case.id, move |context| {
            unmatched_reply(context, given.clone())
        }));
    }
    all.push(Scenario::new(Group::Correlation, "one-bad-reply-loses-all-sent", loses_all_sent));
    all
}

async fn open(context: &TestContext, case: &Case) -> Check<(MockServer, Broker)> {
    match case.cluster_size() {
        Some(voter_count) => context.cluster(voter_count).await,
        None => context.single().await,
    }
}

/// Checks that the client replaces this connection and no other, and still works.
async fn recovers(server: &mut MockServer, broker: &Broker, conn: usize) -> Check {
    server.closed(conn).await?;
    server.connected(server.identity.connection_count()).await?;
    server.only_closed(conn)?;
    broker.acquire_and_release(server).await
}

/// An invalid reply ends the session. The acquire is withdrawn and sent again.
async fn invalid_reply(context: TestContext, case: Case) -> Check {
    let (mut server, broker) = open(&context, &case).await?;
    // A grant for a set must be rejected for its content, not because a single key was requested.
    let mut call = match case.bytes().first() {
        Some(b'S') => broker.acquire_set("61,62", 5_000, 30),
        _ => broker.acquire("61", 5_000, 30),
    };
    let request = server.request().await?;

    // With the vector's own id, the client could reject the reply without looking at the rest.
    // An id of 0 stays, because it is what makes its reply invalid.
    let bytes = case.bytes();
    let reply = if id_of(&bytes) == 0 { bytes } else { with_id(&bytes, request.id()) };
    server.reply(request.conn, &reply).await?;

    granted_again(&mut server, &request, &mut call).await?;
    recovers(&mut server, &broker, request.conn).await
}

async fn granted_again(server: &mut MockServer, lost: &Request, call: &mut Pending) -> Check {
    let again = server.sent_again(lost.conn, lost.id()).await?;
    same_acquire(call.at, lost, &again)?;
    server.reply_success(&again, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

/// A reply that matches no pending request ends the session.
async fn unmatched_reply(context: TestContext, case: Case) -> Check {
    let (mut server, broker) = open(&context, &case).await?;
    let Some(sent) = case.requests().first().cloned() else {
        server.reply(0, &case.bytes()).await?;
        return recovers(&mut server, &broker, 0).await;
    };
    let (mut call, request) = send_request(&mut server, &broker, &sent).await?;
    let replies = frames(&case.bytes());
    // Shifts the vector's request ids to those of this connection.
    let shifted = |reply: &Vec<u8>| {
        with_id(reply, id_of(reply).wrapping_sub(id_of(&sent)).wrapping_add(request.id()))
    };
    let bytes: Vec<u8> = replies.iter().flat_map(shifted).collect();
    server.reply(request.conn, &bytes).await?;

    // A valid reply before the invalid one decides the outcome.
    let valid = (replies.len() > 1).then(|| replies[0].as_slice());
    match valid {
        None if is_acquire(&request) => granted_again(&mut server, &request, &mut call).await?,
        None | Some([b'M', ..]) => {
            sent_again(&mut server, &request).await?;
            succeeds(&mut call, &request).await?;
        }
        Some([b'T', ..]) => drop(call.expect("error Timeout").await?),
        Some([b'E', .., code]) => drop(call.expect(&format!("error Rejected {code}")).await?),
        Some(_) => succeeds(&mut call, &request).await?,
    }
    recovers(&mut server, &broker, request.conn).await
}

/// Makes the client send the vector's request.
async fn send_request(
    server: &mut MockServer,
    broker: &Broker,
    sent: &[u8],
) -> Check<(Pending, Request)> {
    let call = match sent[0] {
        b'A' => broker.acquire("61", 10_000, 30),
        b'S' => broker.acquire_set("61,62", 10_000, 30),
        b'R' => {
            let held = broker.hold(server, "61", TOKEN).await?;
            broker.release(&held)
        }
        _ => {
            let held = broker.hold_set(server, "61,62", TOKEN).await?;
            broker.release(&held)
        }
    };
    let request = server.request().await?;
    same_bytes("request of the vector", &with_id(sent, 0), &request.without_id())?;
    Ok((call, request))
}

async fn sent_again(server: &mut MockServer, first: &Request) -> Check {
    let second = server.request_of(first.op()).await?;
    same_bytes("sent again", &first.without_id(), &second.without_id())?;
    if first.conn == second.conn {
        return fail("sent again on another connection", second.describe());
    }

    // Without an answer so far, a client that waits for silence will close both connections.
    server.closed(first.conn).await?;
    server.reply_success(&second, TOKEN).await
}

fn is_acquire(request: &Request) -> bool {
    matches!(request.op(), 'A' | 'S')
}

async fn succeeds(call: &mut Pending, request: &Request) -> Check {
    if is_acquire(request) {
        call.granted(TOKEN).await.map(drop)
    } else {
        call.expect("released").await.map(drop)
    }
}

/// Splits a stream into frames. The last one may be incomplete.
fn frames(bytes: &[u8]) -> Vec<Vec<u8>> {
    let mut rest = bytes;
    let mut frames = Vec::new();
    while !rest.is_empty() {
        let size = rest.get(1..HEAD_SIZE_BYTES).map_or(rest.len(), |size| {
            HEAD_SIZE_BYTES + usize::from(u16::from_be_bytes([size[0], size[1]]))
        });
        let (frame, after) = rest.split_at(size.min(rest.len()));
        frames.push(frame.to_vec());
        rest = after;
    }
    frames
}

/// Valid replies before the invalid one count. Other requests on that connection are lost, and
/// those on the other connection are not affected.
async fn loses_all_sent(context: TestContext) -> Check {
    const COUNT: u8 = 6;
    let (mut server, broker) = context.single().await?;
    let mut calls = on_two_connections(&mut server, &broker, COUNT).await?;
    let bad_conn = calls[0].1.conn;
    let first = calls[0].1.id();
    let replies = [answer('T', first), granted('A', first + 1_000, 5), answer('B', first)].concat();
    server.reply(bad_conn, &replies).await?;
    calls[0].0.expect("error Timeout").await?;
    for _ in 1..COUNT / 2 {
        let request = server.request().await?;
        same("a withdrawal", true, request.withdraws().is_some())?;
        server.reply(request.conn, &answer('N', request.id())).await?;
    }
    for (call, request) in calls.iter_mut().skip(1) {
        if request.conn == bad_conn {
            call.expect("error Indeterminate").await?;
        } else {
            call.still_open()?;
            server.reply(request.conn, &answer('B', request.id())).await?;
            call.expect("error Busy").await?;
        }
    }
    recovers(&mut server, &broker, bad_conn).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_is_split_into_frames() {
        let stream = [answer('T', 1), granted('A', 2, 3)].concat();
        assert_eq!(frames(&stream), [answer('T', 1), granted('A', 2, 3)]);
        assert_eq!(frames(b"A\xff\xff"), [b"A\xff\xff".to_vec()]);
    }
}
