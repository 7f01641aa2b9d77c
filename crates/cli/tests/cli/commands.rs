//! Tests of the `ticketing` command line against scripted servers.

use crate::command::{
    PATIENCE, code, end, is_gone, output, program, signal, started, stderr, stdout, ticketing,
};
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use ticketing_auth::{ClientToken, SINGLE_FINGERPRINT};
use ticketing_test_models::servers::{Act, Peer, Request, Server};
use ticketing_test_servers::free_address;
use ticketing_wire_codec::{ErrorCode, Mode, Reply};
use tokio::net::{TcpListener, TcpStream};

fn grant(_: &Request) -> Act {
    Act::Grant(41)
}

#[tokio::test]
async fn the_command_runs_with_its_input_output_variables_and_exit_code() {
    let server = Server::start(grant).await;
    #[expect(clippy::disallowed_methods, reason = "compared with what the process computes")]
    let unix_millis = || SystemTime::now().duration_since(UNIX_EPOCH).expect("after").as_millis();
    let script = "cat; echo $TICKETING_FENCING_TOKEN $TICKETING_VALID_BEFORE; echo e >&2; exit 7";
    let arguments = ["lock", "k", "--wait", "5s", "--lease", "60s", "--", "sh", "-c", script];
    let before = unix_millis();
    let mut child =
        ticketing(server.address, &arguments).stdin(Stdio::piped()).spawn().expect("it runs");
    child.stdin.take().expect("piped").write_all(b"input\n").expect("written");
    let output = end(child).await;
    assert_eq!((code(&output), stderr(&output)), (7, "e\n"));
    let (input, line) = stdout(&output).split_once('\n').expect("two lines");
    assert_eq!(input, "input");
    let (token, valid_before) = line.trim_end().split_once(' ').expect("two words");
    assert_eq!(token, "41");
    let valid_before: u128 = valid_before.parse().expect("a number");
    assert!((before..unix_millis() + 60_000).contains(&valid_before), "{valid_before}");
    assert!(valid_before >= before + 50_000, "{valid_before} is too early");

    let requests = server.requests();
    assert_eq!(server.opcodes(), "AR");
    assert_eq!((&*requests[0].keys, requests[0].terms), (&["k".to_owned()][..], Some((5, 60))));
    assert_eq!((&*requests[1].keys, requests[1].token), (&["k".to_owned()][..], Some(41)));
}

const TOKEN: &str = "a token of this test";

/// Starts a server that requires the token and grants everything.
async fn server_with_token() -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move {
        let token = ClientToken::new(TOKEN.as_bytes()).expect("a valid token");
        while let Ok((stream, _)) = listener.accept().await {
            let token = token.clone();
            tokio::spawn(async move {
                let peer = Peer::accept_as(stream, Mode::Single, &SINGLE_FINGERPRINT, &token);
                peer.await.serve(41).await
            });
        }
    });
    address
}

#[tokio::test]
async fn a_nested_call_gets_the_token_with_the_flag_that_its_message_names() {
    let address = server_with_token().await;
    let program = env!("CARGO_BIN_EXE_ticketing");
    let nested = |flags: &[&str], inner: &[&str]| {
        let mut command =
            ticketing(address, &[&["lock", "a"], flags, &["--", program], inner].concat());
        command.env("TICKETING_TOKEN", TOKEN).env("TICKETING_PEER_TOKEN", "that of the nodes");
        output(command)
    };
    let passed = nested(&["--pass-token"], &["lock", "b", "--", "env"]).await;
    assert_eq!(code(&passed), 0, "{passed:?}");
    assert!(!stdout(&passed).contains(TOKEN), "{passed:?}");

    let mut command = ticketing(address, &["lock", "a", "--pass-token", "--", "env"]);
    command.env("TICKETING_TOKEN", TOKEN).env("TICKETING_PEER_TOKEN", "that of the nodes");
    let shown = output(command).await;
    assert!(stdout(&shown).contains(TOKEN) && !stdout(&shown).contains("PEER"), "{shown:?}");

    // This address leads to the same server, but is not a loopback address.
    let open = format!("0.0.0.0:{}", address.port());
    let inner: [(&[&str], i32); 3] = [
        (&["lock", "b", "--wait", "0s", "--", "true"], 77),
        (&["ping"], 77),
        (&["ping", "--addresses", &open], 64),
    ];
    for (inner, expected) in inner {
        let refused = nested(&[], inner).await;
        assert_eq!(code(&refused), expected, "{refused:?}");
        assert!(stderr(&refused).contains("needs --pass-token"), "{refused:?}");
    }
    let alone = output(ticketing(address, &["lock", "b", "--wait", "0s", "--", "true"])).await;
    assert!(code(&alone) == 77 && !stderr(&alone).contains("--pass-token"), "{alone:?}");
}

#[tokio::test]
async fn the_command_does_not_inherit_tokens() {
    let mut command = ticketing(server_with_token().await, &["lock", "k", "--", "env"]);
    command.env("TICKETING_TOKEN", TOKEN).env("TICKETING_PEER_TOKEN", TOKEN);
    let output = output(command).await;
    assert_eq!(code(&output), 0, "{output:?}");
    assert!(stdout(&output).contains("TICKETING_FENCING_TOKEN=41\n"), "{output:?}");
    assert!(!stdout(&output).contains(TOKEN), "{output:?}");
}

/// Grants an acquire after it has confirmed that it was not granted for about 2 s.
async fn grant_after_two_probes(stream: TcpStream) {
    let mut peer = Peer::accept(stream).await;
    let (mut waiting, mut probe_count) = (None, 0);
    while let Some(request) = peer.next().await {
        if request.kind.is_acquire() {
            waiting = Some(request);
            continue;
        }
        peer.reply(request.released()).await;
        probe_count += usize::from(request.withdrawal().is_some());
        if let Some(acquire) = waiting.take_if(|_| probe_count == 2) {
            peer.reply(acquire.granted(41)).await;
        }
    }
}

#[tokio::test]
async fn the_wait_does_not_use_up_the_lease() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(grant_after_two_probes(stream));
        }
    });
    let arguments = ["lock", "k", "--lease", "3s", "--grace", "0s", "--", "sleep", "1.5"];
    let output = output(ticketing(address, &arguments)).await;
    assert_eq!((code(&output), stderr(&output)), (0, ""));
}

#[tokio::test]
async fn several_keys_are_locked_under_one_token() {
    let server = Server::start(grant).await;
    let output = output(ticketing(server.address, &["lock", "b", "a", "--", "true"])).await;
    assert_eq!(code(&output), 0, "{output:?}");
    assert_eq!(server.opcodes(), "SG");
    assert_eq!(server.requests()[0].keys, ["a", "b"]);
    assert_eq!(server.requests()[0].terms, Some((30, 60)));
}

#[tokio::test]
async fn the_exit_code_after_a_signal_is_128_plus_its_number() {
    let server = Server::start(grant).await;
    let arguments = ["lock", "k", "--", "sh", "-c", "kill -9 $$"];
    assert_eq!(code(&output(ticketing(server.address, &arguments)).await), 128 + 9);
    assert_eq!(server.opcodes(), "AR");
}

#[tokio::test]
async fn without_the_lock_the_command_does_not_run() {
    type Script = fn(&Request) -> Act;
    let cases: [(Script, i32, &str); 5] = [
        (|r| Act::Reply(Reply::TimedOut { request_id: r.id }), 75, "timed out waiting"),
        (|r| Act::Reply(Reply::Busy { request_id: r.id }), 75, r#"it refused the key "k""#),
        (|r| Act::Reply(Reply::Indeterminate { request_id: r.id }), 76, "no definite answer"),
        (|_| Act::Cut, 76, "no definite answer"),
        (
            |r| Act::Reply(Reply::Refused { request_id: r.id, code: ErrorCode::BadKey }),
            65,
            "rights",
        ),
    ];
    for (script, expected, text) in cases {
        let server = Server::start(script).await;
        let arguments = ["lock", "k", "--wait", "5s", "--", "echo", "ran"];
        let output = output(ticketing(server.address, &arguments)).await;
        assert_eq!((code(&output), stdout(&output)), (expected, ""), "{output:?}");
        assert!(stderr(&output).starts_with("ticketing: "), "{output:?}");
        assert!(stderr(&output).contains(text), "{output:?}");
        assert_eq!(server.opcodes(), "A");
    }
}

#[tokio::test]
async fn the_command_does_not_run_if_the_grant_is_too_late_for_the_budget() {
    // The budget leaves 10 ms of the lease for the round trip.
    let server = Server::start(|request| {
        if request.kind.is_acquire() {
            std::thread::sleep(Duration::from_millis(50));
        }
        Act::Grant(41)
    })
    .await;
    let arguments = ["lock", "k", "--lease", "2s", "--grace", "0s", "--budget", "1890ms", "--"];
    let mut command = ticketing(server.address, &arguments);
    command.args(["echo", "ran"]);
    let output = output(command).await;
    assert_eq!((code(&output), stdout(&output)), (75, ""), "{output:?}");
    assert!(stderr(&output).contains("a shorter --budget"), "{output:?}");
    assert_eq!(server.opcodes(), "AR");
}

#[tokio::test]
async fn unreachable_servers_and_refused_tokens_have_their_own_exit_codes() {
    let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
    let arguments = ["lock", "k", "--wait", "1s", "--", "echo", "ran"];
    let unreachable = output(ticketing(address, &arguments)).await;
    assert_eq!((code(&unreachable), stdout(&unreachable)), (69, ""), "{unreachable:?}");
    assert!(stderr(&unreachable).contains(&address.to_string()), "{unreachable:?}");

    let server = Server::start(grant).await;
    let mut command = ticketing(server.address, &arguments);
    command.env("TICKETING_TOKEN", "not what this server accepts");
    let refused = output(command).await;
    assert_eq!((code(&refused), stdout(&refused)), (77, ""), "{refused:?}");
}

#[tokio::test]
async fn usage_errors_exit_with_64_and_help_with_0() {
    let cases: [(&[&str], &str); 14] = [
        (&[], "Usage"),
        (&["lock"], "<KEY>"),
        (&["lock", "k"], "<COMMAND>"),
        (&["lock", "--", "true"], "<KEY>"),
        (&["lock", "a b", "--", "true"], "a b"),
        (&["lock", "k", "--wait", "30", "--", "true"], "unit"),
        (&["lock", "k", "--wait", "256s", "--", "true"], "255"),
        (&["lock", "k", "--wait", "1h", "--", "true"], "255"),
        (&["lock", "k", "--lease", "1h", "--", "true"], "250"),
        (&["lock", "k", "--lease", "1500ms", "--", "true"], "whole seconds"),
        (&["lock", "k", "--lease", "251s", "--", "true"], "250"),
        (&["lock", "k", "--lease", "1s", "--grace", "1s", "--", "true"], "--lease"),
        (&["lock", "k", "--token-file", "/no/such/file", "--", "true"], "--token-file"),
        (&["ping", "--fingerprint", "abc"], "64 hexadecimal digits"),
    ];
    for (arguments, text) in cases {
        let output = output(ticketing("127.0.0.1:1", arguments)).await;
        assert_eq!(code(&output), 64, "{output:?}");
        assert!(stderr(&output).contains(text), "{text}: {output:?}");
        let is_help = arguments.is_empty();
        assert!(is_help || stderr(&output).starts_with("ticketing: "), "{output:?}");
    }
    for arguments in [&["--help"][..], &["lock", "--help"], &["ping", "--help"]] {
        let output = output(ticketing("127.0.0.1:1", arguments)).await;
        assert_eq!(code(&output), 0);
        assert!(stdout(&output).contains("Exit codes"), "{output:?}");
    }
}

/// Flags, variables, and the expected message.
type Contradiction<'a> = (&'a [&'a str], &'a [(&'a str, &'a str)], &'a str);

#[tokio::test]
async fn contradictory_flags_and_variables_are_refused() {
    const TLS_OFF: &str = "--tls off (TICKETING_TLS) and --tls-ca ca.pem (TICKETING_TLS_CA) \
                           contradict each other; use --tls-ca alone for TLS with that CA";
    const TWO_TOKENS: &str =
        "--token-file (TICKETING_TOKEN_FILE) and TICKETING_TOKEN are both set; remove one of them";
    const NAME_ALONE: &str = "--tls-server-name (TICKETING_TLS_SERVER_NAME) is set, but TLS is \
                              off; add --tls system or --tls-ca, or remove the name";
    const CLUSTER_OF_ONE: &str = "found 1 address(es) and a fingerprint";
    let fingerprint = "ab".repeat(32);
    let cases: [Contradiction<'_>; 11] = [
        (&["--tls", "off", "--tls-ca", "ca.pem"], &[], TLS_OFF),
        (&["--tls", "off"], &[("TICKETING_TLS_CA", "ca.pem")], TLS_OFF),
        (&["--tls-ca", "ca.pem"], &[("TICKETING_TLS", "off")], TLS_OFF),
        (&[], &[("TICKETING_TLS", "off"), ("TICKETING_TLS_CA", "ca.pem")], TLS_OFF),
        (&["--tls", "system", "--tls-ca", "ca.pem"], &[], "--tls system (TICKETING_TLS) and"),
        (&["--tls", "insecure", "--tls-ca", "ca.pem"], &[], "--tls insecure (TICKETING_TLS) and"),
        (&["--tls-server-name", "a.example"], &[], NAME_ALONE),
        (&["--tls", "off"], &[("TICKETING_TLS_SERVER_NAME", "a.example")], NAME_ALONE),
        (&["--token-file", "token"], &[("TICKETING_TOKEN", "some token or other")], TWO_TOKENS),
        (
            &[],
            &[("TICKETING_TOKEN_FILE", "token"), ("TICKETING_TOKEN", "some token or other")],
            TWO_TOKENS,
        ),
        (&["--fingerprint", &fingerprint], &[], CLUSTER_OF_ONE),
    ];
    for (arguments, variables, message) in cases {
        let mut command = ticketing("127.0.0.1:1", &[&["ping"], arguments].concat());
        command.envs(variables.iter().copied());
        let output = output(command).await;
        assert_eq!(code(&output), 64, "{output:?}");
        assert!(stderr(&output).starts_with(&format!("ticketing: {message}")), "{output:?}");
    }
}

#[tokio::test]
async fn empty_variables_are_refused() {
    for (name, expected) in [
        ("TICKETING_ADDRESSES", "address \"\": not a valid host"),
        ("TICKETING_FINGERPRINT", "fingerprint \"\""),
        ("TICKETING_TLS", "--tls"),
        ("TICKETING_TLS_CA", "--tls-ca"),
        ("TICKETING_TOKEN", "the token is empty"),
        ("TICKETING_TOKEN_FILE", "--token-file"),
    ] {
        let mut command = ticketing("127.0.0.1:1", &["ping"]);
        command.env(name, "");
        let output = output(command).await;
        assert_eq!(code(&output), 64, "{name}: {output:?}");
        assert!(stderr(&output).contains(expected), "{name}: {output:?}");
    }
}

#[tokio::test]
async fn the_lock_is_released_if_the_command_cannot_start() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("not-executable");
    std::fs::write(&path, "").expect("written");
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).expect("set");
    for (program, expected) in [("no-such-command", 127), (path.to_str().expect("text"), 126)] {
        let server = Server::start(grant).await;
        let output = output(ticketing(server.address, &["lock", "k", "--", program])).await;
        assert_eq!(code(&output), expected, "{output:?}");
        assert!(stderr(&output).contains(program), "{output:?}");
        assert_eq!(server.opcodes(), "AR");
    }
}

#[tokio::test]
async fn signals_are_forwarded_to_the_command() {
    for (name, expected) in [("TERM", 3), ("INT", 4), ("HUP", 5), ("USR1", 6)] {
        let server = Server::start(grant).await;
        let script = "trap 'exit 3' TERM; trap 'exit 4' INT; trap 'exit 5' HUP; \
                      trap 'exit 6' USR1; echo ready; while :; do sleep 0.05; done";
        let arguments = ["lock", "k", "--", "sh", "-c", script];
        let child = started(ticketing(server.address, &arguments)).await;
        signal(&child, name);
        assert_eq!(code(&end(child).await), expected, "{name}");
        assert_eq!(server.opcodes(), "AR");
    }
}

#[tokio::test]
async fn a_signal_ignored_at_startup_stays_ignored() {
    let server = Server::start(grant).await;
    let ignoring = "trap '' INT; exec \"$0\" \"$@\"";
    let script = "trap 'exit 3' TERM; echo ready; kill -s INT $$; while :; do sleep 0.05; done";
    let binary = env!("CARGO_BIN_EXE_ticketing");
    let arguments = ["-c", ignoring, binary, "lock", "k", "--", "sh", "-c", script];
    let child = started(program("sh", server.address, &arguments)).await;
    signal(&child, "INT");
    signal(&child, "TERM");
    assert_eq!(code(&end(child).await), 3);
}

#[tokio::test]
async fn a_signal_ends_the_wait_for_the_lock() {
    let server = Server::start(|_| Act::Nothing).await;
    let child = ticketing(server.address, &["lock", "k", "--", "echo", "ran"]).spawn();
    let child = child.expect("it runs");
    tokio::time::timeout(PATIENCE, async {
        while server.requests().is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await
    .expect("it asks");
    signal(&child, "TERM");
    let output = end(child).await;
    assert_eq!((code(&output), stdout(&output)), (128 + 15, ""));
}

#[tokio::test]
async fn the_command_is_dead_before_the_lease_ends() {
    let run = async |first: &str| {
        let server = Server::start(grant).await;
        // `late` comes 1.5 s after the lease, so that a busy machine has time to deliver KILL.
        let script = format!(
            "(trap '' TERM; sleep 4.5; echo late) & trap 'echo term' TERM; {first}; \
             while :; do sleep 0.05; done"
        );
        let arguments = ["lock", "k", "--lease", "3s", "--grace", "2s", "--", "sh", "-c", &script];
        #[expect(clippy::disallowed_methods, reason = "compared with the lease")]
        let begin = Instant::now();
        let output = output(ticketing(server.address, &arguments)).await;

        assert_eq!(code(&output), 128 + 9, "{output:?}");
        assert!(stderr(&output).contains("terminating") && stderr(&output).contains("killing"));
        assert!(begin.elapsed() >= Duration::from_millis(2_850), "{:?}", begin.elapsed());
        assert_eq!(server.opcodes(), "AR");
        stdout(&output).to_owned()
    };

    // After a pause of the process that watches the lease, no time is left for the grace period.
    let pause = "kill -s STOP $PPID; sleep 3; kill -s CONT $PPID";
    let (plain, paused) = tokio::join!(run("echo ready"), run(pause));
    assert_eq!((&*plain, &*paused), ("ready\nterm\n", ""));
}

#[tokio::test]
async fn a_command_that_ends_after_term_is_not_killed() {
    let server = Server::start(grant).await;
    let script = "trap 'exit 9' TERM; while :; do sleep 0.05; done";
    let arguments = ["lock", "k", "--lease", "2s", "--grace", "1s", "--", "sh", "-c", script];
    let output = output(ticketing(server.address, &arguments)).await;
    assert_eq!(code(&output), 9, "{output:?}");
    assert!(!stderr(&output).contains("killing"), "{output:?}");
}

#[tokio::test]
async fn processes_left_behind_are_ended_before_the_release() {
    let server = Server::start(grant).await;
    // One ends after TERM, the other must be killed.
    let script = "sleep 300 & (trap '' TERM; sleep 300) & echo $!";
    let arguments = ["lock", "k", "--grace", "200ms", "--", "sh", "-c", script];
    let output = output(ticketing(server.address, &arguments));
    let output = tokio::time::timeout(PATIENCE, output).await.expect("no process keeps it open");
    assert_eq!(code(&output), 124, "{output:?}");
    assert!(stderr(&output).contains("left processes behind"), "{output:?}");
    assert_eq!(stderr(&output).contains("with setsid"), cfg!(target_os = "linux"), "{output:?}");
    assert!(!stderr(&output).contains("cannot be killed"), "{output:?}");
    assert!(is_gone(stdout(&output)));
    assert_eq!(server.opcodes(), "AR");
}

#[tokio::test]
#[cfg(target_os = "linux")]
async fn the_command_is_killed_if_ticketing_is_killed() {
    let server = Server::start(grant).await;
    let arguments = ["lock", "k", "--", "sh", "-c", "echo; exec sleep 90"];
    let child = started(ticketing(server.address, &arguments)).await;
    signal(&child, "KILL");
    // The output ends when the command is dead.
    tokio::time::timeout(PATIENCE, end(child)).await.expect("the command is gone");
}

#[tokio::test]
async fn an_unconfirmed_release_is_reported_but_keeps_the_exit_code() {
    let server =
        Server::start(
            |request| {
                if request.kind.is_acquire() { Act::Grant(41) } else { Act::Nothing }
            },
        )
        .await;
    let output =
        output(ticketing(server.address, &["lock", "k", "--", "sh", "-c", "exit 3"])).await;
    assert_eq!(code(&output), 3);
    assert!(stderr(&output).contains("lease at the latest"), "{output:?}");
    // After the call's 5 s, the broker may send it once more before it is closed.
    assert!(["ARRR", "ARRRR"].contains(&&*server.opcodes()), "{}", server.opcodes());
}
