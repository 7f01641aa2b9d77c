//! A client takes as many keys as it gets from a cluster in which one node has little memory.

use super::{REJOIN_TIME_MAX, rejoin};
use crate::Plan;
use crate::cluster::Cluster;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

/// The memory of the nodes by slot.
const MEMORY: [&str; 3] = ["200M", "64M", "200M"];
/// Requests sent before their replies are read.
const BATCH_COUNT: u64 = 500;
/// Time for all nodes to report their memory. Until then the leader assumes the worst.
const REPORT_TIME: Duration = Duration::from_millis(700);

pub(super) fn small_node(server: &Path, plan: Plan) -> Result<String, String> {
    let mut cluster = Cluster::new(server, MEMORY.len())?;
    cluster.limit_memory(&MEMORY);
    cluster.start_all()?;
    let key_count = fill(&cluster)?;
    if key_count < plan.small_key_count_min {
        return Err(format!("only {key_count} keys were granted"));
    }
    cluster.wait_for_same_state()?;
    // The new process has to receive all of them.
    let leader = cluster.leader(REJOIN_TIME_MAX)?;
    cluster.kill(leader)?;
    rejoin(&mut cluster, leader)?;
    fill(&cluster)?;
    cluster.wait_for_same_state()?;
    Ok(format!("{key_count} keys with {} for the smallest node", MEMORY[1]))
}

/// Acquires keys until none of a batch is granted. Returns their number.
pub(super) fn fill(cluster: &Cluster) -> Result<u64, String> {
    let leader = cluster.leader(REJOIN_TIME_MAX)?;
    let mut client = cluster.connect()?;
    let (mut key_count, mut has_waited) = (0, false);
    for batch in 0.. {
        let keys: Vec<_> =
            (0..BATCH_COUNT).map(|key| format!("order-{leader}-{batch:010}-{key:013}")).collect();
        let granted = client.acquire_all(&keys, 250);
        match granted.map_err(|error| format!("after {key_count} keys: {error}"))? {
            0 if std::mem::replace(&mut has_waited, true) => break,
            0 => sleep(REPORT_TIME),
            granted => key_count += granted,
        }
    }
    Ok(key_count)
}
