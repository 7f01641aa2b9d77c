//! What tests run against or compare with instead of the real thing: a naive lock table, a network
//! in virtual time, scripted servers (feature `servers`), and fixed surroundings.
#![allow(missing_docs, reason = "only tests of this workspace use it")]

pub mod lock_table;
pub mod network;
pub mod seeds;
#[cfg(feature = "servers")]
pub mod servers;
pub mod surroundings;
