//! Helpers for the end-to-end tests: nodes, and the real programs that they communicate with.
//!
//! The helpers panic if something fails, which fails the test.

pub mod child;
pub mod cluster;
pub mod disk;
pub mod duckdb;
pub mod federation;
pub mod fleet;
pub mod forge;
pub mod forge_log;
pub mod frictionless;
pub mod helia;
pub mod http;
pub mod kubernetes;
pub mod kubo;
pub mod libreoffice;
pub mod litewitness;
pub mod log;
pub mod loopback;
pub mod member;
pub mod mysql;
pub mod namespace;
pub mod node;
pub mod npm;
pub mod packs;
pub mod peer;
pub mod pinning;
pub mod ports;
pub mod postgres;
pub mod program;
pub mod python;
pub mod relay;
pub mod running;
pub mod s3;
pub mod s3_proxy;
pub mod skip;
pub mod tlog;
pub mod tools;
pub mod web;
pub mod wire;
pub mod witness;

pub use memchr::memmem;
pub use part;
