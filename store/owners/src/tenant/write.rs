//! Writes the SQL, the rows and the large objects of a tenant.

use protocol::manifest::StreamKind;
use snapshot::writing::StreamWriter;
use tables::{rows::RowCodec, schema::Table};

use super::{TenantSource, absent, conceal::Sequences, secrets::Blanks};
use crate::{
    PrivacyError,
    input::{Input, Row},
    output::Output,
    subset::Subset,
};

impl TenantSource<'_> {
    pub(super) fn write(&mut self, mut output: Output<'_>) -> Result<(), PrivacyError> {
        let [before, after] = &self.scripts;
        output.script(StreamKind::Before, before)?;
        for table in self
            .schema
            .tables
            .iter()
            .filter(|table| self.subset.has_table(table))
        {
            let description = self
                .descriptions
                .get(&table.index)
                .unwrap_or(&table.description);
            output.table(description, &table.entrance, |stream| {
                let rows = Rows {
                    subset: &self.subset,
                    blanks: &self.blanks,
                    sequences: &mut self.sequences,
                    codec: (description.columns.len() < table.description.columns.len())
                        .then(|| RowCodec::new(self.schema.syntax, description)),
                };
                rows.write(&mut self.input, table, stream)
            })?;
        }
        if !self.large_objects.is_empty() {
            let mut stream = output.large_objects();
            self.input.large_objects(true, |id, line| {
                Ok(stream.write(if self.large_objects.contains(&id) {
                    line
                } else {
                    b""
                })?)
            })?;
            stream.finish(b"")?;
        }
        output.script(
            StreamKind::After,
            &[after, &*self.sequences.to_sql(self.schema.syntax)].concat(),
        )
    }
}

/// Selected rows on their way to the export.
struct Rows<'a> {
    subset: &'a Subset,
    blanks: &'a Blanks,
    sequences: &'a mut Sequences,
    /// Form of the rows, if the copy lacks columns.
    codec: Option<RowCodec>,
}

impl Rows<'_> {
    fn write(
        self,
        input: &mut Input<'_>,
        table: &Table,
        stream: &mut StreamWriter<'_>,
    ) -> Result<(), PrivacyError> {
        let has_secrets = !self.blanks.columns(table).is_empty();
        let is_plain = !has_secrets && !self.sequences.concern(table);
        let mut fields = Vec::new();
        let mut blanked = Vec::new();
        let mut narrowed = Vec::new();
        let mut spans = Vec::new();
        let mut write = |number, line: &[u8]| {
            let Some(codec) = &self.codec else {
                return Ok(stream.write(line)?);
            };
            narrowed.clear();
            absent::write(
                Row::split(table, number, line, &mut spans)?,
                codec,
                &mut narrowed,
            );
            Ok(stream.write(&narrowed)?)
        };

        let read = self.subset.read(input, table, None, |number, line| {
            if is_plain {
                return write(number, line);
            }
            let row = Row::split(table, number, line, &mut fields)?;
            self.sequences.add(row)?;
            if !has_secrets || self.subset.owns_secrets(table, number) {
                return write(number, line);
            }
            blanked.clear();
            self.blanks.write(row, &mut blanked)?;
            write(number, &blanked)
        });
        read.map(drop)
    }
}
