//! The state of a stopped member, from which the next process of its slot goes on as the same one.
//!
//! The bytes are `format u32 = 1 · size of the head u32 · head · locks`. The head is a Protocol
//! Buffers message with everything else. The locks have the time that their leases have left.

use super::replicated::{NodeSettings, Replicated};
use crate::cluster::log::replica::{Image, Replica};
use crate::cluster::membership::speakers::{Speaker, Speakers};
use crate::limits::{SAVED_CLIENTS_SIZE_BYTES_MAX, SAVED_HEAD_SIZE_BYTES_MAX};
use crate::peer::convert::{entry_from_wire, entry_to_wire, node_id, node_ids};
use crate::peer::message::{Beginning, Lineage};
use crate::peer::wire;
use crate::requests::Clients;
use std::fmt;
use std::io::{self, Read, Write};
use ticketing_lock_core::{Instant, Loader, LockTable};
use ticketing_raft_log::{Membership, NodeId, RaftLog, SavedLog, StateMachine};

const FORMAT: u32 = 1;
/// Size of the pieces in which the locks are read.
const PIECE_SIZE_BYTES: usize = 64 * 1024;

/// Why a saved state cannot be used. The process then joins as a new member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unusable {
    /// The parts do not fit together.
    Damaged,
    /// It was saved in this slot.
    Slot(u8),
    /// It was saved by a newer version, which may have used what this one does not know.
    Version,
}

impl fmt::Display for Unusable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged => f.write_str("it is damaged"),
            Self::Slot(slot) => write!(f, "it was saved in slot {slot} (compare TICKETING_SLOT)"),
            Self::Version => f.write_str("it was saved by a newer version of this program"),
        }
    }
}

/// The state of a stopped member.
#[derive(Debug)]
pub struct SavedNode {
    head: Head,
    table: LockTable,
    /// The time at which the leases of the table have been measured.
    now: Instant,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Head {
    /// The newest version of the cluster protocol that the process knew.
    #[prost(uint32, tag = "1")]
    version_known: u32,
    /// The version that the cluster used.
    #[prost(uint32, tag = "2")]
    version_used: u32,
    #[prost(fixed64, tag = "3")]
    group: u64,
    #[prost(uint64, tag = "4")]
    node: u64,
    #[prost(uint64, tag = "5")]
    term: u64,
    /// The node that it voted for in this term, or 0.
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
    /// The processes that spoke for this member, oldest first.
    #[prost(fixed64, repeated, tag = "15")]
    earlier: Vec<u64>,
    #[prost(message, repeated, tag = "16")]
    heard: Vec<Heard>,
    /// How the cluster begins, in case that its first entry is still missing.
    #[prost(fixed64, tag = "17")]
    token_floor: u64,
    #[prost(uint32, tag = "18")]
    old_lease_seconds: u32,
    /// The addresses of clients, as in a snapshot.
    #[prost(bytes = "vec", tag = "19")]
    clients: Vec<u8>,
    /// How many processes came before those in `earlier`.
    #[prost(uint64, tag = "20")]
    omitted_count: u64,
}

/// The process that speaks for a member.
#[derive(Clone, Copy, PartialEq, prost::Message)]
struct Heard {
    #[prost(uint64, tag = "1")]
    node: u64,
    #[prost(fixed64, tag = "2")]
    incarnation: u64,
    #[prost(uint64, tag = "3")]
    earlier_count: u64,
}

impl SavedNode {
    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let head = prost::Message::encode_to_vec(&self.head);
        out.write_all(&FORMAT.to_be_bytes())?;
        out.write_all(&(head.len() as u32).to_be_bytes())?;
        out.write_all(&head)?;
        self.table.save(self.now, |piece| out.write_all(piece))
    }

    /// Reads any bytes. The leases go on at `now`.
    pub fn read(
        input: &mut dyn Read,
        hash_seed: [u8; 16],
        now: Instant,
    ) -> io::Result<Result<Self, Unusable>> {
        let mut numbers = [[0; 4]; 2];
        input.read_exact(numbers.as_flattened_mut())?;
        let [format, head_size] = numbers.map(u32::from_be_bytes);
        if format != FORMAT {
            return Ok(Err(Unusable::Version));
        }
        if u64::from(head_size) > SAVED_HEAD_SIZE_BYTES_MAX {
            return Ok(Err(Unusable::Damaged));
        }
        let mut head = Vec::new();
        (&mut *input).take(head_size.into()).read_to_end(&mut head)?;
        let mut loader = Loader::new(hash_seed, now);
        let mut piece = vec![0; PIECE_SIZE_BYTES];
        loop {
            let size = input.read(&mut piece)?;
            if size == 0 {
                break;
            }
            if loader.push(&piece[..size]).is_err() {
                return Ok(Err(Unusable::Damaged));
            }
        }
        let (Ok(head), Ok(table)) = (prost::Message::decode(&head[..]), loader.finish()) else {
            return Ok(Err(Unusable::Damaged));
        };
        Ok(Ok(Self { head, table, now }))
    }

    fn log(&self) -> Option<SavedLog> {
        let Head { vote, entries, .. } = &self.head;
        let entries = entries.iter().map(|entry| entry_from_wire(entry.clone()).ok());
        Some(SavedLog {
            id: id(self.head.node)?,
            term: self.head.term,
            vote: if *vote == 0 { None } else { Some(id(*vote)?) },
            base_index: self.head.base_index,
            base_term: self.head.base_term,
            entries: entries.collect::<Option<_>>()?,
            applied: self.head.applied,
            membership: Membership {
                voters: node_ids(&self.head.voters).ok()?,
                outgoing: node_ids(&self.head.outgoing).ok()?,
                learners: node_ids(&self.head.learners).ok()?,
                generations: self.head.generations.clone().try_into().ok()?,
            },
        })
    }

    fn speakers(&self) -> Option<Speakers> {
        let heard = self.head.heard.iter().map(|&Heard { node, incarnation, earlier_count }| {
            Some((id(node)?, Speaker { incarnation, earlier_count }))
        });
        let (named, omitted_count) = (self.head.earlier.clone(), self.head.omitted_count);
        Some(Speakers::new(Lineage { named, omitted_count }, heard.collect::<Option<_>>()?))
    }
}

fn id(number: u64) -> Option<NodeId> {
    node_id(number).ok()
}

impl Replicated {
    /// Ends the membership of this process and returns the state from which the next one goes on.
    /// `None` if this process is no member, or has to exit.
    pub(crate) fn save(&mut self, now: Instant) -> Option<SavedNode> {
        if self.exit.is_some() {
            return None;
        }
        // From here on this process sends nothing that the state does not contain.
        let log = self.log.take()?.save()?;
        self.discard_frames();
        let numbers = |list: &[NodeId]| list.iter().map(|id| id.get()).collect();
        let heard = self.speakers.heard().map(|(node, Speaker { incarnation, earlier_count })| {
            Heard { node: node.get(), incarnation, earlier_count }
        });
        let earlier = self.speakers.for_successor(self.settings.bootstrap.incarnation);
        let head = Head {
            version_known: self.versions.own.into(),
            version_used: self.replica.version.into(),
            group: self.group,
            node: log.id.get(),
            term: log.term,
            vote: log.vote.map_or(0, NodeId::get),
            base_index: log.base_index,
            base_term: log.base_term,
            applied: log.applied,
            voters: numbers(&log.membership.voters),
            outgoing: numbers(&log.membership.outgoing),
            learners: numbers(&log.membership.learners),
            generations: log.membership.generations.to_vec(),
            entries: log.entries.into_iter().map(entry_to_wire).collect(),
            earlier: earlier.named,
            omitted_count: earlier.omitted_count,
            heard: heard.collect(),
            token_floor: self.beginning.token_floor,
            old_lease_seconds: self.beginning.old_lease_seconds.into(),
            clients: Some(self.replica.clients.encode())
                .filter(|clients| clients.len() <= SAVED_CLIENTS_SIZE_BYTES_MAX)
                .unwrap_or_default(),
        };
        let empty = Replica::new(&self.settings);
        let table = std::mem::replace(&mut self.replica, empty).table;
        Some(SavedNode { head, table, now })
    }

    /// Creates the locks of a process that goes on from a saved state.
    ///
    /// # Errors
    /// Returns why the state cannot be used.
    pub fn resume(
        settings: NodeSettings,
        saved: SavedNode,
        now: Instant,
    ) -> Result<Self, Unusable> {
        let mut node = Self::new(settings, now);
        let log = saved.log().ok_or(Unusable::Damaged)?;
        let member = log.id;
        if saved.head.version_known > node.versions.own.into() {
            return Err(Unusable::Version);
        }
        if member.slot() != settings.bootstrap.slot {
            return Err(Unusable::Slot(member.slot()));
        }
        let lease = u8::try_from(saved.head.old_lease_seconds).map_err(|_| Unusable::Damaged)?;
        node.beginning =
            Beginning { token_floor: saved.head.token_floor, old_lease_seconds: lease };
        node.group = saved.head.group;
        node.speakers = saved.speakers().ok_or(Unusable::Damaged)?;
        node.log = Some(RaftLog::resume(log, settings.seed).map_err(|_| Unusable::Damaged)?);
        let version = saved.head.version_used.try_into().map_err(|_| Unusable::Damaged)?;
        let clients = Clients::decode(&saved.head.clients);
        node.replica.install(Image { table: saved.table, clients, version });
        node.bootstrap.go_on(node.group, member);
        node.keep_lease_record();
        node.has_joined = true;
        Ok(node)
    }
}
