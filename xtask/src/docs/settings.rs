//! The server's settings, as its parser knows them.

use crate::process::{cargo, command, read};

/// Names the program that prints the table, if it has been built.
const PROGRAM_VARIABLE: &str = "XTASK_SETTINGS";

/// Returns a table of all settings.
///
/// The server prints it. If this program depended on the server, every task would first wait until
/// the server is compiled.
pub(super) fn table() -> Result<String, String> {
    if let Some(program) = std::env::var_os(PROGRAM_VARIABLE) {
        return read(&mut command(program));
    }
    // With `--package`, cargo would choose other features and compile the server again.
    read(cargo().args(["run", "--quiet", "--locked", "--example", "settings"]))
}

/// Returns the element that the form replaces, with the text for readers without the form.
pub(super) fn form() -> String {
    let version = env!("CARGO_PKG_VERSION");
    format!(
        "<div id=\"deployment-form\" data-version=\"{version}\">\n\n\
         The form needs JavaScript and the web version of this handbook (`mdbook serve docs`). \
         Without it, see the [settings](settings.md) and how to \
         [start a cluster](cluster.md#start).\n\n\
         </div>\n"
    )
}
