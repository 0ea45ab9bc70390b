//! The use cases of Souverain as a library.
//!
//! A [`Session`] names a home, and an [`Observer`] of warnings and progress. Each use case is a module with its options and its
//! report. It makes the same checks, and adds the same entry to the log, as the command of that name.
//!
//! This program creates a home, exports a directory, and restores it:
//!
//! ```
//! use std::fs;
//!
//! use souverain_operations::{Session, Source, Target, Warning, export, init, restore};
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let work = tempfile::tempdir()?;
//!     let (data, copy) = (work.path().join("data"), work.path().join("copy"));
//!     fs::create_dir(&data)?;
//!     fs::write(data.join("note.txt"), "hello")?;
//!
//!     let observer = |warning: &Warning| eprintln!("{}: {}", warning.code, warning.text);
//!     let session = Session::open(work.path().join("home"), observer)?;
//!     init::run(&session, &init::Options::default())?;
//!
//!     let mut options = export::Options::new([Source::path(&data)]);
//!     options.encryption.tags.push("nightly".to_owned());
//!     export::run(&session, &options, &mut |_event| Ok(()))?;
//!
//!     // `prepare` only reads and checks. `apply` writes.
//!     let options = restore::Options::new("nightly".parse()?, Target::path(&copy));
//!     restore::prepare(&session, &options)?.apply()?;
//!     assert_eq!(fs::read_to_string(copy.join("note.txt"))?, "hello");
//!     Ok(())
//! }
//! ```
//!
//! [`dump::rows`] reads a table without a restore, and [`run`] executes a [`plan`]. An [`ErrorCode`] tells errors apart.
//!
//! The library does not use the terminal. It reads secrets from the same environment variables as the program.

pub mod agent_status;
pub mod anonymize;
pub mod audit;
pub mod binding;
mod buckets;
pub mod car;
mod car_erasures;
#[doc(hidden)]
pub mod car_part;
#[doc(hidden)]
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
mod followed_rounds;
pub mod forget;
mod further_keys;
pub mod get;
pub mod group;
mod hard_links;
pub mod history;
pub mod home;
#[doc(hidden)]
pub mod home_settings;
mod hook;
mod hosted;
pub mod init;
pub mod input;
pub mod list;
pub mod live_copy;
mod location;
pub mod log;
mod lost_erasures;
pub mod ls;
pub mod migrate;
mod mirrors;
pub mod mount;
mod observer;
pub mod omissions;
#[doc(hidden)]
pub mod output_file;
mod own_sql;
pub mod peer;
pub mod pin;
pub mod place;
mod plain_files;
pub mod plan;
mod plan_files;
mod plans_file;
#[doc(hidden)]
pub mod portal_zip;
pub mod preview;
mod privacy_files;
pub mod prune;
pub mod pseudonyms;
pub mod pull;
pub mod put_back;
pub mod recipients;
pub mod recover;
pub mod register;
pub mod repair;
pub mod restore;
pub mod run;
pub mod server_state;
pub mod session;
#[doc(hidden)]
pub mod settings;
pub mod share;
#[doc(hidden)]
pub mod shared_state;
pub mod show;
mod shown_keys;
mod sources;
pub mod stats;
pub mod status;
mod stored_secret;
pub mod subject;
pub mod subscribe;
mod subscribed_keys;
mod subscriptions;
pub mod sync;
mod temporary_snapshot;
#[doc(hidden)]
pub mod text;
pub mod types;
pub mod verify;
mod workers;

pub use cid::Cid;
pub use error::{Error, ErrorCode};
pub use location::{Source, Target};
pub use observer::{Observer, Reporter, Silent, Step, Warning};
pub use session::Session;
