//! There is no systemd to tell anything.

pub(crate) fn notify_ready() {}

pub(crate) fn notify_stopping() {}

pub(crate) async fn keep_alive<T>(_: impl Fn() -> T) {}
