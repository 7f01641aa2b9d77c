//! Group `handshake`: hello, proof and verdict.

use super::messages::documented;
use super::{Moment, at_most, timing};
use crate::clock;
use crate::failure::{Check, fail, same_bytes};
use crate::limits::{HANDSHAKE_LIMIT, STEP_LIMIT};
use crate::mock::conn::Conn;
use crate::mock::frame::{
    HELLO_SIZE_BYTES, Identity, NO_SLOT, PROOF_SIZE_BYTES, leader, success_reply,
};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::vectors::{Case, Vectors};
use std::net::Ipv6Addr;

const NONCE: [u8; 16] = *b"nonce for a test";
const TOKEN: &[u8] = b"a token of 24 bytes long";

pub(super) fn scenarios(vectors: &Vectors) -> Vec<Scenario> {
    let mut all = vec![
        scenario("single-no-token", |context| proof(context, Identity::single())),
        scenario("single-token", |context| proof(context, Identity::single().with_token(TOKEN))),
        scenario("cluster-3", |context| proof(context, Identity::cluster(3).with_token(TOKEN))),
        scenario("cluster-5-no-token", |context| proof(context, Identity::cluster(5))),
        scenario("ipv6-address", ipv6).isolated(),
        scenario("hello-byte-by-byte", hello_byte_by_byte),
        scenario("refused-then-accepted", refused_then_accepted),
        scenario("refused-token-with-colon", |context| {
            refusal_explained(context, "default:s3cr3t-0123456789")
        }),
        // Their errors have fixed texts, which always name the colon.
        scenario("refused-token-without-colon", |context| {
            refusal_explained(context, "s3cr3t-0123456789")
        })
        .except(&["rust", "cpp"]),
        scenario("verdict-with-first-frame", verdict_with_first_frame),
        scenario("silence-ends-after-10s", silence),
        scenario("end-before-verdict", end_before_verdict),
    ];
    for case in vectors.of("hello").chain(vectors.of("invalid-hello")) {
        let given = case.clone();
        all.push(scenario(&case.id, move |context| hello(context, given.clone())));
    }
    for case in vectors.of("proof") {
        let given = case.clone();
        all.push(scenario(&case.id, move |context| golden_proof(context, given.clone())));
    }
    for verdict in [2, 0xff] {
        all.push(scenario(&format!("verdict-{verdict}"), move |context| {
            wrong_verdict(context, verdict)
        }));
    }
    all
}

fn scenario<F, R>(name: &str, run: R) -> Scenario
where
    R: Fn(TestContext) -> F + Send + Sync + 'static,
    F: Future<Output = Check> + Send + 'static,
{
    Scenario::new(Group::Handshake, name, run)
}

/// Every connection authenticates with the nonce from its own hello.
async fn proof(context: TestContext, identity: Identity) -> Check {
    let (mut server, broker) = context.connected(identity, "").await?;
    broker.acquire_and_release(&mut server).await
}

/// Runs in a network namespace of its own, because containers often have no `::1`.
async fn ipv6(context: TestContext) -> Check {
    let mut server = MockServer::listen_on(Identity::single(), Ipv6Addr::LOCALHOST.into(), None)?;
    let broker = context.open_on(&server, "").await?;
    recovers(&mut server, &broker).await
}

async fn hello_byte_by_byte(context: TestContext) -> Check {
    let (mut server, broker) = single_unanswered(&context).await?;
    let mut conn = server.accept(0).await?;
    let places: Vec<usize> = (1..HELLO_SIZE_BYTES).collect();
    conn.write_split(&server.identity.hello(0, &NONCE), &places).await?;
    take_proof(&server, &mut conn).await?;
    conn.write(&[1]).await?;
    server.add(conn);
    broker.ready().await?;
    broker.acquire_and_release(&mut server).await
}

fn identity_of(case: &Case) -> Identity {
    case.cluster_size().map_or_else(Identity::single, Identity::cluster)
}

/// Replays a hello of the vectors at the address of the expected slot. After an incomplete one, the
/// connection ends.
async fn hello(context: TestContext, case: Case) -> Check {
    let mut server = MockServer::listen(identity_of(&case)).await?;
    let broker = context.open_on(&server, "").await?;
    let slot = case.cluster_size().and(case.expected_slot).map_or(0, usize::from);
    let bytes = case.bytes();
    let mut conn = server.accept(slot).await?;
    conn.write(&bytes).await?;
    if case.is_ok() {
        let proof = conn.take("the proof", PROOF_SIZE_BYTES).await?;
        same_bytes("proof", &server.identity.proof(slot, &case.nonce()), &proof)?;
        conn.write(&[1]).await?;
        server.add(conn);
    } else {
        if bytes.len() < HELLO_SIZE_BYTES {
            conn.half_close().await?;
        }
        gives_up(&mut conn).await?;
    }
    recovers(&mut server, &broker).await
}

async fn golden_proof(context: TestContext, case: Case) -> Check {
    let mut identity = identity_of(&case).with_token(&case.client_token());
    if let Some(cluster) = &mut identity.cluster {
        cluster.fingerprint = case.fingerprint();
    }
    let mut server = MockServer::listen(identity).await?;
    let broker = context.open_on(&server, "").await?;
    let slot = case.cluster_size().map_or(0, |_| usize::from(case.slot()));
    let mut conn = server.accept(slot).await?;
    conn.write(&server.identity.hello(slot, &case.nonce())).await?;
    let proof = conn.take("the proof", PROOF_SIZE_BYTES).await?;
    same_bytes("proof", &case.bytes(), &proof)?;
    conn.write(&[1]).await?;
    server.add(conn);
    recovers(&mut server, &broker).await
}

async fn end_before_verdict(context: TestContext) -> Check {
    let (mut server, broker) = single_unanswered(&context).await?;
    let mut conn = server.accept(0).await?;
    conn.write(&server.identity.hello(0, &NONCE)).await?;
    take_proof(&server, &mut conn).await?;
    conn.half_close().await?;
    gives_up(&mut conn).await?;
    recovers(&mut server, &broker).await
}

/// A verdict other than 0 and 1 ends the connection, but does not mean that the token was refused.
async fn wrong_verdict(context: TestContext, verdict: u8) -> Check {
    let (mut server, broker) = single_unanswered(&context).await?;
    for _ in 0..2 {
        let mut conn = server.accept(0).await?;
        conn.write(&server.identity.hello(0, &NONCE)).await?;
        take_proof(&server, &mut conn).await?;
        conn.write(&[verdict]).await?;
        gives_up(&mut conn).await?;
    }
    server.pause(0, true);
    broker.send("ready", "timeout_ms=300").expect("error NotConnected").await?;
    server.pause(0, false);
    recovers(&mut server, &broker).await
}

/// A refused token is reported, but the client tries again.
async fn refused_then_accepted(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single().with_token(TOKEN)).await?;
    let broker = context.open_on(&server, "").await?;
    let mut ready = broker.send("ready", "timeout_ms=1000");
    let mut acquire = broker.acquire("61", 1_000, 30);
    let (mut ready_seen, mut acquire_seen) = (None, None);
    while ready_seen.is_none() || acquire_seen.is_none() {
        tokio::select! {
            conn = server.accept(0) => refuse_token(&mut conn?, &server).await?,
            seen = ready.outcome(), if ready_seen.is_none() => ready_seen = Some(seen?),
            seen = acquire.outcome(), if acquire_seen.is_none() => acquire_seen = Some(seen?),
        }
    }
    for (what, seen) in [("ready", ready_seen), ("acquire", acquire_seen)] {
        let text = seen.map(|outcome| outcome.text).unwrap_or_default();
        if text != "error Unauthorized" {
            return fail(format!("{what} after refused proofs: error Unauthorized"), text);
        }
    }
    recovers(&mut server, &broker).await
}

/// A URL as for Redis, with `name:TOKEN@`, gives a token with a colon.
async fn refusal_explained(context: TestContext, token: &'static str) -> Check {
    let mut server = MockServer::listen(Identity::single().with_token(token.as_bytes())).await?;
    let broker = context.open_on(&server, "").await?;
    for _ in 0..2 {
        refuse_token(&mut server.accept(0).await?, &server).await?;
    }
    server.pause(0, true);
    for (verb, rest) in [("ready", "timeout_ms=300"), ("acquire", "key=61 wait_ms=1000 lease=30")] {
        let mut call = broker.send(verb, &format!("{rest} explain=yes"));
        let message = call.explains("Unauthorized", &documented("Unauthorized")?).await?;
        let has_hint = message.contains("colon") && message.contains("ticketing://TOKEN@HOST");
        if has_hint != token.contains(':') || message.contains("s3cr3t") {
            return fail("the colon and the form of a URL if the token has one; no token", message);
        }
    }
    Ok(())
}

/// Checks that the client proves the server's token, and leaves the verdict to the caller.
pub(super) async fn ask_for_proof(conn: &mut Conn, server: &MockServer) -> Check {
    conn.write(&server.identity.hello(0, &NONCE)).await?;
    take_proof(server, conn).await
}

pub(super) async fn refuse_token(conn: &mut Conn, server: &MockServer) -> Check {
    ask_for_proof(conn, server).await?;
    conn.write(&[0]).await?;
    conn.closed_by_client(STEP_LIMIT).await.map(drop)
}

/// The verdict and the first frame may arrive together.
async fn verdict_with_first_frame(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::cluster(3)).await?;
    let broker = context.open_on(&server, "").await?;

    // A client that drops what follows the verdict can't make sense of the rest of a split frame.
    // The answer to its name would land in the middle of that frame, so it gets none.
    server.name_answer = None;
    let leader = leader(NO_SLOT);
    let (start, rest) = leader.split_at(2);
    for slot in 0..3 {
        let mut conn = server.accept(slot).await?;
        conn.write(&server.identity.hello(slot, &NONCE)).await?;
        take_proof_of(&server, &mut conn, slot).await?;
        conn.write(&[&[1], &leader[..], start].concat()).await?;
        server.add(conn);
    }
    broker.ready().await?;
    let mut call = broker.acquire("61", 5_000, 30);
    let request = server.request_of('A').await?;
    server.reply(request.conn, &[rest, &success_reply(&request, 5)].concat()).await?;
    call.granted(5).await?;
    Ok(())
}

/// The client limits a handshake to 10 s.
async fn silence(context: TestContext) -> Check {
    let earliest = clock::now();
    let (mut server, broker) = single_unanswered(&context).await?;
    let mut conn = server.accept(0).await?;
    let begun = Moment { earliest, latest: clock::now() };
    conn.write(&server.identity.hello(0, &NONCE)).await?;
    take_proof(&server, &mut conn).await?;
    conn.closed_by_client(HANDSHAKE_LIMIT + STEP_LIMIT).await?;
    timing("the client ends a silent handshake", HANDSHAKE_LIMIT, begun, clock::now())?;
    recovers(&mut server, &broker).await
}

/// Checks that the client ends a handshake now. At its time limit, it would do so in any case.
pub(super) async fn gives_up(conn: &mut Conn) -> Check {
    let begun = clock::now();
    conn.closed_by_client(STEP_LIMIT).await?;
    at_most("the end of the handshake", HANDSHAKE_LIMIT / 2, begun, clock::now())
}

async fn single_unanswered(context: &TestContext) -> Check<(MockServer, Broker)> {
    let server = MockServer::listen(Identity::single()).await?;
    let broker = context.open_on(&server, "").await?;
    Ok((server, broker))
}

async fn take_proof(server: &MockServer, conn: &mut Conn) -> Check {
    take_proof_of(server, conn, 0).await
}

async fn take_proof_of(server: &MockServer, conn: &mut Conn, slot: usize) -> Check {
    let proof = conn.take("the proof", PROOF_SIZE_BYTES).await?;
    same_bytes("proof", &server.identity.proof(slot, &NONCE), &proof)
}

/// Completes all further handshakes, and checks that the client works.
pub(super) async fn recovers(server: &mut MockServer, broker: &Broker) -> Check {
    server.connected(server.identity.connection_count()).await?;
    broker.ready().await?;
    broker.acquire_and_release(server).await
}
