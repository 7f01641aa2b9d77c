//! The work that the lock protects. A map stands in for your database, and a pause for the payment.

use crate::BoxError;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const PAYMENT_TIME: Duration = Duration::from_secs(2);

pub(crate) enum Outcome {
    /// The seat belongs to this order.
    Sold,
    /// The seat belongs to another order.
    Taken,
    /// The lease ended, and a later holder of the lock has claimed the seat. It may still be free.
    Overtaken,
}

#[derive(Clone, Default)]
pub(crate) struct Seats(Arc<Mutex<HashMap<u32, Row>>>);

#[derive(Default)]
struct Row {
    /// The highest fencing token that has claimed the seat.
    fence: u64,
    owner: Option<String>,
}

pub(crate) async fn sell(
    seats: Seats,
    seat: u32,
    order: String,
    token: u64,
) -> Result<Outcome, BoxError> {
    if let Err(outcome) = seats.claim(seat, &order, token) {
        return Ok(outcome);
    }
    println!("seat {seat}: charging {order}");
    tokio::time::sleep(PAYMENT_TIME).await;
    if !seats.assign(seat, &order, token) {
        println!("seat {seat}: refunding {order}");
        return Ok(Outcome::Overtaken);
    }
    println!("seat {seat}: sold to {order}");
    Ok(Outcome::Sold)
}

impl Seats {
    /// Whether the order has bought the seat. With a real database, ask the primary, not a replica.
    pub(crate) fn is_sold_to(&self, seat: u32, order: &str) -> bool {
        self.update(seat, |row| row.owner.as_deref() == Some(order))
    }

    /// Stores the token in a free seat, or returns the outcome if there is nothing to pay for.
    fn claim(&self, seat: u32, order: &str, token: u64) -> Result<(), Outcome> {
        self.update(seat, |row| match &row.owner {
            Some(owner) if owner == order => Err(Outcome::Sold),
            Some(_) => Err(Outcome::Taken),
            None if row.fence > token => Err(Outcome::Overtaken),
            None => {
                row.fence = token;
                Ok(())
            }
        })
    }

    /// Gives the seat to the order, unless a higher token has claimed it in the meantime.
    fn assign(&self, seat: u32, order: &str, token: u64) -> bool {
        self.update(seat, |row| {
            let is_ours = row.fence == token;
            if is_ours {
                row.owner = Some(order.into());
            }
            is_ours
        })
    }

    /// Checks and changes a row atomically, as one `UPDATE` statement does.
    fn update<T>(&self, seat: u32, change: impl FnOnce(&mut Row) -> T) -> T {
        change(self.0.lock().expect("no update panics").entry(seat).or_default())
    }
}
