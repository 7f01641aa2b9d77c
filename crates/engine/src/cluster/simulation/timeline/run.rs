//! The first and last lines of a timeline.

use super::{Timeline, tell};
use crate::cluster::simulation::world::Simulation;

impl Simulation {
    /// Prints the rest of this run if `TIMELINE` is set. Call it once the conditions are chosen.
    pub(crate) fn print_timeline(&mut self) {
        if std::env::var_os("TIMELINE").is_some() {
            self.begin_timeline(Timeline::new(None));
        }
    }

    pub(super) fn begin_timeline(&mut self, timeline: Timeline) {
        for (number, client) in self.clients.iter_mut().enumerate() {
            client.begin_timeline(number, timeline.clone());
        }
        self.timeline = Some(timeline);

        match self.slots.len() {
            1 => tell!(self, Run, "seed {}: a durable single server", self.seed),
            count => tell!(self, Run, "seed {}: a cluster of {count} nodes", self.seed),
        }
        self.tell_conditions();
        self.all_slots().for_each(|slot| self.tell_start(slot));
    }
}

impl Drop for Simulation {
    /// Ends the timeline, even during a panic.
    fn drop(&mut self) {
        self.all_slots().for_each(|slot| self.tell_events(slot));
        self.clients.iter_mut().for_each(|client| client.end_timeline(self.world.now));

        let result = if std::thread::panicking() { "FAILS here" } else { "passes" };
        tell!(self, Run, "seed {} {result}", self.seed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

    #[test]
    fn a_timeline_does_not_change_the_run() {
        let trace = |has_timeline| {
            let mut simulation = Simulation::new(3, 3);
            simulation.choose_conditions();
            simulation.keep_directories(0..3);
            if has_timeline {
                simulation.begin_timeline(Timeline::new(Some(String::new())));
            }
            simulation.run_with_faults(500_000, 4_000_000);
            simulation.trace()
        };
        assert_eq!(trace(true), trace(false));
    }

    #[test]
    fn a_failing_run_ends_with_its_repeated_refusals_and_the_time_of_the_panic() {
        let timeline = Timeline::new(Some(String::new()));
        let run = || {
            let mut simulation = Simulation::with_window(1, 3, 0);
            simulation.begin_timeline(timeline.clone());
            simulation.run(5_000_000);
            resume_unwind(Box::new(()));
        };
        assert!(catch_unwind(AssertUnwindSafe(run)).is_err());

        let text = timeline.text();
        assert!(text.contains("more requests") && text.lines().count() < 60, "{text}");
        assert!(text.ends_with("5.000000 [run]      seed 1 FAILS here\n"), "{text}");
    }
}
