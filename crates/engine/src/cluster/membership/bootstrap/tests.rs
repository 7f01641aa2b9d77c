//! Which rounds a process promises, depending on the messages it has received.

use super::*;
use crate::cluster::membership::waiting::WaitReason;
use crate::peer::ids::Incarnation;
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
        incarnation: Incarnation(OWN),
        bootstrap_until: NOW.after(Duration::from_secs(900)),
        has_directory: false,
        unix_milliseconds_at_zero: 0,
    };
    let mut bootstrap = Bootstrap::new(settings, SlotHistory::default(), NOW);
    link_all(&mut bootstrap, round);
    bootstrap
}

fn link_all(bootstrap: &mut Bootstrap, round: &[u64]) {
    for (slot, incarnation) in (0..).zip(&round[..round.len() - 1]) {
        bootstrap.set_link(slot, Some(Incarnation(*incarnation)));
        let status = PeerMessage::Status(PeerStatus::Fresh(FreshStatus {
            may_bootstrap: true,
            ..FreshStatus::default()
        }));
        bootstrap.receive(
            slot,
            Incarnation(*incarnation),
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
        incarnations: incarnations.iter().copied().map(Incarnation).collect(),
        epoch_start: EpochStart::default(),
    };
    bootstrap.receive(
        COORDINATOR_SLOT,
        Incarnation(incarnations[0]),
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
    bootstrap.set_link(COORDINATOR_SLOT, Some(Incarnation(10)));
    assert!(promises_round(&mut bootstrap, 5, &round));
}

/// The last process with its directory may still be granting locks on another machine.
#[test]
fn no_further_epoch_begins_before_every_process_is_ready_for_it() {
    let round = [10, 11, OWN];
    let mut bootstrap = bootstrap(&round);
    let ready = NOW.after(Duration::from_secs(30));
    bootstrap.history.next_epoch_from = ready;
    let epoch_start = EpochStart { token_floor: 1, old_lease_seconds: 1, ..EpochStart::default() };
    let prepare =
        PeerMessage::Prepare { round: 1, incarnations: round.map(Incarnation).into(), epoch_start };
    for (now, is_promised) in [(NOW, false), (ready, true)] {
        let (mut actions, own) = (Vec::new(), MemberState::default());
        bootstrap.receive(
            COORDINATOR_SLOT,
            Incarnation(round[0]),
            &prepare,
            own,
            now,
            &mut actions,
        );
        assert_eq!(!actions.is_empty(), is_promised);
        assert_eq!(bootstrap.own_status(now).may_begin_again, is_promised);
    }
}

#[test]
fn a_round_that_would_not_outlast_the_foreign_leases_is_not_promised() {
    let round = [10, 11, OWN];
    let mut bootstrap = bootstrap(&round);
    let end = NOW.after(ticketing_lock_core::lease_time(30));
    bootstrap.history.foreign_leases_until = end;
    for (now, seconds, is_promised) in
        [(NOW, 0, false), (NOW, 29, false), (NOW, 30, true), (end, 0, true)]
    {
        let epoch_start = EpochStart { foreign_lease_seconds: seconds, ..EpochStart::default() };
        let prepare = PeerMessage::Prepare {
            round: 1,
            incarnations: round.map(Incarnation).into(),
            epoch_start,
        };
        let (mut actions, own) = (Vec::new(), MemberState::default());
        bootstrap.receive(
            COORDINATOR_SLOT,
            Incarnation(round[0]),
            &prepare,
            own,
            now,
            &mut actions,
        );
        assert_eq!(!actions.is_empty(), is_promised, "{seconds} s");
    }
}

#[test]
fn assumed_old_leases_are_the_longest_however_late_the_bootstrap_is() {
    let mut bootstrap = bootstrap(&[10, 11, OWN]);
    bootstrap.assume_old_leases();
    for now in [NOW, NOW.after(Duration::from_secs(3_600))] {
        assert_eq!(bootstrap.own_status(now).foreign_lease_seconds, LEASE_SECONDS_MAX);
    }
}

#[test]
fn the_first_epoch_waits_for_the_longest_foreign_lease() {
    let round = [10, 11, OWN];
    for (needs, wait) in [([0, 0], 0), ([30, 7], 30), ([0, 7], 7)] {
        let mut bootstrap = bootstrap(&round);
        for ((slot, incarnation), foreign_lease_seconds) in (0..).zip(round).zip(needs) {
            let fresh = FreshStatus {
                may_bootstrap: true,
                foreign_lease_seconds,
                ..FreshStatus::default()
            };
            let (status, own) =
                (PeerMessage::Status(PeerStatus::Fresh(fresh)), MemberState::default());
            bootstrap.receive(slot, Incarnation(incarnation), &status, own, NOW, &mut Vec::new());
        }
        let epoch_start = bootstrap.epoch_start(NOW);
        assert_eq!(epoch_start.map(|first| first.foreign_lease_seconds), Some(wait), "{needs:?}");
    }
}
