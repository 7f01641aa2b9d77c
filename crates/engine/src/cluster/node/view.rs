//! Gives the simulation access to a node's private state.

use super::process::Process;
use super::{Node, NodeSettings};
use crate::cluster::health::peers::Peers;
use crate::cluster::leader::hand_over::HandOver;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::log::replica::Replica;
use crate::cluster::log::versions::Versions;
use crate::cluster::membership::bootstrap::Bootstrap;
use crate::cluster::membership::lineage::Lineages;
use crate::cluster::membership::member::Member;
use crate::peer::ids::{GroupId, Incarnation};
use crate::peer::message::DrainOrder;
use std::sync::LazyLock;
use ticketing_lock_core::{Command, TableLimits};
use ticketing_raft_log::{NodeId, RaftLog};

/// What the simulation's checks see of a joining process, so that they needn't treat it specially.
static EMPTY_REPLICA: LazyLock<Replica> = LazyLock::new(|| {
    Replica::new([0; 16], TableLimits { key_count_max: 1, waiters_per_key_max: 1 })
});

pub(crate) struct View<'a> {
    pub(crate) settings: &'a NodeSettings,
    pub(crate) group: GroupId,
    pub(crate) drain_order: DrainOrder,
    pub(crate) bootstrap: &'a Bootstrap,
    pub(crate) lineages: &'a Lineages,
    pub(crate) versions: &'a Versions,
    pub(crate) log: Option<&'a RaftLog<Replica>>,
    pub(crate) replica: &'a Replica,
    pub(crate) leader_slot: Option<u8>,
    pub(crate) leadership: Option<&'a Leadership>,
    pub(crate) hand_over: &'a HandOver,
    pub(crate) peers: &'a Peers,
    pub(crate) is_up_to_date: bool,
}

pub(crate) struct ViewMut<'a> {
    pub(crate) versions: &'a mut Versions,
    pub(crate) member: Option<&'a mut Member>,
    pub(crate) hand_over: &'a mut HandOver,
}

pub(crate) fn view(node: &Node) -> View<'_> {
    View {
        settings: &node.process.settings,
        group: node.standing.member().map_or(GroupId(0), |member| member.epoch.group()),
        drain_order: node.process.drain.order(),
        bootstrap: &node.process.bootstrap,
        lineages: &node.process.lineages,
        versions: &node.process.versions,
        log: node.standing.log(),
        replica: node.standing.replica().unwrap_or_else(|| &EMPTY_REPLICA),
        leader_slot: node.standing.leader_slot(),
        leadership: node.standing.leadership(),
        hand_over: &node.process.hand_over,
        peers: &node.process.peers,
        is_up_to_date: !node.is_first_entry_pending(),
    }
}

pub(crate) fn view_mut(node: &mut Node) -> ViewMut<'_> {
    let Process { versions, hand_over, .. } = &mut node.process;
    ViewMut { versions, member: node.standing.member_mut(), hand_over }
}

pub(crate) const fn report_soon(node: &mut Node) {
    node.process.reports.send_soon();
}

pub(crate) fn enqueue(node: &mut Node, command: Command<'_>) {
    if let Some(mut leader) = node.as_leader() {
        leader.enqueue(command);
    }
}

pub(crate) fn send_admitted(node: &mut Node, incarnation: Incarnation, id: NodeId) {
    node.as_leader().expect("leads").send_admitted(id.slot(), incarnation, id);
}
