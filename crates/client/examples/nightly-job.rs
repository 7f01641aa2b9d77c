//! A nightly job that is started on several machines and runs on one of them. If that machine
//! fails, another one takes over. Start a server, and then this program in several terminals:
//!
//! `cargo run --example nightly-job -- 127.0.0.1:5225 /tmp/last-night 2026-12-17`

use std::time::Duration;
use std::{env, fs, io};
use ticketing_client::{AcquireOptions, Broker};
use tokio::time::sleep;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [address, record, night] = &arguments[..] else {
        return Err("usage: nightly-job ADDRESS RECORD NIGHT".into());
    };
    let broker = Broker::builder().address(address).build()?;
    let options = AcquireOptions::new()
        .wait(Duration::from_secs(30))
        .lease(Duration::from_secs(120))
        .budget(Duration::from_secs(60));
    let ticket = loop {
        match broker.acquire("nightly-report", options).await {
            Ok(ticket) => break ticket,
            // Another machine runs the job, or the server is away. If that machine fails, its lock
            // ends with the lease.
            Err(error) if error.is_retryable() => {
                eprintln!("{night}: trying again: {error}");
                sleep(Duration::from_secs(1)).await;
            }
            Err(error) => return Err(error.into()),
        }
    };
    if last_night(record)? == *night {
        println!("{night}: already done");
    } else {
        // The job. It must take less than the budget.
        fs::write(record, night)?;
        println!("{night}: done under token {}", ticket.token());
    }
    ticket.release().await?;
    broker.close().await;
    Ok(())
}

/// Returns the night of the last run. In production, this is a row of the database.
fn last_night(record: &str) -> io::Result<String> {
    match fs::read_to_string(record) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        result => result,
    }
}
