//! The handle for tasks that only run on a cluster node or a durable single server.

use super::Shared;
use super::engines::Engines;
use crate::clock::Clock;
use crate::storage::grant_file::GrantFile;
use std::ops::Deref;
use std::sync::Arc;
use ticketing_engine::cluster::node::Node;
use ticketing_engine::requests::Engine;
use ticketing_lock_core::Instant;

/// A [`Shared`] whose engine is known to run a [`Node`].
#[derive(Clone)]
pub(crate) struct SharedNode(Arc<Shared>);

impl SharedNode {
    pub(crate) fn new(engine: Engine<Node>, clock: Clock, grant_file: Option<GrantFile>) -> Self {
        let shared = Shared::new(Engines::Cluster(Box::new(engine)), clock);
        Self(Arc::new(Shared { grant_file, ..shared }))
    }

    /// Calls `change` with the engine under its mutex, then wakes the tasks that have work.
    pub(crate) fn engine<T>(&self, change: impl FnOnce(&mut Engine<Node>, Instant) -> T) -> T {
        self.0.cluster(change).expect("created with a node's engine")
    }

    /// Returns the handle for the tasks that every kind of server has.
    pub(crate) fn to_shared(&self) -> Arc<Shared> {
        Arc::clone(&self.0)
    }
}

impl Deref for SharedNode {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        &self.0
    }
}
