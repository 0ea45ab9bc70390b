//! Lets the indexes of a live database find the excerpt of a tenant, as [`crate::subset::settled`] defines it.
//!
//! Rounds of queries lead from the rows that name the tenant to their children, and then from all rows to their parents. A
//! query may return too many rows, but never too few. In any doubt, the export reads all rows.

mod cycles;
pub(super) mod dangling;
mod excerpt;
mod rounds;
pub(super) mod terms;

use tables::{database::Database, schema::Schema};

use self::{dangling::BrokenKeys, excerpt::Excerpt, rounds::Round};
use crate::{
    PrivacyError,
    input::Input,
    subset::{
        Request, Subset,
        settled::{Extent, Settled},
    },
};

/// Size in bytes below which a database is read completely, which takes no time and gives all warnings.
pub(super) const SIZE_MIN: u64 = 8 << 20;

/// Selects the rows of a tenant. Returns them with the input in which their positions count.
pub(super) fn select<'a>(
    mut input: Input<'a>,
    schema: &Schema,
    request: &Request,
    size_min: u64,
) -> Result<(Input<'a>, Subset), PrivacyError> {
    let settled = Settled::new(&mut input, schema, request)?;
    let is_useful = !request.reads_all
        && request.filters.is_empty()
        && request.tenant_schema.is_none()
        && (input.database.size_for_lookups()).is_some_and(|size| size >= size_min);
    if is_useful
        && let Some(parts) =
            rounds::find(&mut input, schema, &settled, &ids_in(request), Round::new())?
    {
        let (database, progress) = (input.database, input.progress);
        let mut excerpt = Excerpt { database, parts };
        let mut lent = Input::new(Box::new(&mut excerpt), &progress);
        let selected = settled.select(&mut lent, schema, request, Extent::Lookup);
        drop(lent);
        match selected {
            // A refusal names rows by their positions in the whole table.
            Err(PrivacyError::Rules(_) | PrivacyError::ForeignRows { .. }) => {}
            selected => return Ok((Input::new(Box::new(excerpt), &progress), selected?)),
        }
        input = Input::new(excerpt.database, &progress);
    }
    let subset = settled.select(&mut input, schema, request, Extent::Whole)?;
    Ok((input, subset))
}

/// Returns a database that shows at least the excerpts of some tenants and the rows without an owner, and the part of all rows that this is.
pub(super) fn narrow<'a>(
    mut input: Input<'a>,
    schema: &Schema,
    settled: &Settled,
    ids: &[&str],
    broken: &BrokenKeys,
) -> Result<(Box<dyn Database + 'a>, Extent), PrivacyError> {
    let found = match dangling::find(&mut input, schema, settled, broken)? {
        Some(orphans) => rounds::find(&mut input, schema, settled, ids, orphans)?,
        None => None,
    };
    let database = input.database;
    match found {
        Some(parts) => Ok((Box::new(Excerpt { database, parts }), Extent::Lookup)),
        None => Ok((database, Extent::Whole)),
    }
}

fn ids_in(request: &Request) -> Vec<&str> {
    request
        .tenant
        .iter()
        .map(|tenant| tenant.value.as_str())
        .collect()
}

/// Selects on the excerpt alone, so that tests see its refusals. Returns `None` if the indexes cannot find it.
#[cfg(test)]
pub(super) fn try_excerpt(
    mut input: Input<'_>,
    request: &Request,
) -> Result<Option<Subset>, PrivacyError> {
    let schema = Schema::read(input.database.description())?;
    let settled = Settled::new(&mut input, &schema, request)?;
    let Some(parts) = rounds::find(
        &mut input,
        &schema,
        &settled,
        &ids_in(request),
        Round::new(),
    )?
    else {
        return Ok(None);
    };
    let database = input.database;
    let mut input = Input::new(Box::new(Excerpt { database, parts }), &input.progress);
    (settled.select(&mut input, &schema, request, Extent::Lookup)).map(Some)
}
