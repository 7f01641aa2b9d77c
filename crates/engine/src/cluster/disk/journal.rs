//! Decides what a node writes next. The disk has one job at a time, and whatever happens meanwhile
//! goes into the next record: that is the group commit.

use super::job::{Job, Outcome, Step};
use super::marker::{Marker, Member, Standing};
use super::record::{Record, Snapshot};
use super::store::Sizes;
use super::sync_times::SyncTimes;
use crate::cluster::log::replica::Replica;
use crate::limits::{DISK_LOOK_PAUSE, DISK_LOOK_PAUSE_WITH_LOCKS, DISK_RETRY_PAUSE, DISK_TIME_MAX};
use crate::requests::histogram::Histogram;
use bytes::Bytes;
use std::time::Duration;
use ticketing_lock_core::{Instant, Stored};
use ticketing_raft_log::{RaftLog, SnapshotMeta, StateMachine, Write};

type Log = RaftLog<Replica>;

/// The next snapshot for the disk.
#[derive(Debug)]
enum Checkpoint {
    None,
    /// It begins at this time, once no snapshot for a peer is in the way.
    Due(Instant),
    /// The replica exports its table in slices.
    Exporting(Snapshot),
    /// The parts before the offset are given to the disk.
    Writing {
        snapshot: Snapshot,
        data: Bytes,
        offset: usize,
    },
}

#[derive(Debug)]
enum Disk {
    Idle,
    /// It has had a job since then.
    Busy(Instant),
    /// A job has failed, and is repeated from this time on.
    Pausing(Job, Instant),
    Retrying(Job),
}

/// What of a node is not on its disk yet.
#[derive(Debug)]
pub(crate) struct Journal {
    slot: u8,
    version: u16,
    sizes: Sizes,
    /// The highest token that a marker or a record has had.
    token_floor: u64,
    restart_count: u64,
    /// The member's running time less the time of this process, in wrapping nanoseconds.
    time_offset: u64,
    member: Option<Member>,
    /// The marker to write before anything else.
    pending_marker: Option<Standing>,
    is_marker_unwritten: bool,
    /// Whether a bootstrapping or resumed member has not written its first record yet.
    is_log_starting: bool,
    /// Whether further records continue what the files have. Otherwise a snapshot comes first.
    can_append: bool,
    /// Whether it is not attached because a record has found no space. That record is still due.
    is_log_full: bool,
    checkpoint: Checkpoint,
    is_snapshot_overdue: bool,
    was_piece_last: bool,
    /// Whether a record is due even if it is empty, and when the last such one was written.
    is_directory_check_due: bool,
    directory_checked_at: Instant,
    is_closing: bool,
    disk: Disk,
    /// Since when no job has succeeded although there was one, and the last error.
    unanswered_since: Option<Instant>,
    error: Option<String>,
    recent_syncs: SyncTimes,
    syncs: Histogram,
}

impl Journal {
    pub(crate) fn new(slot: u8, version: u16, sizes: Sizes, token_floor: u64) -> Self {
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

    /// Continues a log after its last record. The time in which no process ran does not count.
    pub(super) fn resuming(self, member: Member, last: &Record, now: Instant) -> Self {
        Self {
            member: Some(member),
            can_append: true,
            restart_count: last.restart_count,
            time_offset: last.time.as_nanos().wrapping_sub(now.as_nanos()),
            directory_checked_at: now,
            ..self
        }
    }

    /// For a resumed member whose log file has no space for the record of its start.
    pub(super) fn begin_with_snapshot(&mut self, now: Instant) {
        self.can_append = false;
        self.is_log_full = true;
        self.is_log_starting = true;
        self.checkpoint = Checkpoint::Due(now);
    }

    /// Gives up the log, if there is one, and writes this marker.
    pub(crate) fn mark(&mut self, standing: Standing, token_floor: u64) {
        self.token_floor = self.token_floor.max(token_floor);
        self.pending_marker = Some(standing);
        self.is_marker_unwritten = true;
        self.member = None;
        self.can_append = false;
        self.is_log_starting = false;
        self.checkpoint = Checkpoint::None;
        self.is_log_full = false;
    }

    /// Begins the log of a member that bootstraps the cluster.
    pub(crate) fn bootstrap(&mut self, member: Member, now: Instant) {
        self.member = Some(member);
        self.is_log_starting = true;
        self.checkpoint = Checkpoint::Due(now);
    }

    /// The log of an admitted process begins with its first snapshot. An earlier one is void.
    pub(crate) fn join(&mut self, member: Member) {
        self.mark(Standing::Retired, member.beginning.token_floor);
        self.member = Some(member);
    }

    /// Writes the leader's snapshot in place of the log, and of any own snapshot.
    pub(crate) fn install(&mut self, meta: SnapshotMeta, data: Bytes, now: Instant) {
        if self.member.is_some() {
            let snapshot = Snapshot { meta, form: Stored::Untimed, time: self.running_time(now) };
            self.checkpoint = Checkpoint::Writing { snapshot, data, offset: 0 };
            self.can_append = false;
        }
    }

    /// Ends the log with an empty record, so that nothing is in the place that may count as torn.
    pub(crate) fn close(&mut self, log: Option<&mut Log>, replica: &mut Replica) {
        if !std::mem::replace(&mut self.is_closing, true) {
            self.is_directory_check_due = true;
            self.postpone_checkpoint(log, replica, Checkpoint::None);
        }
    }

    /// Whether all is written that can be.
    pub(crate) fn is_closed(&self, log: Option<&Log>) -> bool {
        let is_idle = matches!((&self.disk, &self.checkpoint), (Disk::Idle, Checkpoint::None));
        let has_log = self.can_append || self.is_log_full;
        is_idle && !self.has_job(log) || has_log && self.error.is_some()
    }

    /// Whether no message may leave the node, because the directory does not know its role yet.
    pub(crate) fn is_silent(&self) -> bool {
        self.is_marker_unwritten || self.is_log_starting
    }

    /// Why the directory cannot be written, if it cannot.
    pub(crate) fn fault(&self, now: Instant) -> Option<&str> {
        self.error.as_deref().or(self.is_overdue(now).then_some("the disk does not answer"))
    }

    /// Whether the log has waited too long for a job that hangs or fails.
    pub(crate) fn is_overdue(&self, now: Instant) -> bool {
        self.delay(now) >= DISK_TIME_MAX
    }

    pub(crate) const fn recent_syncs(&self) -> SyncTimes {
        self.recent_syncs
    }

    pub(crate) const fn syncs(&self) -> Histogram {
        self.syncs
    }

    /// How long the disk has not answered.
    pub(crate) fn delay(&self, now: Instant) -> Duration {
        self.unanswered_since.map_or(Duration::ZERO, |since| since.until(now))
    }

    const fn running_time(&self, now: Instant) -> Instant {
        Instant::from_nanos(now.as_nanos().wrapping_add(self.time_offset))
    }

    /// Does what is due by time, and one slice of a snapshot.
    pub(crate) fn tick(&mut self, log: Option<&mut Log>, replica: &mut Replica, now: Instant) {
        self.disk = match std::mem::replace(&mut self.disk, Disk::Idle) {
            // The marker ends the log that the job was for.
            Disk::Pausing(..) if self.pending_marker.is_some() => Disk::Idle,
            Disk::Pausing(job, until) if now >= until => Disk::Retrying(job),
            other => other,
        };

        let has_locks = replica.table().grant_count() > 0;
        let pause = if has_locks { DISK_LOOK_PAUSE_WITH_LOCKS } else { DISK_LOOK_PAUSE };
        self.is_directory_check_due |= now >= self.directory_checked_at.after(pause);

        let Some(log) = log else { return };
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

    /// A second snapshot takes memory. But a transfer takes any time, so the log waits for its end
    /// only while it can do without the snapshot.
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

    /// The next job, if the disk has none. [`Self::finish`] has to follow.
    pub(crate) fn take_job(
        &mut self,
        log: Option<&mut Log>,
        replica: &Replica,
        now: Instant,
    ) -> Option<Job> {
        if !self.has_job(log.as_deref()) {
            return None;
        }
        self.unanswered_since.get_or_insert(now);
        if let Disk::Retrying(job) = std::mem::replace(&mut self.disk, Disk::Busy(now)) {
            return Some(job);
        }
        let slot = self.slot;
        let token_floor = self.token_floor;
        Some(Job(match self.pending_marker.take() {
            Some(standing) => Step::Marker(Marker::new(slot, token_floor, standing)),
            None => self.next_step(log.expect("the other jobs are those of a log"), replica, now),
        }))
    }

    /// Records and the parts of a snapshot take turns.
    fn next_step(&mut self, log: &mut Log, replica: &Replica, now: Instant) -> Step {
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

    /// Takes the result of a job. Returns whether the last write of the log is durable now.
    pub(crate) fn finish(
        &mut self,
        job: Job,
        result: Result<Outcome, String>,
        log: Option<&mut Log>,
        replica: &mut Replica,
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
                // The log can go on without this snapshot, as long as it has space.
                if self.can_append && matches!(job.0, Step::Piece { .. }) {
                    self.unanswered_since = None;
                    self.postpone_checkpoint(log, replica, Checkpoint::Due(retry_at));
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
                self.postpone_checkpoint(log, replica, Checkpoint::None);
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
        // A snapshot that cannot be written stays a fault while records succeed.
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

    /// Lets a snapshot and the other file take what has found no space. If that lacks space too, a
    /// later snapshot is tried: fewer entries follow it.
    fn leave_full_file(&mut self, now: Instant) {
        // The marker ends the log that the job was for.
        if self.pending_marker.is_some() {
            return;
        }
        let mut due_at = now;
        if std::mem::replace(&mut self.is_log_full, true) {
            self.error = Some("no space is left for the next record of the log".into());
            due_at = now.after(DISK_RETRY_PAUSE);
        }
        self.can_append = false;
        if let Checkpoint::None = self.checkpoint {
            self.checkpoint = Checkpoint::Due(due_at);
        }
    }

    /// Drops a snapshot that the log can do without.
    fn postpone_checkpoint(
        &mut self,
        log: Option<&mut Log>,
        replica: &mut Replica,
        next: Checkpoint,
    ) {
        let Some(log) = log else { return };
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
