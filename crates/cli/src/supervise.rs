//! Watches the command and ends its processes before the lock ends.

use crate::args::Recipients;
use crate::clock::Jumps;
use crate::exit::{self, CUT_OFF, Code, SUCCESS};
use crate::messages::Messages;
use crate::processes::{Processes, Reach};
use crate::signals::{
    Children, Received, SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGTERM, Signals, asks_to_end,
};
use crate::sys::ending_signal;
use crate::terms::Terms;
use std::time::Duration;
use ticketing_client::TicketSet;
use tokio::time::{Instant, sleep};

/// Other systems have no `setsid` command.
const DAEMON_ADVICE: &str = if cfg!(target_os = "linux") {
    ". To leave a service running without the lock, start it with setsid instead of nohup"
} else {
    ""
};
/// How many programs a message about processes that were left behind names.
const NAMED_PROGRAM_COUNT_MAX: usize = 3;
/// How long to wait for processes to disappear after SIGKILL.
const KILLED_WINDOW: Duration = Duration::from_secs(1);
/// How often to poll for the exit of processes that aren't our children, and so raise no SIGCHLD.
const POLL_PERIOD: Duration = Duration::from_millis(20);
/// How often to recheck the remaining lease, which can drop suddenly if the machine is suspended.
const LEASE_PERIOD: Duration = Duration::from_millis(500);

/// The result of running the command.
pub(crate) struct End {
    pub(crate) code: Code,
    /// Whether all processes that the lock covers have ended.
    pub(crate) is_over: bool,
}

/// Why processes are terminated, which decides who gets TERM.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Termination {
    /// The command has exited and left processes behind. Each gets TERM, unless an earlier stop
    /// request already sent it one. Helpers that a process started after its TERM are spared while
    /// that process lives, so that it can clean up.
    Stop,
    /// The lease is ending, so every process gets TERM.
    CutOff,
}

/// Watches a running command.
pub(crate) struct Supervisor<'a> {
    processes: Processes,
    ticket: &'a TicketSet,
    terms: Terms,
    signals: &'a mut Signals,
    children: Children,
    messages: &'a Messages,
    /// The processes that must end before the lock does.
    reach: Reach,
    /// The last signal that asked this program to end. [`Self::wait_for_rest`] clears it, to notice
    /// signals that arrive after the command has exited.
    interruption: Option<i32>,
    /// Whether to keep sending SIGKILL. Once isn't enough, because a process may fork while we are
    /// listing the descendants.
    is_killing: bool,
    jumps: Jumps,
}

impl<'a> Supervisor<'a> {
    pub(crate) fn new(
        processes: Processes,
        ticket: &'a TicketSet,
        terms: Terms,
        signals: &'a mut Signals,
        children: Children,
        messages: &'a Messages,
    ) -> Self {
        let reach = if terms.waits_for_all { Reach::All } else { Reach::Session };
        Self {
            processes,
            ticket,
            terms,
            signals,
            children,
            messages,
            reach,
            interruption: None,
            is_killing: false,
            jumps: Jumps::new(),
        }
    }

    /// Supervises the command until it has exited, and the other processes that the lock covers
    /// have exited or been sent SIGKILL. Returning earlier would let them run without the lock.
    pub(crate) async fn run(mut self) -> End {
        // If the work was cut short, this is the exit code to report when the command exits with 0.
        let unfinished = if self.wait_for_command().await {
            self.wait_for_rest().await
        } else {
            self.cut_off("terminating the command").await;
            Some(CUT_OFF)
        };
        let is_over = self.processes.have_ended(self.reach) || self.kill().await;

        let status = loop {
            match self.processes.status() {
                Some(status) => break status,
                None => self.pause(LEASE_PERIOD).await,
            }
        };
        let code = exit::of_status(status);
        let code = if code == SUCCESS { unfinished.unwrap_or(code) } else { code };
        End { code, is_over }
    }

    /// Waits for the command to exit. Returns `false` if it is still running when SIGTERM is due.
    async fn wait_for_command(&mut self) -> bool {
        self.processes.reap();
        while self.processes.status().is_none() {
            let left = self.terms.until_term(self.ticket);
            if left.is_zero() {
                return false;
            }
            // Also wake up when the lease ends, because a long hold can be lost at any time.
            let lease_end = self.ticket.lease_end();
            tokio::select! {
                () = self.pause(left.min(LEASE_PERIOD)) => {}
                () = lease_end => {}
            }
        }
        true
    }

    /// Waits for the processes that the command left behind, or terminates them, because they may
    /// still be using the protected resource. Returns an exit code if their work had to be cut
    /// short, or if a signal asked this program to end during the wait.
    async fn wait_for_rest(&mut self) -> Option<Code> {
        let status = self.processes.status().expect("the command has ended");
        let cause = self.interruption.take().or(ending_signal(status).filter(|n| asks_to_end(*n)));
        if cause.is_some() {
            self.reach = Reach::All;
        }

        // With `--signal all`, terminate the rest at once if the command failed after a signal. In
        // other modes, someone else may have told them to stop, so give them time to finish.
        let recipients = self.terms.recipients;
        let may_finish = cause.is_none() || status.success() || recipients != Recipients::All;

        let begin = Instant::now();
        while !self.processes.have_ended(self.reach) {
            let is_due = !self.terms.waits_for_all && begin.elapsed() >= self.terms.grace;
            let is_lease_ending = self.terms.until_term(self.ticket).is_zero();
            let stops_helpers = self.terms.stops_leftovers && (is_due || is_lease_ending);
            let code = self.interruption.map(exit::of_signal);
            if !may_finish || stops_helpers || code.is_some() && recipients != Recipients::None {
                self.terminate(Termination::Stop).await;
                return code;
            } else if is_due {
                self.messages.say(format_args!(
                    "{}; if they are only idle helpers, add --stop-leftovers, and otherwise make \
                     the command wait for them, or add --wait-all{DAEMON_ADVICE}",
                    self.terminating_leftovers()
                ));
                // After a signal, daemons are ended too, but they aren't unfinished work.
                let is_unfinished =
                    self.reach == Reach::Session || !self.processes.have_ended(Reach::Session);
                self.terminate(Termination::Stop).await;
                return code.or(is_unfinished.then_some(CUT_OFF));
            } else if is_lease_ending {
                self.cut_off(&self.terminating_leftovers()).await;
                return Some(CUT_OFF);
            }
            self.pause(POLL_PERIOD).await;
        }
        self.interruption.map(exit::of_signal)
    }

    /// Says that processes left behind are being terminated, and names their programs.
    fn terminating_leftovers(&self) -> String {
        let mut named = Vec::from_iter(self.processes.programs(self.reach));
        if named.len() > NAMED_PROGRAM_COUNT_MAX {
            named.truncate(NAMED_PROGRAM_COUNT_MAX);
            named.push("and others".to_owned());
        }

        let list =
            if named.is_empty() { String::new() } else { format!(" ({})", named.join(", ")) };
        format!("the command left processes behind{list}: terminating them")
    }

    /// Asks all processes to exit because the lease is ending, if there is still time. The caller
    /// kills any that remain. This is final, even if a renewal of the long hold succeeds in the
    /// meantime.
    async fn cut_off(&mut self, action: &str) {
        self.reach = Reach::All;
        let jump = self.jumps.within(self.terms.lease);
        let (cause, advice) = self.terms.ending(self.ticket, jump);
        self.messages.say(format_args!("{cause}: {action}; {advice}"));
        // If the lock was lost without warning, there is no time left for a grace period.
        let is_sudden = self.terms.is_long_hold() || jump.is_some();
        let is_lost = is_sudden && self.ticket.remaining().is_zero();
        if !is_lost && !self.terminate(Termination::CutOff).await {
            self.messages.say(format_args!("{cause}: killing the command; use a longer --grace"));
        }
    }

    /// Sends SIGTERM and waits up to the grace period, unless SIGKILL is already due. Returns
    /// whether the processes have exited.
    async fn terminate(&mut self, termination: Termination) -> bool {
        if !self.terms.until_kill(self.ticket).is_zero() {
            match termination {
                Termination::Stop => self.processes.complete_stop(self.reach),
                Termination::CutOff => self.processes.signal(SIGTERM, self.reach),
            }
            // A stopped process handles TERM only after CONT.
            self.processes.signal(SIGCONT, self.reach);
        }

        let begin = Instant::now();
        while !self.processes.have_ended(self.reach) {
            let grace_left = self.terms.grace.saturating_sub(begin.elapsed());
            let left = grace_left.min(self.terms.until_kill(self.ticket));
            if left.is_zero() {
                return false;
            }

            self.pause(left.min(POLL_PERIOD)).await;
            // Close to the deadline, scanning for processes again would only delay SIGKILL.
            if termination == Termination::Stop && left > POLL_PERIOD {
                self.processes.complete_stop(self.reach);
            }
        }
        true
    }

    /// Sends SIGKILL repeatedly for up to [`KILLED_WINDOW`].
    /// Returns whether the processes are gone.
    async fn kill(&mut self) -> bool {
        self.is_killing = true;
        let begin = Instant::now();
        while begin.elapsed() < KILLED_WINDOW {
            self.pause(POLL_PERIOD).await;
            if self.processes.have_ended(self.reach) {
                return true;
            }
        }
        self.messages.say(
            "some of the command's processes cannot be killed; stop them manually. They may still \
             be using the protected resource, so the lock stays held until its lease expires",
        );
        false
    }

    /// Waits until a child exits, a signal arrives and is forwarded, or `time` has passed.
    async fn pause(&mut self, time: Duration) {
        if self.is_killing {
            self.processes.signal(SIGKILL, self.reach);
        }
        tokio::select! {
            biased;
            signal = self.signals.next() => self.forward(signal),
            _ = self.children.recv() => {}
            () = sleep(time) => {}
        }
        self.processes.reap();
        self.jumps.look();
    }

    fn forward(&mut self, signal: Received) {
        if asks_to_end(signal.number) {
            self.interruption = Some(signal.number);
            self.reach = Reach::All;
        }
        self.is_killing |= signal.number == SIGKILL;
        if signal.number == SIGTERM && self.terms.recipients != Recipients::Command {
            self.processes.record_stop();
        }

        let reach = match (signal.number, self.terms.recipients) {
            (SIGKILL, _) | (SIGTERM, Recipients::All) => Reach::All,
            (_, Recipients::None) => return,
            (_, Recipients::Command) => Reach::Command,
            // Spare daemons, which the command still needs if it handles the signal and continues.
            (SIGINT | SIGHUP | SIGQUIT, Recipients::All) => Reach::Session,
            (_, Recipients::All) => Reach::Group,
        };
        self.processes.forward(signal, reach);
    }
}
