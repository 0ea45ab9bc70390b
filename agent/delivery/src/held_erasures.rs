//! Keeps the list of erasures of a home beside its copies in a directory or a bucket, so that no recovery forgets it.
//!
//! The first line of the file has the id of a node, a space, and its signature in hexadecimal. The list follows.

use data_encoding::HEXLOWER;
use holders::copies::{Address, Caller, CopyError, Folder, Settings, StorageError};
use persons::ErasureList;

use crate::{DeliveryError, format};

const FILE: &str = "erasures.signed";

/// Returns the list in the folder of a home, with the node that has signed it. A recovered home has the folder of another node.
pub fn read(folder: &Folder) -> Result<Option<(ErasureList, String)>, DeliveryError> {
    let bytes = match folder.read(FILE, ErasureList::SIZE_MAX) {
        // A bucket can deny the request for a missing file.
        Ok(None) | Err(CopyError::Storage(StorageError::Denied { .. })) => return Ok(None),
        Ok(Some(bytes)) => bytes,
        Err(error) => return Err(error.into()),
    };
    let verified = || {
        let (line, list) = str::from_utf8(&bytes).ok()?.split_once('\n')?;
        let (node, signature) = line.split_once(' ')?;
        let signature = HEXLOWER.decode(signature.as_bytes()).ok()?;
        let is_signed = format::has_signed(node, &message(list.as_bytes()), &signature);
        Some((
            ErasureList::parse(list.as_bytes()).filter(|_| is_signed)?,
            node.to_owned(),
        ))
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
    let folder = Folder::open(&holder.address, &options, environment, caller.progress)?;
    let folder = folder.join(&holder.folder(home));

    let held = match read(&folder) {
        Err(DeliveryError::Invalid(_)) => None,
        read => read?,
    };
    let mut all = ErasureList::of_home(home)?.unwrap_or_default();
    // A recovered home continues the folder of other nodes, whose lists it must not overwrite.
    let is_own = |signer: &String| *signer == node || holder.options.folder.is_some();
    if let Some((list, _)) = held
        .clone()
        .filter(|(list, signer)| is_own(signer) && *list != all)
    {
        all = list.add_to(home)?;
    }
    if all.count() > 0 && held.is_none_or(|(list, _)| list != all) {
        let list = all.encode();
        let signature = format::sign(home.node_key(), &message(list.as_bytes()));
        folder.put(
            FILE,
            format!("{node} {}\n{list}", HEXLOWER.encode(&signature)).into_bytes(),
        )?;
    }
    Ok(())
}

fn message(list: &[u8]) -> Vec<u8> {
    [b"souverain/held-erasures/v1\n", list].concat()
}
