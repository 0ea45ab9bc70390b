//! ZIP archive that is written in one pass.

use std::{
    cell::RefCell,
    io::{self, Write},
    rc::Rc,
};

use zip::{
    CompressionMethod, ZipWriter,
    write::{SimpleFileOptions, StreamWriter},
};

/// Higher levels take much longer, and save little in the XML of a sheet.
const COMPRESSION_LEVEL: i64 = 2;

/// Archive whose bytes go to the output that each call names.
///
/// The library writes only to a buffer: when dropped it completes the archive, which must not reach the output after an
/// error.
#[derive(Debug)]
pub(super) struct Archive {
    zip: ZipWriter<StreamWriter<Buffer>>,
    buffer: Buffer,
    file_len: u64,
}

#[derive(Clone, Debug, Default)]
struct Buffer(Rc<RefCell<Vec<u8>>>);

impl Default for Archive {
    fn default() -> Self {
        let buffer = Buffer::default();
        Self {
            zip: ZipWriter::new_stream(buffer.clone()),
            buffer,
            file_len: 0,
        }
    }
}

impl Archive {
    /// Ends the current file, and begins one that can have up to 4 GiB.
    pub(super) fn begin_file(&mut self, path: &str) -> io::Result<()> {
        let options = SimpleFileOptions::default()
            .compression_method(CompressionMethod::Deflated)
            .compression_level(Some(COMPRESSION_LEVEL));
        self.file_len = 0;
        Ok(self.zip.start_file(path, options)?)
    }

    /// Adds text to the current file.
    pub(super) fn write(&mut self, text: &str, out: &mut dyn Write) -> io::Result<()> {
        self.zip.write_all(text.as_bytes())?;
        self.file_len += text.len() as u64;
        self.buffer.drain(out)
    }

    /// Returns the size of the current file before compression.
    pub(super) fn file_len(&self) -> u64 {
        self.file_len
    }

    pub(super) fn finish(self, out: &mut dyn Write) -> io::Result<()> {
        self.zip.finish()?;
        self.buffer.drain(out)
    }
}

impl Buffer {
    fn drain(&self, out: &mut dyn Write) -> io::Result<()> {
        let mut bytes = self.0.borrow_mut();
        out.write_all(&bytes)?;
        bytes.clear();
        Ok(())
    }
}

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
