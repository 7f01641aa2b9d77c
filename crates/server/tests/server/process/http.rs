//! Metrics, probes and the data of the live page.

use super::rig::{Server, fail, run};
use crate::support::{Client, acquire, connect, eventually, id, release, renewal};
use serde_json::Value;
use std::fs::{self, File};
use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use ticketing_server::limits::{HTTP_CONNECTION_COUNT_MAX, HTTP_HEAD_SIZE_BYTES_MAX};
use ticketing_test_servers::frames::acquire_set;
use ticketing_test_servers::{Http, Login};
use ticketing_wire_codec::{Reply, Token, Withdrawal};

const LISTEN: [&str; 2] = ["--http-listen", "127.0.0.1:0"];

fn start(arguments: &[&str]) -> (Server, Http) {
    let server = Server::start(&[&LISTEN, arguments].concat());
    let http = Http::of(server.line()).expect("an address");
    (server, http)
}

pub(super) fn metric(http: Http, series: &str) -> Option<f64> {
    http.get("/metrics").expect("a response").metric(series)
}

pub(super) fn live(http: Http) -> Value {
    serde_json::from_str(&http.get("/live.json").expect("a response").body).unwrap_or_default()
}

#[test]
fn there_is_no_listener_without_the_setting() {
    let server = Server::start(&[]);
    assert!(Http::of(server.line()).is_none(), "{}", server.line());
    assert_eq!(server.thread_count("http"), 0);
}

#[test]
fn an_address_in_use_is_named_by_the_start_and_by_the_check() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = taken.local_addr().expect("bound").to_string();
    let settings = [("TICKETING_LISTEN", "127.0.0.1:0"), ("TICKETING_HTTP_LISTEN", &address)];
    let checked = run(&["check"], &settings.map(|(name, value)| (name, value.to_owned())));
    for ended in [fail(&settings), checked] {
        let text = ended.output + &ended.errors;
        assert!(!ended.status.success() && text.contains("TICKETING_HTTP_LISTEN: 127"), "{text}");
    }
}

#[test]
fn metrics_count_what_has_happened_and_name_no_key() {
    let (server, http) = start(&["--max-keys", "1", "--memory-limit", "100M"]);
    let mut client = Client::open(server.address()).named("secret");
    let token = client.take(1, "secret", 250);
    client.send(&release(2, token, "secret"));
    assert_eq!(client.receive(), Reply::Released { request_id: id(2) });
    client.take(3, "secret", 250);
    client.send(&[acquire(4, 250, 1, "secret"), acquire(5, 0, 1, "other")].concat());
    assert_eq!(client.receive(), Reply::Busy { request_id: id(5) });

    let metrics = http.get("/metrics").expect("a response");
    for (series, value) in [
        ("ready", 1.0),
        ("connections", 1.0),
        ("held_keys", 1.0),
        ("waiters", 1.0),
        ("memory_limit_bytes", 100e6),
        ("acquires_total{outcome=\"granted\"}", 2.0),
        ("acquires_total{outcome=\"busy\"}", 1.0),
        ("releases_total{outcome=\"released\"}", 1.0),
        ("refused_total{limit=\"keys\"}", 1.0),
        ("refused_total{limit=\"connections\"}", 0.0),
        ("handshakes_total{outcome=\"accepted\"}", 1.0),
        ("wait_seconds_bucket{le=\"0.000065536\"}", 2.0),
        ("hold_seconds_bucket{le=\"+Inf\"}", 1.0),
    ] {
        assert_eq!(metrics.metric(series), Some(value), "{series}: {}", metrics.body);
    }
    assert!(!metrics.body.contains("secret") && !metrics.body.contains("leader"));
}

#[test]
fn metrics_count_the_io_threads_and_their_work() {
    for (arguments, count) in [(&[][..], 1.0), (&["--threads", "3"], 3.0)] {
        let (server, http) = start(arguments);
        assert_eq!(metric(http, "io_threads"), Some(count));
        let busy = || metric(http, "io_busy_seconds_total").expect("a time");
        let before = busy();
        Client::open(server.address()).take(1, "k", 60);
        eventually("the work is counted", || busy() > before);
    }
}

#[test]
fn a_certificate_that_has_ended_and_a_full_log_show_in_the_metrics() {
    let home = tempfile::tempdir().expect("a directory");
    let [chain, key] = ["chain", "key"].map(|name| home.path().join(name).display().to_string());
    let pair = rcgen::KeyPair::generate().expect("a key");
    let mut facts = rcgen::CertificateParams::new(["localhost".to_owned()]).expect("a name");
    facts.not_after = rcgen::date_time_ymd(2020, 1, 1);
    fs::write(&chain, facts.self_signed(&pair).expect("valid").pem()).expect("written");
    fs::write(&key, pair.serialize_pem()).expect("written");
    let arguments = [&LISTEN[..], &["--tls-cert", &chain, "--tls-key", &key]].concat();
    let server = Server::start_logging(&arguments, File::create("/dev/full").expect("a device"));
    let http = Http::of(server.line()).expect("an address");

    let left = metric(http, "certificate_expiry_seconds{setting=\"TICKETING_TLS_CERT\"}");
    let end = metric(http, "start_time_seconds").expect("a time") + left.expect("a time");
    assert!((end - 1_577_836_800.0).abs() < 600.0, "{end}");
    assert_eq!(metric(http, "faults"), Some(1.0));
    eventually("lines are dropped", || metric(http, "log_lines_dropped_total") > Some(0.0));
}

#[test]
fn a_server_that_waits_for_old_leases_is_alive_and_says_why_it_is_not_ready() {
    let home = tempfile::tempdir().expect("a directory");
    let arguments = ["--state-dir", home.path().to_str().expect("text")];
    let (server, http) = start(&arguments);
    eventually("it is ready", || http.get("/readyz").expect("a response").code == 200);
    server.kill();
    fs::write(home.path().join("state"), "damaged").expect("written");
    let (_server, http) = start(&arguments);
    assert_eq!(http.get("/livez").expect("a response").code, 200);
    assert_eq!(metric(http, "ready"), Some(0.0));
    eventually("it says why", || {
        let readiness = http.get("/readyz").expect("a response");
        assert_eq!(readiness.code, 503);
        readiness.body.contains("waiting_for the predecessor's leases")
    });
}

#[test]
fn the_page_does_not_count_the_keys_of_a_waiting_set_as_held() {
    let (server, http) = start(&[]);
    let mut client = Client::open(server.address());
    client.take(1, "a", 250);
    client.send(&acquire_set(2, 250, 250, &["a", "b", "c", "d"]));
    eventually("the set waits", || live(http)["waiters"] == 1);
    assert_eq!(live(http)["locks"], 1);
}

#[test]
fn the_page_counts_neither_a_cancelled_wait_nor_a_try_as_a_timeout() {
    let (server, http) = start(&[]);
    let total = |field: &str| {
        let samples = live(http)["samples"].as_array().cloned()?;
        samples.iter().map(|sample| sample[field].as_u64()).reduce(|a, b| Some(a? + b?))?
    };
    eventually("the page has a sample", || total("timeouts") == Some(0));

    let (mut stream, login) = (connect(server.address()), Login::single(None));
    let key = Withdrawal::key(&login.authenticate(&mut stream).expect("a handshake").nonce);
    let cancel = release(3, Token::new(2).expect("an id"), str::from_utf8(&key).expect("text"));

    let mut client = Client::authenticated(stream, login.rules);
    client.take(1, "k", 250);
    client.send(&[acquire(2, 250, 9, "k"), cancel, acquire(4, 0, 9, "k")].concat());
    client.send(&acquire(5, 1, 9, "k"));
    eventually("the last wait times out", || total("timeouts") > Some(0));
    assert_eq!((total("timeouts"), total("given_up")), (Some(1), Some(2)));
}

#[test]
fn the_page_shows_the_longest_lines_and_their_names_only_on_loopback() {
    let (server, http) = start(&[]);
    let mut client = Client::open(server.address()).named("secret-job");
    for number in 1..=12 {
        let key = format!("secret-{number}");
        (0..=number).for_each(|place| client.send(&acquire(100 * number + place, 250, 250, &key)));
    }
    eventually("the lines are found", || live(http)["longest_lines"][0]["waiters"] == 12);
    let shown = live(http);
    assert_eq!(shown["longest_lines"][9]["key"], "secret-3");
    assert_eq!(shown["longest_lines"][10], Value::Null);
    assert_eq!(shown["oldest_holders"][0]["key"], "secret-1");
    assert_eq!(shown["oldest_holders"][0]["name"], "secret-job");

    for foreign in ["HTTP/1.1\r\nHost: locks.example", "HTTP/1.0\r\nHost: 127.0.0.1"] {
        let body =
            http.send(&format!("GET /live.json {foreign}\r\n\r\n")).expect("a response").body;
        assert!(body.contains("\"waiters\":12"), "{body}");
        assert!(!body.contains("secret") && !body.contains("127.0.0.1"), "{body}");
    }
}

#[test]
fn the_page_keeps_a_busy_key_and_its_name_stays_private() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let filter = ["--log", "info,ticketing_server::net::observe::expiries=off"];
    let server = Server::start_service(&[LISTEN, filter].concat(), log.reopen().expect("ours"));
    let http = Http::of(server.line()).expect("an address");
    let mut client = Client::open(server.address()).named("secret-job");
    client.take(2, "secret", 250);
    client.send(&(10..30).flat_map(|id| acquire(id, 1, 9, "secret")).collect::<Vec<_>>());
    eventually("the page has the key", || live(http)["busy_keys"][0]["timeouts"] == 20);
    let shown = live(http)["busy_keys"][0].take();
    assert_eq!([&shown["key"], &shown["holder"]["name"]], ["secret", "secret-job"]);

    let foreign = http.send("GET /live.json HTTP/1.1\r\nHost: locks.example\r\n\r\n");
    let body = foreign.expect("a response").body;
    assert!(body.contains("\"key\":null") && body.contains("\"waiters\":20"), "{body}");
    assert!(!body.contains("secret") && !body.contains("127.0.0.1"), "{body}");
    drop(client);
    server.stop();
    let log = fs::read_to_string(log.path()).expect("text");
    assert!(!log.is_empty() && !log.contains("secret"), "{log}");
}

#[test]
fn the_page_names_the_waiter_that_is_next() {
    let (server, http) = start(&[]);
    let oldest = || live(http)["oldest_holders"][0].take();
    let mut clients = Vec::new();
    for (name, next) in [("holder", None), ("first", Some("first")), ("second", Some("first"))] {
        let mut client = Client::open(server.address()).named(name);
        client.send(&acquire(2, 250, 250, "report"));
        eventually("the request is in the queue", || oldest()["waiters"] == clients.len());
        assert_eq!(oldest()["first_waiter"]["name"].as_str(), next);
        clients.push(client);
    }
}

#[test]
fn the_page_tells_standbys_from_the_callers_of_a_stuck_key() {
    let (server, http) = start(&["--long-holds", "true"]);
    let mut client = Client::open(server.address());
    let shards = (0..12).map(|number| (format!("shard-{number}"), true, vec![255; 20]));
    let stuck = [
        ("too-long-to-read".into(), true, vec![255; 256]),
        ("hung".into(), true, [vec![255; 20], vec![254]].concat()),
        ("lease".into(), false, vec![255]),
    ];
    for ((key, is_long_hold, waits), number) in shards.chain(stuck).zip((1..).step_by(1_000)) {
        let token = client.take(number, &key, 250);
        if is_long_hold {
            client.send(&renewal(number + 1, token, &key));
            assert_eq!(client.receive(), Reply::ReleasedSet { request_id: id(number + 1) });
        }
        for (wait, request) in waits.into_iter().zip(number + 2..) {
            client.send(&acquire(request, wait, 250, &key));
        }
    }
    eventually("stuck keys come first", || live(http)["longest_lines"][2]["key"] == "lease");
    let shown = live(http);
    assert_eq!(shown["longest_lines"][1]["key"], "hung");
    for (rank, expected) in [false, false, false, true].into_iter().enumerate() {
        assert_eq!(shown["longest_lines"][rank]["has_only_standbys"], expected, "{shown}");
    }
    assert_eq!(shown["oldest_holders"][0]["has_only_standbys"], true);
    assert_eq!(shown["standbys"], 12 * 20);
}

#[test]
fn waiting_sets_do_not_hide_their_blocker_from_the_page() {
    let (server, http) = start(&[]);
    let mut client = Client::open(server.address());
    for number in 1..=10 {
        client.take(number, &format!("older-{number}"), 250);
    }
    client.take(11, "blocker", 250);

    let free: Vec<_> = (0..12).map(|number| format!("free-{number:02}")).collect();
    let free: Vec<_> = free.iter().map(String::as_str).collect();
    client.send(&acquire_set(12, 250, 250, &[&["blocker"], &free[..]].concat()));
    client.send(&acquire_set(13, 250, 250, &free));

    eventually("both sets wait", || live(http)["longest_lines"][1]["waiters"] == 2);
    assert_eq!(live(http)["longest_lines"][0]["key"], "blocker");
}

#[test]
fn the_page_finds_the_long_hold_behind_which_callers_wait_for_a_free_key() {
    let (server, http) = start(&["--long-holds", "true"]);
    let mut client = Client::open(server.address());
    let token = client.take(1, "secret-leader", 250);
    client.send(&renewal(2, token, "secret-leader"));
    assert_eq!(client.receive(), Reply::ReleasedSet { request_id: id(2) });

    client.send(&acquire_set(3, 255, 250, &["between", "secret-leader"]));
    client.send(&acquire_set(4, 255, 250, &["between", "free"]));
    eventually("the standbys wait", || live(http)["longest_lines"][1]["key"] == "between");
    assert_eq!(live(http)["blocked_free_key"], Value::Null);

    client.send(&acquire(5, 250, 250, "free"));
    eventually("the caller waits", || live(http)["blocked_free_key"]["key"] == "free");
    assert_eq!(live(http)["blocked_free_key"]["blocker"]["key"], "secret-leader");
    let foreign = http.send("GET /live.json HTTP/1.1\r\nHost: locks.example\r\n\r\n");
    assert!(!foreign.expect("a response").body.contains("secret"));
}

#[test]
fn the_page_knows_whether_the_holders_are_unknown() {
    for (action, is_unknown) in [("grant", false), ("wait", true)] {
        let (_server, http) = start(&["--on-missing-state", action]);
        assert_eq!(live(http)["has_unknown_holders"], is_unknown);
    }
}

#[test]
fn wrong_requests_are_refused() {
    let (_server, http) = start(&[]);
    let mut endless = "GET / HTTP/1.1\r\nCookie: ".to_owned();
    endless += &"x".repeat(HTTP_HEAD_SIZE_BYTES_MAX - endless.len());
    for (request, code) in [
        ("GET /../state HTTP/1.1\r\n\r\n", 404),
        ("POST /metrics HTTP/1.1\r\nContent-Length: 99999999999\r\n\r\n", 405),
        ("\u{16}\u{3}\u{1}\r\n\r\n", 400),
        (&endless, 431),
        ("HEAD /livez?verbose HTTP/1.0\r\n\r\n", 200),
    ] {
        assert_eq!(http.send(request).expect("a response").code, code, "{request:.40}");
    }
}

#[test]
fn slow_connections_are_displaced_and_keep_no_probe_out() {
    let (server, http) = start(&[]);
    let begin = |_| {
        let mut stream = connect(http.0);
        // It may have been displaced already.
        let _ = stream.write(b"GET /metr");
        stream.set_nonblocking(true).expect("a socket");
        stream
    };
    let slow: Vec<_> = (0..3 * HTTP_CONNECTION_COUNT_MAX).map(begin).collect();
    assert_eq!(http.get("/readyz").expect("a response").code, 200);
    let is_open = |mut stream: &TcpStream| {
        stream.read(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    };
    assert!(slow.iter().filter(|stream| is_open(stream)).count() < 2 * HTTP_CONNECTION_COUNT_MAX);
    server.stop();
}

#[test]
fn the_page_does_not_count_minimum_holds_as_expired_leases() {
    let (server, http) = start(&[]);
    let total = |field: &str| -> u64 {
        let page = live(http);
        let samples = page["samples"].as_array().into_iter().flatten();
        samples.map(|sample| sample[field].as_u64().expect("a count")).sum()
    };
    eventually("the page has a sample", || total("duration_ms") > 0);

    let mut client = Client::open(server.address());
    for (request, key) in [(1, "job#min"), (2, "other#min"), (3, "forgotten")] {
        client.take(request, key, 1);
    }
    // This is granted when the last of the three leases has expired.
    client.send(&acquire(4, 250, 250, "forgotten"));
    eventually("the page has all grants", || total("grants") == 4);

    assert_eq!(total("expiries"), 1);
    eventually("the metric counts all three", || {
        let metrics = http.get("/metrics").expect("a response").body;
        metrics.contains("\nticketing_leases_expired_total 3\n")
    });
}
