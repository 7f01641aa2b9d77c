//! The default path of the admin socket, in a directory that only the current user can open. The
//! server and the admin commands derive the same path, so it needn't be configured.

use crate::config::Settings;
use crate::os::admin_socket::{is_private, user_id};
use crate::os::private_files;
use std::fs;
use std::io::{self, ErrorKind};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

/// The socket of the packaged service, as in `packaging/ticketing-server.service`.
pub(crate) const SERVICE_SOCKET: &str = "/run/ticketing/admin";

/// The socket's file name if the server listens on the default address.
const DEFAULT_NAME: &str = "5225";

/// The default socket path for a server with these settings. `None` if its first listen address has
/// port 0, or the platform has no admin sockets.
pub(crate) fn default_path(settings: &Settings) -> Option<PathBuf> {
    let address = settings.listen.first().filter(|address| address.port() != 0)?;
    // Two servers normally can't listen on 127.0.0.1 and 0.0.0.0 with the same port. The port alone
    // therefore names the socket, and commands needn't know which of the two addresses is in use.
    let is_usual =
        [Ipv4Addr::LOCALHOST, Ipv4Addr::UNSPECIFIED].iter().any(|ip| address.ip() == *ip);
    let name = if is_usual { address.port().to_string() } else { address.to_string() };
    Some(std::env::temp_dir().join(format!("ticketing-{}", user_id()?)).join(name))
}

/// Chooses the socket for a command when none is configured. Prefers the user's `own` socket, and
/// falls back to the packaged service's socket only if `own` has the default name. The `service`
/// path can be trusted, because only root and the service's user can create a file there.
pub(crate) fn find(own: PathBuf, service: &Path) -> PathBuf {
    let is_service = own.ends_with(DEFAULT_NAME) && !own.exists() && service.exists();
    if is_service { service.to_owned() } else { own }
}

/// Creates the socket's parent directory, unless it exists.
///
/// # Errors
/// If the directory can't be created, or isn't private.
pub(crate) fn prepare(path: &Path) -> io::Result<()> {
    let directory = path.parent().unwrap_or(path);
    match private_files::create_directory(directory) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
        _ => check(path),
    }
}

/// Checks that only the current user can open the socket's parent directory. Another user could
/// have created the directory in order to impersonate the server.
///
/// # Errors
/// If the directory doesn't exist, or isn't private.
pub(crate) fn check(path: &Path) -> io::Result<()> {
    let directory = fs::symlink_metadata(path.parent().unwrap_or(path))?;
    if directory.is_dir() && is_private(&directory) {
        return Ok(());
    }
    let reason = "the directory belongs to another user, or other users can access it";
    Err(io::Error::new(ErrorKind::PermissionDenied, reason))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use std::os::unix::fs::{PermissionsExt, symlink};

    #[test]
    fn the_service_is_found_unless_this_user_has_a_server() {
        let home = tempfile::tempdir().expect("a directory");
        let default = default_path(&Settings::parse_from(["server"])).expect("a port");
        let own = home.path().join(default.file_name().expect("a name"));
        let service = home.path().join("service");
        assert_eq!(find(own.clone(), &service), own, "for the message");
        fs::write(&service, "").expect("the directory is ours");
        assert_eq!(find(own.clone(), &service), service);
        let other = home.path().join("5226");
        assert_eq!(find(other.clone(), &service), other, "the service has another address");
        fs::write(&own, "").expect("the directory is ours");
        assert_eq!(find(own.clone(), &service), own);
    }

    #[test]
    fn the_unit_has_the_socket_where_it_is_looked_for() {
        let unit = include_str!("../../../../packaging/ticketing-server.service");
        assert!(unit.contains(&format!("TICKETING_ADMIN_SOCKET={SERVICE_SOCKET}\n")));
    }

    #[test]
    fn only_a_private_directory_is_used() {
        let home = tempfile::tempdir().expect("a directory");
        let (own, link) = (home.path().join("own"), home.path().join("link"));
        let socket = own.join("5225");
        assert!(check(&socket).is_err());
        prepare(&socket).expect("it can be made");
        prepare(&socket).expect("it is private");
        symlink(&own, &link).expect("the directory is ours");
        assert!(prepare(&link.join("5225")).is_err(), "another user may own the link");
        fs::set_permissions(&own, fs::Permissions::from_mode(0o710)).expect("it is ours");
        assert!(prepare(&socket).is_err());
        assert!(check(&socket).is_err());
    }
}
