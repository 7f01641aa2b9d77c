//! Clients that a follower keeps redirecting while the leader serves others, and healthy ones.

use super::withdrawals::withdraw;
use crate::cluster::health::status::NodeStatus;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::{KEY, release};
use crate::requests::Outgoing;
use crate::requests::tests::{acquire, renew};
use ticketing_lock_core::SessionId;
use ticketing_wire_codec::Token;

const SECOND: u64 = 1_000_000;
/// A client tries two followers in turn.
const RETRY_PAUSE: u64 = SECOND / 5;

/// A connection to a follower.
struct Stray {
    simulation: Simulation,
    slot: u8,
    session: SessionId,
}

impl Stray {
    /// In an idle cluster, which is faster to simulate.
    fn new() -> Self {
        let mut simulation = Simulation::even(1, 3);
        simulation.finish_clients();
        (0..3).for_each(|slot| simulation.tell(slot, |it, _| it.allow_auto_step_down(false)));
        Self::within(simulation)
    }

    fn within(mut simulation: Simulation) -> Self {
        let slot = simulation.roles()[1];
        Self { session: simulation.connect_to(slot), slot, simulation }
    }

    fn repeat(&mut self, frames: &[u8], count: u64, pause: u64) {
        for _ in 0..count {
            let _ = self.simulation.turn_of(self.slot, self.session, frames);
            self.simulation.run(pause);
        }
    }

    fn retry_for(&mut self, frames: &[u8], seconds: u64) {
        self.repeat(frames, seconds * SECOND / RETRY_PAUSE, RETRY_PAUSE);
    }

    fn status(&self) -> NodeStatus {
        let process = self.simulation.running(self.slot).expect("runs");
        process.engine.status(process.local(self.simulation.world.now))
    }

    #[track_caller]
    fn expect_count(&self, count: u64) {
        assert_eq!(self.status().long_redirect_count, count, "the count of long redirects");
    }
}

fn request() -> Vec<u8> {
    acquire(1, 5, 5, KEY)
}

fn token() -> Token {
    Token::new(1).expect("not 0")
}

#[test]
fn a_client_is_counted_while_it_is_cut_off_and_named_for_a_minute_but_moves_no_leader() {
    let mut stray = Stray::within(Simulation::even(1, 3));
    let (term, leader) = (stray.simulation.term(), stray.simulation.leader());
    for (seconds, count) in [(3, 0), (2, 1), (5, 2)] {
        stray.retry_for(&request(), seconds);
        stray.expect_count(count);
    }
    assert_eq!(stray.simulation.term(), term);
    stray.simulation.is_closing = true;
    stray.simulation.run(50 * SECOND);
    assert_eq!(stray.status().cut_off.map(|it| it.leader_slot), leader);
    stray.simulation.run(15 * SECOND);
    assert_eq!(stray.status().cut_off, None);
}

#[test]
fn a_holder_that_only_renews_and_a_waiter_that_only_withdraws_are_cut_off_too() {
    for frame in [renew(1, token(), KEY), withdraw(SessionId::new(0, 7))] {
        let mut stray = Stray::new();
        stray.retry_for(&frame, 5);
        stray.expect_count(1);
    }
}

#[test]
fn second_attempts_of_releases_and_probes_raise_nothing() {
    let mut stray = Stray::new();
    stray.retry_for(&[release(2, token()), withdraw(stray.session)].concat(), 6);
    stray.expect_count(0);
}

#[test]
fn two_bursts_raise_nothing_but_calls_that_keep_failing_do() {
    let mut stray = Stray::new();
    stray.repeat(&request().repeat(100), 2, 8 * SECOND);
    stray.expect_count(0);
    stray.repeat(&request(), 1, 0);
    stray.expect_count(1);
}

#[test]
fn a_pause_a_new_connection_and_a_new_leader_begin_the_count_again() {
    let breaks: [fn(&mut Stray); 3] = [
        |stray| stray.simulation.run(11 * SECOND),
        |Stray { simulation, slot, session }| {
            let closed = *session;
            simulation.tell(*slot, |engine, now| engine.close(closed, &Outgoing::default(), now));
            *session = simulation.connect_to(*slot);
            assert_eq!(session.index(), closed.index());
        },
        |stray| while stray.simulation.ask_to_step_down() == stray.slot {},
    ];
    for interrupt in breaks {
        let mut stray = Stray::new();
        stray.retry_for(&request(), 3);
        interrupt(&mut stray);
        stray.retry_for(&request(), 3);
        stray.expect_count(0);
        stray.retry_for(&request(), 2);
        stray.expect_count(1);
    }
}

#[test]
fn a_drain_raises_nothing() {
    let mut stray = Stray::new();
    stray.simulation.tell(stray.slot, |engine, now| engine.set_draining(true, now));
    stray.retry_for(&request(), 6);
    stray.expect_count(0);
}

#[test]
fn a_wait_for_old_leases_raises_nothing() {
    let mut simulation = Simulation::without_majority(1);
    simulation.stable_since = u64::MAX;
    simulation.permit(0..3, 0);
    assert!(simulation.run_until(|it| it.leader().is_some()));
    let mut stray = Stray::within(simulation);
    stray.retry_for(&request(), 6);
    assert!(stray.status().old_leases.is_some());
    stray.expect_count(0);
}
