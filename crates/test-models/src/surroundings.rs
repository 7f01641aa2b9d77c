//! Gives a test program the same surroundings however it was started.
//!
//! Servers and clients read `TICKETING_*` variables, keep inherited signals ignored, and treat
//! SIGHUP differently on a terminal. Servers also keep files in the temporary directory. A test
//! that is about one of these sets it up by itself.

use std::env;

/// Calls [`reset`] before `main`. Every test program that runs a server or a client begins with it.
#[macro_export]
macro_rules! reset_surroundings {
    () => {
        // The test harness has no hook that runs before its threads start, but the loader has.
        const _: () = {
            #[used]
            #[cfg_attr(target_os = "linux", unsafe(link_section = ".init_array"))]
            #[cfg_attr(target_os = "macos", unsafe(link_section = "__DATA,__mod_init_func"))]
            #[cfg_attr(windows, unsafe(link_section = ".CRT$XCU"))]
            static RESET: unsafe extern "C" fn() = $crate::surroundings::reset;
        };
    };
}

/// Removes the product's variables, except for `TICKETING_TEST_*`, which are meant for the tests.
/// On Linux, it also resets what else the processes of a test would inherit.
///
/// # Safety
/// The process must have no other thread.
pub unsafe extern "C" fn reset() {
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        let is_setting = text.starts_with("TICKETING_") && !text.starts_with("TICKETING_TEST_");
        if is_setting || text == "NOTIFY_SOCKET" {
            // SAFETY: no other thread reads the environment.
            unsafe { env::remove_var(name) };
        }
    }
    #[cfg(target_os = "linux")]
    // SAFETY: the caller has no other thread.
    unsafe {
        linux::reset();
    }
}

#[cfg(target_os = "linux")]
mod linux {
    use libc::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP, SIGTTIN, SIGTTOU, SIGUSR1, SIGUSR2};
    use std::fs::{self, File};
    use std::os::fd::AsRawFd;
    use std::path::PathBuf;
    use std::sync::OnceLock;
    use std::{env, process};

    /// The signals that tests send, or let a terminal send.
    const SIGNALS: [libc::c_int; 9] =
        [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP, SIGTTIN, SIGTTOU, SIGUSR1, SIGUSR2];

    /// How many names a test program tries for its temporary directory.
    const NAME_COUNT_MAX: usize = 1_000;

    /// The process that has created a temporary directory of its own, and that directory.
    static TEMPORARY: OnceLock<(u32, PathBuf)> = OnceLock::new();

    /// # Safety
    /// The process must have no other thread.
    pub(super) unsafe fn reset() {
        // A stricter mask would hide that the product creates a secret file for all to read.
        // SAFETY: a plain number.
        unsafe { libc::umask(0o022) };
        SIGNALS.into_iter().for_each(catch_if_ignored);
        leave_terminal();
        // SAFETY: the caller has no other thread.
        unsafe { use_own_temporary_directory() };
    }

    /// Keeps the tests' servers away from the user's default state directories and from those of
    /// earlier runs. The name is short, because the path of a Unix socket is limited.
    unsafe fn use_own_temporary_directory() {
        extern "C" fn remove() {
            // A forked child inherits this handler.
            if let Some((_, path)) = TEMPORARY.get().filter(|(id, _)| *id == process::id()) {
                let _ = fs::remove_dir_all(path);
            }
        }

        let numbers = (process::id()..).take(NAME_COUNT_MAX);
        let mut paths = numbers.map(|number| env::temp_dir().join(format!("t{number}")));
        let Some(path) = paths.find(|path| fs::create_dir(path).is_ok()) else { return };
        // SAFETY: no other thread reads the environment, and the handler only removes files.
        unsafe {
            env::set_var("TMPDIR", &path);
            libc::atexit(remove);
        }
        TEMPORARY.get_or_init(|| (process::id(), path));
    }

    /// This process still survives the signal, but the programs that it starts inherit no handler.
    fn catch_if_ignored(signal: libc::c_int) {
        const extern "C" fn do_nothing(_: libc::c_int) {}
        // SAFETY: the handler does nothing.
        unsafe {
            let inherited = libc::signal(signal, do_nothing as *const () as libc::sighandler_t);
            if inherited != libc::SIG_IGN {
                libc::signal(signal, inherited);
            }
        }
    }

    /// The process stays in its job, so Ctrl-C still ends it and the servers that it has started.
    fn leave_terminal() {
        let Ok(terminal) = File::open("/dev/tty") else { return };
        // SAFETY: plain numbers, and the descriptor is open.
        unsafe {
            // The leader of a session would hang the terminal up.
            if libc::getsid(0) != libc::getpid() {
                libc::ioctl(terminal.as_raw_fd(), libc::TIOCNOTTY);
            }
        }
    }
}
