//! Saving a table and loading it in a later process.

use crate::{collect, events_of};
use proptest::prelude::*;
use ticketing_lock_core::{
    Command, Event, Instant, Loader, LockTable, Owner, SessionId, SnapshotFault, TableLimits,
    lease_time,
};

const LIMITS: TableLimits = TableLimits { key_count_max: 1_000, waiters_per_key_max: 100 };
const SECOND: u64 = 1_000_000_000;

fn at(seconds: u64) -> Instant {
    Instant::from_nanos(seconds * SECOND)
}

fn acquire(table: &mut LockTable, times: (u64, u8, u8), keys: &[&[u8]]) {
    let (now, wait_seconds, lease_seconds) = times;
    let owner = Owner { session: SessionId::new(2, 1), request_id: now + 1 };
    let command = Command::Acquire { owner, wait_seconds, lease_seconds, keys, since: 0 };
    table.apply(command, at(now), &mut drop);
}

/// Three grants, of which two have the same lease, and two waiters.
fn table() -> LockTable {
    let mut table = LockTable::new([1; 16], LIMITS);
    acquire(&mut table, (100, 0, 40), &[b"a"]);
    acquire(&mut table, (110, 0, 40), &[b"b", b"c"]);
    acquire(&mut table, (111, 0, 8), &[b"d"]);
    acquire(&mut table, (112, 60, 40), &[b"a"]);
    acquire(&mut table, (113, 60, 40), &[b"a", b"b"]);
    table
}

fn saved(table: &LockTable, now: Instant) -> Vec<u8> {
    let mut bytes = Vec::new();
    let keep = |piece: &[u8]| {
        bytes.extend_from_slice(piece);
        Ok::<_, ()>(())
    };
    table.save(now, keep).expect("never fails");
    bytes
}

fn load(bytes: &[u8], now: Instant) -> Result<LockTable, SnapshotFault> {
    let mut loader = Loader::new([2; 16], now);
    loader.push(bytes)?;
    loader.finish()
}

/// When each lease and wait ends, on a clock that starts at `now`.
fn ends(mut table: LockTable, now: Instant) -> Vec<(u64, Event)> {
    let mut ends = Vec::new();
    while let Some(next) = table.next_deadline() {
        let mut events = Vec::new();
        table.apply_due(next, 1, &mut collect(&mut events));
        ends.extend(events.into_iter().map(|event| (now.until(next).as_secs(), event)));
    }
    ends
}

#[test]
fn leases_and_waits_go_on_with_the_time_that_they_had_left() {
    let (stop, start) = (at(114), at(7));
    let bytes = saved(&table(), stop);
    let loaded = load(&bytes, start).expect("valid");
    loaded.check_invariants();
    assert_eq!(loaded.digest(), table().digest());
    // It began 3 s before the stop.
    assert_eq!(loaded.next_deadline(), Some(at(4).after(lease_time(8))));
    let after = ends(loaded, start);
    assert!(after.len() > 5, "{after:?}");
    assert_eq!(after, ends(table(), stop));
}

#[test]
fn a_lease_that_is_over_ends_at_once() {
    let loaded = load(&saved(&table(), at(121)), at(7)).expect("valid");
    assert_eq!(loaded.next_deadline(), Some(at(7)));
}

#[test]
fn a_failed_write_ends_the_encoding() {
    let mut large = LockTable::new([1; 16], TableLimits { key_count_max: 9_000, ..LIMITS });
    for number in 0..9_000_u64 {
        acquire(&mut large, (number, 0, 250), &[&number.to_be_bytes()]);
    }
    let mut count = 0;
    let fail = |_: &[u8]| {
        count += 1;
        Err("full")
    };
    assert_eq!(large.save(at(9_000), fail), Err("full"));
    assert_eq!(count, 1);
}

#[test]
fn impossible_times_are_rejected() {
    let mut table = LockTable::new([1; 16], LIMITS);
    acquire(&mut table, (1, 0, 8), &[b"a"]);
    acquire(&mut table, (2, 0, 8), &[b"b"]);
    let bytes = saved(&table, at(2));
    let size = bytes.len();
    let with_last = |nanoseconds: u64| {
        let mut bytes = bytes.clone();
        bytes[size - 8..].copy_from_slice(&nanoseconds.to_be_bytes());
        load(&bytes, at(0)).map(|table| table.grant_count())
    };
    assert_eq!(with_last(9 * SECOND), Ok(2));
    assert_eq!(with_last(9 * SECOND + 1), Err(SnapshotFault::OutOfRange), "above the lease");
    assert_eq!(with_last(7 * SECOND), Err(SnapshotFault::OutOfRange), "before an older lease");
}

#[test]
fn the_size_of_a_saved_table_is_known_before() {
    let mut table = LockTable::new([1; 16], LIMITS);
    let key = [b'k'; 128];
    for size in 1..=key.len() {
        acquire(&mut table, (size as u64, 0, 250), &[&key[..size]]);
        acquire(&mut table, (size as u64, 0, 250), &[&[b'a'; 128][..size], &[b'b'; 9]]);
        let (size, size_max) = (saved(&table, at(240)).len(), table.saved_size_max());
        assert!(size <= size_max && size_max < size * 3 / 2, "{size} {size_max}");
    }
    // Expired grants need no space.
    table.apply_due(at(1_000), usize::MAX, &mut drop);
    assert_eq!(table.saved_size_max(), saved(&table, at(1_000)).len());
}

#[test]
fn the_table_tells_which_acquires_it_refuses() {
    let limits = TableLimits { key_count_max: 3, waiters_per_key_max: 1 };
    let requests: &[(u8, &[&[u8]])] = &[
        (0, &[b"a"]),
        (0, &[b"new"]),
        (9, &[b"a"]),
        (9, &[b"b"]),
        (0, &[b"a", b"new"]),
        (9, &[b"b", b"new"]),
        (9, &[b"new", b"newer"]),
    ];
    let mut seen = [0, 0];
    for held in 0..=3 {
        for (wait, keys) in requests {
            let mut table = LockTable::new([1; 16], limits);
            for key in [b"a", b"b", b"c"].iter().take(held) {
                acquire(&mut table, (1, 0, 9), &[*key]);
            }
            acquire(&mut table, (1, 9, 9), &[b"a"]);
            let is_refused = table.refuses(*wait, keys);
            let owner = Owner { session: SessionId::new(2, 1), request_id: 9 };
            let command =
                Command::Acquire { owner, wait_seconds: *wait, lease_seconds: 9, keys, since: 0 };
            let events = events_of(&mut table, command, at(1));
            let refused = matches!(events[0], Event::Refused { .. } | Event::TimedOut { .. });
            assert_eq!(is_refused, refused, "{held} held, {wait} s, {keys:?}: {events:?}");
            seen[usize::from(refused)] += 1;
        }
    }
    assert!(seen.iter().all(|count| *count > 5), "{seen:?}");
}

proptest! {
    #[test]
    fn corrupted_tables_give_a_fault_or_a_consistent_table(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..4),
        cut in prop::option::weighted(0.3, any::<prop::sample::Index>()),
        extra in prop::collection::vec(any::<u8>(), 0..3),
    ) {
        let mut bytes = saved(&table(), at(114));
        for (at, value) in changes {
            let at = at.index(bytes.len());
            bytes[at] = value;
        }
        if let Some(cut) = cut {
            bytes.truncate(cut.index(bytes.len()));
        }
        bytes.extend(extra);
        if let Ok(table) = load(&bytes, at(7)) {
            table.check_invariants();
            prop_assert_eq!(saved(&table, at(7)).len(), bytes.len());
        }
    }
}
