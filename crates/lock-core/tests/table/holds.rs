//! Long holds: renewals and expiries, copies of the table, and memory.

use crate::{collect, events_of};
use std::time::Duration;
use ticketing_lock_core::{
    Command, Due, Event, EventSink, Instant, Loader, LockTable, Owner, SessionId, Stored,
    TableLimits, lease_time,
};

const LIMITS: TableLimits = TableLimits { key_count_max: 1 << 20, waiters_per_key_max: 100 };
const OWNER: Owner = Owner { session: SessionId::new(1, 0), request_id: 1 };
const LEASE_SECONDS: u8 = 80;

fn at(seconds: u64) -> Instant {
    Instant::from_nanos(seconds * 1_000_000_000)
}

fn apply(table: &mut LockTable, command: Command<'_>, seconds: u64) -> Vec<Event> {
    events_of(table, command, at(seconds))
}

/// The key of each grant is its token.
fn acquire(table: &mut LockTable, token: u64) -> bool {
    let (keys, owner): (&[&[u8]], _) = (&[&token.to_be_bytes()], OWNER);
    let lease_seconds = LEASE_SECONDS;
    let command = Command::Acquire { owner, wait_seconds: 0, lease_seconds, keys, since: 0 };
    matches!(apply(table, command, 0)[..], [Event::Granted { .. }])
}

fn table_with(grant_count: u64) -> LockTable {
    let mut table = LockTable::new([1; 16], LIMITS);
    assert!((1..=grant_count).all(|token| acquire(&mut table, token)));
    table
}

fn renew(table: &mut LockTable, token: u64, seconds: u64) {
    let command = Command::Renew { owner: OWNER, token, key: &token.to_be_bytes() };
    assert_eq!(apply(table, command, seconds), [Event::Renewed { owner: OWNER, token }]);
}

/// Tokens 9, 7, 5, 3 and 1 are renewed in this order, one each second.
fn table_with_holds() -> LockTable {
    let mut table = table_with(10);
    (1..).zip([9, 7, 5, 3, 1]).for_each(|(seconds, token)| renew(&mut table, token, seconds));
    table
}

/// The token, age and lease left of each grant.
fn times(table: &LockTable, now: Instant) -> Vec<(u64, Duration, Duration)> {
    let holders = table.oldest_grants(now).filter_map(|state| state.holder);
    holders.map(|holder| (holder.token, holder.held, holder.lease_left)).collect()
}

fn expiries(mut table: LockTable) -> Vec<Event> {
    let mut events = Vec::new();
    table.apply_due(at(1_000), usize::MAX, &mut collect(&mut events));
    events
}

#[test]
fn an_expiry_has_no_effect_after_a_renewal_that_its_timer_has_not_seen() {
    let (mut table, key) = (table_with(1), &1_u64.to_be_bytes());
    assert_eq!(table.poll_due(at(90)), Some(Due::Lease { token: 1, key }));
    renew(&mut table, 1, 90);
    assert_eq!(apply(&mut table, Command::Expire { token: 1, key }, 90), []);
    assert_eq!(table.poll_due(at(179)), None);
    assert_eq!(table.poll_due(at(180)), Some(Due::Hold { token: 1, key, renewal_count: 1 }));
    renew(&mut table, 1, 180);
    let expire = |renewal_count| Command::ExpireHold { token: 1, key, renewal_count };
    assert_eq!(apply(&mut table, expire(1), 180), []);
    assert_eq!(table.poll_due(at(270)), Some(Due::Hold { token: 1, key, renewal_count: 2 }));
    assert_eq!(apply(&mut table, expire(2), 270), [Event::Expired { token: 1 }]);
    let late = Command::Renew { owner: OWNER, token: 1, key };
    assert_eq!(apply(&mut table, late, 270), [Event::NotRenewed { owner: OWNER }]);
}

#[test]
fn a_hold_whose_count_has_wrapped_is_still_a_hold_and_as_old_as_its_grant() {
    struct Held(u64);
    impl EventSink for Held {
        fn event(&mut self, _: Event) {}

        fn held(&mut self, nanoseconds: u64) {
            self.0 = nanoseconds;
        }
    }
    let (mut table, key, end) = (table_with(1), &1_u64.to_be_bytes(), 1 << 16);
    (1..=end).for_each(|seconds| renew(&mut table, 1, seconds));
    let age = Duration::from_secs(end);
    assert_eq!(times(&table, at(end)), [(1, age, lease_time(LEASE_SECONDS))]);
    assert_eq!(apply(&mut table, Command::Expire { token: 1, key }, end), []);
    assert_eq!(table.poll_due(at(end + 90)), Some(Due::Hold { token: 1, key, renewal_count: 0 }));
    let mut held = Held(0);
    table.apply(Command::ExpireHold { token: 1, key, renewal_count: 0 }, at(end + 90), &mut held);
    assert_eq!((held.0, table.long_hold_count()), (at(end + 90).as_nanos(), 0));
}

#[test]
fn holds_that_were_renewed_in_falling_order_keep_their_times_in_every_copy() {
    let original = table_with_holds();
    let mut loader = Loader::new([2; 16], at(0));
    let mut size = 0;
    let load = |piece: &[u8]| loader.push(piece).map(|()| size += piece.len());
    original.save(at(10), load).expect("valid");
    assert!(size <= original.saved_size_max());
    let [mut shrunk, mut moved, mut sliced] = [(); 3].map(|()| table_with_holds());
    shrunk.shrink();
    moved.change_clock(at(10), at(2));
    let mut bytes = Vec::new();
    sliced.begin_timed_snapshot(at(10));
    while sliced.continue_snapshot(3, &mut bytes) {}
    let decoded = LockTable::decode_stored(&bytes, Stored::Timed, [3; 16], at(7), None);

    let order = [2, 4, 6, 8, 10, 9, 7, 5, 3, 1].map(|token| Event::Expired { token });
    let [loaded, decoded] = [loader.finish(), decoded].map(|copy| copy.expect("valid"));
    for (copy, seconds) in [(loaded, 0), (shrunk, 10), (moved, 2), (decoded, 7)] {
        copy.check_invariants();
        assert_eq!(copy.digest(), original.digest());
        assert_eq!(times(&copy, at(seconds)), times(&original, at(10)));
        assert_eq!(expiries(copy), order);
    }
}

#[test]
fn a_snapshot_has_the_state_before_the_renewals_between_its_slices() {
    let mut table = table_with_holds();
    // The marks of a snapshot that was given up mean nothing to the next one.
    table.begin_snapshot();
    renew(&mut table, 9, 6);
    table.abandon_snapshot();
    let (digest, mut bytes) = (table.digest(), Vec::new());
    table.begin_snapshot();
    assert!(table.continue_snapshot(2, &mut bytes));
    [1, 2, 6, 6, 7, 7, 8].into_iter().for_each(|token| renew(&mut table, token, 7));
    apply(&mut table, Command::Reclaim { owner: OWNER, token: 8 }, 7);
    while table.continue_snapshot(2, &mut bytes) {}
    let copy = LockTable::decode_snapshot(&bytes, [2; 16], at(0)).expect("valid");
    assert_eq!((copy.digest(), copy.long_hold_count()), (digest, 5));
}

#[test]
fn only_a_table_with_a_long_hold_has_the_second_format() {
    let encoded = |table: &LockTable| {
        let mut bytes = Vec::new();
        table.encode_snapshot(&mut bytes);
        bytes
    };
    let mut table = table_with(1);
    assert_eq!(encoded(&table)[..4], [0, 0, 0, 1]);
    renew(&mut table, 1, 0);
    let mut bytes = encoded(&table);
    assert_eq!(bytes[..4], [0, 0, 0, 2]);
    assert!(bytes.ends_with(&[0, LEASE_SECONDS, 129, 8, 0, 0, 0, 0, 0, 0, 0, 1, 0, 1]));
    bytes[3] = 1;
    assert!(LockTable::decode_snapshot(&bytes, [2; 16], at(0)).is_err());
    apply(&mut table, Command::Reclaim { owner: OWNER, token: 1 }, 0);
    assert_eq!(encoded(&table)[..4], [0, 0, 0, 1]);
}

#[test]
fn long_holds_take_8_bytes_for_each_key_from_the_first_one_on_and_keep_to_the_limit() {
    const COUNT: usize = 10_000;
    let mut table = table_with(COUNT as u64);
    let plain_bytes = table.size_bytes();
    table.set_memory_left(8 * COUNT - 1);
    assert!(!table.reserve_long_holds() && table.size_bytes() == plain_bytes);
    table.set_memory_left(8 * COUNT);
    assert!(table.reserve_long_holds());
    assert_eq!(table.size_bytes(), plain_bytes + 8 * COUNT);
    assert!(!acquire(&mut table, COUNT as u64 + 1), "a key has no place for its hold");

    table.set_memory_left(1 << 20);
    let last = (COUNT as u64 + 1..).take_while(|token| acquire(&mut table, *token)).last();
    let full_bytes = table.size_bytes();
    (1..=last.expect("there is room")).for_each(|token| renew(&mut table, token, 1));
    assert_eq!(table.size_bytes(), full_bytes);
}
