//! What a start makes of files that are torn, damaged, or not of this program.

use super::fuzzing::{NOW, RECORD_COUNT, SETTINGS, exercise, record, sample, written};
use super::job::Step;
use super::log_space::LogSpace;
use super::marker::Marker;
use super::record::{BLOCK_SIZE_BYTES, HEAD_SIZE_BYTES, Record};
use super::simulated::{Directory, SimulatedFiles};
use super::*;
use crate::peer::version::Version;
use crate::requests::Clients;
use std::time::Duration;
use ticketing_lock_core::{LockTable, lease_time};
use ticketing_test_models::network::Random;

const LOG: FileId = FileId::Log(Side::First);
const WHOLE: Finding = Finding::Resumed { grant_count: RECORD_COUNT as usize };
const ALL_FILES: [FileId; 5] = [
    FileId::Marker,
    LOG,
    FileId::Log(Side::Second),
    FileId::Snapshot(Side::First),
    FileId::Snapshot(Side::Second),
];

fn finding(files: &SimulatedFiles) -> Finding {
    open(files.clone(), &SETTINGS, NOW).expect("it starts").1.finding
}

fn contents(files: &SimulatedFiles) -> [Option<Vec<u8>>; 5] {
    ALL_FILES.map(|file| files.directory().content(file).map(Vec::from))
}

fn changed(file: FileId, change: impl FnOnce(&mut Vec<u8>)) -> SimulatedFiles {
    let (files, _) = written(&sample());
    let mut content = files.directory().content(file).expect("written").to_vec();
    change(&mut content);
    files.directory().set(file, Some(content));
    files
}

fn append(store: &mut Store<SimulatedFiles>, record: Record) -> std::io::Result<Outcome> {
    store.run(&Job(Step::Record { record, checks_directory: false }))
}

#[test]
fn leases_go_on_from_the_time_of_their_records() {
    let (files, _) = written(&sample());
    for restart_count in 1..4 {
        let (_, startup) = open(files.clone(), &SETTINGS, NOW).expect("it starts");
        let resumed = startup.resumed.expect("a member");
        assert_eq!((startup.finding, resumed.restart_count), (WHOLE, restart_count));
        // The first one began two seconds before the last record.
        let left = lease_time(8) - Duration::from_secs(RECORD_COUNT - 1);
        assert_eq!(resumed.replica.table().next_deadline(), Some(NOW.after(left)));
    }
}

#[test]
fn the_wait_for_old_leases_is_not_reported_as_a_lock() {
    let inheritance = Inheritance {
        table: LockTable::new([7; 16], SETTINGS.table),
        clients: Clients::default(),
        token_floor: 1,
        lease_time_left: Duration::from_secs(9),
    };
    let (files, _) = written(&[]);
    let files = write_new_log(files, &SETTINGS, inheritance, NOW).expect("the disk works");
    assert_eq!(finding(&files), Finding::Resumed { grant_count: 0 });
}

#[test]
fn the_time_of_a_record_without_entries_counts_against_the_leases() {
    let (files, mut store) = written(&sample());
    let mut idle = record(RECORD_COUNT + 1);
    idle.write.entries.clear();
    idle.write.commit -= 1;
    append(&mut store, idle).expect("the disk works");
    let resumed = open(files, &SETTINGS, NOW).expect("it starts").1.resumed.expect("a member");
    let left = lease_time(8) - Duration::from_secs(RECORD_COUNT);
    assert_eq!(resumed.replica.table().next_deadline(), Some(NOW.after(left)));
}

#[test]
fn entries_beyond_the_commit_index_are_kept_and_not_applied() {
    let (files, mut store) = written(&sample());
    let mut record = record(RECORD_COUNT + 1);
    record.write.commit -= 1;
    append(&mut store, record).expect("the disk works");
    let (_, startup) = open(files, &SETTINGS, NOW).expect("it starts");
    let log = startup.resumed.expect("a member").log.status();
    assert_eq!((startup.finding, log.applied + 1), (WHOLE, log.last));
}

#[test]
fn a_flipped_bit_is_damage_except_in_the_last_record() {
    let is_damage = |files: &SimulatedFiles| {
        let before = contents(files);
        matches!(finding(files), Finding::Damaged(_)) && contents(files) == before
    };
    for number in 0..=RECORD_COUNT as usize {
        for at in 0..HEAD_SIZE_BYTES + 20 {
            let files = changed(LOG, |log| log[number * BLOCK_SIZE_BYTES + at] ^= 1);
            if number == RECORD_COUNT as usize {
                assert_eq!(finding(&files), Finding::Resumed { grant_count: number - 1 });
            } else {
                assert!(is_damage(&files), "record {number}, byte {at}");
            }
        }
    }
    for (file, size) in [(FileId::Marker, 512), (FileId::Snapshot(Side::First), 44)] {
        for at in (0..size).step_by(7) {
            assert!(is_damage(&changed(file, |bytes| bytes[at] ^= 1)), "{file:?}, byte {at}");
        }
    }
}

#[test]
fn a_missing_or_short_file_is_damage() {
    for file in &ALL_FILES[1..4] {
        let short = changed(*file, |bytes| bytes.truncate(bytes.len() / 30));
        let (missing, _) = written(&sample());
        missing.directory().set(*file, None);
        for files in [short, missing] {
            assert!(matches!(finding(&files), Finding::Damaged(_)), "{file:?}");
        }
    }
}

/// The files begin with space for ten records.
#[test]
fn a_log_file_that_is_shorter_than_it_was_is_damage_at_every_size() {
    let (files, mut store) = written(&sample());
    for number in RECORD_COUNT + 1..16 {
        append(&mut store, record(number)).expect("the disk works");
        for file in Side::BOTH.map(FileId::Log) {
            let whole = files.directory().content(file).expect("written").to_vec();
            for size in (0..whole.len()).step_by(BLOCK_SIZE_BYTES / 2).chain([whole.len() - 1]) {
                let mut copy = files.directory().clone();
                copy.set(file, Some(whole[..size].into()));
                let found = finding(&SimulatedFiles::new(copy));
                assert!(matches!(found, Finding::Damaged(_)), "{number}: {size} of {file:?}");
            }
        }
    }
    assert_eq!(finding(&files), Finding::Resumed { grant_count: 15 });
}

/// The jobs that begin the other log file after the sample, with a snapshot of this size.
fn switch(size_bytes: usize) -> [Job; 2] {
    let Job(Step::Switch { record, snapshot, member, .. }) = sample().remove(1) else {
        unreachable!("the second job begins the log");
    };
    let data = bytes::Bytes::from(vec![0; size_bytes]);
    let piece = Step::Piece { offset: 0, bytes: data.clone() };
    [piece, Step::Switch { record, snapshot, data, member }].map(Job)
}

#[test]
fn a_power_cut_while_a_log_file_grows_or_shrinks_leaves_none_shorter_than_the_marker_says() {
    let records =
        (4..12).map(|at| Job(Step::Record { record: record(at), checks_directory: false }));
    let jobs: Vec<_> = records.chain([100_000, 0, 0].into_iter().flat_map(switch)).collect();
    for (fuse, seed) in (0..).flat_map(|fuse| (0..4).map(move |seed| (fuse, seed))) {
        let ((mut files, mut store), mut random) = (written(&sample()), Random::new(seed));
        files.faults().fuse = Some(fuse);
        let is_done = jobs.iter().all(|job| store.run(job).is_ok());
        files.cut_power(|| random.below(3) < seed);
        let space = LogSpace::new(files.directory().marker().expect("whole"));
        assert!(!space.is_truncated(&mut files).expect("readable"), "after {fuse} changes");
        if is_done {
            return assert!(space.size_bytes(Side::Second) < 100_000, "it has shrunk");
        }
    }
}

/// The jobs that go on in the second log file after the sample.
fn second_file() -> Vec<Job> {
    sample().into_iter().take(3).collect()
}

fn with_zeros(files: &SimulatedFiles, file: FileId) -> SimulatedFiles {
    let mut copy = files.directory().clone();
    copy.set(file, copy.content(file).map(|content| vec![0; content.len()]));
    SimulatedFiles::new(copy)
}

#[test]
fn zeros_in_place_of_the_log_file_in_use_are_damage() {
    let (mut files, _) = written(&[sample(), second_file()].concat());
    let (whole, in_use) = (Finding::Resumed { grant_count: 1 }, FileId::Log(Side::Second));
    assert_eq!(finding(&with_zeros(&files, LOG)), whole, "the other file is not needed");
    assert!(matches!(finding(&with_zeros(&files, in_use)), Finding::Damaged(_)));

    // Earlier releases do not name the first record. A start adds it.
    let marker = files.directory().marker().expect("whole");
    Marker { first_sequence: 0, ..marker }.write(&mut files).expect("the disk works");
    assert_eq!(finding(&files), whole);
    assert!(matches!(finding(&with_zeros(&files, in_use)), Finding::Damaged(_)));
}

#[test]
fn neither_a_power_cut_nor_an_error_while_the_other_log_file_begins_is_damage() {
    let jobs = second_file();
    for (fuse, seed) in (0..).flat_map(|fuse| (0..4).map(move |seed| (fuse, seed))) {
        let ((files, mut store), mut random) = (written(&sample()), Random::new(seed));
        files.faults().fuse = Some(fuse);
        let done_count = jobs.iter().take_while(|job| store.run(job).is_ok()).count();
        files.faults().fuse = None;
        let cut = SimulatedFiles::new(files.directory().clone());
        cut.cut_power(|| random.below(3) < seed);
        assert!(matches!(finding(&cut), Finding::Resumed { .. }), "after {fuse} changes");

        for job in &jobs[done_count..] {
            store.run(job).expect("the disk works");
        }
        files.cut_power(|| false);
        assert_eq!(finding(&files), Finding::Resumed { grant_count: 1 }, "after {fuse} changes");
        if done_count == jobs.len() {
            return;
        }
    }
}

#[test]
fn a_log_file_without_a_snapshot_stops_at_twice_its_space() {
    let (files, mut store) = written(&sample());
    let is_refused = |at: &u64| append(&mut store, record(*at)).expect("works") == Outcome::NoSpace;
    assert_eq!((RECORD_COUNT + 1..99).find(is_refused), Some(20));
    assert_eq!(files.directory().content(LOG).map(<[u8]>::len), Some(20 * BLOCK_SIZE_BYTES));
    assert_eq!(finding(&files), Finding::Resumed { grant_count: 19 });
}

#[test]
fn a_spare_snapshot_file_that_was_removed_is_made_again_durably() {
    let (files, _) = written(&sample());
    files.directory().set(FileId::Snapshot(Side::Second), None);
    let (mut store, _) = open(files.clone(), &SETTINGS, NOW).expect("it starts");
    assert!(contents(&files)[4].is_some(), "it has its space");
    for job in &sample()[..2] {
        store.run(job).expect("the disk works");
    }
    files.cut_power(|| false);
    assert_eq!(finding(&files), Finding::Resumed { grant_count: 0 });
}

#[test]
fn a_marker_without_sizes_gets_them_at_the_start() {
    let without_sizes = |size_bytes| {
        let mut files = changed(LOG, |log| log.truncate(size_bytes));
        let marker = files.directory().marker().expect("whole");
        Marker { log_sizes: [0; 2], ..marker }.write(&mut files).expect("the disk works");
        files
    };
    let least = SETTINGS.sizes.log_bytes as usize;
    assert!(matches!(finding(&without_sizes(least - 1)), Finding::Damaged(_)));
    let files = without_sizes(least + 1);
    assert_eq!(finding(&files), WHOLE);
    files.directory().cut_log(Side::First, |_| least as u64);
    assert!(matches!(finding(&files), Finding::Damaged(_)));
}

#[test]
fn a_file_that_is_cut_while_in_use_is_given_up() {
    for file in &ALL_FILES[..4] {
        let (mut files, mut store) = written(&sample());
        let size_bytes = files.size(*file).expect("readable").expect("written");
        files.truncate(*file, size_bytes / 30).expect("the disk works");
        let look = Job(Step::Record { record: record(RECORD_COUNT + 1), checks_directory: true });
        assert_eq!(store.run(&look).expect("the disk works"), Outcome::Moved, "{file:?}");
        assert_eq!(finding(&files), Finding::NoLog);
    }
}

#[test]
fn a_record_that_was_only_in_the_cache_is_durable_after_the_start() {
    let (files, mut store) = written(&sample());
    files.faults().do_syncs_fail = true;
    append(&mut store, record(RECORD_COUNT + 1)).expect_err("the sync fails");
    files.faults().do_syncs_fail = false;
    let all = Finding::Resumed { grant_count: RECORD_COUNT as usize + 1 };
    assert_eq!(finding(&files), all);
    files.cut_power(|| false);
    assert_eq!(finding(&files), all);
}

#[test]
fn a_marker_that_was_only_in_the_cache_is_durable_after_the_start() {
    let jobs = sample();
    for fuse in 0.. {
        let (files, mut store) = written(&jobs[..1]);
        files.faults().fuse = Some(fuse);
        let is_done = store.run(&jobs[1]).is_ok();
        files.faults().fuse = None;
        let first = finding(&files);
        files.cut_power(|| false);
        assert_eq!(finding(&files), first, "after {fuse} changes");
        if is_done {
            return assert_eq!(first, Finding::Resumed { grant_count: 0 });
        }
    }
}

#[test]
fn a_job_is_whole_when_it_is_repeated_after_a_failed_sync() {
    let jobs = sample();
    let (files, mut store) = written(&[]);
    for job in &jobs {
        files.faults().do_syncs_fail = true;
        store.run(job).expect_err("the sync fails");
        files.faults().do_syncs_fail = false;
        store.run(job).expect("the disk works");
    }
    files.cut_power(|| false);
    assert_eq!(finding(&files), WHOLE);
}

/// An earlier version empties the marker when it joins. A second upgrade must not find the member.
#[test]
fn a_log_without_its_marker_is_void() {
    for marker in [None, Some(Vec::new())] {
        let (files, _) = written(&sample());
        files.directory().set(FileId::Marker, marker);
        let (_, startup) = open(files, &SETTINGS, NOW).expect("it starts");
        assert!(startup.finding == Finding::NoLog && startup.history.was_member);
    }
}

#[test]
fn the_records_of_an_earlier_log_do_not_count() {
    let (files, _) = written(&sample());
    files.directory().set(FileId::Marker, None);
    let settings = OpenSettings { log_id: [8; 32], ..SETTINGS };
    let (mut store, _) = open(files.clone(), &settings, NOW).expect("it starts");
    let old = contents(&files)[1].clone();
    for job in &sample()[..2] {
        store.run(job).expect("the disk works");
    }
    files.directory().set(FileId::Log(Side::Second), old);
    assert_eq!(finding(&files), Finding::Resumed { grant_count: 0 });
}

#[test]
fn a_newer_version_a_read_error_and_too_little_memory_change_nothing() {
    let newer_marker = changed(FileId::Marker, |marker| {
        marker.truncate(480);
        marker[3] += 1;
        marker.extend(*blake3::hash(marker).as_bytes());
    });
    let (newer_log, mut store) = written(&sample());
    let newer = Record { version: Version(SETTINGS.version.0 + 1), ..record(RECORD_COUNT + 1) };
    append(&mut store, newer).expect("the disk works");
    let (unreadable, _) = written(&sample());
    unreadable.faults().do_reads_fail = true;
    type IsExpected = fn(&OpenError) -> bool;
    let cases: [(_, usize, IsExpected); 4] = [
        (newer_marker, 1 << 20, |error| matches!(error, OpenError::Newer(FileId::Marker))),
        (newer_log, 1 << 20, |error| matches!(error, OpenError::Newer(LOG))),
        (unreadable, 1 << 20, |error| matches!(error, OpenError::Io(_))),
        (written(&sample()).0, 512, |error| matches!(error, OpenError::Memory(LOG))),
    ];
    for (files, memory_left, is_expected) in cases {
        let (before, memory_left) = (contents(&files), &|| memory_left);
        let opened = open(files.clone(), &OpenSettings { memory_left, ..SETTINGS }, NOW);
        let error = opened.err().expect("refused");
        assert!(is_expected(&error) && contents(&files) == before, "{error:?}");
    }
}

#[test]
fn the_directory_of_another_slot_is_neither_used_nor_given_up() {
    let (mut files, _) = written(&sample());
    let before = contents(&files);
    let (_, startup) =
        open(files.clone(), &OpenSettings { slot: 2, ..SETTINGS }, NOW).expect("it starts");
    assert_eq!(startup.finding, Finding::OtherSlot(SETTINGS.slot));
    assert!(matches!(permit(&mut files, 2, 0), Err(OpenError::Slot(1))));
    assert_eq!(contents(&files), before);
}

#[test]
fn a_permit_has_the_newest_token_or_the_clock() {
    for (unix_milliseconds, floor) in [(0, RECORD_COUNT), (1, 1 << 20)] {
        let mut files = changed(FileId::Snapshot(Side::First), Vec::clear);
        assert_eq!(permit(&mut files, SETTINGS.slot, unix_milliseconds).expect("its own"), floor);
        let (_, startup) = open(files, &SETTINGS, NOW).expect("it starts");
        assert_eq!(startup.history.permit.map(|permit| permit.token_floor), Some(floor));
    }
}

/// The directories that a cluster of commit 672a9c0 has left for slot 1.
fn of_version_4(case: &str) -> SimulatedFiles {
    let (marker, life): (&[u8], &[u8]) = match case {
        "stopped" => (include_bytes!("testdata/stopped.member"), include_bytes!("testdata/life")),
        _ => (&[], include_bytes!("testdata/life")),
    };
    let mut directory = Directory::default();
    directory.set(FileId::Marker, Some(marker.into()));
    directory.set(FileId::Life, Some(life.into()));
    SimulatedFiles::new(directory)
}

#[test]
fn a_power_cut_at_any_write_of_an_import_loses_nothing() {
    let whole = finding(&of_version_4("stopped"));
    assert!(matches!(whole, Finding::Resumed { grant_count: 1.. }));
    for (fuse, seed) in (0..40).flat_map(|fuse| (0..4).map(move |seed| (fuse, seed))) {
        let (files, mut random) = (of_version_4("stopped"), Random::new(seed));
        files.faults().fuse = Some(fuse);
        let is_done = open(files.clone(), &SETTINGS, NOW).is_ok();
        assert!(is_done || fuse < 39, "not every write is interrupted");
        files.faults().fuse = None;
        files.cut_power(|| random.below(3) < seed);
        assert_eq!(finding(&files), whole, "after {fuse} changes, seed {seed}");
        assert!(files.has_member() && files.directory().content(FileId::Life).is_none());
    }
}

#[test]
fn another_identity_learns_how_long_the_leases_may_run_and_changes_nothing() {
    let left = |mut files: SimulatedFiles| {
        let before = contents(&files);
        let locks = foreign::logged_locks(&mut files, [1; 16], SETTINGS.memory_left);
        assert_eq!(contents(&files), before);
        locks.map(|(left, _)| left)
    };
    assert_eq!(left(written(&[]).0), Some(Duration::ZERO));
    assert_eq!(left(written(&sample()[..2]).0), Some(Duration::ZERO));
    let mut idle = record(RECORD_COUNT + 2);
    (idle.write.entries, idle.write.commit) = (Vec::new(), RECORD_COUNT + 1);
    let (files, mut store) = written(&sample());
    append(&mut store, idle).expect("the disk works");
    assert_eq!(left(files), Some(lease_time(8) - Duration::from_secs(2)));

    let mut uncommitted = record(1);
    uncommitted.write.commit -= 1;
    let (files, mut store) = written(&sample()[..2]);
    append(&mut store, uncommitted).expect("the disk works");
    assert_eq!(left(files), Some(lease_time(8)));

    let stopped = left(of_version_4("stopped")).expect("its locks are saved");
    assert!((Duration::from_secs(1)..lease_time(250)).contains(&stopped));
    let mut permitted = written(&sample()[..2]).0;
    permit(&mut permitted, SETTINGS.slot, 1).expect("its own");
    for unknown in [of_version_4("crashed"), changed(LOG, Vec::clear), permitted] {
        assert_eq!(left(unknown), None);
    }
}

#[test]
fn a_life_file_counts_after_a_delay_and_never_beside_a_marker() {
    let crashed = of_version_4("crashed");
    let (_, StartupState { history, .. }) =
        open(crashed.clone(), &SETTINGS, NOW).expect("it starts");
    assert!(history.permit.is_some() && history.next_epoch_from > NOW);

    let life = crashed.directory().content(FileId::Life).map(Vec::from);
    let damaged = changed(LOG, Vec::clear);
    damaged.directory().set(FileId::Life, life);
    assert_eq!(open(damaged, &SETTINGS, NOW).expect("it starts").1.history.permit, None);
}

#[test]
fn no_content_breaks_the_reader() {
    let mut last = Vec::new();
    record(RECORD_COUNT).encode(None, 0, &SETTINGS.log_id, &mut last);
    let size = usize::from(last[19]);
    let marker = include_bytes!("testdata/stopped.member");
    let samples = [
        [&[4], &marker[4..marker.len() - 32]].concat(),
        [&[2], &last[HEAD_SIZE_BYTES..HEAD_SIZE_BYTES + size]].concat(),
    ];
    for seed in 0..300 {
        let mut random = Random::new(seed);
        let mut input = samples[seed as usize % 2].clone();
        for _ in 0..random.below(3) {
            let at = random.below(input.len() as u64) as usize;
            input[at] = random.number() as u8;
        }
        exercise(&input);
    }
}
