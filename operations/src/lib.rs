//! The use cases of Souverain as a library.
//!
//! A [`Session`] names a home, which `souverain init` creates, and an [`Observer`] of warnings and progress. Each use case is a
//! module with its options and its result. It adds the same entry to the log as the command of that name.
//!
//! ```no_run
//! use souverain_operations::{Error, Session, Warning, export};
//!
//! let session = Session::open("/var/lib/souverain", |warning: &Warning| eprintln!("{}", warning.text))?;
//! let mut options = export::Options::new(["sqlite:shop.sqlite", "uploads"]);
//! options.encryption.tags.push("nightly".to_owned());
//! let report = export::run(&session, &options, &mut |_event| Ok(()))?;
//! println!("exported {} rows as {:?}", report.rows, report.root);
//! # Ok::<(), Error>(())
//! ```
//!
//! The library does not use the terminal. It reads secrets from the same environment variables as the program.

pub mod agent_status;
pub mod anonymize;
pub mod audit;
pub mod car;
pub mod compare;
pub mod copy;
pub mod diff;
pub mod drill;
pub mod dump;
pub mod erased_keys;
pub mod erasures;
pub mod error;
pub mod export;
pub mod find;
pub mod forget;
pub mod get;
pub mod group;
pub mod history;
pub mod home;
pub mod init;
pub mod input;
pub mod list;
pub mod log;
pub mod ls;
pub mod migrate;
mod observer;
pub mod output_file;
pub mod peer;
pub mod pin;
pub mod plan;
pub mod prune;
pub mod pseudonyms;
pub mod pull;
pub mod recipients;
pub mod recover;
pub mod repair;
pub mod restore;
pub mod run;
pub mod session;
pub mod settings;
pub mod share;
pub mod show;
pub mod stats;
pub mod status;
pub mod subject;
pub mod text;
pub mod verify;

pub use error::Error;
pub use observer::{Observer, Reporter, Silent, Step, Warning};
pub use session::Session;
