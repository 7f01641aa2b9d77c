//! One cluster node, without I/O.

pub mod disk;
pub mod drain;
pub mod health;
pub(crate) mod leader;
pub mod log;
pub mod membership;
pub mod node;
#[cfg(test)]
mod simulation;
