//! A state directory on a disk that fails or hangs.

use super::crash::grant_when_active;
use super::rig::{Server, run};
use crate::support::{Client, acquire, eventually, id, now, release};
use std::fs;
use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::Duration;
use tempfile::TempDir;
use ticketing_server::limits::SHUTDOWN_TIME_MAX;
use ticketing_wire_codec::{ErrorCode, Reply};

/// A server with a state directory and an admin socket.
struct Rig {
    home: TempDir,
    server: Server,
}

impl Rig {
    fn start() -> Self {
        let home = tempfile::tempdir().expect("a directory");
        let server = Server::start(&[
            "--state-dir",
            home.path().to_str().expect("text"),
            "--admin-socket",
            home.path().join("admin").to_str().expect("text"),
        ]);
        Self { home, server }
    }

    fn status(&self) -> String {
        let socket = self.home.path().join("admin");
        run(&["status", "--admin-socket", socket.to_str().expect("text")], &[]).output
    }

    /// Puts something else in the place of the state file. That takes one step, because the server
    /// would replace a file that is missing.
    fn obstruct(&self, make: impl FnOnce(&Path)) -> Obstacle {
        let file = self.home.path().join("state");
        let [kept, path, link] = ["kept", "obstacle", "link"].map(|end| file.with_extension(end));
        fs::hard_link(&file, &kept).expect("there is a state file");
        make(&path);
        symlink(&path, &link).expect("the directory is ours");
        fs::rename(&link, &file).expect("the directory is ours");
        Obstacle { path, file, kept }
    }
}

/// What the server finds instead of its state file.
struct Obstacle {
    path: PathBuf,
    file: PathBuf,
    kept: PathBuf,
}

impl Obstacle {
    /// Puts the state file back, and returns where the obstacle is.
    fn remove(self) -> PathBuf {
        fs::rename(&self.kept, &self.file).expect("still there");
        self.path
    }
}

/// Opening a pipe waits for the other end, as a disk that hangs.
pub(super) fn pipe(path: &Path) {
    assert!(Command::new("mkfifo").arg(path).status().expect("mkfifo exists").success());
}

fn refused(request: u64) -> Reply {
    Reply::Refused { request_id: id(request), code: ErrorCode::NotActive }
}

#[test]
fn longer_leases_are_refused_only_while_the_disk_fails() {
    let rig = Rig::start();
    let mut client = Client::open(rig.server.address());
    client.take(1, "short", 2);
    // Writing to a directory fails, even for root.
    let obstacle = rig.obstruct(|path| fs::create_dir(path).expect("the directory is ours"));
    client.send(&[acquire(2, 0, 3, "longer"), acquire(3, 0, 2, "other")].concat());
    assert_eq!(client.receive(), refused(2));
    assert!(matches!(client.receive(), Reply::Granted { .. }));
    let status = rig.status();
    assert!(
        status.contains("ready true\nhealthy false\nlease_limit 2 s: cannot write TICKETING"),
        "{status}"
    );
    obstacle.remove();
    eventually("the disk is used again", || !rig.status().contains("lease_limit"));
    client.take(4, "longer", 3);
    rig.server.kill();
    // The limit that was recorded late applies.
    let start = now();
    let server = Server::start(&["--state-dir", rig.home.path().to_str().expect("text")]);
    grant_when_active(server.address(), "longer");
    assert!(start.elapsed() >= Duration::from_secs(3), "{:?}", start.elapsed());
}

#[test]
fn a_disk_that_hangs_delays_only_what_needs_it_and_no_stop() {
    let rig = Rig::start();
    // A thread takes its name only when it first runs.
    eventually("it exists before it is needed", || rig.server.thread_count("disk") == 1);
    let mut client = Client::open(rig.server.address());
    let token = client.take(1, "short", 2);
    let obstacle = rig.obstruct(pipe);
    client.send(&acquire(2, 0, 3, "longer"));
    let mut other = Client::open(rig.server.address());
    other.take(1, "other", 2);
    assert_eq!(client.receive(), refused(2));
    client.send(&[acquire(3, 0, 3, "longer"), release(4, token, "short")].concat());
    assert_eq!(client.receive(), refused(3));
    assert_eq!(client.receive(), Reply::Released { request_id: id(4) });

    let start = now();
    rig.server.stop();
    assert!(start.elapsed() < Duration::from_secs(15), "{:?}", start.elapsed());
    obstacle.remove();
    // The locks could not be recorded, so the next server waits for them.
    let server = Server::start(&["--state-dir", rig.home.path().to_str().expect("text")]);
    let mut client = Client::open(server.address());
    client.send(&acquire(1, 0, 1, "other"));
    assert_eq!(client.receive(), refused(1));
}

#[test]
fn a_stop_outwaits_a_slow_disk_and_saves_the_locks() {
    let rig = Rig::start();
    let mut client = Client::open(rig.server.address());
    client.take(1, "saved", 60);
    let obstacle = rig.obstruct(pipe);
    client.send(&acquire(2, 0, 250, "longer"));
    assert_eq!(client.receive(), refused(2));

    rig.server.signal("TERM");
    sleep(SHUTDOWN_TIME_MAX + Duration::from_secs(1));
    let _other_end =
        fs::File::options().read(true).write(true).open(obstacle.remove()).expect("ours");
    rig.server.wait();

    let server = Server::start(&["--state-dir", rig.home.path().to_str().expect("text")]);
    let mut client = Client::open(server.address());
    client.send(&acquire(1, 0, 1, "saved"));
    assert_eq!(client.receive(), Reply::TimedOut { request_id: id(1) });
}

#[test]
fn a_server_that_can_grant_nothing_is_not_ready() {
    let rig = Rig::start();
    let obstacle = rig.obstruct(pipe);
    let mut client = Client::open(rig.server.address());
    client.send(&acquire(1, 0, 1, "k"));
    assert_eq!(client.receive(), refused(1));
    let status = rig.status();
    assert!(status.contains("ready false\nhealthy false\nwaiting_for the disk"), "{status}");
    // A reader lets the write go on. It fails, because a pipe is no file, and is repeated.
    drop(fs::File::open(obstacle.remove()).expect("there is a writer"));
    eventually("the disk is used again", || rig.status().contains("ready true"));
    client.take(2, "k", 1);
}

#[test]
#[cfg(target_os = "linux")]
fn the_space_for_the_locks_outlasts_the_removal_of_its_file() {
    let rig = Rig::start();
    let locks = rig.home.path().join("locks");
    let is_kept = || fs::metadata(&locks).is_ok_and(|file| file.len() >= 1 << 20);
    eventually("space is kept", is_kept);
    fs::remove_file(&locks).expect("there");
    eventually("space is kept again", is_kept);
}

/// On a full disk, another program would take it before the next server can.
#[test]
#[cfg(target_os = "linux")]
fn the_space_for_the_locks_outlasts_restarts() {
    use std::os::unix::fs::MetadataExt;
    let rig = Rig::start();
    let path = rig.home.path().to_owned();
    let space = || fs::metadata(path.join("locks")).map_or(0, |file| file.blocks() * 512);
    eventually("space is kept", || space() >= 1 << 20);
    rig.server.stop();
    assert!(space() >= 1 << 20);
    Server::start(&["--state-dir", path.to_str().expect("text")]).stop();
    assert!(space() >= 1 << 20);
}

#[test]
fn space_for_the_locks_is_kept_or_its_lack_is_reported() {
    let rig = Rig::start();
    let locks = rig.home.path().join("locks");
    let size = || fs::metadata(&locks).map_or(0, |file| file.len());
    eventually("space is kept", || size() >= 1 << 20);
    fs::remove_file(&locks).expect("there");
    // A directory has no space for locks either.
    fs::create_dir(&locks).expect("the directory is ours");
    let mut client = Client::open(rig.server.address());
    let key = |number| format!("a-key-of-32-characters--{number:08}");
    for first in (0..20_000).step_by(1_000) {
        let numbers = first + 1..=first + 1_000;
        client.send(&numbers.clone().flat_map(|n| acquire(n, 0, 250, &key(n))).collect::<Vec<_>>());
        numbers.for_each(|_| assert!(matches!(client.receive(), Reply::Granted { .. })));
    }
    let fault = "\nfault no space in TICKETING_STATE_DIR";
    eventually("the fault is shown", || rig.status().contains(fault));
    fs::remove_dir(&locks).expect("empty");
    eventually("there is space again", || !rig.status().contains(fault));
    let path = rig.home.path().to_owned();
    rig.server.stop();
    let server = Server::start(&["--state-dir", path.to_str().expect("text")]);
    let mut client = Client::open(server.address());
    client.send(&acquire(1, 0, 1, &key(20_000)));
    assert_eq!(client.receive(), Reply::TimedOut { request_id: id(1) });
}

#[test]
fn a_signal_ends_a_server_that_waits_for_the_disk_at_its_start() {
    let home = tempfile::tempdir().expect("a directory");
    pipe(&home.path().join("state"));
    let arguments = ["--state-dir", home.path().to_str().expect("text")];
    let log = home.path().join("log");
    let errors = fs::File::create(&log).expect("a log");
    let server = Server::start_into(&arguments, Stdio::null(), errors.into());
    eventually("it says what it waits for", || {
        fs::read_to_string(&log).expect("there").contains("the disk of TICKETING_STATE_DIR")
    });
    server.signal("TERM");
    server.wait();
}

#[test]
fn a_signal_during_the_start_stops_the_server_in_order() {
    // In memory if possible: the server gives the start up if a busy disk takes seconds.
    let home =
        tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).expect("a directory");
    let arguments = ["--state-dir", home.path().to_str().expect("text")];
    let server = Server::start(&arguments);
    Client::open(server.address()).take(1, "k", 250);
    server.stop();

    let (state, aside) = (home.path().join("state"), home.path().join("aside"));
    fs::rename(&state, &aside).expect("the directory is ours");
    pipe(&state);
    let server = Server::start_into(&arguments, Stdio::null(), Stdio::null());
    // This returns once the server reads the file.
    let mut writer = fs::File::create(&state).expect("a pipe");
    let content = fs::read(&aside).expect("readable");
    fs::rename(&aside, &state).expect("the directory is ours");
    server.signal("TERM");
    writer.write_all(&content).expect("the server still reads");
    drop(writer);
    assert_eq!(server.wait().code(), Some(0));

    let server = Server::start(&arguments);
    let mut client = Client::open(server.address());
    client.send(&acquire(1, 0, 1, "k"));
    assert_eq!(client.receive(), Reply::TimedOut { request_id: id(1) });
}
