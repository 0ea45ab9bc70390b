//! Takes a roster to another machine, as the rows of each tenant and the remaining ones.

use std::path::{Path, PathBuf};

use snapshot::clock::now_ms;

use super::{
    Result, Roster, database, places,
    sql::{self, Sql, bytes},
};
use crate::sql_rows::{self, Row};

/// Tables with the column `tenant`.
const OF_TENANTS: [&str; 7] = [
    "accounts",
    "subscribers",
    "stops",
    "plans",
    "promises",
    "deliveries",
    "lost_settings",
];

impl Roster {
    pub(crate) fn common_rows(&self) -> Result<Vec<Row>> {
        self.read(|sql| {
            let mut rows = sql_rows::select(sql.0, "removals", "SELECT * FROM removals", [])?;
            rows.push(sql_rows::schema(sql.0)?);
            Ok(rows)
        })
    }

    pub(crate) fn rows_of(&self, home: &Path) -> Result<Vec<Row>> {
        self.read(|sql| {
            let mut rows = sql_rows::select(sql.0, "tenants", "SELECT * FROM tenants WHERE path = ?1", [bytes(home)])?;
            for table in OF_TENANTS {
                let query = format!("SELECT * FROM {table} WHERE tenant = (SELECT name FROM tenants WHERE path = ?1)");
                rows.extend(sql_rows::select(sql.0, table, &query, [bytes(home)])?);
            }
            Ok(rows)
        })
    }

    /// Creates the roster of a new home. `new_path` says where a hosted home is now.
    pub(crate) fn load(
        home: &Path,
        rows: Vec<Row>,
        new_path: impl Fn(&Path) -> PathBuf,
    ) -> Result<()> {
        let path = database::path(home);
        let mut connection = sql_rows::create(&path)?;
        let load = || {
            sql_rows::load(&mut connection, rows)?;
            let transaction = connection.transaction()?;
            let sql = Sql(&transaction);
            sql.run(
                "INSERT INTO roster SELECT max(?1, ifnull(max(seen), 0)), NULL FROM tenants",
                [sql::number(now_ms())],
            )?;
            let all = places::all(sql)?;
            // A new path can be the old one of another tenant.
            sql.run(
                "UPDATE tenants SET path = CAST(name AS BLOB), stamp = NULL",
                [],
            )?;
            for place in all {
                let new = new_path(&place.path);
                sql.run(
                    "UPDATE tenants SET path = ?2 WHERE name = ?1",
                    (&place.name, bytes(&new)),
                )?;
                places::add_directory(sql, &new)?;
                let [before, after] =
                    [&place.path, &new].map(|home| home.parent().unwrap_or(home).to_string_lossy());
                sql.run(
                    "UPDATE stops SET hint = replace(hint, ?2, ?3) WHERE tenant = ?1",
                    (&place.name, &*before, &*after),
                )?;
            }
            transaction.commit()
        };
        load().map_err(sql_rows::failure(&path))
    }
}
