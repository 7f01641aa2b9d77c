//! The golden vectors of the cluster protocol, and malformed input.

use super::assembly::Assembly;
use super::convert::{decode, decode_head, encode, encode_frame, snapshot_head};
use super::fault::PeerFault;
use super::hello::{AcceptorHello, DialerHello, PeerProcess, Purpose, Verdict};
use super::ids::{GroupId, Incarnation};
use super::limits::{
    ENTRIES_PER_MESSAGE_MAX, FRAME_HEAD_SIZE_BYTES, FRAME_SIZE_BYTES_MAX,
    SMALL_FRAME_SIZE_BYTES_MAX,
};
use super::message::{
    Checksum, EpochStart, FreshStatus, MemberReport, Orphan, PeerMessage, PeerStatus,
};
use super::version::Version;
use super::wire::kind;
use crate::fuzzing::exercise;
use bytes::Bytes;
use std::collections::BTreeMap;
use ticketing_lock_core::{Owner, SessionId};
use ticketing_raft_log::{
    Body, Entry, Membership, MembershipChange, Message, NodeId, Payload, SnapshotMeta, VoteKind,
};

fn node(generation: u32, slot: u8) -> NodeId {
    NodeId::new(generation, slot).expect("valid")
}

/// Reads the cases. Each is one line, so splitting it at quotation marks gives its strings.
fn vectors() -> BTreeMap<String, Vec<u8>> {
    let text = include_str!("../../../../vectors/peer/frames.json");
    let hex = |text: &str| base16ct::lower::decode_vec(text).expect("hex digits");
    let cases: BTreeMap<_, _> = text
        .lines()
        .filter(|line| line.starts_with("{\"id\""))
        .map(|line| line.split('"').collect::<Vec<_>>())
        .map(|words| (words[3].to_owned(), hex(words[11])))
        .collect();
    assert!(text.contains(&format!("\"case_count\": {}", cases.len())));
    cases
}

fn raft(body: Body) -> PeerMessage {
    let message = Message { from: node(1, 1), to: node(3, 2), term: 9, body };
    PeerMessage::Raft { group: GroupId(0x0102_0304_0506_0708), message }
}

fn begins_again() -> PeerMessage {
    let permit_token_floor = Some(6);
    let fresh = FreshStatus { may_begin_again: true, permit_token_floor, ..FreshStatus::default() };
    PeerMessage::Status(PeerStatus::Fresh(fresh))
}

/// A report without content.
fn empty_report() -> MemberReport {
    MemberReport {
        group: GroupId(5),
        node: node(1, 1),
        token_floor: 0,
        leader_slot: Some(2),
        checksum: None,
        orphans: Vec::new(),
        question: 0,
        answer: 0,
        room_bytes: None,
        load: None,
        is_disk_failing: false,
        fitness: None,
        drain: None,
        settings: Box::default(),
    }
}

/// A report as each member sends it.
fn report() -> PeerMessage {
    let owner = Owner { session: SessionId::from_u64(9), request_id: 300 };
    PeerMessage::Report(MemberReport {
        checksum: Some(Checksum { index: 512, history: u64::MAX }),
        orphans: vec![Orphan { owner, token: 7 }],
        question: 3,
        answer: u64::MAX,
        room_bytes: Some(300),
        ..empty_report()
    })
}

fn messages() -> Vec<(&'static str, PeerMessage)> {
    let data = Payload::Data(Bytes::from_static(b"entry"));
    let replace = MembershipChange::Replace { old: node(1, 0), new: node(2, 0) };
    let entries = vec![
        Entry { index: 8, term: 9, payload: data },
        Entry { index: 9, term: 9, payload: Payload::Membership(replace) },
    ];
    let member = PeerStatus::Member { group: GroupId(5), node: node(1, 1), leader_slot: Some(0) };
    let fresh = FreshStatus { may_bootstrap: true, ..FreshStatus::default() };
    let admitted =
        |token_floor| PeerMessage::Admitted { group: GroupId(5), node: node(2, 0), token_floor };
    let epoch_start = EpochStart::default();
    let again = EpochStart { token_floor: 7, old_lease_seconds: 250, ..epoch_start };
    let pre_vote =
        Body::Vote { kind: VoteKind::Pre, last_index: 8, last_term: 7, commit: 6, commit_term: 5 };
    let vote = Body::VoteReply { kind: VoteKind::Real, granted: true, commit: 0, commit_term: 0 };
    vec![
        ("peer-003-admitted", admitted(0)),
        ("peer-004-commit", commit(epoch_start)),
        ("peer-005-join", PeerMessage::Join),
        (
            "peer-006-prepare",
            PeerMessage::Prepare {
                round: u64::MAX,
                incarnations: [1, 2, 3].map(Incarnation).into(),
                epoch_start,
            },
        ),
        ("peer-007-promise", PeerMessage::Promise { round: u64::MAX }),
        ("peer-008-removed", PeerMessage::Removed { node: node(1, 4) }),
        ("peer-009-status-fresh", PeerMessage::Status(PeerStatus::Fresh(fresh))),
        ("peer-010-status-member", PeerMessage::Status(member)),
        (
            "peer-011-append",
            raft(Body::Append { previous_index: 7, previous_term: 8, commit: 6, entries }),
        ),
        ("peer-012-appended", raft(Body::Appended { index: 300, commit: 299 })),
        (
            "peer-013-append-refused",
            raft(Body::AppendRefused { index: 9, hint_index: 4, hint_term: 2, commit: 1 }),
        ),
        ("peer-014-heartbeat", raft(Body::Heartbeat { commit: 0, unneeded: 0 })),
        ("peer-015-heartbeat-reply", raft(Body::HeartbeatReply { commit: 128 })),
        ("peer-016-time-out-now", raft(Body::TimeoutNow)),
        ("peer-017-pre-vote", raft(pre_vote)),
        ("peer-018-vote-reply", raft(vote)),
        ("peer-021-report", report()),
        ("peer-029-admitted-floor", admitted(7)),
        (
            "peer-030-report-disk",
            PeerMessage::Report(MemberReport { is_disk_failing: true, ..empty_report() }),
        ),
        (
            "peer-032-report-load",
            PeerMessage::Report(MemberReport { load: Some(300), ..empty_report() }),
        ),
        (
            "peer-033-report-floor",
            PeerMessage::Report(MemberReport { token_floor: 7, ..empty_report() }),
        ),
        ("peer-022-heartbeat-unneeded", raft(Body::Heartbeat { commit: 300, unneeded: 299 })),
        ("peer-024-status-begins-again", begins_again()),
        ("peer-025-commit-again", commit(again)),
        ("peer-031-status-resumed", resumed(150)),
    ]
}

fn commit(epoch_start: EpochStart) -> PeerMessage {
    PeerMessage::Commit { round: 5, incarnations: [1, 2, 3].map(Incarnation).into(), epoch_start }
}

fn resumed(restart_count: u64) -> PeerMessage {
    PeerMessage::Resumed { group: GroupId(5), node: node(1, 1), restart_count }
}

fn decode_frame(frame: &[u8]) -> Result<PeerMessage, PeerFault> {
    let (head, payload) = frame.split_first_chunk::<FRAME_HEAD_SIZE_BYTES>().expect("a head");
    let (kind, size) = decode_head(*head)?;
    assert_eq!(size, payload.len());
    decode(kind, Bytes::copy_from_slice(payload))
}

/// That lets a later release add fields during a rolling upgrade.
#[test]
fn the_reserved_fields_of_a_report_are_ignored() {
    let message = decode_frame(&vectors()["peer-028-report-reserved"]);
    assert_eq!(message, Ok(PeerMessage::Report(empty_report())));
}

#[test]
fn every_vector_decodes_to_its_message_and_encodes_back() {
    let vectors = vectors();
    let messages = messages();
    assert_eq!(
        vectors.len(),
        messages.len() + 5,
        "the hellos, the snapshot and the reserved fields have their own tests"
    );
    for (id, message) in messages {
        let bytes = &vectors[id];
        assert_eq!(decode_frame(bytes), Ok(message.clone()), "{id}");
        let mut encoded = Vec::new();
        let rest = encode(message, &mut encoded);
        encoded.extend(rest);
        assert_eq!(&encoded, bytes, "{id}");
    }
}

#[test]
fn snapshot_frames_match_the_vectors() {
    let vectors = vectors();
    let membership = Membership {
        voters: vec![node(1, 0), node(1, 1), node(1, 2)],
        outgoing: Vec::new(),
        learners: vec![node(3, 2)],
        generations: [1, 1, 3, 0, 0],
    };
    let meta = SnapshotMeta { index: 8, term: 7, membership };
    let body = Body::Snapshot { meta: meta.clone(), data: Bytes::from_static(b"state") };
    let message = Message { from: node(1, 1), to: node(3, 2), term: 9, body };
    let (mut head, group) = (Vec::new(), GroupId(0x0102_0304_0506_0708));
    encode_frame(kind::SNAPSHOT_HEAD, &snapshot_head(group, &message, &meta, 5), &mut head);
    assert_eq!(head, vectors["peer-019-snapshot-head"]);
    let head = Bytes::copy_from_slice(&head[FRAME_HEAD_SIZE_BYTES..]);
    let mut assembly = Assembly::begin(kind::SNAPSHOT_HEAD, head).expect("a head");
    let chunk = &vectors["peer-020-snapshot-chunk"];
    assert_eq!(chunk[..FRAME_HEAD_SIZE_BYTES], [0, 0, 0, 5, kind::SNAPSHOT_CHUNK]);
    assembly.add(kind::SNAPSHOT_CHUNK, &chunk[FRAME_HEAD_SIZE_BYTES..]).expect("a chunk");
    assert_eq!(assembly.finish(), PeerMessage::Raft { group, message });
}

#[test]
fn hellos_match_the_vectors() {
    let vectors = vectors();
    let dialer = DialerHello {
        purpose: Purpose::Messages,
        from_slot: 2,
        to_slot: 1,
        incarnation: Incarnation(0x1122_3344_5566_7788),
        fingerprint: [0xf0; 32],
        nonce: [0x0d; 32],
    };
    assert_eq!(dialer.encode().as_slice(), vectors["peer-001-dialer-hello"]);
    let acceptor = AcceptorHello {
        verdict: Verdict::Accepted,
        slot: 1,
        process: PeerProcess {
            incarnation: Incarnation(0x8877_6655_4433_2211),
            version: Version(5),
        },
        nonce: [0x0a; 32],
    };
    assert_eq!(acceptor.encode().as_slice(), vectors["peer-002-acceptor-hello"]);
}

#[test]
fn truncated_and_corrupted_frames_do_not_panic_a_node() {
    let vectors = vectors();
    // The flags byte 3 selects slot 1, which the vectors come from, and a short pause.
    let input = |start_state: u8, frames: &[&[u8]]| {
        let frames = frames.iter().flat_map(|frame| [&[3], *frame].concat());
        [start_state].into_iter().chain(frames).collect::<Vec<u8>>()
    };
    for start_state in 0..3 {
        for frame in vectors.values() {
            for end in 0..=frame.len() {
                exercise(&input(start_state, &[&frame[..end]]));
            }
            for at in 0..frame.len() {
                let mut changed = frame.clone();
                changed[at] ^= 0x81;
                exercise(&input(start_state, &[&changed, frame]));
            }
        }
        exercise(&input(start_state, &vectors.values().map(Vec::as_slice).collect::<Vec<_>>()));
    }
    assert_eq!(decode(99, Bytes::new()), Err(PeerFault::Type));
}

#[test]
fn entries_are_counted_before_they_are_decoded() {
    // Empty entries of two bytes each.
    let raft = |count: usize| {
        let entries = [0x22, 0x00].repeat(count);
        let (low, high) = (entries.len() as u8 & 0x7f | 0x80, entries.len() >> 7);
        let size = [low, high as u8 & 0x7f | 0x80, (high >> 7) as u8];
        let ends = [0x10, 0x81, 0x02, 0x18, 0x82, 0x02];
        let payload = [&ends[..], &[0x2a], &size, &entries].concat();
        decode(kind::RAFT, payload.into())
    };
    let Ok(PeerMessage::Raft { message, .. }) = raft(ENTRIES_PER_MESSAGE_MAX) else {
        panic!("a message");
    };
    let Body::Append { entries, .. } = message.body else { panic!("an append") };
    assert_eq!(entries.len(), ENTRIES_PER_MESSAGE_MAX);
    assert_eq!(raft(ENTRIES_PER_MESSAGE_MAX + 1), Err(PeerFault::Payload));
}

#[test]
fn frame_size_limits_are_exact() {
    let head = |kind: u8, size: usize| {
        let [a, b, c, d] = (size as u32).to_be_bytes();
        decode_head([a, b, c, d, kind])
    };
    for kind in kind::ADMITTED..=kind::SNAPSHOT_CHUNK {
        let size_max = match kind {
            kind::RAFT | kind::SNAPSHOT_CHUNK => FRAME_SIZE_BYTES_MAX,
            _ => SMALL_FRAME_SIZE_BYTES_MAX,
        };
        assert_eq!(head(kind, size_max), Ok((kind, size_max)));
        assert_eq!(head(kind, size_max + 1), Err(PeerFault::Size));
    }
    for kind in [0, kind::SNAPSHOT_CHUNK + 1, u8::MAX] {
        assert_eq!(head(kind, 0), Err(PeerFault::Type));
    }
}
