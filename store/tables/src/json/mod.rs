//! Strict JSON: strings, and objects whose values keep their text.

pub mod object;
pub mod string;
