//! Faults that take the majority away from a cluster with state directories. It grants again soon
//! after a majority is back, without an operator, and has every lock that it had granted.

use super::{check_gaps, in_round};
use crate::clock::now;
use crate::cluster::Cluster;
use crate::etcd::Etcd;
use crate::subject::{Subject, Ticketing};
use crate::{Plan, programs};
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

const SLOT_COUNTS: [usize; 2] = [3, 5];
/// Longest allowed times from the start of a majority to a grant.
const GAP_MEDIAN_MAX: Duration = Duration::from_secs(1);
const GAP_MAX: Duration = Duration::from_secs(2);
/// Its multiples spread the moments of a crash evenly over a join, for any number of rounds.
const GOLDEN_RATIO: f64 = 0.618;

/// Ends the majority. Gets the slots in the order in which the round hits them, and the number of
/// the round.
type Fault = fn(&mut dyn Subject, &[usize], usize) -> Result<Return, String>;

/// Which nodes are started after a fault.
#[derive(Default)]
struct Return {
    /// These make a majority again.
    first: Vec<usize>,
    /// These follow after the grant and the check of the locks.
    later: Vec<usize>,
}

impl Return {
    fn of(slots: &[usize]) -> Self {
        Self { first: slots.to_vec(), ..Self::default() }
    }
}

pub(super) fn all_killed(server: &Path, plan: Plan) -> Result<String, String> {
    row(plan, plain(server), |subject, slots, _| subject.kill(slots).map(|()| Return::of(slots)))
}

pub(super) fn power_cut(server: &Path, plan: Plan) -> Result<String, String> {
    let start = |slot_count| Ticketing::under_load(Cluster::on_disks(server, slot_count, plan)?);
    row(plan, start, |subject, slots, _| {
        subject.kill(slots)?;
        slots.iter().try_for_each(|slot| subject.cut_power(*slot))?;
        Ok(Return::of(slots))
    })
}

/// A first join shows how long one takes. All nodes crash during a second one.
pub(super) fn during_join(server: &Path, plan: Plan) -> Result<String, String> {
    row(plan, plain(server), |subject, slots, round| {
        replace(subject, slots[0])?;
        let started = now();
        subject.wait_ready(slots[0])?;
        let join_time = started.elapsed();
        replace(subject, slots[0])?;
        sleep(join_time.mul_f64(((round + 1) as f64 * GOLDEN_RATIO).fract()));
        subject.kill(slots).map(|()| Return::of(slots))
    })
}

/// One node is away and misses how another rejoins. Then all crash. Of three nodes, the second one
/// has to rejoin with its disk, or the majority would be lost.
pub(super) fn one_away(server: &Path, plan: Plan) -> Result<String, String> {
    row(plan, plain(server), |subject, slots, _| {
        subject.kill(&slots[..1])?;
        if slots.len() > 3 {
            replace(subject, slots[1])?;
        } else {
            subject.kill(&slots[1..2])?;
            subject.start(&slots[1..2])?;
        }
        subject.wait_ready(slots[1])?;
        subject.wait_for_grant()?;
        subject.kill(&slots[1..]).map(|()| Return::of(slots))
    })
}

/// As many nodes as can be spared are stopped. Another one crashes, and restarts with its disk.
pub(super) fn maintenance(server: &Path, plan: Plan) -> Result<String, String> {
    row(plan, plain(server), |subject, slots, _| {
        let (first, later) = (&slots[..1], &slots[1..=slots.len() / 2]);
        subject.stop(later)?;
        subject.wait_for_grant()?;
        subject.kill(first)?;
        Ok(Return { first: first.to_vec(), later: later.to_vec() })
    })
}

/// All crash, and only a bare majority returns. New machines replace the others afterwards.
pub(super) fn never_returns(server: &Path, plan: Plan) -> Result<String, String> {
    row(plan, plain(server), |subject, slots, _| {
        let (later, first) = slots.split_at(slots.len() / 2);
        subject.kill(slots)?;
        later.iter().try_for_each(|slot| subject.lose_disk(*slot))?;
        Ok(Return { first: first.to_vec(), later: later.to_vec() })
    })
}

/// If the server is linked statically, it also takes over from a build with glibc.
pub(super) fn moved(server: &Path, plan: Plan) -> Result<String, String> {
    let first = programs::with_glibc(server, plan.is_release)?;
    let start = |slot_count| {
        let mut ticketing = Ticketing::under_load(Cluster::new(&first, slot_count)?)?;
        ticketing.cluster.use_server(server);
        Ok(ticketing)
    };
    row(plan, start, |subject, slots, _| {
        subject.stop(slots)?;
        slots.iter().try_for_each(|slot| subject.storage(*slot).move_elsewhere())?;
        Ok(Return::of(slots))
    })
}

fn plain(server: &Path) -> impl Fn(usize) -> Result<Ticketing, String> {
    move |slot_count| Ticketing::under_load(Cluster::new(server, slot_count)?)
}

/// Kills a node, and starts a new one in its place.
fn replace(subject: &mut dyn Subject, slot: usize) -> Result<(), String> {
    subject.kill(&[slot])?;
    subject.lose_disk(slot)?;
    subject.start(&[slot])
}

/// Returns the head of a table whose rows are the results of these scenarios.
pub(crate) fn table_head(plan: Plan) -> String {
    let systems = ["Ticketing"].into_iter().chain(plan.has_etcd.then_some("etcd"));
    let columns =
        systems.flat_map(|name| SLOT_COUNTS.map(|count| format!("{name}, {count} nodes")));
    let columns: Vec<_> = columns.collect();
    format!(
        "Time from the start of a majority to a grant, median / longest of {} rounds:\n\n\
         | fault | {} |\n|---|{}",
        plan.crash_rounds,
        columns.join(" | "),
        "---|".repeat(columns.len())
    )
}

/// Measures one fault on every cluster, and returns the cells of its row.
fn row(
    plan: Plan,
    start: impl Fn(usize) -> Result<Ticketing, String>,
    fault: Fault,
) -> Result<String, String> {
    let (mut cells, mut too_slow) = (Vec::new(), None);
    for count in SLOT_COUNTS {
        let named = |error| format!("{count} nodes: {error}");
        let mut ticketing = start(count).map_err(named)?;
        let (gaps, lock_count) = measure(&mut ticketing, plan, fault).map_err(named)?;
        let outcome = ticketing.finish().map_err(named)?;
        println!("  {count} nodes: {lock_count} of {lock_count} locks kept; {outcome}");
        cells.push(cell(&gaps));
        let verdict = check_gaps(gaps, plan.limit(GAP_MEDIAN_MAX), plan.limit(GAP_MAX));
        too_slow = too_slow.or(verdict.err().map(named));
    }
    for count in SLOT_COUNTS.into_iter().filter(|_| plan.has_etcd) {
        let measured = Etcd::under_load(count).and_then(|mut etcd| measure(&mut etcd, plan, fault));
        cells.push(cell(&measured.map_err(|error| format!("etcd, {count} nodes: {error}"))?.0));
    }
    let cells = cells.join(" | ");
    too_slow.map_or(Ok(cells.clone()), |error| Err(format!("{error}; the row is {cells}")))
}

pub(super) fn cell(sorted: &[Duration]) -> String {
    let [median, longest] = [sorted.len() / 2, sorted.len() - 1].map(|at| sorted[at].as_secs_f64());
    format!("{median:.2} s / {longest:.2} s")
}

/// Returns the sorted times until a grant, and the number of locks that were checked.
fn measure(
    subject: &mut dyn Subject,
    plan: Plan,
    fault: Fault,
) -> Result<(Vec<Duration>, usize), String> {
    let (mut gaps, mut lock_count) = (Vec::new(), 0);
    for round in 0..plan.crash_rounds {
        let (gap, kept_count) = in_round(round, recover(subject, fault, round))?;
        gaps.push(gap);
        lock_count += kept_count;
    }
    subject.slots().into_iter().try_for_each(|slot| subject.wait_ready(slot))?;
    gaps.sort_unstable();
    Ok((gaps, lock_count))
}

fn recover(
    subject: &mut dyn Subject,
    fault: Fault,
    round: usize,
) -> Result<(Duration, usize), String> {
    // The leader takes every place in turn, beginning with the first.
    let mut slots = subject.slots();
    slots.rotate_left((subject.settle()? + round) % subject.slot_count());
    let Return { first, later } = fault(subject, &slots, round)?;
    let started = now();
    subject.start(&first)?;
    subject.wait_for_grant()?;
    let gap = started.elapsed();
    let kept_count = subject.check_kept()?;
    subject.start(&later)?;
    Ok((gap, kept_count))
}
