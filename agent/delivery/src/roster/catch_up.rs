//! Finds the hosted homes that are new, changed, moved or gone.
//!
//! A home is read outside of any transaction. The result counts only if nobody has changed the place of the tenant meanwhile.

use std::{
    collections::{BTreeSet, HashMap},
    path::{Path, PathBuf},
};

use snapshot::name::Name;
use store::backing;

use super::{
    Cause, Heads, Result, Roster, Tenant,
    database::{self, Database},
    intake, lost_row, pauses,
    places::{self, Place, local_name},
    reading::{self, Reading},
    recall, stamps,
};
use crate::{DeliveryError, homes};

/// Maximum number of attempts to read a home while concurrent updates keep winning. After that, their result is recent enough.
const READINGS_MAX: usize = 8;

/// Reason to look at a directory. It decides between two directories with copies of one home.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    View,
    Serve,
    Deliver,
}

impl Roster {
    /// Catches up with all directories of the server. Reads only homes whose files have changed.
    pub fn refresh(&self) -> Result<()> {
        self.survey(None)
    }

    /// Like [`Roster::refresh`], with the directory that the server serves. Its tenants get names without a number.
    pub fn adopt(&self, directory: &Path) -> Result<()> {
        let directory = homes::resolve(directory);
        self.survey(Some((&directory, Purpose::Serve)))?;
        for Place { name, path, .. } in self.look(places::all)? {
            if name != local_name(&path) && path.parent() == Some(&directory) {
                self.write(|sql| places::give_plain_name(sql, &path))?;
            }
        }
        Ok(())
    }

    /// Catches up, and returns the tenants of a directory, and those with the promise of the plan whose homes are gone.
    ///
    /// # Errors
    /// Fails if there are none because the directory cannot be read, or was emptied before the roster knew it.
    pub fn for_round(&self, directory: &Path, plan: &str) -> Result<Vec<Tenant>> {
        let directory = homes::resolve(directory);
        self.survey(Some((&directory, Purpose::Deliver)))?;
        let mut tenants = self.tenants()?;
        tenants.retain(|tenant| {
            let has_promise = tenant.plan(plan).is_some_and(|one| one.promise.is_some());
            tenant.path.parent() == Some(&directory)
                || (has_promise && tenant.defect == Some(Cause::HomeGone))
        });
        if tenants.is_empty() {
            homes::paths(&directory)?;
            let mut lost = self.lost_directories()?.into_iter();
            if let Some(lost) = lost.find(|one| one.directory == directory || one.plan == plan) {
                return Err(DeliveryError::not_allowed(
                    super::overview::describe_loss(&lost),
                    "mount their disk, or move them back; `souverain status` says how to give them up",
                ));
            }
        }
        Ok(tenants)
    }

    /// Catches up with one home, which can be new or gone.
    pub fn catch_up(&self, hosted_home: &Path) -> Result<()> {
        let path = homes::resolve_parent(hosted_home);
        let place = self.look(|sql| places::at(sql, &path))?;
        homes::refresh(&path)?;
        self.catch_up_at(&path, place.as_ref())
    }

    /// Commits the home at the path of a tenant, and catches up with the changes of this process. Can miss those of other servers.
    pub fn commit_and_catch_up(&self, path: &Path) -> Result<()> {
        backing::commit(path).map_err(DeliveryError::io("write", path))?;
        let place = self.look(|sql| places::at(sql, path))?;
        self.catch_up_at(path, place.as_ref())
    }

    /// Returns the size and root of the log in each home that has not changed since the roster read it. Opens no home.
    pub(crate) fn unchanged_heads(&self) -> Result<Heads> {
        let known = self.look(places::all)?;
        homes::refresh(self.home())?;
        let paths = Vec::from_iter(known.iter().map(|one| one.path.clone()));
        let stamped = known.into_iter().zip(stamps::of_all(&paths)?);
        let unchanged = stamped.filter(|(place, stamp)| {
            stamp.is_some() && !place.is_behind && is_current(place, stamp.as_deref())
        });
        Ok(unchanged
            .filter_map(|(place, _)| Some((place.path, place.head?)))
            .collect())
    }

    /// Returns those of several tenants that one query shows to need no reading. A disk has no round trips to save.
    pub(super) fn current_names(&self, names: &[&str]) -> Result<BTreeSet<String>> {
        if !self.database.is_postgres || names.len() < 2 {
            return Ok(BTreeSet::new());
        }
        let mut found = self.look(|sql| places::all_named(sql, names))?;
        found.retain(|place| {
            stamps::of(&place.path).is_ok_and(|stamp| is_current(place, stamp.as_deref()))
        });
        Ok(found.into_iter().map(|place| place.name).collect())
    }

    pub(super) fn catch_up_at(&self, path: &Path, place: Option<&Place>) -> Result<()> {
        match (place, stamps::of(path)?) {
            (Some(place), stamp) if is_current(place, stamp.as_deref()) => Ok(()),
            // The home may only have another name.
            (Some(_), None) => self.refresh(),
            _ => self.visit(path, Purpose::View),
        }
    }

    /// Resets the roster's log position and subscribers of a tenant to those in its home, even if they are older. Keeps its stops.
    pub fn accept_home(&self, name: &str) -> Result<()> {
        let Some(Place { path, .. }) = self.look(|sql| places::named(sql, name))? else {
            return Ok(());
        };
        homes::refresh(&path)?;
        let stamp = stamps::of(&path)?;
        let reading = reading::read(&path, None)?;
        let Reading::Sound(facts) = &reading else {
            return Err(DeliveryError::not_allowed(
                format!("cannot read the home of the tenant {name}"),
                "`souverain status` names the cause",
            ));
        };
        self.write_durably(|sql| {
            let newest = recall::newest_deliveries(sql, name)?;
            intake::rewind(sql, name, &facts.account)?;
            let log = facts.log.as_ref().map(|(identity, _)| identity);
            sql.run("DELETE FROM removals WHERE log = ?1", [log])?;
            intake::take(sql, name, &path, stamp.as_deref(), &reading)?;
            recall::doubt_lost(sql, name, &newest)
        })
    }

    /// Passes a change of a home on to its roster. After a failure, the next refresh finds the change.
    pub fn write_through(hosted_home: &Path) {
        let open = || Self::open_with(hosted_home).map(|(roster, place)| (roster, place.path));
        if let Some((roster, path)) = Self::sharing(hosted_home)
            .or_else(open)
            .or_else(|| Self::hosting(hosted_home))
            && let Err(error) = roster.visit(&path, Purpose::View)
        {
            tracing::debug!(%error, "cannot update the roster");
        }
    }

    /// Returns true if a node subscribes to the tenant at a path. Does not read the home, which can be gone.
    pub(crate) fn knows_subscriber(home: &Path, node: &str) -> bool {
        let find = || {
            let (roster, path) = Self::hosting(home)?;
            let place = roster.look(|sql| places::at(sql, &path)).ok()??;
            roster.subscribers(&place.name).ok()
        };
        let known = find().unwrap_or_default();
        known
            .iter()
            .any(|one| one.node == node && one.revoked_ms.is_none())
    }

    /// Returns a roster that this process has open, and its tenant with exactly this path. Resolves no links.
    pub(super) fn open_with(home: &Path) -> Option<(Self, Place)> {
        let find = |roster: Self| {
            let place = roster.look(|sql| places::at(sql, home));
            Some((roster, place.ok()??))
        };
        if backing::of(home).is_some() {
            return find(Self::sharing(home)?.0);
        }
        Database::all_shared()
            .into_iter()
            .find_map(|database| find(Self { database }))
    }

    /// Works like [`Roster::hosting`] for a home in a shared state, without a query. A confined job has no roster.
    pub(crate) fn sharing(home: &Path) -> Option<(Self, PathBuf)> {
        let server = homes::shared_server_of(home).filter(|_| ::sql::shared::is_installed())?;
        let database = Database::shared(&server);
        Some((Self { database }, home.components().collect()))
    }

    /// Returns the roster that has the directory of a home, and the path of the home in it.
    pub(super) fn hosting(home: &Path) -> Option<(Self, PathBuf)> {
        if backing::of(home).is_some() {
            return Self::sharing(home);
        }
        let find = |path: PathBuf| {
            let directory = path.parent()?;
            let has_it = |roster: &Self| {
                matches!(
                    roster.look(|sql| places::has_directory(sql, directory)),
                    Ok(true)
                )
            };
            // Prefer an open roster: a copied server must use its own, even if the directory still names the original.
            let open = Database::all_shared().into_iter();
            let roster = (open.map(|database| Self { database }).find(has_it))
                .or_else(|| Self::open(&owner(directory)?).ok())?;
            Some((roster, path))
        };
        // The home can be a link in that directory, or be named by a link to it.
        find(homes::resolve_parent(home)).or_else(|| find(homes::resolve(home)))
    }

    /// Returns the directories that plans have delivered to, and that were empty whenever the roster looked.
    pub(super) fn lost_directories(&self) -> Result<Vec<homes::Served>> {
        let mut lost = Vec::new();
        for served in homes::served(self.home()) {
            if served.has_delivered
                && backing::of(&served.directory).is_none()
                && !self.look(|sql| places::has_directory(sql, &served.directory))?
                && homes::is_bare(&served.directory)
            {
                lost.push(served);
            }
        }
        Ok(lost)
    }

    fn survey(&self, chosen: Option<(&Path, Purpose)>) -> Result<()> {
        let known = self.look(places::all)?;
        homes::refresh(self.home())?;
        let mut unseen: HashMap<_, _> = known
            .iter()
            .map(|one| (one.path.as_os_str(), one))
            .collect();
        let in_use = BTreeSet::from_iter(known.iter().filter_map(|one| one.path.parent()));
        let mut others = homes::named_directories(self.home());
        others.extend(in_use.into_iter().map(homes::resolve));
        let others = others.iter().map(|one| (one.as_path(), Purpose::View));
        let mut other_homes = self.other_homes()?;
        let mut directories = BTreeSet::new();
        for (directory, purpose) in chosen.into_iter().chain(others) {
            let is_foreign = self.database.is_postgres && backing::of(directory).is_none();
            if is_foreign || !directories.insert(directory) {
                continue;
            }
            // The tenants of a directory that cannot be read fail by their names.
            let paths = homes::paths(directory).unwrap_or_default();
            for (stamp, path) in stamps::of_all(&paths)?.into_iter().zip(paths) {
                let Some(stamp) = stamp else {
                    continue;
                };
                let place = unseen.remove(path.as_os_str());
                let is_known = match place {
                    Some(place) => is_current(place, Some(&stamp)),
                    None => other_homes.remove(&path) == Some(stamp),
                };
                if !is_known {
                    self.visit(&path, purpose)?;
                }
            }
            self.mark(directory)?;
        }
        for path in other_homes.keys() {
            self.note_other_home(path, None)?;
        }
        // These come last, so that a moved home is never reported as gone.
        (unseen.values()).try_for_each(|place| self.visit(&place.path, Purpose::View))
    }

    /// Points a directory of tenants at this server, so that commands in its homes find the roster. Keeps a
    /// valid pointer to another server.
    fn mark(&self, directory: &Path) -> Result<()> {
        if !self.database.is_in_memory
            && homes::server_of(directory).as_deref() != Some(self.home())
            && self.look(|sql| places::has_directory(sql, directory))?
            && !homes::is_bare(directory)
            && owner(directory).is_none()
            && let Err(error) = homes::mark(directory, self.home())
        {
            tracing::debug!(%error, "cannot mark the directory of the tenants");
        }
        Ok(())
    }

    fn visit(&self, path: &Path, purpose: Purpose) -> Result<()> {
        for _ in 0..READINGS_MAX {
            if self.try_visit(path, purpose)? {
                break;
            }
        }
        Ok(())
    }

    /// Returns false if the place has changed, so that the home must be read again.
    fn try_visit(&self, path: &Path, purpose: Purpose) -> Result<bool> {
        let place = self.look(|sql| places::at(sql, path))?;
        // A cache that is older than the place would look like a home that went back in time.
        homes::refresh(path)?;
        let Some(stamp) = stamps::of(path)? else {
            return place.map_or(Ok(true), |place| self.miss(&place));
        };
        let _visit = homes::visit(path)?;
        let is_hosted = || path != self.home() && local_name(path).parse::<Name>().is_ok();
        if place.is_none() && !(is_hosted() && reading::is_tenant(path)) {
            return self.note_other_home(path, Some(&stamp)).map(|()| true);
        }
        let known = place.as_ref().map(|place| reading::read(path, place.head));
        let known = known.transpose()?;
        if matches!(known, None | Some(Reading::Behind))
            && let Some(earlier) = self.earlier_place(path, place.as_ref())?
        {
            if should_move(&earlier, path, purpose)? {
                self.write(|sql| match places::at(sql, &earlier.path)? {
                    Some(now) if now == earlier => places::relocate(sql, &earlier, path),
                    _ => Ok(()),
                })?;
                return Ok(false);
            }
            if place.is_none() {
                return Ok(true);
            }
        }
        let reading = known.map_or_else(|| reading::read(path, None), Ok)?;
        self.store(path, place.as_ref(), Some(&stamp), &reading)
    }

    /// Returns the previous place of the home at `path`, if it was moved there, or copied under the same name.
    fn earlier_place(&self, path: &Path, present: Option<&Place>) -> Result<Option<Place>> {
        let log = reading::identity(path);
        if present.is_some_and(|place| place.log == log) {
            return Ok(None);
        }
        let mut twins = self.look(|sql| places::with_log(sql, log))?;
        twins.retain(|twin| twin.path != path);
        for twin in twins {
            if local_name(&twin.path) == local_name(path) || is_vacated(&twin)? {
                return Ok(Some(twin));
            }
        }
        Ok(None)
    }

    /// Returns another tenant whose home is a copy of this one.
    fn twin(&self, place: &Place) -> Result<Option<Place>> {
        for twin in self.look(|sql| places::with_log(sql, place.log))? {
            if twin.name != place.name && !is_vacated(&twin)? {
                return Ok(Some(twin));
            }
        }
        Ok(None)
    }

    /// Records that a home is gone. If a copy of it is a tenant too, the two become one.
    fn miss(&self, place: &Place) -> Result<bool> {
        let Some(twin) = self.twin(place)? else {
            return self.store(
                &place.path,
                Some(place),
                None,
                &Reading::Defect(Cause::HomeGone),
            );
        };
        self.write(|sql| {
            if places::at(sql, &place.path)?.as_ref() != Some(place) {
                return Ok(());
            }
            if twin.added < place.added {
                return places::remove(sql, &place.name);
            }
            places::remove(sql, &twin.name)?;
            places::relocate(sql, place, &twin.path)
        })?;
        self.visit(&twin.path, Purpose::View).map(|()| false)
    }

    fn store(
        &self,
        path: &Path,
        place: Option<&Place>,
        stamp: Option<&[u8]>,
        reading: &Reading,
    ) -> Result<bool> {
        if let (Some(place), Reading::Defect(cause)) = (place, reading)
            && place.defect == Some(*cause)
        {
            return Ok(true);
        }
        // A pause that cannot be read still keeps the home from signing, and a round then names the error.
        let pause = stamp.and_then(|_| pauses::stop(path, local_name(path)).ok());
        // A home that is behind can also be that of another tenant.
        let binding = lost_row::read(path).filter(|_| !matches!(reading, Reading::Behind));
        if matches!(reading, Reading::Sound(_)) {
            // The roster must not get ahead of the home, in which another process may be about to commit what was read.
            backing::commit(path).map_err(DeliveryError::io("write", path))?;
        }
        self.write(|sql| {
            if let Some(place) = place {
                intake::read_ahead(sql, &place.name)?;
            }
            if places::at(sql, path)?.as_ref() != place {
                return Ok(false);
            }
            let name = match place {
                Some(place) => place.name.clone(),
                None => places::add(sql, path)?,
            };
            if let Some(pause) = &pause {
                intake::take_pause(sql, &name, pause.as_ref())?;
            }
            intake::take(sql, &name, path, stamp, reading)?;
            if let Some((copy, change)) = &binding {
                lost_row::take(sql, path, &name, copy, *change)?;
            }
            Ok(true)
        })
    }
}

/// Returns the server that a directory names, if its roster has the directory. This rules out a copy, which
/// still names the original's server.
fn owner(directory: &Path) -> Option<PathBuf> {
    let server = homes::server_of(directory)?;
    database::peek(&server, |sql| places::has_directory(sql, directory))?.then_some(server)
}

/// Returns true if a home needs no reading. The cause of a defect can end without a change of the stamp.
fn is_current(place: &Place, stamp: Option<&[u8]>) -> bool {
    match stamp {
        Some(_) => place.defect.is_none() && place.stamp.as_deref() == stamp,
        None => place.defect == Some(Cause::HomeGone),
    }
}

/// Returns true if the path of a tenant no longer has its home, or only through a link to another directory.
fn is_vacated(place: &Place) -> Result<bool> {
    if stamps::of(&place.path)?.is_none() {
        return Ok(true);
    }
    let _visit = homes::visit(&place.path)?;
    Ok(reading::identity(&place.path) != place.log
        || homes::resolve_parent(&place.path) != place.path)
}

/// Decides whether the home at `path` takes over from an earlier place. An old copy that only lies around does not.
fn should_move(earlier: &Place, path: &Path, purpose: Purpose) -> Result<bool> {
    let is_as_new = || {
        Ok(matches!(
            reading::read(path, earlier.head)?,
            Reading::Sound(_)
        ))
    };
    match purpose {
        Purpose::Deliver => Ok(true),
        Purpose::Serve if is_vacated(earlier)? => Ok(true),
        Purpose::View if !earlier.is_behind && !is_vacated(earlier)? => Ok(false),
        Purpose::Serve | Purpose::View => is_as_new(),
    }
}
