//! Invalid configurations, which must be refused with a message that names the reason.

use super::REJOIN_TIME_MAX;
use crate::Plan;
use crate::cluster::Cluster;
use std::path::Path;
use std::time::Duration;

pub(super) fn refusals(server: &Path, _: Plan) -> Result<String, String> {
    let mut cluster = Cluster::new(server, 3)?;
    let four = "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3,127.0.0.1:4";
    refuse(&cluster, ("TICKETING_CLUSTER_SLOTS", "127.0.0.1:1,127.0.0.1:2"), "lists 2 slots")?;
    refuse(&cluster, ("TICKETING_CLUSTER_SLOTS", four), "lists 4 slots")?;
    refuse(&cluster, ("TICKETING_SLOT", "3"), "TICKETING_SLOT: 3")?;
    refuse(&cluster, ("TICKETING_CLUSTER_ID", "00"), "not a cluster id")?;
    refuse(&cluster, ("TICKETING_PEER_TOKEN", "short"), "TICKETING_PEER_TOKEN")?;
    cluster.start(0)?;
    cluster.start(1)?;
    let other = Cluster::new(server, 3)?;
    let variable = |name| (name, other.identity.variable(name));
    reject(&cluster, variable("TICKETING_CLUSTER_ID"), "different cluster identity")?;
    reject(&cluster, variable("TICKETING_PEER_TOKEN"), "wrong peer token")?;
    // A process in slot 2's place claims to be slot 1.
    reject(&cluster, ("TICKETING_SLOT", "1"), "unexpected slot number")?;
    if cluster.leader(Duration::from_secs(1)).is_ok() {
        return Err("a cluster was bootstrapped without all of its slots".into());
    }
    cluster.start(2)?;
    cluster.leader(REJOIN_TIME_MAX)?;
    Ok("every invalid configuration is refused with its reason".into())
}

/// Checks that a process does not start with this setting.
fn refuse(cluster: &Cluster, setting: (&str, &str), message: &str) -> Result<(), String> {
    if cluster.spawn(0, &[setting]).is_ok() {
        return Err(format!("{setting:?} was not refused"));
    }
    cluster.wait_for_log(0, message)
}

/// Starts a process in slot 2's place and checks that the other nodes reject it.
fn reject(cluster: &Cluster, setting: (&str, &str), message: &str) -> Result<(), String> {
    let _rejected = cluster.spawn(2, &[setting])?;
    cluster.wait_for_log(2, message)
}
