//! The nodes of a cluster are upgraded from the previous version, one after another.

use super::{GAP_MAX, LOAD_TIME, REJOIN_TIME_MAX, check_gaps, finish, in_round, rejoin};
use crate::chaos::client::{Answer, Connection};
use crate::chaos::cluster::Cluster;
use crate::chaos::workload::Workload;
use crate::chaos::{Plan, previous};
use crate::clock::now;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::wait_until;

/// Time in which an admitted process would have become a voter.
const REFUSAL_TIME: Duration = Duration::from_secs(2);

/// The leader is upgraded first in one round, and last in the next.
pub(super) fn upgrade(server: &Path, plan: Plan) -> Result<String, String> {
    let previous = previous::server(server)?;
    let mut gaps = Vec::new();
    let mut outcomes = String::new();
    for round in 0..plan.long_rounds.max(2) {
        let outcome = upgrade_all(&previous, server, round % 2 == 0, &mut gaps);
        outcomes = in_round(round, outcome)?;
    }
    let max = plan.limit(GAP_MAX);
    Ok(format!("{}; {outcomes} in the last round", check_gaps(gaps, max, max)?))
}

fn upgrade_all(
    previous: &Path,
    current: &Path,
    is_leader_first: bool,
    gaps: &mut Vec<Duration>,
) -> Result<String, String> {
    let mut cluster = Cluster::new(previous, 3)?;
    let leader = cluster.start_all()?;
    let workload = Workload::start(&cluster);
    sleep(LOAD_TIME);
    let from = now();
    let replace = |cluster: &mut Cluster, slot, program| {
        cluster.use_server(program);
        cluster.terminate(slot)?;
        rejoin(cluster, slot)?;
        sleep(LOAD_TIME);
        if program == current {
            wait_healthy(cluster, slot)?;
        }
        confirms_withdrawals(cluster)
    };
    let mut order = [leader, (leader + 1) % 3, (leader + 2) % 3];
    if !is_leader_first {
        order.reverse();
    }
    // The second node goes back to the previous version and is upgraded again.
    let steps =
        [(order[0], current), (order[1], current), (order[1], previous), (order[1], current)];
    for (slot, program) in steps {
        if replace(&mut cluster, slot, program)? {
            return Err("withdrawals are confirmed although a node does not know them".into());
        }
    }
    replace(&mut cluster, order[2], current)?;
    let is_agreed = || confirms_withdrawals(&cluster) == Ok(true);
    if !wait_until(REJOIN_TIME_MAX, is_agreed) {
        return Err("withdrawals are not confirmed although all nodes know them".into());
    }
    gaps.push(workload.longest_gap(from));
    refuse_previous(&mut cluster, order[0], previous, current)?;
    finish(&cluster, workload).map(|outcome| outcome.to_string())
}

/// The operator waits for this before the next node is stopped.
fn wait_healthy(cluster: &Cluster, slot: usize) -> Result<(), String> {
    let is_healthy = || cluster.status(slot).is_ok_and(|status| status.is_healthy);
    if wait_until(REJOIN_TIME_MAX, is_healthy) {
        return Ok(());
    }
    Err(format!("slot {slot} is not healthy beside nodes of the previous version"))
}

/// A process of the previous version cannot join any more. The current one can.
fn refuse_previous(
    cluster: &mut Cluster,
    slot: usize,
    previous: &Path,
    current: &Path,
) -> Result<(), String> {
    cluster.terminate(slot)?;
    cluster.use_server(previous);
    cluster.start(slot)?;
    if cluster.wait_ready(slot, REFUSAL_TIME).is_ok() {
        return Err("a process that does not know all operations was admitted".into());
    }
    cluster.kill(slot)?;
    cluster.use_server(current);
    rejoin(cluster, slot)
}

/// Whether the leader confirms withdrawals.
fn confirms_withdrawals(cluster: &Cluster) -> Result<bool, String> {
    let mut answer = None;
    wait_until(REJOIN_TIME_MAX, || {
        let leader = cluster.leader(REJOIN_TIME_MAX);
        let connection = leader.map(|leader| Connection::open(&cluster.identity, leader));
        answer = connection.ok().and_then(Result::ok).and_then(|mut open| open.withdraw().ok());
        matches!(answer, Some(Answer::NotHeld | Answer::Released))
    });
    match answer {
        Some(Answer::Released) => Ok(true),
        Some(Answer::NotHeld) => Ok(false),
        other => Err(format!("a withdrawal was answered {other:?}")),
    }
}
