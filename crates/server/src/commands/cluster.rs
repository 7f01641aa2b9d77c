//! `ticketing-server cluster`: creates and shows cluster identities.

use crate::clock::unix_milliseconds;
use crate::commands::output::print;
use crate::config::{Settings, parse_slots};
use crate::os::calendar::date_and_time;
use base16ct::lower::encode_string as hex;
use clap::Subcommand;
use ring::rand::{SecureRandom, SystemRandom};
use std::process::ExitCode;
use ticketing_auth::{BOOTSTRAP_WINDOW_SECONDS, ClusterId};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Print the settings of a new cluster. They are the same for all nodes, except TICKETING_SLOT.
    New {
        /// Addresses of the 3 or 5 nodes, as in TICKETING_CLUSTER_SLOTS.
        #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', required = true)]
        slots: Vec<String>,
        /// Time in seconds within which all nodes have to be started for the first time.
        #[arg(long, value_name = "SECONDS", default_value_t = BOOTSTRAP_WINDOW_SECONDS,
            value_parser = clap::value_parser!(u32).range(1..=604_800))]
        window: u32,
    },
    /// Print the cluster identity that the current settings configure.
    Show,
}

pub(crate) fn run(
    arguments: &Arguments,
    settings: &Settings,
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let text = match &arguments.action {
        Action::New { slots, window } => new(slots, *window)?,
        Action::Show => show(settings)?,
    };
    print(&text)?;
    Ok(ExitCode::SUCCESS)
}

fn new(slots: &[String], window: u32) -> Result<String, Box<dyn std::error::Error>> {
    let parsed = parse_slots(slots)?;
    let id = ClusterId::new(random()?, unix_milliseconds() / 1_000, window);
    let fingerprint = hex(&id.fingerprint(parsed.len() as u8));
    let (client_token, peer_token) = (hex(&random::<32>()?), hex(&random::<32>()?));
    Ok(format!(
        "# Start all {} nodes within {window} seconds, each with its own TICKETING_SLOT from 0.\n\
         # Clients need the addresses, TICKETING_TOKEN and the fingerprint.\n\
         # fingerprint={fingerprint}\n\
         TICKETING_CLUSTER_ID={id}\n\
         TICKETING_CLUSTER_SLOTS={}\n\
         TICKETING_TOKEN={client_token}\n\
         TICKETING_PEER_TOKEN={peer_token}\n",
        parsed.len(),
        slots.join(","),
    ))
}

fn show(settings: &Settings) -> Result<String, Box<dyn std::error::Error>> {
    let Some(config) = settings.cluster()? else {
        return Err(
            "TICKETING_CLUSTER_ID: not set; `ticketing-server cluster new` creates one".into()
        );
    };
    let mut text = format!(
        "fingerprint={}\nslot={}\nbegins_until={}\n",
        hex(&config.fingerprint()),
        config.slot,
        date_and_time(config.window_end_unix_seconds()),
    );
    for (slot, address) in config.slots.iter().enumerate() {
        text += &format!("slot {slot} clients={} peers={}\n", address.client, address.peer);
    }
    text += &format!("begins_until_unix={}\n", config.window_end_unix_seconds());
    Ok(text)
}

fn random<const SIZE: usize>() -> Result<[u8; SIZE], Box<dyn std::error::Error>> {
    let mut bytes = [0; SIZE];
    SystemRandom::new().fill(&mut bytes).map_err(
        |_| "the operating system provides no random bytes; check that getrandom(2) is allowed",
    )?;
    Ok(bytes)
}
