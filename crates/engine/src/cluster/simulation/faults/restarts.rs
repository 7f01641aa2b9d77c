//! Crash loops, and links that open in one direction first.

use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::event::Event;

/// More restarts than a node remembers of its peers.
pub(crate) const CRASH_LOOP_RESTART_COUNT: u8 = 40;
/// Long enough for a new process to connect and introduce itself, if the nodes are close.
pub(crate) const CRASH_LOOP_PAUSE_MICROSECONDS: u64 = 30_000;
/// The longest time for which a node can dial its peers, but cannot be dialled.
const UNREACHABLE_MICROSECONDS_MAX: u64 = 3_000_000;

impl Simulation {
    /// Starts a crash loop in one slot, and reopens the links of a slot in one direction first.
    pub(super) fn restart_fault(&mut self) {
        let count = self.slots.len() as u64;
        let looping = self.world.random.below(count) as u8;
        tell!(self, Fault, "slot {looping} enters a crash loop");
        self.continue_crash_loop(looping, CRASH_LOOP_RESTART_COUNT);

        let late = self.world.random.below(count) as u8;
        let time = self.world.random.below(UNREACHABLE_MICROSECONDS_MAX);
        self.refuse_dials(late, time);
        if self.may_end(late) && !self.world.random.one_in(3) {
            self.crash(late);
        } else {
            let other = (late + 1) % count as u8;
            tell!(self, Fault, "slot {late} and slot {other} are disconnected");
            self.break_link(late, other);
            self.world.after(1, Event::Connect { slot: late });
        }
    }

    pub(crate) fn continue_crash_loop(&mut self, slot: u8, count_left: u8) {
        if count_left == 0 || !self.may_end(slot) {
            tell!(self, Healed, "the crash loop of slot {slot} ends");
            return;
        }

        self.crash(slot);
        let pause = CRASH_LOOP_PAUSE_MICROSECONDS + 5 * self.world.distance;
        self.world.after(pause, Event::CrashLoop { slot, count_left: count_left - 1 });
    }

    /// Keeps peers from opening links to this slot for a while, as an outdated DNS entry would.
    pub(crate) fn refuse_dials(&mut self, slot: u8, microseconds: u64) {
        let until = self.world.now + microseconds;
        if let Some(timeline) = &self.timeline {
            timeline.add_fault(self.world.now, until, &format!("peers cannot dial slot {slot}"));
        }
        self.conditions.reachable_from[usize::from(slot)] = until;
    }
}
