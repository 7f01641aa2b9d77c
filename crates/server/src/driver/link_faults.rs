//! Tracks why this node can't connect to its peers, so that the status and the log can show it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use ticketing_engine::cluster::membership::slots::Slots;
use ticketing_engine::cluster::membership::waiting::WaitReason;

/// Explains a peer that accepts this node's connection.
const ONE_WAY: &str = "only this node can connect; if that lasts, the other logs have the reason";

/// The result of the last attempt to connect to each peer, keyed by slot.
#[derive(Debug, Default)]
pub(crate) struct LinkFaults(Mutex<BTreeMap<u8, Result<(), LinkFault>>>);

#[derive(Debug)]
pub(crate) struct LinkFault {
    pub(crate) kind: LinkFaultKind,
    pub(crate) reason: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LinkFaultKind {
    Identity,
    Other,
    Refused,
    Silent,
}

impl LinkFaults {
    pub(crate) fn set(&self, slot: u8, result: Result<(), LinkFault>) {
        self.lock().insert(slot, result);
    }

    /// Returns a message for each unreachable peer.
    pub(crate) fn all(&self) -> Vec<String> {
        let describe = |(slot, result): (&u8, &Result<(), LinkFault>)| {
            Some(format!("cannot connect to slot {slot}: {}", result.as_ref().err()?.reason))
        };
        self.lock().iter().filter_map(describe).collect()
    }

    /// Says why a new node is waiting for its peers. `None` if it is waiting for something else.
    pub(crate) fn explain(&self, waiting: Option<&WaitReason>) -> Option<String> {
        let Some(WaitReason::NoStatus { slots, was_member: false }) = waiting else { return None };
        let mut by_kind = BTreeMap::<_, Vec<u8>>::new();
        let results = self.lock();
        for (slot, result) in results.iter().filter(|(slot, _)| slots.contains(slot)) {
            by_kind.entry(result.as_ref().err().map(|fault| fault.kind)).or_default().push(*slot);
        }

        let mut text = format!("no connection from {} yet", Slots(slots));
        for (kind, own) in &by_kind {
            text += &if own == slots { ": ".into() } else { format!(". For {}: ", Slots(own)) };
            text += kind.map_or(ONE_WAY, LinkFaultKind::explanation);
        }
        Some(text)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u8, Result<(), LinkFault>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LinkFaultKind {
    const fn explanation(self) -> &'static str {
        match self {
            Self::Identity => {
                "the cluster identity or number of slots differs; use the same settings on all \
                 nodes. If some nodes have granted locks, use theirs"
            }
            Self::Other => "connecting fails, and the log has the reason",
            Self::Refused => "nothing is listening on the peer port; a first start needs all nodes",
            Self::Silent => {
                "the peer port is not responding; check that the machine is running, and that \
                 firewalls allow that port"
            }
        }
    }
}
