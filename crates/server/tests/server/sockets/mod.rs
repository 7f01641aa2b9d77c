//! Tests of a server in this process over real sockets. Exact deadlines are tested in the engine
//! with simulated time.

mod backpressure;
mod churn;
mod endings;
mod handshake;
mod hang_up;
mod random_clients;
#[cfg(unix)]
mod reload;
mod requests;
mod rig;
mod tls;
mod vectors;
