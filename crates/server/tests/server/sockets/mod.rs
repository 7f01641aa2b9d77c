//! Tests of a server in this process over real sockets. Exact deadlines are tested in the engine
//! with simulated time.

mod backpressure;
mod chaos;
mod churn;
mod endings;
mod handshake;
mod hang_up;
#[cfg(unix)]
mod reload;
mod requests;
mod rig;
mod tls;
mod vectors;
