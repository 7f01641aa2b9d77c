//! The versions of the cluster protocol, and what each can do. See "Versions" in the cluster
//! protocol.

/// A version of the cluster protocol: the newest that a process knows, or the one that a cluster
/// has agreed to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub u16);

impl Version {
    /// The version with which every cluster begins.
    pub(crate) const FIRST: Self = Self(1);
    /// The newest version that this program knows. It is sent in the acceptor's hello, in a field
    /// that nodes of version 1 ignore.
    pub const NEWEST: Self = Self(5);

    /// Maps versions 2 and 3, which were never released, to the first version.
    pub(crate) const fn released(self) -> Self {
        if self.0 < 4 { Self::FIRST } else { self }
    }

    /// Whether nodes send reports, and act on those of others.
    pub(crate) const fn has_reports(self) -> bool {
        self.0 > 1
    }

    /// Whether the low half of a session id may contain more than the session's index.
    pub(crate) const fn has_wide_session_ids(self) -> bool {
        self.0 > 1
    }

    /// Whether acquires can be withdrawn, and grants revoked by their token.
    pub(crate) const fn has_withdrawals(self) -> bool {
        self.0 >= 4
    }

    /// Whether the log and its snapshots contain the clients' addresses.
    pub(crate) const fn records_clients(self) -> bool {
        self.0 >= 4
    }

    /// Whether nodes record lease lengths on disk instead of a log, when their leader demands it.
    pub(crate) const fn needs_lease_demands(self) -> bool {
        self.0 == 4
    }

    /// Whether members keep their logs in their state directories.
    pub(crate) const fn has_durable_log(self) -> bool {
        self.0 >= 5
    }

    /// Whether an acquire carries its enqueue time (`since`). If not, queue position hints have no
    /// effect.
    pub(crate) const fn has_enqueue_times(self) -> bool {
        self.0 >= 5
    }

    /// Whether leases can be renewed.
    pub(crate) const fn has_long_holds(self) -> bool {
        self.0 >= 5
    }
}
