//! Repeats each pass over a live database from an encrypted file, because other sessions keep changing its rows.

use std::ops::ControlFlow;

use snapshot::source::SourceError;
use tables::database::{Database, Description, LineVisitor, Scan, Term, Writer};

use crate::{
    PrivacyError,
    tenant::division::spool::{BLOCK_LEN_MAX, Block, Spool},
};

/// Database in which each pass returns the same rows as the first one with the same terms.
pub(super) struct Frozen<'a> {
    database: &'a mut dyn Writer,
    spool: Spool,
    /// Passes over each table.
    passes: Vec<Vec<Pass>>,
}

/// Terms of a pass, if it has any, and its lines.
type Pass = (Option<Vec<Term>>, Vec<Block>);

impl<'a> Frozen<'a> {
    pub(super) fn new(database: &'a mut dyn Writer) -> Result<Self, PrivacyError> {
        Ok(Self {
            passes: vec![Vec::new(); database.description().tables.len()],
            spool: Spool::new()?,
            database,
        })
    }

    /// Returns false if the engine cannot select the rows.
    fn read(
        &mut self,
        table: usize,
        terms: Option<&[Term]>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<bool, PrivacyError> {
        let mut passes = self.passes[table].iter();
        if let Some((_, blocks)) = passes.find(|(known, _)| known.as_deref() == terms) {
            self.spool.read(blocks.iter().copied(), visit)?;
            return Ok(true);
        }
        let (mut writer, mut pushed) = (self.spool.writer(BLOCK_LEN_MAX), Ok(()));
        let mut push = |line: &[u8]| {
            pushed = writer.push(line);
            match pushed {
                Ok(()) => ControlFlow::Continue(()),
                Err(_) => ControlFlow::Break(()),
            }
        };
        let read = match terms {
            None => Some(self.database.read_rows(Scan::all(table), &mut push)),
            Some(terms) => (self.database).read_matching(Scan::all(table), terms, &mut push),
        };
        if read.transpose()?.is_none() {
            return Ok(false);
        }
        pushed?;
        let blocks = writer.finish()?;
        self.passes[table].push((terms.map(<[Term]>::to_vec), blocks));
        self.read(table, terms, visit)
    }
}

impl Database for Frozen<'_> {
    fn description(&self) -> &Description {
        self.database.description()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        match scan.limit {
            // Nothing depends on the positions in a sample.
            Some(_) => self.database.read_rows(scan, visit),
            None => Ok(self.read(scan.table, None, visit).map(drop)?),
        }
    }

    fn size_for_lookups(&mut self) -> Option<u64> {
        self.database.size_for_lookups()
    }

    fn read_matching(
        &mut self,
        scan: Scan<'_>,
        terms: &[Term],
        visit: &mut LineVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        match self.read(scan.table, Some(terms), visit) {
            Ok(is_read) => is_read.then_some(Ok(())),
            Err(error) => Some(Err(error.into())),
        }
    }
}
