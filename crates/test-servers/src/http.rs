//! Requests to the HTTP listener of a server.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(30);

/// The HTTP listener of a server.
#[derive(Clone, Copy, Debug)]
pub struct Http(pub SocketAddr);

/// A response.
#[derive(Clone, Debug)]
pub struct Response {
    /// The status code.
    pub code: u16,
    /// Everything after the head.
    pub body: String,
}

impl Http {
    /// Finds the listener in the start line of a server.
    pub fn of(start_line: &str) -> Option<Self> {
        let address = start_line.split_whitespace().find_map(|word| word.strip_prefix("http="));
        address?.parse().ok().map(Self)
    }

    /// Asks for a path.
    pub fn get(self, path: &str) -> io::Result<Response> {
        self.send(&format!("GET {path} HTTP/1.1\r\nHost: {}\r\n\r\n", self.0))
    }

    /// Sends any text as a request.
    pub fn send(self, request: &str) -> io::Result<Response> {
        let mut stream = TcpStream::connect_timeout(&self.0, PATIENCE)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.write_all(request.as_bytes())?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        Response::parse(&text).ok_or_else(|| io::Error::other(format!("no response: {text:?}")))
    }
}

impl Response {
    fn parse(text: &str) -> Option<Self> {
        let (head, body) = text.split_once("\r\n\r\n")?;
        Some(Self { code: head.split(' ').nth(1)?.parse().ok()?, body: body.to_owned() })
    }

    /// The value of a series in a response with metrics. The name is that after `ticketing_`.
    pub fn metric(&self, series: &str) -> Option<f64> {
        let start = format!("ticketing_{series} ");
        self.body.lines().find_map(|line| line.strip_prefix(&start)?.parse().ok())
    }
}
