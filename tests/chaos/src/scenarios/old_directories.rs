//! Directories that lack the newest locks, or that a released commit wrote. Tokens still grow.

use super::in_round;
use super::upgrade::{hold, renew};
use crate::client::Answer;
use crate::clock::now;
use crate::cluster::{Cluster, until_served};
use crate::subject::{Subject, Ticketing};
use crate::{Plan, kept, released};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};
use ticketing_test_servers::releases::{self, STORES_AT_STOP};

const SLOTS: [usize; 3] = [0, 1, 2];
/// A key that is held when the locks are lost.
const KEY: &str = "held";
/// Time limit for a new epoch to grant: the longest lease with its margin, and some to spare.
const NEW_EPOCH_TIME_MAX: Duration = Duration::from_secs(330);
const NEW_EPOCH_POLL: Duration = Duration::from_secs(1);
/// Grants between a backup and its restoration.
const GRANT_COUNT: usize = 20;

/// All nodes are restored from a backup. The later locks are lost, so there is no history to check.
pub(super) fn backup(server: &Path, plan: Plan) -> Result<String, String> {
    let mut cluster = Cluster::new(server, SLOTS.len())?;
    cluster.keep_state()?;
    cluster.start_all()?;
    for round in 0..plan.long_rounds {
        in_round(round, restore(&mut cluster, round))?;
    }
    Ok(format!("tokens grow through {} restorations", plan.long_rounds))
}

fn restore(cluster: &mut Cluster, round: usize) -> Result<(), String> {
    cluster.stop_together(&SLOTS)?;
    cluster.storage.iter().try_for_each(|storage| storage.back_up())?;
    cluster.start_together(&SLOTS)?;
    let mut before = 0;
    for grant in 0..GRANT_COUNT {
        before = cluster.acquire_free(&format!("before-{round}-{grant}"))?;
    }
    cluster.kill_together(&SLOTS)?;
    cluster.storage.iter().try_for_each(|storage| storage.restore())?;
    cluster.start_together(&SLOTS)?;
    let after = cluster.acquire_free(&format!("after-{round}"))?;
    cluster.settled_leader()?;
    if after > before { Ok(()) } else { Err(format!("token {after} was granted after {before}")) }
}

/// Two of three directories are lost, and an operator lets the identity begin again.
pub(super) fn begin_again(server: &Path, _: Plan) -> Result<String, String> {
    let (mut cluster, held) = crashed_with_a_lock(server)?;
    cluster.storage[1..].iter().try_for_each(|storage| storage.remove())?;
    SLOTS.into_iter().try_for_each(|slot| cluster.run(slot, &["cluster", "begin-again"]))?;
    next_epoch(&mut cluster, held)
}

/// The second released commit was stopped in order on all nodes. This one has all its locks, also
/// after a crash.
pub(super) fn stopped_release(server: &Path, plan: Plan) -> Result<String, String> {
    let previous = released::server(STORES_AT_STOP, plan.is_release)?;
    let last_release = released::server(releases::newest(), plan.is_release)?;
    check_version_is_raised(&previous, server, &last_release)?;

    let mut subject = Ticketing::under_load(Cluster::new(&previous, SLOTS.len())?)?;
    subject.settle()?;
    subject.stop(&SLOTS)?;
    subject.cluster.use_server(server);
    subject.start(&SLOTS)?;
    subject.settle()?;
    subject.kill(&SLOTS)?;
    subject.start(&SLOTS)?;
    let lock_count = subject.check_kept()?;
    Ok(format!("{lock_count} of {lock_count} locks kept; {}", subject.finish()?))
}

/// Checks that this server raises a stored cluster's protocol version, even while a node is away.
/// The last release shows the result: it only renews a lease if the log has version 5.
fn check_version_is_raised(old: &Path, server: &Path, last_release: &Path) -> Result<(), String> {
    let majority = &SLOTS[..2];
    let mut cluster = Cluster::new(old, SLOTS.len())?;
    cluster.keep_state()?;
    cluster.start_all()?;
    let lock = hold(&cluster, KEY)?;
    cluster.stop_together(&SLOTS)?;

    cluster.use_server(server);
    cluster.start_together(majority)?;
    cluster.acquire_free("upgraded")?;
    cluster.stop_together(majority)?;

    cluster.use_server(last_release);
    cluster.variables.push(("TICKETING_LONG_HOLDS", "true".into()));
    cluster.start_together(majority)?;
    until_served(|| renew(&cluster, &lock))
}

/// Also returns when the lock was asked for, and its token.
fn crashed_with_a_lock(server: &Path) -> Result<(Cluster, (Instant, u64)), String> {
    let mut cluster = Cluster::new(server, SLOTS.len())?;
    cluster.keep_state()?;
    cluster.start_all()?;
    let held = (now(), cluster.acquire(KEY, kept::LEASE_SECONDS)?);
    cluster.kill_together(&SLOTS)?;
    Ok((cluster, held))
}

/// Starts all nodes. They grant the key again after its lease, with a higher token.
fn next_epoch(cluster: &mut Cluster, (asked, before): (Instant, u64)) -> Result<String, String> {
    cluster.start_together(&SLOTS)?;
    let started = now();
    while started.elapsed() < NEW_EPOCH_TIME_MAX {
        cluster.check_running()?;
        let leader = cluster.leader(NEW_EPOCH_POLL).and_then(|_| cluster.connect());
        if let Ok(Ok(Answer::Granted(after))) = leader.map(|mut open| open.acquire(KEY, 0, 1)) {
            let figures = format!("token {after} after {before}, {:.0?} later", asked.elapsed());
            let is_over = asked.elapsed().as_secs() >= kept::LEASE_SECONDS.into();
            return if is_over && after > before { Ok(figures) } else { Err(figures) };
        }
        sleep(NEW_EPOCH_POLL);
    }
    Err(format!("no grant within {NEW_EPOCH_TIME_MAX:?}; slot 0 logs:\n{}", cluster.log(0)))
}
