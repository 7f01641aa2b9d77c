//! What a request costs between distant nodes under load: little more than a round trip and a sync.

use crate::cluster::simulation::world::Simulation;
use crate::requests::tests::acquire;
use std::collections::VecDeque;
use ticketing_wire_codec::{ReplyRules, Step, decode_reply};

const SYNC_MICROSECONDS: u64 = 2_000;
/// The simulated network adds about this much to a round trip.
const JITTER_MICROSECONDS: u64 = 1_000;
const CALLER_COUNT: u64 = 64;
const REQUEST_COUNT: u64 = 30 * CALLER_COUNT;

/// The time within which nine of ten requests are answered, in percent of the least. They come at a
/// steady rate, or from callers that each wait for their reply.
fn percent_of_least(round_trip: u64, is_steady: bool) -> u64 {
    let mut simulation = Simulation::even(1, 3);
    simulation.finish_clients();
    simulation.world.distance = (round_trip - JITTER_MICROSECONDS) / 2;
    simulation.run(5_000_000);
    let (leader, least) = (simulation.leader().expect("a leader"), round_trip + SYNC_MICROSECONDS);
    let session = simulation.connect_to(leader);
    let (mut sent_at, mut times) = (VecDeque::new(), Vec::new());
    let step = if is_steady { least / CALLER_COUNT } else { 50 };
    for number in 1.. {
        let mut frame = Vec::new();
        if is_steady || sent_at.len() < CALLER_COUNT as usize {
            frame = acquire(number, 0, 1, "key");
            sent_at.push_back(simulation.world.now);
        }
        let (_, replies) = simulation.turn_of(leader, session, &frame);
        let (mut rest, rules) = (&replies[..], ReplyRules::Cluster { voter_count: 3 });
        while let Ok(Step::Complete { value, size }) = decode_reply(rest, rules) {
            rest = &rest[size..];
            let sent = value.request_id().and_then(|_| sent_at.pop_front());
            times.extend(sent.map(|sent| simulation.world.now - sent));
        }
        if times.len() as u64 >= REQUEST_COUNT {
            break;
        }
        simulation.run(step);
    }
    times.sort_unstable();
    100 * times[times.len() * 9 / 10] / least
}

#[test]
fn a_request_under_load_takes_little_more_than_a_round_trip_and_a_sync() {
    let both = |round_trip| [false, true].map(|is_steady| percent_of_least(round_trip, is_steady));
    let percents = [20_000, 80_000, 200_000].map(both);
    assert!(percents.as_flattened().iter().all(|it| (90..=120).contains(it)), "{percents:?}");
}
