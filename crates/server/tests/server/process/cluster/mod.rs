//! Tests with clusters of real processes.

mod changes;
mod commands;
mod disk;
mod endings;
mod events;
mod exits;
mod foreign;
mod holds;
mod http;
mod locks;
mod lost_majority;
mod missing;
mod old_directories;
mod operators;
mod peer_port;
mod reload;
mod rig;
mod saved_state;
mod second_bootstrap;
mod shared_certificate;
mod tls;
mod unreachable_leader;
