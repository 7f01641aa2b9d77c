//! Response times of a client that sends little, beside neighbours that send without end.

use super::Plan;
use super::single::Requests;
use crate::clock::now;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use ticketing_test_servers::frames::acquire;
use ticketing_wire_codec::Reply;

/// Pause between two requests.
const PAUSE: Duration = Duration::from_millis(1);
/// The first request waits for the first read of every neighbour. In a development build, that can
/// take the whole time of a measurement.
const SAMPLE_COUNT_MIN: usize = 15;

pub(crate) struct Measurement {
    address: SocketAddr,
    time: Duration,
    percentile: usize,
    request_count: u64,
}

struct Neighbour<'a> {
    connection: Requests,
    input: &'a [u8],
    sent: usize,
    received: usize,
}

#[derive(Clone, Copy)]
pub(crate) struct Figures {
    /// The plan's share of requests takes this time at most.
    pub(crate) time: Duration,
    /// The size of all replies to the neighbours.
    pub(crate) received_bytes: usize,
}

impl Figures {
    pub(crate) fn median(mut all: Vec<Self>) -> Self {
        let middle = all.len() / 2;
        all.sort_unstable_by_key(|figures| figures.time);
        let time = all[middle].time;
        all.sort_unstable_by_key(|figures| figures.received_bytes);
        Self { time, ..all[middle] }
    }
}

impl Measurement {
    pub(crate) fn new(address: SocketAddr, plan: Plan) -> Self {
        Self { address, time: plan.measurement, percentile: plan.percentile, request_count: 0 }
    }

    /// Measures beside `count` neighbours that repeat `input`. Calls `between` after each request.
    pub(crate) fn run(
        &mut self,
        input: &[u8],
        count: usize,
        between: impl FnMut(),
    ) -> Result<Figures, String> {
        self.try_run(input, count, between).map_err(|error| format!("beside {count}: {error}"))
    }

    fn try_run(
        &mut self,
        input: &[u8],
        count: usize,
        mut between: impl FnMut(),
    ) -> io::Result<Figures> {
        let mut quiet = Requests::open(self.address)?;
        let mut neighbours = Vec::new();
        for _ in 0..count {
            let connection = Requests::open(self.address)?;
            neighbours.push(Neighbour { connection, input, sent: 0, received: 0 });
        }
        let (start, mut times) = (now(), Vec::new());
        while start.elapsed() < self.time || times.len() < SAMPLE_COUNT_MIN {
            self.request_count += 1;
            let key = format!("quiet-{}", self.request_count);
            let request = acquire(self.request_count, 0, 1, &key);
            times.push(exchange(&mut quiet, &request, &mut neighbours)?);
            let answered = now();
            between();
            while answered.elapsed() < PAUSE {
                go_on(&mut neighbours)?;
            }
        }
        times.sort_unstable();
        let received_bytes = neighbours.iter().map(|neighbour| neighbour.received).sum();
        Ok(Figures { time: times[times.len() * self.percentile / 100], received_bytes })
    }
}

/// Returns the time from a request to its grant. Meanwhile the neighbours go on, one at a time.
fn exchange(
    quiet: &mut Requests,
    request: &[u8],
    neighbours: &mut [Neighbour<'_>],
) -> io::Result<Duration> {
    let sent = now();
    quiet.send(request)?;
    loop {
        match quiet.receive()? {
            Some(Reply::Granted { .. }) => return Ok(sent.elapsed()),
            Some(other) => return Err(io::Error::other(format!("no grant: {other:?}"))),
            None => go_on(neighbours)?,
        }
    }
}

/// Lets one of the neighbours go on.
fn go_on(neighbours: &mut [Neighbour<'_>]) -> io::Result<()> {
    if let Some(neighbour) = neighbours.first_mut() {
        neighbour.received += neighbour.connection.discard()?;
        neighbour.sent += neighbour.connection.send(&neighbour.input[neighbour.sent..])?;
        neighbour.sent %= neighbour.input.len();
        neighbours.rotate_left(1);
    }
    Ok(())
}
