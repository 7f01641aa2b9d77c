//! The measured workloads.

use clap::ValueEnum;
use serde::Serialize;

use crate::load::{Keys, Shape};
use crate::report::text::count;
use crate::system::System;

/// The I/O threads that would leave one of eight processors free.
const EIGHT_CORES_THREAD_COUNT: usize = 7;

/// A workload. The tables have one row for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Cell {
    /// 64 workers on 1 key, so that every grant is a hand-off.
    #[value(name = "64on1")]
    HandOff,
    /// 64 workers on 32 keys.
    #[value(name = "64on32")]
    Shared,
    /// 1 connection with 1 pending request. Shows the cost of waking the server and the client.
    #[value(name = "1x1")]
    Lone,
    /// 64 connections with 1 pending request each.
    #[value(name = "64x1")]
    Shallow,
    /// 64 connections with 16 pending requests each: the default workload.
    #[value(name = "64x16")]
    Pipelined,
    /// 16 connections with 64 pending requests each.
    #[value(name = "16x64")]
    Deep,
    /// Like `64x1`, with TLS.
    #[value(name = "tls-64x1")]
    TlsShallow,
    /// Like `64x16`, with TLS.
    #[value(name = "tls-64x16")]
    TlsPipelined,
    /// Like `64x16`, with a new key for each acquire, while 1,000 other keys are held.
    #[value(name = "held-1k")]
    HeldFew,
    /// The same with 1,000,000 held keys.
    #[value(name = "held-1m")]
    HeldMany,
    /// The same with 4,000,000 held keys.
    #[value(name = "held-4m")]
    HeldMost,
    /// Like `64x16`, with a server that may use the generator's core too.
    #[value(name = "2cores")]
    TwoCores,
    /// Like `2cores`, with two I/O threads.
    #[value(name = "2threads")]
    TwoThreads,
    /// Like `64on1`, with seven I/O threads on both cores, so that hand-offs cross threads.
    #[value(name = "7threads-64on1")]
    ThreadedHandOff,
    /// Like `64x1`, with a server that syncs each change before it replies. TMPDIR chooses the
    /// disk.
    #[value(name = "synced-64x1")]
    SyncedShallow,
    /// The same for `64x16`.
    #[value(name = "synced-64x16")]
    SyncedPipelined,
    /// Like `64x1`, with the leader of a volatile cluster.
    #[value(name = "cluster-64x1")]
    ClusterShallow,
    /// Like `64x16`, with the leader of a volatile cluster.
    #[value(name = "cluster-64x16")]
    ClusterPipelined,
    /// Like `cluster-64x1`, with state directories.
    #[value(name = "durable-64x1")]
    DurableShallow,
    /// Like `cluster-64x16`, with state directories.
    #[value(name = "durable-64x16")]
    DurablePipelined,
}

/// How the servers of a workload run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Setup {
    /// A single server on one core, with its default settings.
    Plain,
    Tls,
    /// This many keys are held throughout.
    Held(usize),
    /// The server may use both cores, with this many I/O threads or with its default.
    TwoCores(Option<usize>),
    /// A single server on one core that syncs each change before it replies.
    Synced,
    Cluster {
        is_durable: bool,
    },
}

impl Serialize for Cell {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.to_possible_value().expect("none is skipped").get_name())
    }
}

impl Cell {
    /// Returns the setup. No more than `keys_max` keys are held.
    pub(crate) fn setup(self, keys_max: usize) -> Setup {
        match self {
            Self::TlsShallow | Self::TlsPipelined => Setup::Tls,
            Self::HeldFew => Setup::Held(keys_max.min(1_000)),
            Self::HeldMany => Setup::Held(keys_max.min(1_000_000)),
            Self::HeldMost => Setup::Held(keys_max.min(4_000_000)),
            Self::TwoCores => Setup::TwoCores(None),
            Self::TwoThreads => Setup::TwoCores(Some(2)),
            Self::ThreadedHandOff => Setup::TwoCores(Some(EIGHT_CORES_THREAD_COUNT)),
            Self::SyncedShallow | Self::SyncedPipelined => Setup::Synced,
            _ if self.is_clustered() => Setup::Cluster { is_durable: self.is_durable() },
            _ => Setup::Plain,
        }
    }

    pub(crate) const fn shape(self) -> Shape {
        let (connections, depth, keys) = match self {
            Self::HandOff | Self::ThreadedHandOff => (64, 1, Keys::Shared(1)),
            Self::Shared => (64, 1, Keys::Shared(32)),
            Self::Lone => (1, 1, Keys::Private),
            Self::Shallow
            | Self::TlsShallow
            | Self::SyncedShallow
            | Self::ClusterShallow
            | Self::DurableShallow => (64, 1, Keys::Private),
            Self::Deep => (16, 64, Keys::Private),
            Self::HeldFew | Self::HeldMany | Self::HeldMost => (64, 16, Keys::Fresh),
            _ => (64, 16, Keys::Private),
        };
        Shape { connections, depth, keys }
    }

    /// Returns the name in the tables.
    pub(crate) fn title(self, keys_max: usize) -> String {
        let Shape { connections, depth, keys } = self.shape();
        let load = match keys {
            Keys::Shared(1) => format!("{connections} workers on 1 key"),
            Keys::Shared(keys) => format!("{connections} workers on {keys} keys"),
            _ => format!("{connections} × {depth}"),
        };
        let setup = match (self.setup(keys_max), keys) {
            (Setup::Plain, Keys::Shared(_)) => return load,
            (Setup::Plain, _) => {
                let plural = if connections == 1 { "" } else { "s" };
                return format!("{connections} connection{plural} × depth {depth}");
            }
            (Setup::Tls, _) => "TLS".into(),
            (Setup::Held(keys), _) => format!("{} held keys", count(keys)),
            (Setup::TwoCores(None), _) => "2 cores".into(),
            (Setup::TwoCores(Some(threads)), _) => format!("2 cores and {threads} threads"),
            (Setup::Synced, _) => "1 durable server".into(),
            (Setup::Cluster { is_durable: false }, _) => "3 volatile nodes".into(),
            (Setup::Cluster { is_durable: true }, _) => "3 durable nodes".into(),
        };
        format!("{setup}, {load}")
    }

    /// Whether the system takes part.
    pub(crate) fn is_for(self, system: System) -> bool {
        let setup = self.setup(usize::MAX);
        match system {
            System::Ticketing | System::Baseline => true,
            // It grants every request, so no worker would wait.
            System::Echo => setup == Setup::Plain && !self.is_contended(),
            System::Redis | System::Valkey => {
                matches!(setup, Setup::Plain | Setup::Tls | Setup::Held(_) | Setup::Synced)
            }
            System::Etcd => setup == Setup::Plain || self.is_durable(),
            System::Plain => setup != Setup::Plain,
        }
    }

    /// Whether builds differ in it by only a few percent, so that a ratio needs more runs.
    pub(crate) const fn has_close_ratios(self) -> bool {
        matches!(self, Self::Shallow | Self::Pipelined | Self::Deep)
            || (self.is_clustered() && !self.is_durable())
    }

    /// Whether the plots show it.
    pub(crate) const fn is_headline(self) -> bool {
        matches!(self, Self::HandOff | Self::Shallow | Self::Pipelined | Self::Deep)
            || self.is_durable()
    }

    /// Whether workers wait for each other's keys.
    pub(crate) const fn is_contended(self) -> bool {
        matches!(self.shape().keys, Keys::Shared(_))
    }

    /// Whether the workload is for clusters.
    pub(crate) const fn is_clustered(self) -> bool {
        matches!(
            self,
            Self::ClusterShallow
                | Self::ClusterPipelined
                | Self::DurableShallow
                | Self::DurablePipelined
        )
    }

    /// Whether each reply waits for the disk. Those of etcd always do.
    pub(crate) const fn is_durable(self) -> bool {
        matches!(
            self,
            Self::SyncedShallow
                | Self::SyncedPipelined
                | Self::DurableShallow
                | Self::DurablePipelined
        )
    }
}
