//! The timeline's lines about a client: one for the outcome of each request, except for probes and
//! queue position hints.

use super::{Acquiring, Activity, Client};
use crate::cluster::simulation::timeline::{Seconds, Timeline, Topic};
use crate::cluster::simulation::world::call::{describe_keys, describe_request};
use ticketing_lock_core::SessionId;
use ticketing_wire_codec::Reply;

/// Writes a client's lines. During an outage a client retries 50 times a second, so repeated
/// refusals are only counted.
pub(super) struct Outcomes {
    timeline: Timeline,
    client: usize,
    /// The different refusals and connection failures since the client's last other outcome.
    refusals: Vec<Refusal>,
}

struct Refusal {
    connection: String,
    outcome: String,
    repeat_count: u64,
    last_id: u64,
    last_at: u64,
}

impl Outcomes {
    fn write(&self, now: u64, text: &str) {
        self.timeline.add(now, Topic::Client, &format!("client {} {text}", self.client));
    }

    fn add(&mut self, now: u64, text: &str) {
        self.write_repeats(now);
        self.write(now, text);
    }

    /// Returns whether this refusal is the first of its kind.
    fn count_refusal(&mut self, now: u64, connection: String, id: u64, outcome: String) -> bool {
        let is_same = |it: &&mut Refusal| it.connection == connection && it.outcome == outcome;
        let Some(same) = self.refusals.iter_mut().find(is_same) else {
            let first = Refusal { connection, outcome, repeat_count: 0, last_id: id, last_at: now };
            self.refusals.push(first);
            return true;
        };

        same.repeat_count += 1;
        same.last_id = id;
        same.last_at = now;
        false
    }

    fn write_repeats(&mut self, now: u64) {
        for refusal in std::mem::take(&mut self.refusals) {
            let Refusal { connection, outcome, repeat_count, last_id, last_at } = refusal;
            let more = match repeat_count {
                0 => continue,
                1 => format!("1 more request at {}", Seconds(last_at)),
                count => format!("{count} more requests until {}", Seconds(last_at)),
            };
            self.write(
                now,
                &format!("made {more}: {outcome} ({connection} up to request {last_id})"),
            );
        }
    }
}

/// A request that hasn't been answered.
struct Open {
    id: u64,
    text: String,
}

impl Client {
    pub(crate) fn begin_timeline(&mut self, client: usize, timeline: Timeline) {
        self.outcomes = Some(Outcomes { timeline, client, refusals: Vec::new() });
    }

    pub(crate) fn end_timeline(&mut self, now: u64) {
        let Some(outcomes) = &mut self.outcomes else { return };
        outcomes.write_repeats(now);

        for slot in 0..self.slot_count {
            for open in self.open_requests(slot) {
                self.tell_outcome(now, slot, &open, "no answer yet".into(), false);
            }
        }
    }

    pub(super) fn tell(&mut self, now: u64, text: impl FnOnce() -> String) {
        if let Some(outcomes) = &mut self.outcomes {
            outcomes.add(now, &text());
        }
    }

    /// Call this before the reply is handled, because handling it may panic.
    pub(super) fn tell_reply(&mut self, now: u64, slot: u8, id: u64, reply: Reply) {
        let Some(open) = self.open_requests(slot).into_iter().find(|open| open.id == id) else {
            return;
        };

        let is_refusal =
            matches!(reply, Reply::Moved { .. } | Reply::Refused { .. } | Reply::Busy { .. });
        self.tell_outcome(now, slot, &open, self.describe_reply(slot, reply), is_refusal);
    }

    pub(super) fn tell_disconnection(&mut self, now: u64, slot: u8) {
        let was_open = self.sessions[usize::from(slot)].is_some();
        let outcome = if was_open { "disconnected without an answer" } else { "cannot connect" };
        for open in self.open_requests(slot) {
            self.tell_outcome(now, slot, &open, outcome.into(), true);
        }
    }

    fn tell_outcome(&mut self, now: u64, slot: u8, open: &Open, outcome: String, is_refusal: bool) {
        let Some(outcomes) = &mut self.outcomes else { return };
        let connection = match self.sessions[usize::from(slot)].map(SessionId::get) {
            Some(session) => format!("slot {slot}, session {session}"),
            None => format!("slot {slot},"),
        };

        let line = format!("{}: {outcome} ({connection} request {})", open.text, open.id);
        if !is_refusal {
            outcomes.add(now, &line);
        } else if outcomes.count_refusal(now, connection, open.id, outcome) {
            outcomes.write(now, &line);
        }
    }

    /// Empty if there is no timeline.
    fn open_requests(&self, slot: u8) -> Vec<Open> {
        if self.outcomes.is_none() || self.waits_for() != Some(slot) {
            return Vec::new();
        }

        match &self.activity {
            Activity::Acquiring(acquiring) => vec![describe_acquire(acquiring)],
            Activity::Cancelling(it) => {
                let text = format!("withdrew request {} at {}", it.acquiring.id, Seconds(it.since));
                let is_open = it.withdrawal > 0 && it.withdrawal_reply.is_none();
                let withdrawal = is_open.then_some(Open { id: it.withdrawal, text });
                let acquire = it.acquire_reply.is_none().then(|| describe_acquire(&it.acquiring));
                acquire.into_iter().chain(withdrawal).collect()
            }
            Activity::Lost { request, asked: Some((_, id)), .. } => {
                let text = format!("withdrew {}", describe_request(*request));
                vec![Open { id: *id, text }]
            }
            Activity::Releasing { id, sent, held, .. }
            | Activity::Renewing { id, sent, held, .. } => {
                let verb = if self.holding().is_some() { "renew" } else { "release" };
                let text = format!("asked at {} to {verb} {}", Seconds(*sent), held.name());
                vec![Open { id: *id, text }]
            }
            _ => Vec::new(),
        }
    }

    fn describe_reply(&self, slot: u8, reply: Reply) -> String {
        match reply {
            Reply::Granted { token, .. } | Reply::GrantedSet { token, .. } => {
                let Activity::Acquiring(acquiring) = &self.activity else {
                    return format!("granted token {}, which it no longer wants", token.get());
                };
                let began = self.probes[usize::from(slot)].granted_after(acquiring.sent);
                let until = Seconds(began + acquiring.lease * 1_000_000);
                format!("granted token {}, safe until {until}", token.get())
            }
            Reply::Released { .. } | Reply::ReleasedSet { .. } => match &self.activity {
                Activity::Renewing { sent, held, .. } => {
                    format!("renewed, safe until {}", Seconds(sent + held.lease))
                }
                _ => "confirmed".into(),
            },
            Reply::NotHeld { .. } => "not held".into(),
            Reply::TimedOut { .. } if matches!(self.activity, Activity::Cancelling(_)) => {
                "withdrawn or timed out".into()
            }
            Reply::TimedOut { .. } => "timed out".into(),
            Reply::Busy { .. } => "refused as busy".into(),
            Reply::Moved { leader, .. } | Reply::Leader { leader } => match leader {
                Some(leader) => format!("redirected to slot {}", leader.get()),
                None => "redirected, but the leader is unknown".into(),
            },
            Reply::Indeterminate { .. } => "indeterminate, it may have taken effect".into(),
            Reply::Refused { code, .. } => format!("refused with {}", code.name()),
        }
    }
}

fn describe_acquire(acquiring: &Acquiring) -> Open {
    let Acquiring { id, keys, sent, lease, wait, is_hinted, .. } = *acquiring;
    let keys = describe_keys(keys);
    let again = if is_hinted { " again" } else { "" };
    let text =
        format!("asked{again} at {} for {keys}, lease {lease} s, wait {wait} s", Seconds(sent));
    Open { id, text }
}
