//! Paths and globs that select files in a snapshot.

use clap::builder::{OsStringValueParser, TypedValueParser};
use snapshot::contents::PathPattern;

/// Returns a parser that also accepts names that are not UTF-8.
pub fn path_pattern() -> impl TypedValueParser<Value = PathPattern> {
    OsStringValueParser::new().try_map(|given| PathPattern::new(&given))
}
