//! Neutral values of JSON and CSV files, whose rows are JSON objects.

use protocol::manifest::Column;
use snapshot::source::SourceError;
use tables::{
    convert::{Blueprint, Converter, SchemaReader, ValueWriter},
    database::Database,
    schema::Schema,
    values::TypeKind,
};

pub(crate) struct Values;

impl SchemaReader for Values {
    fn read_schema(
        &self,
        _: &Schema,
        database: &mut dyn Database,
    ) -> Result<Blueprint, SourceError> {
        let declared = |column: &Column| self.declared_type(column);
        Ok(Blueprint::of_plain_tables(
            database.description(),
            &declared,
        ))
    }
}

impl Converter for Values {
    fn schema(&self) -> &dyn SchemaReader {
        self
    }

    fn declared_type(&self, _: &Column) -> TypeKind {
        TypeKind::Mixed
    }

    fn writer(&self) -> Option<&dyn ValueWriter> {
        None
    }
}
