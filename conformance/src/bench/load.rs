//! Measures a client's processor time and memory under a lasting load.

use super::Plan;
use super::contender::{Contender, Workload};
use crate::failure::Check;
use std::time::Duration;

const WORKLOAD: Workload = Workload { caller_count: 64, is_key_shared: false };
/// Memory is measured after each part, when no call is pending.
const PART_COUNT: usize = 4;
/// The length of a part, unless the plan gives a number of pairs.
const PART_TURN_COUNT: u32 = 5;
/// The driver may use this much more memory at the end than at half time.
const GROWTH_RATIO_MAX: f64 = 0.10;
/// Smaller growth is always allowed: it can come from the allocator or the garbage collector.
const GROWTH_BYTES_MAX: f64 = 2e6;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Load {
    pub(super) pairs_per_second: f64,
    /// After each part.
    pub(super) resident_bytes: [u64; PART_COUNT],
    /// Of the client's processes, per pair. It says what the client costs, even if the server or
    /// the machine is slow.
    pub(super) processor_time: Duration,
}

pub(super) async fn measure(client: &Contender, plan: &Plan) -> Check<Load> {
    let turn_time = plan.turn_time();
    let warm = client.warm_up(WORKLOAD, turn_time, turn_time).await?;
    let part = match plan.pairs {
        Some(count) => count.div_ceil(PART_COUNT as u64),
        None => warm.pairs_in(turn_time * PART_TURN_COUNT),
    };
    let mut time = Duration::ZERO;
    let mut resident_bytes = [0; PART_COUNT];
    let before = client.usage()?.processor_time;
    for resident in &mut resident_bytes {
        time += client.turn(WORKLOAD, part).await?.time;
        *resident = client.usage()?.resident_bytes;
    }
    let count = (part * PART_COUNT as u64) as f64;
    let processor_time = (client.usage()?.processor_time - before).div_f64(count);
    Ok(Load { pairs_per_second: count / time.as_secs_f64(), resident_bytes, processor_time })
}

impl Load {
    /// Tells whether memory stopped growing in the first half.
    pub(super) fn is_steady(&self) -> bool {
        let [_, half, .., end] = self.resident_bytes.map(|bytes| bytes as f64);
        end - half <= (half * GROWTH_RATIO_MAX).max(GROWTH_BYTES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_of_a_client_must_stop_growing() {
        let is_steady = |megabytes: [u64; PART_COUNT]| {
            let resident_bytes = megabytes.map(|megabytes| megabytes * 1_000_000);
            Load { resident_bytes, ..Load::default() }.is_steady()
        };
        assert!(is_steady([5, 30, 31, 33]));
        assert!(!is_steady([30, 30, 32, 34]));
        // A small absolute growth is allowed even if it is a large fraction.
        assert!(is_steady([3, 3, 4, 5]));
        assert!(!is_steady([3, 3, 4, 6]));
    }
}
