//! Nodes that are far from each other. Every connection between them goes through a proxy that
//! passes bytes on late.

use super::Plan;
use super::cluster::Cluster;
use super::scenarios::leader::kill_leaders;
use crate::clock::now;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

/// Time for the nodes to measure the distance.
const MEASURING_TIME: Duration = Duration::from_secs(2);
/// Longest allowed times without a grant after the leader was killed.
const GAP_MEDIAN_MAX: Duration = Duration::from_millis(800);
const GAP_MAX: Duration = Duration::from_millis(1_500);
const CHUNK_SIZE_BYTES: usize = 64 * 1024;

/// Passes on the connections to a node. Its threads end with this program.
pub(super) fn start_proxy(
    listen: SocketAddr,
    node: SocketAddr,
    delay: Duration,
) -> Result<(), String> {
    let listener = TcpListener::bind(listen).map_err(|error| format!("{listen}: {error}"))?;
    spawn(move || {
        for near in listener.incoming().flatten() {
            // Without the node, the connection ends at once.
            if let Ok(far) = TcpStream::connect(node) {
                let _ = pass_on(&near, &far, delay).and_then(|()| pass_on(&far, &near, delay));
            }
        }
    });
    Ok(())
}

fn pass_on(from: &TcpStream, to: &TcpStream, delay: Duration) -> std::io::Result<()> {
    to.set_nodelay(true)?;
    let (mut from, to) = (from.try_clone()?, to.try_clone()?);
    let (sender, receiver) = channel();
    spawn(move || read(&mut from, &sender, delay));
    spawn(move || write_late(to, &receiver));
    Ok(())
}

/// Reads until the connection ends, which is passed on as an empty chunk.
fn read(from: &mut TcpStream, sender: &Sender<(Instant, Vec<u8>)>, delay: Duration) {
    let mut buffer = vec![0; CHUNK_SIZE_BYTES];
    loop {
        let size = from.read(&mut buffer).unwrap_or(0);
        if sender.send((now() + delay, buffer[..size].to_vec())).is_err() || size == 0 {
            return;
        }
    }
}

fn write_late(mut to: TcpStream, receiver: &Receiver<(Instant, Vec<u8>)>) {
    while let Ok((due, bytes)) = receiver.recv() {
        sleep(due.saturating_duration_since(now()));
        if bytes.is_empty() || to.write_all(&bytes).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Both);
}

/// The leader is killed again and again.
pub(super) fn far_apart(server: &Path, plan: Plan) -> Result<String, String> {
    let mut figures = Vec::new();
    for milliseconds in plan.round_trip_milliseconds {
        let cluster = Cluster::far_apart(server, Duration::from_millis(*milliseconds))?;
        let rounds = plan.slow_rounds.max(2);
        let result = kill_leaders(cluster, plan, rounds, MEASURING_TIME, [GAP_MEDIAN_MAX, GAP_MAX]);
        let named = |text| format!("round trip {milliseconds} ms: {text}");
        figures.push(result.map(named).map_err(named)?);
    }
    Ok(figures.join("; "))
}
