//! Stubs for the systemd notifications, which don't exist on Windows.

pub(crate) fn is_stderr_journal() -> bool {
    false
}

pub(crate) fn notify_ready() {}

pub(crate) fn notify_stopping() {}

pub(crate) async fn keep_alive<T>(_: impl Fn() -> T) {}
