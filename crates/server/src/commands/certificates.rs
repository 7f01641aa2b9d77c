//! `ticketing-server certificates`: creates server certificates and the CA that signs them.

use crate::clock::unix_milliseconds;
use crate::commands::authority::CertificateAuthority;
use crate::commands::new_directory::NewDirectory;
use crate::commands::output::{print, print_warnings};
use crate::config::Host;
use crate::os::calendar::date;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use ticketing_auth::{is_misplaced_secret, visible_path};

/// File name of the CA's certificate, both in the output directory and in each server's
/// subdirectory.
pub(crate) const CA_FILE: &str = "ca.pem";
const CA_KEY_FILE: &str = "ca-key.pem";
pub(crate) const CERTIFICATE_FILE: &str = "cert.pem";
pub(crate) const KEY_FILE: &str = "key.pem";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The name or IP address of each server, in slot order and separated by commas. If a server
    /// has several names, separate them by /. Ports are ignored, so TICKETING_CLUSTER_SLOTS can be
    /// used as it is.
    #[arg(long, value_name = "HOSTS", required = true, value_parser = hosts_of_servers)]
    hosts: Vec<Servers>,
    /// Output directory. It must not exist yet.
    #[arg(long, value_name = "PATH", default_value = "ticketing-certificates")]
    out: PathBuf,
    /// Directory of an existing certificate authority (CA), for renewing certificates. The CA must
    /// have been created by this command or by `cluster new --tls`. Without this flag, a new CA is
    /// created.
    #[arg(long, value_name = "PATH")]
    authority: Option<PathBuf>,
}

/// The host names and IP addresses of one server.
pub(crate) type Hosts = Vec<Host>;

/// The hosts of each server, in slot order.
type Servers = Vec<Hosts>;

/// Parses one server's hosts from addresses that are separated by `/`.
///
/// # Errors
/// If there is no host, or if a host isn't valid in a certificate.
pub(crate) fn hosts_of_server(text: &str) -> Result<Hosts, String> {
    let hosts = Some(Host::all_of(text)?).filter(|hosts| !hosts.is_empty());
    hosts.ok_or_else(|| "one of the entries is empty; expected a host name or an IP address".into())
}

fn hosts_of_servers(list: &str) -> Result<Servers, String> {
    let mut items: Vec<_> = list.split(',').collect();
    // Allow a trailing comma, as `TICKETING_CLUSTER_SLOTS` does.
    if items.len() > 1 {
        items.pop_if(|last| Host::all_of(last).is_ok_and(|hosts| hosts.is_empty()));
    }
    items.into_iter().map(hosts_of_server).collect()
}

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let Arguments { hosts, out, authority: ca_directory } = arguments;
    let hosts = hosts.concat();
    let directory = NewDirectory::create(out)?;
    let end_unix_seconds = issue(&directory, &hosts, ca_directory.as_deref())?;
    directory.keep();

    let mut text = String::new();
    for (slot, hosts) in hosts.iter().enumerate() {
        let names: Vec<_> = hosts.iter().map(Host::as_str).collect();
        let path = visible_path(&out.join(slot_directory(slot)));
        let end = date(end_unix_seconds);
        text += &format!("{path} ends={end} names={}\n", names.join(","));
    }
    if ca_directory.is_none() {
        let path = |name| visible_path(&out.join(name));
        text += &format!(
            "Copy {} to your clients. Keep {} private: you will need it to renew the \
             certificates.\n",
            path(CA_FILE),
            path(CA_KEY_FILE)
        );
    }

    print(&text)?;
    Ok(ExitCode::SUCCESS)
}

/// The name of the subdirectory for the files of the server in this slot.
pub(crate) fn slot_directory(slot: usize) -> PathBuf {
    format!("slot-{slot}").into()
}

/// Writes each server's key and certificate to its own subdirectory. Creates a new CA unless
/// `ca_directory` names an existing one. Returns the expiry time of the server certificates, in
/// seconds since the Unix epoch.
///
/// # Errors
/// If the CA can't be used, or a file can't be written.
pub(crate) fn issue(
    directory: &NewDirectory,
    servers: &[Hosts],
    ca_directory: Option<&Path>,
) -> Result<u64, String> {
    let now = unix_milliseconds() / 1_000;
    let ca = match ca_directory {
        // Catch a secret that was passed as the path by mistake. Once a file name is appended,
        // `visible_path` can no longer recognise a private key and hide it from error messages.
        Some(path) if is_misplaced_secret(path) => {
            return Err(format!("--authority: {}; pass the CA's directory", visible_path(path)));
        }
        Some(path) => CertificateAuthority::open(&path.join(CA_FILE), &path.join(CA_KEY_FILE), now)
            .map_err(|reason| format!("--authority: {reason}"))?,
        None => {
            let ca = CertificateAuthority::new(now)?;
            directory.write(CA_FILE, ca.certificate())?;
            directory.write_secret(CA_KEY_FILE, &ca.key())?;
            ca
        }
    };

    for (slot, hosts) in servers.iter().enumerate() {
        let own = slot_directory(slot);
        let certified = ca.certify(slot, hosts)?;
        directory.add_directory(&own)?;
        directory.write(own.join(CA_FILE), ca.certificate())?;
        directory.write(own.join(CERTIFICATE_FILE), &certified.certificate)?;
        directory.write_secret(own.join(KEY_FILE), &certified.key)?;
    }

    print_warnings(ca.end_warning().as_slice());
    Ok(ca.node_end_unix_seconds())
}
