//! An accepted TCP socket, with detection of a hang-up while input is unread.

use crate::limits::{
    KEEPALIVE_IDLE, KEEPALIVE_INTERVAL, KEEPALIVE_PROBE_COUNT, STRANGER_INPUT_SIZE_BYTES_MAX,
};
use crate::os::memory::ConnectionMemory;
use crate::os::tcp::{self, UnreadInput};
use socket2::{SockRef, TcpKeepalive};
use std::future::Future;
use std::io::{self, ErrorKind, Read};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker, ready};
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;

/// Size of a TLS record's header: type, version and length.
const RECORD_HEAD_SIZE_BYTES: usize = 5;
/// The type of the record that starts a TLS handshake.
const HANDSHAKE_RECORD: u8 = 22;

#[derive(Debug)]
pub(crate) struct Socket {
    stream: TcpStream,
    /// How many more bytes the peer may send before reads fail. Limits a client's handshake, and is
    /// lifted once the client's proof has been accepted, or from the start for other nodes.
    allowance_bytes: u64,
    received_bytes: u64,
    sent_bytes: u64,
    /// Set if there may be input that tokio does not know of. Reads then ask the kernel directly,
    /// until it has nothing more.
    is_readiness_stale: bool,
    unread: UnreadInput,
    _memory: ConnectionMemory,
    /// Lets a test decide how much more the socket accepts.
    #[cfg(test)]
    pub(crate) room_bytes: Option<usize>,
}

impl Socket {
    /// Wraps the stream of an unauthenticated peer, and limits how much that peer may send.
    pub(crate) fn new(stream: TcpStream) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        Ok(Self {
            stream,
            allowance_bytes: STRANGER_INPUT_SIZE_BYTES_MAX,
            received_bytes: 0,
            sent_bytes: 0,
            is_readiness_stale: false,
            unread: UnreadInput::default(),
            _memory: ConnectionMemory::take(),
            #[cfg(test)]
            room_bytes: None,
        })
    }

    /// Resets an unauthenticated peer's input limit for the next phase of its handshake.
    pub(crate) const fn renew_allowance(&mut self) {
        self.allowance_bytes = STRANGER_INPUT_SIZE_BYTES_MAX;
    }

    /// How many bytes have been read from the socket so far.
    pub(crate) const fn received_bytes(&self) -> u64 {
        self.received_bytes
    }

    /// How many bytes have been written to the socket so far.
    pub(crate) const fn sent_bytes(&self) -> u64 {
        self.sent_bytes
    }

    pub(crate) const fn lift_allowance(&mut self) {
        self.allowance_bytes = u64::MAX;
    }

    /// Enables TCP keepalive, to detect when the peer's host has gone. Calling this before
    /// authentication would waste system calls, because the handshake has its own timeout.
    pub(crate) fn watch_host(&self) -> io::Result<()> {
        let socket = SockRef::from(&self.stream);
        let keepalive =
            TcpKeepalive::new().with_time(KEEPALIVE_IDLE).with_interval(KEEPALIVE_INTERVAL);
        socket.set_tcp_keepalive(&tcp::with_probe_count(keepalive, KEEPALIVE_PROBE_COUNT))?;
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(Some(crate::limits::PEER_SILENCE_TIME_MAX))?;
        Ok(())
    }

    /// Completes when the first TLS record has fully arrived or is clearly unacceptable. Until then
    /// the bytes stay in the kernel, so a peer that never completes the record uses no buffer in
    /// this process. On Linux, fails if the peer has sent more than its allowance.
    pub(crate) fn poll_first_record(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Poll before peeking: this clears the readiness and registers for further input.
        let hang_up = self.poll_hang_up(cx);
        self.check_unread_input()?;
        if self.has_first_record()? {
            Poll::Ready(Ok(()))
        } else {
            hang_up.map(|()| Err(ErrorKind::UnexpectedEof.into()))
        }
    }

    /// Whether the first TLS record has fully arrived, or is already known to be unacceptable.
    fn has_first_record(&self) -> io::Result<bool> {
        let mut bytes = [0; STRANGER_INPUT_SIZE_BYTES_MAX as usize];
        let size = match tcp::peek(&self.stream, &mut bytes) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => 0,
            peeked => peeked?,
        };
        if size < RECORD_HEAD_SIZE_BYTES {
            return Ok(false);
        }
        let [kind, _, _, high, low, ..] = bytes;
        let record_size = RECORD_HEAD_SIZE_BYTES + usize::from(u16::from_be_bytes([high, low]));
        Ok(kind != HANDSHAKE_RECORD || size >= record_size.min(bytes.len()))
    }

    /// Completes when the unread input exceeds the peer's allowance. Poll this while nothing is
    /// reading the socket, because cgroup v2 charges that input to the server, even beyond its
    /// memory limit. Never completes on systems other than Linux.
    pub(crate) fn poll_excess_input(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        if cfg!(target_os = "linux") {
            // This registers for further input. A hang-up is left to the next read, because the
            // peer may have sent an alert that explains it.
            let _ = self.poll_hang_up(cx);
        }
        self.check_unread_input().err().map_or(Poll::Pending, Poll::Ready)
    }

    fn check_unread_input(&self) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        self.allowance_after(tcp::unread_size_bytes(&self.stream))?;
        Ok(())
    }

    fn allowance_after(&self, size_bytes: u64) -> io::Result<u64> {
        let too_much = || io::Error::new(ErrorKind::InvalidData, "too much input for a handshake");
        self.allowance_bytes.checked_sub(size_bytes).ok_or_else(too_much)
    }

    /// Whether the peer has closed the connection, as far as is known now.
    pub(crate) fn has_hung_up(&mut self) -> bool {
        self.poll_hang_up(&mut Context::from_waker(Waker::noop())).is_ready()
    }

    /// Completes when the client has closed its side or reset the connection, even if earlier input
    /// is still unread. This lets the server notice a hang-up while it has paused reading.
    pub(crate) fn poll_hang_up(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            if ready!(self.stream.poll_read_ready(cx)).is_err() {
                return Poll::Ready(());
            }
            let readiness = pin!(self.stream.ready(Interest::READABLE));
            match readiness.poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(Ok(state)) if !state.is_read_closed() => {}
                Poll::Ready(_) => return Poll::Ready(()),
                Poll::Pending => {}
            }

            ready!(self.unread.poll_pause(cx));
            // This was input, not a hang-up. Clear the readiness to wait for the next event.
            self.is_readiness_stale = true;
            let forget = || Err::<(), _>(ErrorKind::WouldBlock.into());
            let _ = self.stream.try_io(Interest::READABLE, forget);
        }
    }

    /// Makes the next reads bypass tokio's cached readiness and go straight to the kernel.
    pub(crate) const fn distrust_readiness(&mut self) {
        self.is_readiness_stale = true;
    }

    fn poll_input(&mut self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.is_readiness_stale
            && let Poll::Ready(result) = self.read_stale(buf)
        {
            return Poll::Ready(result);
        }
        ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
        // A read that fills the buffer, like the handshake's last one, may leave input or the end
        // of the stream unread. No new event will announce those, so ask the kernel next time.
        // A read also stops early at urgent data, which an unauthenticated peer could use to leave
        // more than its allowance unread.
        let is_limited = self.allowance_bytes <= STRANGER_INPUT_SIZE_BYTES_MAX;
        self.is_readiness_stale = buf.remaining() == 0 || is_limited;
        Poll::Ready(Ok(()))
    }

    fn read_stale(&mut self, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match (&*SockRef::from(&self.stream)).read(buf.initialize_unfilled()) {
            Ok(size) => {
                buf.advance(size);
                Poll::Ready(Ok(()))
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                self.is_readiness_stale = false;
                Poll::Pending
            }
            Err(error) => Poll::Ready(Err(error)),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        ready!(self.poll_input(cx, buf))?;
        let size = (buf.filled().len() - before) as u64;
        self.received_bytes += size;
        self.allowance_bytes = self.allowance_after(size)?;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        #[cfg(test)]
        if let Some(room_bytes) = self.room_bytes {
            if room_bytes == 0 {
                return Poll::Pending;
            }
            let fitting = &bytes[..bytes.len().min(room_bytes)];
            let size = ready!(Pin::new(&mut self.stream).poll_write(cx, fitting))?;
            self.room_bytes = Some(room_bytes - size);
            return Poll::Ready(Ok(size));
        }

        let size = ready!(Pin::new(&mut self.stream).poll_write(cx, bytes))?;
        self.sent_bytes += size as u64;
        Poll::Ready(Ok(size))
    }

    fn poll_flush(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    async fn pair() -> (Socket, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("bound");
        let (client, server) = tokio::join!(TcpStream::connect(address), listener.accept());
        let (server, _) = server.expect("accepted");
        (Socket::new(server).expect("socket options"), client.expect("connected"))
    }

    /// Checks the options only. Their effect is tested by the chaos scenario `vanished-host`.
    #[tokio::test]
    async fn client_sockets_have_keepalive_and_user_timeout() {
        let (socket, _client) = pair().await;
        socket.watch_host().expect("the options exist");
        let options = SockRef::from(&socket.stream);
        assert!(options.keepalive().expect("an option"));
        assert_eq!(options.tcp_keepalive_time().expect("an option"), KEEPALIVE_IDLE);
        assert_eq!(options.tcp_keepalive_interval().expect("an option"), KEEPALIVE_INTERVAL);
        assert_eq!(options.tcp_keepalive_retries().expect("an option"), KEEPALIVE_PROBE_COUNT);
        #[cfg(target_os = "linux")]
        assert_eq!(
            options.tcp_user_timeout().expect("an option"),
            Some(crate::limits::PEER_SILENCE_TIME_MAX)
        );
    }

    async fn has_hung_up(socket: &mut Socket) -> bool {
        poll_fn(|cx| Poll::Ready(socket.poll_hang_up(cx).is_ready())).await
    }

    #[tokio::test]
    async fn a_hang_up_behind_unread_bytes_is_detected_and_the_bytes_are_kept() {
        let (mut socket, mut client) = pair().await;
        for piece in [b"one", b"two"] {
            client.write_all(piece).await.expect("sent");
            socket.stream.readable().await.expect("bytes");
            assert!(!has_hung_up(&mut socket).await);
            // The input was cleared as an event. The next call waits for a new one.
            assert!(!has_hung_up(&mut socket).await);
        }
        client.shutdown().await.expect("half closed");
        poll_fn(|cx| socket.poll_hang_up(cx)).await;
        let mut bytes = Vec::new();
        socket.read_to_end(&mut bytes).await.expect("all before the end");
        assert_eq!(bytes, b"onetwo");
    }

    #[tokio::test]
    async fn reading_resumes_after_a_pause() {
        let (mut socket, mut client) = pair().await;
        client.write_all(&[7; 100]).await.expect("sent");
        socket.stream.readable().await.expect("bytes");
        assert!(!has_hung_up(&mut socket).await);
        let mut bytes = [0; 60];
        assert_eq!(socket.read(&mut bytes).await.expect("bytes"), 60);
        assert_eq!(socket.read(&mut bytes).await.expect("bytes"), 40);
        assert!(!has_hung_up(&mut socket).await);
        let (read, sent) = tokio::join!(socket.read(&mut bytes), client.write_all(b"more"));
        assert_eq!((read.expect("bytes"), sent.is_ok()), (4, true));
    }

    #[tokio::test]
    async fn a_handshake_begins_with_its_first_record() {
        let (mut socket, mut client) = pair().await;
        let record = [&[HANDSHAKE_RECORD, 3, 1, 0, 100][..], &[7; 100]].concat();
        for piece in [&record[..3], &record[3..60], &record[60..104]] {
            client.write_all(piece).await.expect("sent");
            socket.stream.readable().await.expect("bytes");
            let polled = poll_fn(|cx| Poll::Ready(socket.poll_first_record(cx))).await;
            assert!(polled.is_pending());
        }
        let (begun, _) =
            tokio::join!(poll_fn(|cx| socket.poll_first_record(cx)), client.write_all(&[7]));
        begun.expect("complete");
        let mut bytes = [0; 105];
        socket.read_exact(&mut bytes).await.expect("all of it is left");
        assert_eq!(bytes[..], record);
        client.write_all(&record[..50]).await.expect("sent");
        drop(client);
        let ended = poll_fn(|cx| socket.poll_first_record(cx)).await;
        assert_eq!(ended.expect_err("incomplete").kind(), ErrorKind::UnexpectedEof);
    }

    #[tokio::test]
    async fn a_stranger_may_send_a_limited_amount() {
        let (mut socket, mut client) = pair().await;
        let most = vec![7; STRANGER_INPUT_SIZE_BYTES_MAX as usize];
        let mut bytes = vec![0; most.len()];
        for is_renewed in [true, false] {
            client.write_all(&most).await.expect("sent");
            socket.read_exact(&mut bytes).await.expect("allowed");
            if is_renewed {
                socket.renew_allowance();
            }
        }
        client.write_all(&[7; 2]).await.expect("sent");
        let error = socket.read_exact(&mut [0]).await.expect_err("too much");
        assert_eq!(error.kind(), ErrorKind::InvalidData);
        socket.lift_allowance();
        socket.read_exact(&mut [0]).await.expect("allowed");
    }

    #[tokio::test]
    async fn a_reset_is_detected() {
        let (mut socket, mut client) = pair().await;
        client.write_all(b"unread").await.expect("sent");
        SockRef::from(&client).set_linger(Some(std::time::Duration::ZERO)).expect("an option");
        drop(client);
        poll_fn(|cx| socket.poll_hang_up(cx)).await;
    }
}
