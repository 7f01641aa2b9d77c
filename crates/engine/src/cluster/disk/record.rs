//! A record of a log file: all that one sync makes durable.
//!
//! The bytes are `"TKL1" · sequence number u64 · size of the content u64 · checksum · content`, and
//! zeros up to the next block. The content is a Protocol Buffers message. The checksum is a BLAKE3
//! hash of the fields before it and the content, keyed with the log's id.

use super::marker::LogId;
use crate::peer::convert::{entry_from_wire, entry_to_wire, node_id, node_ids};
use crate::peer::version::Version;
use crate::peer::wire;
use bytes::Bytes;
use prost::Message;
use ticketing_lock_core::{Instant, Stored};
use ticketing_raft_log::{Membership, NodeId, SnapshotMeta, Write};

/// Records are aligned to this size, so that no write touches a block that contains an earlier
/// record.
pub(super) const BLOCK_SIZE_BYTES: usize = 4_096;
pub(super) const HEAD_SIZE_BYTES: usize = NUMBERS_SIZE_BYTES + blake3::OUT_LEN;
const NUMBERS_SIZE_BYTES: usize = 4 + 8 + 8;
const MAGIC: [u8; 4] = *b"TKL1";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(super) write: Write,
    /// The member's total running time across restarts.
    pub(super) time: Instant,
    /// The latest fencing token in the member's applied state.
    pub(super) token_last: u64,
    /// How many processes ran as this member before the one that wrote the record.
    pub(super) restart_count: u64,
    /// The newest version of the cluster protocol that the process knows.
    pub(super) version: Version,
}

/// Describes the snapshot from which a log file starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Snapshot {
    pub(super) meta: SnapshotMeta,
    pub(super) form: Stored,
    /// The member's total running time when the snapshot was taken or received.
    pub(super) time: Instant,
}

/// The extra fields in a log file's first record, which describe its snapshot and the log files'
/// minimum size.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Base {
    pub(super) snapshot: Snapshot,
    pub(super) size_bytes: u64,
    pub(super) checksum: blake3::Hash,
    /// The minimum size of both log files. If the marker records no sizes, this is the only way to
    /// detect truncation.
    pub(super) log_size_bytes: u64,
}

/// The header of a record whose checksum hasn't been verified yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Head {
    pub(super) sequence: u64,
    /// The size of the record without its padding.
    pub(super) size_bytes: u64,
}

#[derive(Clone, PartialEq, Message)]
struct Content {
    #[prost(uint32, tag = "1")]
    version: u32,
    #[prost(uint64, tag = "2")]
    restart_count: u64,
    #[prost(uint64, tag = "3")]
    nanoseconds: u64,
    #[prost(fixed64, tag = "4")]
    token_last: u64,
    #[prost(uint64, tag = "5")]
    term: u64,
    #[prost(uint64, optional, tag = "6")]
    vote: Option<u64>,
    #[prost(uint64, tag = "7")]
    commit: u64,
    #[prost(message, repeated, tag = "8")]
    entries: Vec<wire::Entry>,
    #[prost(message, optional, tag = "9")]
    base: Option<BaseFields>,
}

#[derive(Clone, PartialEq, Message)]
struct BaseFields {
    #[prost(uint64, tag = "1")]
    index: u64,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, repeated, tag = "3")]
    voters: Vec<u64>,
    #[prost(uint64, repeated, tag = "4")]
    outgoing: Vec<u64>,
    #[prost(uint64, repeated, tag = "5")]
    learners: Vec<u64>,
    #[prost(uint32, repeated, tag = "6")]
    generations: Vec<u32>,
    #[prost(bool, tag = "7")]
    is_timed: bool,
    #[prost(uint64, tag = "8")]
    nanoseconds: u64,
    #[prost(uint64, tag = "9")]
    size_bytes: u64,
    #[prost(bytes = "vec", tag = "10")]
    checksum: Vec<u8>,
    #[prost(uint64, tag = "11")]
    log_size_bytes: u64,
}

impl Head {
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (sequence, rest) = bytes.strip_prefix(&MAGIC)?.split_first_chunk()?;
        let size_bytes = u64::from_be_bytes(*rest.first_chunk()?);
        let size_bytes = size_bytes.checked_add(HEAD_SIZE_BYTES as u64)?;
        Some(Self { sequence: u64::from_be_bytes(*sequence), size_bytes })
    }
}

impl Record {
    /// Replaces the content of `out` with the encoded record, padded to a whole number of blocks.
    pub(super) fn encode(&self, base: Option<&Base>, sequence: u64, id: &LogId, out: &mut Vec<u8>) {
        let content = Content {
            version: self.version.0.into(),
            restart_count: self.restart_count,
            nanoseconds: self.time.as_nanos(),
            token_last: self.token_last,
            term: self.write.term,
            vote: self.write.vote.map(NodeId::get),
            commit: self.write.commit,
            entries: self.write.entries.iter().cloned().map(entry_to_wire).collect(),
            base: base.map(Base::fields),
        };

        let size_bytes = content.encoded_len();
        out.clear();
        out.reserve_exact((HEAD_SIZE_BYTES + size_bytes).next_multiple_of(BLOCK_SIZE_BYTES));
        out.extend_from_slice(&MAGIC);
        out.extend_from_slice(&sequence.to_be_bytes());
        out.extend_from_slice(&(size_bytes as u64).to_be_bytes());
        out.resize(HEAD_SIZE_BYTES, 0);
        content.encode_raw(out);

        let checksum = checksum(out, id);
        out[NUMBERS_SIZE_BYTES..HEAD_SIZE_BYTES].copy_from_slice(checksum.as_bytes());
        out.resize(out.len().next_multiple_of(BLOCK_SIZE_BYTES), 0);
    }

    /// Decodes a record whose checksum has been verified with [`is_whole`].
    pub(super) fn decode(bytes: &Bytes) -> Option<(Self, Option<Base>)> {
        let content = Content::decode(bytes.slice(HEAD_SIZE_BYTES..)).ok()?;
        let entries = content.entries.into_iter().map(entry_from_wire);
        let write = Write {
            term: content.term,
            vote: content.vote.map(node_id).transpose().ok()?,
            commit: content.commit,
            entries: entries.collect::<Result<_, _>>().ok()?,
        };
        let record = Self {
            write,
            time: Instant::from_nanos(content.nanoseconds),
            token_last: content.token_last,
            restart_count: content.restart_count,
            version: Version(content.version.try_into().ok()?),
        };

        match content.base {
            None => Some((record, None)),
            Some(fields) => Some((record, Some(Base::of(fields)?))),
        }
    }
}

/// Whether the record's checksum is valid for the log `id`. `record` must have exactly the size
/// given in its header.
pub(super) fn is_whole(record: &[u8], id: &LogId) -> bool {
    checksum(record, id) == record[NUMBERS_SIZE_BYTES..HEAD_SIZE_BYTES]
}

fn checksum(record: &[u8], id: &LogId) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new_keyed(id);
    hasher.update(&record[..NUMBERS_SIZE_BYTES]).update(&record[HEAD_SIZE_BYTES..]).finalize()
}

impl Base {
    fn fields(&self) -> BaseFields {
        let Snapshot { meta: SnapshotMeta { index, term, membership }, form, time } =
            &self.snapshot;
        let numbers = |list: &[NodeId]| list.iter().map(|id| id.get()).collect();
        BaseFields {
            index: *index,
            term: *term,
            voters: numbers(&membership.voters),
            outgoing: numbers(&membership.outgoing),
            learners: numbers(&membership.learners),
            generations: membership.generations.to_vec(),
            is_timed: *form == Stored::Timed,
            nanoseconds: time.as_nanos(),
            size_bytes: self.size_bytes,
            checksum: self.checksum.as_bytes().to_vec(),
            log_size_bytes: self.log_size_bytes,
        }
    }

    fn of(fields: BaseFields) -> Option<Self> {
        let BaseFields { index, term, size_bytes, log_size_bytes, .. } = fields;
        let lists = [&fields.voters[..], &fields.outgoing, &fields.learners];
        let meta =
            SnapshotMeta { index, term, membership: membership(lists, &fields.generations)? };
        let form = if fields.is_timed { Stored::Timed } else { Stored::Untimed };
        let snapshot = Snapshot { meta, form, time: Instant::from_nanos(fields.nanoseconds) };
        let checksum = blake3::Hash::from_slice(&fields.checksum).ok()?;
        Some(Self { snapshot, size_bytes, checksum, log_size_bytes })
    }
}

/// Builds a membership from the raw ids of voters, outgoing voters and learners, in that order.
/// `None` if it is invalid.
pub(super) fn membership(lists: [&[u64]; 3], generations: &[u32]) -> Option<Membership> {
    let [voters, outgoing, learners] = lists.map(|list| node_ids(list).ok());
    let generations = generations.try_into().ok()?;
    let members =
        Membership { voters: voters?, outgoing: outgoing?, learners: learners?, generations };
    members.check().is_ok().then_some(members)
}
