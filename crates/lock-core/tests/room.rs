//! A table with limited memory refuses requests that need more.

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
    let mut is_granted = false;
    table.apply(
        Command::Acquire { owner, wait_seconds: 9, lease_seconds: 9, keys },
        NOW,
        &mut |event| match event {
            Event::Granted { .. } => is_granted = true,
            other => assert_eq!(other, Event::Refused { owner, reason: RefusedReason::Memory }),
        },
    );
    is_granted
}

#[test]
fn a_full_table_takes_as_many_requests_as_it_has_ended() {
    let mut table = LockTable::new([1; 16], LIMITS);
    table.set_memory_left(SIZE_BYTES_MAX);
    let count = (0..).take_while(|number| acquire(&mut table, *number)).count() as u64;
    assert!(count > 12_000, "{count} keys");
    table.set_memory_left(0);
    for _ in 0..3 {
        // Keys of each size end.
        for number in count - 1_210..count {
            let command = Command::Withdraw { owner: owner(0), target: owner(number) };
            table.apply(command, NOW, &mut |_| {});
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
