//! A network namespace for each document's commands, so that the ports they name are free whatever
//! else runs on this machine. A server would also wait on a port that another page has just used.

use std::ffi::OsStr;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// The ports in the documents, for clients, between nodes and for HTTP.
const PORTS: [u16; 7] = [5225, 5226, 5227, 6225, 6226, 6227, 9225];
/// Set when this program already runs in such a namespace.
const MARK: &str = "DOCUMENTS_IN_NETWORK_NAMESPACE";
/// Brings up the loopback interface, then runs the arguments.
const SWITCH_ON: &str = "ip link set lo up && exec \"$@\"";

/// Runs this program again in a new network namespace, for one page and with the folder of the
/// `programs`, and returns whether it succeeded. Returns `None` if it already runs in one, or if it
/// cannot create one but the ports are free.
///
/// # Errors
/// When no namespace can be created and a port is taken.
pub(super) async fn enter(page: &str, programs: &Path) -> Result<Option<bool>, String> {
    if std::env::var_os(MARK).is_some() {
        return Ok(None);
    }
    let tried = in_new_network(["true"]).stderr(Stdio::null()).status().await;
    if !tried.is_ok_and(|status| status.success()) {
        return free_ports().map(|()| None);
    }
    let program = std::env::current_exe().map_err(|error| format!("this program: {error}"))?;
    let words = [program.as_os_str(), page.as_ref()];
    let ended = in_new_network(words).env(MARK, "1").env("PROGRAMS", programs).status().await;
    ended.map(|status| Some(status.success())).map_err(|error| format!("unshare: {error}"))
}

fn in_new_network(words: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--net", "sh", "-c", SWITCH_ON, "sh"]).args(words);
    command
}

fn free_ports() -> Result<(), String> {
    let is_taken = |port: &&u16| TcpListener::bind((Ipv4Addr::LOCALHOST, **port)).is_err();
    match PORTS.iter().find(is_taken) {
        None => Ok(()),
        Some(port) => Err(format!(
            "the documents need port {port}, which is taken: stop the program that uses it, or \
             install `unshare` and `ip` (Debian: util-linux, iproute2), so that they can run in a \
             network namespace"
        )),
    }
}
