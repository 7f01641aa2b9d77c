//! A Windows job object. Processes can't leave it, and the system kills them when this process
//! exits.

use std::collections::BTreeSet;
use std::io;
use std::os::windows::io::{AsRawHandle, HandleOrInvalid, HandleOrNull, OwnedHandle};
use std::process::Child;
use std::ptr;
use windows_sys::Win32::Foundation::HANDLE;
use windows_sys::Win32::System::Diagnostics::ToolHelp::{
    CreateToolhelp32Snapshot, PROCESSENTRY32W, Process32FirstW, Process32NextW, TH32CS_SNAPPROCESS,
    TH32CS_SNAPTHREAD, THREADENTRY32, Thread32First, Thread32Next,
};
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, IsProcessInJob, JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE,
    JOBOBJECT_BASIC_ACCOUNTING_INFORMATION, JOBOBJECT_EXTENDED_LIMIT_INFORMATION,
    JobObjectBasicAccountingInformation, JobObjectExtendedLimitInformation,
    QueryInformationJobObject, SetInformationJobObject, TerminateJobObject,
};
use windows_sys::Win32::System::Threading::{
    OpenProcess, OpenThread, PROCESS_QUERY_INFORMATION, ResumeThread, THREAD_SUSPEND_RESUME,
};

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

    /// Returns the file names of the programs that the job's processes are running.
    pub(super) fn programs(&self) -> io::Result<BTreeSet<String>> {
        let all = snapshot(TH32CS_SNAPPROCESS)?;
        let mut entry =
            PROCESSENTRY32W { dwSize: size_of::<PROCESSENTRY32W>() as u32, ..Default::default() };
        let mut found = BTreeSet::new();

        // SAFETY: the handle is open, and `entry.dwSize` is set.
        let mut is_filled = unsafe { Process32FirstW(all.as_raw_handle(), &raw mut entry) } != 0;
        while is_filled {
            if self.contains(entry.th32ProcessID) {
                let name = entry.szExeFile.split(|unit| *unit == 0).next().unwrap_or_default();
                found.insert(String::from_utf16_lossy(name));
            }
            // SAFETY: the handle is open, and `entry.dwSize` is set.
            is_filled = unsafe { Process32NextW(all.as_raw_handle(), &raw mut entry) } != 0;
        }
        Ok(found)
    }

    fn contains(&self, id: u32) -> bool {
        // SAFETY: the call returns a new handle or null.
        let process = unsafe { owned(OpenProcess(PROCESS_QUERY_INFORMATION, 0, id)) };
        let Ok(process) = process else { return false };

        let mut is_in_job = 0;
        // SAFETY: both handles are open.
        unsafe {
            IsProcessInJob(process.as_raw_handle(), self.0.as_raw_handle(), &raw mut is_in_job)
        };
        is_in_job != 0
    }

    /// Kills all processes in the job, with `code` as their exit code.
    pub(super) fn kill(&self, code: u32) {
        // SAFETY: the handle is open.
        unsafe { TerminateJobObject(self.0.as_raw_handle(), code) };
    }
}

/// Lists a process's thread ids. The standard library doesn't expose a child's main thread.
fn threads_of(process: u32) -> io::Result<Vec<u32>> {
    let all = snapshot(TH32CS_SNAPTHREAD)?;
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

/// Takes a snapshot of the machine's processes or threads.
fn snapshot(kind: u32) -> io::Result<OwnedHandle> {
    // SAFETY: the call returns a new handle or `INVALID_HANDLE_VALUE`.
    let all = unsafe { HandleOrInvalid::from_raw_handle(CreateToolhelp32Snapshot(kind, 0)) };
    all.try_into().map_err(|_| io::Error::last_os_error())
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
