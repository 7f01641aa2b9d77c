//! Background threads for the cryptography in TLS handshakes. A signature can take milliseconds,
//! during which an I/O thread could serve thousands of requests.
//!
//! These threads have a low priority, so they must never hold the engine's mutex. They poll the
//! entire handshake while the connection's task waits, which covers any computation that a client
//! can trigger in it.

use super::fair_queue::{FairQueue, Turn};
use super::source::Source;
use crate::limits::BACKGROUND_THREAD_COUNT_MAX;
use crate::os::system::lower_priority;
use std::future::{Future, poll_fn};
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;
use tokio::sync::{Notify, oneshot};

/// How many polls of handshakes in progress may run in a row while a new handshake is waiting. A
/// normal client needs up to three such polls, but an attacker can trigger one with every byte.
const BEGUN_STEP_COUNT_MAX: usize = 4;

/// A pool of threads, which run at low priority where supported and exit when the pool is dropped.
/// Handshakes in progress get more turns than new ones, so that they finish and free their memory.
/// Within each kind, source addresses are served round-robin.
pub(crate) struct Background(Arc<Jobs>);

type Job = Box<dyn FnOnce() + Send>;

#[derive(Default)]
struct Jobs {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    new: FairQueue<Job>,
    begun: FairQueue<Job>,
    /// How many more jobs from `begun` may run before one from `new` must.
    begun_left_count: usize,
    is_closed: bool,
}

/// A guard that removes a job from its queue on drop, when the result is no longer wanted.
struct Queued<'a> {
    jobs: &'a Jobs,
    has_begun: bool,
    turn: Turn,
}

impl Background {
    /// Starts the threads for TLS handshakes, or no threads if TLS is off.
    pub(crate) fn for_tls(name: &str, is_on: bool) -> io::Result<Self> {
        let processor_count = thread::available_parallelism().map_or(1, usize::from);
        let thread_count = (processor_count / 2).clamp(1, BACKGROUND_THREAD_COUNT_MAX);
        Self::start(name, if is_on { thread_count } else { 0 })
    }

    fn start(name: &str, thread_count: usize) -> io::Result<Self> {
        let background = Self(Arc::default());
        for _ in 0..thread_count {
            let jobs = Arc::clone(&background.0);
            thread::Builder::new().name(name.into()).spawn(move || {
                lower_priority();
                jobs.work();
            })?;
        }
        Ok(background)
    }

    /// Waits for a job and runs it, so that a test can stand in for the threads.
    #[cfg(all(test, target_os = "linux"))]
    pub(crate) async fn run_next(&self) {
        loop {
            let job = self.0.lock().pop();
            match job {
                Some(job) => return job(),
                None => tokio::task::yield_now().await,
            }
        }
    }

    /// Runs a function on one of the threads.
    async fn run<T: Send + 'static>(
        &self,
        source: Source,
        has_begun: bool,
        compute: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let (sender, result) = oneshot::channel();
        let job = move || {
            // Fails if the connection was closed in the meantime.
            let _ = sender.send(compute());
        };
        let turn = self.0.lock().queue(has_begun).push(source, Box::new(job));
        self.0.changed.notify_one();
        let _queued = Queued { jobs: &self.0, has_begun, turn };
        result.await.expect("every job in the queue is run")
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.0.lock().is_closed = true;
        self.0.changed.notify_all();
    }
}

impl Jobs {
    fn work(&self) {
        loop {
            let is_idle = |state: &mut State| {
                state.new.is_empty() && state.begun.is_empty() && !state.is_closed
            };
            let waited = self.changed.wait_while(self.lock(), is_idle);
            let job = waited.unwrap_or_else(PoisonError::into_inner).pop();
            let Some(job) = job else { return };
            job();
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

impl State {
    const fn queue(&mut self, has_begun: bool) -> &mut FairQueue<Job> {
        if has_begun { &mut self.begun } else { &mut self.new }
    }

    fn pop(&mut self) -> Option<Job> {
        if (self.begun.is_empty() || self.begun_left_count == 0)
            && let Some(job) = self.new.pop()
        {
            self.begun_left_count = BEGUN_STEP_COUNT_MAX;
            return Some(job);
        }
        self.begun_left_count = self.begun_left_count.saturating_sub(1);
        self.begun.pop()
    }
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        let job = self.jobs.lock().queue(self.has_begun).remove(self.turn);
        // Dropping the job closes its socket, so do that after releasing the mutex.
        drop(job);
    }
}

/// A future that is expensive to poll. The background threads poll it, while the task that owns it
/// only waits.
pub(crate) struct Offloaded<F> {
    /// Empty from the moment that a thread takes the future until its step has returned.
    future: Arc<Mutex<Option<Pin<Box<F>>>>>,
    has_begun: bool,
    wakeup: Arc<Wakeup>,
}

#[derive(Default)]
struct Wakeup(Notify);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

impl<T: Send + 'static, F: Future<Output = T> + Send + 'static> Offloaded<F> {
    pub(crate) fn new(future: F) -> Self {
        let future = Arc::new(Mutex::new(Some(Box::pin(future))));
        Self { future, has_begun: false, wakeup: Arc::default() }
    }

    /// Polls the future once on one of the threads. `None` if it has to wait for I/O. Must not be
    /// called again after it was cancelled or has returned the result.
    ///
    /// Until a thread takes the future, the calling task polls `watch` with it. If `watch`
    /// completes, the step is cancelled, and that value becomes the result. `watch` may replace the
    /// future's wakers, because the thread's poll always comes later and registers them again.
    pub(crate) async fn step(
        &mut self,
        threads: &Background,
        source: Source,
        watch: fn(Pin<&mut F>, &mut Context<'_>) -> Poll<T>,
    ) -> Option<T> {
        let queued = Arc::clone(&self.future);
        let waker = Waker::from(Arc::clone(&self.wakeup));
        let poll = move || {
            let mut future = lock(&queued).take().expect("neither complete nor cancelled");
            let polled = future.as_mut().poll(&mut Context::from_waker(&waker));
            (future, polled)
        };
        let watched = poll_fn(|cx| match &mut *lock(&self.future) {
            Some(future) => watch(future.as_mut(), cx),
            None => Poll::Pending,
        });

        let (future, polled) = tokio::select! {
            biased;
            result = watched => return Some(result),
            stepped = threads.run(source, self.has_begun, poll) => stepped,
        };

        self.has_begun = true;
        match polled {
            Poll::Ready(result) => Some(result),
            Poll::Pending => {
                *lock(&self.future) = Some(future);
                None
            }
        }
    }

    /// Looks at the future between two steps. `None` if it has completed.
    pub(crate) fn inspect<R>(&self, look: impl FnOnce(&F) -> R) -> Option<R> {
        lock(&self.future).as_deref().map(look)
    }

    /// Waits until the next step can make progress.
    pub(crate) async fn ready(&mut self) {
        self.wakeup.0.notified().await;
    }

    /// Drives the future to completion, without a timeout.
    pub(crate) async fn complete(mut self, threads: &Background, source: Source) -> T {
        loop {
            if let Some(result) = self.step(threads, source, |_, _| Poll::Pending).await {
                return result;
            }
            self.ready().await;
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::SocketAddr;
    use std::sync::mpsc::channel;

    fn source() -> Source {
        SocketAddr::from(([192, 0, 2, 1], 1)).into()
    }

    #[tokio::test]
    async fn a_future_is_polled_on_the_threads_until_it_is_complete() {
        let threads = Background::start("test", 1).expect("a thread");
        let (sender, receiver) = oneshot::channel();
        let name = || thread::current().name().map(str::to_owned);
        let mut future = Offloaded::new(async move {
            let number: u32 = receiver.await.expect("sent");
            (number, name())
        });
        assert_eq!(future.step(&threads, source(), |_, _| Poll::Pending).await, None);
        sender.send(7).expect("the future waits");
        assert_eq!(future.complete(&threads, source()).await, (7, Some("test".into())));
    }

    #[tokio::test]
    async fn a_job_leaves_the_queue_with_its_connection() {
        let threads = Background::start("test", 1).expect("a thread");
        let (go, wait) = channel::<()>();
        let busy = threads.run(source(), false, move || wait.recv());
        let queued = threads.run(source(), true, || panic!("this connection is gone"));
        let mut context = Context::from_waker(Waker::noop());
        let (mut busy, mut queued) = (Box::pin(busy), Box::pin(queued));
        assert!(busy.as_mut().poll(&mut context).is_pending());
        assert!(queued.as_mut().poll(&mut context).is_pending());
        drop(queued);
        go.send(()).expect("the job waits");
        busy.await.expect("sent");
        threads.run(source(), true, || {}).await;
    }

    #[test]
    fn begun_handshakes_go_first_but_do_not_starve_new_ones() {
        let threads = Background::start("test", 0).expect("no thread is needed");
        let (sender, steps) = channel();
        let handshake = |_| {
            let (sender, mut step) = (sender.clone(), 'n');
            let endless = poll_fn(move |context| {
                sender.send(std::mem::replace(&mut step, 'b')).expect("the test listens");
                context.waker().wake_by_ref();
                Poll::<()>::Pending
            });
            Box::pin(Offloaded::new(endless).complete(&threads, source()))
        };
        let mut handshakes: Vec<_> = (0..3).map(handshake).collect();
        let mut context = Context::from_waker(Waker::noop());
        for _ in 0..17 {
            assert!(
                handshakes.iter_mut().all(|each| each.as_mut().poll(&mut context).is_pending())
            );
            let job = threads.0.lock().pop().expect("each has a step to do");
            job();
        }
        assert_eq!(steps.try_iter().collect::<String>(), "nbbbbnbbbbnbbbbbb");
    }
}
