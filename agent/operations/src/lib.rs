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

pub mod audit;
#[doc(hidden)]
pub mod home_settings;
pub mod register;
pub mod status;
pub mod subject;
pub mod sync;
pub mod verify;

#[doc(inline)]
pub use common::{
    Cid, Error, ErrorCode, Observer, Reporter, Session, Silent, Source, Step, Target, Warning,
    agent_status, anonymize, car, copy, diff, drill, dump, erased_keys, erasures, error, export,
    find, forget, get, group, history, home, init, input, list, log, ls, migrate, mount, omissions,
    peer, pin, place, prune, pseudonyms, pull, put_back, recipients, recover, repair, restore,
    server_state, session, share, show, stats, types,
};
#[doc(hidden)]
pub use common::{car_part, compare, output_file, portal_zip, settings, shared_state, text};
#[doc(inline)]
pub use operator::{binding, plan, preview, run};
#[doc(inline)]
pub use subscriber::{live_copy, subscribe};
