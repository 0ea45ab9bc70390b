//! Takes a roster to another machine or engine: whole, or as the rows of each tenant and the remaining ones.

use std::path::{Path, PathBuf};

use snapshot::clock::now_ms;
use store::backing;

use super::{
    Result, Roster, database, places,
    sql::{Params, Sql, bytes},
    status::location,
    tables,
};
use crate::sql_rows::{self, Cell, Row};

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
    /// Replaces the roster of the server `to` with that of `from`. `new_path` says where a hosted home is now. Opens no home.
    pub fn copy(from: &Path, to: &Path, new_path: &dyn Fn(&Path) -> PathBuf) -> Result<()> {
        let copy = Self::open_read_only(from)?;
        copy.write(|sql| {
            relocate(sql, new_path)?;
            // A shared state binds its values to the names, so these must be final.
            for place in places::all(sql)? {
                if backing::of(&place.path).is_some()
                    && place.name != places::local_name(&place.path)
                {
                    places::give_plain_name(sql, &place.path)?;
                }
            }
            Ok(())
        })?;
        let target = Self::open(to)?;
        copy.read(|source| Ok(target.write_durably(|sql| tables::copy(source, sql))))?
    }

    pub(crate) fn common_rows(&self) -> Result<Vec<Row>> {
        self.read(|sql| {
            let mut rows = select(sql, "removals", "", [])?;
            rows.push(match sql {
                Sql::Sqlite(connection) => sql_rows::schema(connection)?,
                Sql::Postgres(_) => sql_rows::schema(&database::empty(false)?)?,
            });
            Ok(rows)
        })
    }

    pub(crate) fn rows_of(&self, home: &Path) -> Result<Vec<Row>> {
        self.read(|sql| {
            let mut rows = select(sql, "tenants", "WHERE path = ?1", [bytes(home)])?;
            let condition = "WHERE tenant = (SELECT name FROM tenants WHERE path = ?1)";
            for table in OF_TENANTS {
                rows.extend(select(sql, table, condition, [bytes(home)])?);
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
        let load = || -> ::sql::Result<()> {
            sql_rows::load(&mut connection, rows)?;
            let transaction = connection.transaction()?;
            let sql = Sql::Sqlite(&transaction);
            sql.run(
                "INSERT INTO roster SELECT max(?1, ifnull(max(seen), 0)), NULL FROM tenants",
                [now_ms()],
            )?;
            relocate(sql, &new_path)?;
            Ok(transaction.commit()?)
        };
        load().map_err(|error| database::failure(&path, error))
    }
}

fn select(
    sql: Sql<'_>,
    table: &str,
    condition: &str,
    values: impl Params,
) -> ::sql::Result<Vec<Row>> {
    let mut rows = Vec::new();
    tables::each(sql, table, condition, values, |row| {
        rows.push(Row::Values(
            table.to_owned(),
            row.into_iter().map(Cell::from).collect(),
        ));
        Ok(())
    })?;
    Ok(rows)
}

/// Changes the paths of all tenants of a roster in SQLite.
fn relocate(sql: Sql<'_>, new_path: &dyn Fn(&Path) -> PathBuf) -> ::sql::Result<()> {
    let all = places::all(sql)?;
    // A new path can be the old one of another tenant.
    sql.run(
        "UPDATE tenants SET path = CAST(name AS BLOB), stamp = NULL",
        [],
    )?;
    sql.run("DELETE FROM directories", [])?;
    for place in all {
        let new = new_path(&place.path);
        sql.run(
            "UPDATE tenants SET path = ?2 WHERE name = ?1",
            (&place.name, bytes(&new)),
        )?;
        places::add_directory(sql, &new)?;
        let [before, after] = [&place.path, &new].map(|home| {
            if backing::of(&new).is_some() {
                location(home)
            } else {
                home.parent().unwrap_or(home).to_string_lossy().into_owned()
            }
        });
        sql.run(
            "UPDATE stops SET hint = replace(hint, ?2, ?3) WHERE tenant = ?1",
            (&place.name, before, after),
        )?;
    }
    Ok(())
}
