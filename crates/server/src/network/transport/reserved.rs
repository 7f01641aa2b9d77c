//! Reserves free ports, so that `dev` can put their numbers into its servers' settings.
//!
//! A port stays open from the moment at which it is chosen, so no other process can take it.

use super::listener::{self, ListenError};
use std::io;
use std::net::SocketAddr;
use tokio::net::TcpListener;

/// Listeners for servers that haven't started yet. They stay open until then, so that no other
/// process can take their ports.
#[derive(Default)]
pub(crate) struct ReservedPorts(Vec<(SocketAddr, TcpListener)>);

impl ReservedPorts {
    /// Listens on `address`, and returns it with the chosen port in place of 0. Must be called
    /// within a tokio runtime.
    ///
    /// # Errors
    /// If the address is in use, or no port or file descriptor is available.
    pub(crate) fn reserve(&mut self, address: SocketAddr) -> io::Result<SocketAddr> {
        let listener = listener::bind(address).map_err(|error| error.for_setting("--listen"));
        let listener = listener.map_err(io::Error::other)?;
        let address = listener.local_addr()?;
        self.0.push((address, listener));
        Ok(address)
    }

    /// Takes the listener reserved for this address, or binds a new one if there is none.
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
