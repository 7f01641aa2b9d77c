//! Sends operators' requests to a running server, over its admin socket or its client port.

pub(crate) mod nodes;
mod remote;
pub(crate) mod socket;
pub(crate) mod status_text;

use serde::de::DeserializeOwned;
use socket::AdminSocket;
use status_text::StatusText;
use std::io::{self, BufRead, BufReader, Read};
use ticketing_auth::visible;
use ticketing_client::operator::Endpoint;

/// Limit on the size of a status reply. It is generous, because the status has lines for each
/// application and token.
const STATUS_SIZE_BYTES_MAX: u64 = 16 << 20;
const INCOMPLETE: &str =
    "the server closed the connection before its reply was complete; try again";
/// Added to an error if a change was requested but not answered. A stalled server will still find
/// the request in its socket when it resumes.
const UNCONFIRMED: &str = ". The command may still take effect; check `ticketing-server status` \
    or `ticketing-server locks` once the server responds";

/// A client for admin requests to one server. Each request opens a new connection.
#[derive(Clone)]
pub(crate) enum AdminClient {
    Local(AdminSocket),
    Remote(Endpoint),
}

impl AdminClient {
    fn ask(&self, request: &str) -> io::Result<Box<dyn Read>> {
        Ok(match self {
            Self::Local(socket) => Box::new(socket.ask(request)?),
            Self::Remote(endpoint) => Box::new(remote::ask(endpoint, request)?),
        })
    }

    /// Fetches the server's status.
    ///
    /// # Errors
    /// If no server answers with a status.
    pub(crate) fn status(&self) -> Result<StatusText, String> {
        // On the admin socket, an empty request asks for the status.
        let request = if let Self::Local(_) = self { "" } else { "status\n" };
        let read = |answer: Box<dyn Read>| io::read_to_string(answer.take(STATUS_SIZE_BYTES_MAX));
        let text = self.ask(request).and_then(read).map_err(|error| self.explain(&error))?;
        StatusText::parse(text).ok_or_else(|| self.explain(&io::Error::other(INCOMPLETE)))
    }

    /// Sends a request and passes each JSON line of the answer to `take`.
    ///
    /// # Errors
    /// If the answer is missing, incomplete or invalid, or the server refuses the request.
    pub(crate) fn ask_for_lines(
        &self,
        request: &str,
        take: impl FnMut(&str) -> serde_json::Result<()>,
    ) -> Result<(), String> {
        self.exchange(request, "", take)
    }

    /// Asks the server to change something, and waits for its confirmation.
    ///
    /// # Errors
    /// As for [`Self::ask_for_lines`]. The message says if the change may still happen.
    pub(crate) fn change(&self, request: &str) -> Result<(), String> {
        self.exchange(request, UNCONFIRMED, |_| Ok(()))
    }

    /// Asks for a change or for its progress, and returns the answer's only line.
    ///
    /// # Errors
    /// As for [`Self::change`].
    pub(crate) fn outcome<T: DeserializeOwned>(&self, request: &str) -> Result<T, String> {
        let mut answer = None;
        self.exchange(request, UNCONFIRMED, |line| {
            answer = Some(serde_json::from_str(line)?);
            Ok(())
        })?;
        answer.ok_or_else(|| {
            "the server's reply is empty; use the same ticketing-server version as the server"
                .into()
        })
    }

    /// Sends a request and reads its answer. If the request was sent but no complete answer
    /// arrives, the error ends with `if_unanswered`.
    fn exchange(
        &self,
        request: &str,
        if_unanswered: &str,
        mut take: impl FnMut(&str) -> serde_json::Result<()>,
    ) -> Result<(), String> {
        let answer = self.ask(request).map_err(|error| self.explain(&error))?;
        for line in BufReader::new(answer).lines() {
            let line = line.map_err(|error| self.explain(&error) + if_unanswered)?;
            match line.as_str() {
                "end" => return Ok(()),
                "" => {}
                line if line.starts_with('{') => take(line).map_err(|error| {
                    format!(
                        "cannot parse the server's reply: {error}; use the same ticketing-server \
                         version as the server"
                    )
                })?,
                line if StatusText::begins(line) => {
                    return Err(
                        "the server is too busy, or is running an earlier version; try again, or \
                         restart it with this version"
                            .into(),
                    );
                }
                refusal => return Err(visible(refusal)),
            }
        }
        Err(format!("{INCOMPLETE}{if_unanswered}"))
    }

    fn explain(&self, error: &io::Error) -> String {
        match self {
            Self::Local(socket) => socket.explain(error),
            Self::Remote(endpoint) => format!("{}: {error}", endpoint.address()),
        }
    }
}
