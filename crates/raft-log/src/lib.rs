//! A replicated log on top of raft-rs, without I/O.
//!
//! [`RaftLog`] is one node. Its inputs are ticks, messages from peers and proposals; its outputs
//! are messages to send and entries for a [`StateMachine`] to apply. It opens no socket, reads no
//! clock and derives its election timeouts from a seed, so tests can run whole clusters
//! deterministically.
//!
//! A node without a disk loses its log when its process ends, so the next process joins with a new
//! [`NodeId`]. After [`RaftLog::on_disk`], a node produces [`Write`]s for the caller to persist,
//! from which a [`Replay`] restores the same member.
//!
//! raft-rs panics on invalid messages, so [`RaftLog::step`] validates each message first. Encoding
//! and decoding messages is up to the caller.
//!
//! A cluster of one node. `Counter` is a state machine that counts its entries:
//!
//! ```
//! # use bytes::Bytes;
//! # use ticketing_raft_log::{Applied, NodeId, Output, RaftLog, Role, SnapshotFault, StateMachine};
//! # struct Counter(u64);
//! # impl StateMachine for Counter {
//! #     type Image = u64;
//! #     fn apply(&mut self, _: Applied<'_>) {
//! #         self.0 += 1;
//! #     }
//! #     fn begin_snapshot(&mut self) {}
//! #     fn continue_snapshot(&mut self) -> Option<Bytes> {
//! #         Some(Bytes::copy_from_slice(&self.0.to_be_bytes()))
//! #     }
//! #     fn decode(&self, snapshot: &[u8]) -> Result<u64, SnapshotFault> {
//! #         snapshot.try_into().map(u64::from_be_bytes).map_err(|_| SnapshotFault)
//! #     }
//! #     fn install(&mut self, image: u64) {
//! #         self.0 = image;
//! #     }
//! # }
//! let id = NodeId::new(1, 0).expect("a valid id");
//! let mut node = RaftLog::bootstrap(id, &[id], 7);
//! let (mut counter, mut out) = (Counter(0), Output::default());
//! while node.role() != Role::Leader {
//!     node.tick(&mut counter, &mut out);
//! }
//! node.propose(Bytes::from_static(b"entry"), &mut counter, &mut out)?;
//! assert_eq!(counter.0, 1);
//! # Ok::<(), ticketing_raft_log::ProposeError>(())
//! ```
#![forbid(unsafe_code)]

mod activity;
mod check;
mod consensus;
mod convert;
mod durability;
mod election;
mod error;
mod id;
pub mod limits;
mod machine;
mod membership;
mod message;
mod node;
mod proposals;
mod random;
mod saved;
mod storage;
mod transfers;

pub use consensus::{Role, SnapshotOutcome};
pub use durability::Write;
pub use error::{MembershipFault, ProposeError, SavedFault, SnapshotFault, StepFault};
pub use id::{NodeId, ProposalId};
pub use machine::{Applied, StateMachine};
pub use membership::{Membership, MembershipChange};
pub use message::{Body, Entry, Message, Payload, SnapshotMeta, VoteKind};
pub use node::{Event, MemberStatus, Output, RaftLog, Ranks, Status};
pub use saved::{Replay, SavedLog};
