//! The default path of the admin socket, in a directory that only the current user can open. The
//! server and the admin commands derive the same path, so it needn't be configured.

use crate::config::Settings;
use crate::os::admin_socket::REFUSAL;
use crate::storage::default_place;
use std::path::{Path, PathBuf};

/// The socket of the packaged service, as in `packaging/ticketing-server.service`.
pub(crate) const SERVICE_SOCKET: &str = "/run/ticketing/admin";

/// The socket's file name if the server listens on the default address.
const DEFAULT_NAME: &str = "5225";

/// The default socket path for a server with these settings. `None` if its first listen address has
/// port 0, or the platform has no admin sockets.
pub(crate) fn default_path(settings: &Settings) -> Option<PathBuf> {
    let name = default_place::name_of(settings.listen.first()?).filter(|_| REFUSAL.is_none())?;
    Some(default_place::file(&name))
}

/// Chooses the socket for a command when none is configured. Prefers the user's `own` socket, and
/// falls back to the packaged service's socket only if `own` has the default name. The `service`
/// path can be trusted, because only root and the service's user can create a file there.
pub(crate) fn find(own: PathBuf, service: &Path) -> PathBuf {
    let is_service = own.ends_with(DEFAULT_NAME) && !own.exists() && service.exists();
    if is_service { service.to_owned() } else { own }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use std::fs;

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
}
