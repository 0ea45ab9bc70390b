//! Reads the privileges of the account of a session, with those of its active roles.
//!
//! Grants do not simply add up. A partial revoke takes a global privilege away, and of several grants whose patterns match a
//! database, the server applies only one.

use std::cmp::Reverse;

use super::grant::{Grant, Grantee, matches};
use crate::mysql::{
    client::Client,
    failure::{Failure, code},
};

/// Global privileges that give no access to data or to the machine.
const HARMLESS: [&str; 8] = [
    "USAGE",
    "SHOW DATABASES",
    "REPLICATION CLIENT",
    "BINLOG MONITOR",
    "SLAVE MONITOR",
    "SESSION_VARIABLES_ADMIN",
    "FLUSH_TABLES",
    "SHOW_ROUTINE",
];
/// Error of a server with `--skip-grant-tables`, which allows everything.
const NO_GRANTS: u16 = 1290;

pub(crate) struct Rights {
    /// `USER@HOST`.
    pub(crate) account: String,
    /// Grants in the order in which the server searches them.
    grants: Vec<Grant>,
    revokes: Vec<Grant>,
    /// False with `partial_revokes`.
    has_patterns: bool,
    ignores_case: bool,
    /// The server keeps routines in `mysql.proc`, as MariaDB and MySQL 5 do.
    pub(crate) has_table_of_routines: bool,
}

impl Rights {
    pub(crate) fn read(client: &mut Client) -> Result<Self, Failure> {
        let lines = match client.rows("SHOW GRANTS") {
            Err(failure) if failure.is(&[NO_GRANTS]) => {
                vec![["GRANT ALL PRIVILEGES ON *.*".to_owned()]]
            }
            lines => lines?,
        };
        let lines = lines.iter().filter_map(|[line]| Grant::parse(line));
        let (revokes, mut grants): (Vec<_>, Vec<_>) = lines.partition(|grant| grant.is_revoke);
        let account: String = client.value("SELECT CURRENT_USER()")?;
        let is_recent = !client.is_mariadb() && !client.version.starts_with("5.");
        if is_recent {
            sort_as_searched(client, &account, &mut grants)?;
        }
        Ok(Self {
            account,
            grants,
            revokes,
            has_patterns: !(is_recent && holds(client, "@@partial_revokes = 1")?),
            has_table_of_routines: !is_recent,
            ignores_case: holds(client, "@@lower_case_table_names > 0")?,
        })
    }

    /// Returns true if the account has a privilege for everything in a database.
    pub(crate) fn has(&self, privilege: &str, database: &str) -> bool {
        self.has_globally(privilege, database)
            || [Grantee::Account, Grantee::Role, Grantee::Public]
                .into_iter()
                .any(|grantee| self.has_through(grantee, privilege, database))
    }

    /// Returns true if the server lists all tables of the current database. Asks the server, because it also applies grants
    /// that it does not print: those of the same user at other hosts, and of anonymous users.
    pub(crate) fn sees_tables(&self, client: &mut Client, database: &str) -> Result<bool, Failure> {
        // Only a privilege for the whole database covers a table that does not exist.
        match client.execute("SELECT 1 FROM souverain_probe_of_privileges LIMIT 0") {
            Err(failure) if failure.is(code::DENIED) => Ok(false),
            Err(failure) if failure.is(code::MISSING) => Ok(self.is_granted("SELECT", database)),
            Err(failure) if !failure.is_refusal() => Err(failure),
            _ => Ok(self.has("SELECT", database)),
        }
    }

    /// Returns true if the server lists all routines of a database for the account.
    pub(crate) fn sees_routines(&self, database: &str) -> bool {
        let privileges = [
            "EXECUTE",
            "ALTER ROUTINE",
            "CREATE ROUTINE",
            "SHOW_ROUTINE",
            "SHOW CREATE ROUTINE",
        ];
        if privileges
            .iter()
            .any(|privilege| self.has(privilege, database))
        {
            return true;
        }
        if !self.has_table_of_routines {
            return self.has_globally("SELECT", database);
        }
        self.has("SELECT", "mysql")
            || self.grants.iter().any(|grant| {
                grant.databases.as_deref() == Some("mysql")
                    && grant.object.as_deref() == Some("proc")
                    && grant.names("SELECT")
            })
    }

    /// Returns true if a grant names a privilege for a database, even if the server does not apply that grant.
    pub(crate) fn is_granted(&self, privilege: &str, database: &str) -> bool {
        let mut grants = self.grants.iter().filter(|grant| grant.names(privilege));
        grants.any(|grant| grant.databases.is_none() || self.covers(grant, database))
    }

    /// Describes a privilege with which code could reach beyond a database.
    pub(crate) fn beyond(&self, database: &str) -> Option<String> {
        self.grants.iter().find_map(|grant| match &grant.databases {
            None => {
                let found = grant
                    .privileges
                    .iter()
                    .find(|p| !HARMLESS.contains(&p.as_str()))?;
                Some(format!("an administrator ({found} on *.*)"))
            }
            Some(pattern) => (grant.grantee != Grantee::Public
                && self.fold(&pattern.replace('\\', "")) != self.fold(database))
            .then(|| format!("a user of other databases ({pattern})")),
        })
    }

    fn has_globally(&self, privilege: &str, database: &str) -> bool {
        let gives = |grant: &Grant| grant.databases.is_none() && grant.names(privilege);
        let takes = |revoke: &Grant| self.covers(revoke, database) && revoke.names(privilege);
        self.grants.iter().any(gives) && !self.revokes.iter().any(takes)
    }

    fn has_through(&self, grantee: Grantee, privilege: &str, database: &str) -> bool {
        let own = self.grants.iter().filter(|grant| grant.grantee == grantee);
        let grants = Vec::from_iter(own.filter(|grant| self.covers(grant, database)));
        if grantee != Grantee::Role {
            return grants.first().is_some_and(|grant| grant.names(privilege));
        }
        // MariaDB merges the grants of all roles for one pattern, and does not show the order of the result.
        let best = grants.iter().map(|grant| grant.precision()).max();
        let mut possible = grants
            .iter()
            .filter(|grant| Some(grant.precision()) == best);
        best.is_some()
            && possible.all(|chosen| {
                grants
                    .iter()
                    .any(|grant| grant.databases == chosen.databases && grant.names(privilege))
            })
    }

    /// Returns true for a grant on whole databases that include this one.
    fn covers(&self, grant: &Grant, database: &str) -> bool {
        let pattern = grant.databases.as_ref().filter(|_| grant.object.is_none());
        pattern.is_some_and(|pattern| {
            if self.has_patterns {
                matches(&self.fold(pattern), &self.fold(database))
            } else {
                self.fold(pattern) == self.fold(database)
            }
        })
    }

    fn fold(&self, name: &str) -> String {
        if self.ignores_case {
            name.to_lowercase()
        } else {
            name.to_owned()
        }
    }
}

/// Since version 8, MySQL prints grants in another order than it searches them.
fn sort_as_searched(
    client: &mut Client,
    account: &str,
    grants: &mut [Grant],
) -> Result<(), Failure> {
    let is_pattern = |grant: &Grant| grant.databases.iter().any(|name| name.contains(['%', '_']));
    if !grants.iter().any(is_pattern) {
        return Ok(());
    }
    // With an active role, the order of the bytes decides among patterns, even if their wildcards are escaped.
    if holds(client, "CURRENT_ROLE() <> 'NONE'")? {
        grants.sort_by_cached_key(|grant| (is_pattern(grant), grant.databases.clone()));
        return Ok(());
    }
    // Only this list shows the order of equally precise patterns.
    let (user, host) = account.rsplit_once('@').unwrap_or_default();
    let own = format!("'{user}'@'{host}'");
    let mut searched =
        client.rows("SELECT GRANTEE, TABLE_SCHEMA FROM information_schema.SCHEMA_PRIVILEGES")?;
    searched.retain(|[grantee, _]| *grantee == own);
    grants.sort_by_cached_key(|grant| {
        let position = searched
            .iter()
            .position(|[_, pattern]| grant.databases.as_ref() == Some(pattern));
        (Reverse(grant.precision()), position)
    });
    Ok(())
}

/// Evaluates a condition. Returns false if the server lacks its variable or function.
fn holds(client: &mut Client, condition: &str) -> Result<bool, Failure> {
    match client.value::<String>(&format!("SELECT {condition}")) {
        Err(failure) if failure.is_refusal() => Ok(false),
        value => Ok(value? == "1"),
    }
}
