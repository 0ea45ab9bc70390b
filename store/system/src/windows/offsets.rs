//! Reads and writes at an offset, and leaves the position of the file as it is.

use std::{
    fs::File,
    io::{self, ErrorKind, Seek, SeekFrom},
    os::windows::{fs::FileExt as _, io::AsRawHandle},
    sync::{Mutex, PoisonError},
};

/// Keep a thread from saving the position to which another one has moved a file. Handles share them by their numbers.
static TURNS: [Mutex<()>; 64] = [const { Mutex::new(()) }; 64];

/// The methods of [the trait for Unix](https://doc.rust-lang.org/std/os/unix/fs/trait.FileExt.html).
///
/// The position moves for a moment. So no other thread may use it meanwhile, also not through a clone of the file.
pub trait FileExt {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
}

impl FileExt for File {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        keeping_position(self, || self.seek_read(buffer, offset))
    }

    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < buffer.len() {
            match self.read_at(&mut buffer[done..], offset + done as u64)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                len => done += len,
            }
        }
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < bytes.len() {
            let write = || self.seek_write(&bytes[done..], offset + done as u64);
            match keeping_position(self, write)? {
                0 => return Err(ErrorKind::WriteZero.into()),
                len => done += len,
            }
        }
        Ok(())
    }
}

fn keeping_position(
    mut file: &File,
    call: impl FnOnce() -> io::Result<usize>,
) -> io::Result<usize> {
    // Handles are multiples of 4.
    let turn = &TURNS[file.as_raw_handle().addr() / 4 % TURNS.len()];
    let _turn = turn.lock().unwrap_or_else(PoisonError::into_inner);
    let position = file.stream_position()?;
    let result = call();
    file.seek(SeekFrom::Start(position)).and(result)
}
