//! Steady load does not allocate, and a held key takes a bounded amount of memory.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

use ticketing_lock_core::{Command, Event, Instant, LockTable, Owner, SessionId, TableLimits};

/// Counts per thread, so that tests do not disturb each other.
struct Counting;

thread_local! {
    static ALLOCATION_COUNT: Cell<u64> = const { Cell::new(0) };
    static LIVE_BYTES: Cell<i64> = const { Cell::new(0) };
}

fn count(allocations: u64, bytes: i64) {
    ALLOCATION_COUNT.set(ALLOCATION_COUNT.get() + allocations);
    LIVE_BYTES.set(LIVE_BYTES.get() + bytes);
}

// SAFETY: every call is forwarded unchanged to the system allocator. Counting only touches
// const-initialised thread locals without destructors, which never allocate.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(1, layout.size() as i64);
        // SAFETY: the caller upholds the contract of `GlobalAlloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(0, -(layout.size() as i64));
        // SAFETY: the caller upholds the contract of `GlobalAlloc`.
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(1, size as i64 - layout.size() as i64);
        // SAFETY: the caller upholds the contract of `GlobalAlloc`.
        unsafe { System.realloc(pointer, layout, size) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// A key takes 120 bytes. Pools grow by an eighth, so the rest is reserved but untouched memory.
const BYTES_PER_HELD_KEY_MAX: i64 = 130;
const HELD_KEY_COUNT: u64 = 1_000_000;

const KEY_COUNT: u64 = 512;
const SESSION_COUNT: u32 = 32;
const LIMITS: TableLimits = TableLimits { key_count_max: 1 << 21, waiters_per_key_max: 8 };

/// A key of 32 bytes.
fn key_of_32(number: u64) -> [u8; 32] {
    let mut key = *b"order-0000000000-of-some-account";
    let mut rest = number;
    for digit in key[6..16].iter_mut().rev() {
        *digit += (rest % 10) as u8;
        rest /= 10;
    }
    key
}

/// A deterministic pseudo-random generator (xorshift).
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % bound
    }
}

/// Applies random commands. Remembers grants and requests in preallocated memory.
struct Load {
    table: LockTable,
    random: Random,
    now_nanos: u64,
    request_id: u64,
    keys: Vec<Vec<u8>>,
    /// Request, token, first key and number of keys.
    grants: Vec<(Owner, u64, usize, usize)>,
    /// First key and number of keys of each recent request, by request id.
    requested: Vec<(usize, usize)>,
    counts: Counts,
}

/// Counts effects, to show that the load covers them all.
#[derive(Debug, Default)]
struct Counts {
    granted: u64,
    sets_granted: u64,
    queued: u64,
    timed_out: u64,
    expired: u64,
    dropped: u64,
    released: u64,
    not_held: u64,
    refused: u64,
    withdrawn: u64,
}

impl Load {
    fn new() -> Self {
        let mut keys: Vec<Vec<u8>> = (0..KEY_COUNT)
            .map(|number| {
                let mut key = format!("{number:04}").into_bytes();
                key.resize(4 + (number as usize * 7) % 125, b'.');
                key
            })
            .collect();
        keys.sort();
        Self {
            table: LockTable::new([3; 16], LIMITS),
            random: Random(0x1234_5678_9abc_def1),
            now_nanos: 0,
            request_id: 0,
            keys,
            grants: Vec::with_capacity(1 << 16),
            requested: vec![(0, 0); 1 << 16],
            counts: Counts::default(),
        }
    }

    fn apply(&mut self, command: Command<'_>) {
        let now = Instant::from_nanos(self.now_nanos);
        let (table, grants, requested, counts) =
            (&mut self.table, &mut self.grants, &self.requested, &mut self.counts);
        table.apply(command, now, &mut |event| record(event, grants, requested, counts));
    }

    fn acquire(&mut self, first: usize, count: usize, wait_seconds: u8) {
        self.request_id += 1;
        let slot = self.request_id as usize % self.requested.len();
        self.requested[slot] = (first, count);
        let index = self.random.below(u64::from(SESSION_COUNT)) as u32;
        let owner = Owner { session: SessionId::new(index, 1), request_id: self.request_id };
        let lease_seconds = 1 + self.random.below(20) as u8;
        let mut keys: [&[u8]; 16] = [&[]; 16];
        let all = std::mem::take(&mut self.keys);
        for (slot, key) in keys.iter_mut().zip(&all[first..first + count]) {
            *slot = key;
        }
        let keys = &keys[..count];
        // A third of the requests belong before others.
        let since = self.request_id / (1 + self.request_id % 3 / 2);
        self.apply(Command::Acquire { owner, wait_seconds, lease_seconds, keys, since });
        self.keys = all;
    }

    fn release(&mut self) {
        if self.grants.is_empty() {
            return;
        }
        let at = self.random.below(self.grants.len() as u64) as usize;
        let (owner, token, first, count) = self.grants.swap_remove(at);
        let mut keys: [&[u8]; 16] = [&[]; 16];
        let all = std::mem::take(&mut self.keys);
        for (slot, key) in keys.iter_mut().zip(&all[first..first + count]) {
            *slot = key;
        }
        self.apply(Command::Release { owner, token, keys: &keys[..count] });
        self.keys = all;
    }

    /// Exceeds the size that the steady load ever reaches, so that every pool has grown.
    fn flood(&mut self) {
        for wait_seconds in [0, 60, 60, 60] {
            for first in 0..KEY_COUNT as usize {
                self.acquire(first, 1, wait_seconds);
            }
            for first in 0..KEY_COUNT as usize - 16 {
                self.acquire(first, 2 + first % 15, 60);
            }
        }
        // Each waiter that is granted holds its keys for a whole lease.
        while self.table.key_count() > 0 {
            self.advance(400);
            self.grants.clear();
        }
    }

    fn advance(&mut self, seconds: u64) {
        self.now_nanos += seconds * 1_000_000_000;
        let now = Instant::from_nanos(self.now_nanos);
        let (table, grants, requested, counts) =
            (&mut self.table, &mut self.grants, &self.requested, &mut self.counts);
        table.apply_due(now, usize::MAX, &mut |event| record(event, grants, requested, counts));
    }

    fn step(&mut self) {
        match self.random.below(100) {
            0..40 => {
                let first = self.random.below(KEY_COUNT) as usize;
                let wait_seconds = self.random.below(6) as u8;
                self.acquire(first, 1, wait_seconds);
            }
            40..48 => {
                let count = 2 + self.random.below(15) as usize;
                let first = self.random.below(KEY_COUNT - count as u64) as usize;
                let wait_seconds = self.random.below(4) as u8;
                self.acquire(first, count, wait_seconds);
            }
            48..96 => self.release(),
            96 => {
                let index = self.random.below(u64::from(SESSION_COUNT)) as u32;
                self.apply(Command::CloseSession { session: SessionId::new(index, 1) });
            }
            97 => {
                if let Some((owner, token, ..)) = self.grants.pop() {
                    let is_reclaimed = self.request_id.is_multiple_of(2);
                    self.apply(if is_reclaimed {
                        Command::Reclaim { owner, token }
                    } else {
                        Command::Withdraw { owner, target: owner }
                    });
                }
            }
            98 => {
                let last = self.grants.len().min(4);
                self.grants.truncate(self.grants.len() - last);
                self.advance(self.request_id % 2);
            }
            _ => self.now_nanos += 50_000_000,
        }
        assert!(self.table.next_deadline().is_some() || self.table.grant_count() == 0);
    }
}

fn record(
    event: Event,
    grants: &mut Vec<(Owner, u64, usize, usize)>,
    requested: &[(usize, usize)],
    counts: &mut Counts,
) {
    match event {
        Event::Granted { owner, token, key_count, .. } => {
            let (first, count) = requested[owner.request_id as usize % requested.len()];
            assert_eq!(usize::from(key_count), count);
            assert!(grants.len() < grants.capacity());
            grants.push((owner, token, first, count));
            counts.granted += 1;
            counts.sets_granted += u64::from(key_count > 1);
        }
        Event::Queued { .. } => counts.queued += 1,
        Event::TimedOut { .. } => counts.timed_out += 1,
        Event::Expired { .. } => counts.expired += 1,
        Event::WaiterDropped { .. } => counts.dropped += 1,
        Event::Released { .. } => counts.released += 1,
        Event::NotHeld { .. } => counts.not_held += 1,
        Event::Refused { .. } => counts.refused += 1,
        Event::Withdrawn { .. } => counts.withdrawn += 1,
        Event::GroupMismatch { .. } | Event::NotRenewed { .. } | Event::Renewed { .. } => {}
    }
}

#[test]
fn steady_mixed_load_allocates_nothing() {
    let mut load = Load::new();
    load.flood();
    load.counts = Counts::default();
    let before = ALLOCATION_COUNT.get();
    for _ in 0..200_000 {
        load.step();
    }
    assert_eq!(ALLOCATION_COUNT.get() - before, 0);
    let Counts { granted, sets_granted, queued, timed_out, expired, dropped, released, .. } =
        load.counts;
    let counts = [granted, sets_granted, queued, timed_out, expired, dropped, released];
    assert!(counts.iter().all(|count| *count > 1_000), "{:?}", load.counts);
    assert!(load.counts.withdrawn > 500, "{:?}", load.counts);
    load.table.check_invariants();
}

#[test]
fn held_keys_stay_within_the_memory_budget_and_their_memory_is_reused() {
    let fill = |table: &mut LockTable, from: u64| {
        for number in from..from + HELD_KEY_COUNT {
            let session = SessionId::new(number as u32 % 64, 1);
            let key = key_of_32(number);
            let command = Command::Acquire {
                owner: Owner { session, request_id: number },
                wait_seconds: 0,
                lease_seconds: 30,
                keys: &[&key],
                since: 0,
            };
            table.apply(command, Instant::from_nanos(number), &mut |event| {
                assert!(matches!(event, Event::Granted { .. }));
            });
        }
    };
    let before = LIVE_BYTES.get();
    let mut table = LockTable::new([3; 16], LIMITS);
    fill(&mut table, 0);
    let bytes = LIVE_BYTES.get() - before;
    println!("{} bytes per held key", bytes as f64 / HELD_KEY_COUNT as f64);
    assert!(bytes <= BYTES_PER_HELD_KEY_MAX * HELD_KEY_COUNT as i64);

    // The next million keys fit into the memory of the expired ones.
    let later = Instant::from_nanos(60_000_000_000);
    let ended = table.apply_due(later, usize::MAX, &mut |_| {});
    assert_eq!(ended as u64, HELD_KEY_COUNT);
    let allocations = ALLOCATION_COUNT.get();
    fill(&mut table, HELD_KEY_COUNT);
    assert_eq!(ALLOCATION_COUNT.get() - allocations, 0);
    assert_eq!(table.key_count() as u64, HELD_KEY_COUNT);
}
