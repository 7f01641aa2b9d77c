//! Clients that pipeline many requests, reuse request ids and exceed limits. Every request gets
//! exactly one reply, and no refused request is granted.

use crate::cluster::leader::leadership::Leadership;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::event::Event;
use crate::peer::ids::Incarnation;
use crate::requests::{Outgoing, Turn};
use std::collections::BTreeMap;
use ticketing_lock_core::SessionId;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{
    Reply, ReplyRules, RequestId, Step, Token, decode_reply, encode_acquire_set, encode_release_set,
};

const CONNECTION_COUNT: usize = 12;
/// Time until all nodes know a leader.
const START_MICROSECONDS: u64 = 3_000_000;
/// Intervals between two turns of a connection: while it sends, and while it only receives.
const SENDING_MICROSECONDS: u64 = 5_000;
const DRAINING_MICROSECONDS: u64 = 50_000;
/// Most input per turn.
const READ_SIZE_BYTES: usize = 16_384;

type Names = Vec<Vec<u8>>;

struct Connection {
    slot: u8,
    incarnation: Incarnation,
    session: SessionId,
    is_stalled: bool,
    reuses_ids: bool,
    /// Whether the requests have many long keys, which fills the pending operations quickly.
    has_long_requests: bool,
    last_id: u64,
    unread: Vec<u8>,
    /// The number of unanswered requests by id.
    open: BTreeMap<u64, u32>,
    requested_keys: BTreeMap<u64, Names>,
    held: Vec<(Token, Names)>,
}

struct PipelinedClients {
    simulation: Simulation,
    connections: Vec<Option<Connection>>,
    indeterminate_count: u64,
}

impl PipelinedClients {
    fn new(seed: u64) -> Self {
        let mut simulation = Simulation::new(seed, 3);
        simulation.run(START_MICROSECONDS);
        let connections = (0..CONNECTION_COUNT).map(|_| None).collect();
        Self { simulation, connections, indeterminate_count: 0 }
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.simulation.world.random.one_in(count)
    }

    /// The current leader, to which most connections go.
    fn leader(&self) -> Option<(u8, Incarnation)> {
        let slot = self.simulation.leader()?;
        let process = self.simulation.slots[usize::from(slot)].as_ref()?;
        Some((slot, process.incarnation))
    }

    fn open(&mut self) -> Option<Connection> {
        let (slot, _) = self.leader()?;
        let slot = if self.one_in(4) { (slot + 1) % 3 } else { slot };
        let random = self.simulation.world.random.number();
        let process = self.simulation.slots[usize::from(slot)].as_mut()?;
        Some(Connection {
            slot,
            incarnation: process.incarnation,
            session: process.engine.connect(random)?,
            is_stalled: false,
            reuses_ids: self.one_in(4),
            has_long_requests: self.one_in(6),
            last_id: 0,
            unread: Vec::new(),
            open: BTreeMap::new(),
            requested_keys: BTreeMap::new(),
            held: Vec::new(),
        })
    }

    fn names(&mut self, has_long_requests: bool) -> Names {
        let random = &mut self.simulation.world.random;
        let (count, width) = if has_long_requests { (15, 128) } else { (2, 8) };
        let mut names: Names = (0..count)
            .map(|at| format!("{at:02}-{:0>width$}", random.below(2)).into_bytes())
            .collect();
        names.iter_mut().for_each(|name| name.truncate(128));
        names.sort();
        names
    }

    fn send_request(&mut self, connection: &mut Connection) {
        let id = if connection.reuses_ids {
            1 + self.simulation.world.random.below(5)
        } else {
            connection.last_id + 1
        };
        connection.last_id = id;
        *connection.open.entry(id).or_default() += 1;
        let request_id = RequestId::new(id).expect("not 0");
        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        let frame = if let Some((token, names)) = connection.held.pop() {
            let names = names.iter().map(Vec::as_slice);
            encode_release_set(&mut buffer, request_id, token, names)
        } else {
            let names = self.names(connection.has_long_requests);
            let wait = self.simulation.world.random.below(3) as u8;
            connection.requested_keys.insert(id, names.clone());
            encode_acquire_set(&mut buffer, request_id, wait, 1, names.iter().map(Vec::as_slice))
        };
        connection.unread.extend_from_slice(frame.expect("valid"));
    }

    /// Runs one turn. Returns `None` if the connection ended.
    fn turn(&mut self, mut connection: Connection, may_hang_up: bool) -> Option<Connection> {
        let Connection { slot, incarnation, session, .. } = connection;
        let now = self.simulation.world.now;
        if self.simulation.process(slot, incarnation)?.paused_until > now {
            return Some(connection);
        }
        let size =
            if connection.is_stalled { 0 } else { connection.unread.len().min(READ_SIZE_BYTES) };
        let input: Vec<u8> = connection.unread.drain(..size).collect();
        let (mut turn, mut out) = (Turn::Serve, Vec::new());
        self.simulation.with(slot, incarnation, |process, now| {
            turn = process.engine.turn(session, &input, now, &mut out);
        });
        if !connection.reuses_ids {
            self.simulation.record_replies(incarnation, session, &out);
        }
        let mut rest = &out[..];
        let rules = ReplyRules::Cluster { voter_count: 3 };
        while let Step::Complete { value, size } = decode_reply(rest, rules).expect("frames") {
            rest = &rest[size..];
            self.receive(&mut connection, value);
        }
        connection.is_stalled = turn == Turn::Stall;
        let hangs_up = may_hang_up && self.one_in(1_000);
        if hangs_up || matches!(turn, Turn::End(_)) {
            let mut outgoing = Outgoing::default();
            outgoing.push(&out);
            let taken = if hangs_up { out.len() / 2 } else { out.len() };
            outgoing.mark_written(taken);
            self.simulation.with(slot, incarnation, |process, now| {
                process.engine.close(session, &outgoing, now);
            });
            return None;
        }
        Some(connection)
    }

    fn receive(&mut self, connection: &mut Connection, reply: Reply) {
        let Some(id) = reply.request_id().map(RequestId::get) else { return };
        let open = connection.open.get_mut(&id).filter(|open| **open > 0);
        *open.unwrap_or_else(|| panic!("{reply:?} answers no open request")) -= 1;
        match reply {
            Reply::GrantedSet { token, .. } => {
                connection.held.push((token, connection.requested_keys[&id].clone()));
            }
            Reply::Indeterminate { .. } => self.indeterminate_count += 1,
            _ => {}
        }
    }

    /// Runs one turn of every connection.
    fn step(&mut self, is_sending: bool) {
        for at in 0..CONNECTION_COUNT {
            let connection = self.connections[at].take();
            let connection =
                if is_sending { connection.or_else(|| self.open()) } else { connection };
            let Some(mut connection) = connection else { continue };
            if is_sending && connection.unread.is_empty() && self.one_in(3) {
                let count = if connection.has_long_requests { 60 } else { 8 };
                (0..count).for_each(|_| self.send_request(&mut connection));
                if self.one_in(200) {
                    connection.unread.push(u8::MAX);
                }
            }
            self.connections[at] = self.turn(connection, is_sending);
        }
        let pause = if is_sending { SENDING_MICROSECONDS } else { DRAINING_MICROSECONDS };
        self.simulation.run(pause);
    }

    /// The unanswered requests of every connection to this process.
    fn unanswered(&self, incarnation: Incarnation) -> Vec<&BTreeMap<u64, u32>> {
        let of_process = |connection: &&Connection| connection.incarnation == incarnation;
        let connections = self.connections.iter().flatten().filter(of_process);
        let waits = |open: &&BTreeMap<u64, u32>| open.values().any(|count| *count > 0);
        connections.map(|connection| &connection.open).filter(waits).collect()
    }
}

fn run(seed: u64) {
    let mut clients = PipelinedClients::new(seed);
    clients.simulation.is_faulting = true;
    clients.simulation.world.after(1, Event::Fault);
    (0..500).for_each(|_| clients.step(true));
    clients.simulation.is_faulting = false;
    // Until the cluster has recovered and every request is answered.
    (0..300).for_each(|_| clients.step(false));
    for process in clients.simulation.slots.iter().flatten() {
        assert_eq!(clients.unanswered(process.incarnation), [] as [&BTreeMap<u64, u32>; 0]);
    }
    clients.simulation.is_closing = true;
    clients.simulation.run(8_000_000);
    for process in clients.simulation.slots.iter().flatten() {
        let locks = process.view();
        let is_idle =
            |own: &Leadership| own.unanswered().is_empty() && own.proposals().count() == 0;
        assert!(locks.leadership.is_none_or(is_idle));
        assert_eq!(process.engine.sessions.in_flight_count(), 0);
        let table = locks.replica.table();
        table.check_invariants();
        assert_eq!((table.grant_count(), table.waiter_count()), (0, 0), "locks are left");
    }
    clients.simulation.check_records();
}

#[test]
fn pipelined_requests_are_answered_exactly_once_under_faults() {
    ticketing_test_models::seeds::run(3, run);
}

#[test]
fn a_planned_stop_leaves_no_pipelined_request_indeterminate() {
    for seed in 0..3 {
        let mut clients = PipelinedClients::new(seed);
        (0..100).for_each(|_| clients.step(true));
        let (leader, incarnation) = clients.leader().expect("nothing breaks");
        assert!(!clients.unanswered(incarnation).is_empty(), "seed {seed}: no open requests");
        clients.simulation.with(leader, incarnation, |process, now| {
            process.engine.begin_hand_over(now);
        });
        // The clients go on sending for a while, then only receive.
        (0..50).for_each(|_| clients.step(true));
        (0..50).for_each(|_| clients.step(false));
        assert_ne!(clients.simulation.leader(), Some(leader), "seed {seed}");
        assert_eq!(clients.unanswered(incarnation), [] as [&BTreeMap<u64, u32>; 0], "seed {seed}");
        assert_eq!(clients.indeterminate_count, 0, "seed {seed}");
    }
}
