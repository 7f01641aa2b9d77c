//! Graceful closing. If a socket is closed while input is unread, the connection is reset, and the
//! reset may discard the last replies. So the server closes its side first and gives the client a
//! moment to read and close.

use crate::limits::{LINGER_SIZE_BYTES_MAX, LINGER_TIME_MAX};
use std::pin::pin;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::Semaphore;

/// Limits the number of sockets that stay open after their sessions have ended.
#[derive(Debug)]
pub(crate) struct Lingering {
    places: Semaphore,
    count_max: usize,
}

impl Lingering {
    pub(crate) fn new(count_max: usize) -> Self {
        Self { places: Semaphore::new(count_max), count_max }
    }

    /// Waits until all lingering sockets have closed. After that, connections no longer linger.
    pub(crate) async fn end(&self) {
        let _all = self.places.acquire_many(self.count_max as u32).await;
        self.places.close();
    }

    /// Closes a connection gracefully, or at once if the limit is reached.
    pub(crate) async fn linger(&self, stream: impl AsyncRead + AsyncWrite) {
        if let Ok(_place) = self.places.try_acquire() {
            let close = close(stream);
            // After the time limit the connection may be reset.
            tokio::time::timeout(LINGER_TIME_MAX, close).await.unwrap_or(());
        }
    }
}

/// Closes this side, then discards input until the peer closes or the size limit is reached.
pub(crate) async fn close(stream: impl AsyncRead + AsyncWrite) {
    let mut stream = pin!(stream);
    if stream.shutdown().await.is_err() {
        return;
    }
    let mut bytes = [0; 1024];
    let mut size = 0;
    while size < LINGER_SIZE_BYTES_MAX {
        match stream.read(&mut bytes).await {
            Ok(0) | Err(_) => return,
            Ok(more) => size += more,
        }
    }
}
