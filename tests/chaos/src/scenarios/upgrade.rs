//! The nodes of a cluster are upgraded from the last release and go back, one after another. No
//! request fails, and no lock is lost. The two releases can also bootstrap a cluster together.

use super::leader::STALL_TIME_MIN;
use super::{GAP_MAX, LOAD_TIME, REJOIN_TIME_MAX, check_gaps, finish, in_round, rejoin};
use crate::client::{Answer, Request};
use crate::clock::now;
use crate::cluster::{Cluster, until_served};
use crate::kept::{self, Kept, LEASE_SECONDS};
use crate::mixed::SLOTS;
use crate::workload::Workload;
use crate::{Plan, released, stall};
use std::collections::BTreeMap;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::wait_until;

/// Slot 0 usually wins the first election, but not always on a busy machine.
const BOOTSTRAP_COUNT_MAX: usize = 10;

struct Upgrade<'a> {
    previous: &'a Path,
    current: &'a Path,
    plan: Plan,
}

pub(super) fn from(release: &'static str, current: &Path, plan: Plan) -> Result<String, String> {
    let previous = &released::server(release, plan.is_release)?;
    Upgrade { previous, current, plan }.run()
}

impl Upgrade<'_> {
    /// The leader is upgraded first in one round, and last in the next.
    fn run(&self) -> Result<String, String> {
        bootstrap_together(self.previous, self.current)?;
        bootstrap_together(self.current, self.previous)?;

        let mut gaps = Vec::new();
        let mut outcomes = String::new();
        for round in 0..self.plan.long_rounds.max(2) {
            outcomes = in_round(round, self.there_and_back(round % 2 == 0, &mut gaps))?;
        }
        let max = self.plan.limit(GAP_MAX);
        Ok(format!("{}; {outcomes} in the last round", check_gaps(gaps, max, max)?))
    }

    /// Every node continues with its directory, and can go back even after the last is upgraded.
    fn there_and_back(
        &self,
        is_leader_first: bool,
        gaps: &mut Vec<Duration>,
    ) -> Result<String, String> {
        let mut cluster = Cluster::new(self.previous, 3)?;
        cluster.keep_state()?;
        cluster.variables.push(("TICKETING_LONG_HOLDS", "true".into()));
        let order = order(cluster.start_all()?, is_leader_first);
        let members = voters(&cluster)?;
        let mut locks = vec![hold(&cluster, "long-hold")?, hold(&cluster, "held")?];
        until_served(|| renew(&cluster, &locks[0]))?;
        // Without the setting, a node renews only what it knows as a long hold.
        cluster.variables.clear();
        let workload = Workload::start(&cluster, self.plan.hold);
        sleep(LOAD_TIME);
        let from = now();
        for program in [self.current, self.previous] {
            for slot in order {
                self.replace(&mut cluster, &workload, slot, program)?;
                renew(&cluster, &locks[0])?;
                locks.push(hold(&cluster, &format!("held-{}", locks.len()))?);
            }
        }
        gaps.push(workload.longest_gap(from));
        let after = voters(&cluster)?;
        if after != members {
            return Err(format!("a log was not resumed: voters {members:?} became {after:?}"));
        }
        kept::check_and_release(&cluster, &locks)?;
        let outcome = finish(&cluster, workload)?;
        Ok(format!("{} locks kept, one as a long hold; {outcome}", locks.len()))
    }

    /// Stops a node in order and starts this program in its place. Fails if a request does.
    fn replace(
        &self,
        cluster: &mut Cluster,
        workload: &Workload,
        slot: usize,
        program: &Path,
    ) -> Result<(), String> {
        let failure_count = workload.failures().len();
        cluster.use_server(program);
        let (replaced, stall) = stall::longest_during(|| {
            cluster.terminate(slot)?;
            rejoin(cluster, slot)?;
            sleep(LOAD_TIME);
            wait_healthy(cluster, slot)
        });
        replaced?;
        match workload.failures().get(failure_count) {
            Some(failure) if stall >= STALL_TIME_MIN && !self.plan.stall.is_zero() => {
                println!("the machine stood still for {stall:.0?}, which explains: {failure}");
                Ok(())
            }
            Some(failure) => {
                let program = program.display();
                Err(format!("a request failed while slot {slot} changed to {program}: {failure}"))
            }
            None => Ok(()),
        }
    }
}

/// Bootstraps clusters with the program `first` in slot 0, until that node is the first leader.
fn bootstrap_together(first: &Path, others: &Path) -> Result<(), String> {
    for _ in 0..BOOTSTRAP_COUNT_MAX {
        let mut cluster = Cluster::new(first, SLOTS.len())?;
        cluster.keep_state()?;
        cluster.variables.push(("TICKETING_LONG_HOLDS", "true".into()));
        for slot in SLOTS {
            cluster.start(slot)?;
            cluster.use_server(others);
        }
        SLOTS.into_iter().try_for_each(|slot| wait_healthy(&cluster, slot))?;

        let leader = cluster.settled_leader()?;
        let lock = hold(&cluster, "long-hold")?;
        until_served(|| renew(&cluster, &lock))?;

        // Stopping the leader makes another node take over the long hold.
        cluster.terminate(leader)?;
        until_served(|| renew(&cluster, &lock))?;
        if leader == 0 {
            return Ok(());
        }
    }
    Err(format!("slot 0 has led none of {BOOTSTRAP_COUNT_MAX} new clusters"))
}

fn order(leader: usize, is_leader_first: bool) -> [usize; 3] {
    let offsets = if is_leader_first { [0, 1, 2] } else { [2, 1, 0] };
    offsets.map(|offset| (leader + offset) % 3)
}

pub(super) fn hold(cluster: &Cluster, key: &str) -> Result<Kept, String> {
    Ok(Kept { key: key.to_owned(), token: cluster.acquire(key, LEASE_SECONDS)? })
}

pub(super) fn renew(cluster: &Cluster, Kept { key, token }: &Kept) -> Result<(), String> {
    let request = [Request::Renew { key, token: *token }];
    match cluster.ask(|leader| Ok(leader.call_all(&request)?[0]))? {
        Answer::Renewed => Ok(()),
        other => Err(format!("the renewal of the long hold was answered {other:?}")),
    }
}

/// Returns the generation of each slot's voter. It grows if a process joins as a new member.
fn voters(cluster: &Cluster) -> Result<BTreeMap<usize, u32>, String> {
    Ok(cluster.status(cluster.settled_leader()?)?.voters)
}

/// The operator waits for this before the next node is stopped.
fn wait_healthy(cluster: &Cluster, slot: usize) -> Result<(), String> {
    let is_healthy = || cluster.status(slot).is_ok_and(|status| status.is_healthy);
    if wait_until(REJOIN_TIME_MAX, is_healthy) {
        return Ok(());
    }
    Err(format!("slot {slot} is not healthy beside nodes of the other version"))
}
