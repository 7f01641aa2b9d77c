//! The nodes of a cluster are upgraded from a released commit, one after another. No request fails,
//! and no lock is lost.

use super::leader::STALL_TIME_MIN;
use super::{GAP_MAX, LOAD_TIME, REJOIN_TIME_MAX, check_gaps, finish, in_round, rejoin};
use crate::client::{Answer, Connection};
use crate::clock::now;
use crate::cluster::Cluster;
use crate::workload::Workload;
use crate::{Plan, released, stall};
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::wait_until;

/// Time in which an admitted process would have become a voter.
const REFUSAL_TIME: Duration = Duration::from_secs(2);
/// A key that is held all the time, and its lease.
const KEY: &str = "held";
const LEASE_SECONDS: u8 = 250;

struct Upgrade<'a> {
    previous: &'a Path,
    current: &'a Path,
    /// Whether the previous version knows withdrawals.
    knows_withdrawals: bool,
    plan: Plan,
}

pub(super) fn from_first(server: &Path, plan: Plan) -> Result<String, String> {
    let previous = &released::server(released::FIRST, plan.is_release)?;
    Upgrade { previous, current: server, knows_withdrawals: false, plan }.run()
}

pub(super) fn from_second(server: &Path, plan: Plan) -> Result<String, String> {
    let previous = &released::server(released::SECOND, plan.is_release)?;
    Upgrade { previous, current: server, knows_withdrawals: true, plan }.run()
}

impl Upgrade<'_> {
    /// The leader is upgraded first in one round, and last in the next. Four rounds try both with
    /// and without state directories.
    fn run(&self) -> Result<String, String> {
        let mut gaps = Vec::new();
        let mut outcomes = String::new();
        for round in 0..self.plan.long_rounds.max(2) {
            let has_state = matches!(round % 4, 0 | 3);
            outcomes = in_round(round, self.upgrade_all(round % 2 == 0, has_state, &mut gaps))?;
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
        let Self { previous, current, knows_withdrawals, .. } = *self;
        let mut cluster = Cluster::new(previous, 3)?;
        if has_state {
            cluster.keep_state()?;
        }
        let leader = cluster.start_all()?;
        let token = cluster.acquire(KEY, LEASE_SECONDS)?;
        let workload = Workload::start(&cluster, self.plan.hold);
        sleep(LOAD_TIME);
        let from = now();
        let mut order = [leader, (leader + 1) % 3, (leader + 2) % 3];
        if !is_leader_first {
            order.reverse();
        }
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
        match cluster.ask(|leader| leader.release(KEY, token))? {
            Answer::Released => finish(&cluster, workload).map(|outcome| outcome.to_string()),
            other => Err(format!("the lock was lost: its release was answered {other:?}")),
        }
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
            if program == self.current { wait_healthy(cluster, slot) } else { Ok(()) }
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
