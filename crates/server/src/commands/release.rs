//! `ticketing-server release`: frees a key that its holder has failed to release.

use crate::commands::locks::parse_key;
use crate::commands::output::print;
use crate::commands::target::UrlFlag;
use crate::config::Settings;
use std::num::NonZeroU64;
use std::process::ExitCode;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The key to free. If it was granted in a set, the whole set is freed.
    #[arg(value_parser = parse_key)]
    key: String,
    /// The fencing token that `ticketing-server locks` shows for the key. If the key now has a
    /// different holder, nothing changes.
    #[arg(long, value_name = "FENCING_TOKEN", value_parser = parse_token)]
    token: NonZeroU64,
    #[command(flatten)]
    url: UrlFlag,
}

fn parse_token(text: &str) -> Result<NonZeroU64, &'static str> {
    text.parse().map_err(|_| "expected the number that `ticketing-server locks KEY` shows as TOKEN")
}

pub(crate) fn run(
    Arguments { key, token, url }: &Arguments,
    settings: &Settings,
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let request = format!("release {key} {token}\n");
    url.target(settings)?.choose()?.change(&request)?;
    print(&format!("{} released\n", key.escape_debug()))?;
    Ok(ExitCode::SUCCESS)
}
