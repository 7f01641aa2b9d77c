//! Disks that hang, are full or slow, and state directories that vanish or have much to store.

use super::{LOAD_TIME, REJOIN_TIME_MAX, check_gaps, in_round};
use crate::client::{Answer, Connection, Request};
use crate::clock::now;
use crate::cluster::Cluster;
use crate::subject::{Subject, Ticketing};
use crate::{Plan, kept};
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::{Storage, Syncs, wait_until};

const SLOTS: [usize; 3] = [0, 1, 2];
/// Longest allowed time without a grant while the leader's disk fails.
const GAP_MAX: Duration = Duration::from_secs(2);
/// About the time from the start of all processes to the first leader.
const FIRST_START_TIME: Duration = Duration::from_millis(300);
const SLOW: Syncs = Syncs::Slow { milliseconds: 400 };
/// Longest allowed time from the start of nodes with many keys to a grant.
const LARGE_START_TIME_MAX: Duration = Duration::from_secs(3);
/// Requests sent before their replies are read.
const BATCH_COUNT: usize = 500;
const LONG_KEY_SIZE_BYTES: usize = 128;
/// Two logs of 16 MiB, and room for their last records and for two snapshots of a small table.
const DIRECTORY_SIZE_BYTES_MAX: u64 = 48_000_000;
/// The size of all keys that go through the log.
const TRAFFIC_BYTES: u64 = 4 * DIRECTORY_SIZE_BYTES_MAX;

/// The power is cut during the first start, a little later in each round. It finishes by itself.
pub(super) fn first_start(server: &Path, plan: Plan) -> Result<String, String> {
    let interrupt = |delay| {
        let mut cluster = Cluster::on_disks(server, SLOTS.len(), plan)?;
        cluster.start_together(&SLOTS)?;
        sleep(delay);
        cluster.kill_together(&SLOTS)?;
        cluster.storage.iter().try_for_each(Storage::cut_power)?;
        cluster.start_all()?;
        cluster.acquire_free("first")
    };
    for round in 1..=plan.slow_rounds {
        let share = round as f64 / (plan.slow_rounds + 1) as f64;
        in_round(round - 1, interrupt(FIRST_START_TIME.mul_f64(share)))?;
    }
    Ok(format!("{} interrupted first starts have finished", plan.slow_rounds))
}

pub(super) fn leader_hangs(server: &Path, plan: Plan) -> Result<String, String> {
    fail_leaders(server, plan, Syncs::Hang)
}

pub(super) fn leader_full(server: &Path, plan: Plan) -> Result<String, String> {
    fail_leaders(server, plan, Syncs::Full)
}

/// After each fault, a power cut shows that the node has not acknowledged what its disk lacks.
fn fail_leaders(server: &Path, plan: Plan, syncs: Syncs) -> Result<String, String> {
    let mut subject = Ticketing::under_load(Cluster::on_disks(server, SLOTS.len(), plan)?)?;
    let mut gaps = Vec::new();
    for round in 0..plan.long_rounds {
        gaps.push(in_round(round, fail_leader(&mut subject, syncs))?);
    }
    let max = plan.limit(GAP_MAX);
    Ok(format!("{}; {}", check_gaps(gaps, max, max)?, subject.finish()?))
}

fn fail_leader(subject: &mut Ticketing, syncs: Syncs) -> Result<Duration, String> {
    let leader = subject.settle()?;
    let from = now();
    subject.storage(leader).set_syncs(syncs)?;
    sleep(LOAD_TIME);
    let gap = subject.workload.longest_gap(from);
    subject.wait_for_grant()?;
    subject.storage(leader).set_syncs(Syncs::Work)?;
    subject.settle()?;
    // Only this node and one other are left to decide, and after the cut, to remember.
    let [away, other] = [1, 2].map(|distance| (leader + distance) % SLOTS.len());
    subject.kill(&[away])?;
    subject.wait_for_grant()?;
    subject.kill(&[leader, other])?;
    SLOTS.into_iter().try_for_each(|slot| subject.cut_power(slot))?;
    subject.start(&[leader, away])?;
    subject.check_kept()?;
    subject.start(&[other])?;
    subject.wait_ready(other).map(|()| gap)
}

/// All disks are slow. The cluster still replaces a leader, and comes back after a power cut.
pub(super) fn all_slow(server: &Path, plan: Plan) -> Result<String, String> {
    let mut subject = Ticketing::under_load(Cluster::on_disks(server, SLOTS.len(), plan)?)?;
    SLOTS.into_iter().try_for_each(|slot| subject.storage(slot).set_syncs(SLOW))?;
    let leader = subject.settle()?;
    subject.kill(&[leader])?;
    let killed = now();
    subject.wait_for_grant()?;
    let replaced = killed.elapsed();
    subject.start(&[leader])?;
    subject.settle()?;
    subject.kill(&SLOTS)?;
    SLOTS.into_iter().try_for_each(|slot| subject.cut_power(slot))?;
    let started = now();
    subject.start(&SLOTS)?;
    subject.wait_for_grant()?;
    let restarted = started.elapsed();
    subject.check_kept()?;
    Ok(format!(
        "{SLOW:?}: a grant {replaced:.1?} after the leader's end, {restarted:.1?} after a power \
         cut; {}",
        subject.finish()?
    ))
}

/// All nodes are stopped in order while their disks are full, and started when there is room again.
pub(super) fn all_full(server: &Path, plan: Plan) -> Result<String, String> {
    let mut subject = Ticketing::under_load(Cluster::on_disks(server, SLOTS.len(), plan)?)?;
    subject.settle()?;
    SLOTS.into_iter().try_for_each(|slot| subject.storage(slot).set_syncs(Syncs::Full))?;
    sleep(LOAD_TIME);
    subject.cluster.check_running()?;
    for slot in SLOTS {
        subject.cluster.terminate(slot)?;
        subject.storage(slot).set_syncs(Syncs::Work)?;
        subject.cut_power(slot)?;
    }
    subject.start(&SLOTS)?;
    let lock_count = subject.check_kept()?;
    Ok(format!("{lock_count} of {lock_count} locks kept; {}", subject.finish()?))
}

/// All directories are emptied or removed under the running nodes. None exits, and they write their
/// directories again, so that a crash of all loses no lock afterwards.
pub(super) fn emptied(server: &Path, plan: Plan) -> Result<String, String> {
    let mut subject = Ticketing::under_load(Cluster::new(server, SLOTS.len())?)?;
    let mut lock_count = 0;
    for round in 0..plan.long_rounds {
        lock_count += in_round(round, empty_all(&mut subject, round))?;
    }
    Ok(format!("{lock_count} of {lock_count} locks kept; {}", subject.finish()?))
}

fn empty_all(subject: &mut Ticketing, round: usize) -> Result<usize, String> {
    subject.settle()?;
    for (slot, storage) in subject.cluster.storage.iter().enumerate() {
        if (slot + round).is_multiple_of(2) { storage.empty() } else { storage.remove() }?;
    }
    let is_written = wait_until(REJOIN_TIME_MAX, || subject.cluster.storage.iter().all(has_marker));
    subject.cluster.check_running()?;
    if !is_written {
        return Err(format!("a directory is not written again within {REJOIN_TIME_MAX:?}"));
    }
    subject.settle()?;
    subject.kill(&SLOTS)?;
    subject.start(&SLOTS)?;
    subject.check_kept()
}

fn has_marker(storage: &Storage) -> bool {
    let files = storage.files().unwrap_or_default();
    let mut names = files.iter().filter_map(|file| file.file_name()?.to_str());
    names.any(|name| name.starts_with("member-"))
}

/// Far more goes through the log than a directory may hold. Its snapshots survive a power cut.
pub(super) fn bounded(server: &Path, plan: Plan) -> Result<String, String> {
    let mut subject = Ticketing::under_load(Cluster::on_disks(server, SLOTS.len(), plan)?)?;
    let keys: Vec<_> = (0..BATCH_COUNT).map(|key| format!("{key:0LONG_KEY_SIZE_BYTES$}")).collect();
    let (mut traffic_bytes, mut largest_bytes) = (0, 0);
    while traffic_bytes < TRAFFIC_BYTES {
        // Without a history, which would be as large as the traffic.
        let leader = Connection::open(&subject.cluster.identity, subject.leader()?);
        let Ok(mut leader) = leader else { continue };
        while let Some(size_bytes) = take_and_release(&mut leader, &keys) {
            traffic_bytes += size_bytes;
            for storage in &subject.cluster.storage {
                largest_bytes = largest_bytes.max(storage.size_bytes()?);
            }
            if traffic_bytes >= TRAFFIC_BYTES {
                break;
            }
        }
        subject.wait_for_grant()?;
    }
    let [traffic, largest] = [traffic_bytes, largest_bytes].map(|bytes| bytes / 1_000_000);
    let figures = format!("a directory has at most {largest} MB after {traffic} MB of keys");
    if largest_bytes > DIRECTORY_SIZE_BYTES_MAX {
        return Err(format!("{figures}; the limit is {DIRECTORY_SIZE_BYTES_MAX} bytes"));
    }
    subject.kill(&SLOTS)?;
    SLOTS.into_iter().try_for_each(|slot| subject.cut_power(slot))?;
    subject.start(&SLOTS)?;
    subject.check_kept()?;
    Ok(format!("{figures}; {}", subject.finish()?))
}

/// Returns the size of the keys in the requests that took effect, or `None` if none did.
fn take_and_release(leader: &mut Connection, keys: &[String]) -> Option<u64> {
    let acquires: Vec<_> =
        keys.iter().map(|key| Request::Acquire { key, wait: 0, lease: 1 }).collect();
    let answers = leader.call_all(&acquires).ok()?;
    let releases = keys.iter().zip(answers).filter_map(|(key, answer)| match answer {
        Answer::Granted(token) => Some(Request::Release { key, token }),
        _ => None,
    });
    let count = leader.call_all(&releases.collect::<Vec<_>>()).ok()?.len();
    (count > 0).then_some((2 * count * LONG_KEY_SIZE_BYTES) as u64)
}

/// All nodes are killed while they hold many keys.
pub(super) fn large_start(server: &Path, plan: Plan) -> Result<String, String> {
    let mut cluster = Cluster::new(server, SLOTS.len())?;
    cluster.keep_state()?;
    cluster.start_all()?;
    let mut leader = cluster.connect()?;
    for first in (0..plan.key_count).step_by(BATCH_COUNT) {
        let keys: Vec<_> = (first..).take(BATCH_COUNT).map(|key| format!("{key:032}")).collect();
        match leader.acquire_all(&keys, kept::LEASE_SECONDS) {
            Ok(count) if count == BATCH_COUNT as u64 => {}
            other => return Err(format!("after {first} keys, a batch had {other:?} grants")),
        }
    }
    cluster.kill_together(&SLOTS)?;
    let started = now();
    cluster.start_together(&SLOTS)?;
    cluster.acquire_free("afterwards")?;
    let time = started.elapsed();
    let lock_count = cluster.status(cluster.leader(REJOIN_TIME_MAX)?)?.state.locks;
    let figures = format!("a grant after {time:.2?}, with {lock_count} keys held");
    let time_max = plan.limit(LARGE_START_TIME_MAX);
    if lock_count < plan.key_count || time > time_max {
        return Err(format!("{figures}; expected {} keys within {time_max:?}", plan.key_count));
    }
    Ok(figures)
}
