//! Random bytes for identities, tokens and names.

use base16ct::lower::encode_string as hex;
use ring::rand::{SecureRandom, SystemRandom};

pub(crate) fn random<const SIZE: usize>() -> Result<[u8; SIZE], String> {
    let mut bytes = [0; SIZE];
    SystemRandom::new().fill(&mut bytes).map_err(
        |_| "cannot get random bytes from the operating system; check that getrandom(2) is allowed",
    )?;
    Ok(bytes)
}

/// Generates a random authentication token.
pub(crate) fn token() -> Result<String, String> {
    Ok(hex(&random::<32>()?))
}
