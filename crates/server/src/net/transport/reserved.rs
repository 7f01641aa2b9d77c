//! Ports that are taken before the settings that name them are made.

use super::listener::{self, ListenError};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use tokio::net::TcpListener;

/// Listeners that wait for their servers. They stay open in between, so that no other process can
/// take a port.
#[derive(Default)]
pub(crate) struct ReservedPorts(Vec<(SocketAddr, TcpListener)>);

impl ReservedPorts {
    /// Listens on a free loopback port. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// If there is none, or no file descriptor.
    pub(crate) fn reserve(&mut self) -> io::Result<SocketAddr> {
        let listener = listener::bind((Ipv4Addr::LOCALHOST, 0).into()).map_err(io::Error::other)?;
        let address = listener.local_addr()?;
        self.0.push((address, listener));
        Ok(address)
    }

    /// Hands out the listener of this address, or binds one if it is not reserved.
    ///
    /// # Errors
    /// If the address cannot be used.
    pub(crate) fn bind(&mut self, address: SocketAddr) -> Result<TcpListener, ListenError> {
        match self.0.iter().position(|(reserved, _)| *reserved == address) {
            Some(index) => Ok(self.0.swap_remove(index).1),
            None => listener::bind(address),
        }
    }
}
