//! `status`, `locks` and `release` with the URL of a cluster.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::locks::address;
use crate::process::operators::{OPERATOR, file, path};
use crate::process::rig::run;
use crate::support::{eventually, id, renewal};
use serde_json::Value;
use ticketing_wire_codec::Reply;

#[test]
fn commands_follow_the_leader_which_learns_a_name_from_a_renewal() {
    let (mut cluster, tokens) = (Cluster::new(), file(OPERATOR));
    let more = [("TICKETING_OPERATOR_TOKEN_FILE", path(&tokens)), ("TICKETING_LONG_HOLDS", "true")];
    (0..NODE_COUNT).for_each(|slot| drop(cluster.start(slot, &more)));
    let hosts: Vec<_> = cluster.identity.slots.iter().map(|it| it.clients.to_string()).collect();
    let fingerprint = base16ct::lower::encode_string(&cluster.identity.fingerprint);
    let url = format!("ticketing://{OPERATOR}@{}?fingerprint={fingerprint}", hosts.join(","));
    let ask = |arguments: &[&str]| run(&[arguments, &["--url", &url]].concat(), &[]);
    let json = |arguments: &[&str]| -> Value {
        let ended = ask(&[arguments, &["--json"]].concat());
        serde_json::from_str(&ended.output).expect(&ended.errors)
    };
    let holder = |key| {
        let line = json(&["locks", key]);
        ["name", "client"].map(|it| line["holder"][it].as_str().unwrap_or("-").to_owned())
    };
    let table = ask(&["status", "--wait-healthy"]).output;
    assert_eq!(
        [" leader ", " follower "].map(|role| table.matches(role).count()),
        [1, 2],
        "{table}"
    );

    let (old, client) = cluster.leader();
    let mut before = client.named("job");
    let (held, renewed) = (before.take(2, "long", 250), Reply::ReleasedSet { request_id: id(3) });
    before.send(&renewal(3, held, "long"));
    assert_eq!(before.receive(), renewed);
    let (plain, first) = (before.take(4, "plain", 250).get().to_string(), address(&before));
    assert_eq!(holder("plain"), ["job", &first]);
    let follower = run(&["locks", "--wide"], &cluster.settings((old + 1) % NODE_COUNT));
    assert!(follower.errors.contains("names may be missing"), "{}", follower.errors);

    let frozen = cluster.take(old).expect("it runs");
    frozen.signal("STOP").expect("it runs");
    let found = ask(&["locks", "--wide"]);
    assert!(found.status.success() && found.errors.is_empty(), "{}", found.errors);
    drop(frozen);
    let (new, client) = cluster.leader();
    let mut after = client.named("job");
    after.send(&renewal(3, held, "long"));
    assert_eq!(after.receive(), renewed);
    assert_eq!([holder("long"), holder("plain")], [["job", &address(&after)], ["-", &first]]);
    let status = json(&["status"]);
    assert_eq!([&status["ready"], &status["healthy"]], [true, false]);
    assert!(status["nodes"][old]["error"].is_string() && status["nodes"][new]["role"] == "leader");
    assert_eq!(ask(&["release", "plain", "--token", &plain]).output, "plain released\n");
    after.take(4, "short", 1);
    cluster.wait_for_log(new, &["a lock has expired", r#"key="short""#, r#"name="job""#]);
    assert!(!cluster.log(NODE_COUNT - old - new).contains("a lock has expired"));

    drop(cluster.take(new));
    assert!(!ask(&["status"]).status.success());
    assert!(ask(&["locks"]).errors.contains(&format!("warning: {}: ", hosts[new])));
    assert_eq!(holder("long"), ["-", &first], "the last node still has the locks");
}

#[test]
fn a_node_differs_while_it_accepts_a_token_that_the_others_have_deleted() {
    let both = format!("{OPERATOR}\nsecret-of-a-former-operator\n");
    let (mut cluster, files) = (Cluster::new(), [OPERATOR, OPERATOR, &both].map(file));
    for (slot, tokens) in files.iter().enumerate() {
        cluster.start(slot, &[("TICKETING_OPERATOR_TOKEN_FILE", path(tokens))]);
    }
    let shows = |line| cluster.status(0).expect("it answers").value("differs") == line;
    eventually("the difference is shown", || shows(Some("slot=2 settings=operator_tokens")));
    std::fs::write(&files[2], OPERATOR).expect("written");
    cluster.nodes[2].as_ref().expect("it runs").signal("HUP").expect("it runs");
    eventually("the nodes agree", || shows(None));
    cluster.ready(2);
}

#[test]
fn named_operators_are_compared_and_limited_in_a_cluster() {
    let (mut cluster, token) = (Cluster::new(), file(OPERATOR));
    let application = "application shop\ntoken secret-of-the-shop\nprefix shop/\n";
    let with_erin = format!("{application}operator erin release {} shop/\n", path(&token));
    let files = [&with_erin, &with_erin, application].map(file);
    for (slot, rights) in files.iter().enumerate() {
        cluster.start(slot, &[("TICKETING_RIGHTS_FILE", path(rights))]);
    }
    let shows = |line| cluster.status(0).expect("it answers").value("differs") == line;
    eventually("the difference is shown", || shows(Some("slot=2 settings=operator_tokens")));
    std::fs::write(&files[2], &with_erin).expect("written");
    cluster.nodes[2].as_ref().expect("it runs").signal("HUP").expect("it runs");
    eventually("the nodes agree", || shows(None));

    let hosts: Vec<_> = cluster.identity.slots.iter().map(|it| it.clients.to_string()).collect();
    let fingerprint = base16ct::lower::encode_string(&cluster.identity.fingerprint);
    let url = format!("ticketing://{OPERATOR}@{}?fingerprint={fingerprint}", hosts.join(","));
    let (leader, mut client) = cluster.leader();
    let released = ["bank/1", "shop/1"].map(|key| {
        let token = client.take(2, key, 250).get().to_string();
        run(&["release", key, "--token", &token, "--url", &url], &[]).status.success()
    });
    assert_eq!(released, [false, true]);
    cluster.wait_for_log(leader, &[r#"key="shop/1""#, r#"released_by="erin""#]);
}
