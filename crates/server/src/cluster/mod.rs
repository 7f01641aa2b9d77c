//! One cluster node, without I/O.

mod batch;
pub(crate) mod bootstrap;
mod capacity;
mod clients;
mod divergence;
pub(crate) mod engine;
mod hand_over;
mod leadership;
mod lease_quorum;
mod lease_record;
pub(crate) mod lives;
mod majority;
mod orphans;
mod outlook;
mod replica;
pub(crate) mod replicated;
mod reports;
mod round_trips;
mod routing;
pub(crate) mod saved;
#[cfg(test)]
mod simulation;
pub(crate) mod slots;
mod speakers;
pub(crate) mod status;
mod versions;
pub(crate) mod waiting;
mod withdrawals;
