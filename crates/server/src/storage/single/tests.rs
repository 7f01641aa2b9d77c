//! Tests of the state directory.

use super::*;
use crate::limits::TOKEN_LIMIT;
use crate::storage::foreign::ForeignLocks;
use crate::storage::node_files::NodeFiles;
use std::fs;
use ticketing_engine::cluster::disk::{Inheritance, OpenSettings, Sizes, write_new_log};
use ticketing_engine::peer::version::Version;
use ticketing_lock_core::{Command, Instant, Owner, SessionId, TableLimits};

/// The ceiling is the last token of [`stopped`].
const PERSISTED: Persisted = Persisted { lease_seconds_max: 60, token_ceiling: 1 << 61 };
const NOW: Instant = Instant::from_nanos(1);

fn reopen(path: &Path) -> (StateDir, Option<Predecessor>) {
    let state = StateDir::open(path, Origin::Setting).expect("a directory of our own");
    (state, read_record(path, Some(Loader::new([7; 16], NOW))).expect("readable"))
}

/// The end of a run that holds this number of locks.
fn stopped(lock_count: u64) -> FinalState {
    let limits = TableLimits { key_count_max: u32::MAX, waiters_per_key_max: 1 };
    let mut table = LockTable::new([7; 16], limits);
    let floor = PERSISTED.token_ceiling - lock_count;
    table.apply(Command::RaiseTokenFloor { floor }, NOW, &mut drop);
    for number in 0..lock_count {
        let owner = Owner { session: SessionId::new(0, 0), request_id: number + 1 };
        let keys: &[&[u8]] = &[&number.to_be_bytes()];
        let acquire =
            Command::Acquire { owner, wait_seconds: 0, lease_seconds: 60, keys, since: 0 };
        table.apply(acquire, NOW, &mut drop);
    }
    let lease_time_left = Duration::from_nanos(7_000_000_001);
    let clients = Clients::default();
    FinalState { persisted: PERSISTED, lease_time_left, table, clients, stopped_at: NOW }
}

#[test]
fn a_crash_costs_the_longest_lease_and_a_stop_leaves_the_locks() {
    let root = tempfile::tempdir().expect("a directory");
    let path = root.path().join("not/there/yet");
    let (state, predecessor) = reopen(&path);
    assert!(predecessor.is_none());
    state.write_running(PERSISTED).expect("written");
    drop(state);

    let (state, predecessor) = reopen(&path);
    let crashed = predecessor.expect("a run");
    assert_eq!((crashed.persisted, crashed.end), (PERSISTED, RunEnd::Crashed));
    assert_eq!(crashed.lease_time_left, lease_time(60));
    let stopped = stopped(10_000);
    state.write_stopped(&stopped).expect("written");
    drop(state);

    let predecessor = reopen(&path).1.expect("a run");
    assert_eq!((predecessor.persisted, predecessor.end), (PERSISTED, RunEnd::Stopped));
    assert_eq!(predecessor.lease_time_left, Duration::from_millis(7_001));
    let table = predecessor.table.expect("locks");
    assert_eq!(table.digest(), stopped.table.digest());
}

#[test]
fn two_servers_cannot_share_a_directory() {
    let root = tempfile::tempdir().expect("a directory");
    let _first = reopen(root.path());
    let error = StateDir::open(root.path(), Origin::Setting).expect_err("in use");
    assert!(matches!(error, StateError::InUse(_)), "{error}");
    assert!(error.to_string().contains("TICKETING_STATE_DIR"));
}

/// What happens to a directory while a server uses it.
const LOSSES: [fn(&Path); 4] = [
    |path| fs::remove_file(path.join(FILE_NAME)).expect("there"),
    |path| {
        for file in fs::read_dir(path).expect("there").flatten() {
            fs::remove_file(file.path()).expect("there");
        }
    },
    |path| fs::remove_dir_all(path).expect("there"),
    |path| {
        let old = tempfile::tempdir_in(path.parent().expect("ours")).expect("a directory");
        fs::rename(path, old.path().join("old")).expect("there");
        fs::create_dir(path).expect("made");
    },
];

#[test]
fn a_running_server_restores_files_that_were_removed() {
    for (number, lose) in LOSSES.iter().enumerate() {
        let root = tempfile::tempdir().expect("a directory");
        let path = root.path().join("state");
        let (state, _) = reopen(&path);
        state.begin(PERSISTED).expect("written");
        lose(&path);
        state.write_running(PERSISTED).expect("written");
        let error = StateDir::open(&path, Origin::Setting).expect_err("in use");
        assert!(matches!(error, StateError::InUse(_)), "loss {number}: {error}");
        drop(state);
        let (state, crashed) = reopen(&path);
        assert_eq!(crashed.expect("a run").end, RunEnd::Crashed, "loss {number}");

        lose(&path);
        state.write_stopped(&stopped(2)).expect("written");
        drop(state);
        assert_eq!(reopen(&path).1.expect("a run").end, RunEnd::Stopped, "loss {number}");
        fs::remove_file(path.join(FILE_NAME)).expect("there");
        assert_eq!(reopen(&path).1.expect("a run").end, RunEnd::Unknown, "loss {number}");
    }
}

#[test]
fn a_server_whose_directory_was_taken_over_does_not_write_to_it() {
    let root = tempfile::tempdir().expect("a directory");
    let (first, _) = reopen(root.path());
    first.begin(PERSISTED).expect("written");
    fs::remove_dir_all(root.path()).expect("ours");
    let (second, _) = reopen(root.path());
    let persisted = Persisted { lease_seconds_max: 250, ..PERSISTED };
    second.begin(persisted).expect("written");
    for result in [first.write_running(PERSISTED), first.write_stopped(&stopped(2))] {
        let error = result.expect_err("in use");
        assert!(matches!(error, StateError::InUse(_)), "{error}");
    }
    drop(second);
    let error = first.write_running(PERSISTED).expect_err("the other one has left locks");
    assert!(matches!(error, StateError::InUse(_)) && first.displacement().get().is_some());
    assert_eq!(reopen(root.path()).1.expect("a run").persisted, persisted);
}

#[test]
fn without_a_usable_file_the_longest_possible_lease_may_have_begun() {
    let root = tempfile::tempdir().expect("a directory");
    let file = root.path().join(FILE_NAME);
    let (state, _) = reopen(root.path());
    state.begin(PERSISTED).expect("written");
    let running = fs::read(&file).expect("written");
    state.write_stopped(&stopped(2)).expect("written");
    let stopped = fs::read(&file).expect("written");
    drop(state);
    checked_file::replace(&file, b"ticketing-server state 2\n").expect("written");
    // `None` stands for no file.
    let mut contents = vec![None, Some(fs::read(&file).expect("written"))];
    for good in [running, stopped] {
        for at in (0..good.len()).step_by(7) {
            let mut flipped = good.clone();
            flipped[at] ^= 1;
            contents.extend([Some(good[..at].to_owned()), Some(flipped)]);
        }
    }
    for content in contents {
        match content {
            None => fs::remove_file(&file),
            Some(content) => fs::write(&file, content),
        }
        .expect("the directory is ours");
        let predecessor = reopen(root.path()).1.expect("a run");
        assert_eq!(predecessor.end, RunEnd::Unknown);
        assert_eq!(predecessor.lease_time_left, lease_time(LEASE_SECONDS_MAX));
    }
}

#[test]
fn a_line_that_was_appended_to_the_state_file_does_no_harm() {
    let root = tempfile::tempdir().expect("a directory");
    let (state, _) = reopen(root.path());
    state.begin(PERSISTED).expect("written");
    state.write_stopped(&stopped(2)).expect("written");
    drop(state);
    let file = root.path().join(FILE_NAME);
    let content = [fs::read(&file).expect("written"), b"\n".to_vec()].concat();
    fs::write(&file, content).expect("the directory is ours");
    assert_eq!(reopen(root.path()).1.expect("a run").end, RunEnd::Stopped);
}

#[test]
fn locks_of_another_run_are_not_taken_over() {
    let root = tempfile::tempdir().expect("a directory");
    let locks = root.path().join(FILE_NAME_LOCKS);
    let (state, _) = reopen(root.path());
    state.begin(PERSISTED).expect("written");
    state.write_stopped(&stopped(2)).expect("written");
    let old = fs::read(&locks).expect("written");
    let mut next = stopped(3);
    next.table.apply(Command::RaiseTokenFloor { floor: 1 << 62 }, NOW, &mut drop);
    next.persisted.token_ceiling = 1 << 62;
    state.write_stopped(&next).expect("written");
    drop(state);
    assert_eq!(reopen(root.path()).1.expect("a run").end, RunEnd::Stopped);
    let damaged = [&old[..40], &[9], &old[41..]].concat();
    for content in [&old, &damaged] {
        fs::write(&locks, content).expect("the directory is ours");
        assert_eq!(reopen(root.path()).1.expect("a run").end, RunEnd::Unknown);
    }
    fs::remove_file(&locks).expect("there");
    assert_eq!(reopen(root.path()).1.expect("a run").end, RunEnd::Unknown);
}

#[test]
fn the_tokens_are_known_without_the_locks() {
    let root = tempfile::tempdir().expect("a directory");
    let (state, _) = reopen(root.path());
    state.begin(PERSISTED).expect("written");
    state.write_stopped(&stopped(2)).expect("written");
    drop(state);
    fs::remove_file(root.path().join(FILE_NAME_LOCKS)).expect("there");
    let predecessor = reopen(root.path()).1.expect("a run");
    assert_eq!(predecessor.lease_time_left, lease_time(LEASE_SECONDS_MAX));
    assert_eq!(predecessor.persisted.token_ceiling, PERSISTED.token_ceiling);
}

/// What the first version wrote. It had no checksum.
#[test]
fn the_first_format_is_still_read() {
    let root = tempfile::tempdir().expect("a directory");
    let read = |lease: &str, ceiling: &str, end: &str| {
        let text = format!(
            "ticketing-server state 1\nlease_seconds_max {lease}\ntoken_ceiling {ceiling}\n{end}\n"
        );
        fs::write(root.path().join(FILE_NAME), text).expect("written");
        let Predecessor { persisted, lease_time_left, end, .. } =
            reopen(root.path()).1.expect("a run");
        (persisted.token_ceiling, lease_time_left, end)
    };
    assert_eq!(read("30", "77", "running"), (77, lease_time(30), RunEnd::Crashed));
    let left = Duration::from_millis(1_500);
    assert_eq!(read("30", "77", "clean 1500"), (77, left, RunEnd::Stopped));
    // No server has written these.
    let limit = TOKEN_LIMIT.to_string();
    for (lease, ceiling, end) in [
        ("251", "77", "running"),
        ("30", &limit, "running"),
        ("30", "18446744073709551615", "running"),
        ("30", "77", "clean 281251"),
        ("30", "77", "running\nmore"),
    ] {
        assert_eq!(read(lease, ceiling, end).2, RunEnd::Unknown, "{lease} {ceiling} {end}");
    }
}

const LOG_SETTINGS: OpenSettings<'static> = OpenSettings {
    slot: 0,
    version: Version::NEWEST,
    table: TableLimits { key_count_max: 1, waiters_per_key_max: 1 },
    hash_seed: [7; 16],
    seed: 1,
    log_id: [7; 32],
    sizes: Sizes::USUAL,
    token_floor_min: 0,
    memory_left: &|| usize::MAX,
};

fn leave_log(names: &Names, lease_time_left: Duration, token_floor: u64) {
    let files = NodeFiles::open(names.clone()).expect("a directory of our own");
    let table = LockTable::new([7; 16], LOG_SETTINGS.table);
    let clients = Clients::default();
    let inheritance = Inheritance { table, clients, token_floor, lease_time_left };
    write_new_log(files, &LOG_SETTINGS, inheritance, NOW).expect("written");
}

#[test]
fn of_several_clusters_the_longest_lease_and_the_newest_token_count() {
    // Swap the roles, because either cluster can come first in the directory.
    for fingerprints in [[1, 2], [2, 1]] {
        let root = tempfile::tempdir().expect("a directory");
        let [busy, drained] = fingerprints.map(|byte| Names::new(root.path(), &[byte; 32]));
        leave_log(&busy, lease_time(200), 1 << 50);
        leave_log(&drained, Duration::ZERO, 1 << 51);

        let found = ForeignLocks::of_clusters(root.path()).expect("two clusters");
        assert_eq!((found.time_left, found.token), (lease_time(200), 1 << 51));
        assert_eq!(found.file, busy.marker());
    }
}
