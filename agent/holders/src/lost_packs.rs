//! Makes a store usable again whose packs were deleted, truncated or overwritten, so that the lost blocks can be fetched.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use protocol::car;
use store::{PACK_SIZE_MAX, Store, StoreError, WaitLimit, private_file};
use system::files;

use crate::holder::CopyError;

/// Fills lost parts of packs with zeros, and removes their blocks from the index. Changes no byte that is still there,
/// except for a damaged header. Returns the paths of these packs.
pub fn give_up_lost_packs(home: &Path, wait: &WaitLimit) -> Result<Vec<PathBuf>, CopyError> {
    let (mut paths, mut lengths) = (Vec::new(), BTreeMap::new());
    loop {
        match Store::open_read(home, "repair") {
            Ok(_) if paths.is_empty() => return Ok(paths),
            Ok(_) => break,
            Err(StoreError::Damaged { path, what }) => {
                let number = pack_number(home, &path).filter(|_| !paths.contains(&path));
                let Some(number) = number else {
                    return Err(StoreError::Damaged { path, what }.into());
                };
                lengths.insert(
                    number,
                    extend(&path).map_err(CopyError::io("extend", &path))?,
                );
                paths.push(path);
            }
            Err(error) => return Err(error.into()),
        }
    }
    // Opening the store for writing cuts each pack to the length that the index has for it.
    let (store, _) = Store::open_salvaging(home, "repair", wait)?;
    let _turn = store.keep_turn()?;
    let mut after = None;
    loop {
        let mut page = store.stored_blocks(after.as_ref())?;
        let Some(last) = page.last().cloned() else {
            return Ok(paths);
        };
        after = Some(last);
        // No export must reuse these blocks.
        page.retain(|block| {
            lengths
                .get(&block.pack())
                .is_some_and(|len| block.packed().end() > *len)
        });
        if !page.is_empty() {
            store.remove_blocks(&page)?;
        }
    }
}

fn pack_number(home: &Path, path: &Path) -> Option<u32> {
    let name = path.strip_prefix(home.join("packs")).ok()?.to_str()?;
    name.strip_suffix(".car")?.parse().ok()
}

/// Gives a pack the largest possible size, without using disk space. Returns its size before.
fn extend(path: &Path) -> io::Result<u64> {
    let file = private_file()
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)?;
    let len = file.metadata()?.len();
    let header = car::Writer::new(Vec::new(), &[])?.finish()?;
    io::Write::write_all(&mut &file, &header)?;
    file.set_len(len.max(PACK_SIZE_MAX))?;
    file.sync_all()?;
    files::sync_directory(path.parent().unwrap_or(path))?;
    Ok(len)
}
