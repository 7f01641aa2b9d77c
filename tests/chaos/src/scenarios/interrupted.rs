//! Faults in the middle of an upgrade from a released commit. A lock with the longest lease is
//! granted just before each. It gets no second holder, tokens rise, and the cluster goes on as the
//! handbook says in "An interrupted upgrade".

use crate::mixed::{Held, Mixed, SLOTS};
use crate::{Plan, programs, released};
use Fault::{Away, Crashed, Lost, Runs, Stopped};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use ticketing_test_servers::releases::{STORES_AT_STOP, STORES_NOTHING, has_durable_log};

/// The slot that leads before the upgrade, and when the lock is granted.
const LEADER: usize = 1;
/// Slot 0 decides how long a new epoch waits. So the first order has an old node there beside an
/// upgraded leader, and the second one the reverse.
const LEADER_FIRST: [usize; 3] = [LEADER, 2, 0];
const LEADER_LAST: [usize; 3] = [0, 2, LEADER];
const MAJORITY: usize = 2;
/// How many cases of a scenario run at once, besides those that wait for a new epoch.
const WORKER_COUNT: usize = 2;
/// Time limit for a new epoch to grant: the longest lease with its margin, 30 s for crashed
/// directories of 672a9c0, and some to spare.
const NEW_EPOCH_TIME_MAX: Duration = Duration::from_secs(400);
/// How long a cluster has to refuse. Crashed directories of 672a9c0 count only after 30 s.
const SHORT_REFUSAL_TIME: Duration = Duration::from_secs(8);
const LONG_REFUSAL_TIME: Duration = Duration::from_secs(40);
const BEGIN_AGAIN: [&str; 2] = ["cluster", "begin-again"];

/// What happens to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Runs,
    /// It is stopped gracefully before the lock is granted.
    Away,
    Stopped,
    Crashed,
    /// It crashes, and returns with an empty directory.
    Lost,
}

/// What is done after the fault has had its outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sequel {
    BeginAgain,
    Nothing,
    UpgradeAgain,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Kept,
    NewEpoch,
    Refusal,
}

#[derive(Clone, Copy, Debug)]
struct Case {
    release: &'static str,
    /// The slots that are upgraded before the fault, in this order.
    upgraded: &'static [usize],
    /// Whether they go back to the release before the fault.
    is_undone: bool,
    /// By slot.
    faults: [Fault; 3],
    /// Whether the nodes return with the new program, whichever they had.
    return_upgraded: bool,
    is_clock_set_back: bool,
    sequel: Sequel,
}

pub(super) fn from(release: &'static str, server: &Path, plan: Plan) -> Result<String, String> {
    let crashed = |upgraded| Case::new(release, upgraded, [Crashed; 3]);
    let mut cases = after_each_step(release);
    if release != STORES_NOTHING {
        cases.push(Case { return_upgraded: true, ..crashed(&[]) });
    }
    // Both versions read the logs of the other, also after a crash.
    if has_durable_log(release) {
        cases.push(Case { is_undone: true, ..crashed(&LEADER_FIRST) });
    }
    run_all(&cases, server, plan)
}

/// Two nodes go back to the release, and all crash. The logs that they had written lack the lock,
/// and must never count again.
pub(super) fn undone(server: &Path, plan: Plan) -> Result<String, String> {
    let case = |release| Case { is_undone: true, ..Case::new(release, &[1, 2], [Crashed; 3]) };
    let cases = [
        Case { return_upgraded: true, sequel: Sequel::BeginAgain, ..case(STORES_NOTHING) },
        Case { return_upgraded: true, ..case(STORES_AT_STOP) },
        Case { sequel: Sequel::UpgradeAgain, ..case(STORES_AT_STOP) },
    ];
    run_all(&cases, server, plan)
}

pub(super) fn one_saved(server: &Path, plan: Plan) -> Result<String, String> {
    run_all(&[Case::one_saved()], server, plan)
}

/// One case for each source of the tokens after a fault.
pub(super) fn clock_set_back(server: &Path, plan: Plan) -> Result<String, String> {
    let cases = [
        Case::new(STORES_NOTHING, &[1, 2], [Crashed; 3]),
        Case::new(STORES_NOTHING, &LEADER_FIRST, [Crashed; 3]),
        Case { sequel: Sequel::BeginAgain, ..Case::new(STORES_NOTHING, &[1], [Crashed; 3]) },
        Case::new(STORES_AT_STOP, &[1], [Stopped; 3]),
        Case::new(STORES_AT_STOP, &[1, 2], [Crashed; 3]),
        Case::new(STORES_AT_STOP, &LEADER_FIRST, [Crashed; 3]),
        Case::new(STORES_AT_STOP, &[1], [Crashed, Lost, Crashed]),
        Case {
            sequel: Sequel::BeginAgain,
            ..Case::new(STORES_AT_STOP, &[1, 2], [Crashed, Lost, Crashed])
        },
        Case { is_undone: true, ..Case::new(STORES_AT_STOP, &[1, 2], [Crashed; 3]) },
        Case::one_saved(),
    ];
    let cases = cases.map(|case| Case { is_clock_set_back: true, ..case });
    run_all(&cases, &programs::with_glibc(server, plan.is_release)?, plan)
}

/// All are stopped, each subset crashes, or one directory is lost: alone or in a crash of all.
fn after_each_step(release: &'static str) -> Vec<Case> {
    let mut faults = vec![[Stopped; 3]];
    for subset in 1..1 << SLOTS.len() {
        faults.push(SLOTS.map(|slot| if subset >> slot & 1 == 1 { Crashed } else { Runs }));
    }
    for others in [Runs, Crashed] {
        faults.extend(SLOTS.map(|lost| SLOTS.map(|slot| if slot == lost { Lost } else { others })));
    }
    // After the last step, both orders have led to the same cluster.
    let steps: [&[usize]; 5] = [
        &LEADER_FIRST[..1],
        &LEADER_FIRST[..2],
        &LEADER_FIRST,
        &LEADER_LAST[..1],
        &LEADER_LAST[..2],
    ];
    let cases = steps.into_iter().flat_map(|upgraded| {
        faults.iter().map(move |faults| Case::new(release, upgraded, *faults))
    });
    // Followers with the same program can change places.
    cases.filter(|it| it.is_new(0) != it.is_new(2) || it.faults[0] >= it.faults[2]).collect()
}

fn run_all(cases: &[Case], server: &Path, plan: Plan) -> Result<String, String> {
    let program =
        |case: &Case| Ok((case.release, released::server(case.release, plan.is_release)?));
    let programs = cases.iter().map(program).collect::<Result<BTreeMap<_, _>, String>>()?;
    let failure_count = AtomicUsize::new(0);
    let run = |case: &Case| {
        let previous = &programs[case.release];
        let result = Mixed::start(previous).and_then(|mut mixed| {
            case.run(&mut mixed, previous, server).map_err(|error| mixed.explain(&error))
        });
        if let Err(error) = result {
            println!("  {case:?}, expecting {:?}: {error}", case.outcome());
            failure_count.fetch_add(1, Ordering::Relaxed);
        }
    };
    let (slow, quick): (Vec<&Case>, Vec<_>) = cases.iter().partition(|case| case.is_slow());
    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for case in slow {
            scope.spawn(move || run(case));
        }
        for _ in 0..WORKER_COUNT {
            scope.spawn(|| {
                while let Some(case) = quick.get(next.fetch_add(1, Ordering::Relaxed)) {
                    run(case);
                }
            });
        }
    });
    if let count @ 1.. = failure_count.into_inner() {
        return Err(format!("{count} of {} cases, which are printed above", cases.len()));
    }
    let [kept, new_epoch, refusal] = [Outcome::Kept, Outcome::NewEpoch, Outcome::Refusal]
        .map(|outcome| cases.iter().filter(|case| case.outcome() == outcome).count());
    Ok(format!("{kept} cases keep the lock, {new_epoch} wait for its lease, {refusal} refuse"))
}

impl Case {
    const fn new(release: &'static str, upgraded: &'static [usize], faults: [Fault; 3]) -> Self {
        Self {
            release,
            upgraded,
            is_undone: false,
            faults,
            return_upgraded: false,
            is_clock_set_back: false,
            sequel: Sequel::Nothing,
        }
    }

    /// The only saved directory lacks the lock.
    const fn one_saved() -> Self {
        Self { return_upgraded: true, ..Self::new(STORES_AT_STOP, &[], [Away, Crashed, Crashed]) }
    }

    /// Whether the slot runs the new program at the fault.
    fn is_new(&self, slot: usize) -> bool {
        !self.is_undone && self.upgraded.contains(&slot)
    }

    fn slots_with(&self, faults: &[Fault]) -> Vec<usize> {
        SLOTS.into_iter().filter(|slot| faults.contains(&self.faults[*slot])).collect()
    }

    /// The rule of the handbook.
    fn outcome(&self) -> Outcome {
        let has_log = |slot: &usize| match self.faults[*slot] {
            Runs => true,
            Away | Stopped => self.is_new(*slot) || self.release != STORES_NOTHING,
            Crashed => self.is_new(*slot) || has_durable_log(self.release),
            Lost => false,
        };
        let crashed_old = self.slots_with(&[Crashed]).into_iter().filter(|it| !self.is_new(*it));
        if SLOTS.into_iter().filter(has_log).count() >= MAJORITY {
            Outcome::Kept
        } else if self.release == STORES_AT_STOP && crashed_old.count() >= MAJORITY {
            Outcome::NewEpoch
        } else {
            Outcome::Refusal
        }
    }

    fn is_slow(&self) -> bool {
        self.outcome() == Outcome::NewEpoch || self.sequel == Sequel::BeginAgain
    }

    fn run(&self, mixed: &mut Mixed, previous: &Path, current: &Path) -> Result<(), String> {
        self.upgrade(mixed, previous, current)?;
        let held = self.interrupt(mixed, current)?;
        match self.outcome() {
            Outcome::Kept => mixed.check_kept(held)?,
            Outcome::NewEpoch => check_new_epoch(mixed, held)?,
            Outcome::Refusal => self.check_refusal(mixed, held, current)?,
        }
        match self.sequel {
            Sequel::BeginAgain => begin_again(mixed, held, current),
            Sequel::Nothing => Ok(()),
            Sequel::UpgradeAgain => upgrade_again(mixed, current),
        }
    }

    fn upgrade(&self, mixed: &mut Mixed, previous: &Path, current: &Path) -> Result<(), String> {
        mixed.elect(LEADER)?;
        // Directories of 672a9c0 know only this short lease when the upgrade begins.
        mixed.cluster.acquire_free("earlier")?;
        self.upgraded.iter().try_for_each(|slot| mixed.replace(*slot, current))?;
        if self.is_undone {
            self.upgraded.iter().try_for_each(|slot| mixed.replace(*slot, previous))?;
        }
        mixed.elect(LEADER)
    }

    /// Takes the lock, causes the faults, and starts the nodes again.
    fn interrupt(&self, mixed: &mut Mixed, current: &Path) -> Result<Held, String> {
        let hit = |faults| Some(self.slots_with(faults)).filter(|slots| !slots.is_empty());
        hit(&[Away]).map_or(Ok(()), |slots| mixed.cluster.stop_together(&slots))?;
        let held = mixed.hold()?;
        hit(&[Crashed, Lost]).map_or(Ok(()), |slots| mixed.cluster.kill_together(&slots))?;
        hit(&[Stopped]).map_or(Ok(()), |slots| mixed.cluster.stop_together(&slots))?;
        for slot in self.slots_with(&[Lost]) {
            mixed.cluster.storage[slot].remove()?;
        }
        if self.return_upgraded {
            mixed.programs.fill(current.to_owned());
        }
        if self.is_clock_set_back {
            mixed.set_clock_back()?;
        }
        mixed.start_missing().map(|()| held)
    }

    /// No node serves, and each upgraded one names the remedy.
    fn check_refusal(&self, mixed: &mut Mixed, held: Held, current: &Path) -> Result<(), String> {
        let time = match self.sequel {
            // The wait for the new epoch follows.
            Sequel::BeginAgain => SHORT_REFUSAL_TIME,
            _ if self.release == STORES_NOTHING => SHORT_REFUSAL_TIME,
            _ => LONG_REFUSAL_TIME,
        };
        if mixed.watch(held, time)? || mixed.cluster.leader(Duration::ZERO).is_ok() {
            return Err("the cluster serves without a majority of its logs".into());
        }
        let remedy = ["this identity is over", &BEGIN_AGAIN.join(" ")];
        let mut upgraded = SLOTS.into_iter().filter(|slot| mixed.programs[*slot] == current);
        upgraded.try_for_each(|slot| mixed.wait_until_it_says(slot, &remedy))
    }
}

fn check_new_epoch(mixed: &mut Mixed, held: Held) -> Result<(), String> {
    if !mixed.watch(held, NEW_EPOCH_TIME_MAX)? {
        return Err(format!("no grant within {NEW_EPOCH_TIME_MAX:?}"));
    }
    mixed.settle().map(drop)
}

/// The remedy of a refusal. Only the new program has the command.
fn begin_again(mixed: &mut Mixed, held: Held, current: &Path) -> Result<(), String> {
    mixed.cluster.stop_together(&SLOTS)?;
    mixed.programs.fill(current.to_owned());
    mixed.cluster.use_server(current);
    SLOTS.into_iter().try_for_each(|slot| mixed.cluster.run(slot, &BEGIN_AGAIN))?;
    mixed.start_missing()?;
    check_new_epoch(mixed, held)
}

/// The nodes are killed, so that no saved state replaces the logs of the last epoch.
fn upgrade_again(mixed: &mut Mixed, current: &Path) -> Result<(), String> {
    let held = mixed.hold()?;
    for slot in LEADER_FIRST {
        mixed.cluster.kill(slot)?;
        mixed.replace(slot, current)?;
    }
    mixed.check_kept(held)
}
