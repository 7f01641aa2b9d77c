//! Opens state directories with arbitrary content, for tests and fuzzing.
//!
//! Random bytes never have a valid checksum. So the input changes a valid directory, in most cases
//! before the checksums are computed.

use super::files::{FileId, Files, Side};
use super::job::{Job, Step};
use super::marker::SavedMember;
use super::open::{OpenSettings, open};
use super::record::{HEAD_SIZE_BYTES, Record, Snapshot};
use super::simulated::{Directory, SimulatedFiles};
use super::store::{Sizes, Store};
use crate::cluster::log::batch::Batch;
use crate::cluster::log::replica::Replica;
use crate::peer::ids::GroupId;
use crate::peer::message::EpochStart;
use crate::peer::version::Version;
use bytes::Bytes;
use ticketing_lock_core::{Command, Instant, Owner, SessionId, Stored, TableLimits};
use ticketing_raft_log::limits::ELECTION_TICKS_MAX;
use ticketing_raft_log::{Entry, NodeId, Output, Payload, RaftLog, StateMachine, Write};

/// The number of records that follow the first one in the sample log.
pub(super) const RECORD_COUNT: u64 = 3;
pub(super) const NOW: Instant = Instant::from_nanos(0);
pub(super) const SETTINGS: OpenSettings<'static> = OpenSettings {
    slot: 1,
    version: Version::NEWEST,
    table: TableLimits { key_count_max: 100_000, waiters_per_key_max: 10 },
    hash_seed: [7; 16],
    seed: 1,
    log_id: [9; 32],
    sizes: Sizes { log_bytes: 32 * 1024, piece_bytes: 1024 },
    token_floor_min: 0,
    memory_left: &|| 1 << 26,
};

/// Returns a record, written at second `number`, with one committed entry that acquires a new key.
pub(super) fn record(number: u64) -> Record {
    let mut batch = Batch::default();
    let key = number.to_be_bytes();
    let owner = Owner { session: SessionId::new(1, 1), request_id: number };
    let command =
        Command::Acquire { owner, wait_seconds: 0, lease_seconds: 8, keys: &[&key], since: 0 };
    batch.push(command);
    let payload = Payload::Data(Bytes::copy_from_slice(batch.bytes()));
    let entries = vec![Entry { index: number + 1, term: 2, payload }];
    Record {
        write: Write { term: 2, vote: NodeId::new(1, 0), commit: number + 1, entries },
        time: Instant::from_nanos(number * 1_000_000_000),
        token_last: number,
        restart_count: 0,
        version: Version::NEWEST,
    }
}

/// Returns the jobs that bootstrap a log and then append `RECORD_COUNT` records to it.
pub(super) fn sample() -> Vec<Job> {
    let voters = [0, 1, 2].map(|slot| NodeId::new(1, slot).expect("a slot"));
    let node = voters[usize::from(SETTINGS.slot)];
    let mut log = RaftLog::<Replica>::bootstrap(node, &voters, 1);
    let mut replica = Replica::new(SETTINGS.hash_seed, SETTINGS.table);
    replica.begin_timed_snapshot(NOW);
    let data = replica.continue_snapshot().expect("the table is empty");
    let snapshot = Snapshot { meta: log.pin(), form: Stored::Timed, time: NOW };
    let first = Record { write: log.take_write_after_pin(), ..record(0) };
    let member = SavedMember { group: GroupId(5), node, epoch_start: EpochStart::default() };
    let begin = [
        Step::Piece { offset: 0, bytes: data.clone() },
        Step::Switch { record: first, snapshot, data, member },
    ];
    let records =
        (1..=RECORD_COUNT).map(|at| Step::Record { record: record(at), checks_directory: false });
    begin.into_iter().chain(records).map(Job).collect()
}

/// Runs `jobs` on an empty simulated directory, and returns its files and the store.
pub(super) fn written(jobs: &[Job]) -> (SimulatedFiles, Store<SimulatedFiles>) {
    let files = SimulatedFiles::new(Directory::default());
    let (mut store, _) = open(files.clone(), &SETTINGS, NOW).expect("an empty directory");
    for job in jobs {
        store.run(job).expect("the disk works");
    }
    (files, store)
}

/// Opens a corrupted directory. The first input byte chooses what the remaining bytes replace: the
/// marker, the snapshot, the content of the last record, or a part of a log file.
///
/// # Panics
/// If the content breaks the reader or the log.
pub(crate) fn exercise(bytes: &[u8]) {
    let Some((choice, rest)) = bytes.split_first() else { return };
    let mut jobs = sample();
    for Job(step) in &mut jobs {
        match (choice % 4, step) {
            (1, Step::Piece { bytes: data, .. } | Step::Switch { data, .. }) => {
                *data = Bytes::copy_from_slice(rest);
            }
            (2, Step::Record { record, .. }) if record.token_last == RECORD_COUNT => {
                let content = [&[0; HEAD_SIZE_BYTES], rest].concat().into();
                let Some((decoded, _)) = Record::decode(&content) else { return };
                *record = decoded;
            }
            _ => {}
        }
    }
    let (mut files, _) = written(&jobs);
    match (choice % 4, rest) {
        (0, _) => {
            let format = u32::from(choice / 4 % 4).to_be_bytes();
            let content = [&format, rest].concat();
            let marker = [&content[..], blake3::hash(&content).as_bytes()].concat();
            files.directory().set(FileId::Marker, Some(marker));
        }
        (3, [high, low, rest @ ..]) => {
            let side = Side::BOTH[usize::from(choice / 4 % 2)];
            let offset = u64::from(u16::from_be_bytes([*high, *low]));
            files.write(FileId::Log(side), offset, rest).expect("the disk works");
        }
        _ => {}
    }
    let resumed = open(files, &SETTINGS, NOW).ok().and_then(|(_, startup)| startup.resumed);
    if let Some(mut resumed) = resumed {
        resumed.replica.table().check_invariants();
        for _ in 0..ELECTION_TICKS_MAX {
            resumed.log.tick(&mut resumed.replica, &mut Output::default());
        }
    }
}
