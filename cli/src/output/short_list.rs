//! Keeps a list of thousands of tenants readable.

use operations::Error;

use super::Ui;

const ITEMS_MAX: usize = 10;

/// List that is truncated in text output, and complete in JSON.
#[derive(Default)]
pub(crate) struct ShortList {
    items: usize,
}

impl ShortList {
    /// Counts an item, and returns true if it is to be printed.
    pub(crate) fn admits(&mut self, ui: &Ui) -> bool {
        self.items += usize::from(!ui.is_json());
        self.items <= ITEMS_MAX
    }

    /// Prints the number of the items that were left out, and the command or option that shows them.
    pub(crate) fn finish(&self, ui: &Ui, command: &str) -> Result<(), Error> {
        match self.items.saturating_sub(ITEMS_MAX) {
            0 => Ok(()),
            more => ui.print_raw(format!("… and {more} more; {command} shows all\n").as_bytes()),
        }
    }
}
