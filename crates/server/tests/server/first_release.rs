//! Parts of the library that only programs of the first release use.
#![expect(deprecated, reason = "they are under test")]

use std::ffi::OsString;
use ticketing_server::clock::{own_unix_millisecond, unix_milliseconds};
use ticketing_server::config::{ConfigError, Settings, hex};
use ticketing_server::engine::Outgoing;

fn read(flags: &[&str]) -> Result<Settings, ConfigError> {
    let arguments = ["ticketing-server"].iter().chain(flags).map(OsString::from);
    Settings::read(arguments, std::iter::empty())
}

#[test]
fn settings_and_their_tokens_are_read() {
    assert!(matches!(read(&["--max-keys", "0"]), Err(ConfigError::Value(_))));
    let tokens = |flags| read(flags).expect("valid flags").tokens();
    assert!(tokens(&["--token", "a token of enough bytes"]).expect("valid").is_required());
    assert!(matches!(tokens(&["--token", "short"]), Err(ConfigError::Token(_))));
    let open = tokens(&["--listen", "0.0.0.0:0"]);
    assert!(matches!(open, Err(ConfigError::OpenWithoutToken(_))), "{open:?}");
}

#[test]
fn a_rights_file_is_not_mistaken_for_a_server_that_needs_no_token() {
    let settings = read(&["--listen", "0.0.0.0:0", "--rights-file", "rights"]);
    assert!(matches!(settings.expect("valid flags").tokens(), Err(ConfigError::Value(_))));
}

#[test]
fn former_names_do_their_work() {
    assert_eq!(hex(&[0x0a, 0xff]), "0aff");
    assert!(unix_milliseconds() < own_unix_millisecond());
    let mut outgoing = Outgoing::default();
    outgoing.push(b"bytes");
    outgoing.advance(2);
    assert_eq!(outgoing.unwritten(), b"tes");
}
