//! `ticketing ping`.

use crate::command::servers::{ONE, Servers, Setup};
use crate::command::{code, output, stderr, stdout, ticketing};
use std::process::Command;
use ticketing_auth::ClientToken;
use ticketing_test_models::servers::{Act, Peer, Server, slot};
use ticketing_wire_codec::Reply;
use tokio::net::TcpListener;

fn ping(address: impl ToString) -> Command {
    ticketing(address, &["ping", "--count", "3", "--interval", "1ms"])
}

#[tokio::test]
async fn it_measures_and_releases_its_locks() {
    let servers = Servers::start(ONE).await;
    let output = output(ping(servers.address)).await;
    assert_eq!((code(&output), stderr(&output)), (0, ""));
    assert_eq!(stdout(&output).lines().count(), 4, "{output:?}");
    assert!(stdout(&output).contains("round trip: min "), "{output:?}");
    assert_eq!(servers.counts(), (1 + 3, 0));
}

/// A node that grants every lock, if the client has this token.
async fn node(number: u8, token: ClientToken) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(Peer::accept_as(stream, slot(number), &[0xaa; 32], &token).await.serve(1));
        }
    });
    address
}

#[tokio::test]
async fn a_node_that_refuses_or_is_down_is_a_warning_and_with_a_flag_a_failure() {
    let other = ClientToken::new(b"the token of an old file").expect("valid");
    let down = ticketing_test_servers::free_address([127, 0, 0, 1]).expect("a free port");
    let (first, second) = (node(0, ClientToken::none()).await, node(1, ClientToken::none()).await);
    for (third, failure) in [
        (node(2, ClientToken::none()).await, 0),
        (node(2, other).await, 77),
        (down.to_string(), 69),
    ] {
        let run = |flags: &[&str]| {
            let mut command = ping(format!("{first},{second},{third}"));
            command.args(["--fingerprint", &"aa".repeat(32)]).args(flags);
            output(command)
        };
        let lenient = run(&[]).await;
        assert_eq!(code(&lenient), 0, "{lenient:?}");
        assert!(failure == 0 || stderr(&lenient).contains(&format!("warning: {third}: ")));
        let strict = run(&["--all"]).await;
        assert_eq!(code(&strict), failure, "{strict:?}");
        let lines = format!("{first}: connected\n{second}: connected\n{third}: ");
        let rest = stdout(&strict).strip_prefix(&lines).expect("a line for each address");
        assert_eq!(rest.starts_with("connected\n"), failure == 0, "{strict:?}");
    }
}

#[tokio::test]
async fn several_servers_behind_one_address_are_found() {
    for server_count in [2, 3, 8] {
        let servers = Servers::start(Setup { server_count, ..ONE }).await;
        let output = output(ping(servers.address)).await;
        assert_eq!((code(&output), stdout(&output)), (78, ""), "{output:?}");
        assert!(stderr(&output).contains("several servers answer at this address"), "{output:?}");
        assert_eq!(servers.counts(), (2, 0));
    }
}

#[tokio::test]
async fn a_server_that_has_lost_the_first_lock_is_not_taken_for_two() {
    let server = Server::start(|request| match request.kind.is_acquire() {
        true => Act::Grant(41),
        false => Act::Reply(Reply::NotHeld { request_id: request.id }),
    })
    .await;
    let output = output(ping(server.address)).await;
    assert_eq!((code(&output), stderr(&output)), (0, ""));
}

#[tokio::test]
async fn a_token_with_a_prefix_and_few_connections_can_ping() {
    let servers = Servers::start(Setup { prefix: "shop/", connection_count_max: 2, ..ONE }).await;
    let mut command = ping(servers.address);
    command.args(["--key", "shop/ping"]);
    let allowed = output(command).await;
    assert_eq!((code(&allowed), stderr(&allowed)), (0, ""));

    let servers = Servers::start(Setup { prefix: "shop/", ..ONE }).await;
    let refused = output(ping(servers.address)).await;
    assert!(code(&refused) == 65 && stderr(&refused).contains("pass a --key"), "{refused:?}");
}

#[tokio::test]
async fn it_ends_without_an_error_if_its_output_is_closed() {
    let servers = Servers::start(ONE).await;
    let mut command = ping(servers.address);
    command.stdout(ticketing_test_servers::closed_pipe().expect("a pipe"));
    let output = output(command).await;
    assert_eq!((code(&output), stderr(&output)), (0, ""));
    assert_eq!(servers.counts(), (1 + 1, 0));
}

#[tokio::test]
#[cfg(target_os = "linux")]
async fn it_reports_that_it_cannot_write() {
    let servers = Servers::start(ONE).await;
    let mut command = ping(servers.address);
    command.stdout(std::fs::OpenOptions::new().write(true).open("/dev/full").expect("there"));
    let output = output(command).await;
    assert_eq!(code(&output), 70, "{output:?}");
    assert!(
        stderr(&output).starts_with("ticketing: cannot write to standard output: "),
        "{output:?}"
    );
}
