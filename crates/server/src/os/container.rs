//! Whether the server runs in a container.

use std::path::Path;
use std::{env, process};

/// Docker and Podman create these files.
const MARKERS: [&str; 2] = ["/.dockerenv", "/run/.containerenv"];

/// Guesses whether the server is running in a container.
/// Only reliable enough for hints to the user.
pub(crate) fn is_inside() -> bool {
    process::id() == 1
        || env::var_os("KUBERNETES_SERVICE_HOST").is_some()
        || MARKERS.iter().any(|marker| Path::new(marker).exists())
}
