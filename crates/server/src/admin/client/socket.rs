//! Finds the admin socket of a server on this machine.

use crate::admin::place::{self, SERVICE_SOCKET};
use crate::config::Settings;
use crate::network::transport::occupant::Occupant;
use crate::os::admin_socket::{self, BlockingStream};
use crate::storage::default_place;
use std::io::{self, ErrorKind, Write};
use std::net::{Shutdown, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use ticketing_auth::visible_path;

/// Read timeout while waiting for the server's answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);
const NOT_RUNNING: &str = "the server does not seem to be running";
const REMOTE: &str = "For a remote server, `status`, `locks` and `release` take --url";

/// The admin socket of a server.
#[derive(Clone)]
pub(crate) enum AdminSocket {
    /// An explicitly configured path.
    Named(PathBuf),
    /// This user's default path. The server may start after the command, so each request looks for
    /// the socket again, and may fall back to the packaged service's socket (see [`place::find`]).
    Default {
        own: PathBuf,
        /// The client address to probe if the socket is missing. `None` while polling.
        listen: Option<SocketAddr>,
    },
}

impl AdminSocket {
    /// Finds the socket of the server with these settings.
    ///
    /// # Errors
    /// If the socket's path can't be derived from the settings, or the platform has no admin
    /// sockets.
    pub(crate) fn of(settings: &Settings) -> Result<Self, String> {
        if let Some(refusal) = admin_socket::REFUSAL {
            return Err(refusal.into());
        }
        if let Some(path) = &settings.admin_socket {
            return Ok(Self::Named(path.clone()));
        }
        let Some(path) = place::default_path(settings) else {
            return Err(
                "TICKETING_ADMIN_SOCKET: not set, and there is no default socket for port 0; use \
                 the same TICKETING_ADMIN_SOCKET or TICKETING_LISTEN as the server"
                    .into(),
            );
        };
        Ok(Self::Default { own: path, listen: settings.listen.first().copied() })
    }

    /// The same socket, for requests whose failures are not shown and so need no explanation.
    pub(crate) fn for_polling(&self) -> Self {
        match self {
            Self::Default { own, .. } => Self::Default { own: own.clone(), listen: None },
            named @ Self::Named(_) => named.clone(),
        }
    }

    fn path(&self) -> PathBuf {
        match self {
            Self::Named(path) => path.clone(),
            Self::Default { own, .. } => place::find(own.clone(), Path::new(SERVICE_SOCKET)),
        }
    }

    /// Sends a request, which is one line or empty, and returns the stream to read the answer from.
    ///
    /// # Errors
    /// If no server is listening, or if another user could have created the default socket.
    pub(crate) fn ask(&self, request: &str) -> io::Result<BlockingStream> {
        let path = self.path();
        if matches!(self, Self::Default { own, .. } if *own == path) {
            default_place::check(&path)?;
        }
        let mut stream = admin_socket::connect(&path)?;
        stream.set_read_timeout(Some(ANSWER_TIME_MAX))?;
        stream.write_all(request.as_bytes())?;
        // Signal the end of the request. This can fail if the server has already answered and
        // closed the connection.
        let _ = stream.shutdown(Shutdown::Write);
        Ok(stream)
    }

    /// Turns an error from [`Self::ask`] into a message that tells the user what to do.
    pub(crate) fn explain(&self, error: &io::Error) -> String {
        let path = visible_path(&self.path());
        if error.kind() == ErrorKind::WouldBlock {
            return format!(
                "TICKETING_ADMIN_SOCKET: {path}: the server is not responding; check its log to \
                 see whether it is waiting for a disk"
            );
        }

        let details = format!("(TICKETING_ADMIN_SOCKET: {path}: {error})");
        let (problem, listen) = match (error.kind(), self) {
            (ErrorKind::NotFound | ErrorKind::ConnectionRefused, Self::Named(_)) => {
                return format!("{NOT_RUNNING} {details}; if it is, check that it uses this path");
            }
            (ErrorKind::NotFound | ErrorKind::ConnectionRefused, Self::Default { listen, .. }) => {
                (NOT_RUNNING, *listen)
            }
            _ => ("cannot reach the server", None),
        };

        match listen.map(|address| (address, Occupant::of(address))) {
            Some((address, Occupant::Server(_))) => format!(
                "a server is running on {address}, but its admin socket is not at {path}; run this \
                 command as the server's user or in its container, with the same TMPDIR or \
                 TICKETING_ADMIN_SOCKET"
            ),
            Some((address, Occupant::Nobody)) => format!(
                "{NOT_RUNNING}: nothing is listening on {address}; if it has another address, pass \
                 its --listen or --env-file. {REMOTE}"
            ),
            _ => format!(
                "{problem} {details}. If it is running, run this command as the server's user, \
                 with the same TICKETING_LISTEN and TMPDIR (or TICKETING_ADMIN_SOCKET). {REMOTE}"
            ),
        }
    }
}
