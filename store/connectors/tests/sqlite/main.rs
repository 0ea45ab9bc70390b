//! SQLite as source and target, compared with the `sqlite3` program.

mod collations;
mod flow;
mod hostile;
mod lacking;
mod locks;
mod places;
mod torture;
mod values;
