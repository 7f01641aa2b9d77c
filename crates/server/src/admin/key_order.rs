//! The orders in which `locks` lists keys, and the selection of the first keys in such an order.

use super::lock_lines::KeyLine;
use clap::ValueEnum;
use std::cmp::Reverse;
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Order {
    /// By name.
    #[default]
    Key,
    /// The longest queue first.
    Waiters,
    /// The longest-held key first.
    Age,
}

/// A key's place in an order. Keys with the same rank are ordered by name.
type Rank = Reverse<Option<u64>>;

impl Order {
    /// The word for the order, in `--sort` and in a request.
    pub(crate) fn word(self) -> String {
        self.to_possible_value().expect("none is skipped").get_name().into()
    }

    /// `held_ms` is `None` for a key without a holder.
    pub(crate) fn rank(self, waiters: u32, held_ms: Option<u64>) -> Rank {
        Reverse(match self {
            Self::Key => None,
            Self::Waiters => Some(waiters.into()),
            Self::Age => held_ms,
        })
    }
}

/// The first `limit` of the keys that have been offered so far.
pub(crate) struct FirstKeys {
    limit: usize,
    lines: BTreeMap<(Rank, String), KeyLine>,
}

impl FirstKeys {
    pub(crate) const fn new(limit: usize) -> Self {
        Self { limit, lines: BTreeMap::new() }
    }

    /// Whether [`Self::add`] would keep this key. Asking first saves the work of making its line.
    pub(crate) fn admits(&self, rank: Rank, key: &[u8]) -> bool {
        let is_before = |((last_rank, last), _): (&(Rank, String), _)| {
            (rank, key) < (*last_rank, last.as_bytes())
        };
        self.lines.len() < self.limit || self.lines.last_key_value().is_some_and(is_before)
    }

    pub(crate) fn add(&mut self, rank: Rank, line: KeyLine) {
        self.lines.insert((rank, line.key.clone()), line);
        if self.lines.len() > self.limit {
            self.lines.pop_last();
        }
    }

    pub(crate) fn into_lines(self) -> Vec<KeyLine> {
        self.lines.into_values().collect()
    }
}
