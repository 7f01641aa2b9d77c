//! A withdrawal while leadership moves away and back, or while the power fails.

use super::stops::SERVING_MICROSECONDS_MAX;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::{Caller, KEY, release};
use crate::requests::command::nonce;
use crate::requests::{Turn, tests};
use ticketing_lock_core::SessionId;
use ticketing_test_models::network::LinkState;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{Reply, RequestId, Token, Withdrawal, encode_acquire, encode_release};

/// Time until all nodes know a leader.
const START_MICROSECONDS: u64 = 4_000_000;
/// Time limit for each step.
const STEP_MICROSECONDS_MAX: u64 = 3_000_000;

impl Simulation {
    /// Runs until the condition holds. Returns `false` if it does not in time.
    pub(crate) fn run_until(&mut self, mut holds: impl FnMut(&mut Self) -> bool) -> bool {
        let end = self.world.now + STEP_MICROSECONDS_MAX;
        while !holds(self) {
            if self.world.now > end {
                return false;
            }
            self.run(10);
        }
        true
    }

    pub(crate) fn connect_to(&mut self, slot: u8) -> SessionId {
        let random = self.world.random.number();
        let process = self.slots[usize::from(slot)].as_mut().expect("lives");
        process.engine.connect(random).expect("there is room")
    }

    /// Runs one turn of a session, which must be open. Returns its replies.
    pub(crate) fn turn_of(
        &mut self,
        slot: u8,
        session: SessionId,
        input: &[u8],
    ) -> (Turn, Vec<u8>) {
        let incarnation = self.slots[usize::from(slot)].as_ref().expect("lives").incarnation;
        let (mut turn, mut out) = (Turn::Serve, Vec::new());
        self.with(slot, incarnation, |process, now| {
            turn = process.engine.turn(session, input, now, &mut out);
        });
        (turn, out)
    }

    pub(crate) fn set_isolated(&mut self, slot: u8, is_isolated: bool) {
        for peer in (0..3).filter(|peer| *peer != slot) {
            if is_isolated {
                self.world.set_link(slot, peer, LinkState::Silent);
                self.world.set_link(peer, slot, LinkState::Silent);
            } else {
                self.heal_link(slot, peer);
                self.heal_link(peer, slot);
            }
        }
    }
}

pub(crate) fn acquire() -> Vec<u8> {
    let (mut buffer, id) = ([0; REQUEST_SIZE_BYTES_MAX], RequestId::new(1).expect("not 0"));
    encode_acquire(&mut buffer, id, 0, 60, b"key").expect("valid").to_vec()
}

pub(crate) fn withdraw(session: SessionId) -> Vec<u8> {
    let (mut buffer, id) = ([0; REQUEST_SIZE_BYTES_MAX], RequestId::new(1).expect("not 0"));
    let key = Withdrawal::key(&nonce(session, 0));
    let token = Token::new(1).expect("not 0");
    encode_release(&mut buffer, id, token, &key).expect("valid").to_vec()
}

/// The first leader has an acquire in a socket buffer. The second one confirms its withdrawal and
/// dies at once. Returns whether the first one leads again and did not know the withdrawal yet.
fn leads_again(seed: u64) -> bool {
    let mut simulation = Simulation::new(seed, 3);
    simulation.run(START_MICROSECONDS);
    let first = simulation.leader().expect("a leader");
    let unread = simulation.connect_to(first);
    simulation.set_isolated(first, true);
    // The first leader may step down before there is another one.
    let is_other = |leader| leader != first;
    if !simulation.run_until(|simulation| simulation.leader().is_some_and(is_other)) {
        return false;
    }
    let second = simulation.leader().expect("another leader");
    simulation.set_isolated(first, false);
    simulation.run(START_MICROSECONDS / 4);
    if simulation.leader() != Some(second) {
        return false;
    }
    let other = simulation.connect_to(second);
    let (_, mut replies) = simulation.turn_of(second, other, &withdraw(unread));
    let is_confirmed = simulation.run_until(|simulation| {
        replies.extend(simulation.turn_of(second, other, &[]).1);
        replies.contains(&b'R')
    });
    assert!(is_confirmed, "seed {seed}: {replies:?}");
    simulation.crash(second);
    if !simulation.run_until(|simulation| simulation.leader() == Some(first)) {
        return false;
    }
    let process = simulation.slots[usize::from(first)].as_ref().expect("leads");
    if !process.engine.sessions.is_open(unread) || process.view().is_up_to_date {
        return false;
    }
    // The records fail the test if this is granted later.
    let (turn, replies) = simulation.turn_of(first, unread, &acquire());
    assert!(turn != Turn::Serve, "seed {seed}: it is executed: {replies:?}");
    simulation.run(START_MICROSECONDS);
    let (turn, _) = simulation.turn_of(first, unread, &[]);
    assert!(matches!(turn, Turn::End(_)), "seed {seed}: it is executed after the stall");
    true
}

#[test]
fn a_leader_that_returns_does_not_grant_what_was_withdrawn_meanwhile() {
    assert!((0..40).any(leads_again), "no seed has the right timing");
}

/// Sends the withdrawal of a caller's acquire, and further frames. Cuts the power after so many
/// writes, or as soon as the withdrawal is confirmed. Returns whether it was. Otherwise it is sent
/// again afterwards, as a client does.
fn withdraw_across_a_power_cut(
    simulation: &mut Simulation,
    of: &Caller,
    further: &[u8],
    job_count: u64,
) -> bool {
    let mut other = Caller::send(simulation, &[&withdraw(of.session), further].concat());
    let confirmation = Reply::Released { request_id: tests::id(1) };
    let is_confirmed =
        simulation.ends_within_jobs(job_count, |it| other.read(it).contains(&confirmation));
    simulation.cut_power(0..3);
    simulation.serves_within(SERVING_MICROSECONDS_MAX);
    if !is_confirmed {
        simulation.confirm(&withdraw(of.session));
    }
    is_confirmed
}

/// The release behind the withdrawal would give the key to the waiter.
#[test]
fn a_withdrawn_waiter_is_not_granted_after_a_power_cut() {
    for seed in 0..3 {
        for job_count in 0.. {
            let mut simulation = Simulation::idle_with_directories(seed, 3);
            let token = simulation.try_key().expect("is free");
            let waiter = Caller::send(&mut simulation, &tests::acquire(1, 250, 250, KEY));
            assert!(simulation.run_until(|it| it.leading_table().waiter_count() == 1));
            let release = release(2, token);
            let was_confirmed =
                withdraw_across_a_power_cut(&mut simulation, &waiter, &release, job_count);
            // The first one may or may not have taken effect.
            simulation.reply_to(&release);
            assert!(simulation.try_key().is_some(), "seed {seed}, {job_count} writes: it is held");
            if was_confirmed {
                break;
            }
        }
    }
}

/// No record has the commit index of a withdrawal that was just confirmed.
#[test]
fn a_withdrawn_grant_does_not_return_after_a_power_cut() {
    for seed in 0..3 {
        for job_count in 0.. {
            let mut simulation = Simulation::idle_with_directories(seed, 3);
            let holder = Caller::send(&mut simulation, &acquire());
            assert!(simulation.run_until(|it| it.leading_table().grant_count() == 1));
            let was_confirmed =
                withdraw_across_a_power_cut(&mut simulation, &holder, &[], job_count);
            assert!(simulation.try_key().is_some(), "seed {seed}, {job_count} writes: it is held");
            // The replay of the withdrawal does not end the next grant.
            simulation.cut_power(0..3);
            simulation.serves_within(SERVING_MICROSECONDS_MAX);
            assert_eq!(simulation.try_key(), None, "seed {seed}: a second holder");
            if was_confirmed {
                break;
            }
        }
    }
}
