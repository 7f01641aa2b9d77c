//! `TICKETING_DURABLE` is switched on and off, with a crash after every step that a start or a stop
//! takes on the disk. Another server goes on from there and loses its power too. No key gets two
//! holders, no token falls, and no lock is lost where that is promised.

use crate::kept::LEASE_SECONDS;
use crate::switched::{Directory, KILLED, Reaction, Server};
use crate::{Plan, programs, released};
use std::collections::BTreeMap;
use std::path::Path;

/// No start or stop takes so many steps.
const STEP_COUNT_MAX: usize = 500;
const ON: bool = true;
const OFF: bool = false;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Crash {
    Kill,
    PowerCut,
    TornWrites,
}

/// What a server does. The flag says whether it is durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Run {
    /// It starts, grants a lock if it can, and is killed.
    Killed(bool),
    /// The same with a short lease, so that the tokens after the wait for it can be seen.
    KilledWithShortLease(bool),
    /// It starts, grants a lock if it can, and is stopped in order.
    Stopped(bool),
}

struct Story {
    before: &'static [Run],
    /// A crash interrupts its stop, or its start if it has no stop.
    last: Run,
    /// Whether a durable server then has all locks. After a whole stop, every server has.
    keeps_locks: bool,
}

const STORIES: [Story; 8] = {
    use Run::{Killed, KilledWithShortLease, Stopped};
    [
        Story { before: &[Stopped(OFF)], last: Killed(ON), keeps_locks: true },
        Story { before: &[Killed(OFF)], last: Killed(ON), keeps_locks: false },
        Story { before: &[KilledWithShortLease(OFF)], last: Killed(ON), keeps_locks: true },
        Story { before: &[Killed(ON)], last: Killed(ON), keeps_locks: true },
        Story { before: &[Killed(ON)], last: Stopped(ON), keeps_locks: true },
        Story { before: &[Killed(OFF)], last: Stopped(ON), keeps_locks: false },
        Story { before: &[Stopped(ON)], last: Killed(OFF), keeps_locks: false },
        Story { before: &[Stopped(ON), Stopped(OFF)], last: Killed(ON), keeps_locks: true },
    ]
};

pub(super) fn to_this(server: &Path, plan: Plan) -> Result<String, String> {
    let program = &*programs::with_glibc(server, plan.is_release)?;
    try_all(program, &[ON, OFF].map(|is_durable| Server { program, is_durable }), plan)
}

pub(super) fn to_release(commit: &str, server: &Path, plan: Plan) -> Result<String, String> {
    let program = &*released::server(commit, plan.is_release)?;
    let successors = [ON, OFF].map(|is_durable| Server { program, is_durable });
    try_all(&programs::with_glibc(server, plan.is_release)?, &successors, plan)
}

fn try_all(program: &Path, successors: &[Server<'_>], plan: Plan) -> Result<String, String> {
    let crashes = [Crash::Kill, Crash::PowerCut, Crash::TornWrites];
    let endings: Vec<_> =
        successors.iter().flat_map(|next| crashes.map(|crash| (crash, *next))).collect();
    let mut reactions = BTreeMap::<Reaction, usize>::new();
    let mut directory = Directory::new(program, plan)?;
    for (number, story) in STORIES.iter().enumerate() {
        directory.begin()?;
        let mut trial = Trial { program, story, directory: &mut directory };
        story.before.iter().try_for_each(|run| trial.run(*run, None))?;
        trial.directory.back_up()?;
        // The story ends when each ending has followed a run that the disk did not interrupt.
        let mut whole_count = 0;
        // A stride begins at another place in each story.
        let first = number * plan.crash_stride / STORIES.len();
        for case in (first..).step_by(plan.crash_stride) {
            let (step, (crash, next)) = (case / endings.len() + 1, endings[case % endings.len()]);
            let (is_whole, reaction) = trial.crash(step, crash, next).map_err(|error| {
                let (Story { before, last, .. }, log) = (story, trial.directory.log());
                format!(
                    "{before:?}, {crash:?} at step {step} of {last:?}, {next:?}: {error}\n{log}"
                )
            })?;
            *reactions.entry(reaction).or_default() += 1;
            whole_count = if is_whole { whole_count + plan.crash_stride } else { 0 };
            if whole_count >= endings.len() {
                break;
            }
        }
    }
    let count: usize = reactions.values().sum();
    Ok(format!("{count} crashes, no second holder, no lower token; the next server: {reactions:?}"))
}

struct Trial<'a> {
    program: &'a Path,
    story: &'a Story,
    directory: &'a mut Directory,
}

impl Trial<'_> {
    /// Returns whether the last run has fewer steps, and the reaction of the next server.
    fn crash(
        &mut self,
        step: usize,
        crash: Crash,
        next: Server<'_>,
    ) -> Result<(bool, Reaction), String> {
        if step > STEP_COUNT_MAX {
            return Err("the steps do not end".into());
        }
        self.directory.restore()?;
        let result = self.run(self.story.last, Some(step));
        let is_whole = !self.directory.log().contains(KILLED);
        if is_whole {
            result?;
        }
        let storage = self.directory.storage();
        storage.kill_after(None)?;
        match crash {
            Crash::Kill => {}
            Crash::PowerCut => storage.cut_power()?,
            Crash::TornWrites => drop(storage.cut_power_and_tear(step as u64)?),
        }
        let is_stopped = is_whole && matches!(self.story.last, Run::Stopped(_));
        let must_serve = self.story.keeps_locks && (next.is_durable || is_stopped);
        let reaction = self.go_on(next, must_serve)?;

        self.directory.kill();
        self.directory.storage().cut_power()?;
        let must_serve = reaction == Reaction::Serves && next.is_durable;
        let last = Server { program: self.program, is_durable: true };
        if self.go_on(last, must_serve)? == Reaction::Serves {
            self.directory.release_all()?;
        }
        Ok((is_whole, reaction))
    }

    fn go_on(&mut self, server: Server<'_>, must_serve: bool) -> Result<Reaction, String> {
        match self.directory.run(server, LEASE_SECONDS)? {
            reaction if must_serve && reaction != Reaction::Serves => {
                Err(format!("the locks are lost: {server:?} {reaction:?}"))
            }
            reaction => Ok(reaction),
        }
    }

    /// The disk kills the server after `step_count` steps of its stop, or else of its start.
    fn run(&mut self, run: Run, step_count: Option<usize>) -> Result<(), String> {
        let (Run::Killed(is_durable)
        | Run::KilledWithShortLease(is_durable)
        | Run::Stopped(is_durable)) = run;
        let (server, directory) =
            (Server { program: self.program, is_durable }, &mut *self.directory);
        if let Run::Stopped(_) = run {
            directory.run(server, LEASE_SECONDS)?;
            directory.storage().kill_after(step_count)?;
            return directory.stop();
        }
        directory.storage().kill_after(step_count)?;
        let result =
            directory.run(server, if let Run::Killed(_) = run { LEASE_SECONDS } else { 1 });
        directory.kill();
        result.map(drop)
    }
}
