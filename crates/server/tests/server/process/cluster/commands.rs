//! The output of `cluster new`, `cluster show` and `status`.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::rig::{PROGRAM, run};
use crate::support::{acquire, eventually};
use std::path::Path;
use ticketing_test_servers::free_slots;

#[test]
fn new_show_and_the_start_line_print_the_same_fingerprint() {
    let mut cluster = Cluster::new();
    // The identity is only read if its digits are lower case.
    let fingerprint = base16ct::lower::encode_string(&cluster.identity.fingerprint);
    let shown = run(&["cluster", "show"], &cluster.settings(1));
    assert!(shown.status.success(), "{}", shown.errors);
    let lines: Vec<_> = shown.output.lines().collect();
    assert_eq!(lines[..2], [&format!("fingerprint={fingerprint}"), "slot=1"]);
    assert!(lines[2].starts_with("begins_until=2") && lines[2].ends_with('Z'), "{lines:?}");
    assert_eq!(lines.len(), 3 + NODE_COUNT, "a line for each slot: {lines:?}");
    assert!(lines[3].starts_with("slot 0 clients=127.0.0.1:"), "{lines:?}");
    let mut fresh = cluster.settings(1);
    fresh.retain(|(name, _)| *name != "TICKETING_SLOT");
    let refused = run(&["cluster", "show"], &fresh);
    let remedy = "position in TICKETING_CLUSTER_SLOTS, numbered from 0";
    assert!(!refused.status.success() && refused.errors.contains(remedy), "{}", refused.errors);
    let line = cluster.start(1, &[]);
    let words: Vec<_> = line.trim_end().split(' ').collect();
    for word in ["mode=cluster", "auth=on", "state=off", &format!("fingerprint={fingerprint}")] {
        assert!(words.contains(&word), "{word} in {line:?}");
    }
}

#[test]
fn check_says_when_the_window_for_the_first_start_has_ended() {
    let slots = free_slots(NODE_COUNT).expect("free ports");
    let cluster =
        ticketing_test_servers::Cluster::new(Path::new(PROGRAM), slots, &["--window", "1"]);
    let cluster = cluster.expect("an identity");
    let shown = run(&["cluster", "show"], &cluster.settings(0)).output;
    let end = shown.lines().find_map(|line| line.strip_prefix("begins_until=")).expect("a time");
    let note = format!("the window for the first start ended at {end}");
    eventually("the window is over", || {
        let checked = run(&["check"], &cluster.settings(0));
        assert!(checked.status.success(), "{}", checked.errors);
        checked.output.contains(&note)
    });
}

#[test]
fn two_new_identities_share_no_secret() {
    let new = || run(&["cluster", "new", "--slots", "a:1,b:1,c:1"], &[]).output;
    let (one, two) = (new(), new());
    let names = ["# fingerprint=", "TICKETING_CLUSTER_ID=", "TICKETING_TOKEN="];
    for name in names.iter().chain(&["TICKETING_PEER_TOKEN="]) {
        let value =
            |text: &str| text.lines().find_map(|line| line.strip_prefix(name)).map(str::to_owned);
        assert!(value(&one).is_some_and(|value| value.len() >= 64), "{name} in {one}");
        assert_ne!(value(&one), value(&two), "{name}");
    }
}

#[test]
fn new_warns_of_an_address_that_cannot_move_to_another_machine() {
    let new = |slots| run(&["cluster", "new", "--slots", slots], &[]);
    let warned = new("a:1,192.0.2.7:1,c:1");
    assert!(warned.status.success(), "{}", warned.errors);
    assert!(warned.errors.contains("192.0.2.7 is an IP address"), "{}", warned.errors);
    for slots in ["a:1,b:1,c:1", "127.0.0.1:10,127.0.0.1:20,127.0.0.1:30"] {
        let quiet = new(slots);
        assert!(quiet.status.success() && !quiet.errors.contains("IP address"), "{}", quiet.errors);
    }
}

#[test]
fn an_invalid_identity_is_refused_with_a_reason() {
    let refused = |arguments: &[&str], part: &str| {
        let ended = run(arguments, &[]);
        assert!(!ended.status.success() && ended.output.is_empty(), "{arguments:?}");
        assert!(ended.errors.contains(part), "{part:?} in {}", ended.errors);
    };
    refused(&["cluster", "new", "--slots", "a:1,b:1"], "lists 2 slots; a cluster must have 3 or 5");
    refused(&["cluster", "new", "--slots", "a:1,b:1,7"], "\"7\" is malformed");
    refused(&["cluster", "new", "--slots", "a:1,b:1,c:1", "--window", "0"], "--window");
    refused(&["cluster", "show"], "TICKETING_CLUSTER_ID: not set");
}

#[test]
fn status_shows_the_role_of_every_node() {
    let mut cluster = Cluster::new();
    cluster.start(0, &[]);
    // Without the other nodes it is not ready and says what it waits for.
    let alone = run(&["status", "--wait-ready", "1"], &cluster.settings(0));
    assert!(!alone.status.success());
    for line in ["mode cluster", "ready false", "role none"] {
        assert!(alone.output.lines().any(|found| found == line), "{line}: {}", alone.output);
    }
    assert!(alone.output.contains("\nwaiting_for "), "{}", alone.output);
    for slot in 1..NODE_COUNT {
        cluster.start(slot, &[]);
    }
    let (leader, mut client) = cluster.leader();
    client.take(2, "held", 60);
    let mut waiting = cluster.leader().1;
    waiting.send(&acquire(2, 60, 60, "held"));
    for slot in 0..NODE_COUNT {
        eventually("the waiter is replicated", || {
            cluster.ready(slot).iter().any(|line| line == "waiters 1")
        });
        check(slot, leader, &cluster.ready(slot));
    }
}

/// Checks the status of one node in a healthy cluster with a held key and a waiter.
fn check(slot: usize, leader: usize, lines: &[String]) {
    let value = |name: &str| {
        let value = lines.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.unwrap_or_else(|| panic!("{name} in {lines:#?}"))
    };
    let number = |name: &str| value(name).parse::<u64>().expect("a number");
    assert_eq!((value("mode"), value("ready")), ("cluster", "true"));
    assert_eq!(value("role"), if slot == leader { "leader" } else { "follower" });
    assert_eq!((value("slot"), value("leader_slot")), (&*slot.to_string(), &*leader.to_string()));
    assert!(number("generation") >= 1 && number("term") >= 1, "{lines:#?}");
    assert!(number("committed") >= number("applied") && number("applied") > 0, "{lines:#?}");
    assert_eq!(value("replacing"), "false");
    assert!(number("locks") >= 1, "{lines:#?}");
    // The client that looked for the leader may still be connected.
    assert!(number("sessions") >= number("in_flight"), "{lines:#?}");
    let members: Vec<_> = lines.iter().filter(|line| line.starts_with("member ")).collect();
    assert_eq!(members.len(), NODE_COUNT, "{lines:#?}");
    for (slot_of, member) in members.iter().enumerate() {
        assert!(member.starts_with(&format!("member slot={slot_of} generation=1 voter=true")));
        assert_eq!(member.contains(" lag="), slot == leader, "{member}");
        assert_eq!(member.contains(" heard="), slot == leader, "{member}");
    }
}
