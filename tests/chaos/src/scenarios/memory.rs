//! A server with little memory gets more keys, connections and unread replies than fit. It must
//! refuse them and go on serving. Guarantee `bounded-memory`.

use crate::Plan;
use crate::clock::now;
use crate::memory_limit::MemoryLimit;
use crate::single::{BATCH_COUNT, Requests, fill, start};
use std::io;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::Process;
use ticketing_test_servers::frames::acquire;

/// Longest time that another client may wait for an answer.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// Connections that never authenticate.
const STRANGER_COUNT: usize = 2_000;
/// Connections that send requests and read no replies.
const DEAF_COUNT: usize = 200;
/// How long they send.
const DEAF_TIME: Duration = Duration::from_secs(2);

pub(super) fn memory(server: &Path, plan: Plan) -> Result<String, String> {
    let mut figures = Vec::new();
    for megabytes in plan.memory_megabytes {
        let result = attack(server, *megabytes, plan);
        figures.push(result.map_err(|error| format!("with {megabytes} MB: {error}"))?);
    }
    Ok(figures.join("; "))
}

fn attack(server: &Path, megabytes: u64, plan: Plan) -> Result<String, String> {
    let limit = MemoryLimit::new(megabytes);
    let mut process = start(server, &["sh", "-c", &limit.script()], &[])?;
    let address = process.addresses()[0];
    let is_over = AtomicBool::new(false);
    let (attacked, pause) = std::thread::scope(|scope| {
        let pause = scope.spawn(|| longest_pause(address, &is_over));
        let attacked = attack_with_all(address, &mut process);
        is_over.store(true, Ordering::Relaxed);
        (attacked, pause.join().expect("it does not panic"))
    });
    let key_count = attacked?;
    let pause = pause.map_err(|error| format!("another client: {error}"))?;
    if pause > plan.limit(PAUSE_MAX) {
        return Err(format!("another client waited for {pause:.0?}"));
    }
    Ok(format!("{limit}: {key_count} keys, longest pause {pause:.0?}"))
}

/// Returns the number of keys that were granted.
fn attack_with_all(address: SocketAddr, process: &mut Process) -> Result<u64, String> {
    let mut check = |what: &str| match process.exit_status() {
        Some(status) => Err(format!("{what} ended the server: {status}")),
        None => Ok(()),
    };
    let key_count = fill(address, u64::MAX);
    check("keys")?;
    let key_count = key_count.map_err(|error| format!("acquiring keys: {error}"))?;
    let strangers: Vec<_> = (0..STRANGER_COUNT).map(|_| TcpStream::connect(address)).collect();
    check("strangers")?;
    let deaf = ignore_replies(address);
    check("unread replies")?;
    drop((strangers, deaf));
    Ok(key_count)
}

/// Sends requests on many connections without reading a reply. The server may close them.
fn ignore_replies(address: SocketAddr) -> Vec<Requests> {
    let mut clients: Vec<_> =
        (0..DEAF_COUNT).filter_map(|_| Requests::open(address).ok()).collect();
    let frames: Vec<u8> = (1..=BATCH_COUNT).flat_map(|id| acquire(id, 0, 250, "deaf")).collect();
    let begun = now();
    while begun.elapsed() < DEAF_TIME {
        // A frame that was sent in part does not matter: the rest is taken for a bad one.
        clients.retain_mut(|client| client.send(&frames).is_ok());
    }
    clients
}

/// Sends one request after the other. Returns the longest time until an answer.
fn longest_pause(address: SocketAddr, is_over: &AtomicBool) -> io::Result<Duration> {
    let mut client = Requests::open(address)?;
    let mut longest = Duration::ZERO;
    for id in 1.. {
        if is_over.load(Ordering::Relaxed) {
            break;
        }
        let sent = now();
        client.send(&acquire(id, 0, 1, "patient"))?;
        while client.receive()?.is_none() {
            sleep(Duration::from_micros(200));
        }
        longest = longest.max(sent.elapsed());
        sleep(Duration::from_millis(1));
    }
    Ok(longest)
}
