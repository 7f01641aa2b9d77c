//! The nodes of a cluster are upgraded from a released commit, one after another. No request fails,
//! and no lock is lost.

use super::leader::STALL_TIME_MIN;
use super::{GAP_MAX, LOAD_TIME, REJOIN_TIME_MAX, check_gaps, finish, in_round, rejoin};
use crate::client::{Answer, Connection, Request};
use crate::clock::now;
use crate::cluster::{Cluster, until_served};
use crate::kept::{self, Kept, LEASE_SECONDS};
use crate::workload::Workload;
use crate::{Plan, released, stall};
use std::collections::BTreeMap;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::releases::{DURABLE_SINGLE, STORES_NOTHING, has_durable_log};
use ticketing_test_servers::wait_until;

/// Time in which an admitted process would have become a voter.
const REFUSAL_TIME: Duration = Duration::from_secs(2);

struct Upgrade<'a> {
    release: &'static str,
    previous: &'a Path,
    current: &'a Path,
    plan: Plan,
}

pub(super) fn from(release: &'static str, current: &Path, plan: Plan) -> Result<String, String> {
    let previous = &released::server(release, plan.is_release)?;
    Upgrade { release, previous, current, plan }.run()
}

impl Upgrade<'_> {
    /// The leader is upgraded first in one round, and last in the next. Four rounds try both with
    /// and without state directories, but a release with a durable log always has them.
    fn run(&self) -> Result<String, String> {
        let mut gaps = Vec::new();
        let mut outcomes = String::new();
        for round in 0..self.plan.long_rounds.max(2) {
            let (is_leader_first, has_state) = (round % 2 == 0, matches!(round % 4, 0 | 3));
            let outcome = match has_durable_log(self.release) {
                true => self.there_and_back(is_leader_first, &mut gaps),
                false => self.upgrade_all(is_leader_first, has_state, &mut gaps),
            };
            outcomes = in_round(round, outcome)?;
        }
        let max = self.plan.limit(GAP_MAX);
        Ok(format!("{}; {outcomes} in the last round", check_gaps(gaps, max, max)?))
    }

    fn upgrade_all(
        &self,
        is_leader_first: bool,
        has_state: bool,
        gaps: &mut Vec<Duration>,
    ) -> Result<String, String> {
        let Self { release, previous, current, .. } = *self;
        let knows_withdrawals = release != STORES_NOTHING;
        let mut cluster = Cluster::new(previous, 3)?;
        if has_state {
            cluster.keep_state()?;
        }
        let order = order(cluster.start_all()?, is_leader_first);
        let held = hold(&cluster, "held")?;
        let workload = Workload::start(&cluster, self.plan.hold);
        sleep(LOAD_TIME);
        let from = now();
        // The second node goes back to the previous version and is upgraded again.
        let steps =
            [(order[0], current), (order[1], current), (order[1], previous), (order[1], current)];
        for (slot, program) in steps {
            self.replace(&mut cluster, &workload, slot, program)?;
            if confirms_withdrawals(&cluster)? != knows_withdrawals {
                return Err("withdrawals must be confirmed just if all nodes know them".into());
            }
        }
        self.replace(&mut cluster, &workload, order[2], current)?;
        let is_agreed = || confirms_withdrawals(&cluster) == Ok(true);
        if !wait_until(REJOIN_TIME_MAX, is_agreed) {
            return Err("withdrawals are not confirmed although all nodes know them".into());
        }
        gaps.push(workload.longest_gap(from));
        refuse_previous(&mut cluster, order[0], previous, current)?;
        kept::check_and_release(&cluster, &[held])?;
        finish(&cluster, workload).map(|outcome| outcome.to_string())
    }

    /// The release has the cluster protocol and the files of this version. So every node goes on
    /// with its directory, and can go back also after the last one is upgraded.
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
        // It is refused until the nodes have agreed on their version.
        until_served(|| renew(&cluster, &locks[0]))?;
        // Without the setting, a node renews only what it knows as a long hold.
        cluster.variables.clear();
        let workload = Workload::start(&cluster, self.plan.hold);
        sleep(LOAD_TIME);
        let from = now();
        for program in [self.current, self.previous] {
            for slot in order {
                self.replace(&mut cluster, &workload, slot, program)?;
                if self.release == DURABLE_SINGLE && program == self.current && slot == order[0] {
                    refuse_drain(&cluster, slot)?;
                }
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
            let says_healthy = program == self.current || has_durable_log(self.release);
            if says_healthy { wait_healthy(cluster, slot) } else { Ok(()) }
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

fn order(leader: usize, is_leader_first: bool) -> [usize; 3] {
    let offsets = if is_leader_first { [0, 1, 2] } else { [2, 1, 0] };
    offsets.map(|offset| (leader + offset) % 3)
}

fn hold(cluster: &Cluster, key: &str) -> Result<Kept, String> {
    Ok(Kept { key: key.to_owned(), token: cluster.acquire(key, LEASE_SECONDS)? })
}

fn renew(cluster: &Cluster, Kept { key, token }: &Kept) -> Result<(), String> {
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

/// The other nodes would go on granting whenever they lead.
fn refuse_drain(cluster: &Cluster, slot: usize) -> Result<(), String> {
    match cluster.run(slot, &["drain"]) {
        Err(ended) if ended.contains("because it needs an upgrade") => Ok(()),
        other => Err(format!("a drain beside nodes of the release was not refused: {other:?}")),
    }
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
