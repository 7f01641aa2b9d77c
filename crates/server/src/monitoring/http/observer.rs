//! Fetches the status for the HTTP thread. An I/O thread reads it, so getting a status also proves
//! that the server is alive.

use super::metrics;
use crate::credentials::CredentialStatus;
use crate::driver::Shared;
use crate::limits::{HTTP_OBSERVATION_PAUSE, LIVENESS_TIME_MAX};
use crate::monitoring::status::Status;
use std::sync::{Arc, OnceLock};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

/// A handle to a task that computes results on demand, on an I/O thread. Concurrent requests share
/// one result.
pub(super) struct OnRequest<T> {
    pub(super) requests: mpsc::Sender<()>,
    pub(super) results: watch::Receiver<T>,
}

pub(super) struct Observer(OnRequest<Option<Arc<Observation>>>);

pub(super) struct Observation {
    pub(super) status: Status,
    metrics: OnceLock<String>,
}

impl<T: Clone> OnRequest<T> {
    /// Waits for the next result. `None` if the task has ended.
    pub(super) async fn next(&self) -> Option<T> {
        let mut results = self.results.clone();
        results.mark_unchanged();
        // If the channel is full, another request is already pending and we share its result.
        let _ = self.requests.try_send(());
        results.changed().await.ok()?;
        Some(results.borrow().clone())
    }
}

impl Observer {
    /// Spawns the task that reads the status. Must be called within the I/O threads' runtime.
    pub(super) fn start(shared: Arc<Shared>, credentials: Arc<CredentialStatus>) -> Self {
        let (requests, mut requested) = mpsc::channel(1);
        let (publisher, results) = watch::channel(None);
        tokio::spawn(async move {
            while requested.recv().await.is_some() {
                let status = Status::read(&shared, &credentials);
                let observation = Observation { status, metrics: OnceLock::new() };
                publisher.send_replace(Some(Arc::new(observation)));
                sleep(HTTP_OBSERVATION_PAUSE).await;
            }
        });
        Self(OnRequest { requests, results })
    }

    /// Fetches a fresh status. `None` if the I/O threads don't answer in time.
    pub(super) async fn observe(&self) -> Option<Arc<Observation>> {
        timeout(LIVENESS_TIME_MAX, self.0.next()).await.ok()??
    }
}

impl Observation {
    pub(super) fn metrics(&self) -> &str {
        self.metrics.get_or_init(|| metrics::text(&self.status))
    }
}
