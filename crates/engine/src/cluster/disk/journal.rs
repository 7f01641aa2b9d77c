//! Decides what a node writes to disk next. Only one job runs at a time, and all changes that
//! arrive meanwhile go into the next record (group commit).

use super::job::{Job, Outcome, Step};
use super::marker::{Marker, MarkerState, SavedMember};
use super::record::{Record, Snapshot};
use super::store::Sizes;
use super::sync_times::SyncTimes;
use crate::cluster::log::replica::Replica;
use crate::cluster::membership::member::Member;
use crate::limits::{DISK_LOOK_PAUSE, DISK_LOOK_PAUSE_WITH_LOCKS, DISK_RETRY_PAUSE, DISK_TIME_MAX};
use crate::marks::mark;
use crate::peer::version::Version;
use crate::requests::statistics::histogram::Histogram;
use bytes::Bytes;
use std::time::Duration;
use ticketing_lock_core::{Instant, Stored};
use ticketing_raft_log::{RaftLog, SnapshotMeta, StateMachine, Write};

type Log = RaftLog<Replica>;

/// The progress of the next snapshot to be written to disk.
#[derive(Debug)]
enum Checkpoint {
    None,
    /// The export should start at this time. It may be delayed while another snapshot is being
    /// exported for a peer or sent to it.
    Due(Instant),
    /// The replica is serialising its lock table, one slice per tick.
    Exporting(Snapshot),
    /// The snapshot is being written. The bytes before `offset` have been handed out as jobs.
    Writing {
        snapshot: Snapshot,
        data: Bytes,
        offset: usize,
    },
}

#[derive(Debug)]
enum Disk {
    Idle,
    /// A job has been running since this time.
    Busy(Instant),
    /// The job has failed, and will be retried at the given time.
    Pausing(Job, Instant),
    Retrying(Job),
}

/// Tracks what a node still has to write to disk, and turns it into jobs.
#[derive(Debug)]
pub(crate) struct Journal {
    slot: u8,
    version: Version,
    sizes: Sizes,
    /// The token floor for the next marker job. Each log record raises it to the latest token.
    token_floor: u64,
    restart_count: u64,
    /// Nanoseconds to add (wrapping) to this process's clock to get the member's total running time
    /// across restarts.
    time_offset: u64,
    member: Option<SavedMember>,
    /// The marker to write before anything else.
    pending_marker: Option<MarkerState>,
    is_marker_unwritten: bool,
    /// Whether a bootstrapping or resumed member has not written its first record yet.
    is_log_starting: bool,
    /// Whether new records can be appended to the log on disk. If not, a snapshot must be written
    /// first.
    can_append: bool,
    /// Whether appending has stopped because a record didn't fit. The content of that record still
    /// has to be written.
    is_log_full: bool,
    checkpoint: Checkpoint,
    is_snapshot_overdue: bool,
    was_piece_last: bool,
    /// Whether to check that the files are still in place when writing the next record. If set, a
    /// record is written even if it is empty.
    is_directory_check_due: bool,
    directory_checked_at: Instant,
    is_closing: bool,
    disk: Disk,
    /// Since when the node has been waiting for a disk job to succeed, including any retries. A
    /// failed snapshot piece ends the wait if the log can continue without that snapshot.
    unanswered_since: Option<Instant>,
    error: Option<String>,
    recent_syncs: SyncTimes,
    syncs: Histogram,
}

impl Journal {
    pub(crate) fn new(slot: u8, version: Version, sizes: Sizes, token_floor: u64) -> Self {
        Self {
            slot,
            version,
            sizes,
            token_floor,
            restart_count: 0,
            time_offset: 0,
            member: None,
            pending_marker: None,
            is_marker_unwritten: false,
            is_log_starting: false,
            can_append: false,
            is_log_full: false,
            checkpoint: Checkpoint::None,
            is_snapshot_overdue: false,
            was_piece_last: false,
            is_directory_check_due: false,
            directory_checked_at: Instant::from_nanos(0),
            is_closing: false,
            disk: Disk::Idle,
            unanswered_since: None,
            error: None,
            recent_syncs: SyncTimes::default(),
            syncs: Histogram::default(),
        }
    }

    /// Continues an existing log after its `last` record. The member's running time resumes from
    /// that record, so downtime doesn't count.
    pub(super) fn resuming(self, member: SavedMember, last: &Record, now: Instant) -> Self {
        Self {
            member: Some(member),
            can_append: true,
            restart_count: last.restart_count,
            time_offset: last.time.as_nanos().wrapping_sub(now.as_nanos()),
            directory_checked_at: now,
            ..self
        }
    }

    /// Schedules a snapshot and a switch to the other log file. Used when a resumed member's log
    /// file is too full for the record of its restart.
    pub(super) fn begin_with_snapshot(&mut self, now: Instant) {
        mark!(LogFileFullAtStart);
        self.can_append = false;
        self.is_log_full = true;
        self.is_log_starting = true;
        self.checkpoint = Checkpoint::Due(now);
    }

    /// Abandons the log, if there is one, and schedules a write of the marker with the given state.
    pub(crate) fn mark(&mut self, state: MarkerState, token_floor: u64) {
        self.token_floor = self.token_floor.max(token_floor);
        self.pending_marker = Some(state);
        self.is_marker_unwritten = true;
        self.member = None;
        self.can_append = false;
        self.is_log_starting = false;
        self.checkpoint = Checkpoint::None;
        self.is_log_full = false;
    }

    /// Begins the log of a member that bootstraps the cluster.
    pub(crate) fn bootstrap(&mut self, member: SavedMember, now: Instant) {
        self.member = Some(member);
        self.is_log_starting = true;
        self.checkpoint = Checkpoint::Due(now);
    }

    /// Abandons any earlier log when this process is admitted as `member`. The new log starts with
    /// the first snapshot from the leader.
    pub(crate) fn join(&mut self, member: SavedMember) {
        self.mark(MarkerState::Retired, member.epoch_start.token_floor);
        self.member = Some(member);
    }

    /// Schedules a write of the leader's snapshot, which replaces the log and any local snapshot in
    /// progress.
    pub(crate) fn install(&mut self, meta: SnapshotMeta, data: Bytes, now: Instant) {
        if self.member.is_some() {
            let snapshot = Snapshot { meta, form: Stored::Untimed, time: self.running_time(now) };
            self.checkpoint = Checkpoint::Writing { snapshot, data, offset: 0 };
            self.can_append = false;
        }
    }

    /// Schedules an empty final record for shutdown. Recovery discards an invalid last record as a
    /// torn write, so acknowledged entries shouldn't be left in that position.
    pub(crate) fn close(&mut self, member: Option<&mut Member>) {
        if !std::mem::replace(&mut self.is_closing, true) {
            self.is_directory_check_due = true;
            self.postpone_checkpoint(member, Checkpoint::None);
        }
    }

    /// Whether shutdown can proceed: either everything is written, or the node has a log and a disk
    /// error is outstanding.
    pub(crate) fn is_closed(&self, log: Option<&Log>) -> bool {
        let is_idle = matches!((&self.disk, &self.checkpoint), (Disk::Idle, Checkpoint::None));
        let has_log = self.can_append || self.is_log_full;
        is_idle && !self.has_job(log) || has_log && self.error.is_some()
    }

    /// Whether outgoing messages must be held back, because a new marker, or the first record after
    /// a bootstrap or restart, isn't durable yet.
    pub(crate) fn is_silent(&self) -> bool {
        self.is_marker_unwritten || self.is_log_starting
    }

    /// The reason why the state directory can't be written, or `None` if the disk is healthy.
    pub(crate) fn fault(&self, now: Instant) -> Option<&str> {
        self.error.as_deref().or(self.is_overdue(now).then_some("the disk is not responding"))
    }

    /// Whether the node has been waiting for its disk for at least `DISK_TIME_MAX`.
    pub(crate) fn is_overdue(&self, now: Instant) -> bool {
        self.delay(now) >= DISK_TIME_MAX
    }

    pub(crate) const fn recent_syncs(&self) -> SyncTimes {
        self.recent_syncs
    }

    pub(crate) const fn syncs(&self) -> Histogram {
        self.syncs
    }

    /// How long the node has been waiting for a disk job to succeed. Zero if it isn't waiting.
    pub(crate) fn delay(&self, now: Instant) -> Duration {
        self.unanswered_since.map_or(Duration::ZERO, |since| since.until(now))
    }

    const fn running_time(&self, now: Instant) -> Instant {
        Instant::from_nanos(now.as_nanos().wrapping_add(self.time_offset))
    }

    /// Schedules the retries, directory checks and snapshots that are due, and exports one slice of
    /// the snapshot in progress.
    pub(crate) fn tick(&mut self, member: Option<&mut Member>, now: Instant) {
        self.disk = match std::mem::replace(&mut self.disk, Disk::Idle) {
            // Don't retry the job, because the pending marker supersedes it.
            Disk::Pausing(..) if self.pending_marker.is_some() => Disk::Idle,
            Disk::Pausing(job, until) if now >= until => Disk::Retrying(job),
            other => other,
        };

        let has_locks = member.as_ref().is_some_and(|own| own.replica.table().grant_count() > 0);
        let pause = if has_locks { DISK_LOOK_PAUSE_WITH_LOCKS } else { DISK_LOOK_PAUSE };
        self.is_directory_check_due |= now >= self.directory_checked_at.after(pause);

        let Some(Member { log, replica, .. }) = member else { return };
        log.set_disk_delay(self.delay(now));

        if matches!(self.checkpoint, Checkpoint::Due(at) if now >= at) && self.may_export(log) {
            replica.begin_timed_snapshot(now);
            let time = self.running_time(now);
            self.checkpoint =
                Checkpoint::Exporting(Snapshot { meta: log.pin(), form: Stored::Timed, time });
        }
        if let Checkpoint::Exporting(snapshot) = &self.checkpoint
            && let Some(data) = replica.continue_snapshot()
        {
            self.checkpoint = Checkpoint::Writing { snapshot: snapshot.clone(), data, offset: 0 };
        }
    }

    /// Whether a snapshot for the disk may start now. To avoid holding two snapshots in memory, it
    /// normally waits for a transfer to a peer. But a transfer can take arbitrarily long, so an
    /// urgent snapshot only waits until the peer's snapshot has been exported.
    fn may_export(&self, log: &Log) -> bool {
        let can_wait = self.can_append && !self.is_snapshot_overdue;
        !(log.is_making_snapshot() || can_wait && log.has_snapshot_for_peer())
    }

    #[inline]
    pub(crate) fn has_job(&self, log: Option<&Log>) -> bool {
        match self.disk {
            Disk::Busy(_) | Disk::Pausing(..) => false,
            Disk::Retrying(_) => true,
            Disk::Idle => {
                self.pending_marker.is_some()
                    || matches!(self.checkpoint, Checkpoint::Writing { .. })
                    || log.is_some_and(|log| self.wants_record(log))
            }
        }
    }

    const fn wants_record(&self, log: &Log) -> bool {
        self.can_append && (self.is_directory_check_due || log.wants_write())
    }

    /// Returns the next job, if there is one and the disk is free. The caller must report its
    /// result with [`Self::finish`].
    pub(crate) fn take_job(&mut self, member: Option<&mut Member>, now: Instant) -> Option<Job> {
        if !self.has_job(member.as_ref().map(|member| &member.log)) {
            return None;
        }
        self.unanswered_since.get_or_insert(now);
        if let Disk::Retrying(job) = std::mem::replace(&mut self.disk, Disk::Busy(now)) {
            return Some(job);
        }
        let slot = self.slot;
        let token_floor = self.token_floor;
        Some(Job(match self.pending_marker.take() {
            Some(state) => Step::Marker(Marker::new(slot, token_floor, state)),
            None => self.next_step(member.expect("the other jobs are those of a log"), now),
        }))
    }

    /// Chooses the next write, alternating between log records and snapshot pieces if both are
    /// pending.
    fn next_step(&mut self, member: &mut Member, now: Instant) -> Step {
        let Member { log, replica, .. } = member;
        let is_record_next = std::mem::take(&mut self.was_piece_last) && self.wants_record(log);
        match std::mem::replace(&mut self.checkpoint, Checkpoint::None) {
            Checkpoint::Writing { snapshot, data, offset } if offset == data.len() => {
                self.can_append = true;
                self.is_directory_check_due |= self.is_closing;
                let record = self.record(log.take_write_after_pin(), replica, now);
                let member = self.member.expect("only a member has a snapshot");
                Step::Switch { record, snapshot, data, member }
            }
            Checkpoint::Writing { snapshot, data, offset } if !is_record_next => {
                let end = data.len().min(offset + self.sizes.piece_bytes);
                let bytes = data.slice(offset..end);
                self.checkpoint = Checkpoint::Writing { snapshot, data, offset: end };
                self.was_piece_last = true;
                Step::Piece { offset: offset as u64, bytes }
            }
            checkpoint => {
                self.checkpoint = checkpoint;
                let checks_directory = self.is_directory_check_due;
                self.is_directory_check_due = self.is_closing && log.wants_write();
                if checks_directory {
                    self.directory_checked_at = now;
                }
                Step::Record {
                    record: self.record(log.take_write(), replica, now),
                    checks_directory,
                }
            }
        }
    }

    fn record(&mut self, write: Write, replica: &Replica, now: Instant) -> Record {
        let token_last = replica.table().token_last();
        self.token_floor = self.token_floor.max(token_last);
        let Self { restart_count, version, .. } = *self;
        Record { write, time: self.running_time(now), token_last, restart_count, version }
    }

    /// Handles the result of a job. Returns whether the job has made a Raft log write durable.
    pub(crate) fn finish(
        &mut self,
        job: Job,
        result: Result<Outcome, String>,
        member: Option<&mut Member>,
        now: Instant,
    ) -> bool {
        let Disk::Busy(since) = std::mem::replace(&mut self.disk, Disk::Idle) else {
            unreachable!("the disk had this job");
        };

        let retry_at = now.after(DISK_RETRY_PAUSE);
        let outcome = match result {
            Ok(outcome) => outcome,
            Err(error) => {
                self.error = Some(error);
                // The snapshot can wait, as long as the log file has space for more records.
                if self.can_append && matches!(job.0, Step::Piece { .. }) {
                    self.unanswered_since = None;
                    self.postpone_checkpoint(member, Checkpoint::Due(retry_at));
                } else {
                    self.disk = Disk::Pausing(job, retry_at);
                }
                return false;
            }
        };

        let wants_snapshot = match outcome {
            Outcome::Done { wants_snapshot, is_snapshot_overdue } => {
                self.is_snapshot_overdue = is_snapshot_overdue;
                wants_snapshot
            }
            Outcome::Moved => {
                mark!(LogFilesMoved);
                self.postpone_checkpoint(member, Checkpoint::None);
                self.can_append = false;
                self.is_log_full = false;
                self.unanswered_since = None;
                self.checkpoint = self.member.map_or(Checkpoint::None, |_| Checkpoint::Due(now));
                return false;
            }
            Outcome::NoSpace => {
                self.leave_full_file(now);
                return false;
            }
        };
        if self.is_log_full && matches!(job.0, Step::Piece { .. }) {
            return false;
        }

        self.unanswered_since = None;
        self.is_log_full = false;
        // Keep the error while a snapshot is outstanding, even if records can be written.
        if !wants_snapshot {
            self.error = None;
        } else if self.can_append && matches!(self.checkpoint, Checkpoint::None) && !self.is_closing
        {
            self.checkpoint = Checkpoint::Due(now);
        }

        match job.0 {
            Step::Marker(_) => self.is_marker_unwritten = self.pending_marker.is_some(),
            Step::Piece { .. } => {}
            Step::Record { .. } => self.record_sync_time(since.until(now), now),
            Step::Switch { .. } => self.is_log_starting = false,
        }
        matches!(job.0, Step::Record { .. } | Step::Switch { .. })
    }

    /// Handles a record that didn't fit, by scheduling a snapshot and a switch to the other log
    /// file. If that file lacks space too, this retries with a later snapshot, which leaves fewer
    /// entries to write after it.
    fn leave_full_file(&mut self, now: Instant) {
        // The pending marker abandons this log anyway.
        if self.pending_marker.is_some() {
            return;
        }
        let mut due_at = now;
        if std::mem::replace(&mut self.is_log_full, true) {
            self.error = Some("no space left for the next log record".into());
            due_at = now.after(DISK_RETRY_PAUSE);
        }
        self.can_append = false;
        if let Checkpoint::None = self.checkpoint {
            self.checkpoint = Checkpoint::Due(due_at);
        }
    }

    /// Abandons the snapshot in progress and sets the checkpoint state to `next`. Does nothing if
    /// the log can't continue without that snapshot.
    fn postpone_checkpoint(&mut self, member: Option<&mut Member>, next: Checkpoint) {
        let Some(Member { log, replica, .. }) = member else { return };
        if !self.can_append {
            return;
        }

        if let Checkpoint::Exporting(_) = std::mem::replace(&mut self.checkpoint, next) {
            replica.abandon_snapshot();
        }
        log.unpin();
    }

    fn record_sync_time(&mut self, time: Duration, now: Instant) {
        self.syncs.record(time.as_nanos() as u64);
        self.recent_syncs.add(time, now);
    }
}

#[cfg(test)]
impl Journal {
    /// Panics if the state is inconsistent. `member` is `None` if the process has no log to keep.
    pub(crate) fn check_invariants(&self, member: Option<&Member>) {
        let has_checkpoint = !matches!(self.checkpoint, Checkpoint::None);
        let has_log = self.can_append || self.is_log_full || self.is_log_starting || has_checkpoint;
        assert!(self.member.is_some() || !has_log, "an abandoned log is still written");
        assert!(self.pending_marker.is_none() || self.is_silent(), "messages overtake the marker");
        let is_idle = matches!(self.disk, Disk::Idle);
        assert!(is_idle || self.unanswered_since.is_some(), "a hanging disk would go unnoticed");

        if let Some(Member { log, replica, epoch, .. }) = member {
            let saved = self.member.map(|saved| (saved.group, saved.node));
            assert_eq!(saved, Some((epoch.group(), log.id())), "the disk has another member");
            if let Checkpoint::Exporting(_) = self.checkpoint {
                assert!(replica.table().has_snapshot_in_progress(), "an export has lost its table");
            }
        }
    }
}
