//! The protocol between nodes: messages, their encoding and their limits.

pub mod assembly;
pub mod convert;
pub mod fault;
pub mod hello;
pub mod limits;
pub mod message;
mod scan;
#[cfg(test)]
mod tests;
pub mod wire;
