//! Feeds arbitrary peer input to a node without sockets, for tests and fuzzing.

use super::peer::assembly::Assembly;
use super::peer::convert::{decode, decode_head, encode, encode_frame, snapshot_head};
use super::peer::fault::PeerFault;
use super::peer::hello::{AcceptorHello, DialerHello, PeerProcess};
use super::peer::limits::{CHUNK_SIZE_BYTES, FRAME_HEAD_SIZE_BYTES};
use super::peer::message::{EpochStart, PeerMessage};
use super::peer::wire::kind;
use crate::cluster::membership::slot_history::BootstrapSettings;
use crate::cluster::node::{Node, NodeSettings};
use crate::peer::frames::Frames;
use crate::peer::ids::{GroupId, Incarnation};
use crate::peer::version::Version;
use crate::requests::Engine;
use bytes::{Buf, Bytes};
use std::time::Duration;
use ticketing_lock_core::{Instant, TableLimits};
use ticketing_raft_log::{Body, Message, NodeId, SnapshotOutcome};

/// The slot of the node under test.
const SLOT: u8 = 2;
const SLOT_COUNT: u8 = 3;
/// The incarnation of every slot's process.
const INCARNATIONS: [Incarnation; SLOT_COUNT as usize] =
    [Incarnation(10), Incarnation(11), Incarnation(12)];
/// The Raft group id. It matches that of the sample frames in `peer/tests.rs`.
const GROUP: GroupId = GroupId(0x0102_0304_0506_0708);
/// Possible pauses before a frame.
const PAUSES: [Duration; 4] = [
    Duration::ZERO,
    Duration::from_millis(10),
    Duration::from_millis(200),
    Duration::from_millis(1_500),
];

/// Feeds `bytes` to a node. The first byte selects the node's initial state. The rest are frames,
/// each preceded by a control byte that selects the sender and a pause. If the input ends within a
/// payload, the node gets the truncated payload.
///
/// # Panics
/// If the input breaks the node.
pub(crate) fn exercise(bytes: &[u8]) {
    hellos(bytes);
    let Some((start_state, mut rest)) = bytes.split_first() else { return };
    let mut node = Fixture::new(*start_state);
    while let Some((control, after)) = rest.split_first() {
        let Some((head, after)) = after.split_first_chunk::<FRAME_HEAD_SIZE_BYTES>() else {
            return;
        };
        let Ok((frame_kind, size)) = decode_head(*head) else { return };
        let (payload, after) = after.split_at(size.min(after.len()));
        rest = after;
        node.turn(*control);
        if node.take(control & 1, frame_kind, payload).is_err() {
            node.close(control & 1);
        }
    }
    // Timers must not panic either, whatever the input was.
    for _ in 0..PAUSES.len() {
        node.turn(u8::MAX);
    }
}

/// Checks that any hello that can be decoded from `bytes` survives encoding and decoding.
fn hellos(bytes: &[u8]) {
    if let Some(bytes) = bytes.first_chunk()
        && let Ok(Ok(hello)) = DialerHello::decode(bytes)
    {
        assert_eq!(&hello.encode(), bytes);
    }
    if let Some(bytes) = bytes.first_chunk()
        && let Ok(hello) = AcceptorHello::decode(bytes)
    {
        assert_eq!(AcceptorHello::decode(&hello.encode()), Ok(hello));
    }
}

/// A node, and the snapshots that its peers are sending to it.
struct Fixture {
    engine: Engine<Node>,
    now: Instant,
    assemblies: [Option<Assembly>; 2],
}

impl Fixture {
    /// Creates a node that is not yet a member, a founding follower or an admitted learner,
    /// depending on `start_state`.
    fn new(start_state: u8) -> Self {
        let bootstrap = BootstrapSettings {
            slot: SLOT,
            slot_count: SLOT_COUNT,
            incarnation: INCARNATIONS[usize::from(SLOT)],
            bootstrap_until: Instant::from_nanos(0).after(Duration::from_secs(60)),
            has_directory: false,
            unix_milliseconds_at_zero: 1_700_000_000_000,
        };
        let settings = NodeSettings {
            bootstrap,
            table: TableLimits { key_count_max: 100, waiters_per_key_max: 10 },
            hash_seed: [7; 16],
            seed: 1,
        };
        let now = Instant::from_nanos(0);
        let engine = Engine::over(Node::new(settings, now), 1, 1);
        let mut node = Self { engine, now, assemblies: [None, None] };
        for slot in 0..SLOT {
            let incarnation = INCARNATIONS[usize::from(slot)];
            node.engine.peer_connected(slot, incarnation);
            let process = PeerProcess { incarnation, version: Version::NEWEST };
            node.engine.set_link(slot, Some(process));
        }
        let epoch_start = EpochStart::default();
        let first: &[PeerMessage] = match start_state % 3 {
            0 => &[],
            1 => &[
                PeerMessage::Prepare {
                    round: GROUP.0,
                    incarnations: INCARNATIONS.into(),
                    epoch_start,
                },
                PeerMessage::Commit {
                    round: GROUP.0,
                    incarnations: INCARNATIONS.into(),
                    epoch_start,
                },
            ],
            _ => &[PeerMessage::Admitted {
                group: GROUP,
                node: NodeId::new(3, SLOT).expect("a slot of the cluster"),
                token_floor: 0,
            }],
        };
        for message in first {
            node.receive(0, message.clone()).expect("a valid message");
        }
        node
    }

    /// Advances the time. Some values of `control` also close the link from a peer.
    fn turn(&mut self, control: u8) {
        self.now = self.now.after(PAUSES[usize::from(control >> 1 & 3)]);
        self.engine.handle_timeouts(self.now);
        if control & 0x78 == 0x78 {
            self.close(control & 1);
        }
        self.check_sent();
    }

    fn close(&mut self, slot: u8) {
        let incarnation = INCARNATIONS[usize::from(slot)];
        self.engine.peer_closed(slot, incarnation, self.now);
        self.engine.peer_connected(slot, incarnation);
        self.assemblies[usize::from(slot)] = None;
    }

    /// Handles one frame of a link or of a snapshot connection.
    fn take(&mut self, slot: u8, frame_kind: u8, payload: &[u8]) -> Result<(), PeerFault> {
        let payload = Bytes::copy_from_slice(payload);
        let place = &mut self.assemblies[usize::from(slot)];
        match frame_kind {
            kind::SNAPSHOT_HEAD => *place = Some(Assembly::begin(frame_kind, payload)?),
            kind::SNAPSHOT_CHUNK => {
                let assembly = place.as_mut().ok_or(PeerFault::Type)?;
                assembly.add(frame_kind, &payload)?;
            }
            _ => {
                let message = decode(frame_kind, payload)?;
                check_encoding(&message);
                return self.receive(slot, message);
            }
        }
        if let Some(whole) = place.take_if(|assembly| assembly.missing() == 0) {
            self.receive(slot, whole.finish())?;
        }
        Ok(())
    }

    fn receive(&mut self, slot: u8, message: PeerMessage) -> Result<(), PeerFault> {
        let incarnation = INCARNATIONS[usize::from(slot)];
        let received = self.engine.peer_message(slot, incarnation, message, self.now);
        self.check_sent();
        received.map_err(|_| PeerFault::Payload)
    }

    /// Checks that peers can decode everything that the node sends.
    fn check_sent(&mut self) {
        for slot in 0..SLOT {
            let mut frames = self.engine.take_frames(slot, Frames::default());
            let frames = frames.copy_to_bytes(frames.remaining());
            let mut rest = &frames[..];
            while let Some((head, after)) = rest.split_first_chunk() {
                let (frame_kind, size) = decode_head(*head).expect("its own frame");
                let (payload, after) = after.split_at(size);
                let message = decode(frame_kind, Bytes::copy_from_slice(payload));
                check_encoding(&message.expect("its own message"));
                rest = after;
            }
            assert!(rest.is_empty(), "whole frames");
        }
        for (group, message) in self.engine.take_snapshots() {
            let to = message.to;
            check_snapshot(group, message);
            self.engine.snapshot_sent(to, SnapshotOutcome::Failed, self.now);
        }
    }
}

/// Checks that a message survives encoding and decoding.
fn check_encoding(message: &PeerMessage) {
    let mut frame = Vec::new();
    let rest = encode(message.clone(), &mut frame);
    frame.extend(rest);
    let (head, payload) = frame.split_first_chunk().expect("a head");
    let (frame_kind, size) = decode_head(*head).expect("a frame below the limit");
    assert_eq!(size, payload.len());
    assert_eq!(&decode(frame_kind, Bytes::copy_from_slice(payload)), &Ok(message.clone()));
}

/// Checks that a snapshot can be assembled from its frames.
fn check_snapshot(group: GroupId, message: Message) {
    let Body::Snapshot { meta, data } = &message.body else { panic!("a snapshot") };
    let mut head = Vec::new();
    let size = data.len() as u64;
    encode_frame(kind::SNAPSHOT_HEAD, &snapshot_head(group, &message, meta, size), &mut head);
    let payload = Bytes::copy_from_slice(&head[FRAME_HEAD_SIZE_BYTES..]);
    let mut assembly = Assembly::begin(kind::SNAPSHOT_HEAD, payload).expect("its own head");
    for chunk in data.chunks(CHUNK_SIZE_BYTES) {
        assembly.add(kind::SNAPSHOT_CHUNK, chunk).expect("its own chunk");
    }
    assert_eq!(assembly.finish(), PeerMessage::Raft { group, message });
}
