//! Keeps a driver running for the scenarios, and measures its stalls.

use crate::clock;
use crate::delay::Delays;
use crate::driver::registry::Language;
use crate::driver::{Driver, Variables};
use crate::failure::{Check, fail};
use crate::limits::PING_PERIOD;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The driver process that the scenarios share. If it ends, the run has failed. A new one is
/// started all the same, so that the report shows which scenario ends it.
pub(super) struct Drivers {
    pub(super) language: Language,
    current: Mutex<Arc<Driver>>,
    /// The drivers that have ended by themselves.
    dead: Mutex<Vec<Arc<Driver>>>,
    delays: Mutex<Delays>,
}

impl Drivers {
    pub(super) fn start(language: &Language, variables: Variables) -> std::io::Result<Self> {
        let driver = Driver::start_with(&language.run, &language.directory, variables)?;
        let current = Mutex::new(Arc::new(driver));
        Ok(Self {
            language: language.clone(),
            current,
            dead: Mutex::default(),
            delays: Mutex::default(),
        })
    }

    pub(super) fn get(&self) -> std::io::Result<Arc<Driver>> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if current.has_ended() {
            let new = Arc::new(current.another()?);
            let old = std::mem::replace(&mut *current, new);
            self.dead.lock().unwrap_or_else(PoisonError::into_inner).push(old);
        }
        Ok(Arc::clone(&current))
    }

    /// Waits for the driver to refuse an unknown verb, which it does without calling the client.
    pub(super) async fn ping(&self, number: u64) {
        let driver = Arc::clone(&self.current.lock().unwrap_or_else(PoisonError::into_inner));
        // The scenarios report a driver that doesn't answer.
        let _ = driver.send("ping", format!("ping-{number}"), "").outcome().await;
    }

    /// Times round trips, which show the stalls of both this process and the driver.
    pub(super) async fn watch(&self) -> Infallible {
        let mut number = 0;
        loop {
            number += 1;
            self.delays().due = Some(clock::now() + PING_PERIOD);
            tokio::time::sleep(PING_PERIOD).await;
            self.ping(number).await;
            self.delays().record(clock::now());
        }
    }

    /// Returns the longest stall that [`Self::watch`] has measured since `start`.
    pub(super) fn stall_since(&self, start: Instant) -> Duration {
        self.delays().worst(start, clock::now())
    }

    fn delays(&self) -> MutexGuard<'_, Delays> {
        self.delays.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn check_none_has_died(&self) -> Check {
        let dead = self.dead.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(first) = dead.first() else { return Ok(()) };
        let seen = format!("{} ended early{}", dead.len(), first.log_tail());
        fail("a driver that runs until the end of its input", seen)
    }
}
