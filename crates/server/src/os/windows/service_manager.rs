//! There is no systemd to tell anything.

pub(crate) fn is_stderr_journal() -> bool {
    false
}

pub(crate) fn notify_ready() {}

pub(crate) fn notify_stopping() {}

pub(crate) async fn keep_alive<T>(_: impl Fn() -> T) {}
