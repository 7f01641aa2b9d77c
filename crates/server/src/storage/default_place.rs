//! The place for files whose path isn't configured: a directory below the temporary directory that
//! only the current user can open. It has the admin socket, a single server's default state
//! directory, and the file by which a node remembers that its cluster has granted locks.

use crate::os::admin_socket::{is_private, user_id};
use crate::os::private_files;
use crate::os::system::check_writable;
use std::fs;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

/// The path of the file `name` in the default place.
pub(crate) fn file(name: &str) -> PathBuf {
    let user = user_id().map(|id| format!("-{id}")).unwrap_or_default();
    temporary_directory().join(format!("ticketing{user}")).join(name)
}

/// An empty `TMPDIR` counts as unset. Otherwise the place would depend on the working directory.
fn temporary_directory() -> PathBuf {
    let directory = std::env::temp_dir();
    if directory.as_os_str().is_empty() { "/tmp".into() } else { directory }
}

/// The name under which a server that listens on `address` first keeps its files in the default
/// place. `None` for port 0.
pub(crate) fn name_of(address: &SocketAddr) -> Option<String> {
    // Two servers normally can't listen on 127.0.0.1 and 0.0.0.0 with the same port. The port alone
    // is therefore enough, and commands needn't know which of the two addresses is in use.
    let is_usual =
        [Ipv4Addr::LOCALHOST, Ipv4Addr::UNSPECIFIED].iter().any(|ip| address.ip() == *ip);
    let name = if is_usual { address.port().to_string() } else { address.to_string() };
    (address.port() != 0).then_some(name)
}

/// The default state directory of a server that listens on `address` first.
pub(crate) fn state_directory(address: &SocketAddr) -> Option<PathBuf> {
    Some(file(&format!("{}.state", name_of(address)?)))
}

/// Creates the parent directory of `path`, unless it exists.
///
/// # Errors
/// If the directory can't be created, or isn't private.
pub(crate) fn prepare(path: &Path) -> io::Result<()> {
    private_files::ensure_directory(path.parent().unwrap_or(path))?;
    check(path)
}

/// Checks that only the current user can open the parent directory of `path`. Another user could
/// have created the directory in order to impersonate the server, or to replace its files.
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

/// Checks that [`prepare`] would succeed and that `path` could then be created, without creating
/// anything.
///
/// # Errors
/// If the directory isn't private, or can't be created or written.
pub(crate) fn check_usable(path: &Path) -> io::Result<()> {
    match check(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => check_writable(&temporary_directory()),
        checked => checked.and_then(|()| check_writable(path.parent().unwrap_or(path))),
    }
}

#[cfg(unix)]
#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{PermissionsExt, symlink};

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
