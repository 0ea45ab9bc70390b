//! Mirrors: nodes, buckets, directories, Kubo and gateways that have the signed data of a tenant.
//!
//! ```text
//! hosted home -> stock -> publish ==> holder <== find -> view -> route -> the checks of any subscription
//!  subscriber -> stock -> node <====== remote <---'
//! ```
//!
//! Nobody trusts a mirror. Its answers go through the same code as those of the server.

mod find;
mod node;
mod proof;
mod publish;
mod remote;
mod rescue;
mod route;
mod stock;
mod upload;
mod view;

pub use self::{
    find::Search,
    node::NodeMirror,
    proof::keep_proof,
    publish::{Publisher, is_mirror, send_to_bucket},
    route::client,
    upload::{Faults, lacks_erasures},
    view::View,
};
