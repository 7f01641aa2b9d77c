//! Snapshot transfers. Each has its own connection, so that it does not delay heartbeats.

use super::frame::read_frame;
use super::limits::{SNAPSHOT_SILENCE_TIME_MAX, SNAPSHOT_TAKEN_TIME_MAX};
use super::{PeerStream, Peers, dial};
use crate::log_targets;
use bytes::Bytes;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use ticketing_engine::peer::assembly::Assembly;
use ticketing_engine::peer::convert::{encode_frame, snapshot_head};
use ticketing_engine::peer::fault::PeerFault;
use ticketing_engine::peer::hello::Purpose;
use ticketing_engine::peer::ids::{GroupId, Incarnation};
use ticketing_engine::peer::limits::{CHUNK_SIZE_BYTES, FRAME_HEAD_SIZE_BYTES};
use ticketing_engine::peer::wire::{SnapshotHead, kind};
use ticketing_raft_log::{Body, Message, SnapshotOutcome};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinSet;
use tracing::{info, warn};

/// Sent by the receiver once it has processed the snapshot.
const TAKEN: u8 = 1;

/// Sends the snapshots that the engine provides.
pub(super) async fn send_all(peers: Arc<Peers>) {
    let mut sending = JoinSet::new();
    loop {
        peers.shared.snapshots_ready.notified().await;
        let snapshots = peers.shared.engine(|engine, _| engine.take_snapshots());
        for (group, message) in snapshots {
            sending.spawn(send(Arc::clone(&peers), group, message));
        }
        while sending.try_join_next().is_some() {}
    }
}

async fn send(peers: Arc<Peers>, group: GroupId, message: Message) {
    let to = message.to;
    let outcome = match try_send(&peers, group, message).await {
        Ok(size) => {
            info!(target: log_targets::PEER_SNAPSHOT, %to, size, "snapshot sent");
            SnapshotOutcome::Sent
        }
        Err(error) => {
            warn!(
                target: log_targets::PEER_SNAPSHOT,
                %to,
                %error,
                "cannot send snapshot; trying again"
            );
            SnapshotOutcome::Failed
        }
    };
    peers.shared.engine(|engine, now| engine.snapshot_sent(to, outcome, now));
}

async fn try_send(peers: &Peers, group: GroupId, mut message: Message) -> io::Result<usize> {
    let body = std::mem::replace(&mut message.body, Body::TimeoutNow);
    let Body::Snapshot { meta, data } = body else {
        return Err(io::Error::other("not a snapshot"));
    };
    let (mut stream, _) = dial::open(peers, message.to.slot(), Purpose::Snapshot)
        .await
        .map_err(|refusal| io::Error::other(refusal.to_string()))?;
    write(&mut *stream, &snapshot_head(group, &message, &meta, data.len() as u64), &data).await?;
    match within(SNAPSHOT_TAKEN_TIME_MAX, stream.read_u8()).await? {
        TAKEN => Ok(data.len()),
        _ => Err(io::Error::other("the peer did not accept the snapshot")),
    }
}

async fn write(stream: &mut dyn PeerStream, head: &SnapshotHead, data: &Bytes) -> io::Result<()> {
    let mut frame = Vec::new();
    encode_frame(kind::SNAPSHOT_HEAD, head, &mut frame);
    with_silence_limit(stream.write_all(&frame)).await?;
    for chunk in data.chunks(CHUNK_SIZE_BYTES) {
        let mut frame_head = [0; FRAME_HEAD_SIZE_BYTES];
        frame_head[..4].copy_from_slice(&(chunk.len() as u32).to_be_bytes());
        frame_head[4] = kind::SNAPSHOT_CHUNK;
        with_silence_limit(stream.write_all(&frame_head)).await?;
        with_silence_limit(stream.write_all(chunk)).await?;
    }
    with_silence_limit(stream.flush()).await
}

/// Receives one snapshot. Returns its size.
pub(super) async fn receive(
    peers: &Peers,
    slot: u8,
    incarnation: Incarnation,
    stream: &mut dyn PeerStream,
) -> io::Result<u64> {
    let broken = |fault: PeerFault| io::Error::new(io::ErrorKind::InvalidData, fault.to_string());
    let (frame_kind, payload) = with_silence_limit(read_frame(&mut &mut *stream)).await?;
    let mut assembly = Assembly::begin(frame_kind, payload).map_err(broken)?;

    // The snapshot may be for an earlier process of this slot. Accepting it would tell the leader
    // that that process is alive.
    let own = peers.shared.engine(|engine, _| engine.member());
    if own != Some(assembly.addressee()) {
        return Err(io::Error::other("the snapshot is for another process in this slot"));
    }

    let size = assembly.missing();
    while assembly.missing() > 0 {
        let (frame_kind, chunk) = with_silence_limit(read_frame(&mut &mut *stream)).await?;
        assembly.add(frame_kind, &chunk).map_err(broken)?;
    }

    let message = assembly.finish();
    match peers.handle(slot, incarnation, message) {
        Ok(()) => {
            stream.write_u8(TAKEN).await?;
            stream.flush().await?;
            Ok(size)
        }
        Err(violation) => Err(io::Error::new(io::ErrorKind::InvalidData, violation.0.to_string())),
    }
}

/// Fails with `TimedOut` if `step` takes longer than [`SNAPSHOT_SILENCE_TIME_MAX`].
async fn with_silence_limit<T>(step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    within(SNAPSHOT_SILENCE_TIME_MAX, step).await
}

async fn within<T>(time_max: Duration, step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    match tokio::time::timeout(time_max, step).await {
        Ok(result) => result,
        Err(_) => Err(io::ErrorKind::TimedOut.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;
    use crate::config::{ClusterConfig, parse_slots};
    use crate::credentials::{Current, PeerCredentials};
    use crate::driver::node::SharedNode;
    use ticketing_auth::{ClusterId, PeerTokens};
    use ticketing_engine::cluster::membership::slot_history::BootstrapSettings;
    use ticketing_engine::cluster::node::{Node, NodeSettings};
    use ticketing_engine::peer::message::PeerMessage;
    use ticketing_engine::requests::Engine;
    use ticketing_lock_core::TableLimits;
    use ticketing_raft_log::{Membership, NodeId, SnapshotMeta};

    const GROUP: GroupId = GroupId(7);
    const LEADER_INCARNATION: Incarnation = Incarnation(5);

    fn id(generation: u32, slot: u8) -> NodeId {
        NodeId::new(generation, slot).expect("valid")
    }

    /// A process in slot 1 that is not a member yet.
    fn fresh() -> Arc<Peers> {
        let clock = Clock::start();
        let now = clock.now();
        let bootstrap = BootstrapSettings {
            slot: 1,
            slot_count: 3,
            incarnation: Incarnation(6),
            bootstrap_until: now,
            has_directory: false,
            unix_milliseconds_at_zero: 0,
        };
        let settings = NodeSettings {
            bootstrap,
            table: TableLimits { key_count_max: 10, waiters_per_key_max: 10 },
            hash_seed: [1; 16],
            seed: 1,
        };
        let engine = Engine::over(Node::new(settings, now), 10, 10);
        let shared = SharedNode::new(engine, clock, None);
        let slots = ["a:1", "b:1", "c:1"].map(str::to_owned);
        let config = ClusterConfig {
            id: ClusterId::new([7; 16], 1_700_000_000, 60),
            slot: 1,
            slots: parse_slots(&slots).expect("three"),
            peer_listen: ([127, 0, 0, 1], 1).into(),
        };
        let tokens = PeerTokens::from_value("TOKEN", "0123456789abcdef").expect("a token");
        let credentials = PeerCredentials::new(Current::new(tokens), None);
        Peers::new(shared, config, bootstrap.incarnation, credentials).expect("no thread")
    }

    /// Delivers the leader's admission with this node id.
    fn admit(peers: &Peers, node: NodeId) {
        let admitted = PeerMessage::Admitted { group: GROUP, node, token_floor: 0 };
        peers.shared.engine(|engine, now| {
            engine.peer_message(0, LEADER_INCARNATION, admitted, now).expect("from a leader");
        });
    }

    /// The result of receiving a snapshot for the second process of slot 1.
    async fn answer(peers: &Peers) -> io::Result<u64> {
        let membership = Membership {
            voters: vec![id(1, 0), id(1, 1), id(1, 2)],
            outgoing: Vec::new(),
            learners: vec![id(2, 1)],
            generations: [1, 2, 1, 0, 0],
        };
        let meta = SnapshotMeta { index: 9, term: 3, membership };
        let body = Body::Snapshot { meta: meta.clone(), data: Bytes::new() };
        let message = Message { from: id(1, 0), to: id(2, 1), term: 4, body };
        let (mut theirs, mut ours) = tokio::io::duplex(CHUNK_SIZE_BYTES);
        let head = snapshot_head(GROUP, &message, &meta, 1);
        write(&mut theirs, &head, &Bytes::from_static(b"x")).await.expect("room");
        receive(peers, 0, LEADER_INCARNATION, &mut ours).await
    }

    #[tokio::test]
    async fn a_snapshot_for_another_process_of_the_slot_is_refused() {
        let peers = fresh();
        let is_for_another = |answer: io::Result<u64>| {
            answer.expect_err("refused").to_string().contains("another process")
        };
        assert!(is_for_another(answer(&peers).await));
        admit(&peers, id(3, 1));
        assert!(is_for_another(answer(&peers).await));
        let peers = fresh();
        admit(&peers, id(2, 1));
        // The state is not a valid lock table, so this fails for another reason.
        assert!(!is_for_another(answer(&peers).await));
    }
}
