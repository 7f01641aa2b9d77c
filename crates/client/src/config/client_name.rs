//! The name under which operators see this client: a given one, or `host/pid/program`.

use crate::error::Error;
use crate::limits::HOST_NAME_SIZE_BYTES_MAX;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::sync::Arc;
use ticketing_auth::bare;
use ticketing_wire_codec::limits::CLIENT_NAME_SIZE_BYTES_MAX;

const VARIABLE: &str = "TICKETING_CLIENT_NAME";

/// A client name that is within the protocol's size limit.
#[derive(Clone, Debug)]
pub(crate) struct Name(Arc<str>);

impl Name {
    /// Validates a client name, and returns `None` for `off`. Errors mention the setting `source`,
    /// but don't quote the value, which may be a URL with a token.
    pub(crate) fn parse(source: &str, value: &OsStr) -> Result<Option<Self>, Error> {
        let problem = match value.to_str().map(bare) {
            None => "the name is not valid UTF-8",
            Some("") => "the name is empty",
            Some(name) if name.contains("://") => {
                "the name looks like a URL, which could leak a token into logs"
            }
            Some(name) if name.len() > CLIENT_NAME_SIZE_BYTES_MAX => "the name is too long",
            Some(name) => return Ok((!name.eq_ignore_ascii_case("off")).then(|| Self(name.into()))),
        };
        Err(Error::invalid(format!(
            "{source}: {problem}; use a name of 1 to {CLIENT_NAME_SIZE_BYTES_MAX} bytes, or `off` \
             to send no name"
        )))
    }

    /// Returns the name from `TICKETING_CLIENT_NAME`, or the default name if that isn't set.
    pub(crate) fn from_environment() -> Result<Option<Self>, Error> {
        if let Some(value) = std::env::var_os(VARIABLE) {
            return Self::parse(VARIABLE, &value);
        }
        // Avoid `argv[0]`, which may have been replaced by a process title that includes arguments.
        let program = std::env::current_exe().unwrap_or_default();
        Ok(Some(Self::of_process(std::process::id(), &program)))
    }

    /// Returns the default name for a process of this machine.
    pub(crate) fn of_process(pid: u32, program: &Path) -> Self {
        Self::of_parts(&host_name(), pid, program)
    }

    fn of_parts(host: &OsStr, pid: u32, program: &Path) -> Self {
        let [host, program] = [host, program.file_name().unwrap_or_default()]
            .map(|part| if part.is_empty() { "-".into() } else { part.to_string_lossy() });
        let name = format!("{}/{pid}/{program}", truncate(&host, HOST_NAME_SIZE_BYTES_MAX));
        Self(truncate(&name, CLIENT_NAME_SIZE_BYTES_MAX).into())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

/// Truncates `text` to at most `size_bytes_max` bytes, at a character boundary.
fn truncate(text: &str, size_bytes_max: usize) -> &str {
    (0..=size_bytes_max).rev().find_map(|size| text.get(..size)).unwrap_or_default()
}

#[cfg(unix)]
fn host_name() -> OsString {
    use std::os::unix::ffi::OsStrExt;
    OsStr::from_bytes(rustix::system::uname().nodename().to_bytes()).into()
}

#[cfg(not(unix))]
fn host_name() -> OsString {
    std::env::var_os("COMPUTERNAME").unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn default(host: &str, program: &str) -> String {
        Name::of_parts(OsStr::new(host), 42, Path::new(program)).as_str().into()
    }

    #[test]
    fn the_default_has_the_file_name_and_a_dash_for_what_is_unknown() {
        assert_eq!(default("web-1", "/opt/shop/report"), "web-1/42/report");
        assert_eq!(default("", ""), "-/42/-");
    }

    #[test]
    fn the_default_is_cut_between_characters() {
        for (letter, host_count, program_count) in [("n", 64, 28), ("€", 21, 9)] {
            let (host, program) = (letter.repeat(host_count), letter.repeat(program_count));
            let long = letter.repeat(200);
            assert_eq!(default(&long, &long), format!("{host}/42/{program}"));
        }
    }

    #[cfg(unix)]
    #[test]
    fn invalid_unicode_is_an_error_only_in_a_given_name() {
        let odd: &OsStr = std::os::unix::ffi::OsStrExt::from_bytes(b"a\xff");
        assert!(Name::parse(VARIABLE, odd).is_err_and(|error| error.to_string().contains("UTF-8")));
        assert_eq!(Name::of_parts(odd, 42, Path::new(odd)).as_str(), "a\u{fffd}/42/a\u{fffd}");
    }
}
