//! Gives the simulation access to a node's private state.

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
use ticketing_lock_core::Command;
use ticketing_raft_log::{NodeId, RaftLog};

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
        settings: &node.settings,
        group: node.member.as_ref().map_or(GroupId(0), |member| member.epoch.group()),
        drain_order: node.drain.order(),
        bootstrap: &node.bootstrap,
        lineages: &node.lineages,
        versions: &node.versions,
        log: node.log(),
        replica: node.replica(),
        leader_slot: node.leader_slot,
        leadership: node.leadership.as_ref(),
        hand_over: &node.hand_over,
        peers: &node.peers,
        is_up_to_date: node.is_up_to_date(),
    }
}

pub(crate) fn view_mut(node: &mut Node) -> ViewMut<'_> {
    let Node { versions, member, hand_over, .. } = node;
    ViewMut { versions, member: member.as_mut(), hand_over }
}

pub(crate) const fn report_soon(node: &mut Node) {
    node.reports.send_soon();
}

pub(crate) fn enqueue(node: &mut Node, command: Command<'_>) {
    node.enqueue(command);
}

pub(crate) fn send_admitted(node: &mut Node, incarnation: Incarnation, id: NodeId) {
    node.send_admitted(id.slot(), incarnation, id);
}
