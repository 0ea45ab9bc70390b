//! Several servers on PostgreSQL and a bucket.

mod blocks;
mod commands;
mod containers;
mod homes;
mod monitor;
mod refusals;
mod roster;
mod rounds;
mod servers;
mod state;
mod tokens;
