//! Lets a client and its peer take turns in all workloads, so that a change in the machine's speed
//! affects the whole row.

use super::Plan;
use super::contender::{Contender, Turn, Workload};
use crate::failure::Check;
use std::time::Duration;

const ONE_CALLER: Workload = Workload { caller_count: 1, is_key_shared: false };
const OWN_KEYS: Workload = Workload { caller_count: 16, is_key_shared: false };
const SHARED_KEY: Workload = Workload { caller_count: 16, is_key_shared: true };
/// For each workload.
const WARM_UP_TURN_COUNT: u32 = 2;
/// The JVM compiles for many seconds, especially with TLS. While it keeps one core busy, a lone
/// caller can even look faster, because no thread has to wake an idle core.
const JAVA_WARM_UP_TURN_COUNT: u32 = 50;

/// A library's figures in one workload.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Speed {
    /// The geometric mean of the turns. In the ratio of two such means, a change of the machine's
    /// speed from round to round cancels out.
    pub(super) pairs_per_second: f64,
    /// The 99th percentile of the waits of all turns. Zero unless the key is shared.
    pub(super) wait: Duration,
}

/// For one caller, one caller over TLS, 16 callers, and 16 callers on one key.
pub(super) type Speeds = [Speed; 4];

/// Returns the figures of each library. Both lists have the same libraries in the same order.
pub(super) async fn compare(
    language: &str,
    plain: &[Contender],
    tls: &[Contender],
    plan: &Plan,
) -> Check<Vec<Speeds>> {
    let time = plan.turn_time();
    let warm_up = if language == "java" { JAVA_WARM_UP_TURN_COUNT } else { WARM_UP_TURN_COUNT };
    let columns = [(plain, ONE_CALLER), (tls, ONE_CALLER), (plain, OWN_KEYS), (plain, SHARED_KEY)];

    let mut cells = Vec::new();
    for (contenders, workload) in columns {
        for contender in contenders {
            let last = contender.warm_up(workload, time * warm_up, time).await?;
            cells.push((contender, workload, vec![last]));
        }
    }

    for last in 0..plan.turns as usize {
        for (contender, workload, turns) in &mut cells {
            let count = turns[last].pairs_in(time).max(workload.caller_count);
            turns.push(contender.turn(*workload, count).await?);
        }
    }

    let mut speeds = vec![Speeds::default(); plain.len()];
    for (column, cells) in cells.chunks(plain.len()).enumerate() {
        for (speeds, (_, _, turns)) in speeds.iter_mut().zip(cells) {
            speeds[column] = Speed::of(&turns[1..]);
        }
    }
    Ok(speeds)
}

impl Speed {
    fn of(turns: &[Turn]) -> Self {
        let logarithms: f64 = turns.iter().map(|turn| turn.pairs_per_second().ln()).sum();
        let pairs_per_second = (logarithms / turns.len() as f64).exp();

        let mut waits: Vec<Duration> = turns.iter().flat_map(|turn| &turn.waits).copied().collect();
        waits.sort();
        Self { pairs_per_second, wait: percentile(&waits, 99) }
    }
}

/// By the nearest rank.
fn percentile<T: Copy + Default>(sorted: &[T], percent: usize) -> T {
    let rank = (sorted.len() * percent).div_ceil(100);
    sorted[..rank].last().copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn speed_is_the_geometric_mean_and_the_wait_is_taken_over_all_turns() {
        let turn = |seconds, waits: std::ops::Range<u64>| Turn {
            pair_count: 100,
            time: Duration::from_secs(seconds),
            waits: waits.map(Duration::from_millis).collect(),
        };
        let speed = Speed::of(&[turn(2, 201..301), turn(1, 1..101), turn(4, 101..201)]);
        assert_eq!((speed.pairs_per_second.round(), speed.wait.as_millis()), (50.0, 297));
        assert_eq!(Speed::of(&[turn(1, 0..0)]).wait, Duration::ZERO);

        let even = Speed::of(&[turn(1, 0..0), turn(4, 0..0)]);
        assert_eq!(even.pairs_per_second.round(), 50.0);
    }
}
