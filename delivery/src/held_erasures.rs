//! Keeps the list of erasures of a home beside its copies in a directory or a bucket, so that no recovery forgets it.
//!
//! The file `NODE/erasures.signed` has the signature of that node in hexadecimal, a line feed, and the list.

use data_encoding::HEXLOWER;
use holders::copies::{Address, Caller, CopyError, Folder, Settings, StorageError};
use privacy::subject::ErasureList;

use crate::{DeliveryError, format};

const FILE: &str = "erasures.signed";

/// Returns the list that a node has signed. `folder` is that of the node.
pub fn read(folder: &Folder, node: &str) -> Result<Option<ErasureList>, DeliveryError> {
    let bytes = match folder.read(FILE, ErasureList::SIZE_MAX) {
        // A bucket can deny the request for a missing file.
        Ok(None) | Err(CopyError::Storage(StorageError::Denied { .. })) => return Ok(None),
        Ok(Some(bytes)) => bytes,
        Err(error) => return Err(error.into()),
    };
    let verified = || {
        let (signature, list) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\n')? + 1);
        let signature = HEXLOWER.decode(signature.trim_ascii_end()).ok()?;
        format::has_signed(node, &message(list), &signature).then(|| ErasureList::parse(list))?
    };
    let list = verified().ok_or(DeliveryError::Invalid(
        "a list of erasures without its signature",
    ))?;
    Ok(Some(list))
}

/// Gives the home and a holder the erasures that only the other one has. Does nothing for other kinds of holders.
pub fn exchange(caller: Caller<'_>, holder: &Settings) -> Result<(), DeliveryError> {
    if !matches!(holder.address, Address::Directory(_) | Address::Bucket(_)) {
        return Ok(());
    }
    let (home, mut options) = (caller.home, holder.options.clone());
    // An erasure must not wait for the time of day.
    options.limit = None;
    let environment = holder.environment(home, caller.environment);
    let node = home.peer_id().to_string();
    let folder = Folder::open(&holder.address, &options, environment, caller.progress)?.join(&node);

    let held = match read(&folder, &node) {
        Err(DeliveryError::Invalid(_)) => None,
        read => read?,
    };
    let own = ErasureList::of_home(home)?;
    if own == held {
        return Ok(());
    }
    let all = match held.clone() {
        Some(held) => held.add_to(home)?,
        None => own.unwrap_or_default(),
    };
    if held.as_ref() != Some(&all) {
        let list = all.encode();
        let signature = format::sign(home.node_key(), &message(list.as_bytes()));
        folder.put(
            FILE,
            format!("{}\n{list}", HEXLOWER.encode(&signature)).into_bytes(),
        )?;
    }
    Ok(())
}

fn message(list: &[u8]) -> Vec<u8> {
    [b"souverain/held-erasures/v1\n", list].concat()
}
