//! Prints the handbook's table of settings: `cargo xtask docs` runs this.

use clap::{Arg, CommandFactory};
use ticketing_server::Settings;

fn main() {
    println!("| variable | default | meaning |\n|---|---|---|");
    Settings::command().get_arguments().filter_map(row).for_each(|row| println!("{row}"));
}

/// Returns `None` for flags that are not settings, such as `--help`.
fn row(argument: &Arg) -> Option<String> {
    let variable = argument.get_env()?.to_str()?;
    let values = argument.get_default_values().iter().map(|value| value.to_string_lossy());
    let default = match values.collect::<Vec<_>>().join(",") {
        none if none.is_empty() => "–".to_owned(),
        some => format!("`{some}`"),
    };
    Some(format!("| `{variable}` | {default} | {} |", argument.get_help()?))
}
