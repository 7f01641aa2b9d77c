//! Sells seats over HTTP. Once a sale has begun, it finishes under its lock, even if the buyer
//! disconnects or the service is told to stop.

mod sale;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::post;
use sale::{Outcome, Seats, sell};
use std::io;
use std::time::Duration;
use ticketing_client::{AcquireOptions, Broker};
use tokio::net::TcpListener;
use tokio::signal;
use tokio_util::task::TaskTracker;

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// How long the service waits for the lock server at start-up.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);
const OPTIONS: AcquireOptions =
    AcquireOptions::new().wait(Duration::from_secs(10)).lease(Duration::from_secs(30));

#[derive(Clone)]
struct Shop {
    broker: Broker,
    sales: TaskTracker,
    seats: Seats,
}

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let (broker, sales) = (Broker::from_env()?, TaskTracker::new());
    // This reports a wrong address, token or CA before the first buyer arrives.
    broker.ready(CONNECT_TIME_MAX).await?;
    let shop = Shop { broker: broker.clone(), sales: sales.clone(), seats: Seats::default() };
    let app = Router::new().route("/seats/{seat}/orders/{order}", post(handle)).with_state(shop);

    let stop = stop_signal()?;
    let address = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:3000".into());
    let listener = TcpListener::bind(address).await?;
    println!("selling seats at http://{}", listener.local_addr()?);

    axum::serve(listener, app).with_graceful_shutdown(stop).await?;
    // axum doesn't wait for sales whose buyers have disconnected.
    sales.close();
    sales.wait().await;
    broker.close().await;
    Ok(())
}

async fn handle(
    State(shop): State<Shop>,
    Path((seat, order)): Path<(u32, String)>,
) -> (StatusCode, &'static str) {
    const SOLD: (StatusCode, &str) = (StatusCode::OK, "The seat is yours.\n");
    const RETRY: (StatusCode, &str) = (StatusCode::SERVICE_UNAVAILABLE, "Retry this order.\n");
    match buy(shop.clone(), seat, order.clone()).await {
        Ok(Outcome::Sold) => SOLD,
        Ok(Outcome::Taken) => (StatusCode::CONFLICT, "The seat is taken.\n"),
        Ok(Outcome::Overtaken) => RETRY,
        Err(error) => {
            eprintln!("seat {seat}: {error}");
            // After `LeaseEnded`, the sale may have succeeded anyway, so read the seat again.
            if shop.seats.is_sold_to(seat, &order) { SOLD } else { RETRY }
        }
    }
}

async fn buy(shop: Shop, seat: u32, order: String) -> Result<Outcome, BoxError> {
    // A buyer who disconnects while waiting here leaves the queue.
    let ticket = shop.broker.acquire(format!("seat-{seat}"), OPTIONS).await?;
    let sale = sell(shop.seats, seat, order, ticket.token());
    // The new task owns both the sale and its lock, and keeps running if the buyer disconnects.
    shop.sales.spawn(ticket.hold_while(sale)).await?
}

/// Returns a future that waits for Ctrl-C, or for the SIGTERM that systemd, Docker and Kubernetes
/// send. An `async fn` would only catch them when first polled, possibly after a sale has begun.
fn stop_signal() -> io::Result<impl Future<Output = ()>> {
    #[cfg(unix)]
    let (mut interrupt, mut terminate) = {
        use signal::unix::{SignalKind, signal};
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?)
    };
    #[cfg(windows)]
    let (mut interrupt, mut terminate) =
        (signal::windows::ctrl_c()?, signal::windows::ctrl_shutdown()?);

    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}
