//! The scenarios.

mod endings;
mod hostile;
pub(super) mod leader;
mod memory;
mod neighbours;
mod next_life;
mod observers;
mod partition;
mod refusals;
mod rolling;
mod small_node;
mod stops;
mod strangers;
mod upgrade;

use super::Plan;
use super::cluster::Cluster;
use super::distance;
use super::vanished_host;
use super::workload::{Outcome, Workload};
use std::fmt::Display;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) needs_network: bool,
    pub(crate) run: fn(&Path, Plan) -> Result<String, String>,
}

/// The scenarios that need the machine for themselves, fast ones first.
pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario { name: "neighbours", needs_network: false, run: neighbours::neighbours },
    Scenario { name: "observers", needs_network: false, run: observers::observers },
    Scenario { name: "tls-hellos", needs_network: false, run: strangers::hellos },
    Scenario { name: "tls-restart", needs_network: false, run: strangers::restart_with_tls },
    Scenario { name: "memory", needs_network: false, run: memory::memory },
    Scenario { name: "planned-stop", needs_network: false, run: leader::planned_stop },
    Scenario { name: "kill-leader", needs_network: false, run: leader::kill_leader },
    Scenario { name: "rolling-3", needs_network: false, run: rolling::three },
    Scenario { name: "rolling-5", needs_network: false, run: rolling::five },
    Scenario { name: "upgrade", needs_network: false, run: upgrade::upgrade },
    Scenario { name: "stop-two", needs_network: false, run: stops::two_of_three },
    Scenario { name: "stop-all", needs_network: false, run: stops::all },
    Scenario { name: "suspend-leader", needs_network: false, run: leader::suspend_leader },
    Scenario { name: "lost-all-kept", needs_network: false, run: next_life::all_directories },
    Scenario {
        name: "lost-one-directory",
        needs_network: false,
        run: next_life::one_directory_lost,
    },
    Scenario { name: "hostile", needs_network: false, run: hostile::hostile },
    Scenario { name: "small-node", needs_network: false, run: small_node::small_node },
    Scenario { name: "far-apart", needs_network: false, run: distance::far_apart },
    Scenario { name: "partition", needs_network: true, run: partition::partition },
];

/// The scenarios that mostly wait and check no short times. They run side by side, so only one of
/// them can have the network.
pub(crate) const WAITING: &[Scenario] = &[
    Scenario { name: "refusals", needs_network: false, run: refusals::refusals },
    Scenario { name: "lost-majority", needs_network: false, run: endings::lost_majority },
    Scenario { name: "lost-all-late", needs_network: false, run: endings::lost_all_late },
    Scenario { name: "vanished-host", needs_network: true, run: vanished_host::run },
    Scenario {
        name: "lost-two-directories",
        needs_network: false,
        run: endings::lost_two_directories,
    },
];

/// Longest allowed time without a grant after a fault.
const GAP_MAX: Duration = Duration::from_millis(1_000);
/// Time limit for a restarted process to become a voter.
pub(super) const REJOIN_TIME_MAX: Duration = Duration::from_secs(15);
/// Duration of the load before and between faults.
pub(super) const LOAD_TIME: Duration = Duration::from_millis(700);

fn started(server: &Path, slot_count: usize) -> Result<(Cluster, Workload), String> {
    let mut cluster = Cluster::new(server, slot_count)?;
    cluster.start_all()?;
    let workload = Workload::start(&cluster);
    workload.wait_for_grant()?;
    sleep(LOAD_TIME);
    Ok((cluster, workload))
}

/// Starts a new process in a slot and waits until it is a voter.
pub(super) fn rejoin(cluster: &mut Cluster, slot: usize) -> Result<(), String> {
    cluster.start(slot)?;
    cluster.wait_ready(slot, REJOIN_TIME_MAX).map(drop)
}

/// Ends the load, checks the result, and waits until all nodes have the same state.
pub(super) fn finish(cluster: &Cluster, workload: Workload) -> Result<Outcome, String> {
    let outcome = workload.finish()?;
    cluster.wait_for_same_state()?;
    Ok(outcome)
}

/// Checks the gaps against the limits and summarises them.
pub(super) fn check_gaps(
    mut gaps: Vec<Duration>,
    median_max: Duration,
    max: Duration,
) -> Result<String, String> {
    gaps.sort_unstable();
    let (median, worst) = (gaps[gaps.len() / 2], gaps[gaps.len() - 1]);
    let [median_ms, worst_ms] = [median, worst].map(|gap| gap.as_millis());
    let figures = format!("gaps: median {median_ms} ms, longest {worst_ms} ms of {}", gaps.len());
    if median > median_max || worst > max {
        let limits = format!("the limits are {median_max:?} and {max:?}");
        return Err(format!("{figures}; {limits}"));
    }
    Ok(figures)
}

/// Adds the round to an error.
fn in_round<T>(round: usize, result: Result<T, impl Display>) -> Result<T, String> {
    result.map_err(|error| format!("round {}: {error}", round + 1))
}
