//! A table with limited memory refuses requests that need more.

use crate::events_of;
use ticketing_lock_core::{
    Command, Event, Instant, LockTable, Owner, RefusedReason, SessionId, TableLimits,
};

const LIMITS: TableLimits = TableLimits { key_count_max: 1 << 20, waiters_per_key_max: 1 << 20 };
const NOW: Instant = Instant::from_nanos(0);
const SIZE_BYTES_MAX: usize = 4 << 20;

fn owner(request_id: u64) -> Owner {
    Owner { session: SessionId::new(0, 0), request_id }
}

/// Returns whether the request was granted.
fn acquire(table: &mut LockTable, number: u64) -> bool {
    // Keys of all sizes.
    let mut key = vec![b'k'; 8 + number as usize % 121];
    key[..8].copy_from_slice(&number.to_be_bytes());
    let keys: &[&[u8]] = &[&key];
    let owner = owner(number);
    let command = Command::Acquire { owner, wait_seconds: 9, lease_seconds: 9, keys, since: 0 };
    let events = events_of(table, command, NOW);
    let is_granted = matches!(events[..], [Event::Granted { .. }]);
    if !is_granted {
        assert_eq!(events, [Event::Refused { owner, reason: RefusedReason::Memory }]);
    }
    is_granted
}

#[test]
fn a_full_table_takes_as_many_requests_as_it_has_ended() {
    let mut table = LockTable::new([1; 16], LIMITS);
    table.set_memory_left(SIZE_BYTES_MAX);
    let count = (0..).take_while(|number| acquire(&mut table, *number)).count() as u64;
    assert!(count > 12_000, "{count} keys");
    assert!(table.size_bytes() > SIZE_BYTES_MAX * 99 / 100, "{} bytes", table.size_bytes());
    table.set_memory_left(0);
    for _ in 0..3 {
        // Keys of each size end.
        for number in count - 1_210..count {
            let command = Command::Withdraw { owner: owner(0), target: owner(number) };
            table.apply(command, NOW, &mut drop);
        }
        for number in count - 1_210..count {
            assert!(acquire(&mut table, number));
        }
    }
    assert!(!acquire(&mut table, count));
    assert!(!table.reserve(1, &mut 0));
    assert!(table.reserve(1, &mut { usize::MAX }));
    assert!(acquire(&mut table, count));
    table.check_invariants();
}

/// A table that was filled, and of which every `step`th grant is left.
fn thinned_out(step: u64) -> LockTable {
    let mut table = LockTable::new([1; 16], LIMITS);
    table.set_memory_left(SIZE_BYTES_MAX);
    let count = (0..).take_while(|number| acquire(&mut table, *number)).count() as u64;
    for number in (0..count).filter(|number| number % step != 0) {
        table.apply(Command::Withdraw { owner: owner(0), target: owner(number) }, NOW, &mut drop);
    }
    table
}

#[test]
fn a_sparse_table_gives_its_memory_back_and_keeps_its_limit() {
    let mut table = thinned_out(100);
    let digest = table.digest();
    assert!(table.size_bytes() > SIZE_BYTES_MAX * 3 / 4, "{}", table.size_bytes());
    table.set_memory_left(0);
    while table.shrink_if_sparse(0, NOW) {}
    assert!(table.size_bytes() < SIZE_BYTES_MAX / 20, "{}", table.size_bytes());
    assert_eq!(table.digest(), digest);
    table.check_invariants();
    assert!(!(1_000_000..1_001_000).all(|number| acquire(&mut table, number)));
}

fn after(seconds: u8) -> Instant {
    NOW.after_seconds(seconds)
}

#[test]
fn a_table_keeps_its_memory_if_it_uses_much_of_it() {
    let mut table = thinned_out(2);
    for seconds in 0..9 {
        assert!(!table.shrink_if_sparse(0, after(seconds)));
    }
}

#[test]
fn without_a_shortage_memory_goes_back_after_three_seconds_and_in_small_steps() {
    let mut table = thinned_out(100);
    let mut size_bytes = table.size_bytes();
    for seconds in 0..3 {
        assert!(!table.shrink_if_sparse(usize::MAX, after(seconds)));
    }
    // What was never used goes at once, and costs no time.
    table.give_back_room();
    size_bytes = size_bytes.min(table.size_bytes());
    while table.shrink_if_sparse(usize::MAX, after(3)) {
        assert!(size_bytes - table.size_bytes() < 300_000);
        size_bytes = table.size_bytes();
    }
    assert!(size_bytes < SIZE_BYTES_MAX / 20, "{size_bytes}");
    table.check_invariants();
}

#[test]
fn a_load_that_comes_in_waves_keeps_its_memory() {
    let mut table = LockTable::new([1; 16], LIMITS);
    for seconds in 0..9 {
        assert!((0..15_000).all(|number| acquire(&mut table, number)));
        for target in (0..15_000).map(owner) {
            table.apply(Command::Withdraw { owner: owner(0), target }, NOW, &mut drop);
        }
        assert!(!table.shrink_if_sparse(usize::MAX, after(seconds)));
    }
    assert!(table.shrink_if_sparse(usize::MAX, after(11)), "the waves have ended");
}
