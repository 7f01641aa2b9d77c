//! `ticketing ping`.

use crate::command::servers::{ONE, Servers, Setup};
use crate::command::{code, output, stderr, stdout, ticketing};
use std::process::Command;
use ticketing_test_models::servers::{Act, Server};
use ticketing_wire_codec::Reply;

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
    assert!(code(&refused) == 65 && stderr(&refused).contains("give a --key"), "{refused:?}");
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
