//! `ticketing-server locks` and `release` on a single server.

use super::rig::{Ended, PROGRAM, Server, run};
use super::safe_restarts::{Site, Storage};
use crate::support::{
    Client, PATIENCE, acquire, acquire_set, eventually, id, release, release_set,
};
use serde_json::Value;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use tempfile::TempDir;
use ticketing_test_servers::Process;
use ticketing_wire_codec::Reply;

/// A server with an admin socket.
pub(super) struct Rig {
    pub(super) server: Server,
    home: TempDir,
}

impl Rig {
    fn new() -> Self {
        Self::with(&[])
    }

    pub(super) fn with(more: &[&str]) -> Self {
        let home = tempfile::tempdir().expect("a directory");
        let socket = home.path().join("admin");
        let log = File::create(home.path().join("log")).expect("the directory is ours");
        let arguments = [&["--admin-socket", socket.to_str().expect("text")], more].concat();
        Self { server: Server::start_service(&arguments, log), home }
    }

    fn socket(&self) -> PathBuf {
        self.home.path().join("admin")
    }

    pub(super) fn log(&self) -> String {
        std::fs::read_to_string(self.home.path().join("log")).expect("text")
    }

    /// Waits for a line of the log with these words.
    pub(super) fn logged(&self, words: &str) -> String {
        let find = || {
            let log = self.log();
            let mut lines = log.split_inclusive('\n');
            lines.find(|line| line.contains(words) && line.ends_with('\n')).map(str::to_owned)
        };
        eventually(words, || find().is_some());
        find().expect("the log only grows")
    }

    pub(super) fn client(&self) -> Client {
        Client::open(self.server.address())
    }

    pub(super) fn run(&self, arguments: &[&str]) -> Ended {
        run(arguments, &[("TICKETING_ADMIN_SOCKET", self.socket().display().to_string())])
    }

    pub(super) fn lines(&self, arguments: &[&str]) -> Vec<Value> {
        let ended = self.run(&[&["locks", "--json"], arguments].concat());
        assert!(ended.status.success(), "{}", ended.errors);
        ended.output.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
    }

    fn keys(&self, arguments: &[&str]) -> Vec<String> {
        let keys = self.lines(arguments);
        keys.iter().map(|line| line["key"].as_str().expect("a key").to_owned()).collect()
    }
}

pub(super) fn address(client: &Client) -> String {
    client.socket().local_addr().expect("connected").to_string()
}

#[test]
fn the_holder_of_a_key_and_its_whole_line_are_shown_in_order() {
    let rig = Rig::new();
    let mut holder = rig.client();
    let token = holder.take(1, "order-1", 80);
    holder.take(2, "order-12", 80);
    holder.take(3, "other", 80);
    let mut waiting: Vec<_> = (0..3).map(|_| rig.client()).collect();
    for (client, count) in waiting.iter_mut().zip(1..) {
        client.send(&acquire(1, 200, 9, "order-1"));
        eventually("it waits", || rig.lines(&["order-1"]).len() == 1 + count);
    }
    let lines = rig.lines(&["order-1"]);
    let shown = &lines[0]["holder"];
    assert_eq!((&lines[0]["key"], &lines[0]["waiters"]), (&"order-1".into(), &3.into()));
    assert_eq!(shown["token"], token.get().to_string());
    assert_eq!((&shown["client"], &shown["keys"]), (&address(&holder).into(), &1.into()));
    let times = ["held_ms", "lease_left_ms"].map(|name| shown[name].as_u64().expect("a number"));
    // The server keeps a lease an eighth longer. Each time is rounded down.
    assert!((89_999..=90_000).contains(&(times[0] + times[1])), "{times:?}");
    let clients: Vec<_> = lines[1..].iter().map(|line| line["client"].clone()).collect();
    assert_eq!(clients, waiting.iter().map(address).collect::<Vec<_>>());

    assert_eq!(rig.keys(&[]), ["order-1", "order-12", "other"]);
    assert_eq!(rig.keys(&["order-1", "--prefix"]), ["order-1", "order-12"]);
    assert_eq!(rig.keys(&["order"]), ["order-1", "order-12"]);
    assert_eq!(rig.keys(&["--sort", "age", "--limit", "2"]), ["order-1", "order-12"]);
    assert!(rig.keys(&["free"]).is_empty());
    let table = rig.run(&["locks", "order-1"]).output;
    assert_eq!(table.lines().count(), 7, "two tables: {table}");
    assert!(table.contains(&token.get().to_string()), "{table}");
}

#[test]
fn a_release_frees_exactly_the_grant_that_was_seen() {
    let rig = Rig::new();
    let (mut first, mut second) = (rig.client(), rig.client());
    let token = first.take(1, "k", 200);
    second.send(&acquire(1, 200, 200, "k"));
    eventually("it waits", || rig.lines(&["k"]).len() == 2);

    let seen = token.get().to_string();
    let released = rig.run(&["release", "k", "--token", &seen]);
    assert!(released.status.success(), "{}", released.errors);
    let Reply::Granted { token: next, .. } = second.receive() else { panic!("the next in line") };
    first.send(&release(2, token, "k"));
    assert_eq!(first.receive(), Reply::NotHeld { request_id: id(2) });

    // The second holder keeps the key, although the operator tries again.
    let again = rig.run(&["release", "k", "--token", &seen]);
    assert!(!again.status.success());
    assert!(again.errors.contains("nothing was released"), "{}", again.errors);
    // These look like the beginnings of other lines of the admin socket.
    for key in ["{user}:cart", "mode"] {
        let refused = rig.run(&["release", key, "--token", &seen]);
        assert!(refused.errors.contains("nothing was released"), "{}", refused.errors);
    }
    second.send(&release(2, next, "k"));
    assert_eq!(second.receive(), Reply::Released { request_id: id(2) });

    let log = || std::fs::read_to_string(rig.home.path().join("log")).expect("the log");
    eventually("the release is logged", || log().contains("an operator has"));
    let log = log();
    let lines: Vec<_> = log.lines().filter(|line| line.contains("an operator has")).collect();
    // SAFETY: the call has no preconditions and cannot fail.
    let user = format!("uid={}", unsafe { libc::getuid() });
    let [line] = lines[..] else { panic!("one release: {log}") };
    for part in ["k", &seen, &address(&first), &user] {
        assert!(line.contains(part), "{part} in {line}");
    }
}

#[test]
fn a_lock_from_before_a_restart_can_be_released() {
    let home = tempfile::tempdir().expect("a directory");
    let path = |name: &str| home.path().join(name).display().to_string();
    let (state, socket) = (path("state"), path("admin"));
    let start = || Server::start(&["--state-dir", &state, "--admin-socket", &socket]);
    let server = start();
    let token = Client::open(server.address()).take(1, "k", 200).get().to_string();
    server.stop();
    let server = start();
    let run = |arguments: &[&str]| run(arguments, &[("TICKETING_ADMIN_SOCKET", socket.clone())]);
    assert!(run(&["locks"]).output.contains(&token));
    assert!(run(&["release", "k", "--token", &token]).status.success());
    Client::open(server.address()).take(1, "k", 1);
}

#[test]
fn a_watched_list_is_shown_again_and_again() {
    let rig = Rig::new();
    let mut client = rig.client();
    client.take(1, "first", 200);
    let mut watch = Command::new(PROGRAM);
    watch.env_clear();
    watch.args(["locks", "--watch", "--admin-socket"]).arg(rig.socket()).stdout(Stdio::piped());
    let mut watch = Process::spawn(&mut watch).expect("the binary starts");
    let mut wait_for = |key: &str| {
        eventually(key, || {
            watch.read_line().expect("a line");
            watch.line.starts_with(key)
        });
    };

    wait_for("first");
    client.take(2, "second", 200);
    wait_for("second");
}

#[test]
fn a_client_that_has_left_its_locks_is_still_named() {
    let rig = Rig::new();
    let mut client = rig.client();
    let expected = address(&client);
    client.take(1, "left", 200);
    drop(client);
    for number in 0..20 {
        // Each takes the place of the one before.
        rig.client().take(1, &format!("other-{number}"), 1);
        let holder = rig.lines(&["left"])[0]["holder"].clone();
        assert_eq!(holder["client"], expected.as_str());
    }
}

#[test]
fn a_set_is_released_with_all_its_keys() {
    let rig = Rig::new();
    let mut client = rig.client();
    client.send(&acquire_set(1, 0, 200, &["a", "b"]));
    let Reply::GrantedSet { token, .. } = client.receive() else { panic!("free keys") };
    assert_eq!(rig.lines(&["b"])[0]["holder"]["keys"], 2);
    let released = rig.run(&["release", "b", "--token", &token.get().to_string()]);
    assert!(released.status.success(), "{}", released.errors);
    assert!(rig.keys(&[]).is_empty());
    client.send(&release_set(2, token, &["a", "b"]));
    assert_eq!(client.receive(), Reply::NotHeld { request_id: id(2) });
}

#[test]
fn a_long_answer_is_complete_and_delays_no_other() {
    const COUNT: usize = 9_000;
    let rig = Rig::new();
    let mut client = rig.client();
    let name = |number: usize| format!("key-{number:04}");
    for number in 0..COUNT {
        client.send(&acquire(number as u64 + 1, 0, 200, &name(number)));
    }
    (0..COUNT).for_each(|_| assert!(matches!(client.receive(), Reply::Granted { .. })));
    let mut waiting = rig.client();
    (1..=1_000).for_each(|number| waiting.send(&acquire(number, 200, 9, "key-0000")));
    eventually("all wait", || rig.lines(&["key-0000"]).len() == 1_001);
    assert_eq!(rig.keys(&[]), (0..COUNT).map(name).collect::<Vec<_>>());
    assert_eq!(rig.keys(&["--sort", "waiters", "--limit", "1"]), ["key-0000"]);

    // More than a socket buffers, and it is not read.
    let mut unread = UnixStream::connect(rig.socket()).expect("it listens");
    unread.write_all(b"keys \n").expect("it reads");
    let status = ticketing_test_servers::Status::read(&rig.socket()).expect("a status");
    assert!(status.is_ready(), "{}", status.text());
    unread.read_exact(&mut [0; 1]).expect("the answer has begun");
}

#[test]
fn the_server_sends_only_the_first_keys_of_each_order() {
    let rig = Rig::new();
    let mut client = rig.client();
    for (key, number) in ["x", "k-c", "k-e", "k-a", "k-d", "k-b"].into_iter().zip(1..) {
        client.take(number, key, 200);
        std::thread::sleep(std::time::Duration::from_millis(2));
    }
    for (key, number) in ["k-b", "k-d", "k-d", "x", "x", "x"].into_iter().zip(10..) {
        client.send(&acquire(number, 200, 9, key));
    }
    client.take(20, "y", 200);

    for (order, expected) in [
        ("key", ["k-a", "k-b", "k-c"]),
        ("waiters", ["k-d", "k-b", "k-a"]),
        ("age", ["k-c", "k-e", "k-a"]),
    ] {
        assert_eq!(rig.keys(&["k-", "--sort", order, "--limit", "3"]), expected);

        let mut socket = UnixStream::connect(rig.socket()).expect("it listens");
        writeln!(socket, "keys k- {order} 3").expect("sent");
        let answer = std::io::read_to_string(socket).expect("an answer");
        assert_eq!(answer.matches("\"key\"").count(), 3, "{answer}");
    }
}

#[test]
fn the_command_selects_the_keys_itself_for_a_server_of_the_last_release() {
    let home = tempfile::tempdir().expect("a directory");
    let socket = home.path().join("admin");
    let listener = UnixListener::bind(&socket).expect("ours");
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten().take(3) {
            let request = BufReader::new(&stream).lines().next().and_then(Result::ok);
            let answer = match request.as_deref() {
                Some("keys ") => {
                    "{\"key\":\"b\",\"waiters\":1}\n{\"key\":\"a\",\"waiters\":1}\nend"
                }
                _ => {
                    "the server does not support this request; use the same version of \
                      ticketing-server as the running server"
                }
            };
            writeln!(stream, "{answer}").expect("sent");
        }
    });

    let settings = [("TICKETING_ADMIN_SOCKET", socket.display().to_string())];
    let ended = run(&["locks", "--json", "--limit", "1"], &settings);
    assert_eq!(ended.output, "{\"key\":\"a\",\"holder\":null,\"waiters\":1}\n", "{}", ended.errors);
}

#[test]
fn a_program_that_asks_for_nothing_gets_the_status() {
    let rig = Rig::new();
    let mut stream = UnixStream::connect(rig.socket()).expect("it listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("a socket option");
    let mut text = String::new();
    stream.read_to_string(&mut text).expect("an answer");
    assert!(text.starts_with("mode single\nready true\n"), "{text}");
}

#[test]
fn the_token_of_a_release_is_not_taken_for_the_secret() {
    let errors = run(&["release", "k"], &[]).errors;
    assert!(errors.contains("--token") && !errors.contains("TICKETING_TOKEN"), "{errors}");
}

#[test]
fn no_output_has_the_control_or_bidi_characters_of_a_key() {
    let (rig, key) = (Rig::new(), "a\x1b[2J\u{9b}\u{202e}");
    rig.client().take(1, key, 80);
    assert_eq!(rig.keys(&[]), [key]);
    let invalid = format!("{key} ");
    let commands: [&[&str]; 4] =
        [&["locks"], &["locks", "--json"], &["release", key, "--token", "1"], &["locks", &invalid]];
    for arguments in commands {
        let Ended { output, errors, .. } = rig.run(arguments);
        let text = output + &errors;
        assert!(
            text.contains("202e") && !text.contains(['\x1b', '\u{9b}', '\u{202e}']),
            "{text:?}"
        );
    }
}

#[test]
fn a_failed_release_keeps_the_key_out_of_the_command_that_it_suggests() {
    let rig = Rig::new();
    for key in ["cart?a=1&b>2", "it's-$HOME", "--watch"] {
        let release = || rig.run(&["release", "--token", "1", "--", key]).errors;
        assert!(release().ends_with(&format!("{key} is not held, so nothing was released\n")));

        rig.client().take(1, key, 60);
        let errors = release();
        assert!(errors.contains(&format!("the key {key} is not held")), "{errors}");
        assert_eq!(errors.split('`').nth(1), Some("ticketing-server locks KEY"));
    }
}

#[test]
fn a_limit_of_0_does_not_claim_that_no_key_is_held() {
    let rig = Rig::new();
    rig.client().take(1, "k", 60);
    let listed = rig.run(&["locks", "--limit", "0"]).output;
    assert!(listed.starts_with("KEY ") && listed.lines().count() == 1, "{listed}");
}

#[test]
fn no_key_is_called_free_while_the_old_holders_are_unknown() {
    for storage in [Storage::Plain, Storage::Durable] {
        let mut site = Site::new(false, Storage::Plain);
        site.start_with_holder().0.kill();
        site.storage = storage;
        let _server = site.start(&[]);

        for command in [&["locks"][..], &["locks", "seat"], &["locks", "--json"]] {
            let listed = site.run(command);
            assert_eq!((listed.status.code(), &*listed.output), (Some(1), ""), "{command:?}");
            assert!(listed.errors.contains("the old holders are unknown"), "{}", listed.errors);
        }
    }
}
