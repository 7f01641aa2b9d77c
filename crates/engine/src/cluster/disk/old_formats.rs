//! The files of nodes of protocol version 4, which kept their logs in memory.
//!
//! Such a node's marker is empty while it runs. At a graceful stop it gets the member's state:
//! `format u32 = 1 · size of the head u32 · head · locks · BLAKE3 hash`. The head is a Protocol
//! Buffers message, and each lock includes the time left on its lease. The `life-*` file is one
//! sector that holds a token floor. Version 1 left only an empty marker.

use super::files::{FileId, Files};
use super::marker::{SECTOR_SIZE_BYTES, SavedMember, checked_size};
use super::record::{Record, Snapshot, membership};
use crate::cluster::log::replica::snapshot_prefix;
use crate::peer::convert::entry_from_wire;
use crate::peer::ids::GroupId;
use crate::peer::message::EpochStart;
use crate::peer::version::Version;
use crate::peer::wire;
use prost::Message;
use std::io;
use ticketing_lock_core::{Instant, Stored};
use ticketing_raft_log::{Entry, NodeId, SnapshotMeta, Write};

pub(super) const FORMAT: u32 = 1;

/// The state that a version 4 node saved when it stopped, converted into the snapshot and first
/// record of a new log.
pub(super) struct Stopped {
    pub(super) member: SavedMember,
    pub(super) record: Record,
    pub(super) snapshot: Snapshot,
    pub(super) data: Vec<u8>,
}

/// The header of a format 1 marker. Field 16, which lists other members' processes, is omitted
/// because it isn't needed.
#[derive(Clone, PartialEq, Message)]
struct Head {
    #[prost(uint32, tag = "1")]
    version_known: u32,
    #[prost(uint32, tag = "2")]
    version_used: u32,
    #[prost(fixed64, tag = "3")]
    group: u64,
    #[prost(uint64, tag = "4")]
    node: u64,
    #[prost(uint64, tag = "5")]
    term: u64,
    /// The node that this member voted for in `term`, or 0 if it hasn't voted.
    #[prost(uint64, tag = "6")]
    vote: u64,
    #[prost(uint64, tag = "7")]
    base_index: u64,
    #[prost(uint64, tag = "8")]
    base_term: u64,
    #[prost(uint64, tag = "9")]
    applied: u64,
    #[prost(uint64, repeated, tag = "10")]
    voters: Vec<u64>,
    #[prost(uint64, repeated, tag = "11")]
    outgoing: Vec<u64>,
    #[prost(uint64, repeated, tag = "12")]
    learners: Vec<u64>,
    #[prost(uint32, repeated, tag = "13")]
    generations: Vec<u32>,
    #[prost(message, repeated, tag = "14")]
    entries: Vec<wire::Entry>,
    /// The incarnations of this member's most recent processes.
    #[prost(fixed64, repeated, tag = "15")]
    earlier: Vec<u64>,
    #[prost(fixed64, tag = "17")]
    token_floor: u64,
    #[prost(uint32, tag = "18")]
    old_lease_seconds: u32,
    #[prost(bytes = "vec", tag = "19")]
    clients: Vec<u8>,
    /// The number of processes that preceded those listed in `earlier`.
    #[prost(uint64, tag = "20")]
    omitted_count: u64,
}

impl Stopped {
    /// Decodes a format 1 marker whose hash has been stripped. The snapshot reuses the buffer
    /// `file`, because the lock table may be large.
    pub(super) fn decode(mut file: Vec<u8>) -> Option<Self> {
        let (head_size, rest) = file.get(size_of_val(&FORMAT)..)?.split_first_chunk()?;
        let (head, table) = rest.split_at_checked(u32::from_be_bytes(*head_size) as usize)?;
        let head = Head::decode(head).ok()?;
        let table_offset = file.len() - table.len();
        let prefix = snapshot_prefix(Version(head.version_used.try_into().ok()?), || head.clients);
        file.splice(..table_offset, prefix);

        let entries = head.entries.into_iter().map(entry_from_wire);
        let mut entries: Vec<Entry> = entries.collect::<Result<_, _>>().ok()?;
        let applied_count = usize::try_from(head.applied.checked_sub(head.base_index)?).ok()?;
        let term = entries.get(..applied_count)?.last().map_or(head.base_term, |last| last.term);
        entries.drain(..applied_count);

        let lists = [&head.voters[..], &head.outgoing, &head.learners];
        let membership = membership(lists, &head.generations)?;
        let meta = SnapshotMeta { index: head.applied, term, membership };

        let time = Instant::from_nanos(0);
        let vote = NodeId::from_u64(head.vote);
        let record = Record {
            write: Write { term: head.term, vote, commit: head.applied, entries },
            time,
            token_last: head.token_floor,
            restart_count: head.omitted_count.saturating_add(head.earlier.len() as u64),
            version: Version(head.version_known.try_into().ok()?),
        };

        let old_lease_seconds = head.old_lease_seconds.try_into().ok()?;
        let epoch_start = EpochStart {
            token_floor: head.token_floor,
            old_lease_seconds,
            ..EpochStart::default()
        };
        let member = SavedMember {
            group: GroupId(head.group),
            node: NodeId::from_u64(head.node)?,
            epoch_start,
        };
        let snapshot = Snapshot { meta, form: Stored::Timed, time };
        Some(Self { member, record, snapshot, data: file })
    }
}

/// The fields of a legacy `life-*` file that are still needed. The omitted fields identified the
/// directory and its leases.
#[derive(Clone, PartialEq, Message)]
struct LifeFile {
    #[prost(uint32, tag = "1")]
    slot: u32,
    #[prost(fixed64, tag = "2")]
    token_floor: u64,
}

/// Reads the token floor from a legacy `life-*` file. `None` if the file is missing or damaged, has
/// no floor, or belongs to another slot.
pub(super) fn life_file_floor(files: &mut impl Files, slot: u8) -> io::Result<Option<u64>> {
    let mut sector = [0; SECTOR_SIZE_BYTES];
    if files.size(FileId::Life)? < Some(SECTOR_SIZE_BYTES as u64) {
        return Ok(None);
    }
    files.read(FileId::Life, 0, &mut sector)?;
    let content = checked_size(&sector).map(|size| &sector[..size]);
    let life = content.and_then(|content| LifeFile::decode_length_delimited(content).ok());
    let life = life.filter(|life| life.slot == u32::from(slot) && life.token_floor > 0);
    Ok(life.map(|life| life.token_floor))
}
