//! One simulated process: its engine, its clock, and what waits for it.

use super::directories::Writer;
use super::event::Event;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::membership::member::Member;
use crate::cluster::node::Node;
use crate::cluster::node::view::{View, ViewMut, view, view_mut};
use crate::cluster::simulation::checks::grant_log::GrantReader;
use crate::cluster::simulation::faults::ambushes::{LateAdmission, Stage};
use crate::peer::ids::Incarnation;
use crate::requests::Engine;
use std::collections::BTreeMap;
use ticketing_lock_core::{Instant, SessionId};

/// A node is checked after every call, but skips one call for this many unanswered requests. A
/// check visits them all, so a flood would otherwise take quadratic time.
const REQUESTS_PER_SKIPPED_CALL: usize = 16;
/// The calls between two checks of an empty lock table. Each of its storage nodes adds one more.
const TABLE_CHECK_PAUSE_CALLS_MIN: usize = 64;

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
    /// How many more calls pass before the node's invariants are checked again.
    pub(crate) node_check_pause: usize,
    /// How many more calls pass before the lock table's invariants are checked again.
    pub(crate) table_check_pause: usize,
    /// `None` if the process doesn't log grants.
    pub(crate) grant_reader: Option<GrantReader>,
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

    /// Checks the log of grants, and the invariants of the node and of its lock table if they are
    /// due.
    pub(crate) fn check_invariants(&mut self) {
        if let Some(reader) = &mut self.grant_reader {
            reader.check(&mut self.engine);
        }

        let Engine { locks, sessions, .. } = &self.engine;

        self.node_check_pause = self.node_check_pause.checked_sub(1).unwrap_or_else(|| {
            locks.check_invariants(sessions);
            let unanswered = view(locks).leadership.map(Leadership::unanswered);
            let count = unanswered.map_or(0, |own| own.undecided().len() + own.queued_count());
            count / REQUESTS_PER_SKIPPED_CALL
        });
        self.table_check_pause = self.table_check_pause.checked_sub(1).unwrap_or_else(|| {
            let table = self.engine.table();
            table.check_invariants();
            TABLE_CHECK_PAUSE_CALLS_MIN + table.node_count()
        });
    }

    /// Takes a step of shrinking the lock table, which moves its requests. So the searches through
    /// the table begin again, as they do in a server.
    pub(crate) fn shrink_table(&mut self) {
        if let Some(Member { replica, .. }) = self.view_mut().member {
            replica.shrink_by(2 + replica.table().node_count() / 8);
        }
        self.engine.sessions.clients.reset_search();
    }

    pub(crate) fn slow_down_exports(&mut self) {
        if let Some(Member { replica, .. }) = self.view_mut().member {
            replica.slow_down_snapshots();
        }
    }

    /// The time on the process's own clock.
    pub(crate) fn local(&self, now: u64) -> Instant {
        Instant::from_nanos((now - self.started_at) * 10 * self.rate)
    }
}
