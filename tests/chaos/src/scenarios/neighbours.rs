//! Connections that send requests without end share the server with one that sends a request now
//! and then. Guarantee `fair-share`.

use crate::Plan;
use crate::measurement::Measurement;
use crate::single::start;
use std::path::Path;
use ticketing_test_servers::frames::{acquire, acquire_set, release};
use ticketing_wire_codec::Token;

/// Numbers of connections that send without end.
const NEIGHBOUR_COUNTS: [usize; 3] = [1, 8, 64];
/// Number of requests that each of them repeats.
const REQUEST_COUNT: u64 = 2_000;
/// How often a time above the limit is measured again, because other programs may have used the
/// processors. A server that is not fair exceeds the limit every time.
const ATTEMPT_COUNT: usize = 3;

/// Requests that are sent without end.
struct Load {
    name: &'static str,
    frame: fn(u64) -> Vec<u8>,
}

const LOADS: [Load; 3] = [
    Load { name: "tries", frame: |id| acquire(id, 0, 250, &format!("held-{}", id % 64)) },
    Load { name: "releases", frame: |id| release(id, Token::new(1 << 41).expect("set"), "free") },
    Load {
        name: "sets",
        frame: |id| {
            let keys: Vec<_> = (b'a'..=b'p').map(|key| char::from(key).to_string()).collect();
            acquire_set(id, 0, 250, &keys)
        },
    },
];

pub(super) fn neighbours(server: &Path, plan: Plan) -> Result<String, String> {
    let process = start(server, &[], &[])?;
    let mut measurement = Measurement::new(process.addresses()[0], plan);
    let mut measure = |input: &[u8], count| measurement.run(input, count, || {}).map(|of| of.time);
    let alone = measure(&[], 0)?;
    let limit = alone + plan.delay;
    let mut figures = format!("{} % of requests within {alone:.0?} alone", plan.percentile);
    for Load { name, frame } in LOADS {
        let input: Vec<u8> = (1..=REQUEST_COUNT).flat_map(frame).collect();
        for count in NEIGHBOUR_COUNTS {
            let mut beside = measure(&input, count)?;
            for _ in 1..ATTEMPT_COUNT {
                if beside > limit {
                    beside = beside.min(measure(&input, count)?);
                }
            }
            figures += &format!(", {beside:.0?} beside {count} with {name}");
            if beside > limit {
                return Err(format!("{figures}; the limit is {limit:.0?}"));
            }
        }
    }
    Ok(figures)
}
