//! The versions of the cluster protocol. See "Versions" in the cluster protocol.

/// A version of the cluster protocol: the newest that a process knows, or the one that a cluster
/// has agreed to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub u16);

impl Version {
    /// The version of a log until one of its entries names another.
    pub(crate) const FIRST: Self = Self(1);
    /// The oldest version that a peer may have. Nodes open no link to an older process, so a leader
    /// can use this version without asking the members.
    pub const OLDEST: Self = Self(5);
    /// The newest version that this program knows. It is sent in the acceptor's hello.
    pub const NEWEST: Self = Self(5);
}
