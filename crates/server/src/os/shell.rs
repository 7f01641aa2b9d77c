//! Words for commands that a person will paste into a shell.

use std::path::Path;

/// Quotes a path for a shell, if necessary. `None` if the path isn't UTF-8 or contains control
/// characters.
pub(crate) fn shell_word(path: &Path) -> Option<String> {
    let text = path.to_str().filter(|text| !text.contains(char::is_control))?;
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "/-._".contains(c));
    Some(if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) })
}
