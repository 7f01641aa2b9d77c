//! A durable single server under load is killed, or loses its power. It grants again at once, and
//! has every lock that it had granted, its long hold and the order of its waiters.

use super::recovery::cell;
use super::{check_gaps, in_round};
use crate::Plan;
use crate::client::{Answer, Connection, Request};
use crate::clock::now;
use crate::cluster::Cluster;
use crate::etcd::Etcd;
use crate::line::{Line, WAITER_COUNT};
use crate::subject::{Subject, Ticketing};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::Duration;
use ticketing_test_servers::{Identity, Syncs};

const SLOTS: [usize; 1] = [0];
const ROUND_COUNT_MIN: usize = 3;
/// Longest allowed time from the start of the process to a grant.
const GAP_MAX: Duration = Duration::from_secs(1);
const HOLD_KEY: &str = "long-hold";
/// A full run lasts several times as long.
const HOLD_LEASE_SECONDS: u8 = 15;
/// Acquires that are sent at once, and the size of their keys. Their record has many sectors.
const BATCH_COUNT: usize = 100;
const KEY_SIZE_BYTES: usize = 128;
/// Duration of such batches before a crash.
const BATCH_TIME: Duration = Duration::from_millis(50);
/// Time in which the server writes a record whose sync hangs.
const HANG_TIME: Duration = Duration::from_millis(20);

pub(super) fn killed(server: &Path, plan: Plan) -> Result<String, String> {
    let figures = measure(Cluster::new(server, 1)?, plan, |subject, _| subject.kill(&SLOTS))?;
    if !plan.has_etcd {
        return Ok(figures);
    }
    Ok(format!("{figures}\n  etcd: {}", kill_etcd(plan).map_err(|error| format!("etcd: {error}"))?))
}

/// Every other cut comes during a sync for certain, and the others at any moment.
pub(super) fn power_cut(server: &Path, plan: Plan) -> Result<String, String> {
    let (mut torn_count, mut stored_count, mut lost_count) = (0, 0, 0);
    let figures = measure(Cluster::on_disks(server, 1, plan)?, plan, |subject, round| {
        if round.is_multiple_of(2) {
            subject.storage(0).set_syncs(Syncs::Hang)?;
            sleep(HANG_TIME);
        }
        subject.kill(&SLOTS)?;
        subject.storage(0).set_syncs(Syncs::Work)?;
        let sectors = subject.storage(0).cut_power_and_tear(round as u64)?;
        torn_count += usize::from(sectors.stored_count > 0 && sectors.lost_count > 0);
        stored_count += sectors.stored_count;
        lost_count += sectors.lost_count;
        Ok(())
    })?;
    // The few rounds of a short run may all miss a write.
    if torn_count == 0 && plan.crash_rounds >= crate::FULL.crash_rounds {
        return Err("no power cut has torn a write".into());
    }
    Ok(format!(
        "{figures}; {torn_count} cuts tore a write, {lost_count} of {} unsynced sectors lost",
        stored_count + lost_count
    ))
}

/// `crash` gets the number of the round.
fn measure(
    mut cluster: Cluster,
    plan: Plan,
    mut crash: impl FnMut(&mut Ticketing, usize) -> Result<(), String>,
) -> Result<String, String> {
    let on = |name| (name, "true".to_owned());
    let grant = ("TICKETING_ON_MISSING_STATE", "grant".to_owned());
    cluster.variables = vec![on("TICKETING_DURABLE"), on("TICKETING_LONG_HOLDS"), grant];
    let mut subject = Ticketing::under_load(cluster)?;
    let hold = subject.cluster.acquire(HOLD_KEY, HOLD_LEASE_SECONDS)?;
    renew(&subject.cluster, hold)?;
    // Later processes renew it only if they know that it is a long hold, and start only if they
    // find the record of an earlier run.
    subject.cluster.variables = vec![on("TICKETING_DURABLE")];
    let (mut gaps, mut lock_count) = (Vec::new(), 0);
    for round in 0..round_count(plan) {
        let recovered = recover(&mut subject, round, hold, &mut crash);
        let (gap, kept_count) = in_round(round, recovered)?;
        gaps.push(gap);
        lock_count += kept_count;
    }
    subject.cluster.check_running()?;
    let outcome = subject.workload.finish()?;
    let (figures, max) = (summary(&mut gaps, lock_count), plan.limit(GAP_MAX));
    let waiter_count = gaps.len() * WAITER_COUNT as usize;
    check_gaps(gaps, max, max)?;
    Ok(format!("{figures}, and the long hold; {waiter_count} waiters in order; {outcome}"))
}

/// Returns the time until a grant, and the number of locks that were checked.
fn recover(
    subject: &mut Ticketing,
    round: usize,
    hold: u64,
    crash: &mut impl FnMut(&mut Ticketing, usize) -> Result<(), String>,
) -> Result<(Duration, usize), String> {
    subject.settle()?;
    let line = Line::form(&subject.cluster, format!("line-{round}"))?;
    let (identity, is_over) = (subject.cluster.identity.clone(), AtomicBool::new(false));
    scope(|scope| {
        scope.spawn(|| send_batches(&identity, round, &is_over));
        sleep(BATCH_TIME);
        let crashed = crash(subject, round);
        is_over.store(true, Ordering::Relaxed);
        crashed
    })?;
    let gap = restart(subject)?;
    renew(&subject.cluster, hold)?;
    line.check(&subject.cluster)?;
    Ok((gap, subject.check_kept()?))
}

/// Takes free keys, and leaves them to their short leases.
fn send_batches(identity: &Identity, round: usize, is_over: &AtomicBool) {
    let Ok(mut server) = Connection::open(identity, 0) else { return };
    for first in (0..).step_by(BATCH_COUNT).take_while(|_| !is_over.load(Ordering::Relaxed)) {
        let key = |number: usize| format!("{:-<KEY_SIZE_BYTES$}", format!("{round}-{number}"));
        let keys: Vec<_> = (first..).take(BATCH_COUNT).map(key).collect();
        if server.acquire_all(&keys, 1).is_err() {
            return;
        }
    }
}

fn renew(cluster: &Cluster, token: u64) -> Result<(), String> {
    let renewal = [Request::Renew { key: HOLD_KEY, token }];
    let rival = cluster.ask(|server| server.acquire(HOLD_KEY, 0, 1))?;
    match (rival, cluster.ask(|server| Ok(server.call_all(&renewal)?[0]))?) {
        (Answer::TimedOut, Answer::Renewed) => Ok(()),
        answers => Err(format!("a rival and the renewal of the long hold got {answers:?}")),
    }
}

fn kill_etcd(plan: Plan) -> Result<String, String> {
    let (mut etcd, mut gaps, mut lock_count) = (Etcd::under_load(1)?, Vec::new(), 0);
    for _ in 0..round_count(plan) {
        etcd.settle()?;
        etcd.kill(&SLOTS)?;
        gaps.push(restart(&mut etcd)?);
        lock_count += etcd.check_kept()?;
    }
    Ok(summary(&mut gaps, lock_count))
}

/// Returns the time from the start of the process to a grant.
fn restart(subject: &mut dyn Subject) -> Result<Duration, String> {
    let started = now();
    subject.start(&SLOTS)?;
    subject.wait_for_grant().map(|()| started.elapsed())
}

fn round_count(plan: Plan) -> usize {
    plan.crash_rounds.max(ROUND_COUNT_MIN)
}

fn summary(gaps: &mut [Duration], lock_count: usize) -> String {
    gaps.sort_unstable();
    let (times, count) = (cell(gaps), gaps.len());
    format!("a grant after {times} (median / longest of {count}); all {lock_count} locks kept")
}
