//! The use cases of Souverain.

pub mod drill;
pub mod error;
pub mod input;
pub mod migrate;
mod observer;
pub mod output_file;
pub mod session;
pub mod text;

pub use error::Error;
pub use observer::{Observer, Reporter, Silent, Step, Warning};
pub use session::Session;
