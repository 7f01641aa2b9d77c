//! Grants that depend on the state directory.

use super::*;
use crate::limits::{LEASE_MEMORY_TIME, LEASE_REVIEW_PAUSE, TOKEN_BLOCK_SIZE, TOKEN_MARGIN};
use ticketing_lock_core::lease_time;
use ticketing_wire_codec::ErrorCode;

pub(super) fn limited(lease_seconds_max: u8, token_ceiling: u64) -> Rig {
    let persisted = Persisted { lease_seconds_max, token_ceiling };
    Rig::with(&EngineSettings { persisted, ..settings() })
}

#[test]
fn a_longer_lease_waits_for_the_disk_without_stalling_other_sessions() {
    let mut rig = limited(30, u64::MAX - 1);
    let (one, two) = (rig.open(), rig.open());
    granted(&rig.send(one, &acquire(1, 0, 30, "a")), 1);
    assert_eq!(rig.engine.wanted(), None);
    // All input after the stalled request is kept, including an incomplete frame.
    let later = acquire(4, 0, 30, "d");
    let sent = [
        acquire(2, 0, 30, "b"),
        acquire(3, 0, 31, "c"),
        acquire(9, 0, 250, "f"),
        later[..7].to_vec(),
    ];
    let (turn, replies) = rig.turn(one, &sent.concat());
    assert_eq!(turn, Turn::Stall);
    granted(&replies, 2);
    granted(&rig.send(two, &acquire(1, 0, 30, "e")), 1);
    let wanted = rig.engine.wanted().expect("a longer lease");
    assert_eq!(wanted.lease_seconds_max, 31);
    // Time spent waiting for the disk does not count as the client's delay.
    rig.pass(25 * SECOND);
    assert!(rig.woken().is_empty());
    rig.engine.set_durability(Durability::Written(wanted));
    assert_eq!(rig.woken(), [one.index()]);
    let (turn, replies) = rig.turn(one, &[]);
    assert_eq!(turn, Turn::Stall);
    granted(&replies, 3);
    let wanted = rig.engine.wanted().expect("a longer lease");
    assert_eq!(wanted.lease_seconds_max, 250);
    rig.engine.set_durability(Durability::Written(wanted));
    granted(&rig.send(one, &[]), 9);
    assert_eq!(rig.engine.wanted(), None);
    granted(&rig.send(one, &later[7..]), 4);
}

#[test]
fn a_frame_split_before_a_stall_is_not_lost() {
    let stream = [acquire(1, 0, 250, "a"), acquire(2, 0, 1, "b")].concat();
    for cut in 1..stream.len() {
        let mut rig = limited(1, u64::MAX - 1);
        let one = rig.open();
        let (_, mut all) = rig.turn(one, &stream[..cut]);
        if rig.engine.wanted().is_none() {
            all.extend(rig.turn(one, &stream[cut..]).1);
        }
        assert_eq!(all, []);
        let wanted = rig.engine.wanted().expect("a longer lease");
        rig.engine.set_durability(Durability::Written(wanted));
        all.extend(rig.send(one, &[]));
        if all.len() < 2 {
            all.extend(rig.send(one, &stream[cut..]));
        }
        assert_eq!(all.len(), 2, "cut at {cut}");
    }
}

#[test]
fn a_failing_disk_refuses_only_longer_leases() {
    let mut rig = limited(30, u64::MAX - 1);
    let one = rig.open();
    let sent = [acquire(1, 0, 60, "a"), acquire(2, 0, 30, "a")].concat();
    assert_eq!(rig.turn(one, &sent), (Turn::Stall, vec![]));
    rig.engine.set_durability(Durability::Failing);
    let replies = rig.send(one, &[]);
    let refusal = Reply::Refused { request_id: id(1), code: ErrorCode::NotActive };
    assert_eq!(replies[0], refusal);
    granted(&replies[1..], 2);
    // The longer lease is still wanted, and works once it is recorded.
    let wanted = rig.engine.wanted().expect("a longer lease");
    rig.engine.set_durability(Durability::Written(wanted));
    granted(&rig.send(one, &acquire(3, 0, 60, "b")), 3);
}

#[test]
fn no_token_exceeds_the_persisted_ceiling() {
    let ceiling = TOKEN_FLOOR + 2 + TOKEN_MARGIN;
    let mut rig = limited(250, ceiling);
    let one = rig.open();
    granted(&rig.send(one, &acquire(1, 0, 30, "a")), 1);
    // The next block is requested long before it is needed.
    let wanted = rig.engine.wanted().expect("more tokens");
    assert_eq!(wanted.token_ceiling, TOKEN_FLOOR + 1 + TOKEN_BLOCK_SIZE);
    granted(&rig.send(one, &acquire(2, 0, 30, "b")), 2);
    assert_eq!(rig.turn(one, &acquire(3, 0, 30, "c")), (Turn::Stall, vec![]));
    rig.engine.set_durability(Durability::Written(wanted));
    granted(&rig.send(one, &[]), 3);
    assert_eq!(rig.engine.wanted(), None);
}

#[test]
fn a_request_that_is_refused_anyway_does_not_need_the_disk() {
    let mut rig = limited(30, u64::MAX - 1);
    let one = rig.open();
    granted(&rig.send(one, &acquire(1, 0, 30, "a")), 1);
    assert_eq!(rig.send(one, &acquire(2, 0, 250, "a")), [timed_out(2)]);
    assert_eq!(rig.send(one, &acquire_set(3, 0, 250, &["a", "b"])), [timed_out(3)]);
    assert_eq!(rig.engine.wanted(), None);
    assert_eq!(rig.turn(one, &acquire(4, 1, 250, "a")), (Turn::Stall, vec![]));
}

#[test]
fn a_lease_that_is_no_longer_used_is_forgotten() {
    let memory = LEASE_MEMORY_TIME.as_nanos() as u64;
    let pause = LEASE_REVIEW_PAUSE.as_nanos() as u64;
    let mut rig = limited(250, u64::MAX - 1);
    let one = rig.open();
    let token = granted(&rig.send(one, &acquire(1, 0, 250, "a")), 1);
    granted(&rig.send(one, &acquire(2, 0, 200, "b")), 2);
    // This one may be granted for as long as it waits.
    assert_eq!(rig.send(one, &acquire(3, 100, 240, "a")), []);
    // A later request with the same lease and no wait doesn't shorten that time.
    let brief = granted(&rig.send(one, &acquire(7, 0, 240, "c")), 7);
    assert_eq!(rig.send(one, &release(8, brief, "c")), [released(8)]);
    rig.pass(memory + pause);
    assert_eq!(rig.engine.wanted(), None, "the longest lease is held");
    let replies = rig.send(one, &release(4, token, "a"));
    let token = granted(&replies[1..], 3);
    assert_eq!(rig.send(one, &release(5, token, "a")), [released(5)]);
    rig.pass(pause);
    let lower = rig.engine.wanted().expect("a shorter lease is enough");
    assert_eq!(lower.lease_seconds_max, 240);
    // A longer one has to be recorded again, even if the shorter one is not written yet.
    assert_eq!(rig.turn(one, &acquire(6, 0, 250, "a")), (Turn::Stall, vec![]));
    rig.engine.set_durability(Durability::Written(lower));
    assert_eq!(rig.turn(one, &[]), (Turn::Stall, vec![]));
    let longer = rig.engine.wanted().expect("a longer lease");
    rig.engine.set_durability(Durability::Written(longer));
    granted(&rig.send(one, &[]), 6);
    assert_eq!(rig.engine.wanted(), None);
}

#[test]
fn a_steady_load_writes_rarely() {
    let mut rig = limited(0, u64::MAX - 1);
    let one = rig.open();
    let mut write_count = 0;
    for request in 1..3_600 {
        // A long lease now and then, and mostly a short one.
        let lease = if request % 50 == 0 { 100 } else { 5 };
        let replies = rig.turn(one, &acquire(request, 0, lease, "k")).1;
        while let Some(wanted) = rig.engine.wanted() {
            write_count += 1;
            rig.engine.set_durability(Durability::Written(wanted));
        }
        let replies = [replies, rig.send(one, &[])].concat();
        let token = granted(&replies, request);
        rig.send(one, &release(request, token, "k"));
        rig.pass(SECOND);
    }
    assert!((2..10).contains(&write_count), "{write_count} writes in an hour");
}

/// Requests, time and a slow disk in random order.
struct Load {
    rig: Rig,
    random: u64,
    sessions: Vec<(SessionId, bool)>,
    /// The lease of each request. Its id is the index.
    leases: Vec<u8>,
    /// The request, the token and the time of each grant that was not released.
    grants: Vec<(usize, Token, Instant)>,
    /// What a successor would read if the server crashed now: one of these.
    disk: Persisted,
    writing: Option<Persisted>,
    /// The longest lease of the previous server, which may run until `active_from`.
    old_lease: u8,
    active_from: Instant,
}

impl Load {
    fn new(seed: u64) -> Self {
        let old_lease = if seed.is_multiple_of(2) { 0 } else { 100 };
        let active_from = Rig::new().now.after(lease_time(old_lease));
        let token_ceiling = TOKEN_FLOOR + TOKEN_BLOCK_SIZE;
        let disk = Persisted { lease_seconds_max: old_lease, token_ceiling };
        let mut rig = Rig::with(&EngineSettings { persisted: disk, active_from, ..settings() });

        let sessions = (0..3).map(|_| (rig.open(), false)).collect();
        let (leases, grants) = (vec![0], Vec::new());
        Self {
            rig,
            random: seed,
            sessions,
            leases,
            grants,
            disk,
            writing: None,
            old_lease,
            active_from,
        }
    }

    /// A number below `end`.
    fn choose(&mut self, end: usize) -> usize {
        self.random = self.random.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        (self.random >> 33) as usize % end
    }

    fn step(&mut self) {
        match self.choose(10) {
            0..4 => {
                let lease = [1, 5, 30, 100, 250][self.choose(5)];
                let (wait, key) = ([0, 20][self.choose(2)], ["a", "b", "c"][self.choose(3)]);
                let session = self.choose(3);
                if !self.sessions[session].1 {
                    self.leases.push(lease);
                    let request = self.leases.len() as u64 - 1;
                    self.turn(session, &acquire(request, wait, lease, key));
                }
            }
            4 if !self.grants.is_empty() => {
                let at = self.choose(self.grants.len());
                let (request, token, _) = self.grants.remove(at);
                // It holds one of these.
                for key in ["a", "b", "c"] {
                    self.turn(request % 3, &release(1, token, key));
                }
            }
            5 => {
                let seconds = self.choose(40) as u64;
                self.rig.pass(seconds * SECOND);
            }
            6 => self.rig.engine.set_durability(Durability::Failing),
            _ => match self.writing.take() {
                None => self.writing = self.rig.engine.wanted(),
                Some(written) => {
                    self.disk = written;
                    self.rig.engine.set_durability(Durability::Written(written));
                }
            },
        }
        (0..3).for_each(|session| self.turn(session, &[]));
    }

    fn turn(&mut self, session: usize, input: &[u8]) {
        let (id, is_stalled) = self.sessions[session];
        if is_stalled && !input.is_empty() {
            return;
        }
        let (turn, replies) = self.rig.turn(id, input);
        self.sessions[session].1 = turn == Turn::Stall;
        for reply in replies {
            if let Reply::Granted { request_id, token } = reply {
                self.grants.push((request_id.get() as usize, token, self.rig.now));
            }
        }
    }

    fn check(&self) {
        for disk in [Some(self.disk), self.writing].into_iter().flatten() {
            let is_waiting = self.rig.now < self.active_from;
            assert!(!is_waiting || self.old_lease <= disk.lease_seconds_max, "old lease: {disk:?}");

            for (request, token, granted_at) in &self.grants {
                let lease = self.leases[*request];
                let is_running = self.rig.now < granted_at.after(lease_time(lease));
                assert!(!is_running || lease <= disk.lease_seconds_max, "{lease} s: {disk:?}");
                assert!(token.get() <= disk.token_ceiling);
            }
        }
    }
}

#[test]
fn a_crash_at_any_time_finds_all_running_leases_covered() {
    let mut lease_sum = 0;
    for seed in 0..300 {
        let mut load = Load::new(seed);
        for _ in 0..300 {
            load.step();
            load.check();
        }
        lease_sum += u64::from(load.disk.lease_seconds_max);
    }
    assert!((3_000..72_000).contains(&lease_sum), "limits go up and down: {lease_sum}");
}

#[test]
fn a_stop_answers_waiters_and_leaves_the_grants_to_the_next_server() {
    let mut rig = limited(60, u64::MAX - 1);
    let (one, two) = (rig.open(), rig.open());
    let token = granted(&rig.send(one, &acquire(1, 0, 60, "a")), 1);
    granted(&rig.send(one, &acquire(2, 0, 30, "b")), 2);
    assert_eq!(rig.send(two, &acquire(1, 60, 30, "a")), []);
    assert_eq!(rig.turn(one, &acquire(3, 0, 200, "c")), (Turn::Stall, vec![]));
    rig.pass(20 * SECOND);
    rig.engine.shut_down(rig.now);
    let refused = |request| Reply::Refused { request_id: id(request), code: ErrorCode::NotActive };
    let end = Turn::End(EndReason::Shutdown);
    // This includes requests that arrive now, or that wait for the disk.
    let late = [acquire(2, 0, 30, "c"), release(3, token, "a")].concat();
    assert_eq!(rig.turn(two, &late), (end, vec![refused(1), refused(2), refused(3)]));
    assert_eq!(rig.turn(one, &[]), (end, vec![refused(3)]));
    rig.close(one);
    rig.close(two);
    let FinalState { persisted, lease_time_left, table, clients, stopped_at } =
        rig.engine.take_final_state(rig.now);
    assert_eq!((persisted.lease_seconds_max, table.grant_count()), (60, 2));
    assert_eq!((lease_time_left, stopped_at), (Duration::ZERO, rig.now));

    let now = rig.now;
    let mut rig = Rig { engine: Engine::continuing(&settings(), table, clients), now };
    let three = rig.open();
    assert_eq!(rig.send(three, &acquire(1, 0, 60, "b")), [timed_out(1)]);
    assert_eq!(rig.send(three, &release(2, token, "a")), [released(2)]);
    assert!(granted(&rig.send(three, &acquire(3, 0, 60, "a")), 3).get() > token.get() + 1);
}

#[test]
fn a_stop_takes_back_what_a_client_does_not_read() {
    let mut rig = Rig::new();
    let (one, two) = (rig.open(), rig.open());
    let token = granted(&rig.send(one, &acquire(1, 0, 60, "a")), 1);
    assert_eq!(rig.send(two, &acquire(1, 60, 30, "a")), []);
    assert_eq!(rig.send(one, &release(2, token, "a")), [released(2)]);
    rig.engine.shut_down(rig.now);
    rig.engine.set_backlog(two, Backlog::Moving, rig.now);
    assert_eq!(rig.engine.abandon_unread(), 1);
    let (turn, replies) = rig.turn(two, &[]);
    assert_eq!(turn, Turn::End(EndReason::ShutdownTime));
    let mut outgoing = Outgoing::default();
    replies.iter().for_each(|reply| outgoing.push(reply.encode().as_bytes()));
    rig.engine.close(two, &outgoing, rig.now);
    assert_eq!(rig.engine.take_final_state(rig.now).table.grant_count(), 0);
}

#[test]
fn the_final_state_covers_the_predecessors_leases() {
    let start = Instant::from_nanos(5 * SECOND).after_seconds(60);
    let mut rig = Rig::with(&EngineSettings { active_from: start, ..settings() });
    rig.pass(50 * SECOND);
    rig.engine.shut_down(rig.now);
    let stopped = rig.engine.take_final_state(rig.now);
    assert_eq!(stopped.lease_time_left, Duration::from_secs(10));
}
