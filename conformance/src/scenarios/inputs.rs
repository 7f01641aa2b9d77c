//! Group `inputs`: values and files as people type and save them, from `vectors/inputs`.

use super::at_most;
use crate::clock;
use crate::failure::{Check, fail, hex, same};
use crate::limits::{DEFAULT_PORT, REFUSAL_LIMIT, REFUSAL_SIZE_BYTES_MAX};
use crate::mock::frame::{Identity, answer_byte};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Group, Scenario, TestContext, options_of};
use crate::vectors::Vectors;
use crate::vectors::inputs::{Input, Kind};
use rustls::version::TLS13;
use std::net::{Ipv4Addr, SocketAddr};
use tokio::sync::Mutex;

/// Held while a scenario uses the default port.
static DEFAULT_PORT_IN_USE: Mutex<()> = Mutex::const_new(());

/// Parts of the messages for a key and for a set that the token has no right to.
const REFUSALS: [&[&str]; 2] = [
    &["the server refused the key \"a\": the rights of this client token do not cover it; check \
       the application's prefixes in the server's rights file"],
    &["\"a\"", "\"b\"", "the rights of this client token do not cover all of them"],
];

pub(super) fn scenarios(vectors: &Vectors) -> Vec<Scenario> {
    let replay = |input: &Input| {
        let given = input.clone();
        let scenario =
            Scenario::new(Group::Inputs, &input.id, move |context| run(context, given.clone()));
        if input.host.is_some() { scenario.isolated() } else { scenario }
    };
    let mut all: Vec<Scenario> = vectors.inputs.iter().map(replay).collect();
    all.push(Scenario::new(Group::Inputs, "key-in-messages", key_in_messages));
    all.push(Scenario::new(Group::Inputs, "refused-key-names-rights", |context| {
        refused_key(context, &[&["rights"], &["rights"]])
    }));
    // Their errors have fixed texts.
    all.push(
        Scenario::new(Group::Inputs, "refused-key-is-named", |context| {
            refused_key(context, &REFUSALS)
        })
        .except(&["rust", "c"]),
    );
    all
}

async fn run(context: TestContext, input: Input) -> Check {
    match input.kind {
        Kind::Token => token(&context, &input).await,
        Kind::Address => address(&context, &input).await,
        Kind::Cluster => cluster(&context, &input).await,
        Kind::CaFile => ca_file(&context, &input).await,
        Kind::MissingCaPath => missing_ca_path(&context, &input).await,
        Kind::CaPath => context.alone(move |context| ca_path(context, input)).await,
    }
}

/// Opens a broker. It works with the server, or is refused, as the case says.
async fn open(
    context: &TestContext,
    server: &mut MockServer,
    input: &Input,
    options: &str,
    named: &str,
) -> Check {
    if !input.is_ok() {
        let mut open = context.send_open(&format!("{options} explain=yes"));
        let parts: Vec<&str> = input.says.iter().map(String::as_str).chain([named]).collect();
        return open.explains("InvalidInput", &parts).await.map(drop);
    }
    let broker = context.open(options).await?;
    let checked = async {
        server.connected(server.identity.connection_count()).await?;
        broker.acquire_and_release(server).await
    };
    let check = checked.await;
    broker.close().expect("ok").await?;
    check
}

async fn token(context: &TestContext, input: &Input) -> Check {
    let identity = Identity::single().with_token(input.filled(&input.value).as_bytes());
    let mut server = MockServer::listen(identity).await?;
    let token = hex(input.filled(&input.text).as_bytes());
    let options = format!("addrs={} mode=single token={token}", server.addresses());
    open(context, &mut server, input, &options, "").await
}

fn escaped(addresses: &str) -> String {
    addresses.replace(' ', "%20").replace('\t', "%09")
}

async fn address(context: &TestContext, input: &Input) -> Check {
    let identity = Identity::single().with_token(b"a token for any address");
    let (_in_use, mut server) = match input.host {
        Some(host) => {
            let in_use = DEFAULT_PORT_IN_USE.lock().await;
            let address = SocketAddr::new(host, DEFAULT_PORT);
            (Some(in_use), MockServer::listen_at(identity, &[address], None)?)
        }
        None => (None, MockServer::listen(identity).await?),
    };
    let address = escaped(&input.text.replace("{port}", &server.port(0).to_string()));
    let options = format!("addrs={address} {}", options_of(&server.identity));
    open(context, &mut server, input, &options, "").await
}

async fn cluster(context: &TestContext, input: &Input) -> Check {
    let mut server = MockServer::listen(Identity::cluster(3)).await?;
    let mut addresses = escaped(&input.text);
    for position in 0..3 {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, server.port(position)));
        addresses = addresses.replacen("{address}", &address.to_string(), 1);
    }
    let fingerprint = server.identity.cluster.map(|cluster| hex(&cluster.fingerprint));
    let mut fingerprint = fingerprint.unwrap_or_default();
    if input.upper_case_fingerprint {
        fingerprint.make_ascii_uppercase();
    }
    let options = format!("addrs={addresses} mode=cluster fingerprint={fingerprint}");
    open(context, &mut server, input, &options, "").await
}

async fn tls_server(context: &TestContext) -> Check<MockServer> {
    let acceptor = context.authority().acceptor(&["127.0.0.1"], &TLS13)?;
    Ok(MockServer::listen(Identity::single()).await?.with_tls(acceptor))
}

async fn ca_file(context: &TestContext, input: &Input) -> Check {
    let mut server = tls_server(context).await?;
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("authorities.pem");
    std::fs::write(&path, input.file(context.authority())?)?;
    let path = path.display().to_string();
    let options = format!("addrs={} mode=single tls=ca:{path}", server.addresses());
    open(context, &mut server, input, &options, &path).await
}

/// A path that is no file, or has no end, is refused quickly and with little memory.
async fn ca_path(context: TestContext, input: Input) -> Check {
    let mut server = tls_server(&context).await?;
    // The first use of TLS loads libraries.
    let valid = format!("tls=ca:{}", context.authority().ca_file().display());
    context.connected_to(&mut server, &valid).await?;
    let before = context.usage()?.peak_bytes;
    let options = format!("addrs={} mode=single tls=ca:{}", server.addresses(), input.text);
    let begun = clock::now();
    // A client that reads on must not fill the memory of this machine.
    let limit = REFUSAL_LIMIT * 3;
    let refused = open(&context, &mut server, &input, &options, &input.text);
    tokio::time::timeout(limit, refused)
        .await
        .unwrap_or_else(|_| fail("error InvalidInput", format!("no outcome within {limit:?}")))?;
    at_most("a refusal", REFUSAL_LIMIT, begun, clock::now())?;
    let growth = context.usage()?.peak_bytes.saturating_sub(before);
    // Go's race detector multiplies the size of every buffer.
    let growth_max = REFUSAL_SIZE_BYTES_MAX * if &*context.client == "go" { 2 } else { 1 };
    if growth > growth_max {
        return fail(format!("at most {growth_max} more bytes"), growth.to_string());
    }
    Ok(())
}

/// The error shows a mistyped path, but not a secret that was given in place of a path.
async fn missing_ca_path(context: &TestContext, input: &Input) -> Check {
    let server = MockServer::listen(Identity::single()).await?;
    let options = format!("addrs={} mode=single tls=ca:{}", server.addresses(), input.text);
    let mut open = context.send_open(&format!("{options} explain=yes"));

    let Some(secret) = &input.hides else {
        return open.explains("InvalidInput", &[&input.text]).await.map(drop);
    };
    let message = open.explains("InvalidInput", &["path"]).await?;
    if message.contains(secret) {
        return fail("a message without the secret", message);
    }
    Ok(())
}

/// A message may show a key, but not its control characters.
async fn key_in_messages(context: TestContext) -> Check {
    const CONTROLS: [char; 6] = ['\u{1b}', '\u{7f}', '\u{85}', '\u{9b}', '\u{202e}', '\u{2066}'];
    let (mut server, broker) = context.single().await?;
    let key = String::from_iter(CONTROLS);
    let acquire = |key: &str| {
        let rest = format!("key={} wait_ms=5000 lease=30 explain=yes", hex(key.as_bytes()));
        broker.send("acquire", &rest)
    };
    let mut messages = Vec::new();
    for invalid in [key.repeat(20), format!("{key} {key}"), format!("{key}\n{key}")] {
        messages.push(acquire(&invalid).explains("InvalidInput", &[]).await?);
    }
    let mut call = acquire(&key);
    let request = server.request_of('A').await?;
    server.reply(request.conn, &answer_byte('E', request.id(), 1)).await?;
    messages.push(call.explains("Rejected 1", &[]).await?);
    let raw = messages.iter().find(|message| message.contains(CONTROLS) || message.contains('\n'));
    same("a message with control characters", "None", &format!("{raw:?}"))
}

/// The client has checked the key rule, so `BadKey` can only be about the token's rights.
async fn refused_key(context: TestContext, parts: &[&[&str]; 2]) -> Check {
    let (mut server, broker) = context.single().await?;
    let calls = [("acquire", "key=61", 'A'), ("acquire-set", "keys=61,62", 'S')];
    for ((verb, keys, op), parts) in calls.into_iter().zip(parts) {
        let mut call = broker.send(verb, &format!("{keys} wait_ms=5000 lease=30 explain=yes"));
        let request = server.request_of(op).await?;
        server.reply(request.conn, &answer_byte('E', request.id(), 1)).await?;
        call.explains("Rejected 1", parts).await?;
    }
    Ok(())
}
