//! The random numbers that tell processes and bootstraps apart.

/// Distinguishes the successive processes of a slot. Each process draws its own at startup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Incarnation(pub u64);

/// Identifies a Raft group by the round in which it was bootstrapped. Two clusters with the same
/// identity have different groups, so they can't confuse each other's messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(pub u64);

impl std::fmt::Display for Incarnation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}
