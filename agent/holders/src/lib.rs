//! Everything that keeps or returns copies of snapshots: disks, buckets, peers, Kubo, pinning services and clusters.

pub mod attachments;
pub mod cluster;
pub mod copies;
pub mod erasure;
mod holder;
pub mod holding;
pub mod in_place;
pub mod kubo;
mod lost_packs;
mod meter;
pub mod pinning;
pub mod pull;
pub mod puller;
pub mod recovery;
pub mod repair;
