//! Compares the table and its replicas with a naive model under random commands.

use crate::{collect, events_of};
use proptest::prelude::*;
use ticketing_lock_core::{
    Command, Due, Instant, Loader, LockTable, Owner, SessionId, TableLimits,
};
use ticketing_test_models::lock_table::Model;

const NANOS_PER_SECOND: u64 = 1_000_000_000;
const KEY_COUNT: u8 = 7;

#[derive(Clone, Debug)]
enum Op {
    Acquire {
        session: SessionId,
        wait_seconds: u8,
        lease_seconds: u8,
        keys: Vec<u8>,
        since: u64,
    },
    BeginSnapshot,
    Clear,
    Close {
        session: SessionId,
    },
    Configure {
        limits: TableLimits,
    },
    /// Polls what is due, then applies it everywhere or loses the commands.
    Due {
        is_lost: bool,
        /// A renewal that is in the log before the commands.
        renewal: Option<usize>,
    },
    /// Advances the clock and applies what is due.
    Advance {
        nanos: u64,
        count_max: usize,
    },
    RaiseFloor {
        by: u64,
    },
    /// Makes polled requests due again.
    Rearm,
    /// By its request, or by its session alone. `session` replaces the right one.
    Reclaim {
        session: Option<SessionId>,
        is_request_known: bool,
        grant: usize,
    },
    /// Saves the table with deadlines and goes on with a loaded one.
    Reload {
        piece_size: usize,
    },
    /// `None` means exactly the grant's keys.
    Release {
        grant: usize,
        token_offset: u64,
        keys: Option<Vec<u8>>,
    },
    /// `None` means the grant's last key.
    Renew {
        grant: usize,
        key: Option<u8>,
    },
    /// Replaces a replica by one decoded from its snapshot.
    Restore,
    /// Takes steps of shrinking all tables but one.
    Shrink {
        step_count: usize,
        slot_count: usize,
    },
    Slice {
        node_count_max: u32,
    },
    TimeOut {
        waiter: usize,
    },
    /// `None` means a request that is over or never existed.
    Withdraw {
        request: Option<usize>,
    },
}

fn any_session() -> impl Strategy<Value = SessionId> {
    (0..3_u32, 0..2_u64).prop_map(|(index, distinction)| SessionId::new(index, distinction))
}

fn any_keys() -> impl Strategy<Value = Vec<u8>> {
    let key = || 0..KEY_COUNT;
    prop_oneof![
        6 => key().prop_map(|key| vec![key]),
        6 => prop::collection::btree_set(key(), 2..5).prop_map(|keys| keys.into_iter().collect()),
        1 => prop::collection::vec(key(), 0..4),
    ]
}

fn any_op() -> impl Strategy<Value = Op> {
    let wait = prop_oneof![1 => Just(0), 6 => 1..4_u8, 1 => any::<u8>()];
    let lease = prop_oneof![8 => 1..4_u8, 1 => any::<u8>()];
    let since = prop_oneof![2 => Just(0), 6 => 0..8_u64, 1 => any::<u64>(), 1 => Just(u64::MAX)];
    let acquire = (any_session(), wait, lease, any_keys(), since).prop_map(
        |(session, wait_seconds, lease_seconds, keys, since)| Op::Acquire {
            session,
            wait_seconds,
            lease_seconds,
            keys,
            since,
        },
    );
    let release = (any::<usize>(), prop_oneof![5 => Just(0), 1 => 0..3_u64]);
    let release = (release, prop::option::weighted(0.2, any_keys()))
        .prop_map(|((grant, token_offset), keys)| Op::Release { grant, token_offset, keys });
    let nanos = prop_oneof![
        Just(0),
        Just(NANOS_PER_SECOND),
        Just(NANOS_PER_SECOND - 1),
        0..5 * NANOS_PER_SECOND
    ];
    let limits = (0..9_u32, 0..5_u32).prop_map(|(key_count_max, waiters_per_key_max)| {
        TableLimits { key_count_max, waiters_per_key_max }
    });
    prop_oneof![
        40 => acquire,
        16 => release,
        8 => (nanos, 0..4_usize).prop_map(|(nanos, count_max)| Op::Advance { nanos, count_max }),
        6 => any::<(bool, Option<usize>)>()
            .prop_map(|(is_lost, renewal)| Op::Due { is_lost, renewal }),
        16 => (any::<usize>(), prop::option::weighted(0.1, 0..KEY_COUNT))
            .prop_map(|(grant, key)| Op::Renew { grant, key }),
        2 => Just(Op::Rearm),
        4 => any_session().prop_map(|session| Op::Close { session }),
        4 => (prop::option::weighted(0.2, any_session()), any::<bool>(), any::<usize>())
            .prop_map(|(session, is_request_known, grant)| {
                Op::Reclaim { session, is_request_known, grant }
            }),
        8 => prop::option::weighted(0.9, any::<usize>())
            .prop_map(|request| Op::Withdraw { request }),
        3 => any::<usize>().prop_map(|waiter| Op::TimeOut { waiter }),
        2 => limits.prop_map(|limits| Op::Configure { limits }),
        2 => Just(Op::Restore),
        12 => (1..30_usize, 1..12_usize)
            .prop_map(|(step_count, slot_count)| Op::Shrink { step_count, slot_count }),
        4 => (1..300_usize).prop_map(|piece_size| Op::Reload { piece_size }),
        1 => Just(Op::Clear),
        1 => prop_oneof![9 => 0..5_u64, 1 => Just(u64::MAX)].prop_map(|by| Op::RaiseFloor { by }),
        2 => Just(Op::BeginSnapshot),
        6 => (0..4_u32).prop_map(|node_count_max| Op::Slice { node_count_max }),
    ]
}

/// Keys of different sizes, in the same order as their numbers.
fn key(number: u8) -> Vec<u8> {
    let mut key = vec![b'a' + number];
    key.resize(1 + usize::from(number) * 21, b'k');
    key
}

struct Harness {
    model: Model,
    /// Expires leases and waits by its own deadlines.
    single: LockTable,
    /// Only apply commands. Each hashes keys differently, and `Restore` replaces the second one.
    replicas: [LockTable; 2],
    now: u64,
    request_id: u64,
    /// The slices so far, and the digest that the result must have.
    slices: Option<(Vec<u8>, [u8; 32])>,
}

impl Harness {
    fn new(waiters_per_key_max: u32) -> Self {
        let limits = TableLimits { key_count_max: 6, waiters_per_key_max };
        let table = |seed: u8| LockTable::new([seed; 16], limits);
        Self {
            model: Model::new(limits),
            single: table(1),
            replicas: [table(2), table(3)],
            now: 0,
            request_id: 0,
            slices: None,
        }
    }

    fn now(&self) -> Instant {
        Instant::from_nanos(self.now)
    }

    fn step(&mut self, op: &Op) {
        match op {
            Op::Acquire { session, wait_seconds, lease_seconds, keys, since } => {
                let owner = self.owner(*session);
                with_keys(keys, |keys| {
                    self.apply_to_all(Command::Acquire {
                        owner,
                        wait_seconds: *wait_seconds,
                        lease_seconds: *lease_seconds,
                        keys,
                        since: *since,
                    });
                });
            }
            Op::BeginSnapshot => {
                self.replicas[0].begin_snapshot();
                self.slices = Some((Vec::new(), self.replicas[0].digest()));
            }
            Op::Clear => self.apply_to_all(Command::ClearWaiters),
            Op::Close { session } => self.apply_to_all(Command::CloseSession { session: *session }),
            Op::Configure { limits } => self.apply_to_all(Command::Configure { limits: *limits }),
            Op::Due { is_lost, renewal } => self.due(*is_lost, *renewal),
            Op::Advance { nanos, count_max } => self.advance(*nanos, *count_max),
            Op::Rearm => {
                self.single.rearm_due();
                for request in &mut self.model.requests {
                    request.is_polled = false;
                }
            }
            Op::RaiseFloor { by } => {
                let floor = self.model.token_last.saturating_add(*by);
                self.apply_to_all(Command::RaiseTokenFloor { floor });
            }
            Op::Reclaim { session, is_request_known, grant } => {
                if let Some((token, own, _)) = self.pick_grant(*grant) {
                    let session = session.unwrap_or(own.session);
                    let request_id = if *is_request_known { own.request_id } else { 0 };
                    let owner = Owner { session, request_id };
                    self.apply_to_all(Command::Reclaim { owner, token });
                }
            }
            Op::Release { grant, token_offset, keys } => self.release(*grant, *token_offset, keys),
            Op::Reload { piece_size } => self.reload(*piece_size),
            Op::Renew { grant, key } => self.renew(*grant, *key),
            Op::Restore => self.restore(),
            Op::Shrink { step_count, slot_count } => {
                for _ in 0..*step_count {
                    self.single.shrink_by(*slot_count);
                    self.replicas[0].shrink_by(*slot_count);
                }
            }
            Op::Slice { node_count_max } => self.slice(*node_count_max),
            Op::TimeOut { waiter } => {
                let arrivals: Vec<u64> =
                    self.model.waiters().map(|waiter| waiter.arrival).chain([0]).collect();
                let arrival = arrivals[waiter % arrivals.len()];
                self.apply_to_all(Command::TimeOut { arrival });
            }
            Op::Withdraw { request } => {
                let requests = &self.model.requests;
                let found = request.and_then(|at| requests.get(at % requests.len().max(1)));
                let nothing = Owner { session: SessionId::new(0, 0), request_id: 99 };
                let target = found.map_or(nothing, |request| request.owner);
                let owner = self.owner(SessionId::new(1, 0));
                self.apply_to_all(Command::Withdraw { owner, target });
            }
        }
        self.check();
    }

    /// Some clients use the ids of their requests again.
    fn owner(&mut self, session: SessionId) -> Owner {
        self.request_id = self.request_id % 20 + 1;
        Owner { session, request_id: self.request_id }
    }

    fn pick_grant(&self, number: usize) -> Option<(u64, Owner, Vec<Vec<u8>>)> {
        let grants: Vec<_> =
            self.model.requests.iter().filter(|request| request.token > 0).collect();
        let grant = grants.get(number % grants.len().max(1))?;
        Some((grant.token, grant.owner, grant.keys.clone()))
    }

    fn release(&mut self, grant: usize, token_offset: u64, keys: &Option<Vec<u8>>) {
        let owner = self.owner(SessionId::new(9, 9));
        let (token, _, own) = self.pick_grant(grant).unwrap_or((1, owner, vec![key(1)]));
        let token = token.wrapping_add(token_offset);
        let keys = keys.as_ref().map_or(own, |keys| keys.iter().map(|n| key(*n)).collect());
        let keys: Vec<&[u8]> = keys.iter().map(Vec::as_slice).collect();
        self.apply_to_all(Command::Release { owner, token, keys: &keys });
    }

    fn renew(&mut self, grant: usize, other_key: Option<u8>) {
        let owner = self.owner(SessionId::new(9, 9));
        let (token, _, mut keys) = self.pick_grant(grant).unwrap_or((1, owner, vec![key(1)]));
        let key = other_key.map(key).or(keys.pop()).expect("a grant has a key");
        self.apply_to_all(Command::Renew { owner, token, key: &key });
    }

    /// In a copy, everything is due again, and long holds with one deadline are in token order.
    fn record_copy(&mut self) {
        for request in &mut self.model.requests {
            (request.is_polled, request.renewal_number) = (false, 0);
        }
    }

    /// Applies a command to all tables and compares the events with the model's.
    fn apply_to_all(&mut self, command: Command<'_>) {
        let now = self.now();
        self.model.events.clear();
        self.model.apply(command, now);
        for table in [&mut self.single].into_iter().chain(&mut self.replicas) {
            assert_eq!(events_of(table, command, now), self.model.events, "{command:?}");
        }
    }

    fn advance(&mut self, nanos: u64, count_max: usize) {
        self.now += nanos;
        let now = self.now();
        self.model.clock = self.model.clock.max(now);
        self.model.events.clear();
        let mut replicas_events = [Vec::new(), Vec::new()];
        let mut count = 0;
        while count < count_max
            && let Some(at) = self.model.due()
        {
            let command = self.model.requests[at].end_command();
            for (replica, events) in self.replicas.iter_mut().zip(&mut replicas_events) {
                events.extend(events_of(replica, command, now));
            }
            self.model.end(at);
            count += 1;
        }
        let mut events = Vec::new();
        let applied = self.single.apply_due(now, count_max, &mut collect(&mut events));
        assert_eq!(applied, count);
        assert_eq!(events, self.model.events);
        assert_eq!(replicas_events, [events.clone(), events]);
    }

    fn due(&mut self, is_lost: bool, renewal: Option<usize>) {
        let now = self.now();
        self.model.clock = self.model.clock.max(now);
        let mut polled = Vec::new();
        // Polling returns each request once, in the model's order.
        while let Some(at) = self.model.due() {
            let request = &mut self.model.requests[at];
            request.is_polled = true;
            let key = &request.keys[0];
            let expected = match (request.token, request.renewal_count) {
                (0, _) => Due::Wait { arrival: request.arrival },
                (token, None) => Due::Lease { token, key },
                (token, Some(renewal_count)) => Due::Hold { token, key, renewal_count },
            };
            assert_eq!(self.single.poll_due(now), Some(expected));
            self.single.check_invariants();
            polled.push(request.clone());
        }
        assert_eq!(self.single.poll_due(now), None);
        if let Some(grant) = renewal {
            self.renew(grant, None);
        }
        if !is_lost {
            polled.iter().for_each(|request| self.apply_to_all(request.end_command()));
        }
    }

    fn reload(&mut self, piece_size: usize) {
        let now = self.now();
        // What is overdue ends in another order afterwards: all of it is due at once.
        if self.model.requests.iter().any(|request| request.deadline <= now) {
            return;
        }
        let mut loader = Loader::new([6; 16], now);
        let load = |piece: &[u8]| piece.chunks(piece_size).try_for_each(|part| loader.push(part));
        self.single.save(now, load).expect("valid");
        self.single = loader.finish().expect("valid");
        self.record_copy();
    }

    fn restore(&mut self) {
        let mut bytes = Vec::new();
        self.replicas[1].encode_snapshot(&mut bytes);
        self.replicas[1] = LockTable::decode_snapshot(&bytes, [4; 16], self.now()).expect("valid");
        let mut again = Vec::new();
        self.replicas[1].encode_snapshot(&mut again);
        assert_eq!(bytes, again);
    }

    fn slice(&mut self, node_count_max: u32) {
        let Some((bytes, digest)) = &mut self.slices else { return };
        if !self.replicas[0].continue_snapshot(node_count_max, bytes) {
            let table = LockTable::decode_snapshot(bytes, [5; 16], Instant::from_nanos(0));
            let table = table.expect("valid");
            table.check_invariants();
            assert_eq!(table.digest(), *digest);
            self.slices = None;
        }
    }

    /// Releases until no grant is left. A waiter that is left then would be in a deadlock.
    fn drain(&mut self) {
        while self.pick_grant(0).is_some() {
            self.step(&Op::Release { grant: 0, token_offset: 0, keys: None });
        }
        assert!(self.single.waiter_count() == 0 || self.single.token_last() == u64::MAX);
    }

    fn check(&self) {
        for table in [&self.single].into_iter().chain(&self.replicas) {
            table.check_invariants();
            assert_eq!(table.token_last(), self.model.token_last);
            assert_eq!(table.key_count(), self.model.key_count());
            assert_eq!(table.waiter_count(), self.model.waiters().count());
            assert_eq!(table.grant_count() + table.waiter_count(), self.model.requests.len());
            let holds = self.model.requests.iter().filter_map(|request| request.renewal_count);
            assert_eq!(table.long_hold_count(), holds.count());
            assert_eq!(table.history(), self.single.history());
            assert_eq!(table.digest(), self.single.digest());
        }
        let mut grants: Vec<_> = self.model.requests.iter().filter(|it| it.token > 0).collect();
        let longest_lease = grants.iter().map(|grant| grant.lease_seconds).max();
        assert_eq!(self.single.longest_lease(), longest_lease.unwrap_or(0));
        grants.sort_by_key(|grant| grant.token);
        let oldest = self.single.oldest_grants(self.now()).map(|state| state.key);
        assert!(oldest.eq(grants.iter().map(|grant| &grant.keys[0][..])));
        let (ours, exact) = (self.single.next_deadline(), self.model.next_deadline());
        assert_eq!(ours.is_some(), exact.is_some());
        assert!(ours <= exact, "the reported deadline is too late");
    }
}

fn with_keys(numbers: &[u8], then: impl FnOnce(&[&[u8]])) {
    let keys: Vec<Vec<u8>> = numbers.iter().map(|number| key(*number)).collect();
    let keys: Vec<&[u8]> = keys.iter().map(Vec::as_slice).collect();
    then(&keys);
}

proptest! {
    #[test]
    fn table_and_replicas_do_what_the_model_does(
        ops in prop::collection::vec(any_op(), 1..150),
        waiters_per_key_max in prop_oneof![Just(3), Just(100)],
    ) {
        let mut harness = Harness::new(waiters_per_key_max);
        for op in &ops {
            harness.step(op);
        }
        harness.drain();
    }
}
