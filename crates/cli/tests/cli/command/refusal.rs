//! Makes a system call fail for a program and its descendants. This doesn't need root.

use libc::{BPF_ABS, BPF_JEQ, BPF_JMP, BPF_LD, BPF_RET, BPF_W, c_long, c_ulong, seccomp_data};
use std::io;
use std::mem::offset_of;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// KILL is refused, as it is for another user's process.
pub(crate) fn without_kill(command: Command) -> Command {
    refusing(command, libc::SYS_kill, 1, libc::SIGKILL)
}

/// The command line can't check whether it may adopt orphans, so it starts no keeper.
pub(crate) fn without_keeper(command: Command) -> Command {
    refusing(command, libc::SYS_prctl, 0, libc::PR_GET_CHILD_SUBREAPER)
}

/// The system call fails with `EPERM` whenever its argument at `index` is `value`.
fn refusing(mut command: Command, call: c_long, index: usize, value: i32) -> Command {
    let step = |code: u32, k, jf| libc::sock_filter { code: code as u16, jt: 0, jf, k };
    let load = |offset: usize| step(BPF_LD | BPF_W | BPF_ABS, offset as u32, 0);
    let skip_unless = |expected, step_count| step(BPF_JMP | BPF_JEQ, expected, step_count);
    let mut steps = [
        load(offset_of!(seccomp_data, nr)),
        skip_unless(u32::try_from(call).expect("a system call"), 3),
        load(offset_of!(seccomp_data, args) + index * size_of::<u64>()),
        skip_unless(value.cast_unsigned(), 1),
        step(BPF_RET, libc::SECCOMP_RET_ERRNO | libc::EPERM.cast_unsigned(), 0),
        step(BPF_RET, libc::SECCOMP_RET_ALLOW, 0),
    ];

    let install = move || {
        let filter = libc::sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
        let mode = c_ulong::from(libc::SECCOMP_MODE_FILTER);
        let [unused, on]: [c_ulong; 2] = [0, 1];
        // SAFETY: plain numbers, and a filter that outlives the call that copies it.
        let is_installed = unsafe {
            libc::prctl(libc::PR_SET_NO_NEW_PRIVS, on, unused, unused, unused) == 0
                && libc::prctl(libc::PR_SET_SECCOMP, mode, &raw const filter) == 0
        };
        if is_installed { Ok(()) } else { Err(io::Error::last_os_error()) }
    };
    // SAFETY: the closure makes system calls that neither allocate nor lock.
    unsafe { command.pre_exec(install) };
    command
}
