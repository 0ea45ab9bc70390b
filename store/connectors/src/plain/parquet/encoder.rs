//! Encodes and compresses row groups on a second thread.

use std::{
    io::{self, Write},
    sync::Arc,
    thread::{self, JoinHandle},
};

use parquet::{
    basic::Compression,
    errors::{ParquetError, Result},
    file::{
        metadata::KeyValue,
        properties::{EnabledStatistics, WriterProperties},
        writer::SerializedFileWriter,
    },
    schema::types::Type,
};
use tables::schema::GeneratedColumn;

use super::column::Column;

/// Size in bytes from which a column of a row group gives up its dictionary. A small one spares hashing unique values.
const DICTIONARY_SIZE_MAX: usize = 64 << 10;

/// File whose bytes collect in memory until they are taken.
type File = SerializedFileWriter<Vec<u8>>;

pub(super) struct Encoder {
    /// The file, unless `thread` has it.
    file: Option<File>,
    thread: Option<JoinHandle<Result<File>>>,
}

impl Encoder {
    pub(super) fn start<'a>(
        names: impl Iterator<Item = &'a str>,
        columns: &[Column],
        generated: &[GeneratedColumn],
    ) -> io::Result<Self> {
        let fields = names
            .zip(columns)
            .map(|(name, column)| column.declare(name).map(Arc::new));
        let schema = Type::group_type_builder("schema").with_fields(fields.collect::<Result<_>>()?);
        let lacking = KeyValue::new(
            "souverain.generated".to_owned(),
            serde_json::to_string(generated)?,
        );
        // Indexes of pages would stay in memory until the end of the file.
        let properties = WriterProperties::builder()
            .set_key_value_metadata((!generated.is_empty()).then(|| vec![lacking]))
            .set_compression(Compression::SNAPPY)
            .set_dictionary_page_size_limit(DICTIONARY_SIZE_MAX)
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_offset_index_disabled(true);
        let file = File::new(
            Vec::new(),
            Arc::new(schema.build()?),
            Arc::new(properties.build()),
        )?;
        Ok(Self {
            file: Some(file),
            thread: None,
        })
    }

    /// Begins to encode a row group, and writes the one before it.
    pub(super) fn write(&mut self, group: Vec<Column>, out: &mut dyn Write) -> io::Result<()> {
        let mut file = self.wait()?;
        let encoded = std::mem::take(file.inner_mut());
        let thread = thread::Builder::new().name("parquet".to_owned());
        self.thread = Some(thread.spawn(move || encode(group, &mut file).map(|()| file))?);
        out.write_all(&encoded)
    }

    /// Writes the last row group and the footer.
    pub(super) fn finish(&mut self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(&self.wait()?.into_inner()?)
    }

    fn wait(&mut self) -> io::Result<File> {
        match self.thread.take().map(JoinHandle::join) {
            Some(Ok(file)) => Ok(file?),
            Some(Err(panic)) => std::panic::resume_unwind(panic),
            None => (self.file.take()).ok_or_else(|| io::Error::other("the file has ended")),
        }
    }
}

fn encode(group: Vec<Column>, file: &mut File) -> Result<()> {
    let mut writer = file.next_row_group()?;
    for column in group {
        let next = writer.next_column()?;
        let mut next = next.ok_or_else(|| ParquetError::General("too many columns".to_owned()))?;
        column.write(next.untyped())?;
        next.close()?;
    }
    writer.close().map(drop)
}
