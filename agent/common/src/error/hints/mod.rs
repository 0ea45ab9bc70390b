//! Kinds, codes and hints of the errors of all other crates.
//!
//! Each error type implements [`Explain`](super::advice::Explain) in one of these modules. It matches its variants, and
//! asks a cause that it carries for the advice and the code of that cause.

mod audit;
mod copies;
mod damage;
mod database;
mod delivery;
mod document;
mod holding;
mod keys;
mod log;
mod network;
mod pinning;
mod privacy;
mod recovery;
mod snapshot;
#[cfg(test)]
mod tests;
