//! Hints for damaged files of a home.

use std::path::Path;

pub(super) const LOST_OBJECT: &str = "put the object back into the bucket if you can; \
     `souverain verify --all --repair` rebuilds a lost index from the packs, and fetches lost blocks from the holders";
const NEW_HOME: &str = "keep the home as it is, and make a new one with \
     `souverain --home NEW recover --from HOLDER -i HOME/identity.txt --new-home`";
const FROM_PACKS: &str = "without a holder, copy all undamaged blocks to a new home with \
     `souverain --home NEW init` and `souverain --home NEW car import HOME/packs/*.car`, and restore there with \
     `-i HOME/identity.txt`. Keep the old home: only it has the keys of erasable snapshots";

/// Returns the way to repair a damaged pack, index or log.
pub(super) fn remedy(path: &Path) -> String {
    // Look from the end, because the directories above the home can have any name.
    let is_archived = path.ends_with("archive/index");
    let mut names = path
        .iter()
        .rev()
        .skip(is_archived.into())
        .filter_map(|name| name.to_str());
    match names.find(|name| ["packs", "index", "log"].contains(name)) {
        Some("packs") => format!(
            "put the file back if you can, or fetch its blocks from the holders with `souverain verify --all --repair`; {FROM_PACKS}"
        ),
        Some("log") => "the snapshots are not affected; keep a copy of the folder `log` of the home, and put it back from a \
             backup; or, to begin a new log, move this folder and all files `log-*.key` out of the home"
            .to_owned(),
        Some("index") => format!(
            "if you have unpacked a backup over this home, move the last of the files `index/snap.*` out of it, or restore it again into an empty directory. Otherwise, {NEW_HOME}; {FROM_PACKS}"
        ),
        _ => format!("{NEW_HOME}; {FROM_PACKS}"
        ),
    }
}
