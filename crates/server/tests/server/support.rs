//! A blocking test client.

use socket2::SockRef;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use ticketing_auth::{ClientToken, SINGLE_FINGERPRINT};
use ticketing_wire_codec::limits::{HELLO_SIZE_BYTES, REQUEST_SIZE_BYTES_MAX};
use ticketing_wire_codec::{
    Hello, Reply, ReplyRules, RequestId, Restart, Step, Token, VERDICT_ACCEPTED, decode_reply,
    encode_acquire, encode_acquire_set, encode_release, encode_release_set, proof_message,
};

/// Longer than any reply takes on a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);
/// How long a test waits to check that no reply arrives.
pub(crate) const SILENCE: Duration = Duration::from_millis(200);

/// The client's stream, plain or over TLS.
pub(crate) trait Stream: Read + Write + Send {
    fn socket(&self) -> &TcpStream;
}

impl Stream for TcpStream {
    fn socket(&self) -> &TcpStream {
        self
    }
}

pub(crate) struct Client {
    stream: Box<dyn Stream>,
    received: Vec<u8>,
    rules: ReplyRules,
}

/// All ways to disconnect. The result of a half close has to be kept to leave the other half open.
///
/// Each reaches the server at once. Closing the socket would not: while another test starts a
/// process, that process has a copy of every socket until it executes its program.
pub(crate) const DISCONNECTS: [fn(Client) -> Option<Client>; 3] = [
    |client| {
        client.socket().shutdown(Shutdown::Both).expect("the socket is open");
        None
    },
    |client| {
        client.reset();
        None
    },
    |client| {
        client.half_close();
        Some(client)
    },
];

#[expect(clippy::disallowed_methods, reason = "tests on real sockets run in real time")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Lets one test at a time open thousands of connections: all tests share the process's limit on
/// open files.
pub(crate) fn many_connections() -> MutexGuard<'static, ()> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    ticketing_server::raise_file_limit(16_384);
    ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Waits until `condition` holds.
pub(crate) fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let start = now();
    while !condition() {
        assert!(start.elapsed() < PATIENCE, "{what}: not within {PATIENCE:?}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Opens a connection without a handshake.
pub(crate) fn connect(address: SocketAddr) -> TcpStream {
    let stream = TcpStream::connect(address).expect("the server listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("a socket option");
    stream.set_nodelay(true).expect("a socket option");
    stream
}

pub(crate) fn read_hello(stream: &mut dyn Stream) -> io::Result<Hello> {
    let mut hello = [0; HELLO_SIZE_BYTES];
    stream.read_exact(&mut hello)?;
    Ok(Hello::decode(&hello).expect("a hello of this version"))
}

/// The proof that answers a hello.
pub(crate) fn proof(hello: &Hello, token: Option<&str>) -> [u8; 32] {
    let token = token.map_or_else(ClientToken::none, |token| {
        ClientToken::new(token.as_bytes()).expect("a valid token")
    });
    token.prove(&proof_message(hello, &SINGLE_FINGERPRINT))
}

/// Authenticates and returns the verdict.
pub(crate) fn handshake(stream: &mut dyn Stream, token: Option<&str>) -> io::Result<u8> {
    let hello = read_hello(stream)?;
    stream.write_all(&proof(&hello, token))?;
    let mut verdict = [0];
    stream.read_exact(&mut verdict)?;
    Ok(verdict[0])
}

/// Whether the server closes the connection after at most `allowed` bytes.
pub(crate) fn is_ended(stream: &mut dyn Stream, allowed: usize) -> bool {
    let mut bytes = vec![0; allowed + 1];
    let mut count = 0;
    loop {
        match stream.read(&mut bytes[count..]) {
            Ok(0) => return true,
            Ok(size) if count + size <= allowed => count += size,
            Ok(_) => return false,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => {
                return !matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut);
            }
        }
    }
}

impl Client {
    pub(crate) fn open(address: SocketAddr) -> Self {
        Self::over(connect(address), None)
    }

    /// Authenticates on this stream.
    pub(crate) fn over(mut stream: impl Stream + 'static, token: Option<&str>) -> Self {
        let verdict = handshake(&mut stream, token).expect("a handshake");
        assert_eq!(verdict, VERDICT_ACCEPTED);
        Self::authenticated(stream, ReplyRules::Single)
    }

    /// A client on a stream that is authenticated already.
    pub(crate) fn authenticated(stream: impl Stream + 'static, rules: ReplyRules) -> Self {
        Self { stream: Box::new(stream), received: Vec::new(), rules }
    }

    pub(crate) fn send(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).expect("the server reads");
        self.stream.flush().expect("the server reads");
    }

    /// Returns the next reply.
    pub(crate) fn receive(&mut self) -> Reply {
        self.try_receive().expect("a reply")
    }

    /// Returns the next reply, or the error that ended the stream.
    pub(crate) fn try_receive(&mut self) -> io::Result<Reply> {
        loop {
            match decode_reply(&self.received, self.rules).expect("a valid reply") {
                Step::Complete { value, size } => {
                    self.received.drain(..size);
                    return Ok(value);
                }
                Step::Incomplete => {
                    let mut bytes = [0; 4096];
                    match self.stream.read(&mut bytes) {
                        Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                        Ok(size) => self.received.extend_from_slice(&bytes[..size]),
                        // The process was stopped and continued.
                        Err(error) if error.kind() == ErrorKind::Interrupted => {}
                        Err(error) => return Err(error),
                    }
                }
            }
        }
    }

    /// Asserts that no reply arrives.
    pub(crate) fn expect_silence(&mut self) {
        self.stream.socket().set_read_timeout(Some(SILENCE)).expect("a socket option");
        let error = self.try_receive().expect_err("silence");
        assert!(matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut), "{error}");
        self.stream.socket().set_read_timeout(Some(PATIENCE)).expect("a socket option");
    }

    /// Asserts that the server closes the connection without further replies.
    pub(crate) fn expect_end(&mut self) {
        assert!(self.received.is_empty(), "nothing is left: {:?}", self.received);
        assert!(is_ended(&mut *self.stream, 0), "the server ends the connection");
    }

    /// Acquires one key that is free or will be soon.
    pub(crate) fn take(&mut self, request: u64, key: &str, lease: u8) -> Token {
        self.send(&acquire(request, 60, lease, key));
        match self.receive() {
            Reply::Granted { request_id, token } if request_id == id(request) => token,
            other => panic!("a grant of {key} expected: {other:?}"),
        }
    }

    /// Closes the sending half of the connection.
    pub(crate) fn half_close(&self) {
        self.stream.socket().shutdown(Shutdown::Write).expect("the socket is open");
    }

    /// Resets the connection.
    #[cfg(not(target_os = "linux"))]
    pub(crate) fn reset(self) {
        let socket = SockRef::from(self.stream.socket());
        socket.set_linger(Some(Duration::ZERO)).expect("a socket option");
    }

    /// Resets the connection.
    #[cfg(target_os = "linux")]
    pub(crate) fn reset(self) {
        use socket2::{SockAddr, SockAddrStorage};
        // The system resets a connection whose socket is connected to no address.
        let size = size_of::<libc::sa_family_t>() as libc::socklen_t;
        // SAFETY: the family is AF_UNSPEC, which is 0 and has no further fields.
        let nowhere = unsafe { SockAddr::new(SockAddrStorage::zeroed(), size) };
        SockRef::from(self.stream.socket()).connect(&nowhere).expect("the socket is open");
    }

    pub(crate) fn socket(&self) -> &TcpStream {
        self.stream.socket()
    }
}

pub(crate) fn id(value: u64) -> RequestId {
    RequestId::new(value).expect("not zero")
}

pub(crate) fn acquire(request: u64, wait: u8, lease: u8, key: &str) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    encode_acquire(&mut buffer, id(request), wait, lease, key.as_bytes()).expect("valid").to_vec()
}

pub(crate) fn release(request: u64, token: Token, key: &str) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    encode_release(&mut buffer, id(request), token, key.as_bytes()).expect("valid").to_vec()
}

pub(crate) fn restart(request: u64, token: Token, key: &str) -> Vec<u8> {
    let restart = Restart { request_id: id(request), token, key: key.as_bytes() };
    restart.encode(&mut [0; REQUEST_SIZE_BYTES_MAX]).expect("valid").to_vec()
}

pub(crate) fn acquire_set(request: u64, wait: u8, lease: u8, keys: &[&str]) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    let keys = keys.iter().map(|key| key.as_bytes());
    encode_acquire_set(&mut buffer, id(request), wait, lease, keys).expect("valid").to_vec()
}

pub(crate) fn release_set(request: u64, token: Token, keys: &[&str]) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    let keys = keys.iter().map(|key| key.as_bytes());
    encode_release_set(&mut buffer, id(request), token, keys).expect("valid").to_vec()
}
