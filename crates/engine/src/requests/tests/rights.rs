//! Applications that share a server.

use super::*;
use crate::requests::access::logins::{Login, LoginRefusal};
use crate::requests::access::rights::Rights;
use crate::requests::command::nonce;
use std::slice;
use std::sync::Arc;
use ticketing_lock_core::QueuePlace;
use ticketing_test_models::network::Random;
use ticketing_wire_codec::{ErrorCode, Withdrawal};

/// The keys of the application that must not be disturbed.
const THEIR_KEYS: [&str; 4] = ["shop/a", "shop/b", "shop/c", "shop/free"];
const OWN_KEYS: [&str; 4] = ["shop", "shop0/a", "sho/p", "\0"];
const OWN_PREFIXES: [&str; 3] = ["shop0", "sho/", "\0\0"];
const BATCH_COUNT: usize = 60;

/// A single server, or the leader of a cluster.
pub(crate) trait Server {
    fn log_in(&mut self, login: Login) -> SessionId;
    /// Returns when the input has had its effect.
    fn execute(&mut self, session: SessionId, input: &[u8]) -> Turn;
    fn disconnect(&mut self, session: SessionId);
    fn table(&self) -> &LockTable;
}

fn login(number: u8, name: &str, prefixes: &[&str], connection_count_max: Option<u32>) -> Login {
    let rights = Rights::new(name, prefixes.iter().copied(), connection_count_max);
    Login { token: [number; 32], rights: Some(Arc::new(rights)) }
}

/// A holder, its token, and whether its lease was renewed.
type Grant = (Owner, u64, bool);

/// The grant of each key, and its waiters in order.
fn lines(table: &LockTable) -> Vec<(Option<Grant>, Vec<Owner>)> {
    let now = Instant::from_nanos(0);
    let line = |key: &&str| {
        let holder = table.key_state(key.as_bytes(), now).and_then(|state| state.holder);
        let (mut waiters, start) = (Vec::new(), QueuePlace::default());
        table.visit_waiters(key.as_bytes(), start, u32::MAX, now, |it| waiters.push(it.owner));
        (holder.map(|holder| (holder.owner, holder.token, holder.is_long_hold)), waiters)
    };
    THEIR_KEYS.iter().map(line).collect()
}

/// A request of one who knows all about the other's locks except the nonces of its connections.
fn hostile_frame(random: &mut Random, request: u64, holders: &[Grant]) -> Vec<u8> {
    let mut pick = |count: usize| random.below(count as u64) as usize;
    let all = [THEIR_KEYS, OWN_KEYS].concat();
    let mut keys: Vec<_> = (0..4).map(|_| all[pick(all.len())]).collect();
    let key = keys[0];
    keys.sort_unstable();
    keys.dedup();
    let (owner, held, _) = holders[pick(holders.len())];
    let (held, wait) = (token(held + pick(3) as u64 - 1), [0, 1, 255][pick(3)]);
    let mut frame = match pick(8) {
        0 if keys.len() > 1 => acquire_set(request, wait, 250, &keys),
        1 if keys.len() > 1 => release_set(request, held, &keys),
        2 => release_set(request, held, &THEIR_KEYS[1..3]),
        3 => release(request, held, key),
        4 => {
            let guess = SessionId::new(owner.session.index(), random.number());
            let key = Withdrawal::key(&nonce(guess, 0));
            release(request, token(owner.request_id), str::from_utf8(&key).expect("ASCII"))
        }
        5 | 6 => renew(request, held, key),
        _ => acquire(request, wait, 250, key),
    };
    if random.one_in(8) {
        let at = random.below(frame.len() as u64) as usize;
        frame[at] = random.number() as u8;
    }
    frame
}

/// Whether random requests change a lock or a queue of another application.
pub(crate) fn disturbs(server: &mut impl Server, seed: u64, has_all_rights: bool) -> bool {
    let holder = server.log_in(login(1, "shop", &["shop/"], None));
    let waiter = server.log_in(login(1, "shop", &["shop/"], None));
    let input = [acquire(1, 255, 250, THEIR_KEYS[0]), acquire_set(2, 255, 250, &THEIR_KEYS[1..3])];
    for session in [holder, waiter] {
        assert_eq!(server.execute(session, &input.concat()), Turn::Serve);
    }
    let before = lines(server.table());
    let holders: Vec<_> = before.iter().filter_map(|(holder, _)| *holder).collect();
    assert!(holders.len() == 3 && before[0].1.len() == 1, "{before:?}");

    let other = login(2, "other", if has_all_rights { &[""] } else { &OWN_PREFIXES }, None);
    let mut random = Random::new(seed);
    let (mut session, mut request) = (server.log_in(other.clone()), 0);
    (0..BATCH_COUNT).any(|_| {
        let mut input = Vec::new();
        for _ in 0..=random.below(4) {
            request += 1;
            input.extend(hostile_frame(&mut random, request, &holders));
        }
        let turn = server.execute(session, &input);
        let is_changed = lines(server.table()) != before;
        if turn != Turn::Serve || random.one_in(10) {
            server.disconnect(session);
            session = server.log_in(other.clone());
        }
        is_changed || lines(server.table()) != before
    })
}

impl Server for Rig {
    fn log_in(&mut self, login: Login) -> SessionId {
        self.try_login(login).expect("there is room")
    }

    fn execute(&mut self, session: SessionId, input: &[u8]) -> Turn {
        self.turn(session, input).0
    }

    fn disconnect(&mut self, session: SessionId) {
        self.close(session);
    }

    fn table(&self) -> &LockTable {
        self.engine.table()
    }
}

impl Rig {
    fn try_login(&mut self, login: Login) -> Result<SessionId, LoginRefusal> {
        let session = self.engine.reserve(0x5E55_1011).expect("an index");
        self.engine.open_as(session, login).inspect_err(|_| self.engine.cancel(session))?;
        Ok(session)
    }

    fn review(&mut self, accepted: &[Login], grace_seconds: Option<u64>) {
        let find = |token: &[u8; 32]| accepted.iter().find(|it| it.token == *token).cloned();
        let grace = grace_seconds.map_or(Duration::MAX, Duration::from_secs);
        self.engine.review_logins(&find, grace, self.now);
    }
}

fn refused(request: u64) -> Reply {
    Reply::Refused { request_id: id(request), code: ErrorCode::BadKey }
}

#[test]
fn no_frame_of_one_application_changes_the_locks_of_another() {
    for seed in 0..200 {
        assert!(!disturbs(&mut Rig::with_long_holds(&settings()), seed, false), "seed {seed}");
    }
    assert!(disturbs(&mut Rig::new(), 0, true), "the requests are harmless anyway");
}

#[test]
fn a_foreign_key_is_refused_and_noted_with_the_name() {
    let mut rig = Rig::new();
    let (all, shop) = (rig.open(), rig.log_in(login(1, "shop", &["shop/"], None)));
    let held = granted(&rig.send(all, &acquire(1, 0, 9, "bank/a")), 1);
    granted(&rig.send(shop, &acquire(1, 0, 9, "shop/a")), 1);
    let input = [release(2, held, "bank/a"), acquire_set(3, 0, 9, &["shop/b", "zoo"])];
    assert_eq!(rig.send(shop, &input.concat()), [refused(2), refused(3)]);
    let foreign = rig.engine.foreign_keys();
    let (session, rights) = foreign.last.as_ref().expect("one was refused");
    assert_eq!((foreign.count, *session, rights.name()), (2, shop, "shop"));
    assert_eq!(foreign.key, b"zoo");
    assert_eq!(rig.send(all, &release(2, held, "bank/a")), [released(2)]);
}

#[test]
fn only_the_exact_shape_of_a_withdrawal_is_exempt() {
    let mut rig = Rig::new();
    let shop = rig.log_in(login(1, "shop", &["shop/"], None));
    let held = granted(&rig.send(shop, &acquire(1, 0, 9, "shop/a")), 1);
    let key = String::from_utf8(Withdrawal::key(&nonce(shop, 0)).to_vec()).expect("ASCII");
    let input = [acquire(2, 0, 9, &key), release(3, held, &key), release(4, token(1), &key[..32])];
    assert_eq!(rig.send(shop, &input.concat()), [refused(2), refused(3), refused(4)]);
    assert_eq!(rig.send(shop, &release(5, token(1), &key)), [released(5)]);
    assert_eq!(rig.engine.table().grant_count(), 0);
}

#[test]
fn a_renewal_needs_the_rights_to_all_keys_of_its_grant() {
    let mut rig = Rig::with_long_holds(&settings());
    let (all, shop) = (rig.open(), rig.log_in(login(1, "shop", &["shop/"], None)));
    let own = granted(&rig.send(shop, &acquire(1, 0, 9, "shop/a")), 1);
    let mixed = granted(&rig.send(all, &acquire_set(1, 0, 9, &["shop/b", "zoo"])), 1);
    let input = [renew(2, own, "shop/a"), renew(3, mixed, "shop/b"), renew(4, own, "bank")];
    assert_eq!(rig.send(shop, &input.concat()), [renewed(2), refused(3), refused(4)]);
    assert_eq!((rig.engine.foreign_keys().count, rig.engine.counters().long_holds), (2, 1));
}

#[test]
fn the_tokens_of_an_application_share_its_limit_of_connections() {
    let mut rig = Rig::new();
    let shop = |number| login(number, "shop", &["shop/"], Some(2));
    let first = rig.log_in(shop(1));
    rig.log_in(shop(2));
    assert!(matches!(rig.try_login(shop(1)), Err(LoginRefusal::Application(_))));
    rig.log_in(login(3, "bank", &["bank/"], Some(1)));
    rig.close(first);
    rig.log_in(shop(2));
}

#[test]
fn open_sessions_get_changed_rights_and_keep_those_of_a_removed_token() {
    let mut rig = Rig::new();
    let shop = rig.log_in(login(1, "shop", &["a"], None));
    rig.review(&[login(1, "shop", &["b"], None)], None);
    for request in [1, 3] {
        assert_eq!(rig.send(shop, &acquire(request, 0, 9, "a")), [refused(request)]);
        granted(&rig.send(shop, &acquire(request + 1, 0, 9, "b")), request + 1);
        rig.review(&[], None);
        rig.pass(3_600 * SECOND);
        rig.review(&[], None);
    }
}

#[test]
fn the_sessions_of_a_removed_token_end_after_the_grace() {
    let unlimited = |number| Login { token: [number; 32], rights: None };
    let shop = |number| login(number, "shop", &["a"], None);
    // During a rotation, both tokens have the same rights.
    for (old, new) in [(unlimited(1), shop(2)), (unlimited(1), unlimited(2)), (shop(1), shop(2))] {
        let mut rig = Rig::new();
        let (removed, kept) = (rig.log_in(old.clone()), rig.log_in(new.clone()));
        let also_removed = rig.log_in(old.clone());
        granted(&rig.send(removed, &acquire(1, 0, 250, "a")), 1);
        assert_eq!(rig.send(removed, &acquire(2, 255, 9, "a")), []);

        let (without, with) = ([new.clone()], [old, new]);
        // The grace begins again when the token is removed for the second time.
        for accepted in [&without[..], &with, &without, &without] {
            rig.pass(9 * SECOND);
            rig.review(accepted, Some(10));
            assert_eq!(rig.send(removed, &[]), []);
        }

        rig.pass(SECOND);
        rig.review(&without, Some(10));
        let turns = [removed, also_removed, kept].map(|session| rig.turn(session, &[]));
        let ended = (Turn::End(EndReason::Withdrawn), vec![]);
        assert_eq!(turns, [ended.clone(), ended, (Turn::Serve, vec![])], "{with:?}");
        let table = rig.engine.table();
        assert_eq!((table.grant_count(), table.waiter_count()), (1, 0));
    }
}

#[test]
fn a_token_that_leaves_its_application_widens_no_open_session() {
    let mut rig = Rig::new();
    let shop = rig.log_in(login(1, "shop", &["shop/"], None));
    let unlimited = Login { token: [1; 32], rights: None };
    let newer = rig.log_in(unlimited.clone());
    assert_eq!(rig.send(shop, &acquire(1, 0, 9, "bank/a")), [refused(1)]);
    rig.review(slice::from_ref(&unlimited), None);
    assert_eq!(rig.send(shop, &acquire(2, 0, 9, "bank/a")), [refused(2)]);
    rig.review(&[unlimited], Some(0));
    assert_eq!(rig.turn(shop, &[]).0, Turn::End(EndReason::Withdrawn));
    granted(&rig.send(newer, &acquire(1, 0, 9, "bank/a")), 1);
}
