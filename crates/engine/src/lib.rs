//! The engine of the Ticketing lock server: everything between bytes and locks, without I/O.
//!
//! [`requests`] turns the bytes of clients into lock operations and replies. [`cluster`] is one
//! node of a cluster, and [`peer`] has the messages between nodes. The caller owns sockets, files,
//! threads and the clock.
#![forbid(unsafe_code)]

#[allow(missing_docs, reason = "public only for the server")]
pub mod cluster;
#[cfg(any(test, fuzzing))]
mod fuzzing;
pub mod limits;
mod marks;
#[allow(missing_docs, reason = "as for `cluster`")]
pub mod peer;
pub mod requests;

/// Feeds arbitrary peer input to a cluster node, for the fuzz target `peer_message`.
///
/// # Panics
/// If the input breaks the node.
#[cfg(fuzzing)]
pub fn exercise_peer(bytes: &[u8]) {
    fuzzing::exercise(bytes);
}

/// Opens a state directory with arbitrary content, for the fuzz target `state_directory`.
///
/// # Panics
/// If the content breaks the reader or the log.
#[cfg(fuzzing)]
pub fn exercise_directory(bytes: &[u8]) {
    cluster::disk::fuzzing::exercise(bytes);
}
