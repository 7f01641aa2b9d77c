//! The marker, which is a node's metadata file: one sector that says what the slot is.
//!
//! The bytes are `format u32 = 2 · delimited Protocol Buffers message · zeros · BLAKE3 hash`.
//! Its format stands for the log and snapshot files too. Nodes of protocol version 4 check the same
//! hash, and refuse to use another format than 1.

use super::files::{FileId, Files};
use crate::peer::message::Beginning;
use prost::Message;
use std::io;
use ticketing_raft_log::NodeId;

pub(super) const FORMAT: u32 = 2;
pub(super) const SECTOR_SIZE_BYTES: usize = 512;

/// A secret key of the checksums of one log. So no record of an earlier log is valid, and no client
/// can choose keys that look like a record.
pub(super) type LogId = [u8; blake3::KEY_LEN];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Marker {
    pub(super) slot: u8,
    /// The highest token that the slot knew when this was written, also from a single server's
    /// files in its directory. 0 if it knew none.
    pub(super) token_floor: u64,
    pub(super) standing: Standing,
    /// By side, for a member: no log file is shorter. A file grows before this does, and is cut
    /// after it. Release 8ddc834 leaves zeros here at its start, before it cuts any file.
    pub(super) log_sizes: [u64; 2],
    /// For a member: a log file has begun with the record of this number, so a start must not
    /// resume from an earlier one. Release 0.1.1 and those before it leave 0 here.
    pub(super) first_sequence: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    /// The log with this id is that of a member.
    Member(Member, LogId),
    /// The slot may take part in the bootstrap of a further epoch, until this Unix time.
    Permit { until_milliseconds: u64 },
    /// The slot has promised a round, and has not been a member since. It keeps its permit, so that
    /// an interrupted round can be repeated.
    Promised { round: u64, beginning: Beginning, permit_until_milliseconds: Option<u64> },
    /// The slot has been a member or is becoming one, and has no log. It joins as a new member.
    Retired,
}

/// The member that a log belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub(crate) group: u64,
    pub(crate) node: NodeId,
    pub(crate) beginning: Beginning,
}

mod kind {
    pub(super) const MEMBER: u32 = 1;
    pub(super) const PERMIT: u32 = 2;
    pub(super) const PROMISED: u32 = 3;
    pub(super) const RETIRED: u32 = 4;
}

#[derive(Clone, PartialEq, Message)]
struct Fields {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(uint32, tag = "2")]
    slot: u32,
    #[prost(fixed64, tag = "3")]
    token_floor: u64,
    /// Of a member, or the promised round.
    #[prost(fixed64, tag = "4")]
    group: u64,
    #[prost(fixed64, tag = "5")]
    beginning_token_floor: u64,
    #[prost(uint32, tag = "6")]
    old_lease_seconds: u32,
    #[prost(uint64, tag = "7")]
    node: u64,
    #[prost(bytes = "vec", tag = "8")]
    log_id: Vec<u8>,
    #[prost(uint64, optional, tag = "9")]
    permit_until_milliseconds: Option<u64>,
    #[prost(uint64, tag = "10")]
    first_log_size_bytes: u64,
    #[prost(uint64, tag = "11")]
    second_log_size_bytes: u64,
    #[prost(uint64, tag = "12")]
    first_sequence: u64,
    #[prost(uint32, tag = "13")]
    foreign_lease_seconds: u32,
}

impl Marker {
    pub(super) const fn new(slot: u8, token_floor: u64, standing: Standing) -> Self {
        Self { slot, token_floor, standing, log_sizes: [0; 2], first_sequence: 0 }
    }

    /// Writes the marker durably. From then on a life file is void, so it is removed.
    pub(super) fn write(&self, files: &mut impl Files) -> io::Result<()> {
        let sector = self.encode();
        if files.size(FileId::Marker)? == Some(SECTOR_SIZE_BYTES as u64) {
            // This needs no free space, and reaches a file that was moved.
            files.write(FileId::Marker, 0, &sector)?;
            files.sync(FileId::Marker)?;
        } else {
            files.replace(FileId::Marker, &sector)?;
        }
        files.sync_directory()?;
        files.remove(FileId::Life)
    }

    fn encode(&self) -> Vec<u8> {
        let of_round = |kind, group, beginning: Beginning| Fields {
            kind,
            group,
            beginning_token_floor: beginning.token_floor,
            old_lease_seconds: beginning.old_lease_seconds.into(),
            foreign_lease_seconds: beginning.foreign_lease_seconds.into(),
            ..Fields::default()
        };

        let fields = match self.standing {
            Standing::Member(Member { group, node, beginning }, log_id) => Fields {
                node: node.get(),
                log_id: log_id.into(),
                first_log_size_bytes: self.log_sizes[0],
                second_log_size_bytes: self.log_sizes[1],
                first_sequence: self.first_sequence,
                ..of_round(kind::MEMBER, group, beginning)
            },
            Standing::Permit { until_milliseconds } => Fields {
                kind: kind::PERMIT,
                permit_until_milliseconds: Some(until_milliseconds),
                ..Fields::default()
            },
            Standing::Promised { round, beginning, permit_until_milliseconds } => {
                Fields { permit_until_milliseconds, ..of_round(kind::PROMISED, round, beginning) }
            }
            Standing::Retired => Fields { kind: kind::RETIRED, ..Fields::default() },
        };
        let fields = Fields { slot: self.slot.into(), token_floor: self.token_floor, ..fields };

        let mut sector = FORMAT.to_be_bytes().to_vec();
        sector.append(&mut fields.encode_length_delimited_to_vec());
        sector.resize(SECTOR_SIZE_BYTES - blake3::OUT_LEN, 0);
        let checksum = blake3::hash(&sector);
        sector.extend_from_slice(checksum.as_bytes());
        sector
    }

    /// Decodes what follows the format.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let fields = Fields::decode_length_delimited(bytes).ok()?;
        let Fields { group, token_floor, permit_until_milliseconds, .. } = fields;
        let beginning = Beginning {
            token_floor: fields.beginning_token_floor,
            old_lease_seconds: fields.old_lease_seconds.try_into().ok()?,
            foreign_lease_seconds: fields.foreign_lease_seconds.try_into().ok()?,
        };

        let standing = match fields.kind {
            kind::MEMBER => {
                let member = Member { group, node: NodeId::from_u64(fields.node)?, beginning };
                Standing::Member(member, fields.log_id.try_into().ok()?)
            }
            kind::PERMIT => Standing::Permit { until_milliseconds: permit_until_milliseconds? },
            kind::PROMISED => {
                Standing::Promised { round: group, beginning, permit_until_milliseconds }
            }
            kind::RETIRED => Standing::Retired,
            _ => return None,
        };

        let log_sizes = [fields.first_log_size_bytes, fields.second_log_size_bytes];
        let slot = fields.slot.try_into().ok()?;
        let first_sequence = fields.first_sequence;
        Some(Self { slot, token_floor, standing, log_sizes, first_sequence })
    }
}

/// The size of the content before the hash at the end, if that is right.
pub(super) fn checked_size(file: &[u8]) -> Option<usize> {
    let (content, checksum) = file.split_last_chunk()?;
    (blake3::hash(content) == *checksum).then_some(content.len())
}
