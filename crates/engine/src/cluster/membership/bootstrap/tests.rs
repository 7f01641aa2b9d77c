//! Which rounds a process promises, depending on the messages it has received.

use super::*;
use crate::cluster::membership::waiting::WaitReason;
use std::time::Duration;

mod model;

const NOW: Instant = Instant::from_nanos(1);
/// The process under test, in the last slot.
const OWN: u64 = 7;

/// A process that is linked to the others of a round.
fn bootstrap(round: &[u64]) -> Bootstrap {
    let slot_count = round.len() as u8;
    let settings = BootstrapSettings {
        slot: slot_count - 1,
        slot_count,
        incarnation: OWN,
        bootstrap_until: NOW.after(Duration::from_secs(900)),
        has_directory: false,
        unix_milliseconds_at_zero: 0,
    };
    let mut bootstrap = Bootstrap::new(settings, Past::default(), NOW);
    link_all(&mut bootstrap, round);
    bootstrap
}

fn link_all(bootstrap: &mut Bootstrap, round: &[u64]) {
    for (slot, incarnation) in (0..).zip(&round[..round.len() - 1]) {
        bootstrap.set_link(slot, Some(*incarnation));
        let status = PeerMessage::Status(PeerStatus::Fresh(FreshStatus {
            may_bootstrap: true,
            ..FreshStatus::default()
        }));
        bootstrap.receive(
            slot,
            *incarnation,
            &status,
            MemberState::default(),
            NOW,
            &mut Vec::new(),
        );
    }
}

/// Whether the process promises a round that the first of `incarnations` coordinates.
fn promises_round(bootstrap: &mut Bootstrap, count: u64, incarnations: &[u64]) -> bool {
    let round = incarnations[0] + count * ROUND_STEP;
    let mut actions = Vec::new();
    let prepare = PeerMessage::Prepare {
        round,
        incarnations: incarnations.to_vec(),
        beginning: Beginning::default(),
    };
    bootstrap.receive(
        COORDINATOR_SLOT,
        incarnations[0],
        &prepare,
        MemberState::default(),
        NOW,
        &mut actions,
    );
    actions == [Action::Send(COORDINATOR_SLOT, PeerMessage::Promise { round })]
}

#[test]
fn a_new_round_is_promised_while_only_a_minority_was_replaced() {
    for rounds in [
        &[&[10, 11, OWN][..], &[20, 11, OWN], &[30, 11, OWN]][..],
        &[&[10, 11, 12, 13, OWN], &[20, 21, 12, 13, OWN], &[20, 31, 12, 13, OWN]],
    ] {
        let mut bootstrap = bootstrap(rounds[0]);
        for (number, round) in (1..).zip(rounds) {
            link_all(&mut bootstrap, round);
            assert!(promises_round(&mut bootstrap, number, round), "{round:?}");
            assert_eq!(bootstrap.waiting(NOW), WaitReason::Bootstrapping);
        }
    }
}

#[test]
fn no_round_is_promised_after_a_majority_of_the_first_round_was_replaced() {
    for rounds in [
        &[&[10, 11, OWN][..], &[20, 11, OWN], &[20, 21, OWN]][..],
        &[&[10, 11, 12, 13, OWN], &[20, 21, 12, 13, OWN], &[20, 21, 22, 13, OWN]],
    ] {
        let mut bootstrap = bootstrap(rounds[0]);
        assert!(promises_round(&mut bootstrap, 1, rounds[0]));
        link_all(&mut bootstrap, rounds[1]);
        assert!(promises_round(&mut bootstrap, 2, rounds[1]));
        link_all(&mut bootstrap, rounds[2]);
        assert!(!promises_round(&mut bootstrap, 3, rounds[2]));
        assert_eq!(bootstrap.waiting(NOW), WaitReason::MaybeBootstrapped);
        let mut actions = Vec::new();
        bootstrap.tick(NOW, &mut actions);
        let status =
            PeerStatus::Fresh(FreshStatus { may_begin_again: true, ..FreshStatus::default() });
        assert!(actions.contains(&Action::Send(0, PeerMessage::Status(status))));
    }
}

#[test]
fn a_new_round_of_the_same_coordinator_replaces_the_first() {
    let rounds = [[10, 11, 12, 13, OWN], [10, 21, 22, 23, OWN], [20, 31, 22, 23, OWN]];
    let mut bootstrap = bootstrap(&rounds[0]);
    for (number, round) in (1..).zip(&rounds) {
        link_all(&mut bootstrap, round);
        assert!(promises_round(&mut bootstrap, number, round), "{round:?}");
    }
    let last = [30, 41, 42, 23, OWN];
    link_all(&mut bootstrap, &last);
    assert!(!promises_round(&mut bootstrap, 4, &last));
}

#[test]
fn only_rounds_of_the_linked_coordinator_that_name_this_process_are_promised() {
    let round = [10, 11, OWN];
    let mut bootstrap = bootstrap(&round);
    assert!(!promises_round(&mut bootstrap, 1, &[30, 11, OWN]), "another coordinator");
    assert!(!promises_round(&mut bootstrap, 2, &[10, 11, OWN + 1]), "another process of the slot");
    assert!(!promises_round(&mut bootstrap, 3, &[10, 11, OWN, 12, 13]), "another slot count");
    bootstrap.set_link(COORDINATOR_SLOT, None);
    assert!(!promises_round(&mut bootstrap, 4, &round), "no link to the coordinator");
    bootstrap.set_link(COORDINATOR_SLOT, Some(10));
    assert!(promises_round(&mut bootstrap, 5, &round));
}

/// The last process with its directory may still be granting locks on another machine.
#[test]
fn no_further_life_begins_before_every_process_is_ready_for_it() {
    let round = [10, 11, OWN];
    let mut bootstrap = bootstrap(&round);
    let ready = NOW.after(Duration::from_secs(30));
    bootstrap.past.again_from = ready;
    let beginning = Beginning { token_floor: 1, old_lease_seconds: 1 };
    let prepare = PeerMessage::Prepare { round: 1, incarnations: round.to_vec(), beginning };
    for (now, is_promised) in [(NOW, false), (ready, true)] {
        let (mut actions, own) = (Vec::new(), MemberState::default());
        bootstrap.receive(COORDINATOR_SLOT, round[0], &prepare, own, now, &mut actions);
        assert_eq!(!actions.is_empty(), is_promised);
        assert_eq!(bootstrap.own_status(now).may_begin_again, is_promised);
    }
}
