//! Runs the example against a real server, with disconnects, lost locks and a stop during a sale.
#![cfg(unix)]

use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;
use tempfile::TempDir;
use ticketing_client::{AcquireOptions, Broker, Ticket};
use ticketing_conformance::program::program;
use ticketing_test_servers::{Http, Process, connect, wait_until};
use tokio::runtime::Runtime;

ticketing_test_models::reset_surroundings!();

const PATIENCE: Duration = Duration::from_secs(60);
/// Shorter than the example's wait, after which a buyer leaves the queue anyway.
const LEAVING_TIME_MAX: Duration = Duration::from_secs(8);

/// The example with a lock server of its own.
struct Shop {
    process: Process,
    output: Receiver<String>,
    runtime: Runtime,
    server: Server,
}

struct Server {
    process: Process,
    url: String,
    program: PathBuf,
    /// Contains the admin socket.
    directory: TempDir,
}

impl Shop {
    fn start() -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let server = Server::start(&runtime);

        let (reader, writer) = io::pipe().expect("a pipe");
        let mut process = start_example(&server.url, writer);
        let (lines, output) = mpsc::channel();
        thread::spawn(move || {
            BufReader::new(reader).lines().map_while(Result::ok).try_for_each(|it| lines.send(it))
        });
        process.line = output.recv_timeout(PATIENCE).expect("the example listens");
        Self { process, output, runtime, server }
    }

    /// Orders seat 5. Dropping the result disconnects the buyer.
    fn order(&self, order: &str) -> TcpStream {
        let (_, address) = self.process.line.split_once("http://").expect("a URL");
        let mut buyer = connect(address.parse().expect("an address"), PATIENCE).expect("connected");
        write!(buyer, "POST /seats/5/orders/{order} HTTP/1.1\r\nHost: shop\r\n\r\n").expect("sent");
        buyer
    }

    /// Orders seat 5, and waits until its payment has begun.
    fn begin_sale(&self, order: &str) -> TcpStream {
        let buyer = self.order(order);
        assert_eq!(self.output.recv_timeout(PATIENCE), Ok(format!("seat 5: charging {order}")));
        buyer
    }

    fn take_free_key(&self) -> Ticket {
        let options = AcquireOptions::new().wait(Duration::ZERO);
        let url = &self.server.url;
        let acquire = async { Broker::from_url(url)?.acquire("seat-5", options).await };
        self.runtime.block_on(acquire).expect("the key is free")
    }

    fn waiter_count(&self) -> f64 {
        let response = Http::of(&self.server.process.line).expect("a listener").get("/metrics");
        response.expect("a response").metric("waiters").expect("a known metric")
    }

    /// Sends SIGTERM, checks that the key ends up free, and returns the rest of the output.
    fn stop(mut self) -> Vec<String> {
        self.process.signal("TERM").expect("it is running");
        let status = self.process.wait(PATIENCE).expect("it exits");
        assert!(status.success(), "{status}");
        drop(self.take_free_key());
        self.output.iter().collect()
    }
}

impl Server {
    fn start(runtime: &Runtime) -> Self {
        let built = runtime.block_on(program("CONFORMANCE_SERVER", &["--bin", "ticketing-server"]));
        let program = built.expect("the server builds");
        let directory = tempfile::tempdir().expect("a directory");

        let mut command = Command::new(&program);
        command.args(["--listen=127.0.0.1:0", "--http-listen=127.0.0.1:0", "--log=warn"]);
        command.arg("--admin-socket").arg(directory.path().join("admin"));
        let process = Process::start(&mut command).expect("the server starts");
        let url = format!("ticketing://{}", process.addresses()[0]);
        Self { process, url, program, directory }
    }

    /// Takes seat 5's lock from its holder. That is quicker than waiting for the example's lease.
    fn free_key(&self) {
        let table = self.operate(&["locks", "seat-5"]);
        let token = table.lines().nth(1).and_then(|row| row.split_whitespace().nth(1));
        self.operate(&["release", "seat-5", "--token", token.expect("a holder")]);
    }

    fn operate(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(&self.program);
        command.args(arguments).arg("--admin-socket").arg(self.directory.path().join("admin"));
        let output = command.output().expect("the command starts");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).expect("text")
    }
}

fn start_example(url: &str, output: impl Into<Stdio>) -> Process {
    let mut command = Command::new(env!("CARGO_BIN_EXE_axum-sale"));
    command.arg("127.0.0.1:0").env("TICKETING_URL", url).stdout(output);
    Process::spawn(&mut command).expect("the example starts")
}

fn status(buyer: TcpStream) -> String {
    let line = BufReader::new(buyer).lines().next().expect("a response").expect("text");
    line.trim_start_matches("HTTP/1.1 ").into()
}

#[test]
fn a_sale_keeps_its_lock_when_the_buyer_disconnects() {
    let shop = Shop::start();
    drop(shop.begin_sale("first"));
    assert_eq!(status(shop.order("second")), "409 Conflict");
    assert_eq!(status(shop.order("first")), "200 OK");
    assert_eq!(shop.stop(), ["seat 5: sold to first"]);
}

#[test]
fn a_waiter_who_disconnects_leaves_the_queue_and_is_not_charged() {
    let shop = Shop::start();
    let ticket = shop.take_free_key();
    let buyer = shop.order("first");
    assert!(wait_until(PATIENCE, || shop.waiter_count() == 1.0));
    drop(buyer);
    assert!(wait_until(LEAVING_TIME_MAX, || shop.waiter_count() == 0.0));
    drop(ticket);
    assert_eq!(status(shop.begin_sale("second")), "200 OK");
    assert_eq!(shop.stop(), ["seat 5: sold to second"]);
}

#[test]
fn a_sale_that_succeeds_after_losing_its_lock_is_reported() {
    let shop = Shop::start();
    let buyer = shop.begin_sale("first");
    shop.server.free_key();
    assert_eq!(status(buyer), "200 OK");
    assert_eq!(shop.stop(), ["seat 5: sold to first"]);
}

#[test]
fn a_sale_that_loses_its_lock_to_a_rival_is_not_reported() {
    let shop = Shop::start();
    let buyer = shop.begin_sale("first");
    shop.server.free_key();
    let rival = shop.begin_sale("second");
    assert_eq!(status(buyer), "503 Service Unavailable");
    assert_eq!(status(rival), "200 OK");
    let mut output = shop.stop();
    output.sort();
    assert_eq!(output, ["seat 5: refunding first", "seat 5: sold to second"]);
}

#[test]
fn sigterm_lets_a_sale_finish_and_answers_its_buyer() {
    let shop = Shop::start();
    let buyer = shop.begin_sale("first");
    assert_eq!(shop.stop(), ["seat 5: sold to first"]);
    assert_eq!(status(buyer), "200 OK");
}

#[test]
fn sigterm_lets_a_sale_finish_whose_buyer_has_disconnected() {
    let shop = Shop::start();
    drop(shop.begin_sale("first"));
    assert_eq!(shop.stop(), ["seat 5: sold to first"]);
}

/// Its output is full, so the example is stuck at its first line and has accepted no buyer yet.
#[cfg(target_os = "linux")]
#[test]
fn both_signals_are_caught_before_a_sale_can_begin() {
    const SIGINT_AND_SIGTERM: u64 = 1 << (2 - 1) | 1 << (15 - 1);

    let server = Server::start(&Runtime::new().expect("a runtime"));
    let (_reader, mut writer) = std::os::unix::net::UnixStream::pair().expect("a pair");
    writer.set_nonblocking(true).expect("a socket");
    while writer.write(b"\n").is_ok() {}
    writer.set_nonblocking(false).expect("a socket");
    let example = start_example(&server.url, std::os::fd::OwnedFd::from(writer));

    let caught = || {
        let status = std::fs::read_to_string(format!("/proc/{}/status", example.id())).ok()?;
        let mask = status.lines().find_map(|line| line.strip_prefix("SigCgt:"))?;
        Some(u64::from_str_radix(mask.trim(), 16).ok()? & SIGINT_AND_SIGTERM)
    };
    assert!(wait_until(PATIENCE, || caught() == Some(SIGINT_AND_SIGTERM)));
}

/// The client cannot compile these excerpts, because it does not depend on axum.
#[test]
fn the_documentation_of_the_client_quotes_this_example() {
    let unindented = |text: &str| {
        let lines = text.lines().map(|line| line.trim_start_matches("//!").trim());
        lines.collect::<Vec<_>>().join("\n")
    };
    let example = unindented(include_str!("../src/main.rs"));
    let readme = include_str!("../../../crates/client/README.md");
    for page in [readme, include_str!("../../../crates/client/src/lib.rs")].map(unindented) {
        let ignored = page.split("```").filter_map(|it| it.strip_prefix("rust,ignore"));
        let excerpts: Vec<_> = ignored.filter(|it| !it.contains("fn main(")).collect();
        assert_eq!(excerpts.len(), 2);
        for excerpt in excerpts {
            assert!(example.contains(excerpt), "the example lacks:{excerpt}");
        }
    }
}
