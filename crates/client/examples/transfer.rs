//! Transfers between accounts. Each transfer locks both accounts in one request, so transfers in
//! opposite directions cannot deadlock. The balances are in memory; a database must also check the
//! fencing token, as in the handbook's "Pay out money".
//!
//! `cargo run --example transfer -- 127.0.0.1:5225`

use std::env;
use std::sync::atomic::{AtomicI64, Ordering};
use ticketing_client::{AcquireOptions, Broker, Error};
use tokio::task::JoinSet;

/// A database without transactions.
static BALANCES: [AtomicI64; 3] = [const { AtomicI64::new(100) }; 3];

async fn transfer(broker: Broker, from: usize, to: usize, amount: i64) -> Result<(), Error> {
    let keys = [from, to].map(|account| format!("account-{account}"));
    let tickets = broker.acquire_set(keys, AcquireOptions::new()).await?;
    let [payer, payee] = [from, to].map(|account| BALANCES[account].load(Ordering::Relaxed));
    // Without the locks, another transfer could change a balance now, and its change would be lost.
    tokio::task::yield_now().await;
    BALANCES[from].store(payer - amount, Ordering::Relaxed);
    BALANCES[to].store(payee + amount, Ordering::Relaxed);
    tickets.release().await?;
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let address = env::args().nth(1).ok_or("usage: transfer ADDRESS")?;
    let broker = Broker::builder().address(address).build()?;
    let mut transfers = JoinSet::new();
    for _ in 0..20 {
        for (from, to) in [(0, 1), (1, 0), (1, 2), (2, 0)] {
            transfers.spawn(transfer(broker.clone(), from, to, 1));
        }
    }
    while let Some(result) = transfers.join_next().await {
        result??;
    }
    println!("balances: {BALANCES:?}");
    broker.close().await;
    Ok(())
}
