//! A connection that the mock server has accepted.

use crate::clock;
use crate::failure::{Check, fail, hex, same, same_bytes};
use crate::limits::{SPLIT_PAUSE, STEP_LIMIT};
use crate::mock::frame::{
    HEAD_SIZE_BYTES, Identity, NAME_REQUEST_ID, NAME_SIZE_BYTES_MAX, NAME_TOKEN, PROOF_SIZE_BYTES,
    QueueHint, Request,
};
use ring::rand::{SecureRandom, SystemRandom};
use socket2::SockRef;
use std::future::{Future, poll_fn};
use std::net::Shutdown;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Sleep;
use tokio_rustls::server::TlsStream;

/// The byte that ends a successful handshake.
const VERDICT_GOOD: u8 = 1;

pub(crate) struct Conn {
    /// The slot that its hello names; 0 in single mode.
    pub(crate) slot: usize,
    /// The nonce of the hello. Withdrawals name the connection by it.
    pub(crate) nonce: [u8; 16],
    /// `None` once either side has closed it.
    stream: Option<Stream>,
    /// Bytes that were read but not consumed.
    buffer: Vec<u8>,
    /// The next expected request id.
    pub(crate) next_id: u64,
    /// The name that the client has sent.
    pub(crate) client_name: Option<String>,
    /// The last request, if it was a queue position hint.
    hint: Option<QueueHint>,
    /// Set while the verdict is delayed.
    late_verdict: Option<Pin<Box<Sleep>>>,
}

pub(crate) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

/// How the mock server ends a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cut {
    /// Like a server that stops: FIN, and then RST if there are unread bytes.
    Close,
    /// Like a host that was restarted: RST.
    Reset,
}

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

impl Stream {
    fn io(&mut self) -> &mut dyn Socket {
        match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => stream.as_mut(),
        }
    }

    fn tcp(&self) -> &TcpStream {
        match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => stream.get_ref().0,
        }
    }
}

impl Conn {
    pub(crate) fn new(slot: usize, stream: Stream) -> Self {
        Self {
            slot,
            nonce: fresh_nonce(),
            stream: Some(stream),
            buffer: Vec::new(),
            next_id: 1,
            client_name: None,
            hint: None,
            late_verdict: None,
        }
    }

    pub(crate) const fn is_open(&self) -> bool {
        self.stream.is_some()
    }

    /// Performs the server's side of the handshake and checks the proof. The verdict is sent after
    /// `delay`. Returns `false` if the client closes the connection before its first byte or before
    /// the verdict, which it may do if accepting took too long.
    pub(crate) async fn handshake(&mut self, identity: &Identity, delay: Duration) -> Check<bool> {
        let nonce = self.nonce;
        if self.write(&identity.hello(self.slot, &nonce)).await.is_err() {
            return Ok(false);
        }
        let mut first = [0];
        let read = match &mut self.stream {
            Some(stream) => tokio::time::timeout(STEP_LIMIT, stream.io().read(&mut first)).await,
            None => return Ok(false),
        };
        match read {
            Ok(Ok(1)) => self.buffer.push(first[0]),
            Ok(_) => return Ok(false),
            Err(_) => return fail("the proof", format!("none within {STEP_LIMIT:?}")),
        }
        let proof = self.take("the proof", PROOF_SIZE_BYTES).await?;
        same_bytes("proof", &identity.proof(self.slot, &nonce), &proof)?;
        if delay.is_zero() {
            return Ok(self.write(&[VERDICT_GOOD]).await.is_ok());
        }
        self.late_verdict = Some(Box::pin(tokio::time::sleep(delay)));
        Ok(true)
    }

    /// Sends the bytes in one write.
    pub(crate) async fn write(&mut self, bytes: &[u8]) -> Check {
        let Some(stream) = &mut self.stream else {
            return fail("an open connection", "the mock server had closed it");
        };
        let io = stream.io();
        let sent = async {
            io.write_all(bytes).await?;
            io.flush().await
        };
        match sent.await {
            Ok(()) => Ok(()),
            Err(error) => {
                fail("an open connection", format!("{error} while sending {}", hex(bytes)))
            }
        }
    }

    /// Sends the bytes in several writes, split at `places`, with pauses in between.
    pub(crate) async fn write_split(&mut self, bytes: &[u8], places: &[usize]) -> Check {
        let mut from = 0;
        for place in places.iter().copied().chain([bytes.len()]) {
            if from > 0 {
                tokio::time::sleep(SPLIT_PAUSE).await;
            }
            self.write(&bytes[from..place]).await?;
            from = place;
        }
        Ok(())
    }

    /// Reads exactly `count` bytes and leaves the rest in the socket.
    pub(crate) async fn take(&mut self, what: &str, count: usize) -> Check<Vec<u8>> {
        let mut bytes: Vec<u8> = self.buffer.drain(..count.min(self.buffer.len())).collect();
        let Some(stream) = &mut self.stream else {
            return fail(what, "a connection that the mock server had closed");
        };
        let limit = clock::now() + STEP_LIMIT;
        while bytes.len() < count {
            let mut part = vec![0; count - bytes.len()];
            match tokio::time::timeout_at(limit.into(), stream.io().read(&mut part)).await {
                Ok(Ok(0)) => {
                    return fail(what, format!("end of connection after {}", hex(&bytes)));
                }
                Ok(Ok(size)) => bytes.extend(&part[..size]),
                Ok(Err(error)) => return fail(what, format!("{error} after {}", hex(&bytes))),
                Err(_) => {
                    return fail(what, format!("{} within {STEP_LIMIT:?}", hex(&bytes)));
                }
            }
        }
        Ok(bytes)
    }

    /// Waits until the client closes the connection. The client must not send anything before.
    pub(crate) async fn closed_by_client(&mut self, limit: Duration) -> Check {
        let expected = "the client closes the connection without another byte";
        let Some(stream) = &mut self.stream else {
            return fail(expected, "the mock server had closed it");
        };
        if !self.buffer.is_empty() {
            return fail(expected, hex(&self.buffer));
        }
        let mut part = [0; 256];
        match tokio::time::timeout(limit, stream.io().read(&mut part)).await {
            Ok(Ok(0) | Err(_)) => {
                self.stream = None;
                Ok(())
            }
            Ok(Ok(size)) => fail(expected, format!("it sent {}", hex(&part[..size]))),
            Err(_) => fail(expected, format!("still open after {limit:?}")),
        }
    }

    pub(crate) fn cut(&mut self, how: Cut) {
        let Some(stream) = self.stream.take() else { return };
        // The drop alone sends nothing while a starting driver has a copy of the socket. Both calls
        // fail only if the connection has ended already.
        let _ = match how {
            Cut::Close => SockRef::from(stream.tcp()).shutdown(Shutdown::Write),
            Cut::Reset => ticketing_test_servers::reset(stream.tcp()),
        };
    }

    /// Closes the sending direction only. The client reads an end of stream but can still write.
    pub(crate) async fn half_close(&mut self) -> Check {
        if let Some(stream) = &mut self.stream {
            stream.io().shutdown().await?;
        }
        Ok(())
    }

    /// Ready when there are bytes to read or the client has closed the connection. Reads nothing.
    pub(crate) fn poll_readable(&self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(Stream::Plain(tcp)) = &self.stream else {
            return Poll::Pending;
        };
        let mut byte = [0];
        tcp.poll_peek(cx, &mut ReadBuf::new(&mut byte)).map(|_| ())
    }

    /// Reads the next request. Returns `None`, and closes the connection, if the client has closed
    /// it.
    pub(crate) fn poll_request(
        &mut self,
        cx: &mut Context<'_>,
        conn: usize,
    ) -> Poll<Check<Option<Request>>> {
        loop {
            if let Some(request) = self.parse(conn)? {
                return Poll::Ready(Ok(Some(request)));
            }
            let Some(stream) = &mut self.stream else {
                return Poll::Pending;
            };
            if let Some(due) = &mut self.late_verdict {
                ready!(due.as_mut().poll(cx));
                ready!(Pin::new(stream.io()).poll_write(cx, &[VERDICT_GOOD]))?;
                self.late_verdict = None;
            }
            let mut part = [0; 4096];
            let mut space = ReadBuf::new(&mut part);
            let read = ready!(Pin::new(stream.io()).poll_read(cx, &mut space));
            if read.is_err() || space.filled().is_empty() {
                self.stream = None;
                return Poll::Ready(Ok(None));
            }
            self.buffer.extend(space.filled());
        }
    }

    /// Takes a complete request from the buffer and checks its opcode, its id, and a hint or name.
    fn parse(&mut self, conn: usize) -> Check<Option<Request>> {
        let Some(op) = self.buffer.first() else {
            return Ok(None);
        };
        if !b"ARSG".contains(op) {
            return fail("a request", format!("bytes {}", hex(&self.buffer)));
        }
        let Some(size) = self.buffer.get(1..HEAD_SIZE_BYTES) else {
            return Ok(None);
        };
        let size = HEAD_SIZE_BYTES + usize::from(u16::from_be_bytes([size[0], size[1]]));
        if self.buffer.len() < size {
            return Ok(None);
        }
        let bytes = self.buffer.drain(..size).collect();
        let hint = self.hint.take();
        let request = Request { conn, slot: self.slot, bytes, at: clock::now(), hint };
        same("request ids count up from 1 on each connection", self.next_id, request.id())?;
        self.next_id += 1;
        if hint.is_some() && !(matches!(request.op(), 'A' | 'S') && request.wait() > 0) {
            return fail("an acquire with a wait above 0 after a hint", request.describe());
        }
        self.hint = request.as_hint();
        if self.hint.is_some_and(|hint| !(1..=hint.now).contains(&hint.first)) {
            return fail("a hint with 0 < first <= now", request.describe());
        }
        if let Some(name) = request.as_client_name() {
            self.client_name = Some(checked_name(&request, name)?);
        }
        Ok(Some(request))
    }
}

fn checked_name(request: &Request, name: &[u8]) -> Check<String> {
    same("request id of a name", NAME_REQUEST_ID, request.id())?;
    same("token of a name", NAME_TOKEN, request.token())?;
    match str::from_utf8(name) {
        Ok(name) if (1..=NAME_SIZE_BYTES_MAX).contains(&name.len()) => Ok(name.to_owned()),
        _ => fail(format!("a name of 1 to {NAME_SIZE_BYTES_MAX} bytes of UTF-8"), hex(name)),
    }
}

pub(crate) fn fresh_nonce() -> [u8; 16] {
    let mut nonce = [0; 16];
    // The tests need different nonces, not unpredictable ones.
    let _ = SystemRandom::new().fill(&mut nonce);
    nonce
}

/// Returns the index of the first connection with bytes to read.
pub(crate) fn first_readable(conns: &[Conn]) -> impl Future<Output = usize> + '_ {
    poll_fn(|cx| {
        let found = conns.iter().position(|conn| conn.poll_readable(cx).is_ready());
        found.map_or(Poll::Pending, Poll::Ready)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// What a client reads after the cut of a socket that has a copy.
    async fn read_after(how: Cut) -> std::io::Result<usize> {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let mut client = TcpStream::connect(address).await.expect("connects");
        let (accepted, _) = listener.accept().await.expect("a connection");
        let _copy = SockRef::from(&accepted).try_clone().expect("a copy");
        Conn::new(0, Stream::Plain(accepted)).cut(how);
        let read = tokio::time::timeout(STEP_LIMIT, client.read(&mut [0])).await;
        read.expect("the end arrives")
    }

    #[tokio::test]
    async fn a_cut_reaches_the_client_while_the_socket_has_a_copy() {
        assert_eq!(read_after(Cut::Close).await.expect("no reset"), 0);
        if cfg!(target_os = "linux") {
            let error = read_after(Cut::Reset).await.expect_err("a reset");
            assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
        }
    }
}
