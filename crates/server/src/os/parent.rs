//! Detects when the parent process exits.

#[cfg(unix)]
use unix::Process;
#[cfg(windows)]
use windows::Process;

/// How often to check whether the parent has exited. Linux could signal us instead
/// (`PR_SET_PDEATHSIG`), but does so as soon as the *thread* that spawned this process exits.
const PAUSE: std::time::Duration = std::time::Duration::from_millis(100);

/// The parent process, or `None` if it isn't visible.
pub(crate) struct Parent(Option<Process>);

impl Parent {
    /// Finds the parent process. Call this early, because an exit before this call goes unnoticed.
    pub(crate) fn find() -> Self {
        Self(Process::parent())
    }

    /// Waits for the parent to exit.
    /// Never completes if it isn't visible, as for PID 1 in a container.
    pub(crate) async fn ended(&self) {
        let Some(process) = &self.0 else { return std::future::pending().await };
        while !process.has_ended() {
            tokio::time::sleep(PAUSE).await;
        }
    }
}

#[cfg(unix)]
mod unix {
    use std::os::unix::process::parent_id;

    pub(super) struct Process(u32);

    impl Process {
        pub(super) fn parent() -> Option<Self> {
            Some(parent_id()).filter(|id| *id != 0).map(Self)
        }

        /// Whether the parent has exited. Orphans are reparented, so our parent id changes then.
        pub(super) fn has_ended(&self) -> bool {
            parent_id() != self.0
        }
    }
}

#[cfg(windows)]
mod windows {
    use std::os::windows::io::{AsRawHandle, HandleOrNull, OwnedHandle, RawHandle};
    use std::ptr;

    const SYNCHRONIZE: u32 = 0x0010_0000;
    const WAIT_OBJECT_0: u32 = 0;
    const PROCESS_BASIC_INFORMATION: u32 = 0;

    /// The layout of `PROCESS_BASIC_INFORMATION`: six words, of which the last is the parent's id.
    type BasicInformation = [usize; 6];

    #[link(name = "kernel32")]
    unsafe extern "system" {
        safe fn GetCurrentProcess() -> RawHandle;
        safe fn OpenProcess(access: u32, is_inherited: i32, id: u32) -> HandleOrNull;
        fn WaitForSingleObject(handle: RawHandle, milliseconds: u32) -> u32;
    }

    #[link(name = "ntdll")]
    unsafe extern "system" {
        fn NtQueryInformationProcess(
            process: RawHandle,
            class: u32,
            information: *mut BasicInformation,
            size_bytes: u32,
            written_bytes: *mut u32,
        ) -> i32;
    }

    pub(super) struct Process(OwnedHandle);

    impl Process {
        pub(super) fn parent() -> Option<Self> {
            let mut information = BasicInformation::default();
            // SAFETY: the call only writes to `information`, and is given its correct size.
            let status = unsafe {
                NtQueryInformationProcess(
                    GetCurrentProcess(),
                    PROCESS_BASIC_INFORMATION,
                    &raw mut information,
                    size_of::<BasicInformation>() as u32,
                    ptr::null_mut(),
                )
            };
            if status < 0 {
                return None;
            }

            let [.., id] = information;
            let id = u32::try_from(id).ok()?;
            OpenProcess(SYNCHRONIZE, 0, id).try_into().ok().map(Self)
        }

        pub(super) fn has_ended(&self) -> bool {
            // SAFETY: the handle is open.
            unsafe { WaitForSingleObject(self.0.as_raw_handle(), 0) == WAIT_OBJECT_0 }
        }
    }
}
