//! Connections without a token do not delay clients that are connected, and do not keep out those
//! that come back. Guarantee `bounded-input`.

use crate::Plan;
use crate::clock::now;
use crate::strangers::{Ping, Server, flood};
use std::path::Path;
use std::time::Duration;

const ROUND_COUNT: usize = 15;
/// How much later the next acquire may be than on an idle server.
const DELAY_MAX: Duration = Duration::from_millis(5);
/// Time limit for all clients to come back after a restart.
const RETURN_TIME_MAX: Duration = Duration::from_secs(10);

/// A recorded ClientHello. The server answers it with a signature.
const HELLO: &[&str] = &[
    "16030100b4010000b00303178f8afe3cbbd6d3244dc40cb58ad7dca3606ba14518e9b7d25fdd21b3e61e",
    "5720895f442c3f8e0d47db8ea8e25c0ba84b79b883596445f111bc73eb6aac46edf40002130101000065",
    "0000000e000c0000096c6f63616c686f7374000a00040002001d000d0010000e08040805080604010501",
    "06010403002b0003020304002d00020101003300260024001d00200969840560451131906f39006fc1ed",
    "12769381de0402d8a63af28f1b1e928727",
];

/// The same without its key share. The server answers it by asking for another hello.
const HELLO_WITHOUT_KEY: &[&str] = &[
    "16030100900100008c0303178f8afe3cbbd6d3244dc40cb58ad7dca3606ba14518e9b7d25fdd21b3e61e",
    "5720895f442c3f8e0d47db8ea8e25c0ba84b79b883596445f111bc73eb6aac46edf40002130101000041",
    "0000000e000c0000096c6f63616c686f7374000a00040002001d000d0010000e08040805080604010501",
    "06010403002b0003020304002d00020101003300020000",
];

pub(super) fn hellos(program: &Path, plan: Plan) -> Result<String, String> {
    let server = Server::start(program, "hellos", 4_096)?;
    let ping = server.ping()?;
    let idle = next_acquire(&ping, || Ok(()))?;
    let mut figures = format!("acquire on an idle server {idle:.2?}");

    for (name, hello) in [
        ("TLS hellos", HELLO.concat()),
        ("TLS hellos that are sent again", [HELLO_WITHOUT_KEY, HELLO].concat().concat()),
    ] {
        let hello = base16ct::lower::decode_vec(hello).expect("digits");
        let (count, mut open) = (plan.client_count, Vec::new());
        let flooded = next_acquire(&ping, || {
            open = flood(server.address, count, &hello)?;
            Ok(())
        })?;

        figures += &format!(", after {count} {name} {flooded:.2?}");
        if flooded > idle + DELAY_MAX * plan.time_factor {
            return Err(format!("{figures}; at most {DELAY_MAX:?} more are allowed"));
        }
    }
    Ok(figures)
}

/// Measures the next acquire after each of several events. Returns the lower quartile, because
/// other programs on this machine cause delays too.
fn next_acquire(
    ping: &Ping,
    mut event: impl FnMut() -> Result<(), String>,
) -> Result<Duration, String> {
    let times = (0..ROUND_COUNT).map(|_| event().and_then(|()| ping.next()));
    let mut times = times.collect::<Result<Vec<_>, _>>()?;
    times.sort_unstable();
    Ok(times[ROUND_COUNT / 4])
}

pub(super) fn restart_with_tls(program: &Path, plan: Plan) -> Result<String, String> {
    let mut server = Server::start(program, "return", 2_048)?;
    let _clients = server.clients(plan.client_count, plan.is_release)?;
    let connection_count = 2 * plan.client_count;
    server.wait_for_sessions(connection_count, 6 * RETURN_TIME_MAX)?;
    server.restart()?;
    let started = now();
    server.wait_for_sessions(connection_count, plan.limit(RETURN_TIME_MAX))?;
    Ok(format!("{connection_count} TLS connections are back after {:.1?}", started.elapsed()))
}
