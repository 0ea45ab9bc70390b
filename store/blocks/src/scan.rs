//! Iterates over the entries of a table.

use crate::{catalog::Catalog, error::StoreError, index::Table};

/// Iterator over the entries of a table. Reads one page at a time.
#[derive(Debug)]
pub struct Scan<'a> {
    catalog: &'a Catalog,
    table: Table,
    page: std::vec::IntoIter<(Vec<u8>, Vec<u8>)>,
    after: Option<Vec<u8>>,
    has_more: bool,
}

impl<'a> Scan<'a> {
    pub(crate) fn new(catalog: &'a Catalog, table: Table) -> Self {
        Self {
            catalog,
            table,
            page: Vec::new().into_iter(),
            after: None,
            has_more: true,
        }
    }
}

impl Iterator for Scan<'_> {
    type Item = Result<(Vec<u8>, Vec<u8>), StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(entry) = self.page.next() {
                return Some(Ok(entry));
            }
            if !self.has_more {
                return None;
            }
            match self.catalog.page(self.table, self.after.as_deref()) {
                Ok(page) => {
                    self.has_more = page.has_more;
                    self.after = page.entries.last().map(|(key, _)| key.clone());
                    self.page = page.entries.into_iter();
                }
                Err(e) => {
                    self.has_more = false;
                    return Some(Err(e));
                }
            }
        }
    }
}
