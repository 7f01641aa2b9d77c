//! Group `limits`: invalid inputs, which are refused before anything is sent, capacity limits, and
//! the rules of the driver contract.

use super::messages::documented;
use crate::failure::{Check, Failure, fail, hex};
use crate::mock::frame::{Identity, Request, answer};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext, options_of};
use crate::suite::warm_up::refuse_withdrawals;
use crate::vectors::Vectors;

pub(super) fn scenarios(vectors: &Vectors) -> Vec<Scenario> {
    let mut all: Vec<Scenario> = bad_acquires()
        .into_iter()
        .map(|(name, command, rest)| {
            Scenario::new(Group::Limits, format!("input-{name}"), move |context| {
                bad_acquire(context, command, rest.clone())
            })
        })
        .collect();
    for topic in ["invalid-value-request", "order-of-checks"] {
        for case in vectors.of(topic) {
            let rest = format!(
                "{} wait_ms={} lease={}",
                case.key_option(),
                case.wait() * 1_000,
                case.lease()
            );
            let command = if case.is_set() { "acquire-set" } else { "acquire" };
            all.push(Scenario::new(Group::Limits, &case.id, move |context| {
                bad_acquire(context, command, rest.clone())
            }));
        }
    }
    all.extend(bad_opens().into_iter().map(|(name, options)| {
        Scenario::new(Group::Limits, format!("open-{name}"), move |context| {
            bad_open(context, options.clone())
        })
    }));
    all.push(Scenario::new(Group::Limits, "open-extremes", good_opens));
    all.push(Scenario::new(Group::Limits, "pending-limit", pending_limit));
    all.push(Scenario::new(Group::Limits, "pending-limit-while-queued", pending_queued));
    all.push(Scenario::new(Group::Limits, "pending-limit-frees-cancelled", cancelled_apart));
    all.push(Scenario::new(Group::Limits, "pending-limit-after-N", cancelled_after_n));
    all.push(Scenario::new(Group::Limits, "pending-limit-frees-releases", releases_apart));
    all.push(Scenario::new(Group::Limits, "pending-limit-names-its-option", pending_explained));
    for (op, error, before_key) in [('T', "Timeout", ""), ('B', "Busy", "; it refused the key")] {
        all.push(Scenario::new(Group::Limits, format!("{error}-names-the-key"), move |context| {
            names_key(context, op, error, before_key)
        }));
    }
    all.push(Scenario::new(Group::Limits, "long-lease-names-the-long-hold", lease_explained));
    all.push(Scenario::new(Group::Limits, "driver-bad-command", bad_command));
    all
}

/// Invalid inputs that no vector contains, because no frame can.
fn bad_acquires() -> Vec<(&'static str, &'static str, String)> {
    let key = |bytes: &[u8]| format!("key={} wait_ms=1000 lease=30", hex(bytes));
    let times = |text: &str| format!("key=61 {text}");
    vec![
        ("key-129-bytes", "acquire", key(&[b'k'; 129])),
        // 65 characters, 129 bytes.
        ("key-129-bytes-of-utf-8", "acquire", key(("é".repeat(64) + "a").as_bytes())),
        ("key-overlong-in-4-bytes", "acquire", key(b"\xf0\x80\x80\xaf")),
        ("key-with-lead-byte-f5", "acquire", key(b"\xf5\x80\x80\x80")),
        ("lease-256", "acquire", times("wait_ms=1000 lease=256")),
        ("lease-257", "acquire", times("wait_ms=1000 lease=257")),
        ("wait-255001ms", "acquire", times("wait_ms=255001 lease=30")),
        ("wait-256s", "acquire", times("wait_ms=256000 lease=30")),
        ("wait-4294967296ms", "acquire", times("wait_ms=4294967296 lease=30")),
        ("budget-is-lease", "acquire", times("wait_ms=1000 lease=2 budget_ms=2000")),
        ("budget-above-lease", "acquire", times("wait_ms=1000 lease=2 budget_ms=2001")),
        ("set-of-empty-key", "acquire-set", "keys=- wait_ms=1000 lease=30".to_owned()),
    ]
}

/// The input is refused, nothing is sent, and no request id is used.
async fn bad_acquire(context: TestContext, command: &str, rest: String) -> Check {
    let (mut server, broker) = context.single().await?;
    broker.send(command, &rest).expect("error InvalidInput").await?;
    server.quiet().await?;
    broker.acquire_and_release(&mut server).await
}

fn bad_opens() -> Vec<(&'static str, String)> {
    let cluster = options_of(&Identity::cluster(3));
    let fingerprint = "fingerprint=".to_owned() + &"ab".repeat(31);
    let three = "addrs=127.0.0.1:9,127.0.0.1:10,127.0.0.1:11";
    let single = "addrs=127.0.0.1:9 mode=single";
    vec![
        ("two-addresses-single", "addrs=127.0.0.1:9,127.0.0.1:10 mode=single".into()),
        ("one-address-cluster", format!("addrs=127.0.0.1:9 {cluster}")),
        ("two-addresses-cluster", format!("addrs=127.0.0.1:9,127.0.0.1:10 {cluster}")),
        ("four-addresses-cluster", format!("{three},127.0.0.1:12 {cluster}")),
        ("six-addresses-cluster", format!("{three},[::1]:9,[::1]:10,[::1]:11 {cluster}")),
        ("no-fingerprint", format!("{three} mode=cluster")),
        ("short-fingerprint", format!("{three} mode=cluster {fingerprint}")),
        ("long-fingerprint", format!("{three} mode=cluster {fingerprint}abab")),
        ("token-15-bytes", format!("{single} token={}", "61".repeat(15))),
        ("token-4097-bytes", format!("{single} token={}", "61".repeat(4_097))),
        ("no-token-elsewhere", "addrs=192.0.2.1:9 mode=single".into()),
        ("no-token-name", "addrs=ticketing.example:9 mode=single".into()),
        ("address-port-0", "addrs=127.0.0.1:0 mode=single".into()),
        ("address-port-65536", "addrs=127.0.0.1:65536 mode=single".into()),
        // It has a token, or it would be refused like any other address that isn't loopback.
        ("address-without-host", format!("addrs=:9 mode=single token={}", "61".repeat(16))),
        ("pending-0", format!("{single} pending=0")),
        ("pending-16385", format!("{single} pending=16385")),
        ("ca-file-missing", format!("{single} tls=ca:no/such/file.pem")),
    ]
}

async fn bad_open(context: TestContext, options: String) -> Check {
    context.send_open(&options).expect("error InvalidInput").await.map(drop)
}

/// The smallest and largest valid values.
async fn good_opens(context: TestContext) -> Check {
    let server = MockServer::listen(Identity::single().with_token(&[b't'; 16])).await?;
    context.open_on(&server, "pending=1").await?;
    context.open_on(&server, "pending=16384").await?;
    context.open(&format!("addrs=localhost:{} mode=single", server.port(0))).await?;
    // All of 127.0.0.0/8 is loopback, and needs no token.
    let other = MockServer::listen_on(Identity::single(), [127, 9, 9, 9].into(), None)?;
    context.open_on(&other, "").await?;
    Ok(())
}

async fn pending_limit(context: TestContext) -> Check {
    let (mut server, broker) = context.connected(Identity::single(), "pending=3").await?;
    server.probe_answer = Some('R');
    let mut calls = Vec::new();
    for key in ["61", "62", "63"] {
        calls.push((broker.acquire(key, 9_000, 30), server.request_of('A').await?));
    }
    broker.acquire("64", 9_000, 30).expect("error ClientCapacity").await?;
    broker.acquire_set("64,65", 9_000, 30).expect("error ClientCapacity").await?;
    server.quiet().await?;
    let Some((call, request)) = calls.first_mut() else {
        return Err(Failure { expected: "a call".into(), seen: "none".into() });
    };
    server.reply(request.conn, &answer('B', request.id())).await?;
    call.expect("error Busy").await?;
    // An answer makes room for another request.
    let mut fourth = broker.acquire("64", 9_000, 30);
    let request = server.request_of('A').await?;
    broker.acquire("65", 9_000, 30).expect("error ClientCapacity").await?;
    server.reply_success(&request, 5).await?;
    fourth.granted(5).await.map(drop)
}

async fn pending_queued(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    server.pause(0, true);
    let broker = context.open_on(&server, "pending=2").await?;
    let mut first = broker.acquire("61", 20_000, 30);
    let mut second = broker.acquire("62", 20_000, 30);
    // Both are queued once a later command has an outcome.
    broker.send("ready", "timeout_ms=300").expect("error NotConnected").await?;
    broker.acquire("63", 20_000, 30).expect("error ClientCapacity").await?;
    server.pause(0, false);
    for _ in 0..2 {
        let request = server.request_of('A').await?;
        server.reply_success(&request, 5).await?;
    }
    first.granted(5).await?;
    second.granted(5).await.map(drop)
}

/// Sends an acquire and cancels it. Returns its withdrawal.
async fn cancelled(server: &mut MockServer, broker: &Broker) -> Check<Request> {
    let mut call = broker.acquire("61", 9_000, 30);
    let request = server.request_of('A').await?;
    broker.cancel(&call).expect("ok").await?;
    call.expect("error Cancelled").await?;
    server.withdrawal(request.conn, request.id()).await
}

/// A cancelled request does not count, even if it has no answer yet.
async fn cancelled_apart(context: TestContext) -> Check {
    let (mut server, broker) = context.lively("pending=1").await?;
    for _ in 0..20 {
        cancelled(&mut server, &broker).await?;
    }
    broker.acquire_and_release(&mut server).await
}

/// Nor does it count if the server refuses its withdrawal, and keeps it in the queue.
async fn cancelled_after_n(context: TestContext) -> Check {
    let (mut server, broker) = context.connected(Identity::single(), "pending=1").await?;
    refuse_withdrawals(&mut server, &broker).await?;
    for _ in 0..20 {
        let withdrawal = cancelled(&mut server, &broker).await?;
        server.reply(withdrawal.conn, &answer('N', withdrawal.id())).await?;
    }
    broker.acquire_and_release(&mut server).await
}

/// Releases do not count towards the limit.
async fn releases_apart(context: TestContext) -> Check {
    let (mut server, broker) = context.connected(Identity::single(), "pending=1").await?;
    let held = broker.hold(&mut server, "61", 7).await?;
    let mut waiting = broker.acquire("62", 9_000, 30);
    let waiting_request = server.request_of('A').await?;
    let mut release = broker.release(&held);
    let request = server.request_of('R').await?;
    server.reply_success(&request, 7).await?;
    release.expect("released").await?;
    server.reply_success(&waiting_request, 8).await?;
    waiting.granted(8).await.map(drop)
}

async fn pending_explained(context: TestContext) -> Check {
    let (mut server, broker) = context.connected(Identity::single(), "pending=1").await?;
    let _waiting = broker.acquire("61", 60_000, 30);
    server.request_of('A').await?;
    let mut call = broker.send("acquire", "key=62 wait_ms=9000 lease=30 explain=yes");
    let text = documented("ClientCapacity")?.concat() + " with ";
    call.explains("ClientCapacity", &[&text]).await.map(drop)
}

async fn names_key(context: TestContext, op: char, error: &str, before_key: &str) -> Check {
    const CONTROLS: [char; 4] = ['\u{1b}', '\u{7f}', '\u{9b}', '\u{202e}'];
    /// Their text is fixed. The driver of C++ uses callbacks.
    const WITHOUT_KEY: [&str; 4] = ["go", "rust", "c", "cpp"];
    let (mut server, broker) = context.single().await?;
    let text = &documented(error)?.concat();
    let with_controls = format!("key=61{}", hex(String::from_iter(CONTROLS).as_bytes()));
    for (verb, keys, end) in [
        ("acquire", "key=61", r#" "a""#),
        ("acquire-set", "keys=61,62", r#"s "a", "b""#),
        ("acquire", &with_controls, r#" "a\"#),
    ] {
        let mut call = broker.send(verb, &format!("{keys} wait_ms=9000 lease=30 explain=yes"));
        let request = server.request().await?;
        server.reply(request.conn, &answer(op, request.id())).await?;
        let named = format!("{text}{before_key}{end}");
        let expected = if WITHOUT_KEY.contains(&&*context.client) { text } else { &named };
        let message = call.explains(error, &[expected]).await?;
        if message.contains(CONTROLS) {
            return fail("a message without control characters", format!("{message:?}"));
        }
    }
    Ok(())
}

async fn lease_explained(context: TestContext) -> Check {
    const REMEDY: &str = "; for longer work, ask for a long hold with ";
    let (_server, broker) = context.single().await?;
    for (lease, is_too_long) in [(0, false), (251, true), (300, true)] {
        let words = format!("key=61 wait_ms=1000 lease={lease} explain=yes");
        let message = broker.send("acquire", &words).explains("InvalidInput", &["250"]).await?;
        let option = message.split_once(REMEDY).map_or("", |(_, option)| option);
        if option.to_lowercase().replace('_', "").contains("holdmax") != is_too_long {
            return fail(format!("`{REMEDY}hold_max` just for a lease above 250 s"), message);
        }
    }
    Ok(())
}

async fn bad_command(context: TestContext) -> Check {
    context.send("frobnicate", "").expect("error BadCommand").await?;
    let (mut server, broker) = context.single().await?;
    let rest = "key=61 wait_ms=1000 lease=30 colour=red";
    broker.send("acquire", rest).expect("error BadCommand").await?;
    broker.acquire_and_release(&mut server).await
}
