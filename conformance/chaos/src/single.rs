//! A single server without a token, and connections to it that send prepared requests.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use ticketing_auth::{ClientToken, SINGLE_FINGERPRINT};
use ticketing_test_servers::Process;
use ticketing_wire_codec::limits::{HELLO_SIZE_BYTES, REQUEST_SIZE_BYTES_MAX};
use ticketing_wire_codec::{
    Hello, Reply, ReplyRules, RequestId, Step, Token, VERDICT_ACCEPTED, decode_reply,
    encode_acquire, encode_acquire_set, encode_release, proof_message,
};

/// Time limit for the handshake and for a reply.
const PATIENCE: Duration = Duration::from_secs(10);
/// Requests sent before their replies are read.
pub(crate) const BATCH_COUNT: u64 = 500;

/// Starts a server on a free port of loopback. `wrapper` is a program that starts it, with its
/// arguments, or empty.
pub(crate) fn start(
    server: &Path,
    wrapper: &[&str],
    settings: &[(&str, &str)],
) -> Result<Process, String> {
    let mut command = match wrapper {
        [] => Command::new(server),
        [program, arguments @ ..] => {
            let mut command = Command::new(program);
            command.args(arguments).arg(server);
            command
        }
    };
    command.env_clear().env("TICKETING_LISTEN", "127.0.0.1:0").envs(settings.iter().copied());
    Process::start(&mut command)
}

/// An authenticated connection whose calls never wait for the server.
pub(crate) struct Requests {
    stream: TcpStream,
    received: Vec<u8>,
}

impl Requests {
    pub(crate) fn open(address: SocketAddr) -> io::Result<Self> {
        let mut stream = TcpStream::connect_timeout(&address, PATIENCE)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        let mut hello = [0; HELLO_SIZE_BYTES];
        stream.read_exact(&mut hello)?;
        let hello = Hello::decode(&hello).map_err(io::Error::other)?;
        let proof = ClientToken::none().prove(&proof_message(&hello, &SINGLE_FINGERPRINT));
        stream.write_all(&proof)?;
        let mut verdict = [0];
        stream.read_exact(&mut verdict)?;
        if verdict[0] != VERDICT_ACCEPTED {
            return Err(ErrorKind::PermissionDenied.into());
        }
        Self::over(stream)
    }

    /// Uses a connection that is authenticated.
    pub(crate) fn over(stream: TcpStream) -> io::Result<Self> {
        stream.set_nonblocking(true)?;
        Ok(Self { stream, received: Vec::new() })
    }

    /// Sends as much as the socket accepts and returns its size.
    pub(crate) fn send(&mut self, bytes: &[u8]) -> io::Result<usize> {
        none_if_blocked(self.stream.write(bytes))
    }

    /// Reads and discards replies. Returns their size.
    pub(crate) fn discard(&mut self) -> io::Result<usize> {
        let mut bytes = [0; 32 * 1024];
        self.read(&mut bytes)
    }

    /// Returns the next reply if it has arrived.
    pub(crate) fn receive(&mut self) -> io::Result<Option<Reply>> {
        let mut bytes = [0; 4 * 1024];
        let size = self.read(&mut bytes)?;
        self.received.extend_from_slice(&bytes[..size]);
        match decode_reply(&self.received, ReplyRules::Single).map_err(io::Error::other)? {
            Step::Complete { value, size } => {
                self.received.drain(..size);
                Ok(Some(value))
            }
            Step::Incomplete => Ok(None),
        }
    }

    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        match self.stream.read(bytes) {
            Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
            other => none_if_blocked(other),
        }
    }
}

fn none_if_blocked(result: io::Result<usize>) -> io::Result<usize> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
            Ok(0)
        }
        other => other,
    }
}

/// Acquires keys until none of a batch is granted, or `count_max` are. Returns their number.
pub(crate) fn fill(address: SocketAddr, count_max: u64) -> io::Result<u64> {
    let mut client = Requests::open(address)?;
    let mut granted_count = 0;
    for batch in 0..count_max / BATCH_COUNT {
        let key = |id: u64| format!("order-{batch:012}-{id:013}");
        let frames: Vec<u8> =
            (1..=BATCH_COUNT).flat_map(|id| acquire(id, 0, 250, &key(id))).collect();
        let mut sent = 0;
        let (mut granted, mut answered) = (0, 0);
        while answered < BATCH_COUNT {
            sent += client.send(&frames[sent..])?;
            match client.receive()? {
                Some(Reply::Granted { .. }) => granted += 1,
                Some(Reply::Busy { .. }) => {}
                Some(other) => return Err(io::Error::other(format!("{other:?}"))),
                None => continue,
            }
            answered += 1;
        }
        granted_count += granted;
        if granted == 0 {
            break;
        }
    }
    Ok(granted_count)
}

/// Encodes an acquire with a lease of `lease` seconds.
pub(crate) fn acquire(id: u64, wait: u8, lease: u8, key: &str) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    encode_acquire(&mut buffer, request(id), wait, lease, key.as_bytes()).expect("valid").to_vec()
}

pub(crate) fn acquire_set(id: u64, wait: u8, lease: u8, keys: &[String]) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    let keys = keys.iter().map(String::as_bytes);
    encode_acquire_set(&mut buffer, request(id), wait, lease, keys).expect("valid").to_vec()
}

pub(crate) fn release(id: u64, token: Token, key: &str) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    encode_release(&mut buffer, request(id), token, key.as_bytes()).expect("valid").to_vec()
}

fn request(id: u64) -> RequestId {
    RequestId::new(id).expect("not zero")
}
