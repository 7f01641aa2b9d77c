//! Nodes with state directories are stopped in order, several at once. No lock is lost, and they go
//! on as the same members.

use super::{GAP_MAX, LOAD_TIME, REJOIN_TIME_MAX, check_gaps, finish, in_round};
use crate::Plan;
use crate::client::Answer;
use crate::clock::now;
use crate::cluster::Cluster;
use crate::workload::Workload;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

/// How long the nodes are down.
const DOWN: Duration = Duration::from_secs(3);
/// A key that is held all the time, and its lease.
const KEY: &str = "held";
const LEASE_SECONDS: u8 = 250;

pub(super) fn two_of_three(server: &Path, plan: Plan) -> Result<String, String> {
    stop_and_start(server, plan.long_rounds, plan, |round| vec![round % 3, (round + 1) % 3])
}

pub(super) fn all(server: &Path, plan: Plan) -> Result<String, String> {
    stop_and_start(server, plan.long_rounds, plan, |_| vec![0, 1, 2])
}

fn stop_and_start(
    server: &Path,
    rounds: usize,
    plan: Plan,
    choose: impl Fn(usize) -> Vec<usize>,
) -> Result<String, String> {
    let mut cluster = Cluster::new(server, 3)?;
    cluster.keep_state()?;
    cluster.start_all()?;
    let workload = Workload::start(&cluster, plan.hold);
    let token = cluster.acquire(KEY, LEASE_SECONDS)?;
    let mut gaps = Vec::new();
    for round in 0..rounds {
        sleep(LOAD_TIME);
        gaps.push(in_round(round, restart(&mut cluster, &workload, &choose(round)))?);
    }
    match cluster.ask(|leader| leader.release(KEY, token)) {
        Ok(Answer::Released) => {}
        other => return Err(format!("the lock was lost: its release was answered {other:?}")),
    }
    let outcome = finish(&cluster, workload)?;
    let max = plan.limit(GAP_MAX);
    Ok(format!("{}; {outcome}", check_gaps(gaps, max, max)?))
}

/// Stops these nodes at the same time and starts them again. Returns the longest time without a
/// grant since then.
fn restart(
    cluster: &mut Cluster,
    workload: &Workload,
    slots: &[usize],
) -> Result<Duration, String> {
    slots.iter().try_for_each(|slot| cluster.signal(*slot, "TERM"))?;
    for slot in slots {
        let code = cluster.terminate(*slot)?;
        if code != Some(0) {
            return Err(format!("slot {slot}: exit code {code:?}"));
        }
    }
    sleep(DOWN);
    slots.iter().try_for_each(|slot| cluster.start(*slot))?;
    let returned = now();
    sleep(LOAD_TIME * 2);
    let gap = workload.longest_gap(returned);
    for slot in 0..cluster.slot_count() {
        cluster.wait_ready(slot, REJOIN_TIME_MAX)?;
        let status = cluster.status(slot)?;
        if status.voters.values().any(|generation| *generation > 1) {
            return Err(format!("a node did not go on as the same member: {status:?}"));
        }
    }
    match cluster.ask(|leader| leader.acquire(KEY, 0, 1)) {
        Ok(Answer::TimedOut) => Ok(gap),
        other => Err(format!("the key is held, but the answer was {other:?}")),
    }
}
