//! Letters, dates and numbers as people write them.
//!
//! A single value does not always show how to read it: `03/04/1984`, `1,250`. A *style* collects the evidence in all values of a
//! column. It then reads each value, and writes a new one in the same spelling.

mod date;
mod date_names;
mod date_style;
pub mod letters;
mod number;
#[cfg(test)]
mod tests;

pub use self::{
    date::{Order, WrittenDate},
    date_style::{DateChange, DateStyle},
    number::{DecimalMark, Number, NumberStyle},
};

/// Evidence about the dates and the numbers of a column.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Style {
    pub dates: DateStyle,
    pub numbers: NumberStyle,
}
