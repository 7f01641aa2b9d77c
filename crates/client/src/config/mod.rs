//! Parses and validates the program's input: settings, keys and options.

pub(crate) mod address;
pub(crate) mod client_name;
pub(crate) mod domain;
pub(crate) mod environment;
pub(crate) mod keys;
pub(crate) mod lock_name;
pub(crate) mod options;
pub(crate) mod settings;
pub(crate) mod tls;
pub(crate) mod tls_failure;
pub(crate) mod token;
pub(crate) mod url;
