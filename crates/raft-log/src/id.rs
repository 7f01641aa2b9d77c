//! The identities of nodes and proposals.

use crate::limits::SLOT_COUNT_MAX;
use core::fmt;

/// A process that is or was a member: its slot and its generation in that slot.
///
/// The log numbers the generations of each slot from 1, and never reuses a number. A process that
/// has lost its log therefore cannot vote again under its old id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(u64);

impl NodeId {
    /// Creates an id. `None` if the slot is out of range or the generation is 0.
    pub const fn new(generation: u32, slot: u8) -> Option<Self> {
        if generation == 0 || slot as usize >= SLOT_COUNT_MAX {
            return None;
        }
        Some(Self((generation as u64) << 8 | slot as u64))
    }

    /// Converts a number from [`NodeId::get`]. `None` if it is not a valid id.
    pub const fn from_u64(value: u64) -> Option<Self> {
        if value >> 40 != 0 {
            return None;
        }
        Self::new((value >> 8) as u32, value as u8)
    }

    /// Returns the id as a number: the generation in bits 8–39, the slot in bits 0–7.
    pub const fn get(self) -> u64 {
        self.0
    }

    /// Returns the generation. The first process in a slot has generation 1.
    pub const fn generation(self) -> u32 {
        (self.0 >> 8) as u32
    }

    /// Returns the slot.
    pub const fn slot(self) -> u8 {
        self.0 as u8
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "slot {} generation {}", self.slot(), self.generation())
    }
}

/// Identifies a proposal made by this node. Later proposals have higher ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProposalId(pub(crate) u64);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_numbers_round_trip_and_others_are_rejected() {
        let id = NodeId::new(7, 4).expect("valid");
        assert_eq!((id.generation(), id.slot()), (7, 4));
        assert_eq!(NodeId::from_u64(id.get()), Some(id));
        assert_eq!(NodeId::new(0, 0), None);
        assert_eq!(NodeId::new(1, 5), None);
        assert_eq!(NodeId::from_u64(0), None);
        assert_eq!(NodeId::from_u64(u64::MAX), None);
        assert_eq!(NodeId::from_u64(1 << 40 | 1 << 8), None);
    }
}
