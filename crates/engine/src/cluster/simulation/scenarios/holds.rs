//! Long holds: renewals beside expiries, on deposed leaders, and over faults.

use super::withdrawals::withdraw;
use crate::cluster::disk::simulated::Directory;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::client::Client;
use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use crate::limits::ENTRIES_IN_FLIGHT_MAX;
use crate::peer::version::Version;
use crate::requests::tests::{acquire, acquire_set, id, renew, renewed};
use crate::requests::{Outgoing, Turn};
use ticketing_lock_core::{Holder, SessionId};
use ticketing_wire_codec::{ErrorCode, Reply, ReplyRules, Step, Token, decode_reply};

/// Longer than any entry takes to reach all nodes.
const SETTLE_MICROSECONDS: u64 = 200_000;
const SECOND_MICROSECONDS: u64 = 1_000_000;

fn not_allowed(request: u64) -> Reply {
    Reply::Refused { request_id: id(request), code: ErrorCode::BadKey }
}

/// A cluster without other clients, and a grant of the key `k`.
struct Fixture {
    simulation: Simulation,
    token: Token,
}

impl Fixture {
    fn new(mut simulation: Simulation, lease_seconds: u8) -> Self {
        simulation.finish_clients();
        let mut fixture = Self { simulation, token: Token::new(1).expect("not 0") };
        let replies = fixture.ask(&acquire(1, 0, lease_seconds, "k"));
        let [Reply::Granted { token, .. }] = replies[..] else { panic!("{replies:?}") };
        Self { token, ..fixture }
    }

    fn leader(&self) -> u8 {
        self.simulation.leader().expect("a leader")
    }

    /// Runs one turn, and returns the replies other than `L`.
    fn turn(&mut self, slot: u8, session: SessionId, input: &[u8]) -> Vec<Reply> {
        let (turn, bytes) = self.simulation.turn_of(slot, session, input);
        assert_eq!(turn, Turn::Serve);
        let (mut rest, mut replies) = (&bytes[..], Vec::new());
        let rules = ReplyRules::Cluster { voter_count: 3 };
        while let Ok(Step::Complete { value, size }) = decode_reply(rest, rules) {
            replies.extend(value.request_id().and(Some(value)));
            rest = &rest[size..];
        }
        replies
    }

    /// Sends frames to the leader over a new connection, and returns all replies.
    fn ask(&mut self, frames: &[u8]) -> Vec<Reply> {
        let leader = self.leader();
        let session = self.simulation.connect_to(leader);
        let at_once = self.turn(leader, session, frames);
        self.simulation.run(SETTLE_MICROSECONDS);
        let replies = [at_once, self.turn(leader, session, &[])].concat();
        let incarnation = self.simulation.running(leader).expect("runs").incarnation;
        self.simulation.with(leader, incarnation, |process, now| {
            process.engine.close(session, &Outgoing::default(), now);
        });
        replies
    }

    fn renew(&mut self) {
        assert_eq!(self.ask(&renew(2, self.token, "k")), [renewed(2)], "a hold is lost");
    }

    fn holder(&self, slot: u8) -> Option<Holder> {
        let process = self.simulation.running(slot).expect("runs");
        process.engine.table().key_state(b"k", process.local(self.simulation.world.now))?.holder
    }

    fn allow(&mut self, is_allowed: bool) {
        let processes = self.simulation.slots.iter_mut().flatten();
        processes.for_each(|process| process.engine.allow_long_holds(is_allowed));
    }

    fn expect_equal_replicas(&self) {
        let processes = self.simulation.all_slots().filter_map(|it| self.simulation.running(it));
        let digests: Vec<_> = processes.map(|process| process.engine.table().digest()).collect();
        assert!(digests.iter().all(|digest| *digest == digests[0]), "replicas differ");
    }

    /// Checks that the key is held for so long from now on, and free after the margin.
    fn expect_end_after(&mut self, seconds: u64) {
        self.simulation.run(seconds * SECOND_MICROSECONDS - 2 * SETTLE_MICROSECONDS);
        assert!(self.holder(self.leader()).is_some(), "a confirmed lease has ended early");
        self.simulation.run(seconds * SECOND_MICROSECONDS / 4 + 3 * SETTLE_MICROSECONDS);
        assert_eq!(self.holder(self.leader()), None, "a hold does not end");
    }
}

#[test]
fn an_expiry_behind_a_renewal_in_the_log_has_no_effect() {
    let mut fixture = Fixture::new(Simulation::with_directories(1, 3), 2);
    let (leader, token) = (fixture.leader(), fixture.token);
    let session = fixture.simulation.connect_to(leader);
    // The first renewal meets operation 6, and the second one operation 17.
    for request in [2, 3] {
        while fixture.holder(leader).expect("held").lease_left.as_micros() > 30 {
            fixture.simulation.run(20);
        }
        assert_eq!(fixture.turn(leader, session, &renew(request, token, "k")), []);
        fixture.simulation.run(SETTLE_MICROSECONDS);
        assert_eq!(fixture.turn(leader, session, &[]), [renewed(request)]);
        assert!(fixture.holder(leader).is_some(), "a confirmed lease has ended early");
    }
    fixture.expect_end_after(2);
    assert_eq!(fixture.ask(&renew(4, token, "k")), [Reply::NotHeld { request_id: id(4) }]);
}

#[test]
fn a_deposed_leader_confirms_no_renewal_and_redirects_those_that_it_has_not_proposed() {
    let mut fixture = Fixture::new(Simulation::with_directories(2, 3), 60);
    let (leader, token) = (fixture.leader(), fixture.token);
    let session = fixture.simulation.connect_to(leader);
    fixture.simulation.set_isolated(leader, true);
    let unproposed = 2 + ENTRIES_IN_FLIGHT_MAX as u64;
    for request in 2..unproposed + 2 {
        let replies = fixture.turn(leader, session, &renew(request, token, "k"));
        assert_eq!(replies, [], "a renewal is answered before a majority has it");
        fixture.simulation.run(20_000);
    }
    fixture.simulation.run(START_MICROSECONDS / 2);
    let replies = fixture.turn(leader, session, &[]);
    let moved = |request| Reply::Moved { request_id: id(request), leader: None };
    let unknown = |request| Reply::Indeterminate { request_id: id(request) };
    assert_eq!(replies[..2], [moved(unproposed), moved(unproposed + 1)]);
    assert_eq!(replies[2..], (2..unproposed).map(unknown).collect::<Vec<_>>());
}

#[test]
fn the_answer_to_a_renewal_overtakes_no_grant() {
    let mut fixture = Fixture::new(Simulation::with_directories(3, 3), 60);
    let token = fixture.token;
    let frames = [acquire(2, 0, 9, "l"), renew(3, token, "k"), renew(4, token, "l")];
    let replies = fixture.ask(&frames.concat());
    assert!(matches!(replies[0], Reply::Granted { .. }), "{replies:?}");
    assert_eq!(replies[1..], [renewed(3), Reply::NotHeld { request_id: id(4) }]);
}

#[test]
fn a_hold_survives_every_change_of_the_leader_with_the_setting_turned_off() {
    let faults: [fn(&mut Simulation, u8); 4] = [
        |simulation, leader| _ = simulation.begin_hand_over(leader),
        Simulation::crash,
        |simulation, leader| simulation.pause_for(leader, 60_000_000),
        |simulation, _| simulation.cut_power(0..3),
    ];
    for (seed, fault) in (4..).zip(faults) {
        let mut fixture = Fixture::new(Simulation::with_directories(seed, 3), 10);
        fixture.simulation.run(8 * SECOND_MICROSECONDS);
        fixture.renew();
        let leader = fixture.leader();
        fault(&mut fixture.simulation, leader);
        // The first lease is over by then.
        fixture.simulation.run(8 * SECOND_MICROSECONDS);
        fixture.allow(false);
        fixture.renew();
        fixture.expect_equal_replicas();
        fixture.expect_end_after(10);
    }
}

#[test]
fn a_follower_has_the_count_of_a_hold_from_its_log_its_snapshot_and_that_of_the_leader() {
    let mut fixture = Fixture::new(Simulation::with_log_size(8, 1 << 16), 20);
    let slot = fixture.simulation.a_follower();
    let set = acquire_set(1, 0, 1, &["k", &"x".repeat(128)]);
    for round in 0..3 {
        // Together these take more than the log file has.
        for _ in 0..25 {
            fixture.ask(&set.repeat(40));
            fixture.renew();
        }
        match round {
            0 => fixture.simulation.crash(slot),
            1 => fixture.simulation.cut_power([slot]),
            _ => _ = fixture.simulation.restart_with(slot, Directory::default()),
        }
        fixture.simulation.run(START_MICROSECONDS / 2);
        fixture.renew();
        fixture.expect_equal_replicas();
    }
    fixture.expect_end_after(20);
    fixture.expect_equal_replicas();
}

#[test]
fn with_the_setting_off_the_leader_refuses_a_new_hold_at_once_and_followers_redirect() {
    let mut fixture = Fixture::new(Simulation::with_directories(9, 3), 60);
    fixture.allow(false);
    let (frame, last) = (renew(2, fixture.token, "k"), fixture.simulation.log_of(0).status().last);
    for slot in 0..3 {
        let session = fixture.simulation.connect_to(slot);
        let replies = fixture.turn(slot, session, &frame);
        match slot {
            0 => assert_eq!(replies, [not_allowed(2)], "the setting is ignored"),
            _ => assert!(matches!(replies[..], [Reply::Moved { .. }]), "{replies:?}"),
        }
    }
    fixture.simulation.run(SETTLE_MICROSECONDS);
    assert_eq!(fixture.simulation.log_of(0).status().last, last);
}

#[test]
fn a_new_cluster_that_loses_a_founder_confirms_withdrawals_and_grants_a_long_hold() {
    let mut simulation = Simulation::new(1, 3);
    simulation.is_closing = true;
    let is_bootstrapped = |it: &mut Simulation| {
        (0..2).all(|slot| it.running(slot).is_some_and(|own| own.engine.member().is_some()))
    };
    assert!(simulation.run_until(is_bootstrapped));
    simulation.set_isolated(2, true);
    assert!(simulation.run_until(|it| it.leader().is_some()));

    // These arrive before the leader has applied its first entry.
    let mut fixture = Fixture { simulation, token: Token::new(1).expect("not 0") };
    let leader = fixture.leader();
    let session = fixture.simulation.connect_to(leader);
    let frames = [withdraw(SessionId::new(9, 9)), acquire(3, 0, 60, "k")].concat();
    assert_eq!(fixture.simulation.turn_of(leader, session, &frames).0, Turn::Stall);
    let mut replies = Vec::new();
    for _ in 0..2 {
        fixture.simulation.run(SETTLE_MICROSECONDS);
        replies.extend(fixture.turn(leader, session, &[]));
    }

    let [Reply::Released { .. }, Reply::Granted { token, .. }] = replies[..] else {
        panic!("{replies:?}")
    };
    fixture.token = token;
    fixture.allow(true);
    fixture.renew();

    // Snapshots only contain the clients once the log has the version.
    let version = fixture.simulation.running(leader).expect("runs").view().replica.version();
    assert_eq!(version, Version::OLDEST);
}

/// Otherwise the invariants of the seeds would have nothing to check.
#[test]
fn the_clients_of_the_seeds_renew_leases_during_faults() {
    let mut count = 0;
    for seed in 10..12 {
        let mut simulation = Simulation::with_directories(seed, 3);
        simulation.clients.iter_mut().for_each(Client::make_long_holds);
        simulation.run_with_faults(100_000, 10_000_000);
        count += simulation.clients.iter().map(|client| client.renewed_count).sum::<u64>();
        simulation.heal_and_check();
    }
    assert!(count > 5, "{count}");
}
