//! The name that a server receives. Each case is a process, because it needs its own environment.

use serde_json::Value;
use std::env;
use std::process::{Command, Stdio};
use ticketing_client::{AcquireOptions, Broker, BrokerBuilder, Error};
use ticketing_test_models::servers::{Act, Server};
use ticketing_test_servers::output_of;
use tokio::task::spawn_blocking;

const VARIABLE: &str = "TICKETING_CLIENT_NAME";
/// Makes the program use the option.
const OPTION: &str = "OPTION";

/// The other tests run this one in a process of its own.
#[tokio::test]
async fn program() -> Result<(), Error> {
    let Ok(constructor) = env::var("CONSTRUCTOR") else { return Ok(()) };
    let address = env::var("TICKETING_ADDRESSES").expect("set by the other tests");
    let mut builder = match &*constructor {
        "from_env" => BrokerBuilder::from_env()?,
        "from_url" => BrokerBuilder::from_url(&format!("ticketing://{address}"))?,
        _ => Broker::builder().address(address),
    };
    if let Ok(name) = env::var(OPTION) {
        builder = builder.client_name(name);
    }
    builder.build()?.acquire("k", AcquireOptions::new()).await?.release().await.map(drop)
}

/// Returns the name under which the program acquires its lock, or the program's error.
async fn name(constructor: &str, variables: &[(&str, &str)]) -> Result<Option<String>, String> {
    let server = Server::start(|_| Act::Grant(1)).await;
    let mut command = Command::new(env::current_exe().expect("this test"));
    command.args(["--exact", "program", "--nocapture"]).env("CONSTRUCTOR", constructor);
    // `reset_surroundings!` would also remove the variables that are set here.
    for (name, _) in env::vars_os().filter(|(it, _)| it.to_string_lossy().starts_with("TICKETING_"))
    {
        command.env_remove(name);
    }
    command.env("TICKETING_ADDRESSES", server.address.to_string()).envs(variables.iter().copied());
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it runs");
    let output = spawn_blocking(move || output_of(child)).await.expect("no panic");
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    Ok(server.client_name())
}

#[tokio::test]
async fn the_option_and_the_variable_follow_the_shared_cases() {
    let file = include_str!("../../../vectors/inputs/client-names.json");
    let file: Value = serde_json::from_str(file).expect("JSON");
    for case in file["cases"].as_array().expect("a list") {
        let value = case["value"].as_str().expect("a text");
        for (variable, source) in [(OPTION, "`client_name`"), (VARIABLE, VARIABLE)] {
            let result = name("builder", &[(variable, value)]).await;
            if case["expect"] == "invalid" {
                let error = result.expect_err(value);
                let parts = ["InvalidInput", source, "off"];
                assert!(parts.iter().all(|part| error.contains(part)), "{error}");
                assert!(value.trim().is_empty() || !error.contains(value), "{error}");
            } else {
                assert_eq!(result, Ok(case["name"].as_str().map(String::from)), "{case}");
            }
        }
    }
}

#[tokio::test]
async fn every_constructor_reads_the_variable_unless_the_option_is_given() {
    for constructor in ["builder", "from_env", "from_url"] {
        assert_eq!(name(constructor, &[(VARIABLE, "a")]).await, Ok(Some("a".into())));
        assert_eq!(name(constructor, &[(VARIABLE, ""), (OPTION, "b")]).await, Ok(Some("b".into())));
        assert_eq!(name(constructor, &[(VARIABLE, "a"), (OPTION, "off")]).await, Ok(None));
    }
}

#[test]
fn the_settings_do_not_show_a_url_that_was_given_as_the_name() {
    let builder = Broker::builder().client_name("ticketing://s3cr3t@localhost");
    assert!(!format!("{builder:?}").contains("s3cr3t"));
}
