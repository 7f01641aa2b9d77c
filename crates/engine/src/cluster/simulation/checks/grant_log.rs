//! The log of grants: a process's records describe every change of a key's holder, unless their
//! numbers show a gap.

use super::invariants::KEY_COUNT;
use crate::cluster::node::Node;
use crate::cluster::simulation::world::call::names;
use crate::requests::Engine;
use crate::requests::statistics::grants::GrantRecord;
use ticketing_lock_core::{GrantChange, Instant, LockTable};

/// Follows the records of one process, as a reader of its log would.
pub(crate) struct GrantReader {
    /// Each key of the clients, with the fencing token of its holder.
    holders: Vec<(Vec<u8>, Option<u64>)>,
    number_last: u64,
    /// Whether a holder has changed without a record, so that the next number must jump.
    has_missed: bool,
}

impl GrantReader {
    /// Turns the engine's log of grants on.
    pub(crate) fn new(engine: &mut Engine<Node>) -> Self {
        engine.log_grants(["key-"]);
        let keys = names((1 << KEY_COUNT) - 1).into_iter();
        let holders = keys.map(|key| (key.clone(), holder(engine.table(), &key))).collect();
        Self { holders, number_last: 0, has_missed: false }
    }

    /// Reads the new records, and compares the result with the lock table.
    pub(crate) fn check(&mut self, engine: &mut Engine<Node>) {
        let mut records = Vec::new();
        assert_eq!(engine.take_grants(usize::MAX, &mut records), 0, "records were dropped");

        let mut has_gap = false;
        for record in &records {
            has_gap |= record.number != self.number_last + 1;
            self.number_last = record.number;
            assert!(has_gap || !self.has_missed, "the log of grants hides a gap: {record:?}");
            if !has_gap {
                self.follow(record);
            }
        }

        self.has_missed &= !has_gap;
        for (key, token) in &mut self.holders {
            let actual = holder(engine.table(), key);
            self.has_missed |= !has_gap && *token != actual;
            *token = actual;
        }
    }

    fn follow(&mut self, record: &GrantRecord) {
        let known = self.holders.iter_mut().find(|(key, _)| key == record.key());
        let (_, token) = known.expect("only the clients' keys are logged");
        let (before, after) = match record.change {
            GrantChange::Granted(_) => (None, Some(record.token)),
            _ => (Some(record.token), None),
        };
        assert_eq!(*token, before, "the log of grants lacks a record before {record:?}");
        *token = after;
    }
}

fn holder(table: &LockTable, key: &[u8]) -> Option<u64> {
    Some(table.key_state(key, Instant::from_nanos(0))?.holder?.token)
}
