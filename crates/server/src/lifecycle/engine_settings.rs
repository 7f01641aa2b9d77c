//! Builds the engine's initial settings, for both single servers and cluster nodes.

use super::start_error::StartError;
use crate::config::Settings;
use crate::os::open_files::ConnectionLimits;
use ring::rand::{SecureRandom, SystemRandom};
use ticketing_engine::requests::{EngineSettings, Persisted};
use ticketing_lock_core::{Instant, TableLimits};

pub(crate) fn engine_settings(
    settings: &Settings,
    now: Instant,
) -> Result<EngineSettings, StartError> {
    Ok(EngineSettings {
        connection_count_max: ConnectionLimits::new(settings.max_connections).authenticated,
        in_flight_count_max: settings.max_in_flight,
        table: TableLimits {
            key_count_max: settings.max_keys,
            waiters_per_key_max: settings.max_waiters_per_key,
        },
        hash_seed: random()?,
        token_floor: 0,
        persisted: Persisted::UNLIMITED,
        active_from: now,
    })
}

pub(super) fn random<const SIZE: usize>() -> Result<[u8; SIZE], StartError> {
    let mut bytes = [0; SIZE];
    SystemRandom::new().fill(&mut bytes).map_err(|_| StartError::Random)?;
    Ok(bytes)
}
