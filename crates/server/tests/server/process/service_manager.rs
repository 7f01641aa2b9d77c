//! What the server tells systemd.

use super::rig::Server;
use crate::support::PATIENCE;
use std::os::unix::net::UnixDatagram;

#[test]
fn the_manager_hears_of_the_start_then_regularly_and_of_the_stop() {
    let home = tempfile::tempdir().expect("a directory");
    let path = home.path().join("notify");
    let manager = UnixDatagram::bind(&path).expect("free");
    manager.set_read_timeout(Some(PATIENCE)).expect("a socket");
    let next = || {
        let mut message = [0; 32];
        let size = manager.recv(&mut message).expect("a message");
        String::from_utf8_lossy(&message[..size]).into_owned()
    };
    let settings = [("NOTIFY_SOCKET", path.to_str().expect("text")), ("WATCHDOG_USEC", "4000000")];
    let server = Server::start_with(&["--listen", "127.0.0.1:0"], &settings);
    assert_eq!([next(), next(), next()], ["READY=1", "WATCHDOG=1", "WATCHDOG=1"]);
    server.stop();
    let last = std::iter::repeat_with(next).find(|message| message != "WATCHDOG=1");
    assert_eq!(last.as_deref(), Some("STOPPING=1"));
}
