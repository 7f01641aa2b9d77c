//! The connections between clients and processes.

use super::client::ClientAction;
use super::event::Event;
use super::{CLIENT_PAUSE, Simulation};
use crate::cluster::simulation::checks::invariants::Arrival;
use crate::cluster::simulation::checks::places::Moment;
use crate::cluster::simulation::faults::severed::NOTICE_MICROSECONDS_MAX;
use crate::cluster::simulation::timeline::{Seconds, tell};
use crate::peer::ids::Incarnation;
use crate::requests::{Backlog, EndReason, Outgoing, Turn};
use ticketing_lock_core::{Owner, SessionId};
use ticketing_wire_codec::{Reply, ReplyRules, Step, decode_reply};

impl Simulation {
    /// Whether the client's connection is still open. Bytes of an earlier one are lost.
    pub(crate) fn is_connected(
        &mut self,
        slot: u8,
        incarnation: Incarnation,
        client: usize,
        session: SessionId,
    ) -> bool {
        let process = self.process(slot, incarnation);
        process.is_some_and(|process| process.sessions.get(&client) == Some(&session))
    }

    pub(crate) fn client(&mut self, client: usize) {
        let pause = CLIENT_PAUSE / 2 + self.world.random.below(CLIENT_PAUSE);
        self.world.after(pause, Event::Client { client });
        let now = self.world.now;
        if self.is_closing && self.clients[client].is_idle() || now < self.clients[client].thaws_at
        {
            return;
        }
        let is_known = self.clients[client].withdraws || self.replies_in_flight[client] == 0;
        let may_hang_up = self.may_hang_up(client) && (self.is_faulting || is_known);
        if may_hang_up && self.world.random.one_in(100) {
            self.hang_up(client);
        }
        let (distance, random) = (self.world.distance, &mut self.world.random);
        let action = self.clients[client].act(now, self.stable_since, distance, random);
        self.record(client);
        let ClientAction::Send(slot, bytes) = action else { return };
        let Some(session) = self.ensure_session(slot, client) else {
            self.clients[client].disconnected(slot, now);
            return;
        };
        let process = self.slots[usize::from(slot)].as_ref().expect("has a session");
        let incarnation = process.incarnation;
        let request = Event::Request { slot, incarnation, client, session, bytes };
        let Some(request) = self.hold_back(slot, client, request) else { return };
        let mut delay = 50 + self.world.random.below(500);
        if self.is_faulting && self.clients[client].withdraws && self.world.random.one_in(20) {
            // The client gives the connection up, and the network delivers the request much later.
            delay = self.world.random.below(NOTICE_MICROSECONDS_MAX);
            tell!(
                self,
                Client,
                "client {client} sends a request that won't reach slot {slot} until {}",
                Seconds(now + delay)
            );
            self.sever(slot, client, delay);
        }
        self.world.after(delay, request);
    }

    fn ensure_session(&mut self, slot: u8, client: usize) -> Option<SessionId> {
        let random = self.world.random.number();
        let process = self.slots[usize::from(slot)].as_mut()?;
        if let Some(session) = process.sessions.get(&client) {
            return Some(*session);
        }
        if self.conditions.walled_slot == Some(slot) {
            return None;
        }
        let session = process.engine.connect(random)?;
        let address = (random.to_be_bytes().map(u16::from), client as u16).into();
        process.engine.record_client(session, address, false);
        self.promises.record_client(session, address);
        process.sessions.insert(client, session);
        self.clients[client].connected(slot, session);
        for process in self.slots.iter().flatten() {
            self.promises.check_clients(&process.view());
        }
        Some(session)
    }

    pub(crate) fn request(
        &mut self,
        slot: u8,
        incarnation: Incarnation,
        client: usize,
        session: SessionId,
        bytes: &[u8],
    ) {
        let (mut out, mut turn, mut has_read) = (Vec::new(), Turn::Serve, !bytes.is_empty());
        let mut moments = None;
        self.with(slot, incarnation, |process, now| {
            let before = Moment::of(process, client, now);
            let unread = process.stalled.remove(&client);
            has_read |= unread.is_some();
            let (ended, unread) = process.turn(session, unread, bytes, now, &mut out);
            turn = ended;
            process.stalled.extend(unread.map(|unread| (client, unread)));
            moments = Some((before, Moment::of(process, client, now)));
        });
        self.trace.add((slot, session, &out));
        if let Some((before, after)) = moments {
            self.places.turn(session, bytes, before, after);
        }
        // A request that had to wait counts as received when it is executed.
        if turn != Turn::Stall && has_read {
            self.arrivals += 1;
            let arrival = Arrival { incarnation, number: self.arrivals };
            self.clients[client].arrived(slot, arrival);
        }
        if let Turn::End(reason) = turn {
            tell!(self, Client, "client {client} is disconnected by slot {slot}: {reason}");
            assert!(matches!(reason, EndReason::Behind | EndReason::Withdrawn), "{reason}");
            let mut outgoing = Outgoing::default();
            outgoing.push(&out);
            return self.close(slot, incarnation, client, &outgoing);
        }
        self.record_replies(incarnation, session, &out);
        self.reply(slot, incarnation, client, session, out);
    }

    pub(crate) fn record_replies(
        &mut self,
        incarnation: Incarnation,
        session: SessionId,
        replies: &[u8],
    ) {
        let rules = ReplyRules::Cluster { voter_count: self.slots.len() as u8 };
        let mut rest = replies;
        while let Ok(Step::Complete { value, size }) = decode_reply(rest, rules) {
            rest = &rest[size..];
            let request_id = match value {
                Reply::Busy { request_id }
                | Reply::Moved { request_id, .. }
                | Reply::Refused { request_id, .. }
                | Reply::TimedOut { request_id } => request_id.get(),
                Reply::Granted { token, .. } | Reply::GrantedSet { token, .. } => {
                    self.records.sent(incarnation, token.get());
                    continue;
                }
                _ => continue,
            };
            self.records.refused(incarnation, Owner { session, request_id });
        }
    }

    /// Whether a client may disconnect now. While the cluster is stable, no lock may be left to its
    /// lease, and clients that do not know withdrawals can only prevent it by not disconnecting.
    fn may_hang_up(&self, client: usize) -> bool {
        let is_stable = self.stable_since <= self.world.now;
        self.is_faulting || is_stable && self.clients[client].may_disconnect()
    }

    /// Closes the connection of an acquire that was answered `I`.
    pub(crate) fn close_indeterminate(&mut self, client: usize) {
        let Some(slot) = self.clients[client].gives_up() else { return };
        let incarnation = self.slots[usize::from(slot)].as_ref().map(|process| process.incarnation);
        if let Some(incarnation) = incarnation {
            self.close(slot, incarnation, client, &Outgoing::default());
        }
    }

    /// Puts a firewall between the clients and this slot alone. Its node notices that only later.
    pub(crate) fn wall_off(&mut self, slot: u8) {
        tell!(self, Fault, "a firewall keeps clients from slot {slot}, and from no other slot");
        self.conditions.walled_slot = Some(slot);
        for client in 0..self.clients.len() {
            self.sever(slot, client, NOTICE_MICROSECONDS_MAX);
        }
    }

    /// Closes all connections of a client.
    fn hang_up(&mut self, client: usize) {
        tell!(self, Client, "client {client} closes its connections");
        let may_leave_locks = self.is_faulting || self.clients[client].withdraws;
        for slot in 0..self.slots.len() as u8 {
            let Some(process) = &self.slots[usize::from(slot)] else { continue };
            let (incarnation, is_paused) =
                (process.incarnation, process.paused_until > self.world.now);
            if may_leave_locks && (is_paused || self.world.random.one_in(2)) {
                let delay = self.world.random.below(NOTICE_MICROSECONDS_MAX);
                self.sever(slot, client, delay);
            } else if !is_paused {
                self.close(slot, incarnation, client, &Outgoing::default());
            }
        }
    }

    /// Closes a client's connection before the socket has taken these replies.
    fn close(&mut self, slot: u8, incarnation: Incarnation, client: usize, outgoing: &Outgoing) {
        let mut was_open = false;
        self.with(slot, incarnation, |process, now| {
            process.stalled.remove(&client);
            if let Some(session) = process.sessions.remove(&client) {
                was_open = true;
                process.engine.set_backlog(session, Backlog::Moving, now);
                process.engine.close(session, outgoing, now);
            }
        });
        if was_open {
            self.clients[client].disconnected(slot, self.world.now);
            self.record(client);
        }
    }

    fn reply(
        &mut self,
        slot: u8,
        incarnation: Incarnation,
        client: usize,
        session: SessionId,
        bytes: Vec<u8>,
    ) {
        if bytes.is_empty() {
            return;
        }
        // Sometimes the client disconnects before it receives the replies.
        if self.may_hang_up(client) && self.world.random.one_in(100) {
            let mut outgoing = Outgoing::default();
            outgoing.push(&bytes);
            return self.close(slot, incarnation, client, &outgoing);
        }
        let time = self.world.now + 50 + self.world.random.below(500);
        let time = self.clients[client].receives_at(slot, time);
        self.replies_in_flight[client] += 1;
        self.world.at(time, Event::Replies { slot, incarnation, client, session, bytes });
    }
}
