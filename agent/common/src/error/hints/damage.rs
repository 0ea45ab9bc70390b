//! Hints for damaged files of a home.

use std::path::Path;

pub(super) const LOST_OBJECT: &str = "put the object back into the bucket if you can; \
     `souverain verify --all --repair` rebuilds a lost index from the packs, and fetches lost blocks from the holders";
const NEW_HOME: &str = "keep the home as it is, and make a new one with \
     `souverain --home NEW recover --from HOLDER -i HOME/identity.txt --new-home`";
const FROM_PACKS: &str = "without a holder, copy all undamaged blocks to a new home with \
     `souverain --home NEW init` and `souverain --home NEW car import HOME/packs/*.car`, and restore there with \
     `-i HOME/identity.txt`. Keep the old home: only it has the keys of erasable snapshots";
const PUT_BACK: &str = "put the file back if you can, or fetch its blocks from the holders with `souverain verify --all --repair`";
const EMPTY_STORE: &str = "move `packs`, `index` and `head` out of the tenant's home: \
     the server then lacks the earlier deliveries, and the next run makes a whole one";

/// Returns the way to repair a damaged pack, index or log.
pub(super) fn remedy(path: &Path) -> String {
    // Look from the end, because the directories above the home can have any name.
    let is_archived = path.ends_with("archive/index");
    let part = path.ancestors().skip(is_archived.into()).find_map(|part| {
        let mut names = ["packs", "index", "log"].into_iter();
        let name = names.find(|name| part.ends_with(name))?;
        Some((name, part.parent().is_some_and(is_hosted_on_disk)))
    });
    match part {
        Some(("packs", true)) => format!("{PUT_BACK}; without a holder, {EMPTY_STORE}"),
        Some(("packs", false)) => format!("{PUT_BACK}; {FROM_PACKS}"),
        Some(("log", _)) => "the snapshots are not affected; keep a copy of the folder `log` of the home, and put it back from a \
             backup; or, to begin a new log, move this folder and all files `log-*.key` out of the home"
            .to_owned(),
        Some(("index", true)) => format!("put the folder `index` back if you can; otherwise, {EMPTY_STORE}"),
        Some(("index", false)) => format!(
            "if you have unpacked a backup over this home, move the last of the files `index/snap.*` out of it, or restore it again into an empty directory. Otherwise, {NEW_HOME}; {FROM_PACKS}"
        ),
        _ => format!("{NEW_HOME}; {FROM_PACKS}"),
    }
}

/// A new home cannot take the place of such a one: the tenant's nodes follow its log.
fn is_hosted_on_disk(home: &Path) -> bool {
    store::backing::of(home).is_none() && tlog::hosted::is_hosted(home)
}
