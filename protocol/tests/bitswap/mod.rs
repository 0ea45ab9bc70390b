//! Simulates the exchange of blocks: many engines, links with delay, loss and reordering, and malicious peers. A test
//! that fails prints its seed.

mod hostile;
mod restart;
mod serving;
mod swarm;
mod transfer;
mod world;
