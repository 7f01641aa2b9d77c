//! The time until which a holder may rely on its lock. See "Lease" in `clients/BEHAVIOUR.md`.

pub(crate) mod hold;
pub(crate) mod span;

use crate::lease::hold::Hold;
use crate::lease::span::Span;
use crate::limits::SUSPENSION_PERIOD;
use crate::time::clock::{self, Instant};
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::time::sleep_until;

#[derive(Clone)]
pub(crate) enum Lease {
    /// A lease without renewals. The span starts no later than the server's grant.
    Plain(Span),
    Long(Arc<Hold>),
}

impl Lease {
    pub(crate) fn valid_before(&self) -> Instant {
        match self {
            Self::Plain(span) => span.end(),
            Self::Long(hold) => hold.valid_before(),
        }
    }

    pub(crate) fn remaining(&self) -> Duration {
        match self {
            Self::Plain(span) => span.end().saturating_duration_since(clock::now()),
            Self::Long(hold) => hold.remaining(),
        }
    }

    /// Ends the renewals of a long hold.
    pub(crate) fn stop(&self) {
        if let Self::Long(hold) = self {
            hold.stop();
        }
    }

    /// Waits until `valid_before`.
    pub(crate) fn end(&self) -> impl Future<Output = ()> + Send + use<> {
        let lease = self.clone();
        async move {
            let mut sleep = pin!(lease.sleep_to_end());
            // Check the clock on every poll. After a process pause, work in the same `select!` can
            // be woken before our timer fires.
            poll_fn(|context| match lease.remaining() {
                Duration::ZERO => Poll::Ready(()),
                _ => sleep.as_mut().poll(context),
            })
            .await;
        }
    }

    async fn sleep_to_end(&self) {
        if let Self::Long(hold) = self {
            // Once renewals have stopped, `valid_before` behaves as it does for a plain lease.
            hold.stopped().await;
        }
        loop {
            let remaining = self.remaining();
            if remaining.is_zero() {
                return;
            }
            sleep_until(clock::now() + remaining.min(SUSPENSION_PERIOD)).await;
        }
    }
}
