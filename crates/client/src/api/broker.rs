//! The broker, which owns the connections.

use crate::api::ticket::{Ticket, TicketSet};
use crate::calls::acquire::acquire;
use crate::config::domain::Domain;
use crate::config::keys::Keys;
use crate::config::options::AcquireOptions;
use crate::error::{Error, Hindrance};
use crate::router::pool::Stage;
use crate::shared::{Anchor, Shared};
use crate::time::clock::{self, Instant};
use crate::time::pace::Pace;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::UnboundedReceiver;

/// A client of one lock server or one cluster.
///
/// Clones are cheap and share the connections. A broker connects in the background and reconnects
/// until it is closed, so it survives a restart of the server. It closes when [`Broker::close`] is
/// called, when its last clone and its last ticket are dropped, or when the Tokio runtime in which
/// it was created ends. See [where to create the broker](crate#where-to-create-the-broker).
#[derive(Clone)]
pub struct Broker {
    anchor: Arc<Anchor>,
}

impl Broker {
    pub(crate) fn new(anchor: Anchor) -> Self {
        Self { anchor: Arc::new(anchor) }
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.anchor.shared
    }

    /// The fencing domain of this broker's tokens.
    pub fn domain(&self) -> Domain {
        self.anchor.shared.domain
    }

    /// Waits up to `limit` until a connection is usable. An acquire does this automatically.
    ///
    /// # Errors
    /// [`Error::NotConnected`] or [`Error::Unauthorized`] if no connection is usable by then,
    /// [`Error::Closed`] if the broker is closed.
    pub async fn ready(&self, limit: Duration) -> Result<(), Error> {
        let pool = &self.anchor.shared.pool;
        let _pace = Pace::begin(clock::now());
        // Adding a very large `limit` would overflow.
        let deadline = clock::now().checked_add(limit);
        let deadline = deadline.unwrap_or_else(|| clock::now() + Duration::from_secs(86_400 * 365));
        if !pool.wait_usable(Stage::Open, deadline).await {
            return Err(pool.unreachable());
        }
        if pool.stage() == Stage::Open { Ok(()) } else { Err(Error::Closed) }
    }

    /// Acquires the lock on one key. Requests for a key are granted in the order they arrive.
    ///
    /// A key is 1 to 128 bytes of UTF-8 without space, LF and CR. For a key that comes from data,
    /// use [`key_for_name`](crate::key_for_name). Locks are not re-entrant.
    ///
    /// ```no_run
    /// use std::time::Duration;
    /// use ticketing_client::{AcquireOptions, Broker, Error};
    ///
    /// # async fn example() -> Result<(), Error> {
    /// let broker = Broker::builder().address("127.0.0.1:5225").build()?;
    /// let options = AcquireOptions::new().wait(Duration::from_secs(5));
    /// let ticket = match broker.acquire("order-1234", options).await {
    ///     Ok(ticket) => ticket,
    ///     Err(Error::Timeout) => return Ok(()), // Another process holds the lock.
    ///     Err(error) => return Err(error),
    /// };
    /// // Store ticket.token() in the row, work, and write only if the row still has that token.
    /// ticket.release().await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Each variant of [`Error`] says whether the lock is held. After [`Error::Indeterminate`],
    /// do not enter the critical section.
    ///
    /// # Cancel safety
    /// Dropping the future withdraws the request in the background. If the lock was just granted,
    /// it is released.
    ///
    /// You do lose your place in the queue. A `tokio::select!` loop that calls `acquire` in each
    /// round starts at the back every time, and may never get a busy key. Create the future once,
    /// and pin it:
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ticketing_client::{AcquireOptions, Broker, Error};
    /// # async fn example(broker: Broker) -> Result<(), Error> {
    /// let mut acquire = std::pin::pin!(broker.acquire("report", AcquireOptions::new()));
    /// let ticket = loop {
    ///     tokio::select! {
    ///         result = &mut acquire => break result?,
    ///         () = tokio::time::sleep(Duration::from_secs(1)) => println!("still waiting"),
    ///     }
    /// };
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// If you give up on a pinned future, let it go out of scope. Until then, its request stays in
    /// the queue and can be granted.
    pub async fn acquire(
        &self,
        key: impl AsRef<[u8]>,
        options: AcquireOptions,
    ) -> Result<Ticket, Error> {
        let keys = Keys::one(key.as_ref())?;
        let grant = acquire(&self.anchor.shared, keys, options.check()?).await?;
        Ok(Ticket::new(Arc::clone(&self.anchor), grant))
    }

    /// Acquires the locks on 1 to 16 keys under one token: all or none.
    ///
    /// The order of the keys does not matter, and duplicates are ignored. Take all keys as one set:
    /// a caller that holds one key and asks for another can deadlock with a waiting set.
    ///
    /// ```no_run
    /// use ticketing_client::{AcquireOptions, Broker, Error};
    ///
    /// # async fn example(broker: Broker) -> Result<(), Error> {
    /// let accounts = ["account-77", "account-12"];
    /// let tickets = broker.acquire_set(accounts, AcquireOptions::new()).await?;
    /// assert_eq!(tickets.keys().next(), Some("account-12"));
    /// tickets.release().await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// As [`Broker::acquire`].
    ///
    /// # Cancel safety
    /// Dropping the future withdraws the request for all of its keys, and loses its place in their
    /// queues. In a `tokio::select!` loop, pin the future as shown for [`Broker::acquire`].
    pub async fn acquire_set(
        &self,
        keys: impl IntoIterator<Item = impl AsRef<[u8]>>,
        options: AcquireOptions,
    ) -> Result<TicketSet, Error> {
        let keys = Keys::set(keys)?;
        let grant = acquire(&self.anchor.shared, keys, options.check()?).await?;
        Ok(TicketSet::new(Arc::clone(&self.anchor), grant))
    }

    /// For the CLI: sends warnings about stalled long waits to the returned channel instead of the
    /// log, one per outage.
    #[doc(hidden)]
    pub fn divert_warnings(&self) -> UnboundedReceiver<String> {
        self.anchor.shared.warnings.divert()
    }

    /// For the CLI: an address and why it cannot be used, if all addresses have that problem.
    #[doc(hidden)]
    pub fn hindrance(&self) -> Option<(String, Hindrance)> {
        self.anchor.shared.pool.hindrance()
    }

    /// For the CLI's own retry loop: reports that acquires of `key` have been failing since
    /// `since`, so that the broker warns as it would for a long wait.
    #[doc(hidden)]
    pub fn check_outage(&self, key: &str, since: Instant, cause: Error) {
        self.anchor.shared.warnings.check(key, since, || cause);
    }

    /// Closes the broker: refuses new acquires, withdraws pending ones, waits up to 5 s for
    /// withdrawals and releases, and closes the connections. It can be called more than once.
    ///
    /// Pending acquires fail at once: with [`Error::Indeterminate`] if the request may have been
    /// sent, otherwise with [`Error::Closed`]. A long hold is no longer renewed, and its
    /// [`lease_end`](Ticket::lease_end) completes when the last confirmed lease runs out.
    ///
    /// This doesn't wait for tickets that are still held, and they cannot be released afterwards.
    /// So [let their work finish](crate#in-a-web-service) and release them first.
    pub async fn close(&self) {
        self.anchor.shared.close().await;
    }
}

impl fmt::Debug for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Broker").field("domain", &self.domain()).finish_non_exhaustive()
    }
}
