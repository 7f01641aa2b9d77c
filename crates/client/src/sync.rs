//! A mutex lock that ignores poisoning, and a quota.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// Locks a mutex and ignores poisoning: no code of this crate panics while it holds a lock.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Limits the number of concurrent calls.
pub(crate) struct Quota {
    used: AtomicUsize,
    limit: usize,
    emptied: Notify,
}

/// A permit of a quota, returned on drop.
pub(crate) struct Permit {
    quota: Arc<Quota>,
}

impl Quota {
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { used: AtomicUsize::new(0), limit, emptied: Notify::new() })
    }

    pub(crate) fn try_take(self: &Arc<Self>) -> Option<Permit> {
        let grow = |used| (used < self.limit).then_some(used + 1);
        self.used.try_update(Ordering::AcqRel, Ordering::Acquire, grow).ok()?;
        Some(Permit { quota: Arc::clone(self) })
    }

    /// Waits until all permits are returned.
    pub(crate) async fn empty(&self) {
        loop {
            let mut emptied = std::pin::pin!(self.emptied.notified());
            // Register first, so that no notification is missed.
            emptied.as_mut().enable();
            if self.used.load(Ordering::Acquire) == 0 {
                return;
            }
            emptied.await;
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if self.quota.used.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.quota.emptied.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_quota_is_limited_and_can_be_waited_for() {
        let quota = Quota::new(2);
        let first = quota.try_take();
        let second = quota.try_take();
        assert!(first.is_some() && second.is_some() && quota.try_take().is_none());
        drop(first);
        assert!(quota.try_take().is_some());
        let waiting = tokio::spawn({
            let quota = Arc::clone(&quota);
            async move { quota.empty().await }
        });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        drop(second);
        waiting.await.expect("emptied");
    }
}
