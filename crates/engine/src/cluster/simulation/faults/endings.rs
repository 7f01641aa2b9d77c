//! Losses that end an identity. No lock may be granted after them.

use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::Simulation;

/// Time for a bootstrap of distant nodes.
const WATCH_MICROSECONDS: u64 = 10_000_000;

impl Simulation {
    /// After the bootstrap window, at least a majority crashes and loses its directories.
    pub(crate) fn end_identity(&mut self) {
        tell!(self, Run, "a majority will lose its state, after which no node may lead");
        let count = self.slots.len() as u64;
        let lost_count = count - self.world.random.below(count / 2 + 1);
        let crashed_count = lost_count + self.world.random.below(count - lost_count + 1);
        let first = self.world.random.below(count);
        let slots = |length| (0..length).map(move |distance| ((first + distance) % count) as u8);
        for slot in slots(lost_count) {
            if self.disks[usize::from(slot)].is_some() {
                self.lose_directory(slot);
            }
        }
        let epoch_count = self.groups.len();
        self.window = 0;
        self.crash_together(slots(crashed_count));
        self.run(WATCH_MICROSECONDS);
        let is_over = self.leader().is_none() && self.groups.len() == epoch_count;
        assert!(is_over, "an identity goes on that is over\n{}", self.describe());
    }
}
