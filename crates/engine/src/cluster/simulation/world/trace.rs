//! A hash of everything that leaves the nodes in a run. If a refactoring leaves the traces of many
//! seeds unchanged, the nodes have sent and written the same bytes at the same times.

use super::Simulation;
use crate::peer::convert::snapshot_head;
use crate::peer::ids::GroupId;
use prost::Message as _;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Write};
use ticketing_raft_log::{Body, Message};

/// Traces can only be compared between builds from the same compiler, which chooses the hash.
#[derive(Clone, Default)]
pub(crate) struct Trace(DefaultHasher);

impl Trace {
    pub(crate) fn add(&mut self, output: impl Hash) {
        output.hash(&mut self.0);
    }

    pub(crate) fn add_snapshot(&mut self, group: GroupId, message: &Message) {
        let Body::Snapshot { meta, data } = &message.body else { panic!("not a snapshot") };
        let head = snapshot_head(group, message, meta, data.len() as u64);
        self.add((head.encode_to_vec(), data));
    }
}

impl Simulation {
    /// The hash of all frames, snapshots, replies and changes to files so far, and of the time of
    /// every event.
    pub(crate) fn trace(&self) -> u64 {
        let mut trace = self.trace.clone();
        self.disks.iter().flatten().for_each(|disk| trace.add(disk.files.trace()));
        trace.0.finish()
    }

    /// Prints the trace if `TRACES` is set.
    pub(crate) fn print_trace(&self) {
        if std::env::var_os("TRACES").is_some() {
            let kind = if self.is_single() { "single" } else { "cluster" };
            // The test harness would discard the output of `println!`.
            writeln!(io::stdout(), "trace {kind} {} {:016x}", self.seed, self.trace())
                .expect("standard output is open");
        }
    }
}
