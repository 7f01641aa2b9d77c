//! Runs the examples in the clients' READMEs against a real server, or a real cluster with a token
//! and TLS. Each example runs as it is written, and finds its server only in the environment.

use crate::clock;
use crate::driver::registry::Language;
use crate::failure::{Check, Failure, fail, hex};
use crate::limits::{BUILD_LIMIT, DEFAULT_PORT};
use crate::mock::tls::Authority;
use crate::page::{self, Kind, Place, Program};
use crate::process::cluster::ClusterProcess;
use crate::process::server::ServerProcess;
use crate::process::shell;
use crate::suite::runner::Verdict;
use crate::suite::scenario::Group;
use std::path::Path;
use std::time::Duration;

/// Runs every example in a language's README.
pub(crate) async fn judge(language: &Language) -> Vec<Verdict> {
    let path = &language.readme;
    let programs = match std::fs::read_to_string(path) {
        Ok(text) => programs(&text),
        Err(error) => fail("a README", format!("{}: {error}", path.display())),
    };
    let programs = match programs {
        Ok(programs) if !programs.is_empty() => programs,
        Ok(_) => {
            let check = fail("a code block after `<!-- run: … -->`", "none");
            return vec![verdict("examples", check, Duration::ZERO)];
        }
        Err(failure) => {
            return vec![verdict("examples", Err(failure), Duration::ZERO)];
        }
    };
    let mut verdicts = Vec::new();
    for program in programs {
        let start = clock::now();
        let check = match program.place {
            // A server on this machine's default port would let it pass.
            _ if program.text.contains(&format!(":{DEFAULT_PORT}")) => {
                fail("an example that reads the environment", "a fixed address")
            }
            Place::Single => run_beside_server(language, &program).await,
            Place::Cluster => run_beside_cluster(language, &program).await,
        };
        verdicts.push(verdict(&program.file, check, clock::now() - start));
    }
    verdicts
}

fn programs(readme: &str) -> Check<Vec<Program>> {
    let blocks = page::parse(readme)?.into_iter();
    let programs = blocks.filter_map(|block| match block.kind {
        Kind::Program(program) => Some(program),
        _ => None,
    });
    Ok(programs.collect())
}

/// Returns the example with the name `file`.
pub(crate) fn program(readme: &Path, file: &str) -> Result<String, String> {
    let in_readme = |problem: String| format!("{}: {problem}", readme.display());
    let text = std::fs::read_to_string(readme).map_err(|error| in_readme(error.to_string()))?;
    let programs = programs(&text).map_err(|failure| in_readme(failure.to_string()))?;
    let program = programs.into_iter().find(|program| program.file == file);
    let missing = || in_readme(format!("no block `<!-- run: {file}: … -->`"));
    program.map(|program| program.text).ok_or_else(missing)
}

fn verdict(name: &str, check: Check, time: Duration) -> Verdict {
    let id = format!("{}/{name}", Group::Readme);
    Verdict { id, group: Group::Readme, check, transcript: Vec::new(), time }
}

async fn run_beside_server(language: &Language, program: &Program) -> Check {
    let server = ServerProcess::start(&["--long-holds=true"]).await.map_err(server_failure)?;
    let directory = tempfile::tempdir()?;
    let url = format!("ticketing://{}", server.address);
    let check = run(language, program, directory.path(), &[("TICKETING_URL", &url)]).await;
    server.stop().await.map_err(server_failure)?;
    check
}

/// Sets the URL, the token and the fingerprint in the environment, and writes the certificate
/// authority to `ca.pem`.
async fn run_beside_cluster(language: &Language, program: &Program) -> Check {
    let authority = Authority::new()?;
    let cluster = ClusterProcess::start_with_tls(&authority).await.map_err(server_failure)?;
    let hosts = cluster.addresses().replace("127.0.0.1", "localhost");
    let directory = tempfile::tempdir()?;
    std::fs::copy(authority.ca_file(), directory.path().join("ca.pem"))?;
    let token = String::from_utf8_lossy(&cluster.identity.token);
    let fingerprint = cluster.identity.cluster.map(|cluster| hex(&cluster.fingerprint));
    let fingerprint = fingerprint.unwrap_or_default();
    let ca = escape(&authority.ca_file().to_string_lossy());
    let url = format!("ticketings://{}@{hosts}?fingerprint={fingerprint}&ca={ca}", escape(&token));
    let variables = [
        ("TICKETING_URL", &*url),
        ("TICKETING_TOKEN", &*token),
        ("TICKETING_FINGERPRINT", &*fingerprint),
    ];
    run(language, program, directory.path(), &variables).await
}

/// Writes `text` as a part of a URL.
fn escape(text: &str) -> String {
    let escape = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") }
    };
    text.bytes().map(escape).collect()
}

async fn run(
    language: &Language,
    program: &Program,
    directory: &Path,
    variables: &[(&str, &str)],
) -> Check {
    let file = directory.join(&program.file);
    if let Some(parent) = file.parent() {
        std::fs::create_dir_all(parent)?;
    }
    std::fs::write(&file, &program.text)?;
    let client = std::path::absolute(&language.directory)?;
    let client = client.to_string_lossy();
    let variables = [variables, &[("CLIENT", &*client)]].concat();
    match shell::run(&program.command, directory, &variables, BUILD_LIMIT).await {
        Ok(ended) if ended.status.success() => Ok(()),
        Ok(ended) => fail("exit status 0", format!("{}: {}", ended.status, ended.said)),
        Err(error) => fail("exit status 0", error),
    }
}

fn server_failure(error: String) -> Failure {
    Failure { expected: "a running server".into(), seen: error }
}
