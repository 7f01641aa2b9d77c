//! The marker, which is a node's metadata file: one sector that records its membership state.
//!
//! The bytes are `format u32 = 2 · delimited Protocol Buffers message · zeros · BLAKE3 hash`.
//! The format number also covers the log and snapshot files. Nodes of protocol version 4 check the
//! same hash, and refuse any format other than 1.

use super::files::{FileId, Files};
use crate::peer::ids::GroupId;
use crate::peer::message::EpochStart;
use prost::Message;
use std::io;
use ticketing_raft_log::NodeId;

pub(super) const FORMAT: u32 = 2;
pub(super) const SECTOR_SIZE_BYTES: usize = 512;

/// The secret key for the checksums of a log's records. It keeps leftovers of an earlier log from
/// passing as valid, and keeps clients from crafting lock keys that look like a record.
pub(super) type LogId = [u8; blake3::KEY_LEN];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Marker {
    pub(super) slot: u8,
    /// A value that fencing tokens had reached, or 0 if none is known. The log may contain higher
    /// tokens. For a current or retired member, it is raised to cover the tokens of a single server
    /// that used the same directory. For an operator's permit, it is raised to the clock.
    pub(super) token_floor: u64,
    pub(super) state: MarkerState,
    /// The minimum size of each of a member's log files, indexed by `Side`. The value is raised
    /// after the file grows, and lowered before it is truncated. Release 8ddc834 resets these sizes
    /// to zero at startup, before it truncates any file.
    pub(super) log_sizes: [u64; 2],
    /// The sequence number of the first record in a member's current log file. Recovery must not
    /// use a file that starts earlier. Releases up to 0.1.1 leave this at 0.
    pub(super) first_sequence: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MarkerState {
    /// The node is a member, and its log has this id.
    Member(SavedMember, LogId),
    /// The node may help to bootstrap a new epoch, as in a forced recovery, until this Unix time.
    Permit { until_milliseconds: u64 },
    /// The node has promised to take part in a bootstrap round, and has not become a member since.
    /// It keeps any permit, so that an interrupted round can be repeated.
    Promised { round: u64, epoch_start: EpochStart, permit_until_milliseconds: Option<u64> },
    /// The directory has no valid log: the node gave up its membership, is still joining, or found
    /// its files moved or truncated. After a restart, it joins as a new member.
    Retired,
}

/// The member that a log belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SavedMember {
    pub(crate) group: GroupId,
    pub(crate) node: NodeId,
    pub(crate) epoch_start: EpochStart,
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
    /// A member's group id, or the number of the promised bootstrap round.
    #[prost(fixed64, tag = "4")]
    group: u64,
    #[prost(fixed64, tag = "5")]
    epoch_token_floor: u64,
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
    pub(super) const fn new(slot: u8, token_floor: u64, state: MarkerState) -> Self {
        Self { slot, token_floor, state, log_sizes: [0; 2], first_sequence: 0 }
    }

    /// Writes the marker durably, and removes any legacy `life-*` file, which the marker
    /// supersedes.
    pub(super) fn write(&self, files: &mut impl Files) -> io::Result<()> {
        let sector = self.encode();
        if files.size(FileId::Marker)? == Some(SECTOR_SIZE_BYTES as u64) {
            // Overwriting in place needs no free space, and works even if the file was moved.
            files.write(FileId::Marker, 0, &sector)?;
            files.sync(FileId::Marker)?;
        } else {
            files.replace(FileId::Marker, &sector)?;
        }
        files.sync_directory()?;
        files.remove(FileId::Life)
    }

    fn encode(&self) -> Vec<u8> {
        let of_round = |kind, group, epoch_start: EpochStart| Fields {
            kind,
            group,
            epoch_token_floor: epoch_start.token_floor,
            old_lease_seconds: epoch_start.old_lease_seconds.into(),
            foreign_lease_seconds: epoch_start.foreign_lease_seconds.into(),
            ..Fields::default()
        };

        let fields = match self.state {
            MarkerState::Member(SavedMember { group, node, epoch_start }, log_id) => Fields {
                node: node.get(),
                log_id: log_id.into(),
                first_log_size_bytes: self.log_sizes[0],
                second_log_size_bytes: self.log_sizes[1],
                first_sequence: self.first_sequence,
                ..of_round(kind::MEMBER, group.0, epoch_start)
            },
            MarkerState::Permit { until_milliseconds } => Fields {
                kind: kind::PERMIT,
                permit_until_milliseconds: Some(until_milliseconds),
                ..Fields::default()
            },
            MarkerState::Promised { round, epoch_start, permit_until_milliseconds } => {
                Fields { permit_until_milliseconds, ..of_round(kind::PROMISED, round, epoch_start) }
            }
            MarkerState::Retired => Fields { kind: kind::RETIRED, ..Fields::default() },
        };
        let fields = Fields { slot: self.slot.into(), token_floor: self.token_floor, ..fields };

        let mut sector = FORMAT.to_be_bytes().to_vec();
        sector.append(&mut fields.encode_length_delimited_to_vec());
        sector.resize(SECTOR_SIZE_BYTES - blake3::OUT_LEN, 0);
        let checksum = blake3::hash(&sector);
        sector.extend_from_slice(checksum.as_bytes());
        sector
    }

    /// Decodes a marker from the bytes after its format number.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let fields = Fields::decode_length_delimited(bytes).ok()?;
        let Fields { group, token_floor, permit_until_milliseconds, .. } = fields;
        let epoch_start = EpochStart {
            token_floor: fields.epoch_token_floor,
            old_lease_seconds: fields.old_lease_seconds.try_into().ok()?,
            foreign_lease_seconds: fields.foreign_lease_seconds.try_into().ok()?,
        };

        let state = match fields.kind {
            kind::MEMBER => {
                let member = SavedMember {
                    group: GroupId(group),
                    node: NodeId::from_u64(fields.node)?,
                    epoch_start,
                };
                MarkerState::Member(member, fields.log_id.try_into().ok()?)
            }
            kind::PERMIT => MarkerState::Permit { until_milliseconds: permit_until_milliseconds? },
            kind::PROMISED => {
                MarkerState::Promised { round: group, epoch_start, permit_until_milliseconds }
            }
            kind::RETIRED => MarkerState::Retired,
            _ => return None,
        };

        let log_sizes = [fields.first_log_size_bytes, fields.second_log_size_bytes];
        let slot = fields.slot.try_into().ok()?;
        let first_sequence = fields.first_sequence;
        Some(Self { slot, token_floor, state, log_sizes, first_sequence })
    }
}

/// Verifies the hash at the end of `file`, and returns the size of the content before it. `None` if
/// the hash is missing or wrong.
pub(super) fn checked_size(file: &[u8]) -> Option<usize> {
    let (content, checksum) = file.split_last_chunk()?;
    (blake3::hash(content) == *checksum).then_some(content.len())
}
