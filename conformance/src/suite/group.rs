//! The groups of scenarios.

use std::fmt;

/// A group of scenarios. Each is a column in the report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Group {
    Handshake,
    /// Reading the token file again.
    TokenFile,
    /// The name that a client gives itself on each connection.
    ClientName,
    /// The bytes of requests.
    Request,
    /// Valid replies, in any segmentation.
    Reply,
    /// Invalid replies, which end the session, and the recovery.
    Correlation,
    /// Connections that end during a request.
    Cut,
    /// Refused acquires.
    Retry,
    /// The choice of the connection for a request.
    Routing,
    /// Delays between attempts to connect.
    BackOff,
    /// Releases and their repetition.
    Release,
    /// Grants that the caller no longer needs.
    Unwanted,
    /// Withdrawals of acquires that were sent but not answered.
    Withdraw,
    /// Queue position hints, and the order of calls.
    Line,
    /// Releases and withdrawals after their 5 s.
    Outage,
    /// Connections that go silent.
    Silence,
    /// Slots in any order, and the causes of `NotConnected`.
    Reach,
    /// What errors say after ordinary mistakes.
    Messages,
    /// Lookups, and hosts with several addresses.
    Names,
    /// Values and files as people type and save them.
    Inputs,
    /// How long a holder may rely on its lock.
    Lease,
    /// Long holds.
    Hold,
    /// How a block ends if its lock was lost.
    Block,
    /// Long waits.
    Wait,
    /// What a broker reports to its listener.
    Events,
    /// Checks of inputs, and capacity limits.
    Limits,
    Tls,
    /// Closing a broker.
    Close,
    /// The examples in the client's README, against a real server.
    Readme,
}

impl Group {
    /// All groups, in the order of the report.
    pub(crate) const ALL: [Self; 29] = [
        Self::Handshake,
        Self::TokenFile,
        Self::ClientName,
        Self::Request,
        Self::Reply,
        Self::Correlation,
        Self::Cut,
        Self::Retry,
        Self::Routing,
        Self::BackOff,
        Self::Release,
        Self::Unwanted,
        Self::Withdraw,
        Self::Line,
        Self::Outage,
        Self::Silence,
        Self::Reach,
        Self::Messages,
        Self::Names,
        Self::Inputs,
        Self::Lease,
        Self::Hold,
        Self::Block,
        Self::Wait,
        Self::Events,
        Self::Limits,
        Self::Tls,
        Self::Close,
        Self::Readme,
    ];

    /// Whether its scenarios wait for seconds and do little.
    pub(crate) const fn mostly_waits(self) -> bool {
        matches!(self, Self::Outage | Self::Silence | Self::Reach | Self::Hold | Self::Wait)
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Handshake => "handshake",
            Self::TokenFile => "token-file",
            Self::ClientName => "client-name",
            Self::Request => "request",
            Self::Reply => "reply",
            Self::Correlation => "correlation",
            Self::Cut => "cut",
            Self::Retry => "retry",
            Self::Routing => "routing",
            Self::BackOff => "back-off",
            Self::Release => "release",
            Self::Unwanted => "unwanted",
            Self::Withdraw => "withdraw",
            Self::Line => "line",
            Self::Outage => "outage",
            Self::Silence => "silence",
            Self::Reach => "reach",
            Self::Messages => "messages",
            Self::Names => "names",
            Self::Inputs => "inputs",
            Self::Lease => "lease",
            Self::Hold => "hold",
            Self::Block => "block",
            Self::Wait => "wait",
            Self::Events => "events",
            Self::Limits => "limits",
            Self::Tls => "tls",
            Self::Close => "close",
            Self::Readme => "readme",
        }
    }
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
