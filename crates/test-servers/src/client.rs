//! A blocking client that sends what it is given, and never repeats anything.

use std::io::{self, ErrorKind, Read};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;
use ticketing_wire_codec::{Reply, ReplyRules, Step, decode_reply};

const READ_SIZE_BYTES: usize = 4_096;

/// Opens a connection without a handshake. The time limit is for that, and for each read.
pub fn connect(address: SocketAddr, time_max: Duration) -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&address, time_max)?;
    stream.set_read_timeout(Some(time_max))?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// A connection after its handshake.
#[derive(Debug)]
pub struct Client<S = TcpStream> {
    /// Requests are written to it directly.
    pub stream: S,
    received: Vec<u8>,
    rules: ReplyRules,
}

impl<S: Read> Client<S> {
    /// Takes a stream that a [`Login`](crate::Login) with these rules has authenticated.
    pub fn new(stream: S, rules: ReplyRules) -> Self {
        Self { stream, received: Vec::new(), rules }
    }

    /// Returns the next reply. An invalid one is [`ErrorKind::InvalidData`]. No byte is lost if the
    /// stream times out or would block.
    pub fn receive(&mut self) -> io::Result<Reply> {
        let invalid = |fault| io::Error::new(ErrorKind::InvalidData, fault);
        loop {
            let step = decode_reply(&self.received, self.rules).map_err(invalid)?;
            if let Step::Complete { value, size } = step {
                self.received.drain(..size);
                return Ok(value);
            }
            let mut bytes = [0; READ_SIZE_BYTES];
            match self.stream.read(&mut bytes) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(size) => self.received.extend_from_slice(&bytes[..size]),
                // This process was stopped and continued.
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns the bytes that were read, but not returned as a reply.
    pub fn unread(&self) -> &[u8] {
        &self.received
    }
}
