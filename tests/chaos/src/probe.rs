//! A client that sends acquires to one node all the time and records every reply.

use super::client::{Answer, Connection};
use crate::clock::now;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};
use ticketing_test_servers::Identity;

/// Pause between two requests.
const PAUSE: Duration = Duration::from_millis(5);
/// This is longer than a suspension, because late replies are checked too.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(20);
/// The shortest lease, because nothing is released.
const LEASE_SECONDS: u8 = 1;

/// A request and its result.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Exchange {
    pub(crate) sent: Instant,
    pub(crate) answered: Instant,
    /// `None` if the connection has ended.
    pub(crate) answer: Option<Answer>,
}

impl Exchange {
    pub(crate) fn is_granted(&self) -> bool {
        matches!(self.answer, Some(Answer::Granted(_)))
    }
}

pub(crate) struct Probe {
    stop: Arc<AtomicBool>,
    exchanges: Arc<Mutex<Vec<Exchange>>>,
    thread: Option<JoinHandle<()>>,
}

impl Probe {
    /// `name` must be different for each probe.
    pub(crate) fn start(target: &Identity, slot: usize, name: &str) -> Self {
        let (stop, exchanges) =
            (Arc::<AtomicBool>::default(), Arc::<Mutex<Vec<Exchange>>>::default());
        let thread = std::thread::spawn({
            let (target, stop, exchanges) =
                (target.clone(), Arc::clone(&stop), Arc::clone(&exchanges));
            let name = format!("probe-{name}-{slot}");
            move || send_requests(&target, slot, &name, &stop, &exchanges)
        });
        Self { stop, exchanges, thread: Some(thread) }
    }

    /// Returns all requests so far, in order.
    pub(crate) fn exchanges(&self) -> Vec<Exchange> {
        self.exchanges.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn send_requests(
    target: &Identity,
    slot: usize,
    name: &str,
    stop: &AtomicBool,
    exchanges: &Mutex<Vec<Exchange>>,
) {
    let mut connection = None;
    let mut count = 0;
    while !stop.load(Ordering::Relaxed) {
        sleep(PAUSE);
        let Some(open) = &mut connection else {
            connection = Connection::open(target, slot)
                .ok()
                .filter(|connection| connection.set_answer_time_max(ANSWER_TIME_MAX).is_ok());
            continue;
        };
        count += 1;
        let sent = now();
        let answer = open.acquire(&format!("{name}-{count}"), 0, LEASE_SECONDS).ok();
        if answer.is_none() {
            connection = None;
        }
        let entry = Exchange { sent, answered: now(), answer };
        exchanges.lock().unwrap_or_else(PoisonError::into_inner).push(entry);
    }
}
