//! The measured workloads, and the goals for each.

use clap::ValueEnum;
use serde::Serialize;

use crate::load::{Keys, Shape};

/// A workload. The tables have one row for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
pub(crate) enum Cell {
    /// 1 connection with 1 pending request. Shows the cost of waking the server and the client.
    #[value(name = "1x1")]
    #[serde(rename = "1x1")]
    Lone,
    /// 64 connections with 1 pending request each.
    #[value(name = "64x1")]
    #[serde(rename = "64x1")]
    Shallow,
    /// 64 connections with 16 pending requests each: the default workload.
    #[value(name = "64x16")]
    #[serde(rename = "64x16")]
    Pipelined,
    /// 16 connections with 64 pending requests each.
    #[value(name = "16x64")]
    #[serde(rename = "16x64")]
    Deep,
    /// 64 workers on 32 keys.
    #[value(name = "64on32")]
    #[serde(rename = "64on32")]
    Shared,
    /// 64 workers on 1 key, so that every grant is a hand-off.
    #[value(name = "64on1")]
    #[serde(rename = "64on1")]
    HandOff,
    /// Like `64x1`, with the leader of a cluster.
    #[value(name = "cluster-64x1")]
    #[serde(rename = "cluster-64x1")]
    ClusterShallow,
    /// Like `64x16`, with the leader of a cluster.
    #[value(name = "cluster-64x16")]
    #[serde(rename = "cluster-64x16")]
    ClusterPipelined,
    /// Like `cluster-64x1`, with state directories.
    #[value(name = "durable-64x1")]
    #[serde(rename = "durable-64x1")]
    DurableShallow,
    /// Like `cluster-64x16`, with state directories.
    #[value(name = "durable-64x16")]
    #[serde(rename = "durable-64x16")]
    DurablePipelined,
}

/// The goals for Ticketing in a workload, on two cores of the reference machine. Throughputs are
/// lower limits, the others are upper limits.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Goal {
    pub(crate) pairs_per_second: Option<f64>,
    /// Throughput relative to etcd on the same disk.
    pub(crate) pairs_per_etcd: Option<f64>,
    /// Processor time per request relative to the echo server.
    pub(crate) cpu_per_echo: Option<f64>,
    /// 99th percentile of the time from a release to the next grant.
    pub(crate) hand_off_p99_micros: Option<f64>,
    /// Peak resident memory of a cluster's leader.
    pub(crate) leader_peak_bytes: Option<u64>,
}

const LEADER_PEAK_BYTES: u64 = 30_000_000;

impl Goal {
    const NONE: Self = Self {
        pairs_per_second: None,
        pairs_per_etcd: None,
        cpu_per_echo: None,
        hand_off_p99_micros: None,
        leader_peak_bytes: None,
    };

    const fn of(pairs_per_second: f64) -> Self {
        Self { pairs_per_second: Some(pairs_per_second), ..Self::NONE }
    }
}

impl Cell {
    /// All workloads, in the order of the tables.
    pub(crate) const ALL: [Self; 10] = [
        Self::Lone,
        Self::Shallow,
        Self::Pipelined,
        Self::Deep,
        Self::Shared,
        Self::HandOff,
        Self::ClusterShallow,
        Self::ClusterPipelined,
        Self::DurableShallow,
        Self::DurablePipelined,
    ];
    /// The workloads for clusters.
    pub(crate) const CLUSTER: [Self; 4] = [
        Self::ClusterShallow,
        Self::ClusterPipelined,
        Self::DurableShallow,
        Self::DurablePipelined,
    ];

    /// Returns the name in the tables.
    pub(crate) const fn title(self) -> &'static str {
        match self {
            Self::Lone => "1 connection × depth 1",
            Self::Shallow => "64 connections × depth 1",
            Self::Pipelined => "64 connections × depth 16",
            Self::Deep => "16 connections × depth 64",
            Self::Shared => "64 workers on 32 shared keys",
            Self::HandOff => "64 workers on 1 key",
            Self::ClusterShallow => "3 nodes: 64 connections × depth 1",
            Self::ClusterPipelined => "3 nodes: 64 connections × depth 16",
            Self::DurableShallow => "3 durable nodes: 64 connections × depth 1",
            Self::DurablePipelined => "3 durable nodes: 64 connections × depth 16",
        }
    }

    pub(crate) const fn shape(self) -> Shape {
        let (connections, depth, keys) = match self {
            Self::Lone => (1, 1, Keys::Private),
            Self::Shallow | Self::ClusterShallow | Self::DurableShallow => (64, 1, Keys::Private),
            Self::Pipelined | Self::ClusterPipelined | Self::DurablePipelined => {
                (64, 16, Keys::Private)
            }
            Self::Deep => (16, 64, Keys::Private),
            Self::Shared => (64, 1, Keys::Shared(32)),
            Self::HandOff => (64, 1, Keys::Shared(1)),
        };
        Shape { connections, depth, keys }
    }

    pub(crate) const fn goal(self) -> Goal {
        let leader_peak_bytes = Some(LEADER_PEAK_BYTES);
        match self {
            Self::Lone => Goal::NONE,
            Self::Shallow => Goal { cpu_per_echo: Some(1.15), ..Goal::of(65_000.0) },
            Self::Pipelined => Goal { cpu_per_echo: Some(1.5), ..Goal::of(900_000.0) },
            Self::Deep => Goal { cpu_per_echo: Some(2.5), ..Goal::of(1_500_000.0) },
            Self::Shared => Goal::of(60_000.0),
            Self::HandOff => Goal { hand_off_p99_micros: Some(1_000.0), ..Goal::of(12_000.0) },
            Self::ClusterShallow => Goal { leader_peak_bytes, ..Goal::of(15_000.0) },
            Self::ClusterPipelined => Goal { leader_peak_bytes, ..Goal::of(100_000.0) },
            Self::DurableShallow => {
                Goal { leader_peak_bytes, pairs_per_etcd: Some(4.0), ..Goal::NONE }
            }
            Self::DurablePipelined => {
                Goal { leader_peak_bytes, pairs_per_etcd: Some(25.0), ..Goal::NONE }
            }
        }
    }

    /// Whether workers wait for each other's keys. The echo server is not measured then, because it
    /// grants every request.
    pub(crate) const fn is_contended(self) -> bool {
        matches!(self, Self::Shared | Self::HandOff)
    }

    /// Whether the workload is for clusters.
    pub(crate) const fn is_clustered(self) -> bool {
        matches!(self, Self::ClusterShallow | Self::ClusterPipelined) || self.is_durable()
    }

    /// Whether the nodes of Ticketing have state directories. Those of etcd always have one.
    pub(crate) const fn is_durable(self) -> bool {
        matches!(self, Self::DurableShallow | Self::DurablePipelined)
    }
}
