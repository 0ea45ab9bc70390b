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

use serde::{Deserialize, Serialize};
use snapshot::progress::Progress;
use tables::{database::Database, schema::Schema};

use self::versions::VersionReader;
use crate::{
    PrivacyError,
    input::Input,
    model::Model,
    subset::Request,
    tenant::{BrokenKeys, Division, EachTenant, division::Pass},
};

/// A sum for each tenant. If two states of a database give a tenant the same sum, they give it the same rows and SQL.
///
/// A sum can also change for other reasons, such as a restart of the database. It covers neither the request nor files. It depends
/// on rows that the tenant may not get, so it is for the operator only.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sums {
    /// In the order of the ids.
    pub values: Vec<u128>,
    pub broken: BrokenKeys,
    /// Hash of all that the values depend on, apart from the rows in `totals`. Tenants with schemas have none.
    basis: Option<[u8; 32]>,
    /// Tables with the total of their versions. Those that have changed last come first.
    totals: Vec<(usize, u64)>,
}

impl Sums {
    /// Computes the sums of another state. Reads no keys if the total of each table is still the same.
    pub fn next(
        &self,
        database: &mut dyn Database,
        request: &Request,
        each: &EachTenant,
        ids: &[String],
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        if ids.is_empty() {
            return Ok(Self::default());
        }
        let schema = &Schema::read(database.description())?;
        let mut input = Input::new(Box::new(database), progress);
        let settled = each.settle(&mut input, schema, request, ids)?;
        let context = Context {
            schema,
            of_schema: common::of_schema(input.database.description(), schema, &settled.scope),
            model: &Model::new(schema, &request.map)?,
            request,
            each,
            ids,
        };
        let mut reader = VersionReader::new(input, schema)?;
        if settled.scope.own_schema.is_none() {
            return by_column::read(&mut reader, &context, &settled, self);
        }
        let of_rows = by_schema::sums(&mut reader, &context, settled)?;
        Ok(Self {
            values: of_rows.into_iter().map(|sum| context.finish(sum)).collect(),
            ..Self::default()
        })
    }

    /// Does the same as [`Sums::next`] and [`Division::read`]. Tenants that share their tables need only one pass for both.
    pub fn with_division<'a>(
        mut database: Box<dyn Database + 'a>,
        request: &Request,
        each: &EachTenant,
        ids: &[String],
        progress: &Progress,
    ) -> Result<(Self, Division<'a>), PrivacyError> {
        if each.may_name_schemas() {
            let sums = Self::default().next(&mut *database, request, each, ids, progress)?;
            return Ok((
                sums,
                Division::read(database, request.clone(), each, ids, progress)?,
            ));
        }
        let mut sums = None;
        let on_pass = &mut |pass: Pass<'_>| {
            let description = pass.input.database.description();
            let context = Context {
                schema: pass.schema,
                of_schema: common::of_schema(description, pass.schema, &pass.settled.scope),
                model: pass.model,
                request,
                each,
                ids,
            };
            sums = Some(by_column::of_pass(&context, pass)?);
            Ok(())
        };
        let division =
            Division::read_with_versions(database, request.clone(), each, ids, on_pass, progress)?;
        Ok((sums.expect("the tenants have no schemas"), division))
    }
}

struct Context<'a> {
    schema: &'a Schema,
    of_schema: [u8; 32],
    model: &'a Model<'a>,
    request: &'a Request,
    each: &'a EachTenant,
    ids: &'a [String],
}

impl Context<'_> {
    /// Joins the sum of a tenant's rows with that of the schema.
    fn finish(&self, rows: Sum) -> u128 {
        let hash = blake3::keyed_hash(&self.of_schema, &rows.0.to_le_bytes());
        u128::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
    }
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
