//! A state directory that another server or cluster has used before.

use super::rig::Cluster;
use crate::process::advice::assert_steps;
use crate::process::old_directories::Fixture;
use crate::process::rig::{Ended, run};
use crate::support::{Client, PATIENCE, acquire, connect, eventually, id, now, release};
use std::path::Path;
use tempfile::TempDir;
use ticketing_lock_core::lease_time;
use ticketing_wire_codec::{ErrorCode, Reply, Token};

const WARNING: &str = "was left by another server or cluster";

/// One server or cluster on directories that outlast it.
struct SetUp<'a> {
    cluster: Cluster,
    home: &'a Path,
    is_durable: bool,
}

impl<'a> SetUp<'a> {
    fn new(home: &'a TempDir, slot_count: usize, is_durable: bool) -> Self {
        Self { cluster: Cluster::with_slots(slot_count), home: home.path(), is_durable }
    }

    fn settings(&self, slot: usize) -> [(&'static str, String); 2] {
        let directory = self.home.join(slot.to_string()).display().to_string();
        [("TICKETING_STATE_DIR", directory), ("TICKETING_DURABLE", self.is_durable.to_string())]
    }

    /// Runs `init` where a single server would refuse to start without it.
    fn prepare(&self) {
        if self.run(&["check"], &[]).errors.contains("no record of an earlier run") {
            let ended = self.run(&["init"], &[]);
            assert!(ended.status.success(), "{}", ended.errors);
        }
    }

    fn start(&mut self) -> &mut Self {
        self.prepare();
        (0..self.cluster.slot_count()).for_each(|slot| self.start_node(slot));
        self
    }

    fn start_node(&mut self, slot: usize) {
        let settings = self.settings(slot);
        self.cluster.start(slot, &settings.each_ref().map(|(name, value)| (*name, &**value)));
    }

    fn stop(&mut self) {
        self.cluster.stop_all();
    }

    fn kill(&mut self) {
        self.cluster.nodes.fill_with(|| None);
    }

    fn run(&self, command: &[&str], more: &[(&'static str, String)]) -> Ended {
        run(command, &[&self.cluster.settings(0), &self.settings(0)[..], more].concat())
    }

    fn client(&self) -> Client {
        let identity = &self.cluster.identity;
        match identity.is_single() {
            true => Client::log_in(connect(identity.slots[0].clients), &identity.login()),
            false => {
                // While it waits for old leases, the leader is not ready.
                let status = self.cluster.status(0).expect("it answers");
                let leader = status.value("leader_slot").and_then(|slot| slot.parse().ok());
                self.cluster.client(leader.expect("a leader"))
            }
        }
    }

    /// Returns when every node has the grant, so that any one directory knows of it.
    fn take(&self, key: &str, lease: u8) -> Token {
        (0..self.cluster.slot_count()).for_each(|slot| drop(self.cluster.ready(slot)));
        let token = self.client().take(1, key, lease);
        self.wait_for_followers();
        token
    }

    fn wait_for_followers(&self) {
        let applied = || {
            let all = (0..self.cluster.slot_count()).map(|slot| self.cluster.status(slot));
            all.map(|status| status.expect("it answers").value("applied")?.parse::<u64>().ok())
        };
        let newest = applied().max();
        eventually("every node has applied it", || applied().min() >= newest);
    }

    /// Checks that the next start warns, and grants nothing for about as long as a lease of 200 s.
    fn expect_wait(&mut self) {
        let checked = self.run(&["check"], &[]);
        assert!(checked.status.success() && checked.errors.contains(WARNING), "{}", checked.errors);
        self.start();
        self.cluster.wait_for_log(0, &[WARNING]);
        self.expect_no_grant();
    }

    fn expect_no_grant(&self) {
        let reason = match self.cluster.identity.is_single() {
            true => "the predecessor's leases, ",
            false => "the leases that another server or cluster has left",
        };
        for slot in 0..self.cluster.slot_count() {
            self.cluster.waits_for(slot, &[reason]);
            let status = self.cluster.status(slot).expect("it answers");
            let seconds = status.value("waiting_for").and_then(|text| text.rsplit(' ').nth(1));
            assert!(seconds.and_then(|it| it.parse().ok()) > Some(120.0), "{}", status.text());
        }
        let mut client = self.client();
        client.send(&acquire(1, 0, 1, "k"));
        assert_eq!(
            client.receive(),
            Reply::Refused { request_id: id(1), code: ErrorCode::NotActive }
        );
    }
}

fn home() -> TempDir {
    tempfile::tempdir().expect("a directory")
}

#[test]
fn a_new_cluster_waits_for_the_locks_of_a_single_server() {
    for (is_durable, is_killed) in [(true, false), (true, true), (false, false), (false, true)] {
        let home = home();
        let mut old = SetUp::new(&home, 1, is_durable);
        old.start().take("k", 200);
        if is_killed {
            old.kill()
        } else {
            old.stop()
        }
        SetUp::new(&home, 3, true).expect_wait();
    }
}

#[test]
fn every_other_number_of_nodes_waits_for_the_locks_of_a_cluster_also_after_a_crash() {
    for (before, after) in [(3, 5), (5, 3)] {
        let home = home();
        let mut old = SetUp::new(&home, before, true);
        old.start().take("k", 200);
        old.stop();
        let mut new = SetUp::new(&home, after, true);
        new.expect_wait();
        new.kill();
        new.start().cluster.waits_for(0, &["leases"]);
    }
}

#[test]
fn init_accepts_the_directory_of_a_former_node_and_keeps_the_wait_for_its_locks() {
    for (is_durable, was_single) in [(true, false), (false, false), (true, true)] {
        let home = home();
        let mut new = SetUp::new(&home, 1, is_durable);
        if was_single {
            new.start().stop();
        }
        let mut old = SetUp::new(&home, 3, true);
        old.start().take("k", 200);
        assert!(new.run(&["init"], &[]).errors.contains("in use by another server"));
        old.stop();

        let ended = new.run(&["init"], &[]);
        assert!(ended.status.success() && ended.output.contains("will wait 2"), "{}", ended.output);
        for _ in 0..2 {
            new.start_node(0);
            new.expect_no_grant();
            new.kill();
        }
    }
}

#[test]
fn a_single_server_that_is_set_to_grant_still_waits_for_the_locks_of_a_cluster() {
    let home = home();
    let mut old = SetUp::new(&home, 3, true);
    old.start().take("k", 200);
    old.stop();

    let mut new = SetUp::new(&home, 1, false);
    let [(name, directory), _] = new.settings(0);
    new.cluster.start(0, &[(name, &directory), ("TICKETING_ON_MISSING_STATE", "grant")]);
    new.cluster.wait_for_log(0, &[WARNING]);
    new.expect_no_grant();
}

#[test]
fn one_directory_that_knows_is_enough_in_any_slot() {
    let home = home();
    Fixture::read("8ddc834", "cluster-killed").copy(0, &home.path().join("2"));
    let mut new = SetUp::new(&home, 3, true);
    new.start();
    (0..3).for_each(|slot| new.cluster.waits_for(slot, &["another server or cluster"]));
}

#[test]
fn the_wait_ends_with_the_leases_and_is_not_repeated() {
    for (before, after) in [(1, 3), (3, 1)] {
        let home = home();
        let mut old = SetUp::new(&home, before, true);
        let (start, first) = (now(), old.start().take("k", 4));
        old.stop();
        let mut new = SetUp::new(&home, after, true);
        assert!(new.start().take("k", 1) > first);
        assert!(start.elapsed() >= lease_time(4), "{:?}", start.elapsed());
        new.stop();
        assert!(!new.run(&["check"], &[]).errors.contains(WARNING));
    }
}

#[test]
fn old_files_cause_no_wait_if_they_hold_no_lock_or_lie_beside_those_of_a_member() {
    let home = home();
    let mut last = None;
    for slot_count in [1, 3, 1, 3] {
        let mut set_up = SetUp::new(&home, slot_count, true);
        assert!(!set_up.run(&["check"], &[]).errors.contains(WARNING), "{slot_count}");
        let token = set_up.start().take("k", 250);
        let mut client = set_up.client();
        client.send(&release(1, token, "k"));
        assert_eq!(client.receive(), Reply::Released { request_id: id(1) });
        set_up.wait_for_followers();
        set_up.stop();
        last = Some(set_up);
    }
    let mut member = last.expect("a cluster");
    Fixture::read("8ddc834", "single-stopped").copy(0, &home.path().join("0"));
    assert!(!member.run(&["check"], &[]).errors.contains(WARNING));
    member.start().take("k", 1);
}

#[test]
fn a_single_server_that_returns_waits_for_the_cluster_that_came_after_it() {
    for (is_durable, is_killed) in [(true, true), (false, false)] {
        let home = home();
        let mut single = SetUp::new(&home, 1, is_durable);
        single.start().cluster.ready(0);
        if is_killed {
            single.kill()
        } else {
            single.stop()
        }
        let mut cluster = SetUp::new(&home, 3, true);
        cluster.start().take("k", 200);
        cluster.stop();
        single.expect_wait();
    }
}

#[test]
fn a_single_server_waits_once_for_an_older_cluster_whose_node_came_after_it() {
    for (is_moved, is_durable) in [(true, true), (false, false)] {
        let home = home();
        let mut cluster = SetUp::new(&home, 3, true);
        cluster.start();
        (0..3).for_each(|slot| drop(cluster.cluster.ready(slot)));
        cluster.cluster.take(0).and_then(|process| process.stop(PATIENCE)).expect("it exits");
        if is_moved {
            std::fs::remove_dir_all(home.path().join("0")).expect("ours");
        }
        let mut single = SetUp::new(&home, 1, is_durable);
        single.start().cluster.ready(0);
        single.stop();
        cluster.start_node(0);
        cluster.take("k", 200);
        // A stop could change the leader, which raises the tokens to the clock.
        cluster.kill();
        single.expect_wait();
        single.stop();
        assert!(!single.run(&["check"], &[]).errors.contains(WARNING));
    }
}

#[test]
fn another_number_of_slots_for_the_same_id_is_refused_and_the_old_list_brings_the_locks_back() {
    let home = home();
    let mut set_up = SetUp::new(&home, 3, true);
    let token = set_up.start().take("k", 250);
    set_up.cluster.take(0).and_then(|process| process.stop(PATIENCE)).expect("it exits");
    let three = set_up.cluster.identity.variable("TICKETING_CLUSTER_SLOTS");
    let five = [("TICKETING_CLUSTER_SLOTS", format!("{three},127.0.0.1:1,127.0.0.1:2"))];
    // A server that is not refused would run for ever.
    for (command, code) in [(&["check"][..], 1), (&["cluster", "begin-again"], 1), (&[], 78)] {
        let Ended { status, errors, .. } = set_up.run(command, &five);
        assert_eq!(status.code(), Some(code), "{command:?}: {errors}");
        for words in ["TICKETING_CLUSTER_ID with 3 slots", "lists 5", "restore the list of 3"] {
            assert!(errors.contains(words), "{command:?}: {errors}");
        }
    }
    set_up.start().cluster.ready(0);
    set_up.cluster.expect_held("k", token);
}

/// Stops a node, and treats its directory as that of a single server that was restored.
fn init_wait(set_up: &mut SetUp<'_>, slot: usize) {
    set_up.cluster.take(slot).and_then(|process| process.stop(PATIENCE)).expect("it exits");
    assert!(run(&["init", "--wait"], &set_up.settings(slot)).status.success());
}

fn expect_refusal(set_up: &SetUp<'_>) {
    // A server that is not refused would run for ever.
    for command in [&["check"][..], &[], &[]] {
        let Ended { status, errors, .. } = set_up.run(command, &[]);
        assert_eq!(status.code(), Some(1), "{command:?}: {errors}");
        let steps = ["after `init` or", "healthy, empty this directory", "majority", "begin-again"];
        assert_steps(&errors, &steps);
    }
}

#[test]
fn a_member_refuses_the_wait_of_init_until_its_directory_is_emptied() {
    let home = home();
    let mut set_up = SetUp::new(&home, 3, true);
    let token = set_up.start().take("k", 250);
    init_wait(&mut set_up, 0);
    expect_refusal(&set_up);

    std::fs::remove_dir_all(home.path().join("0")).expect("ours");
    set_up.start_node(0);
    set_up.cluster.ready(0);
    set_up.cluster.expect_held("k", token);
}

#[test]
fn restored_members_refuse_the_wait_of_init_until_they_begin_again() {
    let home = home();
    let mut set_up = SetUp::new(&home, 3, true);
    set_up.start().take("k", 250);

    // After the first round, the tokens are ahead of the clock, and `init` can only match them.
    for _ in 0..2 {
        (0..3).for_each(|slot| init_wait(&mut set_up, slot));
        expect_refusal(&set_up);

        for slot in 0..3 {
            let settings = [&set_up.cluster.settings(slot), &set_up.settings(slot)[..]].concat();
            assert!(run(&["cluster", "begin-again"], &settings).status.success());
        }
        set_up.start();
        set_up.cluster.wait_for_acknowledgements();
        set_up.kill();
        set_up.start();
        (0..3).for_each(|slot| set_up.cluster.waits_for(slot, &["leases"]));
    }
}

#[test]
fn a_single_server_continues_above_a_drained_cluster_that_came_after_it() {
    for (is_durable, is_killed) in [(false, false), (true, false), (true, true)] {
        let home = home();
        let mut single = SetUp::new(&home, 1, is_durable);
        single.start().cluster.ready(0);
        if is_killed {
            single.kill()
        } else {
            single.stop()
        }

        // A node's token covers this record, so it is ahead of the clock, as after `begin-again`.
        let directory = home.path().join("0");
        let own_record = ["state", "locks"].map(|name| std::fs::read(directory.join(name)));
        let ahead = Fixture::read("27d0bd6", "single-stopped-ahead");
        ahead.copy(0, &directory);
        let mut cluster = SetUp::new(&home, 3, true);
        cluster.start();
        (0..3).for_each(|slot| drop(cluster.cluster.ready(slot)));
        cluster.cluster.wait_for_acknowledgements();
        cluster.stop();

        for (name, content) in ["state", "locks"].into_iter().zip(own_record) {
            std::fs::write(directory.join(name), content.unwrap_or_default()).expect("ours");
        }
        assert!(single.start().take("k", 1) > ahead.last_token());
    }
}

#[test]
fn tokens_still_grow_in_a_new_directory_after_a_killed_durable_server_and_a_cluster() {
    let (used, new) = (home(), home());
    let mut single = SetUp::new(&used, 1, true);
    single.start().cluster.ready(0);
    single.kill();

    let mut cluster = SetUp::new(&used, 3, true);
    cluster.start();
    (0..3).for_each(|slot| drop(cluster.cluster.ready(slot)));
    cluster.cluster.wait_for_acknowledgements();
    cluster.stop();

    let token = single.start().take("k", 1);
    single.stop();
    assert!(SetUp::new(&new, 1, true).start().take("k", 1) > token);
}
