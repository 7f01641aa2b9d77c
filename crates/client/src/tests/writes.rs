//! When a session writes, and what happens if its socket fails.

use crate::config::domain::Domain;
use crate::config::keys::Keys;
use crate::config::options::WaitKind;
use crate::event::Listener;
use crate::protocol::call::{Call, Operation, Outcome};
use crate::router::pool::Pool;
use crate::session::{Session, SessionOptions};
use crate::shared::Shared;
use crate::time::clock;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use ticketing_wire_codec::ReplyRules;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::runtime::Handle;
use tokio::sync::mpsc;

/// Accepts this number of bytes, then fails. Never receives any.
struct Failing(usize);

impl AsyncRead for Failing {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Poll::Pending
    }
}

impl AsyncWrite for Failing {
    fn poll_write(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let size = self.0.min(bytes.len());
        self.0 -= size;
        Poll::Ready(if size == 0 { Err(io::ErrorKind::BrokenPipe.into()) } else { Ok(size) })
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

fn open(is_failed_write_unsent: bool) -> (Arc<Shared>, Session) {
    let (pool, listener) = (Pool::new(vec!["here".into()]), Listener::default());
    let shared = Shared::new(Domain::Single, pool, 1, listener, None, Handle::current());
    let shared = Arc::new(shared);
    let (sender, requests) = mpsc::unbounded_channel();
    let nonce = [7; 16];
    shared.pool.connected(0, sender, nonce).expect("no slot");
    let rules = ReplyRules::Single;
    let options = SessionOptions { connection_index: 0, nonce, rules, is_failed_write_unsent };
    let session = Session::new(options, Arc::clone(&shared), requests);
    (shared, session)
}

fn submit(shared: &Shared) -> Arc<Call> {
    let operation = Operation::Acquire { wait_kind: WaitKind::Plain, lease_seconds: 30 };
    let keys = Keys::one(b"k").expect("a key");
    let deadline = clock::now() + Duration::from_secs(5);
    let call = Arc::new(Call::new(keys, operation, deadline, None));
    assert!(shared.pool.submit_acquire(&call));
    call
}

/// Returns the outcome of a call if writing fails after `size` bytes.
async fn outcome(size: usize, is_failed_write_unsent: bool) -> Outcome {
    let (shared, mut session) = open(is_failed_write_unsent);
    let call = submit(&shared);
    let mut stream = Failing(size);
    let reason = poll_fn(|cx| session.poll_serve(&mut stream, cx)).await;
    assert!(reason.contains("connection lost"), "{reason}");
    session.leave_pool(&reason);
    drop(session);
    poll_fn(|cx| call.poll_outcome(cx)).await
}

#[tokio::test(start_paused = true)]
async fn a_request_is_unsent_after_a_failed_write_only_if_the_session_may_assume_so() {
    assert_eq!(outcome(0, true).await, Outcome::Unsent);
    assert_eq!(outcome(0, false).await, Outcome::Unanswered);
    assert_eq!(outcome(1, true).await, Outcome::Unanswered);
    assert_eq!(outcome(1, false).await, Outcome::Unanswered);
}

#[tokio::test(start_paused = true)]
async fn a_session_waits_for_more_requests_only_if_it_has_many_callers() {
    let (shared, mut session) = open(true);
    let mut stream = Failing(usize::MAX);
    let mut writes = || {
        let (room, mut cx) = (stream.0, Context::from_waker(Waker::noop()));
        assert!(session.poll_serve(&mut stream, &mut cx).is_pending());
        stream.0 < room
    };
    for _ in 0..2 {
        submit(&shared);
        assert!(writes());
    }
    submit(&shared);
    assert!(!writes(), "two requests are unanswered, so more may follow");
    assert!(writes());
}
