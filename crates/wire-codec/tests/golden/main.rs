//! Runs the codec against `vectors/`, and checks that the vectors cover every limit.

mod client_names;
mod coverage;
mod handshake;
mod load;
mod queue_hints;
mod renewals;
mod replies;
mod requests;
