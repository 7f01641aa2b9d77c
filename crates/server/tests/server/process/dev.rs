//! `ticketing-server dev`.

use super::rig::{NOTHING, PROGRAM, Server, command, end, output_channel, run};
use super::url::Url;
use crate::support::{Client, PATIENCE, acquire, eventually, id, renewal};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;
use std::ffi::OsStr;
use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::Ipv4Addr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use tempfile::TempDir;
use ticketing_test_servers::{Http, Process, free_address};
use ticketing_wire_codec::Reply;

/// A run that has printed its URL.
struct Dev {
    process: Process,
    url: Url,
    output: BufReader<UnixStream>,
}

impl Dev {
    fn start(home: &Path, flags: &[&str]) -> Self {
        Self::spawn(dev(home, flags))
    }

    fn spawn(mut command: Command) -> Self {
        let (output, input) = output_channel();
        let process = Process::spawn(command.stdout(input).stderr(Stdio::inherit()));
        drop(command);
        let (mut output, mut line) = (BufReader::new(output), String::new());
        output.read_line(&mut line).expect("text");
        let url = Url::parse(line.strip_prefix("TICKETING_URL=").expect("the first line"));
        Self { process: process.expect("it starts"), url, output }
    }

    /// The rest of the next line, which must begin so.
    fn line(&mut self, start: &str) -> String {
        let mut line = String::new();
        self.output.read_line(&mut line).expect("text");
        line.trim_end().strip_prefix(start).unwrap_or_else(|| panic!("{line}")).to_owned()
    }

    fn stop(self) {
        assert_eq!(self.process.stop(PATIENCE).expect("it exits").code(), Some(0));
    }
}

fn dev(home: &Path, flags: &[&str]) -> Command {
    command(&[&["dev"], flags].concat(), &[("TMPDIR", home)])
}

/// The space has to be escaped in the URL, and quoted in commands.
fn home() -> TempDir {
    tempfile::Builder::new().prefix("a b").tempdir().expect("a directory")
}

fn file_count(home: &TempDir) -> usize {
    fs::read_dir(home).expect("a directory").count()
}

#[test]
fn every_kind_grants_a_lock_right_after_its_first_line() {
    for (nodes, has_tls) in [(1, false), (1, true), (3, false), (3, true), (5, true)] {
        let (home, count) = (home(), nodes.to_string());
        let flags = ["--nodes", &count, "--tls"];
        let dev = Dev::start(home.path(), &flags[..2 + usize::from(has_tls)]);
        dev.url.take("k");
        assert_eq!((dev.url.addresses.len(), dev.url.token.is_some()), (nodes, has_tls));
        dev.stop();
        assert_eq!(file_count(&home), 0);
    }
}

#[test]
fn the_printed_page_and_commands_show_a_lock() {
    let home = home();
    let mut dev = Dev::start(home.path(), &[]);
    dev.url.take("seat-1");
    let page = dev.line("# Live page: http://").trim_end_matches('/').parse().expect("an address");
    assert_eq!(Http(page).get("/metrics").expect("it answers").metric("held_keys"), Some(1.0));
    let typed = |line: String| {
        let mut shell = Command::new("sh");
        shell.arg("-c").arg(format!("\"$0\" {line}")).arg(PROGRAM).env_clear();
        shell.stdout(Stdio::piped());
        end(shell).output
    };
    assert!(typed(dev.line("# Locks: ticketing-server ")).contains("seat-1"));
    let status = typed(dev.line("# Status: ticketing-server ") + " --json");
    let status: Value = serde_json::from_str(&status).expect("JSON");
    assert!(status["ready"] == true && status["locks"] == 1, "{status}");
}

#[test]
fn it_stops_on_signals_and_leaves_nothing() {
    for signal in ["TERM", "INT"] {
        let home = home();
        let mut dev = Dev::start(home.path(), &["--tls"]);
        assert_eq!(file_count(&home), 1);
        dev.process.signal(signal).expect("it runs");
        assert_eq!(dev.process.wait(PATIENCE).expect("it exits").code(), Some(0));
        assert_eq!(file_count(&home), 0);
    }
}

#[test]
fn it_stops_at_the_end_of_its_input_and_not_before() {
    let (home, (input, mut pipe)) = (home(), io::pipe().expect("a pipe"));
    rustix::io::ioctl_fionbio(&input, true).expect("as some callers make their pipes");
    let mut command = dev(home.path(), &["--stop-with-input"]);
    command.stdin(input);
    let mut dev = Dev::spawn(command);
    pipe.write_all(b"anything\n").expect("it is open");
    dev.url.take("k").0.expect_silence();
    drop(pipe);
    assert_eq!(dev.process.wait(PATIENCE).expect("it exits").code(), Some(0));
    assert_eq!(file_count(&home), 0);
}

#[test]
fn it_survives_a_ctrl_c_that_its_owner_survives() {
    let (home, (input, pipe)) = (home(), io::pipe().expect("a pipe"));
    let mut owner = Command::new("sh");
    owner.args(["-c", "trap : INT; \"$0\" dev --stop-with-input; echo ended"]).arg(PROGRAM);
    owner.env("TMPDIR", home.path()).stdin(input).process_group(0);
    let mut dev = Dev::spawn(owner);
    let (mut client, _) = dev.url.take("k");
    let job = Pid::from_raw(dev.process.id() as i32).expect("an id");
    kill_process_group(job, Signal::INT).expect("it runs");
    client.send(&acquire(2, 1, 1, "k"));
    assert_eq!(client.receive(), Reply::TimedOut { request_id: id(2) });
    drop(pipe);
    assert_eq!(dev.process.wait(PATIENCE).expect("it exits").code(), Some(0));
    assert_eq!(file_count(&home), 0);
}

#[test]
fn it_stops_when_its_parent_is_killed() {
    let home = home();
    let mut parent = Command::new("sh");
    parent
        .args(["-c", "\"$0\" dev --nodes 3 --tls & wait"])
        .arg(PROGRAM)
        .env("TMPDIR", home.path());
    let mut dev = Dev::spawn(parent);
    dev.process.kill();
    eventually("its files are gone", || file_count(&home) == 0);
    io::copy(&mut dev.output, &mut io::sink()).expect("its output ends with it");
}

#[test]
fn it_says_that_it_stops_with_its_parent() {
    let home = home();
    let mut parent = Command::new("sh");
    // With more connections, a warning about the limit on open files could come before the URL.
    let script = r#""$0" dev --max-connections 10 2>&1 & wait"#;
    parent.args(["-c", script]).arg(PROGRAM).env("TMPDIR", home.path());
    let mut dev = Dev::spawn(parent);
    dev.process.kill();
    let rest = io::read_to_string(dev.output).expect("text");
    assert!(rest.contains("the process that started it has exited"), "{rest}");
}

#[test]
fn an_open_input_keeps_it_after_its_launcher_has_ended() {
    let (home, (input, pipe)) = (home(), io::pipe().expect("a pipe"));
    let mut launcher = Command::new("sh");
    launcher.args(["-c", "exec 3<&0; \"$0\" dev --stop-with-input <&3 & wait"]).arg(PROGRAM);
    launcher.env("TMPDIR", home.path()).stdin(input);
    let mut dev = Dev::spawn(launcher);
    dev.process.kill();
    let (mut client, _) = dev.url.take("k");
    // The server has looked at its parent many times when this wait is over.
    client.send(&acquire(2, 1, 1, "k"));
    let reply = client.receive();
    assert!(matches!(reply, Reply::TimedOut { .. }), "{reply:?}");
    drop(pipe);
    eventually("its files are gone", || file_count(&home) == 0);
}

#[test]
fn a_shell_reads_the_whole_url_from_the_exported_line() {
    let home = home();
    let script = r#""$0" dev --export --nodes 3 --tls --stop-with-input |
        { read -r line; eval "$line"; sh -c 'echo "TICKETING_URL=$TICKETING_URL"'; }"#;
    let mut shell = Command::new("sh");
    shell.args(["-c", script]).arg(PROGRAM).env("TMPDIR", home.path()).stdin(Stdio::piped());
    Dev::spawn(shell).url.take("k");
}

#[test]
fn the_flag_for_long_holds_works_alone_and_with_a_value_on_both_sides() {
    for (line, is_on) in [
        ("--long-holds dev", true),
        ("--long-holds true dev", true),
        ("--long-holds=false dev", false),
        ("dev --long-holds=true", true),
        ("dev --long-holds true --nodes 1", true),
        ("dev --long-holds false", false),
    ] {
        let (home, words) = (home(), Vec::from_iter(line.split(' ')));
        let dev = Dev::spawn(command(&words, &[("TMPDIR", home.path())]));
        let (mut client, token) = dev.url.take("k");
        client.send(&renewal(2, token, "k"));
        assert_eq!(client.receive() == Reply::ReleasedSet { request_id: id(2) }, is_on, "{line}");
    }
    for (line, code) in [
        ("--long-holds check", 0),
        ("check --long-holds", 0),
        ("--long-holds off check", 0),
        ("check --long-holds=maybe", 1),
    ] {
        let words = Vec::from_iter(line.split(' '));
        let ended = run(&words, &[("TICKETING_LISTEN", "127.0.0.1:0".into())]);
        assert_eq!(ended.status.code(), Some(code), "{line}: {}", ended.errors);
    }
    let server = Server::start(&["--long-holds"]);
    let mut client = Client::open(server.address());
    let token = client.take(1, "k", 60);
    client.send(&renewal(2, token, "k"));
    assert_eq!(client.receive(), Reply::ReleasedSet { request_id: id(2) });
}

#[test]
fn a_variable_that_it_ignores_gets_a_warning_with_the_flag() {
    let errors = |flags: &[&str], name: &str, value: &str| {
        run(&[&["dev", "--stop-with-input"], flags].concat(), &[(name, value.into())]).errors
    };
    let warning = "ignores TICKETING_LONG_HOLDS; pass --long-holds";
    assert!(errors(&[], "TICKETING_LONG_HOLDS", "true").contains(warning));
    assert!(errors(&[], "TICKETING_MAX_KEYS", "5").contains("pass --max-keys"));
    assert!(!errors(&["--long-holds"], "TICKETING_LONG_HOLDS", "true").contains("ignores"));
    assert!(!errors(&[], "TICKETING_LONG_HOLDS", "false").contains("ignores"));
}

#[test]
fn it_outlives_the_thread_that_has_started_it() {
    let home = home();
    let start = || Dev::start(home.path(), &[]);
    let dev = std::thread::scope(|scope| scope.spawn(start).join()).expect("it starts");
    dev.url.take("k").0.expect_silence();
    dev.stop();
}

#[test]
fn closed_outputs_do_not_end_it() {
    let home = home();
    let closed = || ticketing_test_servers::closed_pipe().expect("a pipe");
    let mut command = dev(home.path(), &["--log", "info"]);
    let process = Process::spawn(command.stdout(closed()).stderr(closed())).expect("it starts");
    eventually("it has a directory", || file_count(&home) == 1);
    let directory = fs::read_dir(&home).expect("a directory").flatten().next().expect("one");
    let socket = ("TICKETING_ADMIN_SOCKET", directory.path().join("admin-0").display().to_string());
    assert!(run(&["status", "--wait-ready"], &[socket]).status.success());
    assert_eq!(process.stop(PATIENCE).expect("it exits").code(), Some(0));
    assert_eq!(file_count(&home), 0);
}

#[test]
fn the_next_run_removes_only_the_files_of_one_that_was_killed() {
    let home = home();
    fs::create_dir(home.path().join("ticketing-dev-notes")).expect("someone's own directory");
    let running = Dev::start(home.path(), &["--tls"]);
    let mut killed = Dev::start(home.path(), &["--tls"]);
    killed.process.kill();
    assert_eq!(file_count(&home), 3);
    let next = Dev::start(home.path(), &[]);
    eventually("one directory is removed", || file_count(&home) == 3);
    running.stop();
    next.stop();
    assert_eq!(file_count(&home), 1);
    assert!(home.path().join("ticketing-dev-notes").exists());
}

#[test]
fn it_takes_flags_of_limits_and_ignores_all_variables() {
    let home = home();
    let mut command = dev(home.path(), &["--max-keys", "1", "--long-holds"]);
    for name in ["LISTEN", "LOG", "MAX_KEYS", "NO_SETTING", "SLOT", "STATE_DIR", "TLS", "TOKEN"] {
        command.env(format!("TICKETING_{name}"), "/dev/null/x");
    }
    let dev = Dev::spawn(command);
    let (mut client, token) = dev.url.take("k");
    client.send(&[renewal(2, token, "k"), acquire(3, 0, 1, "other")].concat());
    assert_eq!(client.receive(), Reply::ReleasedSet { request_id: id(2) });
    let reply = client.receive();
    assert!(matches!(reply, Reply::Busy { .. }), "{reply:?}");
}

#[test]
fn a_new_cluster_renews_leases_at_once_and_only_with_the_flag() {
    for flags in [&["--nodes", "3", "--long-holds"][..], &["--nodes", "3"]] {
        let home = home();
        let dev = Dev::start(home.path(), flags);
        let (mut client, token) = dev.url.take("k");
        client.send(&renewal(2, token, "k"));
        let reply = client.receive();
        let is_renewed = reply == Reply::ReleasedSet { request_id: id(2) };
        assert_eq!(is_renewed, flags.contains(&"--long-holds"), "{reply:?}");
    }
}

#[test]
fn what_it_cannot_do_is_refused_with_a_remedy() {
    let home = home();
    for (flags, words) in [
        (&["--nodes", "2"][..], "possible values: 1, 3, 5"),
        (&["--listen", "0.0.0.0:0"], "--listen: `dev` only takes a loopback address"),
        (&["--listen", "127.0.0.1:1", "--nodes", "3"], "only for a single server"),
        (&["--state-dir", "state"], "--state-dir: `dev` chooses this setting itself"),
    ] {
        let ended = end(dev(home.path(), flags));
        assert_eq!((ended.status.code(), &*ended.output), (Some(78), ""));
        assert!(ended.errors.contains(words), "{}", ended.errors);
    }
    let ended = end(dev(&home.path().join("missing"), &[]));
    assert!(!ended.status.success() && ended.errors.contains("set TMPDIR"), "{}", ended.errors);
    assert_eq!(file_count(&home), 0);
}

#[test]
fn it_serves_where_the_path_is_too_long_for_a_socket() {
    let home = home();
    let deep = home.path().join("d".repeat(120));
    fs::create_dir(&deep).expect("a directory");
    Dev::start(&deep, &["--tls"]).url.take("k");
}

#[test]
fn another_server_ignores_the_url_whatever_it_is() {
    let variables = [("TICKETING_LISTEN", "127.0.0.1:0"), ("TICKETING_URL", "ticketings://a?ca=b")];
    Client::open(Server::start_with(&[], &variables).address()).take(1, "k", 60);
    let mut check = command(&["check", "--listen", "127.0.0.1:0"], NOTHING);
    check.env("TICKETING_URL", OsStr::from_bytes(b"\xff"));
    assert!(end(check).status.success());
}

#[test]
fn it_grants_at_once_on_a_chosen_port_that_was_just_in_use() {
    let home = home();
    let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
    for flags in [&[][..], &[], &["--tls"]] {
        let dev = Dev::start(home.path(), &[&["--listen", &address.to_string()], flags].concat());
        assert_eq!(dev.url.addresses, [address]);
        let _holder = dev.url.take("k");
        dev.stop();
    }
}
