//! A client's byte stream, plain or over TLS.
//!
//! With TLS, a grant counts as delivered once rustls has accepted it. A record that is waiting for
//! room in the socket can leave without the connection's knowledge, for example ahead of an alert
//! that is sent during a read. We give rustls one record at a time, so at most 16 KiB of replies
//! count as delivered without having been sent. `Connection::end` marks that record as written.
//! Until then it counts as unwritten, so that it gets flushed and the deadline for slow readers
//! keeps running.

use super::socket::Socket;
use crate::limits::{TLS_RECORD_PART_SIZE_BYTES_MIN, TLS_RECORD_SIZE_BYTES_MAX};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;

/// A byte stream that reports bytes as written only once the socket has accepted them. With TLS,
/// rustls may buffer one record that the socket hasn't fully accepted. That record isn't reported
/// as written yet, but may still reach the client (see [`Self::in_flight_size_bytes`]).
pub(crate) enum Transport {
    Plain(Socket),
    Tls(Box<Tls>),
}

/// A TLS stream with at most one record in flight.
pub(crate) struct Tls {
    stream: TlsStream<Socket>,
    /// Plaintext size of the record that the socket has not taken completely, 0 if there is none.
    record_size_bytes: usize,
    /// The socket's count of received bytes at the last successful read of plaintext, or at the end
    /// of the handshake.
    complete_bytes: u64,
}

impl Transport {
    pub(crate) fn tls(stream: TlsStream<Socket>) -> Self {
        let complete_bytes = stream.get_ref().0.received_bytes();
        Self::Tls(Box::new(Tls { stream, record_size_bytes: 0, complete_bytes }))
    }

    /// Reads into `buffer`. Returns the number of bytes read, or 0 at the end of the stream.
    pub(crate) fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(buffer);
        ready!(self.stream().poll_read(cx, &mut buffer))?;
        if let Self::Tls(tls) = self {
            tls.complete_bytes = tls.stream.get_ref().0.received_bytes();
        }
        Poll::Ready(Ok(buffer.filled().len()))
    }

    /// Whether a lot of TLS input has been read without yielding plaintext. That indicates a large,
    /// incomplete record, which takes up memory until the rest arrives.
    pub(crate) fn has_large_part(&self) -> bool {
        let Self::Tls(tls) = self else { return false };
        let size = tls.stream.get_ref().0.received_bytes() - tls.complete_bytes;
        size >= TLS_RECORD_PART_SIZE_BYTES_MIN
    }

    /// Writes `bytes`, which must start with any bytes that the previous call didn't report as
    /// written. A client can't decrypt part of a TLS record, so a record's bytes are only reported
    /// once the socket has accepted all of them.
    pub(crate) fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self {
            Self::Plain(socket) => Pin::new(socket).poll_write(cx, bytes),
            Self::Tls(tls) => tls.poll_write(cx, bytes),
        }
    }

    /// How many bytes rustls has accepted that [`Self::poll_write`] hasn't yet reported as written.
    pub(crate) fn in_flight_size_bytes(&self) -> usize {
        if let Self::Tls(tls) = self { tls.record_size_bytes } else { 0 }
    }

    pub(crate) fn socket(&mut self) -> &mut Socket {
        match self {
            Self::Plain(socket) => socket,
            Self::Tls(tls) => tls.stream.get_mut().0,
        }
    }

    /// The stream for generic I/O functions.
    pub(crate) fn stream(&mut self) -> Pin<&mut (dyn Stream + Unpin + Send)> {
        match self {
            Self::Plain(socket) => Pin::new(socket),
            Self::Tls(tls) => Pin::new(&mut tls.stream),
        }
    }
}

pub(crate) trait Stream: AsyncRead + AsyncWrite {}
impl<T: AsyncRead + AsyncWrite> Stream for T {}

impl Tls {
    fn poll_write(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if self.record_size_bytes == 0 {
            let record = &bytes[..bytes.len().min(TLS_RECORD_SIZE_BYTES_MAX)];
            self.record_size_bytes = ready!(Pin::new(&mut self.stream).poll_write(cx, record))?;
        }
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        Poll::Ready(Ok(std::mem::take(&mut self.record_size_bytes)))
    }
}
