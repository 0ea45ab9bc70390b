//! Reads a database once for all tenants of a round.

use std::ffi::OsString;

use delivery::{homes, roster::Roster};
use owners::{
    map::Map,
    subset::Request,
    tenant::{self, EachTenant, ExportableTable},
};
use protocol::log::entry::Action;
use snapshot::{home::Home, location};

use super::{
    Choice, Divided, KeyMode, Options, Reading, RowOptions, TenantOptions, binding::Bindings,
    divided::Shares, divider::Divider, leftovers, plan_map::Occasion, strays::Findings,
};
use crate::{
    Error, Session,
    pin::KuboOptions,
    settings::{InvalidOption, conflict},
};

/// Stands for the id in a draft while no tenant is hosted.
const ANY_ID: &str = "ID";

impl Options {
    /// Refuses options that contradict a snapshot for the keys and the home of each tenant.
    pub(super) fn check_each_tenant(&self) -> Result<(), InvalidOption> {
        let each = ("each-tenant", self.tenant.each_tenant.is_some());
        let encryption = &self.encryption;
        let others = [
            ("car", self.car.is_some()),
            ("to", !encryption.to.is_empty()),
            ("passphrase", encryption.passphrase),
            ("passphrase-file", encryption.passphrase_file.is_some()),
            ("mode erasable", encryption.mode == KeyMode::Erasable),
            (
                "backend",
                self.backend.backend != KuboOptions::default().backend,
            ),
            ("pin-service", self.service.pin_service.is_some()),
        ];
        others.into_iter().try_for_each(|other| {
            conflict(each, other).map_err(|error| {
                error.with_hint("each tenant gets its snapshot in its own home, for its own keys")
            })
        })
    }

    /// Returns the options and the sources with the first hosted tenant in place of `each-tenant`.
    pub(super) fn of_first_tenant(
        &self,
        session: &Session,
    ) -> Result<(TenantOptions, Vec<OsString>), Error> {
        if self.tenant.each_tenant.is_none() {
            return Ok((self.tenant.clone(), self.sources.clone()));
        }
        let example = self.example(session, &self.tenant.known_ids(session)?)?;
        let any = (!self.tenant.each().is_schema()).then(|| ANY_ID.to_owned());
        let id = example.id.or(any).ok_or_else(|| {
            Error::usage("cannot draft a map: no tenant has an id")
                .with_hint("add one with `souverain tenant add NAME --id VALUE`, or name one with `--tenant-schema NAME`")
        })?;
        Ok((self.tenant.of_tenant(&id)?, example.sources))
    }

    /// Returns the tables that tenants can get, without reading rows.
    pub fn exportable_tables(
        &self,
        session: &Session,
        home: &Home,
    ) -> Result<Vec<ExportableTable>, Error> {
        let (tenant, options) = (&self.tenant, self.source_options(session, Some(home))?);
        let example = self.example(session, &tenant.hosted_ids(home)?)?;
        tenant.with_database_and_trees(session, &example.sources, &options, |mut database, _| {
            let occasion = Occasion::dry(example.id.as_slice());
            let request = tenant.mapped_request(session, &mut *database, &options, occasion)?;
            let (each, progress) = (tenant.each(), &session.progress);
            Ok(tenant::describe(
                database,
                request,
                each,
                example.id.as_deref(),
                progress,
            )?)
        })
    }

    /// Reads the database for the tenants with these ids, and calls `f` with it, or with `None` if nobody is chosen.
    ///
    /// Begins the entry in the operator's log, except between two full passes.
    pub fn with_divided<T>(
        &self,
        session: &Session,
        home: &Home,
        ids: &[String],
        reading: &Reading<'_>,
        mut f: impl FnMut(Option<&Divided<'_>>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.check_selection()?;
        let tenant = &self.tenant;
        if !self.dry_run
            && !matches!(
                reading,
                Reading::Chosen(Choice {
                    is_whole: false,
                    ..
                })
            )
        {
            let entry = &session.log_entry;
            entry.begin(home, Action::EXPORT_TENANTS)?;
            entry.add_detail("each-tenant", &tenant.each().to_string());
            for source in &self.sources {
                entry.add_detail("source", &location::redact(&source.to_string_lossy()));
            }
        }
        if let Some(result) = self.try_divided(session, home, ids, reading, &mut f)? {
            return Ok(result);
        }
        let result = self.try_divided(session, home, ids, &Reading::Whole, f)?;
        Ok(result.expect("all rows were read"))
    }

    pub(super) fn for_one_tenant(&self) -> Self {
        let mut options = self.clone();
        // The tenant decides what it deletes, and its own node warns of it.
        options.one_time.accept_smaller = true;
        options
    }

    /// Returns `None` if [`Reading::Few`] turns out to need all rows.
    fn try_divided<T>(
        &self,
        session: &Session,
        home: &Home,
        ids: &[String],
        reading: &Reading<'_>,
        f: impl FnOnce(Option<&Divided<'_>>) -> Result<T, Error>,
    ) -> Result<Option<T>, Error> {
        let tenant = &self.tenant;
        let source_options = &self.source_options(session, Some(home))?;
        let bindings = &Bindings::read(session, home, self)?;
        let example = self.example(session, ids);
        // No database of a tenant has opened, but the server may say that they are gone.
        if example.is_err()
            && let Ok((name, census)) = self.census(session, ids, None)
        {
            ids.iter()
                .try_for_each(|id| bindings.compare(&name, &census, Some(id)))?;
        }
        let example = example?;
        let sources = &example.sources;
        tenant.with_database_and_trees(session, sources, source_options, |mut database, trees| {
            let occasion = Occasion {
                ids: if example.pattern.is_some() {
                    example.id.as_slice()
                } else {
                    ids
                },
                saves: !self.dry_run,
            };
            let request =
                tenant.mapped_request(session, &mut *database, source_options, occasion)?;
            let identity = database.description().identity.clone();
            let of_any = tenant.each().request(request.clone(), "");
            let mut claims = tenant.file_claims(session, &of_any)?;
            super::tenant_files::skip_dropped(session, &mut claims, &*database, &of_any)?;
            let mut strays = Findings::default();
            let shares = if let Some(pattern) = example.pattern {
                let mut hosted = tenant.hosted_ids(home)?;
                hosted.extend(Vec::from_iter(hosted.iter().map(|id| pattern.name(id))));
                claims.assume(&hosted);
                let name = example.id.as_deref();
                let tables =
                    tenant::describe(database, request, tenant.each(), name, &session.progress)?;
                let databases = self.databases(session, pattern, ids, source_options, tables)?;
                if let Reading::Chosen(choice) = reading {
                    (choice.choose)(&databases.versions(session, ids)?, &claims);
                }
                Shares::Databases(databases)
            } else {
                let known = bindings.known_column();
                let (name, census) =
                    tenant.census(session, &mut *database, &request, &bindings.ids(), known)?;
                bindings.compare(&name, &census, None)?;
                bindings.first_doubts(&name, &census).report(session)?;
                claims.read(&mut *database, &of_any, trees, &session.progress)?;
                let divider = Divider {
                    claims: &claims,
                    session,
                    home: home.path(),
                    options: tenant,
                    name: &name,
                    request: Request {
                        reads_all: self.dry_run,
                        ..request
                    },
                    ids,
                    bindings,
                };
                let Some(extent) = divider.extent(&mut *database, reading)? else {
                    drop(database);
                    return f(None).map(Some);
                };
                let mut division = divider.divide(database, extent)?;
                if !divider.check(&division, reading)? {
                    return Ok(None);
                }
                if let Reading::Chosen(choice) = reading {
                    division.assume_ownerless(&choice.ownerless);
                }
                strays.arrivals =
                    leftovers::arrivals(home.path(), &tenant.plan, &division, self.dry_run)?;
                Shares::Rows(Box::new(division))
            };
            let foreign = session.log_entry.subjects();
            let is_trusting = matches!(&shares, Shares::Rows(rows) if rows.trusts_foreign_keys());
            f(Some(&Divided {
                orphan_check: reading.orphan_check().filter(|_| is_trusting),
                options: self.for_one_tenant(),
                identity,
                accepted_losses: self.one_time.accepted_losses(),
                ids,
                bindings,
                shares,
                trees,
                claims,
                source_options,
                foreign,
                strays,
            }))
            .map(Some)
        })
    }
}

impl TenantOptions {
    pub(super) fn each(&self) -> &EachTenant {
        (self.each_tenant.as_ref()).expect("the caller has checked the options")
    }

    pub(super) fn hosted_ids(&self, home: &Home) -> Result<Vec<String>, Error> {
        let Some(directory) = homes::directory(home.path(), self.tenants.as_deref())? else {
            return Ok(Vec::new());
        };
        // A list of the homes would fetch each of them.
        if store::backing::of(&directory).is_some() {
            let tenants = Roster::open_read_only(home.path())?.for_round(&directory, &self.plan)?;
            return Ok(tenants.into_iter().filter_map(|tenant| tenant.id).collect());
        }
        let hosted = homes::list(&directory)?.into_iter();
        Ok(hosted.filter_map(|hosted| hosted.state.ok()?.id).collect())
    }

    /// Returns the hosted ids, or none if the home or the directory of the tenants does not exist yet.
    pub(super) fn known_ids(&self, session: &Session) -> Result<Vec<String>, Error> {
        match session.open_home_if_any()? {
            Some(home)
                if homes::directory(home.path(), self.tenants.as_deref())?
                    .is_some_and(|path| path.exists()) =>
            {
                self.hosted_ids(&home)
            }
            _ => Ok(Vec::new()),
        }
    }

    /// Returns the options with one tenant in place of `each-tenant`.
    pub(super) fn of_tenant(&self, id: &str) -> Result<Self, Error> {
        let request = self
            .each()
            .request(RowOptions::default().request(Map::default())?, id);
        let mut options = self.clone();
        options.each_tenant = None;
        (options.rows.tenant, options.rows.tenant_schema) = (request.tenant, request.tenant_schema);
        Ok(options)
    }
}
