//! A readable account of one run, in virtual time. It only observes: writing it must not draw a
//! random number or schedule an event, or it would describe a different run.

mod nodes;
mod run;
mod transcripts;

use std::cell::RefCell;
use std::fmt;
use std::io::{self, Write};
use std::rc::Rc;

/// Adds a line to a simulation's timeline. Without a timeline, the arguments aren't evaluated.
macro_rules! tell {
    ($simulation:expr, $topic:ident, $($text:tt)+) => {
        if let Some(timeline) = &$simulation.timeline {
            let topic = $crate::cluster::simulation::timeline::Topic::$topic;
            timeline.add($simulation.world.now, topic, &format!($($text)+));
        }
    };
}
pub(crate) use tell;

/// The second column of a line.
#[derive(Clone, Copy)]
pub(crate) enum Topic {
    Run,
    Fault,
    Healed,
    Operator,
    Process,
    Node,
    Log,
    Client,
}

impl Topic {
    const fn name(self) -> &'static str {
        match self {
            Self::Run => "[run]",
            Self::Fault => "[fault]",
            Self::Healed => "[healed]",
            Self::Operator => "[operator]",
            Self::Process => "[process]",
            Self::Node => "[node]",
            Self::Log => "[log]",
            Self::Client => "[client]",
        }
    }
}

/// Shows a number of microseconds as seconds.
pub(crate) struct Seconds(pub(crate) u64);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{}.{:06}", self.0 / 1_000_000, self.0 % 1_000_000))
    }
}

/// A handle to the lines of a run, which the simulation shares with its clients.
#[derive(Clone)]
pub(crate) struct Timeline(Rc<RefCell<Lines>>);

struct Lines {
    /// `None` if each line is printed immediately, so that even a run that hangs shows them.
    kept: Option<String>,
    /// The future ends of faults, ordered by time.
    fault_ends: Vec<(u64, String)>,
}

impl Timeline {
    fn new(kept: Option<String>) -> Self {
        Self(Rc::new(RefCell::new(Lines { kept, fault_ends: Vec::new() })))
    }

    pub(crate) fn add(&self, now: u64, topic: Topic, text: &str) {
        let mut lines = self.0.borrow_mut();
        while lines.fault_ends.first().is_some_and(|(time, _)| *time <= now) {
            let (time, end) = lines.fault_ends.remove(0);
            lines.write(time, Topic::Healed, &end);
        }

        lines.write(now, topic, text);
    }

    /// Adds both lines of a fault whose end isn't an event of the simulation.
    pub(crate) fn add_fault(&self, now: u64, until: u64, fault: &str) {
        self.add(now, Topic::Fault, &format!("{fault} until {}", Seconds(until)));

        let ends = &mut self.0.borrow_mut().fault_ends;
        ends.push((until, format!("end of the fault from {}: {fault}", Seconds(now))));
        ends.sort_by_key(|(time, _)| *time);
    }

    fn text(&self) -> String {
        self.0.borrow().kept.clone().expect("the lines are kept")
    }
}

impl Lines {
    fn write(&mut self, time: u64, topic: Topic, text: &str) {
        let line = format!("{:>10} {:<10} {text}\n", Seconds(time), topic.name());
        match &mut self.kept {
            Some(kept) => kept.push_str(&line),
            // The test harness would discard the output of `print!`, and `head` may close the pipe.
            None => drop(io::stdout().write_all(line.as_bytes())),
        }
    }
}
