//! State directories that vanish under a running node, or that a node cannot use.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::rig::PROGRAM;
use crate::support::{PATIENCE, acquire, eventually};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use ticketing_test_servers::Process;
use ticketing_wire_codec::Reply;

const WRITTEN_AGAIN: [&str; 2] = ["WARN", "rewriting its files"];

fn contents(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = fs::read_dir(directory).expect("readable").map(|file| file.expect("a file").path());
    files.map(|file| (file.clone(), fs::read(file).expect("readable"))).collect()
}

/// The path of a file of slot 0 whose name has this prefix.
fn file(cluster: &Cluster, prefix: &str, extension: &str) -> PathBuf {
    let name =
        format!("{prefix}-{}", base16ct::lower::encode_string(&cluster.identity.fingerprint));
    cluster.directory(0).join(name).with_extension(extension)
}

/// Starts slot 0, which has to exit with 1 and these words, and to leave its locks as they are.
fn is_refused(cluster: &Cluster, mut command: Command, more: &[(&str, &str)], words: &[&str]) {
    let (directory, log) = (cluster.directory(0), cluster.path("refusal.log"));
    let before = contents(&directory);
    command.env_clear().envs(cluster.settings(0)).envs(more.iter().copied());
    command.env("TICKETING_STATE_DIR", &directory).stderr(File::create(&log).expect("a log"));
    let end = Process::spawn(&mut command).and_then(|mut server| server.wait(PATIENCE));
    let log = fs::read_to_string(log).expect("a log");
    assert_eq!(end.expect("it exits").code(), Some(1), "{log}");
    assert!(words.iter().all(|word| log.contains(word)), "{log}");
    assert!(contents(&directory) == before, "a file has changed");
}

#[test]
fn directories_that_are_removed_or_moved_are_written_again() {
    let mut cluster = Cluster::with_directories();
    let token = cluster.leader().1.take(1, "held", 250);
    fs::remove_dir_all(cluster.directory(0)).expect("ours");
    fs::rename(cluster.directory(1), cluster.path("moved")).expect("ours");
    for (path, _) in contents(&cluster.directory(2)) {
        fs::remove_file(path).expect("ours");
    }
    (0..NODE_COUNT).for_each(|slot| cluster.wait_for_log(slot, &WRITTEN_AGAIN));
    cluster.stop_all();
    cluster.start_all();
    cluster.expect_held("held", token);

    cluster.start(1, &[("TICKETING_STATE_DIR", cluster.path("moved").to_str().expect("text"))]);
    cluster.wait_for_log(1, &["TICKETING_STATE_DIR has no log of this cluster"]);
}

#[test]
fn a_directory_that_is_removed_before_the_first_start_is_made_again() {
    let mut cluster = Cluster::new();
    cluster.start_with_directory(0);
    fs::remove_dir_all(cluster.directory(0)).expect("made at the start");
    (1..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    cluster.ready(0);
    assert!(file(&cluster, "member", "").exists());
}

#[test]
fn a_node_that_cannot_write_is_not_ready_until_it_can() {
    let cluster = Cluster::with_directories();
    fs::rename(cluster.directory(0), cluster.path("moved")).expect("ours");
    fs::write(cluster.directory(0), "no directory").expect("ours");
    cluster.waits_for(0, &["the disk"]);
    cluster.wait_for_log(0, &["ERROR", "cannot write TICKETING_STATE_DIR"]);
    let says = |line: &str| cluster.ready(1).iter().any(|own| own == line);
    eventually("others know it", || says("fault slot 0 cannot write its TICKETING_STATE_DIR"));
    assert!(says("healthy false"));

    fs::remove_file(cluster.directory(0)).expect("ours");
    cluster.ready(0);
    cluster.wait_for_log(0, &["TICKETING_STATE_DIR is writable again"]);
    eventually("all is well", || says("healthy true"));
}

#[test]
fn a_node_with_a_damaged_log_joins_as_a_new_member() {
    joins_as_a_new_member_after(|log| log[4_096 + 30] ^= 1);
}

#[test]
fn a_node_whose_log_file_was_cut_joins_as_a_new_member() {
    joins_as_a_new_member_after(|log| log.truncate(16 << 20));
}

fn joins_as_a_new_member_after(damage: fn(&mut Vec<u8>)) {
    let mut cluster = Cluster::with_directories();
    let token = cluster.leader().1.take(1, "held", 250);
    cluster.take(0).and_then(|process| process.stop(PATIENCE)).expect("it exits");
    let path = file(&cluster, "log", "0");
    let mut log = fs::read(&path).expect("readable");
    damage(&mut log);
    fs::write(path, log).expect("ours");
    cluster.start_with_directory(0);
    cluster.wait_for_log(0, &["WARN", "is damaged", "joining as a new member"]);
    assert!(cluster.ready(0).contains(&"generation 2".to_owned()));
    cluster.expect_held("held", token);
}

#[test]
fn a_newer_format_is_refused_and_stays_untouched() {
    let mut cluster = Cluster::with_directories();
    cluster.stop_all();
    let content = [&3_u32.to_be_bytes()[..], b"anything"].concat();
    let marker = [&content[..], blake3::hash(&content).as_bytes()].concat();
    fs::write(file(&cluster, "member", ""), marker).expect("ours");
    let words = ["member-", "was written by a newer version"];
    is_refused(&cluster, Command::new(PROGRAM), &[], &words);
    let mut check = Command::new(PROGRAM);
    check.arg("check");
    is_refused(&cluster, check, &[], &words);
}

#[test]
fn a_node_whose_locks_exceed_its_memory_exits_and_loses_nothing() {
    const BATCH_COUNT: u64 = 100;
    let mut cluster = Cluster::with_directories();
    let mut client = cluster.leader().1;
    let token = client.take(1, "held", 250);
    for batch in 0..BATCH_COUNT {
        let frames = (1..=1_000).flat_map(|id| acquire(id, 0, 250, &format!("{batch}-{id:0120}")));
        client.send(&frames.collect::<Vec<_>>());
        (0..1_000).for_each(|_| assert!(matches!(client.receive(), Reply::Granted { .. })));
    }
    cluster.stop_all();
    let words = ["the previous run need more memory", "raise TICKETING_MEMORY_LIMIT"];
    is_refused(&cluster, Command::new(PROGRAM), &[("TICKETING_MEMORY_LIMIT", "32M")], &words);
    let mut limited = Command::new("prlimit");
    limited.arg("--data=28000000").arg(PROGRAM);
    is_refused(&cluster, limited, &[], &words);

    cluster.start_all();
    let all = format!("locks {}", BATCH_COUNT * 1_000 + 1);
    eventually("a node has all locks", || cluster.ready(0).contains(&all));
    cluster.expect_held("held", token);
}
