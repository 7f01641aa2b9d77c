//! The exact messages if the command line cannot acquire a lock. Each names the problem and the
//! remedy.

use crate::command::{code, output, stderr, ticketing};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;
use ticketing_test_models::servers::{Act, Authority, Request, Server};
use ticketing_test_servers::free_address;
use ticketing_wire_codec::limits::{HELLO_SIZE_BYTES, PROOF_SIZE_BYTES};
use ticketing_wire_codec::{ErrorCode, Reply};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// More tries than a busy machine needs.
const TRIES_MAX: u32 = 20;
const SENT_NOTHING: &str = "accepted the connection but sent nothing; add --tls-ca PATH or --tls \
    system if the server has TLS, or else check the port, and any proxy or service mesh that waits \
    for the client's first byte; if this address is a proxy, the server behind it may be down";

/// Runs `ticketing lock`. Returns its exit code and its message without the address.
async fn failure(address: impl ToString, flags: &[&str], variables: &[(&str, &str)]) -> String {
    let address = address.to_string();
    let mut command = ticketing(&address, &["lock", "k", "--wait", "3s"]);
    command.args(flags).args(["--", "echo", "ran"]).envs(variables.iter().copied());
    let output = output(command).await;
    assert!(output.stdout.is_empty(), "{output:?}");
    let message = String::from_utf8(output.stderr).expect("text").replace(&address, "ADDRESS");
    format!("{}: {message}", output.status.code().expect("no signal"))
}

fn refuse(request: &Request) -> Act {
    Act::Reply(Reply::Refused { request_id: request.id, code: ErrorCode::NotActive })
}

/// Starts a peer that sends these bytes to every client, then closes the connection.
async fn peer(bytes: &'static [u8]) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let _ = stream.write_all(bytes).await;
            // After a hello, the client may answer with a proof.
            if bytes.len() == HELLO_SIZE_BYTES {
                let _ = stream.read_exact(&mut [0; PROOF_SIZE_BYTES]).await;
            }
        }
    });
    address
}

/// Checks the exit code and the message. Tries again if a busy machine did not finish the
/// connection attempt within the wait.
async fn fails(address: SocketAddr, flags: &[&str], variables: &[(&str, &str)], expected: &str) {
    let expected = format!("{expected}\n");
    let mut message = failure(address, flags, variables).await;
    for _ in 0..TRIES_MAX {
        if message == expected || !message.contains("no answer yet") {
            break;
        }
        message = failure(address, flags, variables).await;
    }
    assert_eq!(message, expected);
}

/// Checks the message about an unreachable server.
async fn unreachable(address: SocketAddr, flags: &[&str], reason: &str) {
    let expected = format!("69: ticketing: no server could be reached: ADDRESS: {reason}");
    fails(address, flags, &[], &expected).await;
}

/// Checks the message about a server that one of the flags would make reachable.
async fn hindered(address: SocketAddr, flags: &[&str], reason: &str) {
    let expected = format!("69: ticketing: no server could be reached: ADDRESS {reason}");
    fails(address, flags, &[], &expected).await;
}

#[tokio::test]
async fn a_nested_call_times_out() {
    let server =
        Server::start(|request| Act::Reply(Reply::TimedOut { request_id: request.id })).await;
    let inside = failure(server.address, &[], &[("TICKETING_FENCING_TOKEN", "7")]).await;
    assert!(inside.starts_with("75: ") && inside.contains("around this call"), "{inside}");
    // The inner script may also be run by itself.
    assert!(inside.contains("keep this lock") && !inside.contains("remove"), "{inside}");
    assert!(!failure(server.address, &[], &[]).await.contains("around this call"));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_waiter_was_stopped_for_its_whole_lease() {
    use crate::command::{end, signal_both, stdout, until};
    use std::sync::OnceLock;

    /// The process that the test has started.
    static FRONT: OnceLock<u32> = OnceLock::new();

    let server = Server::start(|request| {
        if request.kind.is_acquire() {
            signal_both(*FRONT.get().expect("started"), "STOP");
        }
        Act::Grant(41)
    })
    .await;
    let arguments = ["lock", "k", "--lease", "1s", "--wait-max", "1h", "--", "echo", "ran"];
    let child = ticketing(server.address, &arguments).spawn().expect("it runs");
    FRONT.set(child.id()).expect("the only one");

    until("the acquire", || !server.requests().is_empty()).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    signal_both(child.id(), "CONT");

    let output = end(child).await;
    assert_eq!((code(&output), stdout(&output)), (75, ""), "{output:?}");
    let message = stderr(&output);
    assert!(message.contains("as after a pause") && !message.contains("budget"), "{message}");
    assert_eq!(server.opcodes(), "AR");
}

#[tokio::test]
async fn no_server_is_listening() {
    let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
    let reason = "Connection refused (os error 111); check that the server is running";
    unreachable(address, &[], reason).await;
}

#[tokio::test]
async fn the_address_cannot_be_connected_to() {
    let token = [("TICKETING_TOKEN", "a token that is not used")];
    let message = failure("255.255.255.255:1", &[], &token).await;
    // The reason depends on the machine's network.
    let start = "69: ticketing: no server could be reached: ADDRESS: ";
    assert!(message.starts_with(start), "{message}");
    assert!(message.ends_with("; check the address\n"), "{message}");
}

#[tokio::test]
async fn an_invalid_key_gets_no_advice_about_a_rust_function() {
    let server = Server::start(refuse).await;
    let message = failure(server.address, &["a b"], &[]).await;
    assert!(message.starts_with("64: ") && message.contains("1 to 128 bytes"), "{message}");
    assert!(!message.contains("key_for_name"), "{message}");
}

#[tokio::test]
async fn the_token_is_wrong() {
    let server = Server::start(refuse).await;
    let token = [("TICKETING_TOKEN", "not what this server accepts")];
    let refused = "77: ticketing: the server refused the token; check that it is this server's \
                   client token, and leave it out if the server has none";
    fails(server.address, &[], &token, refused).await;
    let short = "64: ticketing: TICKETING_TOKEN: the token has 5 bytes, but needs at least 16; use \
                 a longer one, such as 32 random bytes in hex";
    fails(server.address, &[], &[("TICKETING_TOKEN", "short")], short).await;
}

#[tokio::test]
async fn a_restarted_server_waits_for_old_leases() {
    let server = Server::start(refuse).await;
    let waiting = "69: ticketing: \
                   no server grants locks now: an operator may be draining the service, \
                   the cluster may have no leader, or old leases may have to end after a crash \
                   or a start without saved state; wait longer or try again; if it persists, \
                   ticketing-server status shows the cause, such as a failed disk";
    fails(server.address, &[], &[], waiting).await;
}

#[tokio::test]
async fn the_peer_is_not_the_expected_server() {
    let silent = peer(b"").await;
    let other = peer(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
    let newer = peer(b"TCKCLI3\0\0\x04\0\xff0123456789abcdef").await;
    let cluster = peer(b"TCKCLI3\0\0\x03\x01\x020123456789abcdef").await;
    let full = peer(b"TCKCLI3\0\0\x03\0\xff0123456789abcdef").await;
    tokio::join!(
        unreachable(
            silent,
            &[],
            "handshake: the peer closed the connection without sending anything; check that both \
             sides use TLS or neither, and that the server behind any proxy is running"
        ),
        unreachable(
            other,
            &[],
            "handshake: not a Ticketing server (wrong magic); check the address, and that both \
             sides use TLS or neither"
        ),
        unreachable(
            newer,
            &[],
            "handshake: the server uses a different protocol version; use a client and a server of \
             the same protocol version"
        ),
        unreachable(
            cluster,
            &[],
            "this is a node of a cluster; use the cluster's URL, with all its nodes and its \
             fingerprint"
        ),
        unreachable(
            full,
            &[],
            "handshake: the server closed the connection without a result; it has reached its \
             connection limit or is stopping: check its log"
        ),
    );
}

/// HAProxy does this while it retries a server that is down.
#[tokio::test]
async fn a_proxy_closes_the_connection_after_a_wait() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(async {
                tokio::time::sleep(Duration::from_secs(2)).await;
                drop(stream);
            });
        }
    });

    let message = failure(address, &[], &[]).await;
    assert!(message.starts_with("69: ") && message.contains(SENT_NOTHING), "{message}");
}

#[tokio::test]
async fn the_first_word_of_the_command_is_not_a_program() {
    const OPTION: &str = "the first word after -- must be a program, so put ticketing's options";
    const ASSIGNMENT: &str = "to set a variable, set it before you run ticketing, or write -- env";
    const SEARCH: &str = "check its name and PATH";

    let server = Server::start(|_| Act::Grant(41)).await;
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(directory.path().join("env=prod")).expect("created");
    std::fs::write(directory.path().join("env=prod/job.sh"), "").expect("written");

    let too_long = format!("KEY={}", "secret".repeat(50));
    for (word, expected, shown, remedy) in [
        ("--wait", 127, "--wait", OPTION),
        ("--url=ticketing://secret@host", 127, "--url=...", OPTION),
        ("MODE=secret", 127, "MODE=...", ASSIGNMENT),
        ("MODE=top secret ./job.sh", 127, "MODE=...", ASSIGNMENT),
        (&too_long, 126, "KEY=...", ASSIGNMENT),
        ("cd /srv && MODE=secret ./job.sh", 127, "cd /srv && MODE=...", SEARCH),
        ("/no/year=2027/job.sh", 127, "/no/year=2027/job.sh", SEARCH),
        ("env=prod/job.sh", 126, "env=prod/job.sh", "check that it is executable"),
        ("env=prod/absent.sh", 127, "env=prod/absent.sh", SEARCH),
        ("KEY=top/secret", 127, "KEY=...", "if this is a path, check it"),
    ] {
        let mut command = ticketing(server.address, &["lock", "k", "--", word, "true"]);
        command.current_dir(&directory);
        let output = output(command).await;
        let message = stderr(&output);
        assert_eq!(code(&output), expected, "{message}");
        assert!(message.starts_with(&format!("ticketing: cannot run {shown}: ")), "{message}");
        assert!(message.contains(remedy) && !message.contains("secret"), "{message}");
    }
}

#[tokio::test]
async fn the_tls_handshake_fails() {
    let (authority, other) = (Authority::new("ours"), Authority::new("theirs"));
    let (file, other_file) = (authority.file(), other.file());
    let with_ours = ["--tls-ca", file.to_str().expect("text")];
    let with_theirs = ["--tls-ca", other_file.to_str().expect("text")];
    let plain = Server::start(refuse).await.address;
    let version = &rustls::version::TLS13;
    let right = authority.server("127.0.0.1", version).await;
    let misnamed = authority.server("other.example", version).await;
    let own = authority.server_with_its_own(version).await;
    let still_connecting = format!(
        "{SENT_NOTHING}; the wait ended while the connection was still being made, so wait longer \
         if the server is far away"
    );
    tokio::join!(
        hindered(
            plain,
            &with_ours,
            "did not answer with TLS; if it is the client port of a server without TLS, leave out \
             --tls and --tls-ca (TICKETING_TLS, TICKETING_TLS_CA)"
        ),
        hindered(right, &[], &still_connecting),
        unreachable(
            misnamed,
            &with_ours,
            "TLS: invalid peer certificate: certificate not valid for name \"127.0.0.1\"; \
             certificate is only valid for DnsName(\"other.example\"); connect to a name in the \
             certificate, or set the TLS server name"
        ),
        unreachable(
            own,
            &with_theirs,
            "TLS: the server's certificate was refused: it is a CA certificate; add it to this \
             client's CA file, or issue a server certificate with basicConstraints=CA:FALSE"
        ),
    );

    let system = [("SSL_CERT_FILE", with_theirs[1]), ("SSL_CERT_DIR", "")];
    let url = format!("ticketings://{right}");
    let (with_query, with_ca) =
        (format!("{url}?server_name=127.0.0.1"), format!("{url}?ca={}", with_theirs[1]));
    let untrusted = async |flags: &[&str], remedy: &str| {
        let expected = format!(
            "69: ticketing: no server could be reached: the certificate of ADDRESS is from a CA \
             that this client doesn't trust; {remedy}; also check that the server sends any \
             intermediate certificate"
        );
        fails(right, flags, &system, &expected).await;
    };
    let check = |option| {
        format!(
            "check the file that {option} names, and restart this program if that file has changed"
        )
    };
    let (check_flag, check_url) = (check("--tls-ca (TICKETING_TLS_CA)"), check("ca="));
    let urls = [["--url", &url], ["--url", &with_query], ["--url", &with_ca]];
    tokio::join!(
        untrusted(&["--tls", "system"], "use --tls-ca PATH instead of --tls"),
        untrusted(&with_theirs, &check_flag),
        untrusted(&urls[0], "add ?ca=PATH to the URL"),
        untrusted(&urls[1], "add &ca=PATH to the URL"),
        untrusted(&urls[2], &check_url),
    );

    let empty = [("SSL_CERT_FILE", "/dev/null"), ("SSL_CERT_DIR", "")];
    let none = "64: ticketing: TLS: the operating system has no CA certificates; install them or \
                use a CA file";
    fails(right, &["--tls", "system"], &empty, none).await;

    let missing = "64: ticketing: TLS CA file /no/such.pem: No such file or directory \
                   (os error 2); use a PEM file with CA certificates";
    fails(right, &["--tls-ca", "/no/such.pem"], &[], missing).await;
}
