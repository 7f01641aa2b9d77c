//! Secret values of settings, and the settings whose files hold secrets.

use std::convert::Infallible;
use std::fmt;
use std::path::Path;
use std::str::FromStr;
use ticketing_auth::{is_misplaced_secret, visible_path};

/// A token as configured. `Debug` does not show it.
#[derive(Clone)]
pub(crate) struct Secret(String);

impl Secret {
    /// The secret value.
    pub(crate) fn reveal(&self) -> &str {
        &self.0
    }
}

impl FromStr for Secret {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(Self(text.to_owned()))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

/// Whether the value of the setting `variable` must not be shown, because it may be the content of
/// a token file, the rights file or a private key rather than its `path`.
pub(super) fn may_be_secret(variable: &str, path: &Path) -> bool {
    ["TOKEN_FILE", "RIGHTS_FILE", "TLS_KEY"].iter().any(|end| variable.ends_with(end))
        && !path.exists()
}

/// Begins a message about a setting's file with the setting and, if that is safe, the path.
pub(crate) fn name_file(variable: &str, path: &Path) -> String {
    // In place of PEM text, `visible_path` explains the mistake.
    if may_be_secret(variable, path) && !is_misplaced_secret(path) {
        return variable.to_owned();
    }
    format!("{variable}: {}", visible_path(path))
}
