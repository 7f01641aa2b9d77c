//! A running system that is set up for a workload.

use std::io::{self, Error};
use std::path::Path;

use rustix::process::Signal;

use crate::cell::Setup;
use crate::clock::{NANOS_PER_SECOND, now_nanos};
use crate::cluster::Cluster;
use crate::driver::{AnyDriver, LEASE_SECONDS, LEASE_SECONDS_MAX, with_driver};
use crate::measure::hold;
use crate::measure::meter::{Cores, Parties};
use crate::process::Process;
use crate::stream::{Certificate, Endpoint};
use crate::system::{System, Tuning};

/// Keys beside the held ones: more than any workload has at a time.
pub(crate) const SPARE_KEYS: usize = 4_096;

#[derive(Debug)]
pub(crate) struct Subject {
    pub(crate) system: System,
    pub(crate) driver: AnyDriver,
    servers: Servers,
    certificate: Option<Certificate>,
    /// When the first of the held keys ends.
    held_until: Option<u64>,
    cores: Cores,
}

#[derive(Debug)]
enum Servers {
    Single(Process),
    /// A cluster, and the slot of its leader.
    Cluster(Box<Cluster>, usize),
}

impl Subject {
    /// Starts the system. It is at rest until [`Subject::wake`].
    pub(crate) fn start(
        system: System,
        program: &Path,
        setup: Setup,
        cores: Cores,
    ) -> io::Result<Self> {
        let both = [cores.server, cores.generator];
        let (setup, allowed) = match (system, setup) {
            // Beside a cluster, it shares the cores as the nodes do.
            (System::Plain, Setup::Cluster { .. }) => (Setup::Plain, &both[..]),
            (System::Plain, _) => (Setup::Plain, &both[..1]),
            (_, Setup::Cluster { .. } | Setup::TwoCores(_)) => (setup, &both[..]),
            _ => (setup, &both[..1]),
        };
        let certificate = (setup == Setup::Tls).then(Certificate::new).transpose()?;
        let tuning = Tuning { certificate: certificate.as_ref(), ..Tuning::default() };
        let (mut driver, mut held_until) = (system.driver(LEASE_SECONDS), None);
        let servers = match setup {
            Setup::Plain | Setup::Tls => Servers::Single(system.start(program, allowed, tuning)?),
            Setup::TwoCores(io_threads) => {
                Servers::Single(system.start(program, allowed, Tuning { io_threads, ..tuning })?)
            }
            Setup::Synced => {
                let tuning = Tuning { is_durable: true, ..tuning };
                Servers::Single(system.start(program, allowed, tuning)?)
            }
            Setup::Held(keys) => {
                let tuning = Tuning { keys: Some(keys + SPARE_KEYS), ..tuning };
                let server = system.start(program, allowed, tuning)?;
                held_until = Some(now_nanos() + u64::from(LEASE_SECONDS_MAX) * NANOS_PER_SECOND);
                let holder = system.driver(LEASE_SECONDS_MAX);
                with_driver!(&holder, |holder| hold::fill(holder, server.address(), keys))?;
                Servers::Single(server)
            }
            Setup::Cluster { is_durable } => {
                let cluster = Cluster::start(system, program, allowed, is_durable)?;
                if system.is_ticketing() {
                    driver = AnyDriver::Ticketing(cluster.ticketing_driver()?);
                }
                let leader = cluster.leader()?;
                Servers::Cluster(Box::new(cluster), leader)
            }
        };
        let subject = Self { system, driver, servers, certificate, held_until, cores };
        subject.rest()?;
        Ok(subject)
    }

    pub(crate) fn parties(&self) -> Parties<'_> {
        let (server, followers) = match &self.servers {
            Servers::Single(server) => (server, Vec::new()),
            Servers::Cluster(cluster, leader) => cluster.split(*leader),
        };
        Parties { server, followers, cores: self.cores }
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        let address = self.parties().server.address();
        self.certificate.as_ref().map_or_else(|| address.into(), |tls| tls.endpoint(address))
    }

    /// Prepares for a turn. Fails if the held keys are no longer held.
    pub(crate) fn wake(&self) -> io::Result<()> {
        if self.held_until.is_some_and(|end| now_nanos() > end) {
            return Err(Error::other("the held keys have expired; use fewer --runs or --seconds"));
        }
        self.signal_etcd(Signal::CONT)
    }

    /// Ends a turn.
    pub(crate) fn rest(&self) -> io::Result<()> {
        self.signal_etcd(Signal::STOP)
    }

    /// Only etcd goes on working after its last reply, in the turn of another system.
    fn signal_etcd(&self, signal: Signal) -> io::Result<()> {
        if self.system != System::Etcd {
            return Ok(());
        }
        let Parties { server, followers, .. } = self.parties();
        followers.into_iter().chain([server]).try_for_each(|node| node.signal(signal))
    }
}
