//! Every node is killed and replaced, one after another.

use super::{GAP_MAX, LOAD_TIME, REJOIN_TIME_MAX, check_gaps, finish, in_round, rejoin, started};
use crate::Plan;
use crate::clock::now;
use crate::cluster::Cluster;
use crate::status::Status;
use crate::workload::Workload;
use std::collections::BTreeMap;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::wait_until;

pub(super) fn three(server: &Path, plan: Plan) -> Result<String, String> {
    rolling(server, 3, plan)
}

pub(super) fn five(server: &Path, plan: Plan) -> Result<String, String> {
    rolling(server, 5, plan)
}

fn rolling(server: &Path, slot_count: usize, plan: Plan) -> Result<String, String> {
    let (mut cluster, workload) = started(server, slot_count, plan)?;
    let mut gaps = Vec::new();
    let mut generations = voters(&cluster)?;
    for round in 0..plan.slow_rounds {
        let replaced = replace_all(&mut cluster, &workload, &mut gaps);
        let after = in_round(round, replaced.and_then(|()| voters(&cluster)))?;
        if after.iter().any(|(slot, generation)| generations.get(slot) >= Some(generation)) {
            return Err(format!("voters {generations:?} became {after:?}"));
        }
        generations = after;
    }
    let outcome = finish(&cluster, workload)?;
    let max = plan.limit(GAP_MAX);
    Ok(format!("{}; {outcome}", check_gaps(gaps, max, max)?))
}

/// Starting a new process is the only manual step.
fn replace_all(
    cluster: &mut Cluster,
    workload: &Workload,
    gaps: &mut Vec<Duration>,
) -> Result<(), String> {
    for slot in 0..cluster.slot_count() {
        let from = now();
        cluster.kill(slot)?;
        rejoin(cluster, slot)?;
        sleep(LOAD_TIME);
        gaps.push(workload.longest_gap(from));
    }
    Ok(())
}

/// Returns the generation of each slot's voter. Each slot must have exactly one.
fn voters(cluster: &Cluster) -> Result<BTreeMap<usize, u32>, String> {
    wait_until(REJOIN_TIME_MAX, || current_voters(cluster).is_ok());
    current_voters(cluster)
}

fn current_voters(cluster: &Cluster) -> Result<BTreeMap<usize, u32>, String> {
    let slots = 0..cluster.slot_count();
    let leader = slots.map(|slot| cluster.status(slot)).find(|status| match status {
        Ok(Status { role, .. }) => role == "leader",
        Err(_) => true,
    });
    let status = leader.ok_or("the cluster has no leader")??;
    let is_whole = status.voters.len() == cluster.slot_count();
    if !is_whole || status.other_member_count > 0 || status.is_replacing {
        return Err(format!("not every slot has exactly one voter: {status:?}"));
    }
    Ok(status.voters)
}
