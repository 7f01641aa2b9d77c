//! A majority of processes crashes. Without most state directories, this ends the identity.

use super::started;
use crate::Plan;
use crate::clock::now;
use crate::cluster::Cluster;
use crate::workload::Workload;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

/// Time for earlier grants to arrive and for restarted processes to connect.
const AFTERMATH: Duration = Duration::from_secs(3);
/// Time in which there must be no grant.
const SILENCE: Duration = Duration::from_secs(5);
/// A short bootstrap window that is still long enough to bootstrap.
const WINDOW: Duration = Duration::from_secs(12);
/// How often the processes are restarted.
const RESTART_COUNT: usize = 2;

pub(super) fn lost_majority(server: &Path, plan: Plan) -> Result<String, String> {
    let (mut cluster, workload) = started(server, 3, plan)?;
    let lost = [1, 2];
    for _ in 0..RESTART_COUNT {
        cluster.crash(&lost, &[])?;
        check_silence(&workload)?;
    }
    cluster.wait_for_log(0, "a majority of the nodes is missing")?;
    for slot in 0..3 {
        cluster.wait_for_log(slot, "this identity is over")?;
    }
    finish(&cluster, workload)
}

pub(super) fn lost_all_late(server: &Path, plan: Plan) -> Result<String, String> {
    let mut cluster = Cluster::with_window(server, WINDOW)?;
    let made = now();
    cluster.start_all()?;
    let workload = Workload::start(&cluster, plan.hold);
    // The creation time in an identity has a resolution of one second.
    sleep((WINDOW + Duration::from_secs(1)).saturating_sub(now() - made));
    lose_all(&mut cluster, workload, "bootstrap window has expired")
}

/// The one directory that is left may have missed leases and tokens.
pub(super) fn lost_two_directories(server: &Path, plan: Plan) -> Result<String, String> {
    let mut cluster = Cluster::new(server, 3)?;
    cluster.keep_state()?;
    cluster.start_all()?;
    let workload = Workload::start(&cluster, plan.hold);
    workload.wait_for_grant()?;
    cluster.crash(&[0, 1, 2], &[0, 2])?;
    check_silence(&workload)?;
    for slot in 0..3 {
        cluster.wait_for_log(slot, "slots 0 and 2 have no state directory")?;
    }
    finish(&cluster, workload)
}

fn lose_all(cluster: &mut Cluster, workload: Workload, text: &str) -> Result<String, String> {
    cluster.crash(&[0, 1, 2], &[])?;
    check_silence(&workload)?;
    for slot in 0..3 {
        let error = "ERROR ticketing_server::net::peers: no node has cluster state";
        cluster.wait_for_log(slot, error)?;
        cluster.wait_for_log(slot, text)?;
        cluster.wait_for_log(slot, "`ticketing-server cluster new`")?;
    }
    finish(cluster, workload)
}

fn check_silence(workload: &Workload) -> Result<(), String> {
    sleep(AFTERMATH);
    let before = workload.grant_count();
    if before == 0 {
        return Err("no lock was granted before the fault".into());
    }
    sleep(SILENCE);
    if workload.grant_count() > before {
        return Err("a lock was granted after a majority lost its state".into());
    }
    Ok(())
}

/// No node is a member any more, so there is no state to compare.
fn finish(cluster: &Cluster, workload: Workload) -> Result<String, String> {
    if cluster.leader(SILENCE).is_ok() {
        return Err("a node leads after a majority lost its state".into());
    }
    workload.finish().map(|outcome| outcome.to_string())
}
