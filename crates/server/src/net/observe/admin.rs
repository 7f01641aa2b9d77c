//! The admin socket.

mod changes;
mod requests;

use super::status::Status;
use crate::admin::place;
use crate::config::Settings;
use crate::limits::{ACCEPT_PAUSE, ADMIN_CONNECTION_COUNT_MAX};
use crate::net::shared::Shared;
use crate::net::transport::credentials::CredentialStatus;
use crate::os::admin_socket::{self, Listener};
use crate::os::system::check_writable;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use ticketing_auth::visible_path;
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
}

impl Admin {
    /// Binds the socket for this user only. Replaces a socket left behind by a crashed server.
    ///
    /// # Errors
    /// If the path cannot be used. On error, an existing file at the path is left untouched.
    pub(crate) fn bind(path: &Path) -> Result<Self, AdminError> {
        let fail = |error, remedy| AdminError { path: path.to_owned(), error, remedy };
        remove_stale_socket(path).map_err(|(error, remedy)| fail(error, remedy))?;
        let in_directory = |error| fail(error, DIRECTORY_REMEDY);
        let listener = admin_socket::listen(path).map_err(in_directory)?;
        let admin = Self { listener, path: path.to_owned() };
        admin_socket::restrict(path).map_err(in_directory)?;
        Ok(admin)
    }

    /// Binds the socket for a server whose settings name none. Without a private place for it, the
    /// server goes on without the socket.
    pub(crate) fn bind_default(settings: &Settings) -> Option<Self> {
        let path = place::default_path(settings)?;
        let fail = |error| AdminError { path: path.clone(), error, remedy: DEFAULT_REMEDY };
        let admin = place::prepare(&path).map_err(fail).and_then(|()| Self::bind(&path));
        admin.inspect_err(|error| info!(%error, "no admin socket")).ok()
    }

    /// Answers every connection.
    pub(crate) async fn serve(self, shared: Arc<Shared>, credentials: Arc<CredentialStatus>) {
        let mut connections = JoinSet::new();
        loop {
            while connections.try_join_next().is_some() {}
            if connections.len() >= ADMIN_CONNECTION_COUNT_MAX {
                connections.join_next().await;
            }
            match self.listener.accept().await {
                Ok((stream, _)) => {
                    let (shared, credentials) = (Arc::clone(&shared), Arc::clone(&credentials));
                    connections.spawn(async move {
                        let status = || Status::read(&shared, &credentials).to_string();
                        // If the answer is not read in time, the rest is dropped.
                        let _ = requests::answer(stream, &shared, status).await;
                    });
                }
                Err(error) => {
                    warn!(%error, "cannot accept on the admin socket; trying again");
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

/// Checks that a server could bind the socket. Returns whether one is listening on it.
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
