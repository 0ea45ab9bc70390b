//! Reads the privileges of the account of a session, with those of its active roles.
//!
//! Grants do not simply add up. A partial revoke takes a global privilege away, and of several grants whose patterns match a
//! database, the server applies only one.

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
    grants: Vec<Grant>,
    revokes: Vec<Grant>,
    choice: Choice,
    ignores_case: bool,
}

/// Rule by which a server chooses among the grants that match a database.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Choice {
    /// MariaDB and MySQL 5 print the grants of each grantee in the order in which they search them.
    First,
    MostPrecise,
    /// MySQL with an active role takes the grant for the name, and otherwise all patterns.
    NameOrAll,
    /// MySQL with `partial_revokes` has no patterns.
    Name,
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
        let (revokes, grants) = lines.partition(|grant| grant.is_revoke);
        let choice = if client.is_mariadb() || client.version.starts_with("5.") {
            Choice::First
        } else if holds(client, "@@partial_revokes = 1")? {
            Choice::Name
        } else if holds(client, "CURRENT_ROLE() <> 'NONE'")? {
            Choice::NameOrAll
        } else {
            Choice::MostPrecise
        };
        Ok(Self {
            account: client.value("SELECT CURRENT_USER()")?,
            grants,
            revokes,
            choice,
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
        if !self.has_table_of_routines() {
            return self.has_globally("SELECT", database);
        }
        self.has("SELECT", "mysql")
            || self.grants.iter().any(|grant| {
                grant.databases.as_deref() == Some("mysql")
                    && grant.object.as_deref() == Some("proc")
                    && grant.names("SELECT")
            })
    }

    /// Returns true if the server keeps routines in `mysql.proc`.
    pub(crate) fn has_table_of_routines(&self) -> bool {
        self.choice == Choice::First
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
        // The grants of several roles for one pattern count as one.
        let gives = |chosen: &&Grant| {
            let mut same = grants
                .iter()
                .filter(|grant| grant.databases == chosen.databases);
            same.any(|grant| grant.names(privilege))
        };
        match self.choice {
            Choice::First if grantee != Grantee::Role => grants.first().is_some_and(gives),
            Choice::NameOrAll => {
                let is_name = |name: &String| !name.contains(['%', '_']);
                let named = grants
                    .iter()
                    .find(|grant| grant.databases.iter().any(is_name));
                named.map_or_else(|| grants.iter().any(gives), gives)
            }
            _ => {
                // The order of equally precise grants is not defined.
                let best = grants.iter().map(|grant| grant.precision()).max();
                let mut possible = grants
                    .iter()
                    .filter(|grant| Some(grant.precision()) == best);
                best.is_some() && possible.all(gives)
            }
        }
    }

    /// Returns true for a grant on whole databases that include this one.
    fn covers(&self, grant: &Grant, database: &str) -> bool {
        let pattern = grant.databases.as_ref().filter(|_| grant.object.is_none());
        pattern.is_some_and(|pattern| match self.choice {
            Choice::Name => self.fold(pattern) == self.fold(database),
            _ => matches(&self.fold(pattern), &self.fold(database)),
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

/// Evaluates a condition. Returns false if the server lacks its variable or function.
fn holds(client: &mut Client, condition: &str) -> Result<bool, Failure> {
    match client.value::<String>(&format!("SELECT {condition}")) {
        Err(failure) if failure.is_refusal() => Ok(false),
        value => Ok(value? == "1"),
    }
}
