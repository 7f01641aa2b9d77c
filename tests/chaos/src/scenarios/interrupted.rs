//! Faults in the middle of an upgrade from a released commit. A lock with the longest lease is
//! granted just before each. It gets no second holder, tokens rise, and the cluster recovers.

use crate::mixed::{Held, Mixed, SLOTS};
use crate::{Plan, programs, released};
use Fault::{Crashed, Lost, Runs, Stopped};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use ticketing_test_servers::releases::STORES_AT_STOP;

/// The slot that leads before the upgrade, and when the lock is granted.
const LEADER: usize = 1;
/// Slot 0 decides how long a new epoch waits. So the first order has an old node there beside an
/// upgraded leader, and the second one the reverse.
const LEADER_FIRST: [usize; 3] = [LEADER, 2, 0];
const LEADER_LAST: [usize; 3] = [0, 2, LEADER];
/// How many cases of a scenario run at once.
const WORKER_COUNT: usize = 2;
/// Time limit for a new epoch to grant: the longest lease with its margin, 30 s for crashed
/// directories of 672a9c0, and some to spare.
const NEW_EPOCH_TIME_MAX: Duration = Duration::from_secs(400);

/// What happens to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Runs,
    Stopped,
    Crashed,
    /// It crashes, and returns with an empty directory.
    Lost,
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
}

pub(super) fn from(release: &'static str, server: &Path, plan: Plan) -> Result<String, String> {
    let crashed = |upgraded| Case::new(release, upgraded, [Crashed; 3]);
    let mut cases = after_each_step(release);
    cases.push(Case { return_upgraded: true, ..crashed(&[]) });
    // Both versions read the logs of the other, also after a crash.
    cases.push(Case { is_undone: true, ..crashed(&LEADER_FIRST) });
    run_all(&cases, &released::server(release, plan.is_release)?, server)
}

/// This program starts on the directories of 672a9c0, with a clock that was set back.
pub(super) fn clock_set_back(server: &Path, plan: Plan) -> Result<String, String> {
    let cases = [Stopped, Crashed].map(|fault| Case {
        return_upgraded: true,
        is_clock_set_back: true,
        ..Case::new(STORES_AT_STOP, &[], [fault; 3])
    });
    let previous = released::server(STORES_AT_STOP, plan.is_release)?;
    run_all(&cases, &previous, &programs::with_glibc(server, plan.is_release)?)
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

fn run_all(cases: &[Case], previous: &Path, server: &Path) -> Result<String, String> {
    let failure_count = AtomicUsize::new(0);
    let run = |case: &Case| {
        let result = Mixed::start(previous).and_then(|mut mixed| {
            case.run(&mut mixed, previous, server).map_err(|error| mixed.explain(&error))
        });
        if let Err(error) = result {
            println!("  {case:?}: {error}");
            failure_count.fetch_add(1, Ordering::Relaxed);
        }
    };

    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..WORKER_COUNT {
            scope.spawn(|| {
                while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
                    run(case);
                }
            });
        }
    });

    if let count @ 1.. = failure_count.into_inner() {
        return Err(format!("{count} of {} cases, which are printed above", cases.len()));
    }
    let kept = cases.iter().filter(|case| case.keeps_the_lock()).count();
    Ok(format!("{kept} cases keep the lock, {} wait for its lease", cases.len() - kept))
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
        }
    }

    /// Whether the slot runs the new program at the fault.
    fn is_new(&self, slot: usize) -> bool {
        !self.is_undone && self.upgraded.contains(&slot)
    }

    fn slots_with(&self, faults: &[Fault]) -> Vec<usize> {
        SLOTS.into_iter().filter(|slot| faults.contains(&self.faults[*slot])).collect()
    }

    /// The nodes of 672a9c0 stored their locks only when they were stopped.
    fn keeps_the_lock(&self) -> bool {
        self.release != STORES_AT_STOP || self.faults == [Stopped; 3]
    }

    fn run(&self, mixed: &mut Mixed, previous: &Path, current: &Path) -> Result<(), String> {
        self.upgrade(mixed, previous, current)?;
        let held = self.interrupt(mixed, current)?;
        if self.keeps_the_lock() { mixed.check_kept(held) } else { check_new_epoch(mixed, held) }
    }

    fn upgrade(&self, mixed: &mut Mixed, previous: &Path, current: &Path) -> Result<(), String> {
        mixed.elect(LEADER)?;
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
}

fn check_new_epoch(mixed: &mut Mixed, held: Held) -> Result<(), String> {
    if !mixed.watch(held, NEW_EPOCH_TIME_MAX)? {
        return Err(format!("no grant within {NEW_EPOCH_TIME_MAX:?}"));
    }
    mixed.settle().map(drop)
}
