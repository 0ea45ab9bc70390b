//! Finds out whose rows a round needs from a shared database, and reads them.

use std::path::Path;

use owners::{
    subset::Request,
    tenant::{BrokenKeys, Division, FileClaims, changes::Sums},
};
use tables::database::Database;

use super::{Choice, Digest, Reading, TenantOptions, Version, binding::Bindings, last_round};
use crate::{Error, Session, text::Printable};

pub(super) struct Divider<'a> {
    pub(super) session: &'a Session,
    pub(super) home: &'a Path,
    pub(super) options: &'a TenantOptions,
    pub(super) request: Request,
    /// Name of the database in bindings.
    pub(super) name: &'a str,
    pub(super) ids: &'a [String],
    pub(super) claims: &'a FileClaims,
    pub(super) bindings: &'a Bindings,
}

/// Rows that a round reads.
pub(super) enum Extent<'a> {
    All,
    /// All rows. The choice waits for the sums from the same pass.
    AllWithSums(&'a Choice<'a>),
    /// The rows of the tenants at these positions.
    Tenants(Vec<usize>, BrokenKeys),
}

impl Divider<'_> {
    /// Returns `None` if nobody needs a delivery.
    pub(super) fn extent<'c>(
        &self,
        database: &mut dyn Database,
        reading: &'c Reading<'_>,
    ) -> Result<Option<Extent<'c>>, Error> {
        let choice = match reading {
            Reading::Chosen(choice) => choice,
            Reading::Few if last_round::is_clean(self.home, &self.options.plan, self.source()) => {
                return Ok(Some(Extent::Tenants(
                    (0..self.ids.len()).collect(),
                    BrokenKeys::default(),
                )));
            }
            Reading::Few | Reading::Whole => return Ok(Some(Extent::All)),
        };
        super::feed::refuse_standby(database)?;
        let (chosen, broken) = match choice.sums_for(self.session, database)? {
            Some(sums) => (
                self.choose(choice, sums.iter().copied()),
                choice.broken.clone(),
            ),
            None if choice.is_whole => return Ok(Some(Extent::AllWithSums(choice))),
            None => {
                let last = last_round::sums(self.home, &self.options.plan);
                let sums = last.next(
                    database,
                    &self.request,
                    self.options.each(),
                    self.ids,
                    &self.session.progress,
                )?;
                if sums != last {
                    self.keep(&sums);
                }
                (
                    self.choose(choice, sums.values.iter().map(Digest::of)),
                    sums.broken,
                )
            }
        };
        if choice.is_whole || choice.leaving.iter().any(|at| chosen.contains(at)) {
            return Ok(Some(Extent::All));
        }
        Ok((!chosen.is_empty()).then_some(Extent::Tenants(chosen, broken)))
    }

    pub(super) fn divide<'d>(
        &self,
        database: Box<dyn Database + 'd>,
        extent: Extent<'_>,
    ) -> Result<Division<'d>, Error> {
        let session = self.session;
        let bar = session.step("selecting rows");
        let progress = &session.progress;
        let each = self.options.each();
        let request = self.request.clone();
        let division = match extent {
            Extent::All => Division::read(database, request, each, self.ids, progress)?,
            Extent::AllWithSums(choice) => {
                let (sums, division) =
                    Sums::with_division(database, &request, each, self.ids, progress)?;
                self.keep(&sums);
                self.choose(choice, sums.values.iter().map(Digest::of));
                division
            }
            Extent::Tenants(wanted, broken) => Division::read_some(
                database, request, each, self.ids, &wanted, &broken, progress,
            )?,
        };
        drop(bar);
        progress.reset();
        Ok(division)
    }

    /// Gives the warnings about the whole database. Returns false instead if all rows must be read for them.
    pub(super) fn check(
        &self,
        division: &Division<'_>,
        reading: &Reading<'_>,
    ) -> Result<bool, Error> {
        let session = self.session;
        let plan = &self.options.plan;
        let is_clean = division.warnings().is_empty()
            && division.ownerless_tables().is_empty()
            && division.strays().is_empty();
        let is_run = !plan.is_empty() && !self.request.reads_all;
        if is_run && !is_clean {
            last_round::unset_clean(self.home, plan)?;
        } else if is_run && matches!(reading, Reading::Whole) && self.options.only.is_empty() {
            last_round::set_clean(self.home, plan, self.source());
        }
        if matches!(reading, Reading::Few) && !is_clean && !division.is_whole() {
            return Ok(false);
        }
        for warning in division.warnings() {
            session.warn(warning.kind.code(), Printable(&warning))?;
        }
        for text in division.cautions() {
            session.caution("tenant", Printable(text))?;
        }
        Ok(true)
    }

    fn source(&self) -> Digest {
        Digest::of(&(
            self.name,
            self.options.each(),
            Digest::of_request(&self.request),
        ))
    }

    fn choose(&self, choice: &Choice<'_>, sums: impl Iterator<Item = Digest>) -> Vec<usize> {
        let map = Digest::of_request(&self.request);
        let versions = sums.zip(self.ids).map(|(sum, id)| Version {
            sum: (!self.bindings.is_stopped(id)).then_some(sum),
            map,
        });
        (choice.choose)(&Vec::from_iter(versions), self.claims)
    }

    fn keep(&self, sums: &Sums) {
        if self.options.only.is_empty() {
            last_round::keep_sums(self.home, &self.options.plan, sums);
        }
    }
}
