//! What tests run against or compare with instead of the real thing: a naive lock table, a network
//! in virtual time, and scripted servers (feature `servers`).
#![allow(missing_docs, reason = "only tests of this workspace use it")]

pub mod lock_table;
pub mod network;
pub mod seeds;
#[cfg(feature = "servers")]
pub mod servers;
