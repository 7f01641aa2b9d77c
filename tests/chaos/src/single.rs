//! A single server without a token, and connections to it that send prepared requests.

use std::io::{self, ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use ticketing_test_servers::frames::acquire;
use ticketing_test_servers::{Client, Login, Process, connect};
use ticketing_wire_codec::Reply;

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
pub(crate) struct Requests(Client);

impl Requests {
    pub(crate) fn open(address: SocketAddr) -> io::Result<Self> {
        let (stream, login) = (connect(address, PATIENCE)?, Login::single(None));
        login.authenticate(&stream)?;
        Self::over(Client::new(stream, login.rules))
    }

    pub(crate) fn over(client: Client) -> io::Result<Self> {
        client.stream.set_nonblocking(true)?;
        Ok(Self(client))
    }

    /// Sends as much as the socket accepts and returns its size.
    pub(crate) fn send(&mut self, bytes: &[u8]) -> io::Result<usize> {
        none_if_blocked(self.0.stream.write(bytes))
    }

    /// Reads and discards replies. Returns their size.
    pub(crate) fn discard(&mut self) -> io::Result<usize> {
        match self.0.stream.read(&mut [0; 32 * 1024]) {
            Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
            other => none_if_blocked(other),
        }
    }

    /// Returns the next reply if it has arrived.
    pub(crate) fn receive(&mut self) -> io::Result<Option<Reply>> {
        none_if_blocked(self.0.receive().map(Some))
    }
}

fn none_if_blocked<T: Default>(result: io::Result<T>) -> io::Result<T> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
            Ok(T::default())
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
