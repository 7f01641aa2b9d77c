//! Finds out what is listening at an address, to explain a failure.

use crate::limits::HELLO_WAIT_TIME_MAX;
use std::io::{self, ErrorKind, Read};
use std::net::{SocketAddr, TcpStream};
use ticketing_wire_codec::limits::HELLO_SIZE_BYTES;
use ticketing_wire_codec::{Hello, Mode};

/// What a connection to a client port has met.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Occupant {
    Nobody,
    /// A Ticketing server without TLS.
    Server(Mode),
    /// This may be a Ticketing server too, because one with TLS waits for the client to speak.
    Unknown,
}

impl Occupant {
    /// Connects to `address`, and waits up to [`HELLO_WAIT_TIME_MAX`] each for the connection and
    /// for a hello. It sends nothing.
    pub(crate) fn of(address: SocketAddr) -> Self {
        let hello = || -> io::Result<_> {
            let mut stream = TcpStream::connect_timeout(&address, HELLO_WAIT_TIME_MAX)?;
            stream.set_read_timeout(Some(HELLO_WAIT_TIME_MAX))?;
            let mut hello = [0; HELLO_SIZE_BYTES];
            stream.read_exact(&mut hello)?;
            Ok(hello)
        };
        match hello().as_ref().map(Hello::decode) {
            Ok(Ok(hello)) => Self::Server(hello.mode),
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => Self::Nobody,
            _ => Self::Unknown,
        }
    }
}
