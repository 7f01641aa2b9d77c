//! Who holds a key, who held one that expired, and who has filled the table.

use super::locks::{Rig, address};
use super::rig::run;
use crate::support::{Client, acquire, acquire_set, connect, eventually, id};
use serde_json::Value;
use ticketing_server::limits::REFUSAL_LOOK_PAUSE;
use ticketing_wire_codec::{ErrorCode, Reply};

/// It would clear a terminal, forge a line of the log or the status, and reverse what follows.
const ODD_NAME: &str = "a \"b\"\x1b[2J\nfault\u{202e}";
const ON_A_TERMINAL: &str = r#"a "b"\u{1b}[2J\nfault\u{202e}"#;
const IN_THE_LOG: &str = r#"name="a \"b\"\u{1b}[2J\nfault\u{202e}""#;

#[test]
fn names_are_shown_escaped_and_leave_the_default_columns_alone() {
    let rig = Rig::with(&[]);
    let mut holder = rig.client().named(ODD_NAME);
    let token = holder.take(2, "k", 200).get().to_string();
    let mut waiters = [rig.client().named("web-1/7/shop"), rig.client()];
    for (waiter, count) in waiters.iter_mut().zip(2..) {
        waiter.send(&acquire(2, 200, 9, "k"));
        eventually("it waits", || rig.lines(&["k"]).len() == count);
    }
    let lines = rig.lines(&["k"]);
    assert_eq!([&lines[0]["holder"]["name"], &lines[1]["name"]], [ODD_NAME, "web-1/7/shop"]);
    assert_eq!(lines[2].get("name"), None);
    assert!(rig.run(&["locks", "--json"]).output.is_ascii());

    let last_column = |arguments: &[&str]| {
        let table = rig.run(arguments).output;
        table.lines().flat_map(|line| line.rsplit("  ").next()).collect::<Vec<_>>().join("|")
    };
    let names = format!("NAME|{ON_A_TERMINAL}||NAME|web-1/7/shop|-");
    assert_eq!(last_column(&["locks", "k", "--wide"]), names);
    assert_eq!(last_column(&["locks", "k"]), "WAITERS|2||KEYS|1|1");

    assert!(rig.run(&["release", "k", "--token", &token]).status.success());
    assert!(rig.logged("an operator has released").contains(IN_THE_LOG));
}

#[test]
fn the_log_names_the_holder_of_an_expired_lock() {
    let state = tempfile::tempdir().expect("a directory");
    let durable = ["--durable", "--state-dir", state.path().to_str().expect("text")];
    for rig in [Rig::with(&[]), Rig::with(&durable)] {
        assert!(rig.run(&["status", "--wait-ready"]).status.success());
        let mut holder = rig.client().named(ODD_NAME);
        holder.take(2, "k#min", 1);
        let (token, client) = (holder.take(3, "k", 1).get(), address(&holder));
        holder.reset();
        let line = rig.logged("a lock has expired");
        let fields = format!(r#"key="k" token={token} {IN_THE_LOG} client={client} held="#);
        let held = line.split_once(&fields).and_then(|(_, rest)| rest.split_once("s "));
        assert!(held.expect(&line).0.parse::<f64>().expect(&line) >= 1.1, "{line}");
    }
}

#[test]
fn the_log_names_a_busy_key_and_its_holder() {
    let state = tempfile::tempdir().expect("a directory");
    let durable = ["--durable", "--state-dir", state.path().to_str().expect("text")];
    let crowded = [&[][..], &durable].map(|more| {
        let rig = Rig::with(&[&["--max-waiters-per-key", "8"], more].concat());
        assert!(rig.run(&["status", "--wait-ready"]).status.success());
        let (mut holder, mut crowd) = (rig.client().named(ODD_NAME), rig.client());
        let (token, client) = (holder.take(2, "k", 200).get(), address(&holder));
        crowd.send(&(1..=10).flat_map(|id| acquire(id, 200, 9, "k")).collect::<Vec<_>>());
        (rig, crowd, format!("token={token} {IN_THE_LOG} client={client} held="))
    });
    for (rig, _crowd, holder) in crowded {
        let line = rig.logged("a key was too busy");
        let fields = format!(r#"key="k" timeouts=0 refusals=2 waiters=8 {holder}"#);
        assert!(line.contains(&fields), "{line}");
    }
}

/// It has more calls than one step skips, and they would block the key for half an hour.
#[test]
fn a_frozen_client_loses_its_turns_and_is_named_in_the_log() {
    let rig = Rig::with(&[]);
    let (mut frozen, requests) = (rig.client().named(ODD_NAME), 2..1_000);
    frozen.send(&requests.clone().flat_map(|id| acquire(id, 20, 2, "k")).collect::<Vec<_>>());
    let refused = Reply::Refused { request_id: id(999), code: ErrorCode::NotActive };
    let replies: Vec<_> = requests.map(|_| frozen.receive()).collect();
    assert_eq!(replies.last(), Some(&refused));
    rig.client().take(1, "k", 9);
    let line = rig.logged("a waiter has lost its turn");
    assert!(line.contains(&format!("{IN_THE_LOG} client={} silent=", address(&frozen))), "{line}");
}

/// Fills a table of five keys, of which a victim has two. Returns the log's line and the status.
fn fill(rig: &Rig, culprits: &mut [Client], mut victim: Client) -> (String, Value) {
    for number in 0..3 {
        culprits[number % culprits.len()].take(2, &format!("shop/{number}"), 200);
    }
    victim.take(2, "bank/1", 200);
    victim.take(3, "bank/2", 200);
    assert!(!rig.run(&["status"]).output.contains("most_keys"));
    victim.send(&acquire(4, 0, 9, "bank/3"));
    assert_eq!(victim.receive(), Reply::Busy { request_id: id(4) });
    eventually("a count", || rig.run(&["status"]).output.contains("\nmost_keys 3\n"));
    let status = serde_json::from_str(&rig.run(&["status", "--json"]).output).expect("JSON");
    (rig.logged("has most keys"), status)
}

#[test]
fn a_full_table_is_blamed_on_the_client_with_most_keys() {
    let rig = Rig::with(&["--max-keys", "5"]);
    let mut connections = [(); 3].map(|()| rig.client().named(ODD_NAME));
    let (line, status) = fill(&rig, &mut connections, rig.client().named("victim"));
    assert!(line.contains(&format!("keys=3 {IN_THE_LOG}")), "{line}");
    assert_eq!(status["most_keys_name"], ON_A_TERMINAL);

    let rig = Rig::with(&["--max-keys", "5"]);
    let mut nameless = [rig.client()];
    let (_, status) = fill(&rig, &mut nameless, rig.client());
    assert_eq!(status["most_keys_client"], address(&nameless[0]));
}

/// Checks that the refusals at this limit are blamed on waiters, and not on any holder.
fn assert_waiters_are_blamed(rig: &Rig, limit: &str) {
    let line = rig.logged(limit);

    // By now, the search for a holder would have finished.
    std::thread::sleep(2 * REFUSAL_LOOK_PAUSE);
    let status = rig.run(&["status"]).output;
    assert!(status.starts_with("mode ") && !status.contains("most_keys"), "{status}");
    assert!(!rig.log().contains("has most keys"), "{}", rig.log());
    assert!(line.contains("waiting requests") && !line.contains("releasing"), "{line}");
}

#[test]
fn no_holder_is_blamed_if_waiters_have_used_up_the_memory() {
    let rig = Rig::with(&["--memory-limit", "32M"]);
    let mut neighbour = rig.client().named("neighbour");
    let keys: Vec<_> = (0..200).map(|number| format!("k{number}")).collect();
    for (request, key) in (2..).zip(&keys) {
        neighbour.take(request, key, 250);
    }

    // The last request of each client doesn't wait, so every client gets a reply.
    let waits = (1..).zip(keys.iter().cycle().take(1_000));
    let mut frames: Vec<_> = waits.flat_map(|(id, key)| acquire(id, 250, 9, key)).collect();
    frames.extend(acquire(1_001, 0, 9, "k0"));
    let mut crowd = Vec::new();
    eventually("the memory is used up", || {
        let mut client = rig.client();
        client.send(&frames);
        let reply = client.receive();
        crowd.push(client);
        matches!(reply, Reply::Busy { .. })
    });

    assert_waiters_are_blamed(&rig, "the memory for locks is used up");
}

#[test]
fn no_holder_is_blamed_if_waiting_sets_have_used_up_the_keys() {
    let rig = Rig::with(&["--max-keys", "50"]);
    let (mut neighbour, mut crowd) = (rig.client().named("neighbour"), rig.client());
    neighbour.take(2, "a", 250);
    for request in 1..=50 {
        crowd.send(&acquire_set(request, 250, 9, &["a", &format!("b{request}")]));
    }
    assert_eq!(crowd.receive(), Reply::Busy { request_id: id(50) });

    assert_waiters_are_blamed(&rig, "has reached TICKETING_MAX_KEYS");
}

#[test]
fn waiters_for_held_keys_do_not_excuse_the_holder_at_the_key_limit() {
    let rig = Rig::with(&["--max-keys", "1"]);
    let (mut holder, mut crowd) = (rig.client().named("holder"), rig.client());
    holder.take(2, "a", 250);
    crowd.send(&(1..=100).flat_map(|id| acquire(id, 250, 9, "a")).collect::<Vec<_>>());
    crowd.send(&acquire(101, 0, 9, "b"));
    assert_eq!(crowd.receive(), Reply::Busy { request_id: id(101) });

    assert!(rig.logged("has most keys").contains(r#"keys=1 name="holder""#));
    assert!(rig.logged("answered Busy").contains("not releasing their locks"));
}

/// The waiters outnumber the grants here, but not the keys.
#[test]
fn a_busy_key_does_not_excuse_a_holder_whose_sets_have_used_up_the_memory() {
    const WAITER_COUNT: u64 = 12_000;
    let rig = Rig::with(&["--memory-limit", "32M"]);
    let (mut holder, mut crowd) = (rig.client().named("holder"), rig.client());
    holder.take(2, "a", 250);
    crowd.send(&(1..=WAITER_COUNT).flat_map(|id| acquire(id, 250, 9, "a")).collect::<Vec<_>>());
    crowd.send(&acquire(WAITER_COUNT + 1, 0, 9, "a"));
    assert_eq!(crowd.receive(), Reply::TimedOut { request_id: id(WAITER_COUNT + 1) });

    let is_refused = |request| {
        let keys: Vec<_> = (0..16).map(|key| format!("{request}-{key:0100}")).collect();
        let keys: Vec<_> = keys.iter().map(String::as_str).collect();
        holder.send(&acquire_set(request, 0, 250, &keys));
        matches!(holder.receive(), Reply::Busy { .. })
    };
    assert!((3..WAITER_COUNT).any(is_refused), "the memory is not used up");

    assert!(!rig.logged("answered Busy").contains("waiting requests"));
    assert!(rig.logged("has most keys").contains(r#"name="holder""#));
}

#[test]
fn the_clients_of_an_application_count_together() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let rights = |name| format!("application {name}\ntoken secret-of-the-{name}\nprefix {name}/\n");
    std::fs::write(&file, ["shop", "bank"].map(rights).concat()).expect("written");
    let rig = Rig::with(&["--max-keys", "5", "--rights-file", file.path().to_str().expect("text")]);
    let client = |token| Client::over(connect(rig.server.address()), Some(token));
    let mut shops = ["a", "b", "c"].map(|name| client("secret-of-the-shop").named(name));
    let (line, status) = fill(&rig, &mut shops, client("secret-of-the-bank"));
    assert!(line.contains(r#"keys=3 application="shop""#), "{line}");
    assert_eq!(status["most_keys_application"], "shop");
}

#[test]
fn a_server_may_share_its_environment_with_a_named_client() {
    let ended =
        run(&["check", "--listen", "127.0.0.1:0"], &[("TICKETING_CLIENT_NAME", "a".into())]);
    assert!(ended.status.success(), "{}", ended.errors);
}
