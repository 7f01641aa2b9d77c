//! Group `tls`: which certificates a client accepts, over TLS 1.2 and 1.3.
//!
//! The scenarios' CA is one of the system's, so a client with another CA file also has to show
//! that it trusts only that file.

use crate::failure::{Check, fail, same_bytes};
use crate::limits::STEP_LIMIT;
use crate::mock::conn::{Conn, Stream};
use crate::mock::frame::Identity;
use crate::mock::server::MockServer;
use crate::mock::tls::Authority;
use crate::process::isolation::ANSWERED_NAME;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext, options_of};
use crate::vectors::Vectors;
use crate::vectors::certificates::TlsCase;
use rustls::SupportedProtocolVersion;
use rustls::version::{TLS12, TLS13};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

/// Names in a valid certificate.
const NAMES: [&str; 2] = ["localhost", "127.0.0.1"];
/// The first byte that a TLS client sends.
const HANDSHAKE_RECORD: u8 = 0x16;
/// On a busy machine, a client may give up a few connections before it has sent anything.
const UNUSED_CONNECTION_COUNT_MAX: usize = 4;
const UNKNOWN_CA: &str = "is from a CA that this client doesn't trust";
const INTERMEDIATE_ADVICE: &str = "check that the server sends any intermediate certificate";

pub(super) fn scenarios(vectors: &Vectors) -> Vec<Scenario> {
    let mut all = Vec::new();
    for (version, tls) in [(&TLS12, "1.2"), (&TLS13, "1.3")] {
        let mut add = |name: &str, case: Case| {
            all.push(Scenario::new(Group::Tls, format!("{name}-{tls}"), move |context| {
                run(context, case, version)
            }));
        };
        add("right-ca-ip-address", Case::right());
        add("right-ca-host-name", Case { host: "localhost", ..Case::right() });
        add(
            "right-ca-name-given",
            Case { names: &["lock.example"], name: "lock.example", ..Case::right() },
        );
        add("wrong-ca", Case { trust: Trust::OtherAuthority, ..Case::wrong() });
        add("system-ca", Case { trust: Trust::System, ..Case::right() });
        add(
            "system-ca-wrong-name",
            Case { trust: Trust::System, names: &["lock.example"], ..Case::wrong() },
        );
        add(
            "system-lacks-ca",
            Case { trust: Trust::System, presenter: Presenter::Stranger, ..Case::wrong() },
        );
        add("certificate-without-key", Case { presenter: Presenter::Impostor, ..Case::wrong() });
        add(
            "wrong-host-name",
            Case { names: &["lock.example"], host: "localhost", ..Case::wrong() },
        );
        add("wrong-ip-address", Case { names: &["127.0.0.2"], ..Case::wrong() });
        add("wrong-name-given", Case { name: "other.example", ..Case::wrong() });
        add(
            "insecure-accepts-all",
            Case {
                names: &["lock.example"],
                presenter: Presenter::Stranger,
                trust: Trust::All,
                ..Case::right()
            },
        );
    }
    for name in NAMES {
        let run = move |context| cluster(context, name);
        all.push(Scenario::new(Group::Tls, format!("cluster-with-certificate-for-{name}"), run));
    }
    all.push(Scenario::new(Group::Tls, "plain-server", plain_server));
    all.push(Scenario::new(Group::Tls, "ca-file-changed", changed_ca_file));
    all.extend(vectors.tls_cases.iter().map(|case| {
        let given = case.clone();
        let name = format!("table-{}", case.id);
        let scenario =
            Scenario::new(Group::Tls, name, move |context| replay(context, given.clone()));
        let needs_name_server = case.host.iter().any(|host| host.starts_with(ANSWERED_NAME));
        if needs_name_server { scenario.isolated() } else { scenario }
    }));
    all
}

/// With a token, a test covers the whole order: TCP, TLS, proof, frames.
fn identity() -> Identity {
    Identity::single().with_token(b"a token for TLS tests")
}

async fn replay(context: TestContext, case: TlsCase) -> Check {
    let server = MockServer::listen(identity()).await?;
    let ca = tempfile::NamedTempFile::new()?;
    std::fs::write(&ca, case.authorities()?)?;
    let host = case.host.as_deref().unwrap_or("127.0.0.1");
    let tls = format!("ca:{}", ca.path().display());
    let broker = open(&context, &server, host, case.server_name.as_deref(), &tls).await?;
    let says: &[&str] = match &*case.id {
        "chain-incomplete" => &[INTERMEDIATE_ADVICE],
        "authority-expired" | "authority-expired-intermediate" => {
            &["; restart this program after changing its CA file"]
        }
        _ => &[],
    };
    judge(server, case.acceptor()?, &broker, case.is_accepted_by(&context.client), says).await
}

/// The CA file is right by now, but the broker has read it before the server's CA was added.
async fn changed_ca_file(context: TestContext) -> Check {
    let (old, new) = (Authority::new()?, context.authority());
    let tls = format!("ca:{}", old.ca_file().display());
    let server = MockServer::listen(identity()).await?;
    let broker = open(&context, &server, "127.0.0.1", None, &tls).await?;

    std::fs::copy(new.ca_file(), old.ca_file())?;
    let says = [UNKNOWN_CA, "restart this program if that file has changed"];
    judge(server, new.acceptor(&NAMES, &TLS13)?, &broker, false, &says).await?;

    let server = MockServer::listen(identity()).await?;
    let restarted = open(&context, &server, "127.0.0.1", None, &tls).await?;
    judge(server, new.acceptor(&NAMES, &TLS13)?, &restarted, true, &[]).await
}

/// All nodes present a certificate for `name`, which only fits the nodes that have that host.
async fn cluster(context: TestContext, name: &'static str) -> Check {
    let hosts = [NAMES[0], NAMES[1], NAMES[1]];
    let acceptor = context.authority().acceptor(&[name], &TLS13)?;
    let mut server = MockServer::listen(Identity::cluster(3)).await?.with_tls(acceptor.clone());
    let addresses = [0, 1, 2].map(|slot| format!("{}:{}", hosts[slot], server.port(slot)));
    let (addresses, options) = (addresses.join(","), options_of(&server.identity));
    let ca = context.authority().ca_file();
    context.open(&format!("addrs={addresses} {options} tls=ca:{}", ca.display())).await?;

    let misnamed = Vec::from_iter((0..hosts.len()).filter(|slot| hosts[*slot] != name));
    for slot in &misnamed {
        server.pause(*slot, true);
        refuses_certificate(&mut server, *slot, &acceptor).await?;
    }
    server.connected(hosts.len() - misnamed.len()).await
}

/// Who presents the certificate.
#[derive(Clone, Copy)]
enum Presenter {
    /// The server to which the scenarios' CA has issued it.
    Owner,
    /// A server that lacks the certificate's key.
    Impostor,
    /// A server with a CA of its own.
    Stranger,
}

#[derive(Clone, Copy)]
enum Trust {
    Authority,
    OtherAuthority,
    System,
    All,
}

#[derive(Clone, Copy)]
struct Case {
    /// Names in the certificate.
    names: &'static [&'static str],
    /// Host in the address.
    host: &'static str,
    /// The option `server_name`, unless empty.
    name: &'static str,
    presenter: Presenter,
    trust: Trust,
    accepted: bool,
}

impl Case {
    const fn right() -> Self {
        Self {
            names: &NAMES,
            host: "127.0.0.1",
            name: "",
            presenter: Presenter::Owner,
            trust: Trust::Authority,
            accepted: true,
        }
    }

    const fn wrong() -> Self {
        Self { accepted: false, ..Self::right() }
    }
}

async fn run(
    context: TestContext,
    case: Case,
    version: &'static SupportedProtocolVersion,
) -> Check {
    let other = Authority::new()?;
    let acceptor = match case.presenter {
        Presenter::Owner => context.authority().acceptor(case.names, version)?,
        Presenter::Impostor => context.authority().impostor(case.names, version)?,
        Presenter::Stranger => other.acceptor(case.names, version)?,
    };
    let server = MockServer::listen(identity()).await?;

    let tls = match case.trust {
        Trust::Authority => format!("ca:{}", context.authority().ca_file().display()),
        Trust::OtherAuthority => format!("ca:{}", other.ca_file().display()),
        Trust::System => "system".to_owned(),
        Trust::All => "insecure".to_owned(),
    };
    let name = Some(case.name).filter(|name| !name.is_empty());
    let broker = open(&context, &server, case.host, name, &tls).await?;

    let says: &[&str] = match (case.trust, case.presenter) {
        (Trust::OtherAuthority, _) => &[UNKNOWN_CA, "check the file that ca= names"],
        (Trust::System, Presenter::Stranger) => {
            &[UNKNOWN_CA, "add the parameter ca=PATH to the URL", INTERMEDIATE_ADVICE]
        }
        _ => &[],
    };
    judge(server, acceptor, &broker, case.accepted, says).await
}

async fn open(
    context: &TestContext,
    server: &MockServer,
    host: &str,
    server_name: Option<&str>,
    tls: &str,
) -> Check<Broker> {
    let mut options = options_of(&server.identity);
    options.extend(server_name.map(|name| format!(" server_name={name}")));
    context.open(&format!("addrs={host}:{} {options} tls={tls}", server.port(0))).await
}

/// Checks that the broker gets a lock, or that it refuses the server with a message that contains
/// all of `says`.
async fn judge(
    mut server: MockServer,
    acceptor: TlsAcceptor,
    broker: &Broker,
    is_accepted: bool,
    says: &[&str],
) -> Check {
    if is_accepted {
        let mut server = server.with_tls(acceptor);
        server.connected(2).await?;
        broker.ready().await?;
        return broker.acquire_and_release(&mut server).await;
    }

    for _ in 0..server.identity.connection_count() {
        refuses_certificate(&mut server, 0, &acceptor).await?;
    }

    let mut ready = broker.send("ready", "timeout_ms=300 explain=yes");
    let message = ready.explains("NotConnected", says).await?;
    if has_debug_text(&message) {
        return fail("a sentence without a library's debug text", message);
    }
    Ok(())
}

/// Checks that the client begins a handshake, and ends the connection without sending a proof.
async fn refuses_certificate(
    server: &mut MockServer,
    slot: usize,
    acceptor: &TlsAcceptor,
) -> Check {
    const EXPECTED: &str = "a refused certificate";
    let tcp = attempted_handshake(server, slot).await?;
    let stream = match timeout(STEP_LIMIT, acceptor.accept(tcp)).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(_)) => return Ok(()),
        Err(_) => return fail(EXPECTED, format!("a handshake that lasts over {STEP_LIMIT:?}")),
    };

    // Some clients check the certificate only after the handshake, and may have closed by now.
    let mut conn = Conn::new(slot, Stream::Tls(Box::new(stream)));
    let _ = conn.write(&server.identity.hello(slot, &conn.nonce)).await;
    conn.closed_by_client(STEP_LIMIT).await.or_else(|failure| fail(EXPECTED, failure.seen))
}

/// Returns the next connection on which the client begins a TLS handshake. Its bytes stay unread.
async fn attempted_handshake(server: &mut MockServer, slot: usize) -> Check<TcpStream> {
    const EXPECTED: &str = "the start of a TLS handshake";
    for _ in 0..=UNUSED_CONNECTION_COUNT_MAX {
        let tcp = server.accept_tcp(slot, STEP_LIMIT).await?;
        let mut first = [0];
        match timeout(STEP_LIMIT, tcp.peek(&mut first)).await {
            Ok(Ok(0) | Err(_)) => {}
            Ok(Ok(_)) => return same_bytes(EXPECTED, &[HANDSHAKE_RECORD], &first).map(|()| tcp),
            Err(_) => return fail(EXPECTED, format!("no byte within {STEP_LIMIT:?}")),
        }
    }
    fail(EXPECTED, "only connections that were closed without a byte")
}

/// Finds a printed value such as `Other(Reason)` or `Expired { time: 1 }`.
fn has_debug_text(message: &str) -> bool {
    let opens_value = |part: &[u8]| {
        part[0].is_ascii_lowercase() && part[1] == b'(' && part[2].is_ascii_uppercase()
    };
    let opens_fields = |(at, _)| {
        let name: &str = message[..at].rsplit(' ').next().unwrap_or_default();
        name.starts_with(char::is_uppercase)
    };
    message.as_bytes().windows(3).any(opens_value) || message.match_indices(" { ").any(opens_fields)
}

/// A client with TLS never falls back to plain TCP.
async fn plain_server(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    let ca = context.authority().ca_file();
    let broker = context.open_on(&server, &format!("tls=ca:{}", ca.display())).await?;

    // A fallback would only show when the client reconnects.
    for _ in 0..server.identity.connection_count() * 2 {
        let mut conn = server.accept(0).await?;
        let first = conn.take("a TLS client hello", 1).await?;
        same_bytes("TLS record of a handshake", &[HANDSHAKE_RECORD], &first)?;
        conn.write(&server.identity.hello(0, &[9; 16])).await?;
    }

    broker.send("ready", "timeout_ms=300").expect("error NotConnected").await.map(drop)
}
