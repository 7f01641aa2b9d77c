//! The Rust client's helper for tests, and its constructor for the environment, with real servers.
#![cfg(unix)]

use std::io::{ErrorKind, Read};
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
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

#[test]
#[ignore = "another test runs it alone, with the server on the PATH"]
fn forks() -> std::io::Result<()> {
    unsafe extern "C" {
        fn fork() -> i32;
        safe fn _exit(status: i32) -> !;
    }
    let (first, second) = (TestServer::builder().tls().start()?, TestServer::start()?);
    let (line, mut end_of_fork) = UnixStream::pair()?;
    // SAFETY: the other threads wait for input and have no lock that the fork takes.
    if unsafe { fork() } == 0 {
        drop((line, second));
        let _ = end_of_fork.shutdown(std::net::Shutdown::Write);
        let _ = end_of_fork.read(&mut [0]);
        _exit(0);
    }
    assert_eq!((&line).read(&mut [0])?, 0, "the fork has dropped the second server");
    let ca = Path::new(first.url().split_once("ca=").expect("an authority").1).to_owned();
    assert!(ca.exists(), "{ca:?}");
    drop(first);
    assert!(!ca.exists(), "the server was killed, and has left its files");
    TcpStream::connect(second.url().rsplit(['@', '/']).next().expect("a host")).map(drop)
}

async fn run_with_the_server_on_the_path(test: &str) {
    let folder = tempfile::tempdir().expect("a directory");
    symlink(server_program().await, folder.path().join("ticketing-server")).expect("a link");
    run_with(test, "PATH", folder.path()).await;
}

#[tokio::test]
async fn the_example_of_the_handbook_finds_the_server_on_the_path() {
    run_with_the_server_on_the_path("a_held_order_is_not_granted_again").await;
}

#[tokio::test]
async fn a_fork_neither_stops_a_server_nor_delays_its_stop() {
    run_with_the_server_on_the_path("forks").await;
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
    assert!(text.contains("before it was ready") && text.contains("--nodes"), "{text}");
}
