//! Prints many results at once, which is faster than one by one.

use std::fmt;

use operations::Error;
use serde::Serialize;

use super::Ui;

/// Size in bytes at which collected lines are printed.
const BUFFER_SIZE: usize = 32 << 10;

/// Results that are collected, and printed together.
pub(crate) struct Lines<'a> {
    ui: &'a Ui,
    bytes: Vec<u8>,
}

impl<'a> Lines<'a> {
    pub(crate) fn new(ui: &'a Ui) -> Self {
        let bytes = Vec::with_capacity(BUFFER_SIZE);
        Self { ui, bytes }
    }

    /// Prints a result, like [`Ui::print_result`], at the latest when [`Lines::finish`] is called.
    pub(crate) fn print<T: Serialize>(
        &mut self,
        kind: &str,
        body: &T,
        text: impl fmt::Display,
    ) -> Result<(), Error> {
        self.ui.write_result(&mut self.bytes, kind, body, text)?;
        match self.bytes.len() >= BUFFER_SIZE {
            true => self.flush(),
            false => Ok(()),
        }
    }

    pub(crate) fn finish(mut self) -> Result<(), Error> {
        self.flush()
    }

    pub(crate) fn flush(&mut self) -> Result<(), Error> {
        self.ui.print_raw(&self.bytes)?;
        self.bytes.clear();
        Ok(())
    }
}
