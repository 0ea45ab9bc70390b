//! Lets processes read the index while another process has it open, through a socket in the home.
//!
//! The process that holds the lock answers questions about locations of blocks and values of tables, from committed
//! data only. Other processes read the packs themselves. It passes the lock to a process that wants to write: at once
//! if it only reads, and otherwise at the end of its turn.

mod client;
mod message;
mod queue;
mod server;

pub(crate) use client::{Client, ClientError, Waited, request_lock};
pub(crate) use queue::WriterQueue;
pub(crate) use server::{LockHolder, Server};

/// Name of the socket in the home.
const SOCKET: &str = "store.sock";
