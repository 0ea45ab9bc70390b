//! Workbook of `rust_xlsxwriter` that is written in one pass.

use std::{
    fmt,
    io::{self, Write},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use rust_xlsxwriter::{DocProperties, ExcelDateTime, Workbook, Worksheet, XlsxError};

/// Higher levels take much longer, and save little in the XML of a sheet.
const COMPRESSION_LEVEL: u8 = 2;

/// Workbook whose bytes go to the output that each call names.
///
/// The library writes only to a buffer: when dropped it completes the archive, which must not reach the output after an error.
pub(super) struct Book {
    workbook: Workbook,
    buffer: Buffer,
}

#[derive(Clone, Default)]
struct Buffer(Arc<Mutex<Vec<u8>>>);

impl Default for Book {
    fn default() -> Self {
        let (mut workbook, buffer) = (Workbook::new(), Buffer::default());
        // Equal rows give equal bytes.
        let created = ExcelDateTime::from_ymd(2000, 1, 1).expect("is a date");
        workbook
            .set_zip_compression_level(COMPRESSION_LEVEL)
            .set_properties(&DocProperties::new().set_creation_datetime(&created))
            .save_to_writer_start(buffer.clone())
            .expect("the workbook is new");
        Self { workbook, buffer }
    }
}

impl Book {
    /// Ends the current sheet, and begins one that can have up to 4 GiB.
    pub(super) fn begin_sheet(&mut self, name: &str) -> Result<&mut Worksheet, XlsxError> {
        self.workbook.add_worksheet_with_streaming()?.set_name(name)
    }

    pub(super) fn sheet(&mut self) -> &mut Worksheet {
        self.workbook
            .worksheets_mut()
            .last_mut()
            .expect("a sheet has begun")
    }

    /// Passes on what the library has written so far.
    pub(super) fn drain(&self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(&std::mem::take(&mut *self.buffer.bytes()))
    }

    pub(super) fn finish(mut self, out: &mut dyn Write) -> io::Result<()> {
        self.workbook
            .save_to_writer_finish()
            .map_err(io::Error::other)?;
        self.drain(out)
    }
}

impl fmt::Debug for Book {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Book").finish_non_exhaustive()
    }
}

impl Buffer {
    fn bytes(&self) -> MutexGuard<'_, Vec<u8>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
