//! One simulated process: its engine, its clock, and what waits for it.

use super::directories::Writer;
use super::event::Event;
use crate::cluster::membership::member::Member;
use crate::cluster::node::Node;
use crate::cluster::node::view::{View, ViewMut, view, view_mut};
use crate::cluster::simulation::faults::ambushes::{LateAdmission, Stage};
use crate::peer::ids::Incarnation;
use crate::requests::Engine;
use std::collections::BTreeMap;
use ticketing_lock_core::{Instant, SessionId};

/// The process in a slot.
pub(crate) struct Process {
    pub(crate) incarnation: Incarnation,
    pub(crate) engine: Engine<Node>,
    pub(crate) started_at: u64,
    /// The speed of its clock in percent.
    pub(crate) rate: u64,
    pub(crate) paused_until: u64,
    pub(crate) backlog: Vec<Event>,
    /// The sessions of its clients.
    pub(crate) sessions: BTreeMap<usize, SessionId>,
    /// The clients whose next request has to wait, and what they have sent since.
    pub(crate) stalled: BTreeMap<usize, Vec<u8>>,
    /// The sessions whose clients are gone, with the same.
    pub(crate) severed: BTreeMap<SessionId, Option<Vec<u8>>>,
    pub(crate) writer: Option<Writer>,
    /// The applied index and the checksum that were last compared with those of other nodes.
    pub(crate) compared: (u64, u64),
    pub(crate) stage: Option<Stage>,
    pub(crate) late_admission: Option<LateAdmission>,
    /// Requests that the network holds back until this process leads.
    pub(crate) late_requests: Vec<Event>,
}

impl Process {
    pub(crate) fn view(&self) -> View<'_> {
        view(&self.engine.locks)
    }

    pub(crate) fn view_mut(&mut self) -> ViewMut<'_> {
        view_mut(&mut self.engine.locks)
    }

    pub(crate) fn member_mut(&mut self) -> &mut Member {
        self.view_mut().member.expect("is a member")
    }

    /// The time on the process's own clock.
    pub(crate) fn local(&self, now: u64) -> Instant {
        Instant::from_nanos((now - self.started_at) * 10 * self.rate)
    }
}
