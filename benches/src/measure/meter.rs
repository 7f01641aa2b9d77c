//! Processor time of the server, the load generator and other programs.

use std::io;

use crate::clock::now_nanos;
use crate::proc::{Usage, core_busy_nanos, usage};
use crate::process::Process;

/// The cores of a single server and of the load generator. The nodes of a cluster share both with
/// the load generator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cores {
    pub(crate) server: usize,
    pub(crate) generator: usize,
}

/// Counters of a process and its core.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Party {
    pub(crate) cpu_nanos: u64,
    /// Time in which the process was ready but had no processor.
    pub(crate) queued_nanos: u64,
    /// Time in which the core was busy for any process. In a cluster, the busy time of both cores
    /// without that of the other measured processes.
    pub(crate) core_nanos: u64,
}

/// The measured processes.
#[derive(Clone, Debug)]
pub(crate) struct Parties<'a> {
    /// The server, or the leader of a cluster.
    pub(crate) server: &'a Process,
    /// The other nodes of a cluster.
    pub(crate) followers: Vec<&'a Process>,
    pub(crate) cores: Cores,
}

/// Counters at a point in time, or the difference between two.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reading {
    pub(crate) nanos: u64,
    pub(crate) server: Party,
    pub(crate) generator: Party,
    /// Processor time of all followers.
    pub(crate) followers_cpu_nanos: u64,
}

impl Party {
    fn new(usage: Usage, core_nanos: u64) -> Self {
        Self { cpu_nanos: usage.cpu_nanos, queued_nanos: usage.queued_nanos, core_nanos }
    }

    fn since(self, earlier: Self) -> Self {
        Self {
            cpu_nanos: self.cpu_nanos.saturating_sub(earlier.cpu_nanos),
            queued_nanos: self.queued_nanos.saturating_sub(earlier.queued_nanos),
            core_nanos: self.core_nanos.saturating_sub(earlier.core_nanos),
        }
    }

    fn plus(self, other: Self) -> Self {
        Self {
            cpu_nanos: self.cpu_nanos + other.cpu_nanos,
            queued_nanos: self.queued_nanos + other.queued_nanos,
            core_nanos: self.core_nanos + other.core_nanos,
        }
    }

    /// Time that other programs took from the process: they used its core while it was ready.
    /// Excludes the time in which the process slept or its threads waited for each other.
    fn lost_nanos(self) -> u64 {
        self.core_nanos.saturating_sub(self.cpu_nanos).min(self.queued_nanos)
    }
}

impl Reading {
    pub(crate) fn take(parties: &Parties<'_>) -> io::Result<Self> {
        let nanos = now_nanos();
        let (server, generator) = (parties.server.usage()?, usage(std::process::id())?);
        let mut cores = [parties.cores.server, parties.cores.generator]
            .map(core_busy_nanos)
            .into_iter()
            .collect::<io::Result<Vec<_>>>()?;
        let followers = parties.followers.iter().map(|node| Ok(node.usage()?.cpu_nanos));
        let followers_cpu_nanos = followers.sum::<io::Result<u64>>()?;
        if !parties.followers.is_empty() {
            let both: u64 = cores.iter().sum();
            let besides = |other: Usage| {
                both.saturating_sub(followers_cpu_nanos).saturating_sub(other.cpu_nanos)
            };
            cores = vec![besides(generator), besides(server)];
        }
        let (server, generator) = (Party::new(server, cores[0]), Party::new(generator, cores[1]));
        Ok(Self { nanos, server, generator, followers_cpu_nanos })
    }

    /// Returns the difference from an earlier reading.
    pub(crate) fn since(self, earlier: Self) -> Self {
        Self {
            nanos: self.nanos - earlier.nanos,
            server: self.server.since(earlier.server),
            generator: self.generator.since(earlier.generator),
            followers_cpu_nanos: self
                .followers_cpu_nanos
                .saturating_sub(earlier.followers_cpu_nanos),
        }
    }

    /// Returns the sum of two differences.
    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            nanos: self.nanos + other.nanos,
            server: self.server.plus(other.server),
            generator: self.generator.plus(other.generator),
            followers_cpu_nanos: self.followers_cpu_nanos + other.followers_cpu_nanos,
        }
    }

    /// Returns the share of the time in which a process ran.
    pub(crate) fn used(self, party: Party) -> f64 {
        party.cpu_nanos as f64 / self.nanos as f64
    }

    /// Returns the share of the time that other programs took from a process.
    pub(crate) fn lost(self, party: Party) -> f64 {
        // Several threads can be ready at the same time.
        (party.lost_nanos() as f64 / self.nanos as f64).min(1.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_time_is_what_other_programs_used_while_a_process_was_ready() {
        let start = Reading { nanos: 1_000, ..Reading::default() };
        let end = Reading {
            nanos: 2_000,
            server: Party { cpu_nanos: 500, queued_nanos: 200, core_nanos: 750 },
            // The ticks of `/proc/stat` are coarse, so the difference may be negative.
            generator: Party { cpu_nanos: 800, queued_nanos: 100, core_nanos: 790 },
            followers_cpu_nanos: 0,
        };
        let spent = end.since(start);
        assert_eq!((spent.used(spent.server), spent.lost(spent.server)), (0.5, 0.2));
        assert_eq!((spent.used(spent.generator), spent.lost(spent.generator)), (0.8, 0.0));
        let siblings = Party { cpu_nanos: 500, queued_nanos: 5_000, core_nanos: 500 };
        assert_eq!(spent.lost(siblings), 0.0);
    }
}
