//! Scripted servers, and one connection of such a server.

mod authority;
mod scripted;

pub use authority::Authority;
pub use scripted::{Act, Server};

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use ticketing_auth::{ClientToken, SINGLE_FINGERPRINT};
use ticketing_wire_codec::limits::{NONCE_SIZE_BYTES, PROOF_SIZE_BYTES};
use ticketing_wire_codec::{
    self as codec, ClientName, ErrorCode, Hello, Keys, Mode, Operation, Renewal, Reply, RequestId,
    RequestKind, Slot, Step, Token, VERDICT_ACCEPTED, VERDICT_REFUSED, Withdrawal, decode_request,
    proof_message,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Longer than any wait. On paused time, a test that hangs fails at once.
pub const PATIENCE: Duration = Duration::from_secs(1000);

/// A received request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub id: RequestId,
    pub kind: RequestKind,
    pub keys: Vec<String>,
    /// Wait and lease of an acquire, in seconds.
    pub terms: Option<(u8, u8)>,
    /// Token of a release.
    pub token: Option<u64>,
    /// The queue position hint that came directly before an acquire.
    pub hint: Option<QueueHint>,
}

/// The times in a queue position hint, in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueHint {
    pub first: u64,
    pub now: u64,
}

impl Request {
    /// A renewal looks like the release of a set whose first key is a space.
    fn of_renewal(renewal: Renewal<'_>) -> Self {
        let keys = vec![" ".to_owned(), String::from_utf8_lossy(renewal.key).into_owned()];
        let (id, token) = (renewal.request_id, Some(renewal.token.get()));
        Self { id, kind: RequestKind::ReleaseSet, keys, terms: None, token, hint: None }
    }

    pub fn is_renewal(&self) -> bool {
        self.keys[0] == " "
    }

    pub fn granted(&self, token: u64) -> Reply {
        let token = Token::new(token).expect("not 0");
        match self.kind {
            RequestKind::Acquire => Reply::Granted { request_id: self.id, token },
            RequestKind::AcquireSet => Reply::GrantedSet { request_id: self.id, token },
            kind => panic!("a grant for {kind:?}"),
        }
    }

    pub fn released(&self) -> Reply {
        match self.kind {
            RequestKind::Release => Reply::Released { request_id: self.id },
            RequestKind::ReleaseSet => Reply::ReleasedSet { request_id: self.id },
            kind => panic!("a release for {kind:?}"),
        }
    }

    /// The acquire that this request withdraws. `None` if it is no withdrawal.
    pub fn withdrawal(&self) -> Option<Withdrawal> {
        Withdrawal::of(Token::new(self.token?)?, self.keys.first()?.as_bytes())
    }
}

/// The server's side of a connection.
pub struct Peer<S> {
    pub stream: S,
    /// The nonce of the hello. Withdrawals name the connection by it.
    pub nonce: [u8; NONCE_SIZE_BYTES],
    /// The name that the client has sent, once [`Self::next`] has read it.
    pub client_name: Option<String>,
    input: Vec<u8>,
    /// The hint for the next request.
    hint: Option<codec::QueueHint>,
    /// The answer to hints.
    pub hint_answer: fn(RequestId) -> Reply,
}

/// Returns another nonce for each connection.
fn next_nonce() -> [u8; NONCE_SIZE_BYTES] {
    static COUNT: AtomicU64 = AtomicU64::new(1);
    u128::from(COUNT.fetch_add(1, Ordering::Relaxed)).to_be_bytes()
}

/// The mode of a cluster node.
pub fn slot(slot: u8) -> Mode {
    Mode::Cluster { self_slot: Slot::new(slot).expect("0 to 4") }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Peer<S> {
    pub fn new(stream: S) -> Self {
        let hint_answer = |request_id| Reply::Refused { request_id, code: ErrorCode::BadKey };
        Self {
            stream,
            nonce: next_nonce(),
            client_name: None,
            input: Vec::new(),
            hint: None,
            hint_answer,
        }
    }

    /// Performs the handshake as a single server without a token.
    pub async fn accept(stream: S) -> Self {
        Self::accept_as(stream, Mode::Single, &SINGLE_FINGERPRINT, &ClientToken::none()).await
    }

    /// Performs the handshake. Refuses the client if its proof is wrong.
    pub async fn accept_as(
        stream: S,
        mode: Mode,
        fingerprint: &[u8; 32],
        token: &ClientToken,
    ) -> Self {
        let mut peer = Self::new(stream);
        let hello = Hello { mode, nonce: peer.nonce };
        peer.send(&hello.encode()).await;
        let mut proof = [0; PROOF_SIZE_BYTES];
        if peer.stream.read_exact(&mut proof).await.is_ok() {
            let is_right = proof == token.prove(&proof_message(&hello, fingerprint));
            peer.send(&[if is_right { VERDICT_ACCEPTED } else { VERDICT_REFUSED }]).await;
        }
        peer
    }

    /// Sends bytes. Ignores errors, because the client may have closed the connection.
    pub async fn send(&mut self, bytes: &[u8]) {
        if self.stream.write_all(bytes).await.is_ok() {
            let _ = self.stream.flush().await;
        }
    }

    pub async fn reply(&mut self, reply: Reply) {
        self.send(reply.encode().as_bytes()).await;
    }

    /// Returns the next request, or `None` if the client has closed the connection. Hints and the
    /// client's name are answered here.
    pub async fn next(&mut self) -> Option<Request> {
        loop {
            match decode_request(&self.input).expect("clients send well-formed frames") {
                Step::Complete { value, size } => {
                    if let Some(ClientName { request_id, name }) =
                        ClientName::decode(&self.input[..size])
                    {
                        assert_eq!(request_id.get(), 1, "the name is the first request");
                        self.client_name = Some(name.to_owned());
                        self.input.drain(..size);
                        self.reply(Reply::Refused { request_id, code: ErrorCode::BadKey }).await;
                        continue;
                    }
                    if let Some(hint) = codec::QueueHint::decode(&self.input[..size]) {
                        self.hint = Some(hint);
                        self.input.drain(..size);
                        self.reply((self.hint_answer)(hint.request_id)).await;
                        continue;
                    }
                    if let Some(renewal) = Renewal::decode(&self.input[..size]) {
                        let request = Request::of_renewal(renewal);
                        self.input.drain(..size);
                        return Some(request);
                    }
                    let hint = self.hint.take().map(|hint| {
                        let is_next = value.request_id.get() == hint.request_id.get() + 1;
                        assert!(is_next && value.kind.is_acquire(), "its acquire follows a hint");
                        QueueHint {
                            first: hint.first_microseconds.get(),
                            now: hint.now_microseconds,
                        }
                    });
                    let operation = value.operation.expect("clients send valid values");
                    let mut request = Request {
                        id: value.request_id,
                        kind: value.kind,
                        keys: Vec::new(),
                        terms: None,
                        token: None,
                        hint,
                    };
                    let keys = match operation {
                        Operation::Acquire { wait_seconds, lease_seconds, keys } => {
                            request.terms = Some((wait_seconds, lease_seconds));
                            keys
                        }
                        Operation::Release { token, keys } => {
                            request.token = Some(token.get());
                            keys
                        }
                    };
                    let text = |key: &[u8]| String::from_utf8(key.to_vec()).expect("valid keys");
                    request.keys = match keys {
                        Keys::One(key) => vec![text(key)],
                        Keys::Set(keys) => keys.map(text).collect(),
                    };
                    self.input.drain(..size);
                    return Some(request);
                }
                Step::Incomplete => {
                    let mut bytes = [0; 4096];
                    let size = self.stream.read(&mut bytes).await.unwrap_or(0);
                    if size == 0 {
                        return None;
                    }
                    self.input.extend_from_slice(&bytes[..size]);
                }
            }
        }
    }

    /// Returns the next request. Fails if there is none.
    pub async fn request(&mut self) -> Request {
        let next = tokio::time::timeout(PATIENCE, self.next()).await;
        next.expect("a request in time").expect("a request")
    }

    /// Grants every acquire and confirms every release until the client closes the connection.
    /// Returns the requests.
    pub async fn serve(mut self, token_first: u64) -> Vec<Request> {
        let mut requests = Vec::new();
        while let Some(request) = self.next().await {
            let reply = if request.kind.is_acquire() {
                request.granted(token_first + requests.len() as u64)
            } else {
                request.released()
            };
            self.reply(reply).await;
            requests.push(request);
        }
        requests
    }
}
