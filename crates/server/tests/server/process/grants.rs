//! The log of grants: `TICKETING_LOG_GRANTS`.

use super::output::hung;
use super::rig::{Server, command, end};
use crate::support::{Client, acquire, connect, eventually, handshake, id, release};
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, SystemTime};
use tempfile::NamedTempFile;
use ticketing_test_servers::Http;
use ticketing_test_servers::frames::{acquire_set, release_set};
use ticketing_wire_codec::Reply;

/// Starts a server, lets a client lock three keys, and returns the log after a stop.
fn log_after_locks(arguments: &[&str]) -> (String, u64) {
    let file = NamedTempFile::new().expect("a file");
    let server = Server::start_logging(arguments, file.reopen().expect("it exists"));
    let mut client = Client::open(server.address()).named("true");
    eventually("the server grants locks", || {
        client.send(&acquire(2, 0, 9, "other"));
        matches!(client.receive(), Reply::Granted { .. })
    });

    let token = client.take(3, "42", 9);
    client.take(4, "4\"é", 9);
    client.send(&release(5, token, "42"));
    assert_eq!(client.receive(), Reply::Released { request_id: id(5) });
    server.stop();
    (fs::read_to_string(&file).expect("text"), token.get())
}

#[test]
fn only_the_setting_turns_the_lines_on() {
    let (log, _) = log_after_locks(&["--log=trace"]);
    assert!(!log.contains("grants:") && !log.contains("key=\"42\""), "{log}");

    let state = tempfile::tempdir().expect("a directory");
    let durable = ["--durable", "--state-dir", state.path().to_str().expect("text")];
    for more in [&[][..], &durable] {
        let (log, token) = log_after_locks(&[&["--log=off", "--log-grants=4,x"], more].concat());
        let expected = [
            r#"logging grants prefixes="4,x" number=0"#.to_owned(),
            format!(r#"a lock was granted key="42" token={token} name="true" client=127.0.0.1:"#),
            format!(r#"a lock was granted key="4\"é" token={}"#, token + 1),
            format!(r#"a lock has ended key="42" token={token} how="released" number=3"#),
        ];
        assert_eq!(log.lines().count(), expected.len(), "{log}");
        assert!(log.lines().zip(&expected).all(|(line, words)| line.contains(words)), "{log}");
    }
}

#[test]
fn keys_names_and_fencing_tokens_are_strings_in_json() {
    let (log, token) = log_after_locks(&["--log=off", "--log-format=json", "--log-grants=4"]);
    let lines: Vec<Value> = log.lines().map(|it| serde_json::from_str(it).expect(it)).collect();
    let values = ["key", "name", "token"].map(|name| lines[1][name].as_str());
    assert_eq!(values, [Some("42"), Some("true"), Some(&*token.to_string())], "{log}");
    assert_eq!(lines[1]["number"], 1);
    assert_eq!(lines[2]["key"], "4\"é");
}

/// Runs `history` with `log` as its standard input.
fn history(arguments: &[&str], log: &[u8]) -> (Option<i32>, String, String) {
    let file = NamedTempFile::new().expect("a file");
    fs::write(&file, log).expect("it can be written");
    let mut command = command(&["history"], &[] as &[(&str, &str)]);
    command.args(arguments).stdin(file.reopen().expect("it exists"));
    let ended = end(command);
    (ended.status.code(), ended.output, ended.errors)
}

#[test]
fn history_reads_both_formats_and_tells_the_runs_apart() {
    let (text, first) = log_after_locks(&["--log-grants=4"]);
    let (json, second) = log_after_locks(&["--log-grants=4", "--log-format=json"]);
    // Without the first line of each run, only `run` shows that there were two.
    let lines = json.lines().chain(text.lines()).filter(|line| !line.contains("logging grants"));
    let log = lines.collect::<Vec<_>>().join("\n");

    let (code, output, errors) = history(&["4\"é", "--json", "-"], log.as_bytes());
    assert_eq!((code, &*errors), (Some(0), ""));
    let rows: Vec<Value> = output.lines().map(|it| serde_json::from_str(it).expect(it)).collect();
    let kinds: Vec<_> = rows.iter().map(|row| row["row"].clone()).collect();
    assert_eq!(kinds, ["gap", "lock", "gap", "lock", "gap"], "{output}");
    for (row, token) in [(&rows[1], first + 1), (&rows[3], second + 1)] {
        assert_eq!([&row["token"], &row["name"]], [&token.to_string(), "true"], "{output}");
    }

    let (code, _, errors) = history(&["4", "-"], log.as_bytes());
    assert!(code == Some(0) && errors.contains("no lock of the key 4;"), "{errors}");
}

#[test]
fn history_names_the_file_that_it_cannot_use() {
    for (file, words) in [("-", "standard input is compressed"), ("absent", "read absent: ")] {
        let (code, output, errors) = history(&["key", file], b"\x1f\x8b\x08\0");
        assert!(code == Some(1) && output.is_empty() && errors.contains(words), "{errors}");
    }
}

#[test]
fn the_lines_after_a_pause_of_the_process_are_late() {
    let file = NamedTempFile::new().expect("a file");
    let server = Server::start_logging(&["--log-grants=k"], file.reopen().expect("it exists"));
    let mut client = Client::open(server.address());
    eventually("the server grants locks", || {
        client.send(&acquire(2, 0, 9, "other"));
        matches!(client.receive(), Reply::Granted { .. })
    });

    client.take(3, "k", 1);
    server.while_stopped(|| thread::sleep(Duration::from_secs(2)));

    let log = || fs::read_to_string(&file).expect("text");
    eventually("the lease expires", || log().contains("how=\"expired\""));
    assert!(log().contains("how=\"expired\" number=2 late=true"), "{}", log());
}

#[test]
#[expect(clippy::disallowed_methods, reason = "compared with the times in the log")]
fn the_lines_of_a_backlog_are_late_on_a_throttled_server() {
    /// With 16 keys each, these nearly fill the engine's buffer.
    const SET_COUNT: u64 = 500;
    /// Too short to count as a pause of the process.
    const THROTTLE_TIME: Duration = Duration::from_millis(250);

    // If the machine stalls this test, the server may work its backlog off in time.
    eventually("a line is written over a second after its grant", || {
        let file = NamedTempFile::new().expect("a file");
        let arguments = ["--log=off", "--log-format=json", "--log-grants=k"];
        let server = Server::start_logging(&arguments, file.reopen().expect("it exists"));
        let mut client = Client::open(server.address());

        let set = |number| {
            let keys: Vec<_> = (10..26).map(|key| format!("k{number}-{key}")).collect();
            acquire_set(number, 0, 250, &keys.iter().map(String::as_str).collect::<Vec<_>>())
        };
        client.send(&(1..=SET_COUNT).flat_map(set).collect::<Vec<_>>());
        (0..SET_COUNT).for_each(|_| assert!(matches!(client.receive(), Reply::GrantedSet { .. })));
        let late_from = SystemTime::now() + Duration::from_secs(1);

        while SystemTime::now() < late_from {
            server.while_stopped(|| thread::sleep(THROTTLE_TIME));
            thread::sleep(Duration::from_millis(20));
        }
        server.stop();

        let log = fs::read_to_string(&file).expect("text");
        let lines = log.lines().map(|line| serde_json::from_str::<Value>(line).expect(line));
        let time = |line: &Value| humantime::parse_rfc3339(line["timestamp"].as_str()?).ok();
        let late: Vec<_> = lines.filter(|line| time(line) > Some(late_from)).collect();
        assert_eq!(late.iter().find(|line| line["late"] != true), None);
        !late.is_empty()
    });
}

#[test]
fn history_blames_lines_that_it_cannot_read_instead_of_the_key() {
    let (log, _) = log_after_locks(&["--log=off", "--log-grants=4"]);
    let cut = |line: &str| format!("{}\n", line.split(" token=").next().unwrap_or_default());

    let (code, _, errors) =
        history(&["42", "-"], log.lines().map(cut).collect::<String>().as_bytes());
    assert!(code == Some(0) && errors.contains("has 3 lines that could not be read"), "{errors}");
    assert!(!errors.contains("spelling"), "{errors}");

    let (code, _, errors) = history(&["42", "-"], log.replace('\n', " ").repeat(200).as_bytes());
    assert!(code == Some(1) && errors.contains("has 1 line that could not be read"), "{errors}");
    assert!(!errors.contains("TICKETING_LOG_GRANTS"), "{errors}");
}

#[test]
fn a_blocked_reader_loses_grants_but_no_warning_and_delays_no_lock() {
    const ROUND_COUNT: u64 = 2_000;
    /// Two for each of the 16 keys of a round. They would take over 20 MB.
    const LINE_COUNT: u64 = 32 * ROUND_COUNT;
    /// The bounded buffers take about 2 MB.
    const GROWTH_BYTES_MAX: u64 = 5 << 20;

    let (reader, stderr) = hung();
    let arguments = ["--log-grants=all-keys", "--log-format=json", "--http-listen=127.0.0.1:0"];
    let server = Server::start_service(&arguments, stderr);
    let mut client = Client::open(server.address());
    let resident_bytes = server.resident_bytes();

    let keys: Vec<_> = (0..16).map(|number| format!("{number:0128}")).collect();
    let keys: Vec<_> = keys.iter().map(String::as_str).collect();
    for _ in 0..ROUND_COUNT {
        client.send(&acquire_set(1, 0, 60, &keys));
        let Reply::GrantedSet { token, .. } = client.receive() else { panic!("no grant") };
        client.send(&release_set(2, token, &keys));
        assert_eq!(client.receive(), Reply::ReleasedSet { request_id: id(2) });
    }

    let http = Http::of(server.line()).expect("an address");
    let dropped = || http.get("/metrics").ok()?.metric("log_lines_dropped_total");
    eventually("nearly all lines are dropped", || dropped() > Some(0.99 * LINE_COUNT as f64));
    assert!(server.resident_bytes() < resident_bytes + GROWTH_BYTES_MAX);
    handshake(&mut connect(server.address()), Some("a token it does not know")).expect("a verdict");

    let (sender, lines) = mpsc::channel();
    let mut written = BufReader::new(reader).lines().map_while(Result::ok);
    thread::spawn(move || written.try_for_each(|line| sender.send(line)));
    let (mut numbers, mut has_warning, mut request) = (Vec::new(), false, 2);
    eventually("the log goes on, and has the warning", || {
        request += 1;
        client.take(request, &request.to_string(), 60);
        for line in lines.try_iter().flat_map(|line| serde_json::from_str::<Value>(&line)) {
            has_warning |= line["level"] == "WARN";
            numbers.extend(line["number"].as_u64());
        }
        has_warning && numbers.last() > Some(&LINE_COUNT)
    });
    assert!(numbers.is_sorted() && (numbers.len() as u64) < LINE_COUNT / 2);
}
