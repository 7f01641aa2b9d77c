//! The scenarios.

mod costs;
mod crowd;
mod disks;
mod endings;
mod hostile;
mod interrupted;
pub(super) mod leader;
mod memory;
mod neighbours;
mod observers;
mod old_directories;
mod partition;
pub(super) mod recovery;
mod refusals;
mod rolling;
mod single_crashes;
mod single_switches;
mod single_syncs;
mod small_node;
mod stops;
mod strangers;
mod upgrade;

use super::Plan;
use super::cluster::Cluster;
use super::distance;
use super::needs::Need;
use super::vanished_host;
use super::workload::{Outcome, Workload};
use std::fmt::Display;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::releases;

pub(crate) struct Scenario {
    pub(crate) name: String,
    pub(crate) need: Option<Need>,
    /// Whether it is part of the short run.
    pub(crate) is_short: bool,
    pub(crate) run: Box<Run>,
}

/// Tests this server, and returns the figures.
type Run = dyn Fn(&Path, Plan) -> Result<String, String> + Sync;

fn scenario(
    name: &str,
    run: impl Fn(&Path, Plan) -> Result<String, String> + Sync + 'static,
) -> Scenario {
    Scenario { name: name.into(), need: None, is_short: true, run: Box::new(run) }
}

/// Returns the scenario `NAME-COMMIT`, which also runs the last release's server.
fn with_last_release(
    name: &str,
    run: fn(&'static str, &Path, Plan) -> Result<String, String>,
) -> Scenario {
    let commit = releases::newest();
    scenario(&format!("{name}-{commit}"), move |server, plan| run(commit, server, plan))
}

impl Scenario {
    fn needs(self, need: Need) -> Self {
        Self { need: Some(need), ..self }
    }

    fn long(self) -> Self {
        Self { is_short: false, ..self }
    }
}

/// The scenarios that need the machine for themselves, fast ones first.
pub(crate) fn exclusive() -> Vec<Scenario> {
    vec![
        scenario("neighbours", neighbours::neighbours),
        scenario("observers", observers::observers),
        scenario("tls-hellos", strangers::hellos),
        scenario("tls-restart", strangers::restart_with_tls),
        scenario("tls-crowd", crowd::crowd).long(),
        scenario("memory", memory::memory),
        scenario("planned-stop", leader::planned_stop),
        scenario("kill-leader", leader::kill_leader),
        scenario("kill-leader-durable", leader::kill_durable_leader).long(),
        scenario("rolling-3", rolling::three),
        scenario("rolling-5", rolling::five),
        scenario("stop-two", stops::two_of_three),
        scenario("stop-all", stops::all),
        scenario("suspend-leader", leader::suspend_leader),
        scenario("hostile", hostile::hostile),
        scenario("small-node", small_node::small_node),
        scenario("far-apart", distance::far_apart),
        scenario("grant-costs", costs::costs).needs(Need::Compiler).long(),
        scenario("partition", partition::partition).needs(Need::Namespaces),
        with_last_release("upgrade", upgrade::from),
    ]
}

/// Each of these is a row in the table of recovery times.
pub(crate) fn recovery_rows() -> Vec<Scenario> {
    vec![
        scenario("recovery-all-killed", recovery::all_killed),
        scenario("recovery-power-cut", recovery::power_cut).needs(Need::Compiler),
        scenario("recovery-during-join", recovery::during_join),
        scenario("recovery-one-away", recovery::one_away),
        scenario("recovery-maintenance", recovery::maintenance),
        scenario("recovery-never-returns", recovery::never_returns),
        scenario("recovery-moved", recovery::moved),
    ]
}

/// Faults of disks and directories.
pub(crate) fn storage() -> Vec<Scenario> {
    vec![
        scenario("disks-first-start", disks::first_start).needs(Need::Compiler),
        scenario("disk-hangs", disks::leader_hangs).needs(Need::Compiler),
        scenario("disk-full", disks::leader_full).needs(Need::Compiler),
        scenario("disks-all-full", disks::all_full).needs(Need::Compiler).long(),
        scenario("disks-all-slow", disks::all_slow).needs(Need::Compiler).long(),
        scenario("directories-emptied", disks::emptied),
        scenario("directories-restored", old_directories::backup),
        scenario("directories-bounded", disks::bounded).needs(Need::Compiler).long(),
        scenario("directories-large", disks::large_start).long(),
        scenario("upgrade-stopped", old_directories::stopped_release).long(),
        scenario("single-crash-kill", single_crashes::killed),
        scenario("single-crash-power-cut", single_crashes::power_cut).needs(Need::Compiler),
    ]
}

/// The scenarios that mostly wait and check no short times. They run side by side, so only one of
/// them can have the network.
pub(crate) fn waiting() -> Vec<Scenario> {
    vec![
        scenario("refusals", refusals::refusals),
        scenario("lost-majority", endings::lost_majority),
        scenario("lost-all-late", endings::lost_all_late),
        scenario("vanished-host", vanished_host::run).needs(Need::Namespaces),
        scenario("lost-two-directories", endings::lost_two_directories),
        scenario("new-life-by-command", old_directories::begin_again).long(),
        scenario("interrupted-clock", interrupted::clock_set_back).needs(Need::Faketime).long(),
        scenario("single-sync-fails", single_syncs::fails).needs(Need::Compiler),
        scenario("single-sync-kills", single_syncs::kills).needs(Need::Compiler),
        scenario("single-sync-of-locks", single_syncs::of_saved_locks).needs(Need::Compiler),
        scenario("single-sync-of-names", single_syncs::of_first_start).needs(Need::Compiler),
        scenario("single-switch", single_switches::to_this).needs(Need::Compiler),
        with_last_release("single-switch", single_switches::to_release).needs(Need::Compiler),
        with_last_release("interrupted", interrupted::from).long(),
    ]
}

/// Longest allowed time without a grant after a fault.
const GAP_MAX: Duration = Duration::from_millis(1_000);
/// Time limit for a restarted process to become a voter.
pub(super) const REJOIN_TIME_MAX: Duration = Duration::from_secs(15);
/// Duration of the load before and between faults.
pub(super) const LOAD_TIME: Duration = Duration::from_millis(700);

fn started(server: &Path, slot_count: usize, plan: Plan) -> Result<(Cluster, Workload), String> {
    let mut cluster = Cluster::new(server, slot_count)?;
    cluster.start_all()?;
    let workload = Workload::start(&cluster, plan.hold);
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
