//! Operators, scrapers and hostile HTTP clients cost the clients of a large and busy server
//! nothing. Guarantee `cheap-inspection`.
//!
//! They run in the measuring thread, between its requests. Threads of their own would compete with
//! it for the processors, and the result would describe this machine instead of the server.

use crate::Plan;
use crate::clock::now;
use crate::measurement::{Figures, Measurement};
use crate::single::{fill, start};
use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};
use ticketing_test_servers::frames::acquire;
use ticketing_test_servers::{Http, wait_until};

/// Connections that send requests without end, and the number of requests that each repeats.
const NEIGHBOUR_COUNT: usize = 8;
const REQUEST_COUNT: u64 = 2_000;
/// Measurements with and without the observers take turns of this length. The medians count.
const TURN_TIME: Duration = Duration::from_millis(400);
const SCRAPE_PAUSE: Duration = Duration::from_millis(100);
const SCRAPES: [&str; 2] = ["GET /metrics HTTP/1.0\r\n\r\n", "GET /live.json HTTP/1.0\r\n\r\n"];
/// Observers that go on between two requests.
const STEP_COUNT: usize = 4;
/// How much more memory the server may take.
const GROWTH_BYTES_MAX: u64 = 8_000_000;
/// Time limit for connecting, during which nothing is measured.
const PATIENCE: Duration = Duration::from_millis(1);
const RECOVERY_TIME_MAX: Duration = Duration::from_secs(30);

/// Sends a request, reads until the connection ends, and begins again.
struct Observer<'a> {
    target: Target<'a>,
    request: &'a str,
    pause: Duration,
    next_at: Instant,
    connection: Option<Box<dyn Read>>,
}

#[derive(Clone, Copy)]
enum Target<'a> {
    Admin(&'a Path),
    Http(SocketAddr),
}

pub(super) fn observers(server: &Path, plan: Plan) -> Result<String, String> {
    let home = tempfile::tempdir().map_err(|error| error.to_string())?;
    let socket = home.path().join("admin");
    let path = socket.to_string_lossy();
    let settings = [("TICKETING_ADMIN_SOCKET", &*path), ("TICKETING_HTTP_LISTEN", "127.0.0.1:0")];
    let process = start(server, &[], &settings)?;
    let listener = Http::of(&process.line).ok_or("no HTTP listener")?;
    let http = Target::Http(listener.0);
    let address = process.addresses()[0];
    let key_count = fill(address, plan.key_count).map_err(|error| error.to_string())?;
    let mut measurement = Measurement::new(address, Plan { measurement: TURN_TIME, ..plan });

    let endless = format!("GET / HTTP/1.1\r\nCookie: {}", "x".repeat(15_000));
    let hostile = ["", "GET /met", &endless, "GET / HTTP/1.0\r\n\r\n", SCRAPES[0], SCRAPES[1]];
    let hostile: Vec<_> = hostile.into_iter().cycle().take(plan.client_count).collect();
    let mut text = format!("{key_count} keys");
    for (name, target, requests, pause) in [
        ("lists of all keys", Target::Admin(&socket), &["keys \n"][..], Duration::ZERO),
        ("10 scrapes and pages a second", http, &SCRAPES, SCRAPE_PAUSE),
        (&format!("{} hostile HTTP clients", hostile.len()), http, &hostile, Duration::ZERO),
    ] {
        let observer =
            |request| Observer { target, request, pause, next_at: now(), connection: None };
        let size_before = process.resident_bytes()?;
        let [without, with] = in_turn(&mut measurement, listener, plan.rounds, || {
            requests.iter().copied().map(observer).collect()
        })?;
        let growth = process.resident_bytes()?.saturating_sub(size_before);
        text += &format!(
            "; {name}: {} % of requests within {:.1?} instead of {:.1?}, {:.2} of the throughput, \
             {} kB more",
            plan.percentile,
            with.time,
            without.time,
            with.received_bytes as f64 / without.received_bytes as f64,
            growth / 1_000
        );
        if with.time > without.time + plan.delay || growth > GROWTH_BYTES_MAX {
            return Err(format!(
                "{text}; the limits are {:?} and {GROWTH_BYTES_MAX} bytes more",
                plan.delay
            ));
        }
    }
    Ok(text)
}

/// Returns the figures without and with the observers.
fn in_turn<'a>(
    measurement: &mut Measurement,
    listener: Http,
    turn_count: usize,
    observers: impl Fn() -> VecDeque<Observer<'a>>,
) -> Result<[Figures; 2], String> {
    let load: Vec<u8> =
        (1..=REQUEST_COUNT).flat_map(|id| acquire(id, 0, 250, &format!("held-{id}"))).collect();
    let (mut without, mut with, mut observed_bytes) = (Vec::new(), Vec::new(), 0);
    for _ in 0..turn_count {
        without.push(measurement.run(&load, NEIGHBOUR_COUNT, || {})?);
        let mut observers = observers();
        // All of them are connected before the first request.
        observed_bytes += observers.iter_mut().map(Observer::go_on).sum::<u64>();
        with.push(measurement.run(&load, NEIGHBOUR_COUNT, || {
            for _ in 0..STEP_COUNT {
                observed_bytes += observers[0].go_on();
                observers.rotate_left(1);
            }
        })?);
        observed_bytes += observers.iter_mut().map(Observer::read).sum::<u64>();
        drop(observers);
        // The connections that still wait are accepted first, and do not reach into the next turn.
        if !wait_until(RECOVERY_TIME_MAX, || listener.get("/livez").is_ok()) {
            return Err("the HTTP listener answers no more".into());
        }
    }
    if observed_bytes == 0 {
        return Err("the observers got no answer".into());
    }
    Ok([without, with].map(Figures::median))
}

impl Observer<'_> {
    /// Returns the number of bytes that have arrived.
    fn go_on(&mut self) -> u64 {
        if self.connection.is_none() && now() >= self.next_at {
            self.next_at = now() + self.pause;
            // The server may have no room. Then the next step tries again.
            self.connection = self.ask().ok();
        }
        self.read()
    }

    fn read(&mut self) -> u64 {
        let Some(connection) = &mut self.connection else { return 0 };
        match connection.read(&mut [0; 32 * 1024]) {
            Ok(size @ 1..) => return size as u64,
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            _ => self.connection = None,
        }
        0
    }

    fn ask(&self) -> io::Result<Box<dyn Read>> {
        match self.target {
            Target::Admin(path) => {
                let mut stream = UnixStream::connect(path)?;
                stream.write_all(self.request.as_bytes())?;
                stream.set_nonblocking(true)?;
                Ok(Box::new(stream))
            }
            Target::Http(address) => {
                let mut stream = TcpStream::connect_timeout(&address, PATIENCE)?;
                stream.set_nonblocking(true)?;
                stream.write_all(self.request.as_bytes())?;
                Ok(Box::new(stream))
            }
        }
    }
}
