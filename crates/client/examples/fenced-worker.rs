//! A worker pauses for longer than its lease. The database refuses its late write, because another
//! worker has stored a newer fencing token.
//!
//! `cargo run --example fenced-worker -- 127.0.0.1:5225`

use std::env;
use std::time::Duration;
use ticketing_client::{AcquireOptions, Broker};

/// A row of the database. Each method is one statement, and returns whether it matched the row.
struct Seat {
    owner: Option<&'static str>,
    fence: u64,
}

impl Seat {
    /// `UPDATE seats SET fence = $token WHERE id = 5 AND owner IS NULL AND fence <= $token`
    fn claim(&mut self, token: u64) -> bool {
        let is_accepted = self.owner.is_none() && self.fence <= token;
        if is_accepted {
            self.fence = token;
        }
        is_accepted
    }

    /// `UPDATE seats SET owner = $owner
    /// WHERE id = 5 AND fence = $token AND (owner IS NULL OR owner = $owner)`
    fn sell(&mut self, owner: &'static str, token: u64) -> bool {
        let is_accepted = self.fence == token && self.owner.is_none_or(|stored| stored == owner);
        if is_accepted {
            self.owner = Some(owner);
        }
        is_accepted
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let address = env::args().nth(1).ok_or("usage: fenced-worker ADDRESS")?;
    let broker = Broker::builder().address(address).build()?;
    let mut seat = Seat { owner: None, fence: 0 };

    let options = AcquireOptions::new().wait(Duration::ZERO).lease(Duration::from_secs(1));
    let paused = broker.acquire("seat-5", options).await?;
    println!("first worker: claimed: {}", seat.claim(paused.token()));

    // The first worker pauses in its payment. When its lease ends, the second worker gets the lock.
    let current = broker.acquire("seat-5", AcquireOptions::new()).await?;
    println!("second worker: claimed: {}", seat.claim(current.token()));

    // The first worker continues. The seat is still unsold, so only the token shows that this
    // worker is late and has to refund.
    println!("first worker: sold: {}", seat.sell("purchase-1", paused.token()));
    println!("second worker: sold: {}", seat.sell("purchase-2", current.token()));
    current.release().await?;
    broker.close().await;
    Ok(())
}
