//! Client for the Ticketing lock server: acquire a key, do the work, release it.
//!
//! ```no_run
//! use std::time::Duration;
//! use ticketing_client::{AcquireOptions, Broker};
//!
//! #[tokio::main]
//! async fn main() -> Result<(), ticketing_client::Error> {
//!     let broker = Broker::from_env()?; // TICKETING_URL, by default 127.0.0.1:5225
//!     let options = AcquireOptions::new().lease(Duration::from_secs(60));
//!     let ticket = broker.acquire("order-1234", options).await?;
//!     println!("held until {:?} under token {}", ticket.remaining(), ticket.token());
//!     // The work. Give ticket.token() to the database with every write.
//!     ticket.release().await?;
//!     broker.close().await;
//!     Ok(())
//! }
//! ```
//!
//! A lock is held until it is released or its *lease* ends. The holder may rely on it until
//! [`Ticket::valid_before`]. A paused process does not notice that this time has passed, so the
//! protected resource must check the *fencing token*: it stores the highest token it has seen and
//! refuses any lower one, in the same transaction as the write.
//!
//! Calls never block a thread, and share a few persistent connections. Dropping any future of this
//! crate is safe.
#![deny(missing_docs)]
#![forbid(unsafe_code)]

mod api;
mod calls;
mod config;
mod connection;
mod error;
mod event;
mod lease;
mod limits;
#[doc(hidden)]
pub mod operator;
mod protocol;
mod router;
mod session;
mod shared;
mod sync;
pub mod testing;
#[cfg(test)]
mod tests;
mod time;

pub use api::broker::Broker;
pub use api::builder::BrokerBuilder;
pub use api::ticket::{Ticket, TicketSet};
pub use config::domain::{Domain, Fingerprint};
#[doc(hidden)]
pub use config::environment::split_addresses;
pub use config::lock_name::key_for_name;
pub use config::options::AcquireOptions;
pub use config::tls::Tls;
#[doc(hidden)]
pub use config::url::{url_paths, url_without_token};
pub use error::Error;
pub use event::{Event, ReleaseOutcome};
pub use limits::{HOLD_MAX_LONGEST, PENDING_COUNT_DEFAULT, PENDING_COUNT_MAX, WAIT_MAX_LONGEST};
pub use ticketing_wire_codec::ErrorCode;

/// The README's examples compile.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
