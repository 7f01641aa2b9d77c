//! The Rust client's helper for tests, and its constructor for the environment, with real servers.
#![cfg(unix)]

use std::io::ErrorKind;
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::time::Duration;
use ticketing_client::testing::TestServer;
use ticketing_client::{AcquireOptions, Broker, Error};
use ticketing_conformance::program::program;
use tokio::process::Command;

async fn server_program() -> PathBuf {
    let words = ["--package", "ticketing-server", "--bin", "ticketing-server"];
    let path = program("CONFORMANCE_SERVER", &words).await.expect("the server builds");
    std::path::absolute(path).expect("a path")
}

/// Runs one of the ignored tests in a process of its own, which has only this variable.
async fn run_with(test: &str, variable: &str, value: impl AsRef<std::ffi::OsStr>) {
    let mut command = Command::new(std::env::current_exe().expect("this program"));
    command.args(["--ignored", "--exact", test]).env_clear().env(variable, value);
    let output = command.output().await.expect("it runs");
    assert!(String::from_utf8_lossy(&output.stdout).contains(" 1 passed"), "{output:?}");
}

#[tokio::test]
#[ignore = "another test runs it with the server on the PATH"]
async fn a_held_order_is_not_granted_again() -> Result<(), Box<dyn std::error::Error>> {
    let server = TestServer::start()?;
    let broker = server.broker()?;
    let options = AcquireOptions::new().wait(Duration::ZERO);
    let _ticket = broker.acquire("order-1234", options).await?;
    assert_eq!(broker.acquire("order-1234", options).await.err(), Some(Error::Timeout));
    Ok(())
}

#[tokio::test]
#[ignore = "another test runs it with TICKETING_URL"]
async fn three_lines() -> Result<(), Error> {
    let broker = Broker::from_env()?;
    let ticket = broker.acquire("order-1234", AcquireOptions::new()).await?;
    assert!(ticket.token() > 0);
    Ok(())
}

#[tokio::test]
async fn the_example_of_the_handbook_finds_the_server_on_the_path() {
    let folder = tempfile::tempdir().expect("a directory");
    symlink(server_program().await, folder.path().join("ticketing-server")).expect("a link");
    run_with("a_held_order_is_not_granted_again", "PATH", folder.path()).await;
}

#[tokio::test]
async fn the_same_program_works_with_one_server_and_with_a_tls_cluster() {
    let single = TestServer::builder().program(server_program().await);
    for (settings, scheme, count) in
        [(single.clone(), "ticketing://", 1), (single.nodes(3).tls(), "ticketings://", 3)]
    {
        let server = settings.start().expect("it starts");
        assert!(server.url().starts_with(scheme) && server.url().split(',').count() == count);
        assert!(!format!("{server:?}").contains("://"));
        run_with("three_lines", "TICKETING_URL", server.url()).await;
    }
}

#[tokio::test]
async fn dropping_it_closes_its_brokers_and_ends_the_process() {
    let settings = TestServer::builder().program(server_program().await).long_holds();
    let server = settings.start().expect("it starts");
    let broker = server.broker().expect("a broker");
    let options = AcquireOptions::new().hold_max(Duration::from_secs(3600));
    let _ticket = broker.acquire("a", options).await.expect("a long hold");
    let address = server.url().rsplit(['@', '/']).next().expect("a host").to_owned();
    TcpStream::connect(&address).expect("the server listens");
    drop(server);
    assert_eq!(broker.acquire("b", options).await.err(), Some(Error::Closed));
    let refused = TcpStream::connect(&address).expect_err("the server has ended");
    assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
}

#[tokio::test]
async fn a_missing_or_failing_program_is_explained() {
    let missing = TestServer::builder().program("/no/such/server").start().expect_err("missing");
    assert_eq!(missing.kind(), ErrorKind::NotFound);
    let text = missing.to_string();
    assert!(text.contains("/no/such/server") && text.contains("install"), "{text}");
    let two = TestServer::builder().program(server_program().await).nodes(2);
    let text = two.start().expect_err("no cluster has two nodes").to_string();
    assert!(text.contains("ended before it was ready") && text.contains("--nodes"), "{text}");
}
