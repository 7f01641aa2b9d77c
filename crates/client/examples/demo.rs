//! Four processes queue for one seat, and one of them is killed while it holds the seat.
//! `cargo xtask demo` runs this with a server of its own.

use std::error::Error;
use std::io::{self, BufRead, BufReader, Lines};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;
use std::{env, thread};
use ticketing_client::{AcquireOptions, Broker};

const SEAT: &str = "seat-5";
const BUYER_COUNT: u32 = 4;
/// The buyer that is killed, and its lease.
const VICTIM: u32 = 2;
const SHORT_LEASE: Duration = Duration::from_secs(3);
const LEASE: Duration = Duration::from_secs(30);
const WAIT: Duration = Duration::from_secs(60);
/// How long a buyer works with the seat.
const WORK: Duration = Duration::from_millis(700);

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

fn main() -> Outcome {
    match env::args().nth(1) {
        Some(number) => buy(number.parse()?),
        None => direct(),
    }
}

/// One buyer. It prints a line when it is in the queue, and then its fencing token.
#[tokio::main(flavor = "current_thread")]
async fn buy(number: u32) -> Outcome {
    let broker = Broker::from_env()?;
    let lease = if number == VICTIM { SHORT_LEASE } else { LEASE };
    let options = AcquireOptions::new().wait(WAIT).lease(lease);
    // Calls reach the server in order. So the answer to the second shows that the first is there.
    let arrival = async {
        broker.acquire(&format!("buyer-{number}"), options).await.map(|_| println!("queued"))
    };
    let (ticket, ()) = tokio::try_join!(biased; broker.acquire(SEAT, options), arrival)?;
    println!("{}", ticket.token());
    // A real buyer would now write the sale, with the token, to its database.
    tokio::task::spawn_blocking(|| io::read_to_string(io::stdin())).await??;
    ticket.release().await?;
    broker.close().await;
    Ok(())
}

/// Starts the buyers, and tells what happens to them.
fn direct() -> Outcome {
    println!("{BUYER_COUNT} processes ask a lock server for {SEAT}.\n");
    let mut buyers = Vec::new();
    for number in 1..=BUYER_COUNT {
        let mut buyer = Buyer::start(number)?;
        buyer.next_line()?;
        println!("buyer {number} asks (process {})", buyer.process.id());
        buyers.push(buyer);
    }
    for mut buyer in buyers {
        let (number, token) = (buyer.number, buyer.next_line()?);
        println!("\nbuyer {number} holds {SEAT} with fencing token {token}");
        thread::sleep(WORK);
        if number == VICTIM {
            buyer.process.kill()?;
            buyer.process.wait()?;
            println!(
                "buyer {number} is killed; the seat is free when its lease of {SHORT_LEASE:?} ends"
            );
        } else {
            buyer.finish()?;
            println!("buyer {number} releases it");
        }
    }
    println!("\nEach had its turn in order of arrival, with a higher token than all before it.");
    Ok(())
}

/// A process that runs `buy`.
struct Buyer {
    number: u32,
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Buyer {
    fn start(number: u32) -> Outcome<Self> {
        let mut command = Command::new(env::current_exe()?);
        command.arg(number.to_string()).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn()?;
        let lines = BufReader::new(process.stdout.take().expect("is piped")).lines();
        Ok(Self { number, process, lines })
    }

    fn next_line(&mut self) -> Outcome<String> {
        Ok(self.lines.next().ok_or_else(|| format!("buyer {} has failed", self.number))??)
    }

    /// Ends the buyer's input, and with it its work.
    fn finish(&mut self) -> Outcome {
        drop(self.process.stdin.take());
        match self.process.wait()?.success() {
            true => Ok(()),
            false => Err(format!("buyer {} has failed", self.number).into()),
        }
    }
}
