//! Keeps a folder equal to a delivery.
//!
//! ```text
//! FOLDER/PLAN/delivery.json       the delivery that the files are of; missing while they change
//!             SOURCE/…            files, or a file for each table
//!             .souverain/files    the inventory: only these files are ever replaced or deleted
//!             .souverain/NUMBER   new files, until all are complete
//! ```

mod change;
mod contents;
mod directory;
mod places;

use std::{
    io::{BufReader, Write},
    path::{Path, PathBuf},
};

use clap::ValueEnum;
use common::{Error, restore::Format, text::Printable};
use connectors::live::Stamp;
use delivery::live_copy::inventory::{Header, Inventory, InventoryKey};
use serde_json::json;
use system::access;

use self::{
    change::Change,
    contents::{Contents, safe_name},
    directory::{Directory, digest},
    places::Places,
};
use super::{
    Outcome, Report,
    target::{Opened, Target},
};

const STAMP: &str = "delivery.json";
const OWN: &str = ".souverain";
const INVENTORY: &str = ".souverain/files";

/// Returns `None` if the folder has no whole delivery.
pub(super) fn stamp(target: Target<'_>) -> Result<Option<Stamp>, Error> {
    let Some(directory) = Directory::open(&path(target))? else {
        return Ok(None);
    };
    let Some(file) = directory.read(INVENTORY.as_bytes())? else {
        return Ok(None);
    };
    let header = Header::read(&mut BufReader::new(file))
        .map_err(|cause| not_own(target).with_cause(&cause))?;
    check_owner(target, &header)?;
    let is_whole = directory.size(STAMP.as_bytes())?.is_some();
    Ok(header.as_of.filter(|_| is_whole).map(|as_of| Stamp {
        delivery: header.delivery,
        as_of,
        erasures: header.erasures,
    }))
}

pub(super) fn write(
    target: Target<'_>,
    opened: &Opened,
    stamp: &Stamp,
    report: &mut Report,
) -> Result<(), Error> {
    let session = target.deliveries.session;
    let subscription = target.deliveries.subscription;
    let format = Format::from_str(target.copy.format.as_deref().unwrap_or_default(), false)
        .map_err(Error::failed)?;
    let directory = &claim(target)?;
    let _lock = directory.lock(OWN.as_bytes())?;
    let key = inventory_key(target);
    let mut inventory = match read_inventory(target, directory)? {
        Some(found) => key.verify(found).ok_or_else(|| not_authentic(directory))?,
        None => Inventory::default(),
    };
    subscription
        .origin()
        .clone_into(&mut inventory.header.subscription);
    let mut change = Change::begin(
        session,
        directory,
        inventory,
        key,
        report.outcome == Outcome::Repaired,
    )?;
    let contents = Contents {
        session,
        delivery: &opened.seekable,
        format: format.into(),
        generated: contents::find_generated(session, &opened.seekable)?,
    };
    let mut places = Places::new(directory.ignores_case(OWN)?);
    // A source must not be taken for the stamp.
    places.of(STAMP.as_bytes());
    let left_out = contents.add_to(&mut change, &mut places)?;
    let mut facts = json!({
        "tenant": subscription.tenant,
        "plan": target.plan,
        "delivery": stamp.delivery,
        "as_of": stamp.as_of,
        "erasures": stamp.erasures,
        "left_out": left_out,
        "generated": contents.generated,
    });
    if let Some((path, place)) = places.renamed.first_key_value() {
        let text = format!(
            "names and links that the file system cannot hold: {}, such as {}, which is in {}; {} lists them",
            places.renamed.len(),
            Printable(path),
            Printable(place),
            directory.show(STAMP.as_bytes())
        );
        session.caution("renamed", text)?;
        facts["renamed"] = json!(places.renamed);
    }
    let text = format!("{facts:#}\n");
    change.add(
        STAMP.as_bytes(),
        digest(&blake3::hash(text.as_bytes())),
        |mut file| {
            file.write_all(text.as_bytes())
                .map_err(directory.failure("write", STAMP.as_bytes()))
        },
    )?;
    change.commit(stamp, report)
}

/// Reads each file, and reports those that are not as they were written.
pub(super) fn verify(target: Target<'_>, report: &mut Report) -> Result<(), Error> {
    if let Some(directory) = Directory::open(&path(target))?
        && let Some(found) = read_inventory(target, &directory)?
        && let Some(inventory) = inventory_key(target).verify(found)
        && inventory.header.as_of.is_some()
    {
        for (path, entry) in &inventory.files {
            target.deliveries.session.stop_if_interrupted()?;
            if directory.hash(path)? != Some(entry.hash) {
                report.add_file(path, false);
            }
        }
    } else {
        report.add_file(INVENTORY.as_bytes(), false);
    }
    Ok(())
}

fn path(target: Target<'_>) -> PathBuf {
    Path::new(&target.copy.target).join(safe_name(target.plan_in_target(), None))
}

/// Creates or opens the directory of the plan. The operator chooses its name, so it must not be one that the tenant uses.
fn claim(target: Target<'_>) -> Result<Directory, Error> {
    let path = path(target);
    for (path, mode) in [(Path::new(&target.copy.target), 0o700), (&path, 0o777)] {
        let created = access::create_directories(path, mode);
        created.map_err(|cause| {
            Error::failed(format!(
                "cannot create {}",
                Printable(&path.to_string_lossy())
            ))
            .with_cause(&cause)
        })?;
    }
    let directory = Directory::open(&path)?.ok_or_else(|| not_own(target))?;
    let has_others = directory
        .names(b"")?
        .iter()
        .any(|name| **name != *OWN.as_bytes());
    if has_others && directory.size(INVENTORY.as_bytes())?.is_none() {
        return Err(not_own(target));
    }
    Ok(directory)
}

fn inventory_key(target: Target<'_>) -> InventoryKey {
    InventoryKey::new(target.deliveries.home, target.plan_in_target())
}

/// Reads the inventory without checking its MAC.
fn read_inventory(target: Target<'_>, directory: &Directory) -> Result<Option<Inventory>, Error> {
    let Some(file) = directory.read(INVENTORY.as_bytes())? else {
        return Ok(None);
    };
    let inventory = Inventory::read(&mut BufReader::new(file))
        .map_err(|cause| not_own(target).with_cause(&cause))?;
    check_owner(target, &inventory.header)?;
    Ok(Some(inventory))
}

fn check_owner(target: Target<'_>, header: &Header) -> Result<(), Error> {
    if header.subscription == target.deliveries.subscription.origin() {
        Ok(())
    } else {
        Err(not_own(target))
    }
}

fn not_authentic(directory: &Directory) -> Error {
    let path = directory.show(b"");
    Error::failed(format!(
        "the list of the files in {path} was edited, or written by another home"
    ))
    .with_hint("move that directory away, and `souverain sync` writes it anew")
}

fn not_own(target: Target<'_>) -> Error {
    Error::failed(format!("nothing shows that this subscription has made {}", Printable(&path(target).to_string_lossy())))
        .with_hint("move it away, and `souverain sync` writes it anew; give each subscription a folder of its own")
}
