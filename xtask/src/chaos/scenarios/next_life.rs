//! All nodes are killed at once under load. With a majority of the state directories, the same
//! identity begins again when every lease is over. Guarantee `next-life`.

use super::{LOAD_TIME, REJOIN_TIME_MAX, check_gaps, finish, in_round};
use crate::chaos::Plan;
use crate::chaos::cluster::Cluster;
use crate::chaos::workload::{self, Workload};
use crate::clock::now;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::wait_until;

const SLOTS: [usize; 3] = [0, 1, 2];
/// A key that is held at every crash, with a longer lease than all others.
const KEY: &str = "held";
const LEASE_SECONDS: u8 = workload::LEASE_SECONDS + 1;
/// Longest allowed time until it is granted again: the lease with its margin, and 3 s.
const GAP_MAX: Duration = Duration::from_millis(1_125 * LEASE_SECONDS as u64 + 3_000);

pub(super) fn all_directories(server: &Path, plan: Plan) -> Result<String, String> {
    crash_again_and_again(server, plan, |_| None)
}

/// Every other round loses the directory of the leader.
pub(super) fn one_directory_lost(server: &Path, plan: Plan) -> Result<String, String> {
    crash_again_and_again(server, plan, |round| Some(round % 2))
}

/// `lost` returns for a round how many slots after the leader a directory is lost.
fn crash_again_and_again(
    server: &Path,
    plan: Plan,
    lost: fn(usize) -> Option<usize>,
) -> Result<String, String> {
    let mut cluster = Cluster::new(server, SLOTS.len())?;
    cluster.keep_state();
    cluster.start_all()?;
    let workload = Workload::start(&cluster);
    let mut gaps = Vec::new();
    for round in 0..plan.crash_rounds {
        in_round(round, wait_for_directories(&cluster, round + 1))?;
        in_round(round, workload.wait_for_grant())?;
        sleep(LOAD_TIME);
        gaps.push(in_round(round, crash(&mut cluster, lost(round)))?);
    }
    workload.wait_for_grant()?;
    let outcome = finish(&cluster, workload)?;
    let max = plan.limit(GAP_MAX);
    Ok(format!("lease {LEASE_SECONDS} s; {}; {outcome}", check_gaps(gaps, max, max)?))
}

/// After a crash in the first moments of a life, the next one waits for the longest possible lease.
fn wait_for_directories(cluster: &Cluster, life_count: usize) -> Result<(), String> {
    let knows = |slot| cluster.log(slot).matches("knows the leases in use").count() >= life_count;
    let know_all = wait_until(REJOIN_TIME_MAX, || SLOTS.into_iter().all(knows));
    if know_all { Ok(()) } else { Err("a state directory does not record the leases".into()) }
}

/// Kills and starts all nodes right after a grant. Returns the time until the key's next one.
fn crash(cluster: &mut Cluster, lost: Option<usize>) -> Result<Duration, String> {
    let leader = cluster.leader(REJOIN_TIME_MAX)?;
    let asked = now();
    let before = cluster.acquire(KEY, LEASE_SECONDS)?;
    let crashed = now();
    let lost = lost.map(|distance| (leader + distance) % SLOTS.len());
    cluster.crash(&SLOTS, lost.as_slice())?;
    let after = cluster.acquire(KEY, 1)?;
    let granted = now();
    if granted - asked < Duration::from_secs(LEASE_SECONDS.into()) {
        return Err(format!("two holders: granted again after {:.0?}", granted - asked));
    }
    if after <= before {
        return Err(format!("token {after} was granted after {before}"));
    }
    cluster.ask(|leader| leader.release(KEY, after))?;
    Ok(granted - crashed)
}
