//! A Windows job object. Processes can't leave it, and the system kills them when this process
//! exits.

use std::io;
use std::os::windows::io::{AsRawHandle, HandleOrInvalid, HandleOrNull, OwnedHandle};
use std::process::Child;
use std::ptr;
use windows_sys::Win32::Foundation::HANDLE;
use windows_sys::Win32::System::Diagnostics::ToolHelp::{
    CreateToolhelp32Snapshot, TH32CS_SNAPTHREAD, THREADENTRY32, Thread32First, Thread32Next,
};
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE,
    JOBOBJECT_BASIC_ACCOUNTING_INFORMATION, JOBOBJECT_EXTENDED_LIMIT_INFORMATION,
    JobObjectBasicAccountingInformation, JobObjectExtendedLimitInformation,
    QueryInformationJobObject, SetInformationJobObject, TerminateJobObject,
};
use windows_sys::Win32::System::Threading::{OpenThread, ResumeThread, THREAD_SUSPEND_RESUME};

pub(super) struct Job(OwnedHandle);

impl Job {
    pub(super) fn new() -> io::Result<Self> {
        // SAFETY: the call returns a new handle or null. With null security attributes, child
        // processes don't inherit the handle.
        let job = Self(unsafe { owned(CreateJobObjectW(ptr::null(), ptr::null())) }?);
        let mut limits = JOBOBJECT_EXTENDED_LIMIT_INFORMATION::default();
        limits.BasicLimitInformation.LimitFlags = JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE;
        let class = JobObjectExtendedLimitInformation;
        let size = size_of_val(&limits) as u32;
        let limits = (&raw const limits).cast();
        // SAFETY: the handle is open, and `limits` has the type and size that `class` requires.
        check(unsafe { SetInformationJobObject(job.0.as_raw_handle(), class, limits, size) })?;
        Ok(job)
    }

    /// Adds `child` to the job and resumes it. The child must have been created suspended, so that
    /// it can't have started any process outside the job.
    pub(super) fn run(&self, child: &Child) -> io::Result<()> {
        // SAFETY: both handles are open.
        check(unsafe { AssignProcessToJobObject(self.0.as_raw_handle(), child.as_raw_handle()) })?;
        let threads = threads_of(child.id())?;
        if threads.is_empty() {
            return Err(io::Error::other("the new process has no thread"));
        }
        threads.into_iter().try_for_each(resume)
    }

    /// Whether the job has no processes left. Returns `false` if the query fails.
    pub(super) fn is_empty(&self) -> bool {
        let mut counts = JOBOBJECT_BASIC_ACCOUNTING_INFORMATION::default();
        let class = JobObjectBasicAccountingInformation;
        let size = size_of_val(&counts) as u32;
        let job = self.0.as_raw_handle();
        let output = (&raw mut counts).cast();
        // SAFETY: the handle is open, and `counts` has the type and size that `class` requires.
        let result =
            unsafe { QueryInformationJobObject(job, class, output, size, ptr::null_mut()) };
        result != 0 && counts.ActiveProcesses == 0
    }

    /// Kills all processes in the job, with `code` as their exit code.
    pub(super) fn kill(&self, code: u32) {
        // SAFETY: the handle is open.
        unsafe { TerminateJobObject(self.0.as_raw_handle(), code) };
    }
}

/// Lists a process's thread ids. The standard library doesn't expose a child's main thread.
fn threads_of(process: u32) -> io::Result<Vec<u32>> {
    // SAFETY: the call returns a new handle or `INVALID_HANDLE_VALUE`.
    let all =
        unsafe { HandleOrInvalid::from_raw_handle(CreateToolhelp32Snapshot(TH32CS_SNAPTHREAD, 0)) };
    let all = OwnedHandle::try_from(all).map_err(|_| io::Error::last_os_error())?;

    let mut entry =
        THREADENTRY32 { dwSize: size_of::<THREADENTRY32>() as u32, ..Default::default() };
    let mut found = Vec::new();
    // SAFETY: the handle is open, and `entry.dwSize` is set.
    let mut is_filled = unsafe { Thread32First(all.as_raw_handle(), &raw mut entry) } != 0;
    while is_filled {
        if entry.th32OwnerProcessID == process {
            found.push(entry.th32ThreadID);
        }
        // SAFETY: the handle is open, and `entry.dwSize` is set.
        is_filled = unsafe { Thread32Next(all.as_raw_handle(), &raw mut entry) } != 0;
    }
    Ok(found)
}

fn resume(id: u32) -> io::Result<()> {
    // SAFETY: the call returns a new handle or null.
    let thread = unsafe { owned(OpenThread(THREAD_SUSPEND_RESUME, 0, id)) }?;
    // SAFETY: the handle is open.
    match unsafe { ResumeThread(thread.as_raw_handle()) } {
        u32::MAX => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}

/// # Safety
/// The handle must be null, or open and without another owner.
unsafe fn owned(handle: HANDLE) -> io::Result<OwnedHandle> {
    // SAFETY: the caller guarantees that the handle is null, or open with no other owner.
    let handle = unsafe { HandleOrNull::from_raw_handle(handle) };
    handle.try_into().map_err(|_| io::Error::last_os_error())
}

fn check(result: i32) -> io::Result<()> {
    if result == 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}
