//! Wraps the single-server and cluster engines in one enum. Its methods are the calls in which the
//! two differ, and `either!` makes all others.

use std::time::Duration;
use ticketing_engine::cluster::node::Node;
use ticketing_engine::requests::{Durability, Engine, FinalState, Persisted};
use ticketing_lock_core::Instant;

pub(crate) enum Engines {
    /// A node of a cluster, or a durable single server.
    Cluster(Box<Engine<Node>>),
    Single(Box<Engine>),
}

/// Evaluates an expression with the engine in a borrowed [`Engines`]. The expression is compiled
/// once for each kind of engine, so its calls are dispatched statically.
macro_rules! either {
    ($engines:expr, |$engine:ident| $call:expr) => {
        match $engines {
            $crate::driver::engines::Engines::Cluster($engine) => $call,
            $crate::driver::engines::Engines::Single($engine) => $call,
        }
    };
}
pub(super) use either;

impl Engines {
    /// Whether lease lengths are recorded, so that the server knows how long leases granted before
    /// a restart may still run.
    pub(crate) fn records_leases(&self) -> bool {
        match self {
            Self::Cluster(_) => true,
            Self::Single(engine) => engine.records_leases(),
        }
    }

    /// Whether a non-durable single server needs to persist new lease and token limits.
    pub(crate) fn wants_disk(&self) -> bool {
        self.wanted().is_some()
    }

    /// The lease and token limits, if any, that a non-durable single server must persist.
    pub(crate) fn wanted(&self) -> Option<Persisted> {
        match self {
            Self::Cluster(_) => None,
            Self::Single(engine) => engine.wanted(),
        }
    }

    /// How much longer a single server must wait at startup, usually for old leases to expire.
    pub(crate) fn time_to_active(&self, now: Instant) -> Duration {
        match self {
            Self::Cluster(engine) if engine.is_single() => engine.time_to_active(now),
            Self::Cluster(_) => Duration::ZERO,
            Self::Single(engine) => engine.time_to_active(now),
        }
    }

    pub(crate) fn set_durability(&mut self, durability: Durability) {
        if let Self::Single(engine) = self {
            engine.set_durability(durability);
        }
    }

    /// The longest lease, in seconds, that a non-durable single server still grants while writes to
    /// its state directory are failing. `None` otherwise.
    pub(crate) fn lease_limit(&self) -> Option<u8> {
        match self {
            Self::Cluster(_) => None,
            Self::Single(engine) => engine.lease_limit(),
        }
    }

    /// Takes the lock table out of a stopped single server, to be saved for the next run.
    pub(crate) fn take_final_state(&mut self, now: Instant) -> Option<FinalState> {
        match self {
            Self::Cluster(engine) => engine.take_final_state(now),
            Self::Single(engine) => Some(engine.take_final_state(now)),
        }
    }

    pub(crate) fn cluster(&mut self) -> Option<&mut Engine<Node>> {
        match self {
            Self::Cluster(engine) => Some(engine),
            Self::Single(_) => None,
        }
    }
}
