//! What a scenario needs from the machine. Without it, the scenario is skipped, except in CI.

use super::{network, past_clock};
use crate::tools::is_installed;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Need {
    Namespaces,
    /// For the simulated disk.
    Compiler,
    Faketime,
}

impl Need {
    /// Returns what is missing, if anything is.
    pub(crate) fn missing(self) -> Option<&'static str> {
        match self {
            Self::Compiler => (!is_installed("cc", "--version")).then_some("a C compiler"),
            Self::Faketime => past_clock::library().is_none().then_some("Debian's libfaketime"),
            Self::Namespaces => {
                (!network::is_available()).then_some("root, `ip` and network namespaces")
            }
        }
    }
}

pub(crate) fn is_ci() -> bool {
    std::env::var_os("CI").is_some_and(|value| value == "true")
}

/// The result of a check that cannot run.
pub(crate) fn without(missing: &str, is_ci: bool) -> Result<String, String> {
    if is_ci {
        return Err(format!("needs {missing}, and nothing is skipped with CI=true"));
    }
    Ok(format!("skipped (needs {missing})"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_that_cannot_run_fails_only_in_ci() {
        assert_eq!(without("root", false), Ok("skipped (needs root)".to_owned()));
        assert!(without("root", true).is_err_and(|error| error.starts_with("needs root")));
    }
}
