//! The leader is killed, stopped or suspended.

use super::{GAP_MAX, LOAD_TIME, REJOIN_TIME_MAX, check_gaps, finish, in_round, rejoin, started};
use crate::client::Answer;
use crate::clock::now;
use crate::cluster::Cluster;
use crate::probe::Probe;
use crate::workload::Workload;
use crate::{Plan, stall};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Longest allowed median of the times without a grant after the leader was killed.
const GAP_MEDIAN_MAX: Duration = Duration::from_millis(500);
/// Longest allowed time without a grant during a planned stop.
const PLANNED_GAP_MAX: Duration = Duration::from_millis(200);
/// How much longer a busy key may take: its holder has to release it at the next leader first.
const BUSY_KEY_FACTOR: u32 = 2;
/// A client that stands still for this long may miss the time in which a stopping node redirects.
pub(super) const STALL_TIME_MIN: Duration = Duration::from_millis(100);
/// Time limit for the resumed leader to reply to earlier requests. It is much longer than needed,
/// because the machine may be busy.
const AWAKE_TIME_MAX: Duration = Duration::from_secs(20);

pub(super) fn kill_leader(server: &Path, plan: Plan) -> Result<String, String> {
    let limits = [GAP_MEDIAN_MAX, GAP_MAX];
    kill_leaders(Cluster::new(server, 3)?, plan, plan.rounds, LOAD_TIME, limits)
}

pub(super) fn kill_durable_leader(server: &Path, plan: Plan) -> Result<String, String> {
    let mut cluster = Cluster::new(server, 3)?;
    cluster.keep_state()?;
    kill_leaders(cluster, plan, plan.rounds, LOAD_TIME, [GAP_MEDIAN_MAX, GAP_MAX])
}

/// Kills the leader in each round, after a pause. The limits are the documented ones for the median
/// and the longest time without a grant.
pub(crate) fn kill_leaders(
    mut cluster: Cluster,
    plan: Plan,
    rounds: usize,
    pause: Duration,
    limits: [Duration; 2],
) -> Result<String, String> {
    cluster.start_all()?;
    let workload = Workload::start(&cluster, plan.hold);
    let (mut free, mut busy) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        sleep(pause);
        let leader = cluster.settled_leader()?;
        let from = now();
        cluster.kill(leader)?;
        sleep(LOAD_TIME);
        free.push(workload.longest_gap(from));
        busy.push(workload.longest_busy_gap(from));
        rejoin(&mut cluster, leader)?;
    }
    let outcome = finish(&cluster, workload)?;
    let check = |name, gaps, factor: u32| {
        let [median_max, max] = limits.map(|limit| plan.limit(limit * factor));
        let named = |text| format!("{name} keys: {text}");
        check_gaps(gaps, median_max, max).map(named).map_err(named)
    };
    Ok(format!("{}; {}; {outcome}", check("free", free, 1)?, check("busy", busy, BUSY_KEY_FACTOR)?))
}

pub(super) fn planned_stop(server: &Path, plan: Plan) -> Result<String, String> {
    let (mut cluster, workload) = started(server, 3, plan)?;
    let mut gaps = Vec::new();
    let mut spare_count = if plan.stall.is_zero() { 0 } else { plan.rounds };
    while gaps.len() < plan.rounds {
        let (stopped, stall) = stall::longest_during(|| stop_leader(&mut cluster, &workload));
        match in_round(gaps.len(), stopped)? {
            (gap, None) => gaps.push(gap),
            (_, Some(failure)) if stall >= STALL_TIME_MIN && spare_count > 0 => {
                println!("the machine stood still for {stall:.0?}; repeating after: {failure}");
                spare_count -= 1;
            }
            (_, Some(failure)) => {
                return in_round(gaps.len(), Err(format!("a request failed: {failure}")));
            }
        }
    }
    let outcome = finish(&cluster, workload)?;
    let max = plan.limit(PLANNED_GAP_MAX);
    Ok(format!("{}; {outcome}", check_gaps(gaps, max, max)?))
}

/// Returns the longest time without a grant, and the first request that failed.
fn stop_leader(
    cluster: &mut Cluster,
    workload: &Workload,
) -> Result<(Duration, Option<String>), String> {
    let leader = cluster.settled_leader()?;
    let (from, failure_count) = (now(), workload.failures().len());
    let code = cluster.terminate(leader)?;
    sleep(LOAD_TIME);
    if code != Some(0) {
        return Err(format!("exit code {code:?}"));
    }
    let failure = workload.failures().get(failure_count).cloned();
    let gap = workload.longest_gap(from);
    rejoin(cluster, leader)?;
    sleep(LOAD_TIME);
    Ok((gap, failure))
}

/// The leader is suspended, another node takes over, and the old leader is resumed.
pub(super) fn suspend_leader(server: &Path, plan: Plan) -> Result<String, String> {
    let (cluster, workload) = started(server, 3, plan)?;
    for round in 0..plan.long_rounds {
        in_round(round, suspend(&cluster, &workload, plan.suspension))?;
    }
    finish(&cluster, workload).map(|outcome| outcome.to_string())
}

fn suspend(cluster: &Cluster, workload: &Workload, suspension: Duration) -> Result<(), String> {
    let leader = cluster.leader(REJOIN_TIME_MAX)?;
    let probe = Probe::start(&cluster.identity, leader, "suspended");
    sleep(LOAD_TIME);
    cluster.signal(leader, "STOP")?;
    let stopped = now();
    sleep(suspension);
    let is_serving = workload.wait_for_grant().is_ok();
    let resumed = now();
    cluster.signal(leader, "CONT")?;
    if !is_serving {
        return Err("the cluster does not work while the leader is suspended".into());
    }
    let is_answered =
        |probe: &Probe| probe.exchanges().iter().any(|exchange| exchange.sent > resumed);
    while !is_answered(&probe) && now() < resumed + AWAKE_TIME_MAX {
        sleep(LOAD_TIME / 50);
    }
    sleep(LOAD_TIME);
    check_resumed(&probe, stopped, resumed)?;
    let status = cluster.status(leader)?;
    if status.role == "leader" {
        return Err("the old leader leads again although no other node has failed".into());
    }
    cluster.leader(REJOIN_TIME_MAX).map(drop)
}

/// Checks the replies that came after the old leader was resumed. It must not grant requests that
/// were sent during the suspension or later. It can only reply that it is not the leader or that
/// the result is unknown, or end the connection because it needs a snapshot to catch up.
fn check_resumed(probe: &Probe, stopped: Instant, resumed: Instant) -> Result<(), String> {
    let exchanges = probe.exchanges();
    let after = exchanges
        .iter()
        .filter(|exchange| exchange.answered > stopped && exchange.answered > resumed);
    let mut count = 0;
    for exchange in after {
        count += 1;
        if exchange.is_granted() && exchange.sent < stopped {
            // A majority may have recorded this request before the suspension.
            continue;
        }
        if !matches!(exchange.answer, None | Some(Answer::Indeterminate | Answer::Moved(_))) {
            return Err(format!("the resumed leader replied {:?}", exchange.answer));
        }
    }
    if count == 0 { Err("the resumed leader did not reply".into()) } else { Ok(()) }
}
