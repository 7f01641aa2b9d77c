//! Group `messages`: after an ordinary mistake, the error says what the client knows, and leaves
//! out the causes that it can rule out.

use super::handshake::refuse_token;
use crate::failure::{Check, fail};
use crate::mock::conn::Cut;
use crate::mock::frame::{Identity, answer, answer_byte};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use std::time::Duration;

const TOKEN: &str = "a token that no message shows";
/// The wait of the calls that fail.
const WAIT: Duration = Duration::from_secs(1);
/// The clients whose `Unauthorized` is a fixed text. C has the details in
/// `ticketing_broker_failure`.
const FIXED_TEXTS: &[&str] = &["rust", "go", "cpp"];
/// The clients whose wait is not a bare number of seconds.
const WAITS_WITH_UNITS: &[&str] = &["rust", "go", "java", "csharp", "c", "cpp"];

/// What a message must contain, and what it must not.
#[derive(Clone, Copy)]
struct Words {
    says: &'static [&'static str],
    omits: &'static [&'static str],
}

/// Returns the parts of an error's message that are the same in all clients, from the table in
/// `clients/BEHAVIOUR.md`.
pub(super) fn documented(error: &str) -> Check<Vec<&'static str>> {
    const PAGE: &str = include_str!("../../../clients/BEHAVIOUR.md");
    let table = PAGE.lines().skip_while(|line| *line != "| error | message |");
    let start = format!("| `{error}` | ");
    let mut rows = table.take_while(|line| line.starts_with('|'));
    match rows.find_map(|row| row.strip_prefix(&start)?.strip_suffix(" |")) {
        Some(message) => Ok(message.split('…').map(str::trim).collect()),
        None => fail(format!("a message for {error} in clients/BEHAVIOUR.md"), "none"),
    }
}

/// Returns the words of a client's runtime for a closed port.
pub(super) fn refusal_of(client: &str) -> &'static str {
    match client {
        "javascript" => "ECONNREFUSED",
        "python" => "[Errno ",
        _ => "refused",
    }
}

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Messages;
    let refusal = |name, identity: Identity, says, omits| {
        let words = Words { says, omits };
        Scenario::new(group, name, move |context| refused(context, identity.clone(), words))
    };
    let late = |name, options| Scenario::new(group, name, move |it| late_grant(it, options));
    let (single, cluster) = (Identity::single, || Identity::cluster(3));

    vec![
        refusal("no-token", single(), &["none was given", "URL"], &[]),
        refusal(
            "no-token-for-a-single-server",
            single(),
            &["needs a token, and none was given", "ticketing://TOKEN@HOST"],
            &["refused", "cluster", "fingerprint"],
        )
        .except(FIXED_TEXTS),
        refusal("no-token-for-a-cluster", cluster(), &["none was given", "fingerprint"], &[]),
        refusal(
            "wrong-token-for-a-single-server",
            single().with_token(TOKEN.as_bytes()),
            &["refused the token; check that it is this server's client token"],
            &["none was given", "cluster", "fingerprint"],
        )
        .except(FIXED_TEXTS),
        refusal(
            "wrong-token-for-a-cluster",
            cluster().with_token(TOKEN.as_bytes()),
            &["refused the token", "fingerprint"],
            &[],
        ),
        refusal(
            "no-token-names-the-complete-URL",
            cluster(),
            &["use the cluster's complete URL"],
            &[],
        )
        .except(FIXED_TEXTS),
        refusal(
            "wrong-token-names-both-causes",
            cluster().with_token(TOKEN.as_bytes()),
            &["or has a different fingerprint; check both"],
            &["none was given"],
        )
        .except(FIXED_TEXTS),
        Scenario::new(group, "closed-port", closed_port),
        Scenario::new(group, "silent-port", silent_port),
        Scenario::new(group, "port-that-closes-at-once", closing_port),
        Scenario::new(group, "proxy-that-closes-after-a-wait", waiting_proxy),
        Scenario::new(group, "hello-later-than-the-wait", slow_hello),
        Scenario::new(group, "node-of-a-cluster", move |context| {
            let says = &["is a node of a cluster; use the cluster's URL, with all its nodes"];
            other_mode(context, single(), cluster(), Words { says, omits: &["single", "TLS"] })
        }),
        Scenario::new(group, "single-server", move |context| {
            let says = &["is a single server; use its address alone, without a fingerprint"];
            other_mode(context, cluster(), single(), Words { says, omits: &["cluster", "TLS"] })
        }),
        Scenario::new(group, "no-leader", no_leader),
        Scenario::new(group, "indeterminate", indeterminate),
        Scenario::new(group, "release-unconfirmed", release_unconfirmed).except(&["cpp"]),
        late("lease-ran-out-without-a-budget", ""),
        late("lease-ran-out-with-a-budget", "budget_ms=500"),
        late("hold-ran-out-without-a-budget", "hold_max=60"),
        late("hold-ran-out-with-a-budget", "hold_max=60 budget_ms=500"),
        Scenario::new(group, "wait-in-milliseconds", wait_in_milliseconds).except(WAITS_WITH_UNITS),
    ]
}

/// Checks the error of an acquire that waits for a second, and returns its message.
async fn fails_with(broker: &Broker, error: &str, words: Words) -> Check<String> {
    let rest = format!("key=61 wait_ms={} lease=30 explain=yes", WAIT.as_millis());
    let message = broker.send("acquire", &rest).explains(error, words.says).await?;
    match words.omits.iter().chain(&[TOKEN]).find(|word| message.contains(**word)) {
        Some(word) => fail(format!("a message without {word:?}"), message),
        None => Ok(message),
    }
}

/// Like [`fails_with`], for a client that keeps reconnecting. A call that ends in the middle of a
/// handshake may name another cause, so one of a few calls must have the words.
async fn soon_fails_with(broker: &Broker, error: &str, words: Words) -> Check {
    const CALL_COUNT_MAX: usize = 3;
    for _ in 1..CALL_COUNT_MAX {
        if fails_with(broker, error, words).await.is_ok() {
            return Ok(());
        }
    }
    fails_with(broker, error, words).await.map(drop)
}

/// The server refuses the proof of a client that is configured with `identity`.
async fn refused(context: TestContext, identity: Identity, words: Words) -> Check {
    let mut server = MockServer::listen(identity).await?;
    let broker = context.open_on(&server, "").await?;

    refuse_token(&mut server.accept(0).await?, &server).await?;
    fails_with(&broker, "Unauthorized", words).await.map(drop)
}

async fn closed_port(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    server.refuse(0);
    let broker = context.open_on(&server, "").await?;

    let says = [&server.addresses(), refusal_of(&context.client)];
    let mut call = broker.send("acquire", "key=61 wait_ms=1000 lease=30 explain=yes");
    call.explains("NotConnected", &says).await.map(drop)
}

/// The other side accepts connections, and waits for the client's first byte.
async fn silent_port(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    let broker = context.open_on(&server, "").await?;
    let _conns = [server.accept(0).await?, server.accept(0).await?];

    let says = &[
        "accepted the connection but sent nothing; use ticketings://",
        "check the port, and any proxy or service mesh",
    ];
    let words = Words { says, omits: &["TLS settings"] };
    let message = fails_with(&broker, "NotConnected", words).await?;
    if message.matches(&server.addresses()).count() != 1 {
        return fail("a message that names the address once", message);
    }
    Ok(())
}

/// The other side closes each connection without a byte, like a proxy whose backend is down.
async fn closing_port(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    let broker = context.open_on(&server, "").await?;

    let closes = async {
        loop {
            drop(server.accept(0).await?);
        }
    };
    // Each client has its own words for a closed connection.
    let words = Words { says: &[], omits: &["sent nothing", "ticketings://", "longer"] };
    tokio::select! {
        check = closes => check,
        check = soon_fails_with(&broker, "NotConnected", words) => check,
    }
}

/// The other side closes each connection after 3 s without a byte, as HAProxy does while it retries
/// a server that is down.
async fn waiting_proxy(context: TestContext) -> Check {
    const RETRY_TIME: Duration = Duration::from_secs(3);
    let mut server = MockServer::listen(Identity::single()).await?;
    let broker = context.open_on(&server, "").await?;
    let conns = [server.accept(0).await?, server.accept(0).await?];

    let says = &["the server behind it may be down"];
    fails_with(&broker, "NotConnected", Words { says, omits: &[] }).await?;
    tokio::time::sleep(RETRY_TIME - WAIT).await;
    drop(conns);

    // The first attempt is over, so a slow network no longer explains the silence.
    let _conns = [server.accept(0).await?, server.accept(0).await?];
    fails_with(&broker, "NotConnected", Words { says, omits: &["longer"] }).await.map(drop)
}

/// The server is healthy, but its hello only arrives after the call's wait.
async fn slow_hello(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    let broker = context.open_on(&server, "").await?;
    let conns = [server.accept(0).await?, server.accept(0).await?];

    let says = &["the wait ended while the connection was still being made", "wait longer"];
    fails_with(&broker, "NotConnected", Words { says, omits: &[] }).await?;

    for mut conn in conns {
        if conn.handshake(&server.identity, Duration::ZERO).await? {
            server.add(conn);
        }
    }
    broker.acquire_and_release(&mut server).await
}

/// The client is configured with `expected`, but every hello has the mode of `found`.
async fn other_mode(
    context: TestContext,
    expected: Identity,
    found: Identity,
    words: Words,
) -> Check {
    let mut server = MockServer::listen(expected).await?;
    let broker = context.open_on(&server, "").await?;
    server.identity = found;

    tokio::select! {
        request = server.request() => fail("no request", format!("{request:?}")),
        check = soon_fails_with(&broker, "NotConnected", words) => check,
    }
}

async fn no_leader(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let says = documented("NoLeader")?;
    let mut call = broker.send("acquire", "key=61 wait_ms=1000 lease=30 explain=yes");
    loop {
        let request = tokio::select! {
            request = server.request_of('A') => request?,
            message = call.explains("NoLeader", &says) => return message.map(drop),
        };
        server.reply(request.conn, &answer_byte('E', request.id(), 4)).await?;
    }
}

/// The server refuses the withdrawal of a lost acquire.
async fn indeterminate(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.send("acquire", "key=61 wait_ms=5000 lease=30 explain=yes");
    let acquire = server.request_of('A').await?;

    server.cut(acquire.conn, Cut::Close);
    let withdrawal = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    server.reply(withdrawal.conn, &answer('N', withdrawal.id())).await?;
    call.explains("Indeterminate", &documented("Indeterminate")?).await.map(drop)
}

async fn release_unconfirmed(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", 5).await?;
    let mut release = context.send("release", &format!("ticket={} explain=yes", held.tag));
    release.explains("ReleaseUnconfirmed", &documented("ReleaseUnconfirmed")?).await.map(drop)
}

/// The grant arrives after its whole lease, as it does for a process that was paused.
async fn late_grant(context: TestContext, options: &str) -> Check {
    const DELAY: Duration = Duration::from_millis(1_100);
    let (mut server, broker) = context.single().await?;
    let mut call =
        broker.send("acquire", &format!("key=61 wait_ms=5000 lease=1 explain=yes {options}"));
    let request = server.request_of('A').await?;

    tokio::time::sleep(DELAY).await;
    server.reply_success(&request, 5).await?;
    let is_hold = options.contains("hold_max");
    if is_hold {
        let renewal = server.request_of('G').await?;
        server.reply(renewal.conn, &answer('N', renewal.id())).await?;
    }

    let mut says = documented("InsufficientLease")?;
    if matches!((&*context.client, is_hold), ("rust" | "c", _) | ("go", true)) {
        // These have the fixed text.
        says.push("pause; retry");
    } else if options.contains("budget") {
        says = vec!["too little lease left and is being released; ask for a longer lease"];
    } else {
        says.extend(["the lease ran out before", "pause; retry"]);
    }
    let message = call.explains("InsufficientLease", &says).await?;
    if message.contains("budget") && !options.contains("budget") {
        return fail("a message without a budget", message);
    }
    Ok(())
}

/// From 1,000 up, a wait was probably meant as milliseconds.
async fn wait_in_milliseconds(context: TestContext) -> Check {
    const HINT: &str = "seconds, not milliseconds";
    let (_server, broker) = context.single().await?;

    for (seconds, has_hint) in [(999, false), (1_000, true)] {
        let rest = format!("key=61 wait_ms={} lease=30 explain=yes", seconds * 1_000);
        let message = broker.send("acquire", &rest).explains("InvalidInput", &[]).await?;
        let names_long_wait = message.contains("wait_max") || message.contains("waitMax");
        if message.contains(HINT) != has_hint || !names_long_wait {
            return fail(format!("wait_max, and {HINT:?} only from 1,000 up"), message);
        }
    }
    Ok(())
}
