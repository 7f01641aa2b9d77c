//! Sends readiness, watchdog and shutdown notifications to systemd, as described in `sd_notify(3)`.

use crate::log_targets;
use std::env;
use std::ffi::OsStr;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;
use tracing::warn;

/// The environment variable with the address of the service manager's socket.
const VARIABLE: &str = "NOTIFY_SOCKET";
/// How many keep-alive messages to send per watchdog timeout.
const WATCHDOG_MESSAGE_COUNT: u32 = 4;

/// Whether standard error goes to the journal. It isn't enough that `JOURNAL_STREAM` is set,
/// because a service's child processes inherit that variable even if their output goes elsewhere.
pub(crate) fn is_stderr_journal() -> bool {
    env::var("JOURNAL_STREAM").is_ok_and(|stream| {
        let own = rustix::fs::fstat(io::stderr());
        own.is_ok_and(|own| stream == format!("{}:{}", own.st_dev, own.st_ino))
    })
}

/// Tells systemd that a `Type=notify` service has started. Does nothing without a service manager.
pub(crate) fn notify_ready() {
    if let Some(socket) = env::var_os(VARIABLE)
        && let Err(error) = send(&socket, b"READY=1")
    {
        warn!(
            target: log_targets::SERVICE_MANAGER,
            %error,
            "cannot notify the service manager that the server is listening; check \
                       {VARIABLE}"
        );
    }
}

/// Tells the service manager that shutdown has begun. Errors are ignored.
pub(crate) fn notify_stopping() {
    if let Some(socket) = env::var_os(VARIABLE) {
        let _ = send(&socket, b"STOPPING=1");
    }
}

/// Pings systemd's watchdog periodically. `use_engine` is called before each ping, so the pings
/// stop if the engine hangs. Returns immediately if there is no watchdog.
pub(crate) async fn keep_alive<T>(use_engine: impl Fn() -> T) {
    let number = |name| env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let is_watched = number("WATCHDOG_PID").is_none_or(|id| id == u64::from(std::process::id()));
    let time_max = number("WATCHDOG_USEC").filter(|time| is_watched && *time > 0);
    let (Some(socket), Some(time_max)) = (env::var_os(VARIABLE), time_max) else { return };
    // Reuse one socket, so that the pings continue even if the server runs out of descriptors.
    let sender = match sender() {
        Ok(sender) => sender,
        Err(error) => {
            return warn!(
                target: log_targets::SERVICE_MANAGER,
                %error,
                "cannot notify the systemd watchdog; try raising LimitNOFILE="
            );
        }
    };
    loop {
        use_engine();
        // Ignore errors. If the service manager is busy, the next ping will still be in time.
        let _ = address(&socket).and_then(|to| sender.send_to_addr(b"WATCHDOG=1", &to));
        tokio::time::sleep(Duration::from_micros(time_max) / WATCHDOG_MESSAGE_COUNT).await;
    }
}

fn send(socket: &OsStr, message: &[u8]) -> io::Result<()> {
    sender()?.send_to_addr(message, &address(socket)?).map(drop)
}

fn sender() -> io::Result<UnixDatagram> {
    let sender = UnixDatagram::unbound()?;
    // The service manager may be busy, and the server must not wait for it.
    sender.set_nonblocking(true)?;
    Ok(sender)
}

#[cfg(target_os = "linux")]
fn address(socket: &OsStr) -> io::Result<SocketAddr> {
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::ffi::OsStrExt;
    match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name),
        None => SocketAddr::from_pathname(socket),
    }
}

#[cfg(not(target_os = "linux"))]
fn address(socket: &OsStr) -> io::Result<SocketAddr> {
    SocketAddr::from_pathname(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_reaches_sockets_with_and_without_a_path() {
        let home = tempfile::tempdir().expect("a directory");
        let path = home.path().join("notify");
        let abstract_name = format!("@ticketing-test-{}", std::process::id());
        let names = [path.as_os_str(), OsStr::new(&abstract_name)];
        for name in &names[..if cfg!(target_os = "linux") { 2 } else { 1 }] {
            let manager = UnixDatagram::bind_addr(&address(name).expect("valid")).expect("free");
            send(name, b"READY=1").expect("sent");
            let mut message = [0; 16];
            let size = manager.recv(&mut message).expect("a message");
            assert_eq!(&message[..size], b"READY=1");
        }
        assert!(send(OsStr::new("/no/such/socket"), b"READY=1").is_err());
    }
}
