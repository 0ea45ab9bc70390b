//! The use cases of Souverain.

pub mod agent_status;
pub mod anonymize;
pub mod audit;
pub mod compare;
pub mod copy;
pub mod diff;
pub mod drill;
pub mod erasures;
pub mod error;
pub mod export;
pub mod find;
pub mod history;
pub mod input;
pub mod list;
pub mod log;
pub mod ls;
pub mod migrate;
mod observer;
pub mod output_file;
pub mod peer;
pub mod pin;
pub mod pull;
pub mod repair;
pub mod restore;
pub mod session;
pub mod show;
pub mod status;
pub mod text;

pub use error::Error;
pub use observer::{Observer, Reporter, Silent, Step, Warning};
pub use session::Session;
