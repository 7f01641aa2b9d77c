//! `ticketing-server drain` on a single server.

use super::advice::assert_steps;
use super::rig::{Server, command, run};
use crate::support::{Client, acquire, eventually, id, release, renewal};
use std::ffi::OsStr;
use std::fs::{self, File};
use tempfile::{NamedTempFile, TempDir};
use ticketing_test_servers::Process;
use ticketing_wire_codec::{ErrorCode, Reply};

/// The command, while it runs.
pub(super) struct Drain {
    process: Process,
    text: NamedTempFile,
}

impl Drain {
    pub(super) fn start(settings: &[(&str, impl AsRef<OsStr>)]) -> Self {
        let text = NamedTempFile::new().expect("a file");
        let open = || File::options().append(true).open(text.path()).expect("ours");
        let process = Process::spawn(command(&["drain"], settings).stdout(open()).stderr(open()));
        Self { process: process.expect("it starts"), text }
    }

    fn text(&self) -> String {
        fs::read_to_string(self.text.path()).expect("ours")
    }

    /// Waits until it has printed this, and checks that it still runs.
    pub(super) fn waits_for(&mut self, words: &str) {
        eventually(words, || self.text().contains(words));
        assert_eq!(self.process.exit_status(), None, "{}", self.text());
    }

    pub(super) fn ends_with(mut self, code: i32, words: &str) {
        let status = self.process.wait(crate::support::PATIENCE);
        assert_eq!(status.ok().and_then(|status| status.code()), Some(code), "{}", self.text());
        assert!(self.text().contains(words), "{}", self.text());
    }
}

pub(super) fn not_active(request: u64) -> Reply {
    Reply::Refused { request_id: id(request), code: ErrorCode::NotActive }
}

fn settings(home: &TempDir, is_durable: bool) -> Vec<(&'static str, String)> {
    let path = |name| home.path().join(name).display().to_string();
    vec![
        ("TICKETING_STATE_DIR", path("state")),
        ("TICKETING_ADMIN_SOCKET", path("admin")),
        ("TICKETING_DURABLE", is_durable.to_string()),
        ("TICKETING_LISTEN", "127.0.0.1:0".into()),
        ("TICKETING_LONG_HOLDS", "true".into()),
    ]
}

fn start(settings: &[(&str, String)]) -> Server {
    Server::start_with(&[], &settings.iter().map(|(name, it)| (*name, &**it)).collect::<Vec<_>>())
}

#[test]
fn it_stops_grants_and_ends_with_the_last_lock_while_renewals_and_releases_go_on() {
    for is_durable in [false, true] {
        let home = tempfile::tempdir().expect("a directory");
        let settings = settings(&home, is_durable);
        let server = start(&settings);
        let [mut holder, mut waiter] = [(); 2].map(|()| Client::open(server.address()));
        let (token, other) = (holder.take(1, "nightly", 250), holder.take(2, "other", 250));
        waiter.send(&[acquire(1, 250, 1, "nightly"), acquire(2, 0, 1, "nightly")].concat());
        assert_eq!(waiter.receive(), Reply::TimedOut { request_id: id(2) });

        let mut drain = Drain::start(&settings);
        assert_eq!(waiter.receive(), not_active(1));
        drain.waits_for("waiting for 2 locks\nKEY");
        drain.waits_for(&format!("nightly  {}", token.get()));
        waiter.send(&acquire(3, 0, 1, "free"));
        assert_eq!(waiter.receive(), not_active(3));
        let status = run(&["status"], &settings).output;
        assert!(
            status.contains("\nhealthy true\n") && status.contains("\ndraining true\n"),
            "{status}"
        );
        let freed = run(&["release", "other", "--token", &other.get().to_string()], &settings);
        assert!(freed.status.success(), "{}", freed.errors);
        holder.send(&renewal(3, token, "nightly"));
        assert_eq!(holder.receive(), Reply::ReleasedSet { request_id: id(3) });
        drain.waits_for("waiting for 1 lock\n");
        holder.send(&release(4, token, "nightly"));
        assert_eq!(holder.receive(), Reply::Released { request_id: id(4) });
        let done = "drained: no lock is held. The drain ends if the server restarts";
        drain.ends_with(0, done);

        server.stop();
        Client::open(start(&settings).address()).take(1, "free", 1);
    }
}

#[test]
fn it_fails_if_it_is_cancelled_or_the_server_crashes_and_then_waits_for_the_old_leases() {
    let home = tempfile::tempdir().expect("a directory");
    let settings = settings(&home, false);
    let server = start(&settings);
    let mut client = Client::open(server.address());
    client.take(1, "k", 250);
    let mut drain = Drain::start(&settings);
    drain.waits_for("waiting for 1 lock");
    assert!(run(&["drain", "--cancel"], &settings).status.success());
    drain.ends_with(1, "was cancelled");
    client.take(2, "next", 1);

    let mut drain = Drain::start(&settings);
    drain.waits_for("waiting for");
    server.kill();
    drain.ends_with(1, "server");
    let _server = start(&settings);
    Drain::start(&settings).waits_for("waiting for the predecessor's leases, 2");
}

#[test]
fn without_a_state_directory_it_waits_for_what_an_earlier_process_may_have_granted() {
    let home = tempfile::tempdir().expect("a directory");
    let settings = &settings(&home, false)[1..];
    let _server = start(settings);
    Drain::start(settings).waits_for("without TICKETING_STATE_DIR");
    let refused = run(&["step-down"], settings);
    assert!(!refused.status.success() && refused.errors.contains("single server"));
}

#[test]
fn a_command_that_a_stalled_server_has_not_answered_says_that_it_may_still_take_effect() {
    const WARNING: &str = "may still take effect";
    let home = tempfile::tempdir().expect("a directory");
    let settings = settings(&home, false);
    let server = start(&settings);
    let token = Client::open(server.address()).take(1, "k", 250).get().to_string();

    let commands = [&["drain"][..], &["release", "k", "--token", &token], &["locks"]];
    let [drain, release, locks] = server.while_stopped(|| {
        std::thread::scope(|scope| {
            let running = commands.map(|arguments| scope.spawn(|| run(arguments, &settings)));
            running.map(|command| command.join().expect("no panic"))
        })
    });
    for (ended, is_change) in [(drain, true), (release, true), (locks, false)] {
        assert_eq!(ended.status.code(), Some(1), "{}", ended.errors);
        assert_eq!(ended.errors.contains(WARNING), is_change, "{}", ended.errors);
    }
    eventually("the drain begins", || run(&["status"], &settings).output.contains("draining true"));
    assert_steps(&run(&["status"], &settings).output, &["\nwarning ", "drain", "ask", "--cancel"]);

    server.stop();
    let unsent = run(&["drain"], &settings);
    assert!(!unsent.status.success() && !unsent.errors.contains(WARNING), "{}", unsent.errors);
}
