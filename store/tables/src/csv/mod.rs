//! Reads CSV in any dialect, and writes single values.
//!
//! [`Reader`] takes a sample of the text. `survey` splits it by each separator, `title` finds the header in the result, and
//! `detect` chooses among the results. `parser` then splits the whole file.

mod detect;
mod doubts;
mod error;
mod exact;
mod finding;
mod foreign;
mod header;
mod options;
mod parser;
mod quote;
mod reader;
mod survey;
#[cfg(test)]
mod tests;
mod title;
mod verdict;

pub use error::CsvError;
pub use exact::ExactReader;
pub use finding::{Doubt, Finding, Findings};
pub use options::{CsvOptions, Separator};
pub use quote::{put_csv, put_quoted_csv};
pub use reader::Reader;
pub use verdict::HeaderVerdict;
