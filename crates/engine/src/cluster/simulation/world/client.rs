//! A simulated client with a connection to every slot and one lock at a time. Checks all replies.

mod outcomes;
mod renewals;

use super::call::{Call, hint, names, withdrawal_frame};
use super::probes::Probes;
use crate::cluster::simulation::checks::invariants::{Arrival, Held};
use std::collections::BTreeMap;
use ticketing_lock_core::{Owner, SessionId};
use ticketing_test_models::network::Random;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{
    ErrorCode, Reply, ReplyRules, RequestId, Step, Token, decode_reply, encode_release,
    encode_release_set,
};

/// Longest requested lease, in seconds.
const LEASE_SECONDS_MAX: u64 = 3;
/// The lease requested while the cluster is stable, in seconds. It is longer than the rest of the
/// simulation, so a grant that is never released nor reclaimed is detected.
const LEASE_SECONDS_WHEN_STABLE: u64 = 60;

/// How late a reply may arrive, in microseconds: during faults, and while the cluster is stable.
const LATENESS_MAX: u64 = 15_000_000;
const LATENESS_WHEN_STABLE_MAX: u64 = 500_000;
/// A request and its timeout each wait for an earlier entry and then for their own.
const MESSAGES_PER_REPLY_MAX: u64 = 8;

#[derive(Clone, Debug)]
enum Activity {
    Idle,
    Acquiring(Acquiring),
    Cancelling(Cancelling),
    /// The connection of the acquire is closed. It has to be withdrawn over another one.
    Lost {
        request: Owner,
        since: u64,
        /// The slot and the id of the withdrawal that has no answer yet.
        asked: Option<(u8, u64)>,
    },
    Holding {
        held: Held,
    },
    /// The release was refused and has to be repeated.
    Refused {
        held: Held,
    },
    Releasing {
        slot: u8,
        id: u64,
        sent: u64,
        held: Held,
    },
    Renewing {
        slot: u8,
        id: u64,
        sent: u64,
        held: Held,
    },
}

/// An open acquire.
#[derive(Clone, Debug)]
struct Acquiring {
    slot: u8,
    id: u64,
    keys: u8,
    sent: u64,
    lease: u64,
    wait: u64,
    arrival: Arrival,
    is_hinted: bool,
}

/// An acquire that was withdrawn on its own connection. Both requests are answered there.
#[derive(Clone, Debug)]
struct Cancelling {
    acquiring: Acquiring,
    since: u64,
    /// The id of the withdrawal.
    withdrawal: u64,
    acquire_reply: Option<Reply>,
    withdrawal_reply: Option<Reply>,
}

const fn reply_rules(voter_count: u8) -> ReplyRules {
    if voter_count == 1 { ReplyRules::Single } else { ReplyRules::Cluster { voter_count } }
}

/// What the client does next.
pub(crate) enum ClientAction {
    /// Send these bytes to the slot.
    Send(u8, Vec<u8>),
    Wait,
}

pub(crate) struct Client {
    activity: Activity,
    /// `None` unless the run has a timeline.
    outcomes: Option<outcomes::Outcomes>,
    /// The last call, unless it was granted, timed out, refused for good or cancelled.
    call: Option<Call>,
    /// `None` if the client makes no long holds.
    plan: Option<renewals::Plan>,
    pub(crate) leader: Option<u8>,
    slot_count: u8,
    next_slot: u8,
    /// Whether the client knows withdrawals and hints.
    pub(crate) withdraws: bool,
    /// Until then its process is frozen: it sends nothing, and reads no further replies.
    pub(crate) thaws_at: u64,
    /// Its longest waits and leases are so many times the usual ones.
    pub(crate) stretch: u64,
    /// The open connections, by slot. Their hello contains the session's id.
    sessions: Vec<Option<SessionId>>,
    /// The next request id of each connection, by slot.
    next_id: Vec<u64>,
    /// The reply to each request of the current connections.
    answered: BTreeMap<(u8, u64), Reply>,
    buffers: Vec<Vec<u8>>,
    /// When the last replies of each slot arrive.
    replies_until: Vec<u64>,
    /// The probes of each connection, by slot.
    probes: Vec<Probes>,
    pub(crate) granted_count: u64,
    pub(crate) renewed_count: u64,
    pub(crate) moved_count: u64,
    pub(crate) indeterminate_count: u64,
    pub(crate) withdrawn_count: u64,
    /// Grants received since the last check.
    pub(crate) reported: Vec<Held>,
    /// Grants that ended since the last check.
    pub(crate) ended: Vec<Held>,
}

impl Client {
    pub(crate) fn new(slot_count: u8, withdraws: bool) -> Self {
        Self {
            activity: Activity::Idle,
            outcomes: None,
            call: None,
            plan: None,
            leader: None,
            slot_count,
            next_slot: 0,
            withdraws,
            thaws_at: 0,
            stretch: 1,
            sessions: vec![None; usize::from(slot_count)],
            next_id: vec![1; usize::from(slot_count)],
            answered: BTreeMap::new(),
            buffers: vec![Vec::new(); usize::from(slot_count)],
            replies_until: vec![0; usize::from(slot_count)],
            probes: (0..slot_count).map(|_| Probes::default()).collect(),
            granted_count: 0,
            renewed_count: 0,
            moved_count: 0,
            indeterminate_count: 0,
            withdrawn_count: 0,
            reported: Vec::new(),
            ended: Vec::new(),
        }
    }

    /// Chooses the next action. The cluster has been without faults since `stable_since`.
    /// `distance` is the time that a message between nodes takes.
    pub(crate) fn act(
        &mut self,
        now: u64,
        stable_since: u64,
        distance: u64,
        random: &mut Random,
    ) -> ClientAction {
        let when_stable = LATENESS_WHEN_STABLE_MAX + MESSAGES_PER_REPLY_MAX * distance;
        let thaws_at = self.thaws_at;
        let lateness_max = |sent| {
            let by_faults = stable_since.saturating_sub(sent).min(LATENESS_MAX);
            thaws_at.saturating_sub(sent) + by_faults + when_stable
        };
        if let Some(action) = self.keep_holding(now, now >= stable_since, random) {
            return action;
        }
        match self.activity.clone() {
            Activity::Idle => self.acquire(now, now >= stable_since, random),
            Activity::Holding { held } if now >= held.until => {
                self.tell(now, || format!("leaves {} to expire", held.name()));
                self.ended.push(held);
                self.activity = Activity::Idle;
                ClientAction::Wait
            }
            // Some locks are held until their lease ends.
            Activity::Holding { held }
                if (now >= stable_since || held.token % 3 > 0) && random.one_in(3) =>
            {
                self.release(now, held)
            }
            Activity::Acquiring(Acquiring { sent, wait, .. }) => {
                // Clocks of nodes may run 10 % slow.
                let end = sent + wait * 1_000_000 * 10 / 9 + lateness_max(sent);
                assert!(now < end, "no answer to {:?} at {now}", self.activity);
                if self.withdraws && random.one_in(8) {
                    self.cancel(now)
                } else if self.withdraws && random.one_in(3) {
                    self.probe(now)
                } else {
                    ClientAction::Wait
                }
            }
            Activity::Lost { request, since, asked: None } => {
                // After faults, all nodes may refuse it for as long as old leases run.
                self.withdraw(request, if since >= stable_since { since } else { now })
            }
            // A single server withdraws nothing while its disk fails, so the acquire keeps waiting.
            Activity::Cancelling(Cancelling {
                since,
                withdrawal_reply: Some(Reply::Refused { .. }),
                ..
            }) if since < stable_since && now < since + LATENESS_MAX => ClientAction::Wait,
            Activity::Cancelling(Cancelling { since: sent, .. })
            | Activity::Lost { since: sent, .. }
            | Activity::Releasing { sent, .. }
            | Activity::Renewing { sent, .. } => {
                let end = sent + lateness_max(sent);
                assert!(now < end, "no answer to {:?} at {now}", self.activity);
                ClientAction::Wait
            }
            Activity::Refused { held } => self.release(now, held),
            Activity::Holding { .. } => ClientAction::Wait,
        }
    }

    /// Whether the client has no lock and no open request.
    pub(crate) fn is_idle(&self) -> bool {
        matches!(self.activity, Activity::Idle)
    }

    /// Whether the client can lose its connections at any time without leaving a lock behind.
    pub(crate) fn may_disconnect(&self) -> bool {
        self.withdraws || !matches!(self.activity, Activity::Releasing { .. })
    }

    /// Notes that the slot's process has read the client's request, which the client may have
    /// cancelled in the meantime.
    pub(crate) fn arrived(&mut self, slot: u8, arrival: Arrival) {
        if let Activity::Acquiring(acquiring) | Activity::Cancelling(Cancelling { acquiring, .. }) =
            &mut self.activity
            && acquiring.slot == slot
            && acquiring.arrival == Arrival::default()
        {
            acquiring.arrival = arrival;
        }
    }

    fn slot(&mut self) -> u8 {
        self.leader.unwrap_or_else(|| {
            self.next_slot = (self.next_slot + 1) % self.slot_count;
            self.next_slot
        })
    }

    fn id(&mut self, slot: u8) -> u64 {
        let id = &mut self.next_id[usize::from(slot)];
        *id += 1;
        *id - 1
    }

    fn acquire(&mut self, now: u64, is_stable: bool, random: &mut Random) -> ClientAction {
        let slot = self.slot();
        let again = self.call.filter(|call| self.withdraws && now < call.until);
        let call =
            *self.call.insert(again.unwrap_or_else(|| Call::choose(now, self.stretch, random)));
        let hint = again.map_or_else(Vec::new, |call| hint(self.id(slot), call.first, now));
        let lease = if is_stable {
            LEASE_SECONDS_WHEN_STABLE
        } else {
            1 + random.below(LEASE_SECONDS_MAX * self.stretch)
        };
        let (id, keys, wait) = (self.id(slot), call.keys, call.wait_seconds(now));
        let (arrival, is_hinted) = (Arrival::default(), again.is_some());
        let acquiring = Acquiring { slot, id, keys, sent: now, lease, wait, arrival, is_hinted };
        self.activity = Activity::Acquiring(acquiring);
        ClientAction::Send(slot, [hint, call.acquire(id, lease, now)].concat())
    }

    /// Withdraws the open acquire on its own connection.
    fn cancel(&mut self, now: u64) -> ClientAction {
        let Activity::Acquiring(acquiring) = self.activity.clone() else { unreachable!() };
        let Some(session) = self.sessions[usize::from(acquiring.slot)] else {
            return ClientAction::Wait;
        };
        self.call = None;
        let withdrawal = self.id(acquiring.slot);
        let frame = withdrawal_frame(withdrawal, Owner { session, request_id: acquiring.id });
        let slot = acquiring.slot;
        self.activity = Activity::Cancelling(Cancelling {
            acquiring,
            since: now,
            withdrawal,
            acquire_reply: None,
            withdrawal_reply: None,
        });
        ClientAction::Send(slot, frame)
    }

    /// Asks whether the open acquire is still undecided.
    fn probe(&mut self, now: u64) -> ClientAction {
        let Activity::Acquiring(Acquiring { slot, .. }) = self.activity else { unreachable!() };
        let Some(session) = self.sessions[usize::from(slot)] else { return ClientAction::Wait };
        let request_id = self.id(slot);
        self.probes[usize::from(slot)].sent(request_id, now);
        ClientAction::Send(slot, withdrawal_frame(request_id, Owner { session, request_id }))
    }

    /// Returns when replies arrive that the network could deliver at `time`. They arrive in order.
    pub(crate) fn receives_at(&mut self, slot: u8, time: u64) -> u64 {
        let until = &mut self.replies_until[usize::from(slot)];
        *until = time.max(*until).max(self.thaws_at);
        *until
    }

    /// Withdraws a request whose connection is closed.
    fn withdraw(&mut self, request: Owner, since: u64) -> ClientAction {
        let slot = self.slot();
        let id = self.id(slot);
        self.activity = Activity::Lost { request, since, asked: Some((slot, id)) };
        ClientAction::Send(slot, withdrawal_frame(id, request))
    }

    fn release(&mut self, now: u64, mut held: Held) -> ClientAction {
        let slot = self.slot();
        let id = self.id(slot);
        // The client does not rely on the lock from here on.
        held.until = held.until.min(now);
        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        let request_id = RequestId::new(id).expect("from 1");
        let token = Token::new(held.token).expect("granted");
        let names = names(held.keys);
        let frame = match &names[..] {
            [name] => encode_release(&mut buffer, request_id, token, name),
            _ => {
                encode_release_set(&mut buffer, request_id, token, names.iter().map(Vec::as_slice))
            }
        };
        self.activity = Activity::Releasing { slot, id, sent: now, held };
        ClientAction::Send(slot, frame.expect("valid").to_vec())
    }

    /// Stops the work under the lock with this token, if the client has it and no open request. The
    /// client neither releases nor renews that lock afterwards.
    pub(crate) fn stop_holding(&mut self, token: u64, now: u64) {
        if let Activity::Holding { mut held } = self.activity.clone()
            && held.token == token
        {
            self.tell(now, || format!("is stopped while it holds {}", held.name()));
            held.until = held.until.min(now);
            self.ended.push(held);
            self.activity = Activity::Idle;
        }
    }

    /// Notes that a new connection was opened for the next request.
    pub(crate) fn connected(&mut self, slot: u8, session: SessionId) {
        self.sessions[usize::from(slot)] = Some(session);
        self.buffers[usize::from(slot)].clear();
        self.answered.retain(|(of, _), _| *of != slot);
    }

    /// Notes the end of a connection. Its open request may have taken effect.
    pub(crate) fn disconnected(&mut self, slot: u8, now: u64) {
        self.tell_disconnection(now, slot);
        let session = self.sessions[usize::from(slot)].take();
        self.buffers[usize::from(slot)].clear();
        self.next_id[usize::from(slot)] = 1;
        self.probes[usize::from(slot)] = Probes::default();
        self.answered.retain(|(of, _), _| *of != slot);
        if self.leader == Some(slot) {
            self.leader = None;
        }
        match self.activity.clone() {
            Activity::Acquiring(acquiring) | Activity::Cancelling(Cancelling { acquiring, .. })
                if acquiring.slot == slot =>
            {
                self.lose(session, acquiring.id, now);
            }
            Activity::Lost { request, since, asked: Some((of, _)) } if of == slot => {
                self.activity = Activity::Lost { request, since, asked: None };
            }
            Activity::Renewing { slot: of, held, .. } if of == slot => {
                self.activity = Activity::Holding { held };
            }
            Activity::Releasing { slot: of, held, .. } if of == slot => {
                self.activity = if self.withdraws {
                    Activity::Refused { held }
                } else {
                    self.ended.push(held);
                    Activity::Idle
                };
            }
            _ => {}
        }
    }

    /// Notes that the fate of a request on a closed connection is unknown.
    fn lose(&mut self, session: Option<SessionId>, request_id: u64, now: u64) {
        self.activity = match session.filter(|_| self.withdraws) {
            Some(session) => {
                Activity::Lost { request: Owner { session, request_id }, since: now, asked: None }
            }
            None => {
                // Without a session nothing was sent.
                self.indeterminate_count += u64::from(session.is_some());
                Activity::Idle
            }
        };
    }

    /// The slot whose connection the client closes, because an acquire there is indeterminate.
    pub(crate) fn gives_up(&self) -> Option<u8> {
        match &self.activity {
            Activity::Cancelling(Cancelling {
                acquiring,
                acquire_reply: Some(Reply::Indeterminate { .. }),
                ..
            }) => Some(acquiring.slot),
            _ => None,
        }
    }

    /// Handles reply bytes.
    pub(crate) fn receive(&mut self, slot: u8, bytes: &[u8], now: u64) {
        let mut buffer = std::mem::take(&mut self.buffers[usize::from(slot)]);
        buffer.extend_from_slice(bytes);
        let mut at = 0;
        let rules = reply_rules(self.slot_count);
        while let Step::Complete { value, size } =
            decode_reply(&buffer[at..], rules).expect("a server sends whole, valid frames")
        {
            at += size;
            let is_of_cluster = matches!(
                value,
                Reply::Indeterminate { .. }
                    | Reply::Moved { .. }
                    | Reply::Refused { code: ErrorCode::NoLeader, .. }
            );
            assert!(self.slot_count > 1 || !is_of_cluster, "a single server sends {value:?}");
            self.reply(slot, value, now);
        }
        buffer.drain(..at);
        self.buffers[usize::from(slot)] = buffer;
    }

    fn reply(&mut self, slot: u8, reply: Reply, now: u64) {
        let Some(request_id) = reply.request_id() else {
            if let Reply::Leader { leader } = reply {
                self.leader = leader.map(|leader| leader.get());
            }
            return;
        };
        self.tell_reply(now, slot, request_id.get(), reply);
        let before = self.answered.insert((slot, request_id.get()), reply);
        assert_eq!(before, None, "answered twice: {before:?}, then {reply:?}");
        if self.renewal_answered(slot, reply, now) {
            return;
        }
        // Any other answer to a hint finds no open request.
        let answers_hint = matches!(reply, Reply::Refused { code: ErrorCode::BadKey, .. });
        if answers_hint || self.probes[usize::from(slot)].answered(request_id.get(), reply) {
            return;
        }
        match self.activity.clone() {
            Activity::Acquiring(acquiring)
                if acquiring.slot == slot && acquiring.id == request_id.get() =>
            {
                if self.withdraws && matches!(reply, Reply::Indeterminate { .. }) {
                    let (acquire_reply, withdrawal_reply) = (Some(reply), None);
                    self.activity = Activity::Cancelling(Cancelling {
                        acquiring,
                        since: now,
                        withdrawal: 0,
                        acquire_reply,
                        withdrawal_reply,
                    });
                } else {
                    self.activity = Activity::Idle;
                    self.acquired(reply, &acquiring, now);
                }
            }
            Activity::Cancelling(mut cancelling) if cancelling.acquiring.slot == slot => {
                if cancelling.acquiring.id == request_id.get() {
                    cancelling.acquire_reply = Some(reply);
                } else {
                    assert_eq!(cancelling.withdrawal, request_id.get(), "{reply:?}");
                    cancelling.withdrawal_reply = Some(reply);
                }
                self.cancelled(cancelling, now);
            }
            Activity::Lost { request, since, asked: Some(asked) }
                if asked == (slot, request_id.get()) =>
            {
                self.answered_withdrawal(reply, request, since);
            }
            Activity::Releasing { slot: of, id, held, .. }
                if of == slot && id == request_id.get() =>
            {
                self.activity = Activity::Idle;
                self.released(reply, held);
            }
            other => panic!("{reply:?} answers no open request: {other:?}"),
        }
    }

    /// Ends the cancellation once both requests are answered.
    fn cancelled(&mut self, cancelling: Cancelling, now: u64) {
        let (Some(acquire_reply), Some(withdrawal_reply)) =
            (cancelling.acquire_reply, cancelling.withdrawal_reply)
        else {
            self.activity = Activity::Cancelling(cancelling);
            return;
        };
        self.withdrawn_count += u64::from(matches!(withdrawal_reply, Reply::Released { .. }));
        if let Reply::Indeterminate { .. } = acquire_reply {
            self.activity = Activity::Cancelling(cancelling);
            return;
        }
        self.activity = Activity::Idle;
        // A withdrawn request times out at once.
        self.acquired(acquire_reply, &Acquiring { wait: 0, ..cancelling.acquiring }, now);
        if let Activity::Holding { mut held } = self.activity.clone() {
            // The caller never gets it, so it is released unless that has happened already.
            held.until = held.from;
            self.activity = Activity::Refused { held };
        }
    }

    fn answered_withdrawal(&mut self, reply: Reply, request: Owner, since: u64) {
        self.activity = Activity::Lost { request, since, asked: None };
        match reply {
            Reply::Released { .. } => {
                self.withdrawn_count += 1;
                self.activity = Activity::Idle;
            }
            // Some node does not know withdrawals yet.
            Reply::NotHeld { .. } => {
                self.indeterminate_count += 1;
                self.activity = Activity::Idle;
            }
            Reply::Moved { leader, .. } => self.leader = leader.map(|leader| leader.get()),
            Reply::Indeterminate { .. }
            | Reply::Refused { code: ErrorCode::NoLeader | ErrorCode::NotActive, .. } => {
                self.leader = None;
            }
            other => panic!("{other:?} does not answer a withdrawal"),
        }
    }

    fn released(&mut self, reply: Reply, held: Held) {
        match reply {
            Reply::Moved { leader, .. } => {
                self.leader = leader.map(|leader| leader.get());
                self.activity = Activity::Refused { held };
            }
            Reply::Refused { code: ErrorCode::NoLeader | ErrorCode::NotActive, .. } => {
                self.leader = None;
                self.activity = Activity::Refused { held };
            }
            Reply::Indeterminate { .. }
            | Reply::NotHeld { .. }
            | Reply::Released { .. }
            | Reply::ReleasedSet { .. } => self.ended.push(held),
            other => panic!("{other:?} does not answer a release"),
        }
    }

    fn acquired(&mut self, reply: Reply, request: &Acquiring, now: u64) {
        let Acquiring { slot, keys, sent, lease, wait, arrival, is_hinted, .. } = *request;
        self.call.take_if(|_| !matches!(reply, Reply::Moved { .. } | Reply::Refused { .. }));
        match reply {
            Reply::Granted { token, .. } | Reply::GrantedSet { token, .. } => {
                let is_set = matches!(reply, Reply::GrantedSet { .. });
                assert_eq!(is_set, keys.count_ones() > 1, "{reply:?} answers {request:?}");
                self.granted_count += 1;
                let granted_after = self.probes[usize::from(slot)].granted_after(sent);
                let until = (granted_after + lease * 1_000_000).max(now);
                let (token, lease) = (token.get(), lease * 1_000_000);
                let held = Held { keys, token, arrival, is_hinted, sent, lease, from: now, until };
                self.reported.push(held.clone());
                if until > now {
                    self.activity = Activity::Holding { held };
                } else {
                    self.ended.push(held);
                }
            }
            Reply::TimedOut { .. } => {
                // Clocks of nodes may run 10 % fast.
                assert!(now + 1_000 >= sent + wait * 900_000, "timed out early");
            }
            Reply::Moved { leader, .. } => {
                self.moved_count += 1;
                self.leader = leader.map(|leader| leader.get());
            }
            Reply::Indeterminate { .. } => {
                self.indeterminate_count += 1;
                self.leader = None;
            }
            Reply::Refused { code: ErrorCode::NoLeader | ErrorCode::NotActive, .. } => {
                self.leader = None;
            }
            Reply::Busy { .. } => {}
            other => panic!("{other:?} does not answer an acquire"),
        }
    }

    /// The slot that has to answer the open request.
    pub(crate) fn waits_for(&self) -> Option<u8> {
        match self.activity {
            Activity::Acquiring(Acquiring { slot, .. })
            | Activity::Releasing { slot, .. }
            | Activity::Renewing { slot, .. } => Some(slot),
            Activity::Cancelling(Cancelling { acquiring: Acquiring { slot, .. }, .. })
            | Activity::Lost { asked: Some((slot, _)), .. } => Some(slot),
            Activity::Idle
            | Activity::Holding { .. }
            | Activity::Lost { asked: None, .. }
            | Activity::Refused { .. } => None,
        }
    }

    /// The lock that the client relies on.
    pub(crate) fn holding(&self) -> Option<&Held> {
        match &self.activity {
            Activity::Holding { held } | Activity::Renewing { held, .. } => Some(held),
            _ => None,
        }
    }
}
