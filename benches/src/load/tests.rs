//! Tests of the load generator with the echo server.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

use super::*;
use crate::driver::{Dialect, RedisDriver, TicketingDriver};
use crate::echo::Echo;

/// An echo server in a thread. Dropping it stops the thread.
struct EchoThread {
    address: SocketAddr,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl EchoThread {
    fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let address = listener.local_addr().expect("an address");
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let tick = Timespec { tv_sec: 0, tv_nsec: 10_000_000 };
        let thread = thread::spawn(move || {
            let mut echo = Echo::new(listener).expect("echo");
            while !stopped.load(Ordering::Relaxed) {
                echo.turn(Some(&tick)).expect("echo");
            }
        });
        Self { address, stop, thread: Some(thread) }
    }
}

impl Drop for EchoThread {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.join().expect("echo thread");
        }
    }
}

#[test]
fn workers_complete_pairs_and_stop() {
    let echo = EchoThread::start();
    let driver = TicketingDriver::new();
    for (connections, depth) in [(1, 1), (3, 1), (2, 17)] {
        let shape = Shape { connections, depth, keys: Keys::Private };
        let mut load = Load::open(&driver, echo.address, shape, 1).expect("open");
        load.start().expect("start");
        while load.tally().pairs < 100 {
            load.run(1_000_000, &mut None).expect("run");
        }
        load.drain().expect("drain");
        let tally = load.tally();
        assert_eq!(tally.requests, 2 * tally.pairs, "every worker stopped after a release");
        assert_eq!(tally.latency.count(), tally.requests);
        assert_eq!(tally.hand_off.count(), 0, "private keys are never handed off");
    }
}

#[test]
fn hand_offs_are_measured_for_shared_keys() {
    let echo = EchoThread::start();
    let driver = TicketingDriver::new();
    let shape = Shape { connections: 4, depth: 1, keys: Keys::Shared(1) };
    let mut load = Load::open(&driver, echo.address, shape, 1).expect("open");
    load.start().expect("start");
    while load.tally().pairs < 100 {
        load.run(1_000_000, &mut None).expect("run");
    }
    load.drain().expect("drain");
    assert!(load.tally().hand_off.count() > 0 && load.tally().wait.count() >= 100);
    load.reset();
    assert_eq!(load.tally().requests, 0);
}

#[test]
fn a_closed_connection_is_an_error() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    let address = listener.local_addr().expect("an address");
    let closer = thread::spawn(move || drop(listener.accept()));
    let shape = Shape { connections: 1, depth: 1, keys: Keys::Private };
    let driver = TicketingDriver::new();
    let refused = Load::open(&driver, address, shape, 1);
    assert!(refused.is_err());
    closer.join().expect("closer");
}

#[test]
fn keys_are_distinct_and_have_the_same_size() {
    assert_eq!(&key(3, 12), b"0000000000000000000000bench/3/12");
    assert_ne!(key(3, 12), key(3, 13));
    assert_ne!(key(3, 12), key(31, 2));
}

/// Denies the first acquire, grants the second one, and accepts the release.
fn denying_redis(listener: TcpListener) -> io::Result<()> {
    let (mut stream, _) = listener.accept()?;
    let mut input = [0; 1_024];
    for answer in ["$-1\r\n", "+OK\r\n", ":1\r\n"] {
        // There is only one worker, so each read returns one command.
        if stream.read(&mut input)? == 0 {
            break;
        }
        stream.write_all(answer.as_bytes())?;
    }
    Ok(())
}

#[test]
fn a_denied_request_is_retried_after_a_delay() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    let address = listener.local_addr().expect("an address");
    let server = thread::spawn(move || denying_redis(listener));
    let driver = RedisDriver::new(Dialect::Redis, 60);
    let shape = Shape { connections: 1, depth: 1, keys: Keys::Shared(1) };
    let mut load = Load::open(&driver, address, shape, 1).expect("open");
    let began_at = now_nanos();
    load.start().expect("start");
    load.drain().expect("drain");
    let tally = load.tally();
    assert_eq!((tally.pairs, tally.requests, tally.denied), (1, 3, 1));
    assert!(now_nanos() - began_at >= RedisDriver::RETRY_DELAY_NANOS);
    assert!(tally.longest_wait_nanos >= RedisDriver::RETRY_DELAY_NANOS);
    assert_eq!(tally.wait.count(), 0, "it was granted after the load had ended");
    server.join().expect("server").expect("answers");
}

#[test]
fn fresh_keys_change_with_each_acquire() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    let (driver, address) = (RedisDriver::new(Dialect::Redis, 60), listener.local_addr());
    let shape = Shape { connections: 1, depth: 1, keys: Keys::Fresh };
    let mut load = Load::open(&driver, address.expect("an address"), shape, 1).expect("open");
    let (mut server, _) = listener.accept().expect("pending");
    load.start().expect("start");
    let keys = ["+OK\r\n", ":1\r\n", "+OK\r\n"].map(|answer| {
        let mut input = [0; 1_024];
        let size = server.read(&mut input).expect("a command");
        server.write_all(answer.as_bytes()).expect("written");
        let answered = load.tally().requests;
        while load.tally().requests == answered {
            load.turn(&mut None).expect("a reply");
        }
        String::from_utf8_lossy(&input[..size]).lines().nth(4).expect("a key").to_owned()
    });
    assert_eq!(keys[0], keys[1], "the release has the key of the acquire");
    assert_ne!(keys[0], keys[2]);
}
