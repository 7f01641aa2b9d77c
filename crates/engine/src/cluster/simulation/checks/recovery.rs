//! What has to hold once the faults have ended.

use crate::cluster::health::status::NodeStatus;
use crate::cluster::leader::hand_over::Stage;
use crate::cluster::membership::lineage::Verdict;
use crate::cluster::membership::waiting::WaitReason;
use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::client::Client;
use crate::cluster::simulation::world::{Process, Simulation};
use crate::requests::locks::Locks;

/// Interval at which a condition is checked.
const POLL_MICROSECONDS: u64 = 100_000;
/// Time limit for the cluster to recover from all faults, and the further messages that distant
/// nodes may need. They find a wrong value only after some hundred entries.
const SETTLE_MICROSECONDS_MAX: u64 = 12_000_000;
const SETTLE_MESSAGE_COUNT_MAX: u64 = 600;
/// After this time without a change, no election is under way.
const CALM_MICROSECONDS: u64 = 1_000_000;
/// Time without faults, in which replies have to be punctual. Longer than the longest wait.
const STABLE_MICROSECONDS: u64 = 4_000_000;
/// Longer than the longest wait and lease together, on any clock.
const END_MICROSECONDS_MAX: u64 = 8_000_000;

impl Simulation {
    /// Checks that the cluster recovers by itself, serves its clients, and leaves nothing behind.
    pub(crate) fn heal_and_check(&mut self) {
        self.settle_with(|_| Ok(()));
        self.stable_since = self.world.now;
        tell!(self, Run, "all nodes are healthy, so replies must be punctual from now on");
        let before = self.granted_count();
        self.run(STABLE_MICROSECONDS);
        self.wait_for(END_MICROSECONDS_MAX, |simulation| {
            require(simulation.granted_count() > before + 10, "no grants after the faults")
        });
        assert_eq!(self.health(), Ok(()), "without any fault");
        self.check_peers_are_accepted();
        self.finish_clients();
        self.check_records();
    }

    /// Followers send each other no Raft messages, so an ignored peer would otherwise only show at
    /// the next election.
    fn check_peers_are_accepted(&self) {
        for slot in self.all_slots() {
            let own = self.running(slot).expect("is healthy").view();
            for peer in self.all_slots().filter(|peer| *peer != slot) {
                let incarnation = self.running(peer).expect("is healthy").incarnation;
                let is_linked = own.bootstrap.linked_to(peer) == Some(incarnation);
                let verdict = own.lineages.verdict(self.log_of(peer).id(), incarnation, is_linked);
                assert_eq!(verdict, Verdict::Accept, "slot {slot} does not listen to slot {peer}");
            }
        }
    }

    /// Lets the clients finish what they have started, and waits until no lock is left.
    pub(crate) fn finish_clients(&mut self) {
        tell!(self, Run, "the clients stop asking for locks, and none may be left behind");
        self.is_closing = true;
        self.wait_for(END_MICROSECONDS_MAX, |simulation| simulation.emptiness());
    }

    /// Runs until all nodes have been healthy for a while, and `step` has had nothing to do.
    pub(crate) fn settle_with(&mut self, mut step: impl FnMut(&mut Self) -> Finding) {
        let replaced_count = 1 + self.conditions.old_version_count() as u64;
        let time_max = SETTLE_MICROSECONDS_MAX + SETTLE_MESSAGE_COUNT_MAX * self.world.distance;
        let mut calm_since = self.world.now;
        self.wait_for(replaced_count * time_max, |simulation| {
            simulation.continue_upgrade();
            simulation.restart_doubters();
            let now = simulation.world.now;
            step(simulation).and(simulation.health()).inspect_err(|_| calm_since = now)?;
            require(now >= calm_since + CALM_MICROSECONDS, "the cluster does not stay healthy")
        });
    }

    /// A first start finishes by itself unless a directory is lost during it. If another node
    /// restarts too, the third cannot tell that from a cluster that has lost its state. It asks the
    /// operator for a restart.
    fn restart_doubters(&mut self) {
        for slot in self.all_slots() {
            let waiting = |own: &Process| own.engine.status(own.local(self.world.now)).waiting;
            if self.has_lost_early
                && self.running(slot).and_then(waiting) == Some(WaitReason::MaybeBootstrapped)
            {
                tell!(self, Operator, "restarts slot {slot}, whose bootstrap is in doubt");
                self.crash(slot);
            }
        }
    }

    fn wait_for(&mut self, time_max: u64, mut check: impl FnMut(&mut Self) -> Finding) {
        let end = self.world.now + time_max;
        while let Err(finding) = check(self) {
            assert!(self.world.now < end, "{finding}\n{}", self.describe());
            self.run(POLL_MICROSECONDS);
        }
    }

    /// The status of each process, one a line, and the conditions.
    pub(crate) fn describe(&self) -> String {
        let processes = self.slots.iter().flatten();
        let all = processes.map(|process| process.engine.status(process.local(self.world.now)));
        let line = |status: NodeStatus| {
            format!("slot {}: {:?}, {:?}\n", status.slot, status.waiting_for(), status.log)
        };
        let lines: String = all.map(line).collect();
        format!("{lines}{} µs apart, {:?}", self.world.distance, self.conditions)
    }

    /// Checks that all processes are voters, reach each other, and follow one leader closely.
    fn health(&self) -> Finding {
        let leader = self.leader().ok_or("there is no leader")?;
        let slots = 0..self.slots.len() as u8;
        let applied = |slot| Some(self.running(slot)?.view().log?.applied());
        for slot in slots.clone() {
            let locks = self.running(slot).ok_or("a node does not run")?.view();
            let reaches =
                |peer| self.world.is_up(slot, peer) && locks.bootstrap.linked_to(peer).is_some();
            require(slots.clone().all(|peer| peer == slot || reaches(peer)), "a link is down")?;
            require(self.is_active_voter(slot), "a process does not become a voter")?;
            require(locks.hand_over.stage() == Stage::Inactive, "a planned stop does not end")?;
            require(locks.leader_slot == Some(leader), "a node does not know the leader")?;
            require(applied(slot).map(|index| index + 200) > applied(leader), "a node lags")?;
            let status = self.running(slot).map(|own| own.engine.status(own.local(self.world.now)));
            require(status.as_ref().is_some_and(|it| !it.is_catching_up), "a node catches up")?;
            require(status.is_some_and(|status| status.disk_fault.is_none()), "a disk fails")?;
            let disk = self.disks[usize::from(slot)].as_ref();
            require(disk.is_none_or(|disk| disk.hangs_until <= self.world.now), "a disk hangs")?;
            require(disk.is_none_or(|disk| disk.mended_at <= self.world.now), "a disk is faulty")?;
            let is_open = |own: &Process| !own.engine.locks.is_stopped();
            let serves = self.running(slot).is_some_and(is_open) && !locks.replica.has_old_leases();
            require(serves || !self.is_single(), "a single server refuses requests")?;
            require(!self.is_corrupted(slot), "a node with a wrong value goes on")?;
            require(
                locks.replica.version() == self.conditions.final_version,
                "the newest version is not used",
            )?;
        }
        Ok(())
    }

    /// Checks that every wait and lease has ended, and that all nodes have the same state.
    fn emptiness(&self) -> Finding {
        require(self.clients.iter().all(Client::is_idle), "a client does not finish")?;
        let mut first = None;
        for process in self.slots.iter().flatten() {
            let locks = process.view();
            let table = locks.replica.table();
            let leadership = locks.leadership;
            require(leadership.is_none_or(|it| it.unanswered().is_empty()), "unanswered requests")?;
            require(table.grant_count() + table.waiter_count() == 0, "locks are left")?;
            require(
                locks.replica.orphans().iter().next().is_none(),
                "a request without a client is left",
            )?;
            let is_reserved = leadership.is_some() && locks.replica.undecided_key_count() > 0;
            require(!is_reserved, "memory stays reserved")?;
            let state = (locks.log.expect("is a member").applied(), table.digest());
            require(*first.get_or_insert(state) == state, "states differ")?;
        }
        Ok(())
    }
}

/// What is still wrong, if anything is.
type Finding = Result<(), &'static str>;

const fn require(holds: bool, otherwise: &'static str) -> Finding {
    if holds { Ok(()) } else { Err(otherwise) }
}
