//! The protocol between nodes: messages, their encoding and their limits.

pub mod assembly;
pub mod convert;
pub mod fault;
pub mod frames;
pub mod hello;
pub mod ids;
pub mod limits;
pub mod message;
mod scan;
mod split_append;
#[cfg(test)]
mod tests;
pub mod version;
pub mod wire;
