//! Reads the privileges of the account of a session, with those of its active roles.

use crate::{
    mysql::{client::Client, failure::Failure, lexer::tokens},
    rows::sql::Cursor,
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

pub(crate) struct Rights {
    /// `USER@HOST`.
    pub(crate) account: String,
    grants: Vec<Grant>,
}

struct Grant {
    privileges: Vec<String>,
    /// Pattern for the names of databases, or `None` for the whole server.
    databases: Option<String>,
    /// False for a single table or routine.
    is_whole: bool,
    is_public: bool,
}

impl Rights {
    pub(crate) fn read(client: &mut Client) -> Result<Self, Failure> {
        /// Error of a server with `--skip-grant-tables`, which allows everything.
        const NO_GRANTS: u16 = 1290;
        let lines = match client.rows("SHOW GRANTS") {
            Err(failure) if failure.is(&[NO_GRANTS]) => {
                vec![["GRANT ALL PRIVILEGES ON *.*".to_owned()]]
            }
            lines => lines?,
        };
        Ok(Self {
            account: client.value("SELECT CURRENT_USER()")?,
            grants: lines
                .iter()
                .filter_map(|[line]| Grant::parse(line))
                .collect(),
        })
    }

    /// Returns true if the account has a privilege for everything in a database.
    pub(crate) fn has(&self, privilege: &str, database: &str) -> bool {
        let mut grants = self.grants.iter().filter(|grant| grant.is_whole);
        grants.any(|grant| grant.covers(database) && grant.gives(privilege))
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
        privileges
            .iter()
            .any(|privilege| self.has(privilege, database))
            || self
                .grants
                .iter()
                .any(|grant| grant.covers("mysql") && grant.gives("SELECT"))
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
            Some(pattern) => (!grant.is_public && pattern.replace('\\', "") != database)
                .then(|| format!("a user of other databases ({pattern})")),
        })
    }
}

impl Grant {
    fn parse(line: &str) -> Option<Self> {
        let tokens = tokens(line);
        let on = tokens.iter().position(|token| token.is("ON"))?;
        let (mut list, mut object) = (Cursor(&tokens[..on]), Cursor(&tokens[on + 1..]));
        list.take("GRANT").then_some(())?;
        let dot = object.0.iter().position(|token| token.is("."))?;
        let database = object.0.get(dot.checked_sub(1)?)?;
        let privileges = list.items().into_iter();
        Some(Self {
            privileges: privileges
                .map(|words| Vec::from_iter(words.iter().map(|w| &*w.text)).join(" "))
                .collect(),
            databases: (!database.is("*")).then(|| database.text.clone()),
            is_whole: object.0.get(dot + 1)?.is("*"),
            is_public: object.find("TO PUBLIC"),
        })
    }

    fn gives(&self, privilege: &str) -> bool {
        self.privileges
            .iter()
            .any(|own| own == privilege || own == "ALL PRIVILEGES")
    }

    fn covers(&self, database: &str) -> bool {
        let Some(pattern) = &self.databases else {
            return true;
        };
        let (mut letters, mut expression) = (pattern.chars(), "(?is)^".to_owned());
        while let Some(letter) = letters.next() {
            match letter {
                '%' => expression += ".*",
                '_' => expression += ".",
                '\\' => expression += &regex::escape(&String::from_iter(letters.next())),
                _ => expression += &regex::escape(&letter.to_string()),
            }
        }
        regex::Regex::new(&(expression + "$")).is_ok_and(|found| found.is_match(database))
    }
}
