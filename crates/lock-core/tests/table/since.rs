//! Waiters that are sorted in: in snapshots, in the checksum, for readers, and in long queues.

use crate::events_of;
use proptest::prelude::*;
use ticketing_lock_core::{
    Command, Event, Instant, LockTable, Owner, QueuePlace, SessionId, SnapshotFault, TableLimits,
};

const LIMITS: TableLimits = TableLimits { key_count_max: 1 << 20, waiters_per_key_max: 1 << 20 };
const NOW: Instant = Instant::from_nanos(0);
const HOLDER: SessionId = SessionId::new(1, 1);
const WAITER: SessionId = SessionId::new(2, 1);

/// The request id is the since.
fn acquire(table: &mut LockTable, session: SessionId, since: u64, keys: &[&[u8]]) {
    let owner = Owner { session, request_id: since };
    let command = Command::Acquire { owner, wait_seconds: 9, lease_seconds: 9, keys, since };
    table.apply(command, NOW, &mut drop);
}

/// A table in which `k` is held, and has waiters that arrived in this order.
fn table_with(sinces: impl IntoIterator<Item = u64>) -> LockTable {
    let mut table = LockTable::new([1; 16], LIMITS);
    acquire(&mut table, HOLDER, 77, &[b"k"]);
    sinces.into_iter().for_each(|since| acquire(&mut table, WAITER, since, &[b"k"]));
    table
}

fn read_on(table: &LockTable, place: QueuePlace, count: u32) -> (Vec<u64>, Option<QueuePlace>) {
    let mut found = Vec::new();
    let visit = |waiter: ticketing_lock_core::Waiter| found.push(waiter.owner.request_id);
    let place = table.visit_waiters(b"k", place, count, NOW, visit);
    (found, place)
}

fn line(table: &LockTable) -> Vec<u64> {
    read_on(table, QueuePlace::default(), u32::MAX).0
}

fn encoded(table: &LockTable) -> Vec<u8> {
    let mut bytes = Vec::new();
    table.encode_snapshot(&mut bytes);
    bytes
}

fn decode(bytes: &[u8]) -> Result<LockTable, SnapshotFault> {
    LockTable::decode_snapshot(bytes, [2; 16], NOW)
}

#[test]
fn a_snapshot_has_format_2_exactly_while_a_waiter_has_a_since() {
    let mut table = table_with([0]);
    let first = encoded(&table);
    assert_eq!(first[..4], [0, 0, 0, 1], "the since of a grant is no state");
    acquire(&mut table, WAITER, 258, &[b"k"]);
    let mut second = encoded(&table);
    assert_eq!(second[..4], [0, 0, 0, 2]);
    // The record of the grant is as before, and that of each waiter has 8 more bytes.
    assert_eq!(second[44..first.len() + 8], [&first[44..], &[0; 8]].concat());
    assert!(second.ends_with(&[9, 9, 1, 1, b'k', 0, 0, 0, 0, 0, 0, 1, 2]));
    assert_eq!(decode(&second).expect("valid").digest(), table.digest());

    second.last_chunk_mut::<8>().expect("a since").fill(0);
    assert_eq!(decode(&second).err(), Some(SnapshotFault::OutOfRange));
    table.apply(Command::TimeOut { arrival: 2 }, NOW, &mut drop);
    assert_eq!(encoded(&table)[..4], [0, 0, 0, 1]);
}

#[test]
fn a_snapshot_in_slices_keeps_the_format_of_its_start() {
    for (at_start, later) in [(0, 5), (5, 0)] {
        let mut table = table_with([0, at_start]);
        let digest = table.digest();
        table.begin_snapshot();
        table.apply(Command::TimeOut { arrival: 2 }, NOW, &mut drop);
        acquire(&mut table, WAITER, later, &[b"k"]);
        let mut bytes = Vec::new();
        while table.continue_snapshot(1, &mut bytes) {}
        assert_eq!(decode(&bytes).expect("valid").digest(), digest);
    }
}

#[test]
fn restoring_grants_nothing_to_a_waiter_that_a_later_arrival_holds_back() {
    let mut table = table_with([]);
    acquire(&mut table, HOLDER, 1, &[b"free"]);
    acquire(&mut table, WAITER, 20, &[b"free"]);
    acquire(&mut table, WAITER, 10, &[b"free", b"k"]);
    table.apply(Command::Expire { token: 2, key: b"free" }, NOW, &mut drop);
    let (digest, restored) = (table.digest(), decode(&encoded(&table)).expect("valid"));
    table.shrink();
    for copy in [table, restored] {
        copy.check_invariants();
        assert_eq!((copy.digest(), copy.waiter_count()), (digest, 2));
    }
}

#[test]
fn the_checksum_tells_waiters_with_different_sinces_apart() {
    let history = |since| {
        let mut table = table_with([]);
        let (owner, keys): (_, &[&[u8]]) = (Owner { session: WAITER, request_id: 1 }, &[b"k"]);
        let command = Command::Acquire { owner, wait_seconds: 9, lease_seconds: 9, keys, since };
        table.apply(command, NOW, &mut drop);
        table.history()
    };
    assert_eq!(history(0), 0x4354_8787_f755_fac6, "replicas of earlier versions compute this");
    assert!(history(0) != history(1) && history(1) != history(2));
}

#[test]
fn a_reader_misses_no_waiter_that_arrived_before_those_ahead_of_it() {
    let mut table = table_with([60, 50, 40, 30, 20, 10]);
    let (found, place) = read_on(&table, QueuePlace::default(), 4);
    assert_eq!(found, [10, 20, 30]);
    // The reader has to find its place again.
    table.apply(Command::TimeOut { arrival: 4 }, NOW, &mut drop);
    [15, 45].into_iter().for_each(|since| acquire(&mut table, WAITER, since, &[b"k"]));
    assert_eq!(read_on(&table, place.expect("more"), 99).0, [40, 45, 50, 60]);
}

/// Searching the queue for each place would take 10⁹ steps.
#[test]
fn the_longest_queue_returns_in_any_order() {
    const COUNT: u64 = 65_536;
    let orders: [fn(u64) -> u64; 3] =
        [|number| number * 40_503 % COUNT, |number| number, |number| COUNT - 1 - number];
    for order in orders {
        let table = table_with((0..COUNT).map(order));
        assert!(line(&table).into_iter().eq(0..COUNT));
        assert_eq!(table.node_count() as u64, 1 + 2 * COUNT);
    }
}

/// Each set holds back the one that arrived before it. Following the whole chain for each of them
/// would take quadratic time.
#[test]
fn a_session_that_leaves_is_granted_nothing_and_takes_two_steps_for_each_waiter() {
    const COUNT: u64 = 1_000;
    let mut table = table_with([]);
    let name = |number: u64| number.to_be_bytes();
    for since in (1..=COUNT).rev() {
        // A held key keeps the set from being granted until the next one stands before it.
        acquire(&mut table, HOLDER, 0, &[&name(since)]);
        let token = table.token_last();
        acquire(&mut table, WAITER, since, &[&name(since), &name(since + 1)]);
        table.apply(Command::Expire { token: token - 1, key: &name(since + 1) }, NOW, &mut drop);
    }
    assert_eq!((table.grant_count(), table.waiter_count() as u64), (2, COUNT));
    let mut step_count = 0;
    let mut dropped = |event| assert!(matches!(event, Event::WaiterDropped { .. }), "{event:?}");
    while table.drop_newest_waiters(WAITER, 1, NOW, &mut dropped) {
        step_count += 1;
    }
    assert!(step_count < 2 * COUNT, "{step_count}");
    assert_eq!((table.grant_count(), table.waiter_count()), (2, 0));
}

proptest! {
    /// The model's queues are too short for deep trees.
    #[test]
    fn a_long_queue_stays_sorted_while_waiters_come_and_go(
        steps in prop::collection::vec((0..6_u8, 0..60_u64), 1..200),
    ) {
        let mut table = table_with([]);
        let (mut expected, mut arrival) = (Vec::new(), 0);
        for (step, (kind, number)) in (0..).zip(steps) {
            if kind < 4 {
                let since = if kind == 0 { step } else { number };
                let keys: &[&[u8]] = if number % 3 == 0 { &[b"k", b"z"] } else { &[b"k"] };
                acquire(&mut table, WAITER, since, keys);
                arrival += 1;
                expected.push((since, arrival));
                expected.sort_unstable();
            } else if !expected.is_empty() {
                let (_, arrival) = expected.remove(number as usize % expected.len());
                table.apply(Command::TimeOut { arrival }, NOW, &mut drop);
            }
            table.check_invariants();
            prop_assert!(line(&table).into_iter().eq(expected.iter().map(|(since, _)| *since)));
        }
    }

    #[test]
    fn no_waiter_of_a_session_is_granted_while_it_leaves(
        requests in prop::collection::vec((any::<bool>(), 0..9_u64, 1..32_u8), 1..30),
    ) {
        let mut table = table_with([]);
        acquire(&mut table, HOLDER, 0, &[b"a", b"b", b"c", b"d"]);
        for (is_leaving, since, bits) in requests {
            let names = (0..5).filter(|bit| bits >> bit & 1 == 1);
            let keys: Vec<&[u8]> = names.map(|at| &b"abcdk"[at..=at]).collect();
            acquire(&mut table, if is_leaving { WAITER } else { HOLDER }, since, &keys);
        }
        // Sets that wait for `k` now hold back others at free keys.
        table.apply(Command::Expire { token: 2, key: b"a" }, NOW, &mut drop);
        let mut check = |event| match event {
            Event::Granted { owner, .. } => assert_eq!(owner.session, HOLDER),
            _ => assert!(matches!(event, Event::WaiterDropped { .. })),
        };
        while table.drop_newest_waiters(WAITER, 1, NOW, &mut check) {
            table.check_invariants();
        }
        let close = Command::CloseSession { session: WAITER };
        assert_eq!(events_of(&mut table, close, NOW), []);
    }
}

#[test]
fn the_links_of_a_granted_set_move_without_the_tree_that_they_have_left() {
    let mut table = table_with([]);
    let fillers: Vec<[u8; 1]> = (0..20).map(|number| [number]).collect();
    fillers.iter().for_each(|key| acquire(&mut table, HOLDER, 1, &[key]));
    acquire(&mut table, WAITER, 20, &[b"k", b"other"]);
    acquire(&mut table, WAITER, 30, &[b"k"]);
    acquire(&mut table, WAITER, 10, &[b"k", b"other"]);
    table.apply(Command::Expire { token: 1, key: b"k" }, NOW, &mut drop);
    for (token, key) in (2..).zip(&fillers) {
        table.apply(Command::Expire { token, key }, NOW, &mut drop);
    }
    let digest = table.digest();
    table.shrink();
    table.check_invariants();
    assert_eq!((table.digest(), table.grant_count(), table.waiter_count()), (digest, 1, 2));
}
