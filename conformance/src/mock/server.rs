//! A mock server, or cluster, for one scenario.

use crate::clock;
use crate::failure::{Check, Failure, fail, same_bytes};
use crate::limits::{QUIET_TIME, STEP_LIMIT};
use crate::mock::conn::{Conn, Cut, Stream, first_readable};
use crate::mock::frame::{
    Answer, Identity, Request, answer, answer_byte, leader, success_reply, withdrawal,
};
use socket2::SockRef;
use std::future::poll_fn;
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr};
use std::task::{Context, Poll};
use std::time::Duration;
use ticketing_test_servers::free_address;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_rustls::TlsAcceptor;

/// Size of segments if buffers are small: the minimum that every network supports.
const SEGMENT_SIZE_BYTES: u32 = 536;
const BACKLOG: u32 = 128;

/// Listens on one address, or in cluster mode on one for each slot.
pub(crate) struct MockServer {
    pub(crate) identity: Identity,
    /// All connections, including closed ones. Requests refer to them by index.
    pub(crate) conns: Vec<Conn>,
    /// The probes that clients have sent. They are no events, because a client may send one
    /// whenever an acquire has waited for a second.
    pub(crate) probes: Vec<Request>,
    /// The answer to probes. `None` if they are not answered.
    pub(crate) probe_answer: Option<char>,
    /// The answer to hints. `None` if they are not answered. Hints are no events: each is part of
    /// its acquire.
    pub(crate) hint_answer: Option<Answer>,
    /// The answer to a client's name. `None` if it is not answered. Names are no events: each is
    /// kept with its connection.
    pub(crate) name_answer: Option<Answer>,
    /// If set, each request but a name is followed by an `L` with this slot, as a sign of life.
    pub(crate) heartbeat: Option<u8>,
    /// Number of connections that the client closed during the handshake.
    given_up: usize,
    /// Delays the end of the handshake on every connection except the first.
    verdict_delay: Duration,
    slots: Vec<Slot>,
    tls: Option<TlsAcceptor>,
}

struct Slot {
    /// `None` while the port refuses connections.
    listener: Option<TcpListener>,
    address: SocketAddr,
    /// The slot that its hello names.
    claimed: usize,
    /// If set, new connections stay in the backlog and get no hello.
    paused: bool,
}

#[derive(Debug)]
pub(crate) enum Event {
    /// A client has connected and authenticated.
    Opened,
    Request(Request),
    Closed,
}

enum Raw {
    Accepted(usize, TcpStream),
    Event(Event),
}

impl MockServer {
    /// Listens on free loopback ports.
    pub(crate) async fn listen(identity: Identity) -> Check<Self> {
        Self::listen_on(identity, Ipv4Addr::LOCALHOST.into(), None)
    }

    /// Like [`Self::listen`], on another loopback address or with a small receive buffer.
    pub(crate) fn listen_on(
        identity: Identity,
        host: IpAddr,
        buffer_size: Option<u32>,
    ) -> Check<Self> {
        let count = identity.cluster.map_or(1, |cluster| usize::from(cluster.voter_count));
        // `free_address` keeps clients that outlive their scenario from reaching the server of
        // another one.
        let addresses: Result<Vec<_>, _> = (0..count).map(|_| free_address(host)).collect();
        Self::listen_at(identity, &addresses?, buffer_size)
    }

    /// The same at given addresses.
    pub(crate) fn listen_at(
        identity: Identity,
        addresses: &[SocketAddr],
        buffer_size: Option<u32>,
    ) -> Check<Self> {
        let mut slots = Vec::new();
        for (claimed, address) in addresses.iter().copied().enumerate() {
            let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
            // A scenario may close the listener and open it again at the same address.
            socket.set_reuseaddr(true)?;
            if let Some(size) = buffer_size {
                socket.set_recv_buffer_size(size)?;
                // The sender's buffer grows with the segment size, which is large on loopback.
                SockRef::from(&socket).set_tcp_mss(SEGMENT_SIZE_BYTES)?;
            }
            socket.bind(address)?;
            let listener = Some(socket.listen(BACKLOG)?);
            slots.push(Slot { listener, address, claimed, paused: false });
        }
        Ok(Self {
            identity,
            conns: Vec::new(),
            probes: Vec::new(),
            probe_answer: None,
            hint_answer: Some(|id| answer_byte('E', id, 1)),
            name_answer: Some(|id| answer_byte('E', id, 1)),
            heartbeat: None,
            given_up: 0,
            verdict_delay: Duration::ZERO,
            slots,
            tls: None,
        })
    }

    /// Requires TLS.
    #[must_use]
    pub(crate) fn with_tls(self, tls: TlsAcceptor) -> Self {
        Self { tls: Some(tls), ..self }
    }

    /// Delays the end of the handshake on every connection except the first.
    #[must_use]
    pub(crate) fn with_verdict_delay(self, delay: Duration) -> Self {
        Self { verdict_delay: delay, ..self }
    }

    /// Returns the addresses in slot order, in the format of the driver's `open`.
    pub(crate) fn addresses(&self) -> String {
        let addresses: Vec<String> =
            self.slots.iter().map(|slot| slot.address.to_string()).collect();
        addresses.join(",")
    }

    pub(crate) fn port(&self, slot: usize) -> u16 {
        self.slots[slot].address.port()
    }

    /// Makes the address at `position` name another slot in its hellos. Methods that take the slot
    /// of an address still take the position.
    pub(crate) fn claim(&mut self, position: usize, slot: usize) {
        self.slots[position].claimed = slot;
    }

    /// Makes the operating system refuse connections to the slot.
    pub(crate) fn refuse(&mut self, slot: usize) {
        if let Some(listener) = self.slots[slot].listener.take() {
            // A starting driver may have a copy of it. On Linux, this stops the copy too.
            let _ = SockRef::from(&listener).shutdown(Shutdown::Both);
        }
    }

    /// Ends [`Self::refuse`].
    pub(crate) async fn listen_again(&mut self, slot: usize) -> Check {
        self.slots[slot].listener = Some(TcpListener::bind(self.slots[slot].address).await?);
        Ok(())
    }

    /// Sets whether connections to the slot wait for a hello.
    pub(crate) fn pause(&mut self, slot: usize, paused: bool) {
        self.slots[slot].paused = paused;
    }

    /// Accepts the next connection to `slot`, including the TLS handshake, but sends no hello.
    pub(crate) async fn accept(&mut self, slot: usize) -> Check<Conn> {
        self.accept_within(slot, STEP_LIMIT).await
    }

    /// The same within another limit.
    pub(crate) async fn accept_within(&mut self, slot: usize, limit: Duration) -> Check<Conn> {
        let tcp = self.accept_tcp(slot, limit).await?;
        self.wrap(slot, tcp).await
    }

    /// Accepts the next connection to `slot`, and leaves even the TLS handshake to the caller.
    pub(crate) async fn accept_tcp(&mut self, slot: usize, limit: Duration) -> Check<TcpStream> {
        let expected = format!("a connection to slot {slot}");
        let Some(listener) = &self.slots[slot].listener else {
            return fail(expected, "the port is closed");
        };
        match tokio::time::timeout(limit, listener.accept()).await {
            Ok(accepted) => Ok(accepted?.0),
            Err(_) => fail(expected, format!("none within {limit:?}")),
        }
    }

    async fn wrap(&self, slot: usize, tcp: TcpStream) -> Check<Conn> {
        tcp.set_nodelay(true)?;
        let stream = match &self.tls {
            None => Stream::Plain(tcp),
            Some(acceptor) => match tokio::time::timeout(STEP_LIMIT, acceptor.accept(tcp)).await {
                Ok(Ok(stream)) => Stream::Tls(Box::new(stream)),
                Ok(Err(error)) => return fail("a TLS handshake", error.to_string()),
                Err(_) => return fail("a TLS handshake", "silence"),
            },
        };
        Ok(Conn::new(self.slots[slot].claimed, stream))
    }

    /// Adds a connection on which the handshake is complete.
    pub(crate) fn add(&mut self, conn: Conn) {
        self.conns.push(conn);
    }

    /// Returns the next event, or `None` if there is none within `limit`. Fails on an invalid
    /// handshake or request.
    pub(crate) async fn event_within(&mut self, limit: Duration) -> Check<Option<Event>> {
        let end = clock::now() + limit;
        loop {
            let raw = poll_fn(|cx| self.poll_raw(cx));
            match tokio::time::timeout_at(end.into(), raw).await {
                Err(_) => return Ok(None),
                Ok(Err(failure)) => return Err(failure),
                Ok(Ok(Raw::Event(Event::Request(request)))) => {
                    if let Some(request) = self.answer_routine(request).await {
                        return Ok(Some(Event::Request(request)));
                    }
                }
                Ok(Ok(Raw::Event(event))) => return Ok(Some(event)),
                Ok(Ok(Raw::Accepted(slot, tcp))) => {
                    let mut conn = self.wrap(slot, tcp).await?;
                    let is_first = self.conns.is_empty();
                    let delay = if is_first { Duration::ZERO } else { self.verdict_delay };
                    if conn.handshake(&self.identity, delay).await? {
                        self.add(conn);
                        return Ok(Some(Event::Opened));
                    }
                    self.given_up += 1;
                }
            }
        }
    }

    /// Answers probes, hints and names. Returns any other request.
    async fn answer_routine(&mut self, request: Request) -> Option<Request> {
        let (conn, id) = (request.conn, request.id());
        let mut bytes = self.heartbeat.map(leader).unwrap_or_default();
        let mut other = None;
        if request.is_probe(&self.conns[conn].nonce) {
            bytes.extend(self.probe_answer.map(|op| answer(op, id)).unwrap_or_default());
            self.probes.push(request);
        } else if request.as_hint().is_some() {
            bytes.extend(self.hint_answer.map(|answer| answer(id)).unwrap_or_default());
        } else if request.as_client_name().is_some() {
            bytes = self.name_answer.map(|answer| answer(id)).unwrap_or_default();
        } else {
            other = Some(request);
        }
        if !bytes.is_empty() {
            // If the client has closed the connection, the next read reports that.
            let _ = self.reply(conn, &bytes).await;
        }
        other
    }

    fn poll_raw(&mut self, cx: &mut Context<'_>) -> Poll<Check<Raw>> {
        for (index, conn) in self.conns.iter_mut().enumerate() {
            if let Poll::Ready(read) = conn.poll_request(cx, index) {
                return Poll::Ready(
                    read.map(|request| Raw::Event(request.map_or(Event::Closed, Event::Request))),
                );
            }
        }
        for (index, slot) in self.slots.iter().enumerate() {
            if let (Some(listener), false) = (&slot.listener, slot.paused)
                && let Poll::Ready(accepted) = listener.poll_accept(cx)
            {
                let accepted = accepted.map_err(Failure::from);
                return Poll::Ready(accepted.map(|(tcp, _)| Raw::Accepted(index, tcp)));
            }
        }
        Poll::Pending
    }

    pub(crate) async fn request(&mut self) -> Check<Request> {
        self.request_within(STEP_LIMIT).await
    }

    /// New connections are served in the meantime.
    pub(crate) async fn request_within(&mut self, limit: Duration) -> Check<Request> {
        let end = clock::now() + limit;
        loop {
            let left = end.saturating_duration_since(clock::now());
            match self.event_within(left).await? {
                Some(Event::Request(request)) => return Ok(request),
                Some(Event::Opened | Event::Closed) => {}
                None => return fail("a request", format!("none within {limit:?}")),
            }
        }
    }

    /// Waits for the next request and checks its opcode.
    pub(crate) async fn request_of(&mut self, op: char) -> Check<Request> {
        let request = self.request().await?;
        if request.op() == op {
            return Ok(request);
        }
        fail(format!("a request `{op}`"), request.describe())
    }

    /// Waits for the withdrawal of the acquire that had this id on `conn`. It may come over any
    /// connection.
    pub(crate) async fn withdrawal(&mut self, conn: usize, id: u64) -> Check<Request> {
        let what = format!("withdrawal of request {id} on connection {conn}");
        let request = self.request().await.map_err(|failure| Failure {
            expected: format!("{what}: {}", failure.expected),
            ..failure
        })?;
        let expected = withdrawal(request.id(), id, &self.conns[conn].nonce);
        same_bytes(&what, &expected, &request.bytes)?;
        Ok(request)
    }

    /// Waits for the withdrawal of an acquire that was lost with `conn`. The client must close that
    /// connection before the withdrawal is answered.
    pub(crate) async fn withdrawal_of_lost(&mut self, conn: usize, id: u64) -> Check<Request> {
        let request = self.withdrawal(conn, id).await?;
        if request.conn == conn {
            return fail("a withdrawal over another connection", request.describe());
        }
        self.closed(conn).await?;
        Ok(request)
    }

    /// Like [`Self::withdrawal_of_lost`], but the client may also send the withdrawal on `conn`
    /// before it closes that connection. The two sockets are read in any order.
    pub(crate) async fn withdrawal_of_silent(&mut self, conn: usize, id: u64) -> Check<Request> {
        let first = self.withdrawal(conn, id).await?;
        if first.conn == conn {
            return self.withdrawal_of_lost(conn, id).await;
        }

        if self.conns[conn].is_open()
            && let Some(Event::Request(late)) = self.event_within(STEP_LIMIT).await?
        {
            let expected = withdrawal(late.id(), id, &self.conns[conn].nonce);
            if late.conn != conn || late.bytes != expected {
                return fail(format!("the client closes connection {conn}"), late.describe());
            }
        }
        self.closed(conn).await?;
        Ok(first)
    }

    /// Confirms the withdrawal of an acquire that was lost with `conn`. Returns the next request,
    /// with which the client sends the acquire again.
    pub(crate) async fn sent_again(&mut self, conn: usize, id: u64) -> Check<Request> {
        let request = self.withdrawal_of_lost(conn, id).await?;
        self.reply(request.conn, &answer('R', request.id())).await?;
        self.request().await
    }

    pub(crate) async fn reply(&mut self, conn: usize, bytes: &[u8]) -> Check {
        self.conns[conn].write(bytes).await
    }

    /// Grants an acquire with `token`, or confirms a release.
    pub(crate) async fn reply_success(&mut self, request: &Request, token: u64) -> Check {
        self.reply(request.conn, &success_reply(request, token)).await
    }

    /// Waits until `count` connections are open. There must be no request before.
    pub(crate) async fn connected(&mut self, count: usize) -> Check {
        while self.open_count() < count {
            let expected = format!(
                "{count} connections, {} made, {} closed by the client during the handshake",
                self.open_count(),
                self.given_up
            );
            match self.event_within(STEP_LIMIT).await? {
                Some(Event::Opened | Event::Closed) => {}
                Some(Event::Request(request)) => return fail(expected, request.describe()),
                None => return fail(expected, format!("none within {STEP_LIMIT:?}")),
            }
        }
        Ok(())
    }

    pub(crate) fn open_count(&self) -> usize {
        self.conns.iter().filter(|conn| conn.is_open()).count()
    }

    /// Returns the open connection whose hello named `slot`.
    pub(crate) fn conn_of(&self, slot: usize) -> Check<usize> {
        let found = self.conns.iter().position(|conn| conn.is_open() && conn.slot == slot);
        found.map_or_else(|| fail(format!("an open connection to slot {slot}"), "none"), Ok)
    }

    /// Checks that no connection has been seen to end.
    pub(crate) fn none_closed(&self) -> Check {
        match self.conns.iter().position(|conn| !conn.is_open()) {
            Some(conn) => {
                fail("all connections stay open", format!("connection {conn} was closed"))
            }
            None => Ok(()),
        }
    }

    /// Checks that only this connection has been seen to end. A client that ignores a reply closes
    /// the connection too, once it seems silent, but it then also closes its other connections.
    pub(crate) fn only_closed(&self, conn: usize) -> Check {
        let closed: Vec<usize> =
            (0..self.conns.len()).filter(|index| !self.conns[*index].is_open()).collect();
        if closed != [conn] {
            return fail(format!("only connection {conn} is closed"), format!("{closed:?}"));
        }
        Ok(())
    }

    /// Waits until the client has closed the connection. There must be no request before.
    pub(crate) async fn closed(&mut self, conn: usize) -> Check {
        let expected = format!("the client closes connection {conn}");
        let end = clock::now() + STEP_LIMIT;
        while self.conns[conn].is_open() {
            let left = end.saturating_duration_since(clock::now());
            match self.event_within(left).await? {
                Some(Event::Opened | Event::Closed) => {}
                Some(Event::Request(request)) => return fail(expected, request.describe()),
                None => return fail(expected, format!("still open after {STEP_LIMIT:?}")),
            }
        }
        Ok(())
    }

    /// Checks that no request comes for a short time. New connections are served in the meantime.
    pub(crate) async fn quiet(&mut self) -> Check {
        self.quiet_for(QUIET_TIME).await
    }

    pub(crate) async fn quiet_for(&mut self, time: Duration) -> Check {
        let end = clock::now() + time;
        loop {
            let left = end.saturating_duration_since(clock::now());
            match self.event_within(left).await? {
                Some(Event::Request(request)) => return fail("no request", request.describe()),
                Some(Event::Opened | Event::Closed) => {}
                None => return Ok(()),
            }
        }
    }

    /// Waits until a connection has bytes to read, and returns its index. Works only without TLS.
    pub(crate) async fn readable(&mut self) -> Check<usize> {
        match tokio::time::timeout(STEP_LIMIT, first_readable(&self.conns)).await {
            Ok(conn) => Ok(conn),
            Err(_) => fail("a request", format!("none within {STEP_LIMIT:?}")),
        }
    }

    pub(crate) fn cut(&mut self, conn: usize, how: Cut) {
        self.conns[conn].cut(how);
    }

    pub(crate) fn cut_all(&mut self) {
        for conn in &mut self.conns {
            conn.cut(Cut::Close);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock::frame::{QueueHint, acquire, release};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    /// Connects a client that answers the hello with `proof`, or by default the valid one, and then
    /// sends `bytes`. Returns what the mock server reports.
    async fn result_of(proof: Option<[u8; 32]>, bytes: Vec<u8>) -> Check<Request> {
        let mut server = MockServer::listen(Identity::single()).await.expect("listens");
        let address = server.addresses();
        let identity = server.identity.clone();
        let client = tokio::spawn(async move {
            let mut stream = TcpStream::connect(address).await.expect("connects");
            let mut hello = [0; 28];
            stream.read_exact(&mut hello).await.expect("a hello");
            let nonce = std::array::from_fn(|at| hello[12 + at]);
            let right = identity.proof(0, &nonce);
            let proof = proof.map_or(right, |proof| proof.to_vec());
            stream.write_all(&[proof, bytes].concat()).await.expect("sent");
            // Keeps the connection open until the server has read everything.
            let _ = stream.read_to_end(&mut Vec::new()).await;
        });
        let seen = server.request().await;
        client.abort();
        seen
    }

    #[tokio::test]
    async fn a_valid_request_is_read() {
        let request = result_of(None, acquire(1, 2, 3, b"k")).await.expect("a request");
        assert_eq!((request.op(), request.id(), request.wait()), ('A', 1, 2));
    }

    fn hint(id: u64, first: u64, now: u64) -> Vec<u8> {
        release(id, first, &[&b" "[..], &now.to_be_bytes()].concat())
    }

    #[tokio::test]
    async fn a_hint_is_part_of_its_acquire() {
        let bytes = [hint(1, 5, 9), acquire(2, 1, 3, b"k")].concat();
        let request = result_of(None, bytes).await.expect("a request");
        assert_eq!((request.id(), request.hint), (2, Some(QueueHint { first: 5, now: 9 })));
    }

    #[tokio::test]
    async fn a_wrong_or_misplaced_hint_is_reported() {
        for (bytes, expected) in [
            ([hint(1, 0, 9), acquire(2, 1, 3, b"k")], "a hint with"),
            ([hint(1, 10, 9), acquire(2, 1, 3, b"k")], "a hint with"),
            ([hint(1, 5, 9), acquire(2, 0, 3, b"k")], "an acquire with"),
            ([hint(1, 5, 9), release(2, 1, b"k")], "an acquire with"),
        ] {
            let failure = result_of(None, bytes.concat()).await.expect_err("wrong");
            assert!(failure.expected.starts_with(expected), "{failure}");
        }
    }

    #[tokio::test]
    async fn a_wrong_or_repeated_name_is_reported() {
        for (bytes, expected) in [
            ([release(1, 1, b"\na"), release(2, 1, b"\na")].concat(), "request id of a name"),
            (release(1, 2, b"\na"), "token of a name"),
            (release(1, 1, b"\n"), "a name of"),
            (release(1, 1, &[b'\n'; 98]), "a name of"),
            (release(1, 1, b"\n\xff"), "a name of"),
        ] {
            let failure = result_of(None, bytes).await.expect_err("wrong");
            assert!(failure.expected.starts_with(expected), "{failure}");
        }
    }

    #[tokio::test]
    async fn a_wrong_proof_is_reported() {
        let failure = result_of(Some([7; 32]), Vec::new()).await.expect_err("wrong");
        assert!(failure.expected.starts_with("proof: "), "{failure}");
        assert!(failure.seen.starts_with("0707"), "{failure}");
    }

    /// A client gives up when its own time limit for the handshake passes.
    #[tokio::test]
    async fn a_client_may_close_the_connection_before_the_verdict() {
        let mut server = MockServer::listen(Identity::single()).await.expect("listens");
        let (address, identity) = (server.addresses(), server.identity.clone());
        tokio::spawn(async move {
            let mut stream = TcpStream::connect(address).await.expect("connects");
            let mut hello = [0; 28];
            stream.read_exact(&mut hello).await.expect("a hello");
            let nonce = std::array::from_fn(|at| hello[12 + at]);
            stream.write_all(&identity.proof(0, &nonce)).await.expect("sent");
            ticketing_test_servers::reset(&stream).expect("the socket is open");
        });
        let event = server.event_within(QUIET_TIME).await.expect("no fault of the client");
        assert!(event.is_none(), "{event:?}");
        assert_eq!(server.given_up, 1);
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_port_refuses_and_listens_again_while_its_listener_has_a_copy() {
        let mut server = MockServer::listen(Identity::single()).await.expect("listens");
        let listener = server.slots[0].listener.as_ref().expect("listens");
        let _copy = SockRef::from(listener).try_clone().expect("a copy");
        server.refuse(0);
        TcpStream::connect(server.addresses()).await.expect_err("refused");
        server.listen_again(0).await.expect("the port is free");
        TcpStream::connect(server.addresses()).await.expect("connects");
    }

    #[tokio::test]
    async fn a_request_id_out_of_order_is_reported() {
        let failure = result_of(None, acquire(2, 0, 1, b"k")).await.expect_err("out of order");
        assert!(failure.expected.ends_with(": 1"), "{failure}");
        assert_eq!(failure.seen, "2");
    }

    #[tokio::test]
    async fn an_invalid_opcode_is_reported() {
        let failure = result_of(None, b"XYZ".to_vec()).await.expect_err("invalid");
        assert_eq!(failure.seen, "bytes 58595a");
    }
}
