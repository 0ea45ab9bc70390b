//! Database of a server, as the stock programs see it.

use std::process::Command;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{Flavor, MysqlServer, output};

const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'_');

#[derive(Clone, Debug)]
pub struct MysqlDatabase<'a> {
    pub server: &'a MysqlServer,
    pub name: String,
}

impl MysqlDatabase<'_> {
    /// Returns the URL for `root`, over TCP. It has a parameter, so append others with `&`.
    #[must_use]
    pub fn url(&self) -> String {
        self.url_as("root")
    }

    #[must_use]
    pub fn url_as(&self, user: &str) -> String {
        let (port, name) = (self.server.port, utf8_percent_encode(&self.name, ENCODED));
        format!("mysql://{user}@127.0.0.1:{port}/{name}?no-defaults=1")
    }

    /// Gives rights such as `ALL` or `SELECT, SHOW VIEW` in this database to an account of the same name, without a password. Returns
    /// the URL for that account.
    #[must_use]
    pub fn url_with_rights(&self, rights: &str) -> String {
        let (name, pattern) = (&self.name, self.name.replace('_', "\\_"));
        self.execute(format!(
            "CREATE USER IF NOT EXISTS `{name}`; GRANT {rights} ON `{pattern}`.* TO `{name}`"
        ));
        self.url_as(name)
    }

    /// Runs a script, which can contain `DELIMITER`. Panics at the first error.
    pub fn execute(&self, script: impl AsRef<[u8]>) {
        output(&mut self.client(), script.as_ref());
    }

    /// Returns a line for each row, with tabs between the values, and without the last newline.
    pub fn query(&self, sql: &str) -> String {
        output(&mut self.client(), sql.as_bytes())
    }

    /// Returns [`MysqlServer::client`] in this database.
    #[must_use]
    pub fn client(&self) -> Command {
        let mut client = self.server.client();
        client.arg(format!("--database={}", self.name));
        client
    }

    /// Returns the schema, the code and the rows, as `mysqldump` or `mariadb-dump` prints them, without dates and the database's name.
    #[must_use]
    pub fn dump(&self) -> String {
        self.dump_with(&["--routines", "--events"])
    }

    /// Returns a dump with options such as `--no-create-info`. Each row is a line, in the order of the primary key.
    #[must_use]
    pub fn dump_with(&self, options: &[&str]) -> String {
        let flavor = self.server.flavor;
        let program = flavor.program("mysqldump", "mariadb-dump");
        let mut dump = self.server.tool(&program);
        dump.args(["--compact", "--hex-blob", "--order-by-primary"]);
        dump.args(["--skip-extended-insert", "--skip-lock-tables"]);
        dump.arg("--no-tablespaces");
        dump.args((flavor != Flavor::Mariadb).then_some("--set-gtid-purged=OFF"));
        let dump = output(dump.args(options).arg(&self.name), b"");
        dump.replace(&format!("`{}`", self.name), "`DATABASE`")
    }
}
