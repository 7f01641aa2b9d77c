//! Sends an operator's request to a server's client port. See "Operators" in the client protocol.
//!
//! It connects through the Rust client's hidden module `operator`, so that URLs and certificates
//! are checked in one place.

use std::io::{self, Read};
use std::time::Duration;
use ticketing_client::operator::{Endpoint, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;

/// Timeout for sending the request and for each read of the answer. The server may have to serve
/// other operators first.
const STEP_TIME_MAX: Duration = Duration::from_secs(10);

/// The server's answer, as a blocking reader.
pub(crate) struct Answer {
    stream: Box<dyn Stream>,
    runtime: Runtime,
}

/// Connects to the server, and sends a line with this process's client name, followed by the
/// request.
///
/// # Errors
/// If connecting or sending fails. The message tells the user what to do.
pub(crate) fn ask(endpoint: &Endpoint, request: &str) -> io::Result<Answer> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let mut stream = runtime.block_on(endpoint.connect()).map_err(io::Error::other)?;
    let name = endpoint.client_name().unwrap_or_default().replace('\n', " ");
    runtime.block_on(step(async {
        stream.write_all(format!("{name}\n{request}").as_bytes()).await?;
        stream.flush().await
    }))?;
    Ok(Answer { stream, runtime })
}

impl Read for Answer {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.runtime.block_on(step(self.stream.read(buffer)))
    }
}

async fn step<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let result = timeout(STEP_TIME_MAX, work).await.unwrap_or_else(|late| Err(late.into()));
    result.map_err(|error| {
        io::Error::other(format!(
            "did not receive a complete reply: {}; the server may be stopping or busy with other \
             admin commands, so try again",
            error.kind()
        ))
    })
}
