//! A node of a cluster whose disk hangs.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::disk::pipe;
use crate::support::{PATIENCE, eventually};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use ticketing_server::limits::SAVE_TIME_MAX;

/// The path of a member's file whose name has this prefix, with another extension.
fn file(directory: &Path, prefix: &str, extension: &str) -> PathBuf {
    let mut files = fs::read_dir(directory).expect("a state directory").flatten();
    let file = files.find(|file| file.file_name().to_string_lossy().starts_with(prefix));
    file.expect("the node is a member").path().with_extension(extension)
}

#[test]
fn a_node_whose_disk_hangs_is_not_ready() {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));

    // A node writes it again and again to check its disk.
    let probe = file(&cluster.directory(0), "life-", "probe");
    let obstacle = probe.with_extension("pipe");
    pipe(&obstacle);
    fs::rename(&obstacle, &probe).expect("the directory is ours");
    cluster.waits_for(0, &["the disk"]);
    let words = ["WARN", "cannot check TICKETING_STATE_DIR", "the disk does not answer"];
    cluster.wait_for_log(0, &words);
    let says = |line: &str| cluster.ready(1).iter().any(|own| own == line);
    eventually("others know it", || says("fault slot 0 cannot write its TICKETING_STATE_DIR"));
    assert!(says("healthy false"));

    fs::rename(&probe, &obstacle).expect("the directory is ours");
    // A reader lets the write go on. It fails, because a pipe is no file, and is repeated.
    drop(File::open(&obstacle).expect("there is a writer"));
    cluster.ready(0);
    cluster.wait_for_log(0, &["TICKETING_STATE_DIR can be written again"]);
    eventually("all is well", || says("healthy true"));
}

#[test]
fn a_node_whose_disk_hangs_stops_and_joins_again() {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));

    let obstacle = file(&cluster.directory(0), "member-", "new");
    pipe(&obstacle);
    let stopped = cluster.take(0).and_then(|process| process.stop(SAVE_TIME_MAX + PATIENCE));
    assert_eq!(stopped.expect("it exits").code(), Some(0));
    cluster.wait_for_log(0, &["ERROR", "state not saved", "the disk does not answer"]);

    fs::remove_file(obstacle).expect("the directory is ours");
    cluster.start_with_directory(0);
    cluster.ready(0);
}
