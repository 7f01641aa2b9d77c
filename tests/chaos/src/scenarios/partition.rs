//! The leader's host is disconnected from the other nodes. Clients can still reach all nodes.

use super::{GAP_MAX, LOAD_TIME, REJOIN_TIME_MAX, check_gaps, finish, in_round};
use crate::Plan;
use crate::clock::now;
use crate::cluster::Cluster;
use crate::probe::{Exchange, Probe};
use crate::workload::Workload;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Longest allowed median of the times without a grant by the majority.
const GAP_MEDIAN_MAX: Duration = Duration::from_millis(700);
/// How long the host stays disconnected. This is longer than leases, waits and the kernel's first
/// retransmissions.
const CUT_TIME: Duration = Duration::from_secs(6);
/// Time limit for the old leader to report that it is not the leader. It is much longer than
/// needed, because the machine may be busy.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(20);

pub(super) fn partition(server: &Path, plan: Plan) -> Result<String, String> {
    let mut cluster = Cluster::in_namespaces(server, 3)?;
    cluster.start_all()?;
    let workload = Workload::start(&cluster, plan.hold);
    sleep(LOAD_TIME);
    let (mut gaps, mut client_gaps) = (Vec::new(), Vec::new());
    for round in 0..plan.long_rounds {
        let (gap, client_gap) = in_round(round, cut_leader(&cluster, &workload))?;
        gaps.push(gap);
        client_gaps.push(client_gap);
    }
    let outcome = finish(&cluster, workload)?;
    let figures = check_gaps(gaps, plan.limit(GAP_MEDIAN_MAX), plan.limit(GAP_MAX))?;
    let clients = client_gaps.iter().max().copied().unwrap_or_default();
    Ok(format!(
        "majority: {figures}; longest time without a grant for clients of the old leader: \
         {clients:.0?}; {outcome}"
    ))
}

/// Returns how long the majority granted nothing, and how long the clients had no grant. The second
/// time is longer because clients must first find the new leader.
fn cut_leader(cluster: &Cluster, workload: &Workload) -> Result<(Duration, Duration), String> {
    let leader = cluster.leader(REJOIN_TIME_MAX)?;
    let probes: Vec<_> = (0..cluster.slot_count())
        .map(|slot| Probe::start(&cluster.identity, slot, "partition"))
        .collect();
    sleep(LOAD_TIME);
    let from = now();
    cluster.set_connected(leader, false)?;
    let disconnected_at = now();
    sleep(CUT_TIME);
    let is_answered =
        || probes[leader].exchanges().iter().any(|exchange| exchange.sent > disconnected_at);
    while !is_answered() && now() < disconnected_at + ANSWER_TIME_MAX {
        sleep(LOAD_TIME / 10);
    }
    let client_gap = workload.longest_gap(from);
    let exchanges: Vec<_> = probes.iter().map(Probe::exchanges).collect();
    drop(probes);
    cluster.set_connected(leader, true)?;
    check_minority(&exchanges[leader], disconnected_at)?;
    let others =
        (0..exchanges.len()).filter(|slot| *slot != leader).flat_map(|slot| &exchanges[slot]);
    let granted = others.filter(|exchange| exchange.is_granted() && exchange.answered > from);
    let first = granted.map(|exchange| exchange.answered).min();
    for slot in 0..cluster.slot_count() {
        cluster.wait_ready(slot, REJOIN_TIME_MAX)?;
    }
    sleep(LOAD_TIME);
    let first = first.ok_or("the majority granted nothing")?;
    Ok((first - from, client_gap))
}

/// Checks that the disconnected leader replied to all requests and granted none.
fn check_minority(exchanges: &[Exchange], disconnected_at: Instant) -> Result<(), String> {
    let mut after = exchanges.iter().filter(|exchange| exchange.sent > disconnected_at).peekable();
    if after.peek().is_none() {
        return Err("the disconnected leader did not reply".into());
    }
    match after.find(|exchange| exchange.answer.is_none() || exchange.is_granted()) {
        Some(wrong) => Err(format!("the disconnected leader replied {:?}", wrong.answer)),
        None => Ok(()),
    }
}
