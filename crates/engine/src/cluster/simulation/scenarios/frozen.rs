//! A leader that stands still while another one takes over, and then goes on.

use super::orphans::started;
use crate::cluster::simulation::world::PROPOSE_MICROSECONDS_MAX;
use crate::cluster::simulation::world::probes::Probes;
use crate::requests::Turn;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{ErrorCode, Reply, ReplyRules, RequestId, Step, decode_reply};
use ticketing_wire_codec::{Token, encode_acquire};

const LEASE_SECONDS: u8 = 1;
/// Longer than an election and the lease on any clock.
const LEASE_MICROSECONDS_MAX: u64 = 2_500_000;
const FROZEN_MICROSECONDS: u64 = 8_000_000;

fn acquire(number: u64, lease_seconds: u8) -> Vec<u8> {
    let (mut buffer, id) = ([0; REQUEST_SIZE_BYTES_MAX], RequestId::new(number).expect("not 0"));
    let mut frame = encode_acquire(&mut buffer, id, 0, 1, b"key").expect("valid").to_vec();
    frame[12] = lease_seconds;
    frame
}

fn decode(mut bytes: &[u8]) -> Vec<Reply> {
    let mut replies = Vec::new();
    let rules = ReplyRules::Cluster { voter_count: 3 };
    while let Step::Complete { value, size } = decode_reply(bytes, rules).expect("frames") {
        replies.push(value);
        bytes = &bytes[size..];
    }
    replies
}

fn token(replies: &[Reply]) -> Option<Token> {
    replies.iter().find_map(|reply| match reply {
        Reply::Granted { token, .. } => Some(*token),
        _ => None,
    })
}

/// The old leader answers a request of the client that is refused for its values, and only then
/// learns that an earlier one was granted, long ago. The client must not take the answer as proof
/// that the lock was granted after it.
#[test]
fn an_error_of_a_frozen_leader_proves_nothing_about_its_next_grant() {
    for seed in 0..3 {
        let (mut simulation, first, session) = started(seed);
        let mut probes = Probes::default();
        let sent = simulation.world.now;
        let _ = simulation.turn_of(first, session, &acquire(1, LEASE_SECONDS));
        simulation.run(PROPOSE_MICROSECONDS_MAX);
        // The others record the request, but their answers are not read.
        simulation.pause_for(first, FROZEN_MICROSECONDS);
        assert!(simulation.run_until(|simulation| simulation.leader() != Some(first)));
        simulation.run(LEASE_MICROSECONDS_MAX);
        let second = simulation.leader().expect("another leader");
        let other = simulation.connect_to(second);
        let (_, mut replies) = simulation.turn_of(second, other, &acquire(1, 250));
        let is_granted = simulation.run_until(|simulation| {
            replies.extend(simulation.turn_of(second, other, &[]).1);
            token(&decode(&replies)).is_some()
        });
        assert!(is_granted, "seed {seed}: the lease has not ended: {:?}", decode(&replies));
        // The old leader goes on, and reads from its client before it reads from its peers.
        let asked = simulation.world.now;
        probes.sent(2, asked);
        let (turn, replies) = simulation.turn_of(first, session, &acquire(2, 0));
        let request_id = RequestId::new(2).expect("not 0");
        let refused = Reply::Refused { request_id, code: ErrorCode::BadLease };
        assert_eq!((turn, decode(&replies)), (Turn::Serve, vec![refused]), "seed {seed}");
        assert!(probes.answered(2, refused));
        simulation.run(sent + FROZEN_MICROSECONDS + 2_000 - simulation.world.now);
        let late = decode(&simulation.turn_of(first, session, &[]).1);
        assert!(token(&late).is_some(), "seed {seed}: not granted: {late:?}");
        let lease = u64::from(LEASE_SECONDS) * 1_000_000;
        let until = probes.granted_after(sent) + lease;
        assert!(until <= asked, "seed {seed}: two clients rely on the lock");
    }
}
