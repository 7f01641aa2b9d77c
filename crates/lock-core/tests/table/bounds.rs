//! Limits at their edges, and operations that must stay cheap at any size.

use crate::events_of;
use ticketing_lock_core::{
    Command, Event, Instant, LockTable, Owner, RefusedReason, SessionId, TableLimits, limits,
};

const LIMITS: TableLimits = TableLimits { key_count_max: 1 << 20, waiters_per_key_max: 1 << 20 };
const NOW: Instant = Instant::from_nanos(0);
const SESSION: SessionId = SessionId::new(1, 1);

fn apply(table: &mut LockTable, command: Command<'_>) -> Vec<Event> {
    events_of(table, command, NOW)
}

fn acquire(table: &mut LockTable, session: SessionId, keys: &[&[u8]]) -> Event {
    let owner = Owner { session, request_id: 1 };
    let command = Command::Acquire { owner, wait_seconds: 9, lease_seconds: 9, keys, since: 0 };
    let events = apply(table, command);
    assert_eq!(events.len(), 1);
    events[0]
}

fn is_malformed(event: Event) -> bool {
    matches!(event, Event::Refused { reason: RefusedReason::Malformed, .. })
}

#[test]
fn keys_of_invalid_size_are_refused() {
    let mut table = LockTable::new([1; 16], LIMITS);
    for size in 0..=limits::KEY_SIZE_BYTES_MAX + 1 {
        let key = vec![b'k'; size];
        let fits = (1..=limits::KEY_SIZE_BYTES_MAX).contains(&size);
        assert_eq!(is_malformed(acquire(&mut table, SESSION, &[&key])), !fits, "{size} bytes");
    }
    assert_eq!(table.key_count(), limits::KEY_SIZE_BYTES_MAX);
}

#[test]
fn sets_of_invalid_size_are_refused() {
    let mut table = LockTable::new([1; 16], LIMITS);
    let names: Vec<[u8; 1]> = (0..=limits::SET_KEY_COUNT_MAX as u8).map(|name| [name]).collect();
    let keys: Vec<&[u8]> = names.iter().map(|name| &name[..]).collect();
    assert!(is_malformed(acquire(&mut table, SESSION, &[])));
    assert!(is_malformed(acquire(&mut table, SESSION, &keys)));
    assert!(!is_malformed(acquire(&mut table, SESSION, &keys[1..])));
    assert_eq!((table.key_count(), table.grant_count()), (limits::SET_KEY_COUNT_MAX, 1));
}

/// Searching all grants or waiters of the session each time would take 5 · 10⁹ steps.
#[test]
fn many_requests_are_reclaimed_and_withdrawn_in_linear_time() {
    const REQUEST_COUNT: u64 = 100_000;
    let of = |request_id| Owner { session: SESSION, request_id };
    let mut table = LockTable::new([1; 16], LIMITS);
    for is_withdrawn in [false, true] {
        let floor = table.token_last();
        for number in 1..=REQUEST_COUNT {
            // Each request holds a key of its own, or all but one wait for the same key.
            let bytes = if is_withdrawn { [0; 8] } else { number.to_be_bytes() };
            let keys: &[&[u8]] = &[&bytes];
            let owner = of(number);
            apply(
                &mut table,
                Command::Acquire { owner, wait_seconds: 9, lease_seconds: 9, keys, since: 0 },
            );
        }
        for number in 1..=REQUEST_COUNT {
            apply(
                &mut table,
                if is_withdrawn {
                    let target = of(REQUEST_COUNT + 1 - number);
                    Command::Withdraw { owner: of(0), target }
                } else {
                    Command::Reclaim { owner: of(number), token: floor + number }
                },
            );
        }
        assert_eq!((table.grant_count(), table.waiter_count()), (0, 0));
    }
}

/// The protocol allows it, although no reply tells such requests apart.
#[test]
fn requests_with_one_id_are_reclaimed_from_the_newest_in_linear_time() {
    const GRANT_COUNT: u64 = 100_000;
    let mut table = LockTable::new([1; 16], LIMITS);
    for number in 0..GRANT_COUNT {
        acquire(&mut table, SESSION, &[&number.to_be_bytes()]);
    }
    for token in (1..=GRANT_COUNT).rev() {
        apply(
            &mut table,
            Command::Reclaim { owner: Owner { session: SESSION, request_id: 1 }, token },
        );
    }
    assert_eq!(table.grant_count(), 0);
}

/// Searching the queue for each waiter would take as many steps.
#[test]
fn dropping_many_waiters_takes_linear_time() {
    const WAITER_COUNT: usize = 100_000;
    let mut table = LockTable::new([1; 16], LIMITS);
    let other = SessionId::new(2, 1);
    acquire(&mut table, other, &[b"a"]);
    for _ in 0..WAITER_COUNT {
        acquire(&mut table, SESSION, &[b"a"]);
    }
    acquire(&mut table, other, &[b"a"]);
    let dropped = apply(&mut table, Command::CloseSession { session: SESSION });
    assert_eq!(dropped.len(), WAITER_COUNT);
    assert_eq!(table.waiter_count(), 1);
}

#[test]
fn dropping_the_newest_waiters_of_a_session_never_grants_its_older_ones() {
    let mut table = LockTable::new([1; 16], LIMITS);
    let [holder, gone, next] = [1, 2, 3].map(|index| SessionId::new(index, 1));
    acquire(&mut table, holder, &[b"a"]);
    for (session, keys) in [(gone, &[&b"a"[..], b"b"][..]), (gone, &[b"b"]), (next, &[b"b"])] {
        assert!(matches!(acquire(&mut table, session, keys), Event::Queued { .. }));
    }
    let mut drop_one = || {
        let mut granted = Vec::new();
        let has_more = table.drop_newest_waiters(gone, 1, NOW, &mut |event| {
            if let Event::Granted { owner, .. } = event {
                granted.push(owner.session);
            }
        });
        (has_more, granted)
    };
    assert_eq!([drop_one(), drop_one()], [(true, vec![]), (true, vec![next])]);
    assert_eq!(drop_one(), (false, vec![]));
}

#[test]
fn grants_of_every_age_are_withdrawn_in_the_order_of_their_tokens() {
    let limits = TableLimits { key_count_max: 1 << 20, waiters_per_key_max: 1 };
    let (mut table, now) = (LockTable::new([1; 16], limits), Instant::from_nanos(0));
    let [holder, waiter] =
        [1, 2].map(|request_id| Owner { session: SessionId::new(0, 0), request_id });
    let count = 10_000_u64;
    for number in 0..count {
        if number == 9_000 {
            table.apply(Command::RaiseTokenFloor { floor: 20_000 }, now, &mut drop);
        }
        let keys: &[&[u8]] = &[&number.to_be_bytes()];
        for owner in [holder, Owner { request_id: 10 + number, ..waiter }] {
            let acquire =
                Command::Acquire { owner, wait_seconds: 9, lease_seconds: 9, keys, since: 0 };
            table.apply(acquire, now, &mut drop);
        }
    }
    table.check_invariants();
    let mut granted = Vec::new();
    for event in events_of(&mut table, Command::Withdraw { owner: waiter, target: holder }, now) {
        if let Event::Granted { owner, .. } = event {
            granted.push(owner.request_id - 10);
        }
    }
    assert!(granted.into_iter().eq(0..count));
    table.check_invariants();
}
