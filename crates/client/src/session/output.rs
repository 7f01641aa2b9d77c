//! A connection's output buffer: encoded requests that are waiting to be written to the socket.

use crate::limits::OUTPUT_SIZE_BYTES_MAX;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::AsyncWrite;

pub(crate) struct Output {
    bytes: Vec<u8>,
    start: usize,
    /// Total number of bytes that may have been sent on this connection.
    sent_size_bytes: u64,
    needs_flush: bool,
    /// Whether a failed write certainly sent nothing.
    is_failed_write_unsent: bool,
}

impl Output {
    pub(crate) const fn new(is_failed_write_unsent: bool) -> Self {
        let bytes = Vec::new();
        Self { bytes, start: 0, sent_size_bytes: 0, needs_flush: false, is_failed_write_unsent }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    pub(crate) const fn has_room(&self) -> bool {
        self.bytes.len() - self.start < OUTPUT_SIZE_BYTES_MAX
    }

    /// Adds a frame. Returns the offset of its first byte in the stream.
    pub(crate) fn push(&mut self, frame: &[u8]) -> u64 {
        let offset = self.sent_size_bytes + (self.bytes.len() - self.start) as u64;
        self.bytes.extend_from_slice(frame);
        offset
    }

    /// Whether the byte at this offset may have been sent.
    pub(crate) const fn has_sent(&self, offset: u64) -> bool {
        offset < self.sent_size_bytes
    }

    /// Writes what the socket accepts. Returns whether it accepted any bytes.
    pub(crate) fn write(
        &mut self,
        stream: &mut (impl AsyncWrite + Unpin),
        cx: &mut Context<'_>,
    ) -> io::Result<bool> {
        let mut has_progress = false;
        while self.start < self.bytes.len() {
            let pending = &self.bytes[self.start..];
            match Pin::new(&mut *stream).poll_write(cx, pending) {
                Poll::Pending => return Ok(has_progress),
                Poll::Ready(Ok(0)) => return Err(io::ErrorKind::WriteZero.into()),
                Poll::Ready(Ok(size)) => {
                    self.start += size;
                    self.sent_size_bytes += size as u64;
                    self.needs_flush = true;
                    has_progress = true;
                }
                Poll::Ready(Err(error)) => {
                    if !self.is_failed_write_unsent {
                        self.sent_size_bytes += pending.len() as u64;
                    }
                    return Err(error);
                }
            }

            if self.start >= OUTPUT_SIZE_BYTES_MAX {
                self.bytes.drain(..self.start);
                self.start = 0;
            }
        }
        self.bytes.clear();
        self.start = 0;

        if self.needs_flush && Pin::new(&mut *stream).poll_flush(cx)?.is_ready() {
            self.needs_flush = false;
        }
        Ok(has_progress)
    }
}
