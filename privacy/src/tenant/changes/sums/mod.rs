//! Computes for each tenant a sum that changes whenever its export does.
//!
//! An export follows from the schema, the decisions that hold for all tenants, and the excerpt of the tenant. The sum covers
//! these three. It has no rule of its own for whose a row is: the search of a division runs on the keys of the rows, and each row
//! counts with a number, its version, in place of its values.

mod by_column;
mod by_schema;
mod common;
mod lent;
mod versions;

use snapshot::progress::Progress;
use tables::{database::Database, schema::Schema};

use self::versions::VersionReader;
use crate::{PrivacyError, input::Input, model::Model, subset::Request, tenant::EachTenant};

/// Returns a sum for each id. If two states of a database give a tenant the same sum, they give it the same rows and SQL.
///
/// A sum can also change for other reasons, such as a restart of the database. It covers neither `request` nor files. It depends
/// on rows that the tenant may not get, so it is for the operator only.
pub fn sums(
    database: &mut dyn Database,
    request: &Request,
    each: &EachTenant,
    ids: &[String],
    progress: &Progress,
) -> Result<Vec<[u8; 32]>, PrivacyError> {
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let schema = &Schema::read(database.description())?;
    let mut input = Input::new(Box::new(database), progress);
    let settled = each.settle(&mut input, schema, request, ids)?;
    let of_schema = common::of_schema(input.database.description(), schema, &settled.scope);
    let model = &Model::new(schema, &request.map)?;
    let context = Context {
        schema,
        model,
        request,
        each,
        ids,
    };
    let mut reader = VersionReader::new(input, schema)?;
    let of_rows = if settled.scope.own_schema.is_some() {
        by_schema::sums(&mut reader, &context, settled)?
    } else {
        by_column::sums(&mut reader, &context, &settled)?
    };
    let join = |own: Sum| *blake3::keyed_hash(&of_schema, &own.0.to_le_bytes()).as_bytes();
    Ok(of_rows.into_iter().map(join).collect())
}

struct Context<'a> {
    schema: &'a Schema,
    model: &'a Model<'a>,
    request: &'a Request,
    each: &'a EachTenant,
    ids: &'a [String],
}

/// Hash of a collection of parts, whatever their order is.
#[derive(Clone, Copy, Debug, Default)]
struct Sum(u128);

impl Sum {
    fn add(&mut self, other: Self) {
        self.0 = self.0.wrapping_add(other.0);
    }

    fn add_bytes(&mut self, bytes: &[u8]) {
        self.add(Self(xxhash_rust::xxh3::xxh3_128(bytes)));
    }

    /// Adds rows of a table, by the total of their versions.
    fn add_rows(&mut self, table: usize, total: u64) {
        self.add_bytes([table as u64, total].map(u64::to_le_bytes).as_flattened());
    }
}
