//! Writes an unchanged large file again, and reads only the chunks whose segments must be replaced.

use snapshot::{
    reusable::KnownFile,
    writing::{Stopped, StreamWriter},
};

use super::content::{self, CopyResult, OpenFile};
use crate::files::archive::{BLOCK_SIZE, padding};

/// Returns true if the first chunk is as long as the headers, and the others are as long as the padded data.
///
/// A file system can find new holes in a file without changing its metadata.
pub(super) fn fits(known: &KnownFile, headers: &[u8], opened: &OpenFile) -> bool {
    let mut lens = known.chunks.iter().map(|chunk| chunk.len);
    let size = opened.data_size();
    lens.next() == Some(headers.len() as u64) && lens.sum::<u64>() == size + padding(size) as u64
}

/// Writes the padded data of a file that [`fits`]. Returns the worst result of reading it.
pub(super) fn write_data(
    known: KnownFile,
    opened: &OpenFile,
    writer: &mut StreamWriter<'_>,
) -> Result<CopyResult, Stopped> {
    let size = opened.data_size();
    let (mut result, mut end) = (CopyResult::Unchanged, 0);
    for chunk in known.chunks.into_iter().skip(1) {
        let start = end;
        end += chunk.len;
        if let Some(reused) = chunk.reused {
            writer.reuse_chunk(reused)?;
            continue;
        }
        match (&result, content::copy_range(opened, start..end, writer)?) {
            (CopyResult::Failed(..), _) | (_, CopyResult::Unchanged) => {}
            (_, worse) => result = worse,
        }
        let zeros = usize::try_from(end - size.clamp(start, end)).expect("less than a block");
        writer.write(&[0; BLOCK_SIZE][..zeros])?;
        writer.end_chunk()?;
    }
    Ok(result)
}
