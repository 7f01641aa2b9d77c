//! The records for the log of grants.

use super::withdrawals::withdraw;
use super::*;
use crate::limits::GRANT_LOG_RECORD_COUNT_MAX;
use crate::requests::statistics::grants::GrantRecord;
use ticketing_lock_core::GrantChange;

impl Rig {
    fn logging(prefixes: &[&str]) -> Self {
        let mut rig = Self::new();
        rig.engine.log_grants(prefixes.iter().copied());
        rig
    }

    fn grant_lines(&mut self) -> Vec<String> {
        let mut records = Vec::new();
        assert_eq!(self.engine.take_grants(usize::MAX, &mut records), 0);
        records.iter().map(text).collect()
    }
}

/// The number, the key, the count of the grant, and its client or its end.
fn text(record @ GrantRecord { number, token, change, client, .. }: &GrantRecord) -> String {
    let what = match (change, client.name.as_deref().zip(client.application())) {
        (GrantChange::Granted(_), Some((name, application))) => format!("{name} of {application}"),
        (end, _) => format!("{end:?}"),
    };
    format!("{number}: {} #{} {what}", record.key().escape_ascii(), token - TOKEN_FLOOR)
}

#[test]
fn a_grant_is_recorded_with_its_client_and_with_each_kind_of_end() {
    let mut rig = Rig::logging(&[""]);
    let session = rig.open_named(1, "web");

    let held = granted(&rig.send(session, &acquire(2, 0, 9, "k")), 2);
    rig.send(session, &release(3, held, "k"));
    rig.send(session, &acquire(4, 0, 1, "k"));
    rig.pass(2 * SECOND);
    rig.send(session, &[acquire(5, 0, 9, "k"), withdraw(6, session, 5)].concat());
    let held = granted(&rig.send(session, &acquire(7, 0, 9, "k")), 7);
    rig.engine.free(b"k", held, rig.now).expect("it is held");
    rig.close(session);
    rig.churn();

    let expected = [
        "1: k #1 web of shop",
        "2: k #1 Released",
        "3: k #2 web of shop",
        "4: k #2 Expired",
        "5: k #3 web of shop",
        "6: k #3 Withdrawn",
        "7: k #4 web of shop",
        "8: k #4 Revoked",
    ];
    assert_eq!(rig.grant_lines(), expected);
}

#[test]
fn a_set_has_a_record_for_each_chosen_key_and_ends_before_its_waiter_is_granted() {
    let mut rig = Rig::logging(&["a", "c"]);
    let (first, second) = (rig.open_named(1, "first"), rig.open_named(2, "second"));
    let keys = ["a1", "b1", "c1"];

    let held = granted(&rig.send(first, &acquire_set(2, 0, 9, &keys)), 2);
    rig.send(second, &[acquire(2, 9, 9, "c1"), acquire(3, 0, 9, "b2")].concat());
    rig.send(first, &release_set(3, held, &keys));

    let expected = [
        "1: a1 #1 first of shop",
        "2: c1 #1 first of shop",
        "3: a1 #1 Released",
        "4: c1 #1 Released",
        "5: c1 #3 second of shop",
    ];
    assert_eq!(rig.grant_lines(), expected);
}

#[test]
fn a_grant_that_a_leaving_waiter_causes_is_recorded() {
    let mut rig = Rig::logging(&["b"]);
    let (leaving, next) = (rig.open_named(1, "leaving"), rig.open_named(2, "next"));
    rig.send(next, &acquire(2, 0, 9, "a"));
    rig.send(leaving, &acquire_set(2, 9, 9, &["a", "b"]));
    assert_eq!(rig.send(next, &acquire(3, 9, 9, "b")), []);

    rig.close(leaving);
    assert_eq!(rig.grant_lines(), ["1: b #2 next of shop"]);
}

#[test]
fn records_that_do_not_fit_are_counted_and_leave_a_gap_in_the_numbers() {
    let mut rig = Rig::logging(&[""]);
    let session = rig.open();
    let lock_and_unlock = |rig: &mut Rig| {
        let held = granted(&rig.send(session, &acquire(1, 0, 9, "k")), 1);
        assert_eq!(rig.send(session, &release(2, held, "k")), [released(2)]);
    };
    (0..GRANT_LOG_RECORD_COUNT_MAX / 2 + 3).for_each(|_| lock_and_unlock(&mut rig));

    let mut records = Vec::new();
    assert_eq!(rig.engine.take_grants(2, &mut records), 6);
    lock_and_unlock(&mut rig);
    assert_eq!(rig.engine.take_grants(usize::MAX, &mut records), 0);

    let kept = GRANT_LOG_RECORD_COUNT_MAX as u64;
    assert!(records.iter().map(|record| record.number).eq((1..=kept).chain([kept + 7, kept + 8])));
}
