//! `ticketing-server dev -- COMMAND`.

use super::rig::{NOTHING, PROGRAM, command, end, in_own_session, output_channel, run};
use super::url::Url;
use crate::support::PATIENCE;
use rustix::process::{Pid, Signal, kill_process_group};
use rustix::pty::{self, OpenptFlags};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use tempfile::TempDir;
use ticketing_test_servers::Process;

/// Prints its URL, then the name of each signal, and exits with 9 after USR1. A signal that `dev`
/// passes on in excess comes before a USR1 that it gets later. Its only child ignores them all.
const ECHO_SIGNALS: &str = r#"trap '' TERM INT HUP QUIT USR1; sleep 60 &
for s in TERM INT HUP QUIT; do trap "echo $s" $s; done
trap 'kill -KILL $!; exit 9' USR1; echo "$TICKETING_URL"
until wait; do :; done"#;

/// A script that runs under `dev`, in a session of its own, and has printed its URL.
struct Running {
    process: Process,
    url: Url,
    /// Both outputs.
    output: BufReader<UnixStream>,
    _home: TempDir,
}

impl Running {
    fn start(script: &str, terminal: Option<File>) -> Self {
        let home = TempDir::new().expect("a directory");
        let mut dev = command(&["dev", "--", "sh", "-c", script], &[("TMPDIR", home.path())]);
        in_own_session(&mut dev, terminal.is_some());
        let (output, input) = output_channel();
        dev.stdin(terminal.map_or_else(Stdio::null, Stdio::from));
        dev.stdout(input.try_clone().expect("a descriptor")).stderr(input);
        let process = Process::spawn(&mut dev).expect("it starts");
        drop(dev);
        let mut output = BufReader::new(output);
        let mut lines = (&mut output).lines().map(|line| line.expect("text"));
        let url = Url::parse(&lines.find(|line| line.starts_with("ticketing://")).expect("a URL"));
        Self { process, url, output, _home: home }
    }

    fn line(&mut self) -> String {
        (&mut self.output).lines().next().expect("a line").expect("text")
    }

    fn signal_job(&self, signal: Signal) {
        let group = Pid::from_raw(self.process.id() as i32).expect("an id");
        kill_process_group(group, signal).expect("it runs");
    }

    /// Ends [`ECHO_SIGNALS`], which must have got no further signal.
    fn finish(mut self) {
        self.process.signal("USR1").expect("it runs");
        assert_eq!(self.process.wait(PATIENCE).expect("it exits").code(), Some(9));
        assert_eq!(io::read_to_string(self.output).expect("text"), "");
    }
}

#[test]
fn the_command_has_the_streams_and_its_words_and_gives_the_exit_code() {
    let (home, (input, mut pipe)) = (TempDir::new().expect("one"), io::pipe().expect("a pipe"));
    pipe.write_all(b"in\n").expect("it is open");
    drop(pipe);
    let words = ["--log", "ticketing://t@a", "--long-holds", "--", "--help", "--env-file", "dev"];
    let script = ["dev", "--log", "off", "--", "sh", "-c", "cat; echo \"$@\" >&2; exit 7", "sh"];
    let mut dev = command(&[&script[..], &words].concat(), &[("TMPDIR", home.path())]);
    dev.stdin(input);
    let ended = end(dev);
    assert_eq!((ended.status.code(), &*ended.output), (Some(7), "in\n"));
    assert_eq!(ended.errors, words.join(" ") + "\n");
    assert_eq!(fs::read_dir(&home).expect("a directory").count(), 0);
}

#[test]
fn failures_have_the_codes_of_a_shell() {
    for (words, code, message) in [
        (&["--", "sh", "-c", "kill -KILL $$"][..], 137, ""),
        (&["--", "/no/such"], 127, "cannot run /no/such: "),
        (&["--", "/dev/null"], 126, "cannot run /dev/null: "),
        (&["--"], 78, "no command follows"),
        (&["--stop-with-input", "--", "true"], 78, "--stop-with-input"),
    ] {
        let ended = run(&[&["dev"], words].concat(), &[]);
        assert_eq!((ended.status.code(), &*ended.output), (Some(code), ""), "{words:?}");
        assert!(ended.errors.contains(message), "{}", ended.errors);
    }
}

#[test]
fn no_variable_leads_the_command_to_another_server() {
    let mut dev = command(&["dev", "--", "env"], NOTHING);
    for name in "ADDRESSES FINGERPRINT TLS TLS_CA TLS_SERVER_NAME TOKEN TOKEN_FILE URL".split(' ') {
        dev.env(format!("TICKETING_{name}"), "other");
    }
    let output = end(dev).output;
    let ours: Vec<_> = output.lines().filter(|line| line.starts_with("TICKETING_")).collect();
    assert!(ours.len() == 3 && !ours.concat().contains("other"), "{ours:?}");
}

/// A loader of env files leaves variables alone that are set.
#[test]
fn the_variables_that_an_env_file_could_contradict_repeat_the_url() {
    let variables = |flags: &[&str]| -> BTreeMap<_, _> {
        let output = run(&[&["dev"], flags, &["--", "env"]].concat(), &[]).output;
        let ours =
            output.lines().filter_map(|line| line.strip_prefix("TICKETING_")?.split_once('='));
        ours.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    };
    let plain = variables(&[]);
    assert_eq!(plain["URL"], format!("ticketing://{}", plain["ADDRESSES"]));
    assert_eq!(plain["TLS"], "off");
    let secure = variables(&["--tls", "--nodes", "3"]);
    let [token, addresses, fingerprint, authority] =
        ["TOKEN", "ADDRESSES", "FINGERPRINT", "TLS_CA"].map(|name| &secure[name]);
    let url = format!("ticketings://{token}@{addresses}?fingerprint={fingerprint}&ca={authority}");
    assert_eq!((&secure["URL"], &*secure["TLS_SERVER_NAME"]), (&url, "127.0.0.1"));
    assert!(!secure.contains_key("TLS"), "it excludes TICKETING_TLS_CA");
}

#[test]
fn the_command_may_use_the_token_of_its_own_env_file() {
    let mut running = Running::start(ECHO_SIGNALS, None);
    running.url.take("without");
    running.url.token = Some("the-token-of-the-project".into());
    running.url.take("with");
    running.finish();
}

#[test]
fn the_command_inherits_the_limits_and_ignored_signals_of_the_caller() {
    // The last seven digits of the mask leave out the signals that the C library uses itself.
    let script = r#"ulimit -Sn 300; trap '' HUP
        show='ulimit -n; grep SigIgn /proc/self/status | tail -c 8'
        sh -c "$show"; "$0" dev -- sh -c "$show""#;
    let mut shell = Command::new("sh");
    shell.args(["-c", script]).arg(PROGRAM).stdin(Stdio::null()).stdout(Stdio::piped());
    let output = end(shell).output;
    let lines: Vec<_> = output.lines().collect();
    assert_eq!(lines[..2], lines[2..]);
}

#[test]
fn a_signal_reaches_the_command_once_and_the_server_goes_on() {
    let mut running = Running::start(ECHO_SIGNALS, None);
    running.process.signal("TERM").expect("it runs");
    assert_eq!(running.line(), "TERM");
    running.signal_job(Signal::HUP);
    assert_eq!(running.line(), "HUP");
    running.url.take("k");
    running.finish();
}

/// Both ends of a new terminal: the one of a window, and the one of its programs.
fn terminal() -> (File, File) {
    let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
    let window = File::from(pty::openpt(flags).expect("a terminal"));
    pty::unlockpt(&window).expect("it is new");
    let terminal = pty::ioctl_tiocgptpeer(&window, flags).expect("its other end");
    (window, terminal.into())
}

#[test]
fn on_a_terminal_a_signal_to_the_job_reaches_the_command_once() {
    let (_window, terminal) = terminal();
    let mut running = Running::start(ECHO_SIGNALS, Some(terminal));
    for (signal, name) in [(Signal::TERM, "TERM"), (Signal::HUP, "HUP")] {
        // Once this is forwarded, `dev` has done all that it does for earlier signals.
        running.process.signal("INT").expect("it runs");
        assert_eq!(running.line(), "INT");
        // While `dev` is stopped, its signal cannot merge with the direct one.
        running.process.signal("STOP").expect("it runs");
        running.signal_job(signal);
        assert_eq!(running.line(), name);
        running.process.signal("CONT").expect("it runs");
    }
    running.finish();
}

#[test]
fn on_a_terminal_the_command_reads_it_and_gets_ctrl_c_once() {
    let (mut window, terminal) = terminal();
    window.write_all(b"typed\n").expect("it is open");
    let mut running = Running::start(&format!("read -r _; {ECHO_SIGNALS}"), Some(terminal));
    window.write_all(b"\x03").expect("it is open");
    assert_eq!(running.line(), "INT");
    running.process.signal("TERM").expect("it runs");
    assert_eq!(running.line(), "TERM");
    running.url.take("k");
    running.finish();
}

#[test]
fn killing_dev_kills_the_command_and_its_children_and_says_so() {
    let script = r#"(echo "$TICKETING_URL"; sleep 60; echo alive) & wait"#;
    let running = Running::start(script, None);
    running.signal_job(Signal::KILL);
    let rest = io::read_to_string(running.output).expect("text");
    assert_eq!(rest, "ticketing-server: `dev` was killed, so its command is killed too\n");
}
