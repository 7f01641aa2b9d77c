//! Serves operators' requests on the admin socket. `remote.rs` serves those that arrive on the
//! client port.

mod changes;
mod operator;
pub(crate) mod remote;
mod requests;

use super::place;
use crate::config::Settings;
use crate::credentials::CredentialStatus;
use crate::driver::Shared;
use crate::limits::{ACCEPT_PAUSE, ADMIN_CONNECTION_COUNT_MAX, ADMIN_SOCKET_CHECK_PAUSE};
use crate::log_targets;
use crate::os::admin_socket::{self, Listener};
use crate::os::system::check_writable;
use crate::storage::default_place;
use operator::{Operator, Origin};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use ticketing_auth::visible_path;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tracing::{info, warn};

const DEFAULT_REMEDY: &str = "set a path in a directory that only the server's user can open";
const DIRECTORY_REMEDY: &str = "use a path in a directory that the server can write to";

/// The admin socket cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("TICKETING_ADMIN_SOCKET: {}: {error}; {remedy}", visible_path(path))]
pub struct AdminError {
    path: PathBuf,
    error: io::Error,
    remedy: &'static str,
}

/// A listening admin socket. Dropping it removes its file.
#[derive(Debug)]
pub(crate) struct Admin {
    listener: Listener,
    path: PathBuf,
    /// Whether the socket's directory was private to this user at startup. If so, it must still be
    /// private when the socket is recreated.
    is_private: bool,
}

impl Admin {
    /// Binds the socket for this user only. Replaces a socket left behind by a crashed server.
    ///
    /// # Errors
    /// If the path cannot be used. Any existing file other than a stale socket is left untouched.
    pub(crate) fn bind(path: &Path) -> Result<Self, AdminError> {
        let fail = |error, remedy| AdminError { path: path.to_owned(), error, remedy };
        remove_stale_socket(path).map_err(|(error, remedy)| fail(error, remedy))?;
        let listener = listen(path).map_err(|error| fail(error, DIRECTORY_REMEDY))?;
        Ok(Self { listener, path: path.to_owned(), is_private: default_place::check(path).is_ok() })
    }

    /// Recreates the socket after its file was removed, along with its directory if that was
    /// private.
    fn restore(&mut self) -> io::Result<()> {
        if self.is_private {
            default_place::prepare(&self.path)?;
        }
        self.listener = listen(&self.path)?;
        Ok(())
    }

    /// Binds the socket at its default path. Returns `None` if that isn't possible, for example
    /// because the directory isn't private. The server then runs without an admin socket.
    pub(crate) fn bind_default(settings: &Settings) -> Option<Self> {
        let path = place::default_path(settings)?;
        let fail = |error| AdminError { path: path.clone(), error, remedy: DEFAULT_REMEDY };
        let admin = default_place::prepare(&path).map_err(fail).and_then(|()| Self::bind(&path));
        admin.inspect_err(|error| info!(target: log_targets::ADMIN, %error, "no admin socket")).ok()
    }

    /// Accepts and answers connections for ever, and recreates the socket if its file is removed.
    pub(crate) async fn serve(mut self, shared: Arc<Shared>, credentials: Arc<CredentialStatus>) {
        let mut connections = JoinSet::new();
        let mut has_warned = false;
        let mut removals = watch_for_removal(self.path.clone());
        loop {
            while connections.try_join_next().is_some() {}
            if connections.len() >= ADMIN_CONNECTION_COUNT_MAX {
                connections.join_next().await;
            }

            let accepted = tokio::select! {
                accepted = self.listener.accept() => accepted,
                Some(()) = removals.recv() => {
                    let restored = self.restore();
                    match &restored {
                        Ok(()) => info!(
                            target: log_targets::ADMIN,
                            "the admin socket was removed, and has been recreated"
                        ),
                        Err(_) if has_warned => {}
                        Err(error) => warn!(
                            target: log_targets::ADMIN,
                            %error,
                            "cannot recreate the admin socket; retrying"
                        ),
                    }
                    has_warned = restored.is_err();
                    continue;
                }
            };

            match accepted {
                Ok((mut stream, _)) => {
                    let shared = Arc::clone(&shared);
                    let credentials = Arc::clone(&credentials);
                    connections.spawn(async move {
                        let (uid, pid) = admin_socket::peer(&stream);
                        let operator = Operator::new(&mut stream, Origin::Local { uid, pid });
                        // If the answer is not read in time, the rest is dropped.
                        let _ = requests::answer(operator, &shared, &credentials).await;
                    });
                }
                Err(error) => {
                    warn!(
                        target: log_targets::ADMIN,
                        %error,
                        "cannot accept connections on the admin socket; trying again"
                    );
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

impl Drop for Admin {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

/// Creates a socket that only this user can connect to. Fails if the path already exists.
fn listen(path: &Path) -> io::Result<Listener> {
    let listener = admin_socket::listen(path)?;
    admin_socket::restrict(path).inspect_err(|_| drop(fs::remove_file(path)))?;
    Ok(listener)
}

/// Polls the socket's path, and sends a message whenever the file is missing, since tools that
/// clean the temporary directory remove old sockets. Uses its own thread, because the file system
/// may hang.
fn watch_for_removal(path: PathBuf) -> mpsc::Receiver<()> {
    let (removed, removals) = mpsc::channel(1);
    let watch = move || {
        while !removed.is_closed() {
            thread::sleep(ADMIN_SOCKET_CHECK_PAUSE);
            if fs::symlink_metadata(&path).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
                let _ = removed.try_send(());
            }
        }
    };
    if let Err(error) = thread::Builder::new().name("admin socket".into()).spawn(watch) {
        warn!(
            target: log_targets::ADMIN,
            %error,
            "cannot start a thread, so a removed admin socket will not be recreated"
        );
    }
    removals
}

/// Removes a socket on which no process is listening. Leaves any other file.
fn remove_stale_socket(path: &Path) -> Result<(), (io::Error, &'static str)> {
    match find(path)? {
        Found::Nothing => Ok(()),
        Found::Running => Err((
            ErrorKind::AddrInUse.into(),
            "another server is listening on it; stop that server, or use another path",
        )),
        Found::Stale => {
            let remedy =
                "a crashed server left this socket; remove it, or make its directory writable";
            fs::remove_file(path).map_err(|error| (error, remedy))
        }
    }
}

/// What is at the path of the socket.
enum Found {
    Nothing,
    Running,
    Stale,
}

fn find(path: &Path) -> Result<Found, (io::Error, &'static str)> {
    let remedy = admin_socket::REFUSAL.unwrap_or("use a shorter path");
    admin_socket::check_path(path).map_err(|error| (error, remedy))?;
    let Ok(file) = fs::symlink_metadata(path) else { return Ok(Found::Nothing) };
    if !admin_socket::is_socket(&file) {
        let error = io::Error::new(ErrorKind::AlreadyExists, "the path exists and is not a socket");
        return Err((error, "use another path, or remove the file"));
    }
    match admin_socket::connect(path) {
        Ok(_) => Ok(Found::Running),
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => Ok(Found::Stale),
        Err(error) => {
            Err((error, "a process may be listening on it; use another path, or remove it"))
        }
    }
}

/// Checks that a server could bind the socket. Returns whether a server is already listening.
///
/// # Errors
/// If the path cannot be used.
pub(crate) fn check(path: &Path) -> Result<bool, AdminError> {
    let fail = |error, remedy| AdminError { path: path.to_owned(), error, remedy };
    if let Found::Running = find(path).map_err(|(error, remedy)| fail(error, remedy))? {
        return Ok(true);
    }
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    check_writable(directory.unwrap_or(Path::new(".")))
        .map_err(|error| fail(error, DIRECTORY_REMEDY))?;
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt;
    use std::os::unix::net::UnixDatagram;

    #[tokio::test]
    async fn only_a_stale_socket_is_replaced() {
        let home = tempfile::tempdir().expect("a directory");
        let path = home.path().join("admin");
        let refused = |part: &str| {
            let before = fs::symlink_metadata(&path).expect("there");
            let error = Admin::bind(&path).expect_err("taken").to_string();
            let begins = format!("TICKETING_ADMIN_SOCKET: {}: ", path.display());
            assert!(error.starts_with(&begins) && error.contains(part), "{error}");
            assert_eq!(fs::symlink_metadata(&path).expect("still there").ino(), before.ino());
        };
        fs::write(&path, "precious").expect("written");
        refused("not a socket; use another path");
        fs::remove_file(&path).expect("there");

        // The process behind another kind of socket may be alive, although connecting to it fails.
        let datagrams = UnixDatagram::bind(&path).expect("free");
        refused("a process may be listening on it");
        drop(datagrams);
        fs::remove_file(&path).expect("there");

        let alive = Admin::bind(&path).expect("free");
        refused("another server is listening on it");
        drop(alive);
        assert!(!path.exists());

        drop(std::os::unix::net::UnixListener::bind(&path).expect("free"));
        assert!(path.exists(), "a crashed server leaves its socket");
        drop(Admin::bind(&path).expect("no process is listening"));
    }
}
