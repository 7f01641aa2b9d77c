//! Chooses a connection for each request: the leader's if it is known, otherwise round-robin.
//!
//! A *lane* is the index of a connection. In a cluster it is the slot.

use crate::call::Call;
use crate::clock::Instant;
use crate::connect::Nonce;
use crate::error::Error;
use crate::sync::lock;
use std::sync::{Arc, Mutex};
use tokio::sync::{Notify, mpsc};
use tokio::time::timeout_at;

/// The stages of closing a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Open,
    /// New acquires are refused. Releases continue.
    Draining,
    /// All background tasks end.
    Closed,
}

/// A set of lanes.
#[derive(Clone, Copy, Default)]
pub(crate) struct LaneSet(u8);

/// The result of submitting a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Submission {
    /// The broker refuses such requests at this stage.
    Closed,
    /// No connection is usable.
    NoneUsable,
    /// The request is in the queue of this lane.
    Queued(usize),
}

/// A usable connection.
struct Connection {
    /// Unlimited, so that no release is refused. Each ticket has at most a few requests in it, and
    /// pending acquires are limited.
    requests: mpsc::UnboundedSender<Arc<Call>>,
    nonce: Nonce,
    /// Whether the server confirmed the last withdrawal. True until it has answered one.
    confirms_withdrawals: bool,
}

struct State {
    lanes: Vec<Option<Connection>>,
    /// The slot last named by `M` or `L`. Single mode has none.
    leader: Option<usize>,
    /// The next lane in round-robin order.
    next: usize,
    /// Whether the last completed handshake was refused.
    is_refused: bool,
    /// Why the last connection failed.
    reason: String,
    stage: Stage,
}

/// The connections of a broker.
pub(crate) struct Pool {
    state: Mutex<State>,
    /// Notified when a connection becomes usable or the stage changes.
    changed: Notify,
    /// For each lane, notified when a server names it as the leader while it is not connected.
    named: Box<[Notify]>,
}

impl LaneSet {
    pub(crate) fn insert(&mut self, lane: usize) {
        self.0 |= 1 << lane;
    }

    fn contains(self, lane: usize) -> bool {
        self.0 & 1 << lane != 0
    }
}

impl Pool {
    /// Creates a pool without usable connections. `addresses` appears in error messages.
    pub(crate) fn new(lane_count: usize, addresses: &str) -> Self {
        let state = State {
            lanes: (0..lane_count).map(|_| None).collect(),
            leader: None,
            next: 0,
            is_refused: false,
            reason: format!(
                "{addresses}: no answer yet; check the address, and that both sides use TLS or \
                 neither"
            ),
            stage: Stage::Open,
        };
        let named = (0..lane_count).map(|_| Notify::new()).collect();
        Self { state: Mutex::new(state), changed: Notify::new(), named }
    }

    /// Puts the request into a connection's queue. Prefers lanes outside `avoid`.
    pub(crate) fn submit(&self, call: &Arc<Call>, avoid: LaneSet) -> Submission {
        let mut state = lock(&self.state);
        let stage_max = if call.kind().is_acquire() { Stage::Open } else { Stage::Draining };
        if state.stage > stage_max {
            return Submission::Closed;
        }
        let (leader, first, count) = (state.leader, state.next, state.lanes.len());
        for is_avoided in [false, true] {
            let fits = |lane| avoid.contains(lane) == is_avoided;
            if let Some(lane) = leader
                && fits(lane)
                && state.try_queue(lane, call)
            {
                return Submission::Queued(lane);
            }
            for lane in (0..count).map(|step| (first + step) % count) {
                if fits(lane) && state.try_queue(lane, call) {
                    state.next = (lane + 1) % count;
                    return Submission::Queued(lane);
                }
            }
        }
        Submission::NoneUsable
    }

    /// Puts a withdrawal into the queue of the connection that it names. Returns whether the server
    /// is expected to confirm it. This holds too if the connection has ended.
    pub(crate) fn withdraw(&self, nonce: &Nonce, withdrawal: &Arc<Call>) -> bool {
        let state = lock(&self.state);
        state.lanes.iter().flatten().find(|connection| connection.nonce == *nonce).is_none_or(
            |connection| connection.try_queue(withdrawal) && connection.confirms_withdrawals,
        )
    }

    /// Records whether the server of this connection confirmed a withdrawal.
    pub(crate) fn withdrawal_answered(&self, lane: usize, is_confirmed: bool) {
        if let Some(connection) = &mut lock(&self.state).lanes[lane] {
            connection.confirms_withdrawals = is_confirmed;
        }
    }

    /// Waits until a connection is usable or the broker is past `stage_max`. Returns false if the
    /// deadline passes first.
    pub(crate) async fn wait_usable(&self, stage_max: Stage, deadline: Instant) -> bool {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            // Register first, so that no notification is missed.
            changed.as_mut().enable();
            {
                let state = lock(&self.state);
                if state.is_usable() || state.stage > stage_max {
                    return true;
                }
            }
            if timeout_at(deadline, changed).await.is_err() {
                return false;
            }
        }
    }

    pub(crate) fn is_usable(&self) -> bool {
        lock(&self.state).is_usable()
    }

    pub(crate) fn stage(&self) -> Stage {
        lock(&self.state).stage
    }

    /// Moves to this stage, unless the pool is already past it.
    pub(crate) fn advance(&self, stage: Stage) {
        let mut state = lock(&self.state);
        state.stage = state.stage.max(stage);
        drop(state);
        self.changed.notify_waiters();
    }

    /// Returns the error of a call that found no usable connection.
    pub(crate) fn unreachable(&self) -> Error {
        let state = lock(&self.state);
        if state.is_refused {
            Error::Unauthorized
        } else {
            Error::NotConnected { reason: state.reason.clone() }
        }
    }

    /// Adds a connection after its handshake.
    pub(crate) fn connected(
        &self,
        lane: usize,
        requests: mpsc::UnboundedSender<Arc<Call>>,
        nonce: Nonce,
    ) {
        let mut state = lock(&self.state);
        state.lanes[lane] = Some(Connection { requests, nonce, confirms_withdrawals: true });
        state.is_refused = false;
        drop(state);
        self.changed.notify_waiters();
    }

    /// Removes a connection that has ended.
    pub(crate) fn disconnected(&self, lane: usize, reason: String) {
        let mut state = lock(&self.state);
        state.lanes[lane] = None;
        state.reason = reason;
        drop(state);
        self.forget_leader(lane);
    }

    /// Records a failed attempt to connect. `is_refused` is set if the server refused the token.
    pub(crate) fn connect_failed(&self, is_refused: bool, reason: String) {
        let mut state = lock(&self.state);
        state.is_refused |= is_refused;
        state.reason = reason;
    }

    /// Stores the leader from an `M` or `L` reply. `None` if the server knows no leader.
    pub(crate) fn set_leader(&self, leader: Option<usize>) {
        let mut state = lock(&self.state);
        state.leader = leader;
        if let Some(lane) = leader.filter(|lane| state.lanes[*lane].is_none()) {
            drop(state);
            self.named[lane].notify_waiters();
        }
    }

    /// Waits until a server names this lane as the leader.
    pub(crate) async fn named(&self, lane: usize) {
        self.named[lane].notified().await;
    }

    /// Forgets the leader if it is this slot.
    pub(crate) fn forget_leader(&self, lane: usize) {
        let mut state = lock(&self.state);
        if state.leader == Some(lane) {
            state.leader = None;
        }
    }
}

impl State {
    fn is_usable(&self) -> bool {
        self.lanes.iter().any(Option::is_some)
    }

    fn try_queue(&self, lane: usize, call: &Arc<Call>) -> bool {
        self.lanes[lane].as_ref().is_some_and(|connection| connection.try_queue(call))
    }
}

impl Connection {
    fn try_queue(&self, call: &Arc<Call>) -> bool {
        call.queue();
        self.requests.send(Arc::clone(call)).is_ok()
    }
}
