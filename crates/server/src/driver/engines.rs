//! The single-server and cluster engines in one enum. `either!` makes the calls that both have.

use ticketing_engine::cluster::node::Node;
use ticketing_engine::requests::{Engine, Persisted};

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

    pub(crate) fn cluster(&mut self) -> Option<&mut Engine<Node>> {
        match self {
            Self::Cluster(engine) => Some(engine),
            Self::Single(_) => None,
        }
    }
}
