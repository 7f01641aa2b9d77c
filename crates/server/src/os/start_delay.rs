//! Handles a slow startup caused by an unresponsive disk.

use crate::limits::{DISK_TIME_MAX, STOPPED_START_TIME_MAX};
use crate::log_targets;
use crate::os::signals::{self, Signal};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;
use std::{process, thread};
use tokio::{runtime, time};
use tracing::warn;

/// How often to check whether a slow startup step has finished.
const PAUSE: Duration = Duration::from_millis(100);

/// Runs a startup step, and logs a warning if it is slow. `directory` is what the warning calls the
/// state directory.
///
/// The step may take over the saved locks, which invalidates them in the state directory. So if a
/// signal in `stop` arrives, the step is allowed to finish, and the server then saves the locks
/// again. The process only exits here if the step still hangs after the signal.
pub(crate) fn report_delay<T>(
    mut stop: Vec<Signal>,
    directory: &'static str,
    step: impl FnOnce() -> T,
) -> T {
    let (done, end) = channel::<()>();
    let watch = move || {
        if !lasts(&end, DISK_TIME_MAX) {
            return;
        }
        warn!(
            target: log_targets::START_DELAY,
            "still starting: waiting for the disk of {directory}, or the disk with the \
             token and certificate files; if this continues, check that the disk is responding"
        );
        if is_stopped_before(&end, &mut stop) {
            warn!(
                target: log_targets::START_DELAY,
                "told to stop; exiting unless startup finishes within {STOPPED_START_TIME_MAX:?}"
            );
            if lasts(&end, STOPPED_START_TIME_MAX) {
                process::exit(1);
            }
        }
    };
    // If the thread can't be spawned, startup continues without it.
    let _ = thread::Builder::new().name("start delay".into()).spawn(watch);

    let result = step();
    drop(done);
    result
}

/// Waits up to `time` for the startup step to finish. Returns `true` if it is still running.
fn lasts(end: &Receiver<()>, time: Duration) -> bool {
    end.recv_timeout(time) == Err(RecvTimeoutError::Timeout)
}

fn is_stopped_before(end: &Receiver<()>, stop: &mut [Signal]) -> bool {
    // Receive signals on a separate runtime, because the step is blocking the server's own.
    let Ok(runtime) = runtime::Builder::new_current_thread().enable_all().build() else {
        return false;
    };
    runtime.block_on(async {
        while lasts(end, Duration::ZERO) {
            if time::timeout(PAUSE, signals::any(stop)).await.is_ok() {
                return true;
            }
        }
        false
    })
}
