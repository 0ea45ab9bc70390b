//! Databases for tests, and a generator of random ones.

use super::*;

const ROWS: usize = 9;

pub(super) struct Sample {
    file: tempfile::NamedTempFile,
    pub(super) sql: String,
    pub(super) map: String,
}

/// Writes a random database, in which row `n` of each table mostly belongs to tenant `n % 3`.
struct Generator {
    random: fastrand::Rng,
    tables: usize,
    /// Percentage of the values that are NULL, or lead to any row or to none.
    noise: u8,
    map: String,
}

impl Generator {
    fn value(&mut self, usual: usize, limit: usize) -> Option<usize> {
        match self.random.u8(..100) < self.noise {
            true => self.random.bool().then(|| self.random.usize(..=limit)),
            false => Some(usual),
        }
    }

    /// Adds a reference to the columns and rows of a table. Returns its constraint.
    fn reference(
        &mut self,
        table: usize,
        n: usize,
        columns: &mut String,
        rows: &mut [String],
    ) -> String {
        let parent = (n == 0 && table > 0).then(|| self.random.usize(..table));
        let parent = parent.unwrap_or_else(|| self.random.usize(..self.tables));
        let form = self.random.usize(..if n == 0 { 6 } else { 9 });
        let (owned, joint) = (n == 0 || self.random.bool(), self.random.u8(..4) > 0);
        let declared = |from: &str, to: &str| {
            format!(
                "[[reference]]\nfrom = 't{table}.{from}'\nto = 't{parent}.{to}'\nowned = {owned}\njoint = {}\n",
                owned && joint
            )
        };
        let key = format!("r{n}_id");
        *columns += &match form {
            2 | 6 => format!(", {key} TEXT, s{n} INT"),
            4 | 7 => format!(", {key} INT, r{n}_type TEXT"),
            _ => format!(", {key} INT, s{n} INT"),
        };
        for (number, row) in rows.iter_mut().enumerate() {
            let usual = number % 3 + 3 * self.random.usize(..ROWS / 3);
            *row += &match (form, self.value(usual, ROWS)) {
                (_, None) => ", NULL, NULL".to_owned(),
                (1, Some(id)) => format!(", {}, {}", id / 3, id % 3),
                (2, Some(id)) => format!(", 'the long name {id}', 0"),
                (4 | 7, Some(id)) => format!(", {id}, 'T{parent}'"),
                (6, Some(id)) => format!(", '[{id}]', 0"),
                (8, Some(id)) => format!(", {}, 0", id % 3),
                (_, Some(id)) => format!(", {id}, 0"),
            };
        }
        match form {
            0 | 5 => return format!(", FOREIGN KEY ({key}) REFERENCES t{parent}"),
            1 => return format!(", FOREIGN KEY ({key}, s{n}) REFERENCES t{parent} (a, b)"),
            2 => return format!(", FOREIGN KEY ({key}) REFERENCES t{parent} (name)"),
            3 => self.map += &declared(&key, "id"),
            4 => self.map += &format!("{}when.r{n}_type = 'T{parent}'\n", declared(&key, "id")),
            6 => self.map += &format!("{}path = '$[*]'\n", declared(&key, "id")),
            8 => self.map += &declared(&key, "b"),
            // The map does not declare this pair.
            _ => {}
        }
        String::new()
    }

    fn table(&mut self, table: usize) -> String {
        let mut columns = "id INTEGER PRIMARY KEY, a INT, b INT, name TEXT UNIQUE".to_owned();
        let row = |id| format!("{id}, {}, {}, 'the long name {id}'", id / 3, id % 3);
        let (mut rows, mut keys) = (Vec::from_iter((0..ROWS).map(row)), String::new());
        if table == 0 || self.random.u8(..3) == 0 {
            let is_proven = table == 0 || self.random.bool();
            columns += if is_proven {
                ", tenant_id INT REFERENCES tenants"
            } else {
                ", tenant_id INT"
            };
            for (number, row) in rows.iter_mut().enumerate() {
                let tenant = self.value(number % 3, 2);
                *row += &tenant.map_or(", NULL".to_owned(), |tenant| format!(", {tenant}"));
            }
        }
        for n in 0..self.random.usize(1..4) {
            keys += &self.reference(table, n, &mut columns, &mut rows);
        }
        let storage = if self.random.u8(..4) == 0 {
            "WITHOUT ROWID"
        } else {
            ""
        };
        format!(
            "CREATE TABLE t{table} ({columns}, UNIQUE (a, b){keys}) {storage};
             CREATE INDEX i{table} ON t{table} (r0_id DESC);
             INSERT INTO t{table} VALUES ({});\n",
            rows.join("), (")
        )
    }
}

impl Sample {
    pub(super) fn new(sql: String, map: String) -> Self {
        let file = tempfile::NamedTempFile::new().unwrap();
        let script =
            format!("PRAGMA foreign_keys = OFF; PRAGMA synchronous = OFF; BEGIN; {sql}; COMMIT");
        let connection = rusqlite::Connection::open(file.path()).unwrap();
        connection.execute_batch(&script).unwrap();
        Self { file, sql, map }
    }

    pub(super) fn random(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let (tables, noise) = (random.usize(2..6), [0, 3, 10, 40][random.usize(..4)]);
        let map = match random.u8(..8) {
            0 => format!("shared = ['t{}']\n", random.usize(1..tables)),
            1 => format!("exclude = ['t{}']\n", tables - 1),
            _ => String::new(),
        };
        let mut generator = Generator {
            random,
            tables,
            noise,
            map,
        };
        let mut sql = "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (0), (1), (2);\n".to_owned();
        sql.extend((0..tables).map(|table| generator.table(table)));
        Self::new(sql, generator.map)
    }

    pub(super) fn open(&self) -> Box<dyn Database> {
        connectors::open_database(format!("sqlite:{}", self.file.path().display()).as_ref())
            .unwrap()
    }

    pub(super) fn request(&self, id: Option<&str>, foreign_rows: ForeignRows) -> Request {
        Request {
            map: crate::map::Map::parse(&self.map, "map.toml".as_ref()).unwrap(),
            tenant: id.map(|id| format!("tenant_id={id}").parse().unwrap()),
            foreign_rows,
            ..Request::default()
        }
    }

    pub(super) fn select(
        &self,
        request: &Request,
        size_min: u64,
    ) -> Result<TenantSource<'_>, PrivacyError> {
        let input = Input::new(self.open(), &Progress::default());
        let schema = Schema::read(input.database.description())?;
        let (input, subset) = lookup::select(input, &schema, request, size_min)?;
        TenantSource::alone(input, schema, subset, request)
    }

    /// Divides the database by its indexes, for some of the ids.
    pub(super) fn divide_some(
        &self,
        ids: &[&str],
        wanted: &[usize],
        policy: ForeignRows,
    ) -> Result<Division<'_>, PrivacyError> {
        let ids = Vec::from_iter(ids.iter().map(|id| (*id).to_owned()));
        let each = "tenant_id".parse().unwrap();
        let request = self.request(None, policy);
        Division::read_some(
            self.open(),
            request,
            &each,
            &ids,
            wanted,
            &crate::tenant::BrokenKeys::default(),
            &Progress::default(),
        )
    }

    pub(super) fn divide(
        &self,
        ids: &[&str],
        policy: ForeignRows,
    ) -> Result<Division<'_>, PrivacyError> {
        let ids = Vec::from_iter(ids.iter().map(|id| (*id).to_owned()));
        let (request, each) = (self.request(None, policy), "tenant_id".parse().unwrap());
        Division::read(self.open(), request, &each, &ids, &Progress::default())
    }
}
