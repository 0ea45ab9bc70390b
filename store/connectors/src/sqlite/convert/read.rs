//! Reads the schema of SQLite as a neutral schema.

use std::{collections::HashMap, ops::ControlFlow};

use snapshot::source::SourceError;
use tables::{
    convert::{
        Blueprint, Identity, LeftOut, SchemaReader,
        draft::{Draft, DraftName, Role, Rule},
        statement::Statement,
    },
    database::{Database, Scan},
    expression::Expression,
    rows::{RowCodec, TableDescription},
    schema::Schema,
    sql::{Cursor, Definition, Name, Token},
};

use super::{
    read_expression::{Dialect, unquoted},
    write_expression::RANDOM_UUID,
};
use crate::sqlite::{
    collation::unmark,
    script::parse_create,
    table::{ROWID_NAMES, Table},
};

pub(super) const SEQUENCE_TABLE: &str = "sqlite_sequence";
const NOT_CONVERTED: &str = "a conversion takes only tables, keys and indexes";
/// Modules for full-text search, with the endings of the tables of their index. The texts themselves are in `NAME_content`.
const SEARCH_INDEXES: [(&str, &[&str]); 3] = [
    ("fts3", &["segments", "segdir"]),
    ("fts4", &["segments", "segdir", "docsize", "stat"]),
    ("fts5", &["data", "idx", "docsize", "config"]),
];

pub(crate) struct Reader;

impl SchemaReader for Reader {
    fn read_schema(
        &self,
        source: &Schema,
        database: &mut dyn Database,
    ) -> Result<Blueprint, SourceError> {
        let counters = counters(database)?;
        let description = database.description();
        let mut script = Script {
            draft: Draft::new(description.syntax),
            with_rowid: Vec::new(),
        };
        for statement in source.statements() {
            // The shell drops a carriage return at the end of a line.
            let sql = &unmark(&source.sql(statement).trim_end().replace("\r\n", "\n"));
            let (tokens, start) = source.unmarked(statement, sql);
            script.read(
                Statement {
                    syntax: source.syntax,
                    sql,
                    start,
                },
                &tokens,
            );
        }
        let Script {
            mut draft,
            mut with_rowid,
        } = script;
        for table in &description.tables {
            let name = DraftName {
                full: table.name.clone(),
                own: table.name.clone(),
                ..DraftName::default()
            };
            let at = draft.complete(table, name);
            // The rows have the rowid in a column of its own only if no key stands for it.
            let first = table.columns.first().map_or("", |column| &column.name);
            if ROWID_NAMES.contains(&first)
                && draft.tables[at].position(draft.syntax, first).is_none()
            {
                with_rowid.retain(|&other| other != at);
            }
        }
        with_rowid
            .into_iter()
            .for_each(|table| add_identity(&mut draft, table, &counters));
        for table in draft
            .tables
            .iter_mut()
            .filter(|table| is_internal(&table.name.own))
        {
            table.role = Role::Internal;
        }
        let mut schema = draft.assemble(&Dialect(description.syntax), description)?;
        schema.has_ascii_rules = true;
        let columns = schema
            .tables
            .iter_mut()
            .flat_map(|table| &mut table.columns);
        for default in columns.filter_map(|column| column.default.as_mut()) {
            // An earlier conversion wrote this default.
            if default.sql.ends_with(&format!(" DEFAULT {RANDOM_UUID};")) {
                default.expression = Expression::RandomUuid;
            }
        }
        Ok(schema)
    }
}

/// Returns true for the names that SQLite keeps for itself.
pub(super) fn is_internal(name: &str) -> bool {
    (name.get(..7)).is_some_and(|start| start.eq_ignore_ascii_case("sqlite_"))
}

/// Declarations that were read so far.
struct Script {
    draft: Draft,
    /// Tables whose primary key can be the rowid.
    with_rowid: Vec<usize>,
}

impl Script {
    fn read(&mut self, statement: Statement<'_>, tokens: &[Token]) {
        let Statement { syntax, sql, .. } = statement;
        let mut cursor = Cursor(tokens);
        if sql.starts_with(&Table::schema().prefix()) {
            let object = self.virtual_table(sql);
            return self.draft.left_out.push(object);
        }
        if cursor.take("PRAGMA user_version =") || cursor.take("PRAGMA application_id =") {
            let setting = LeftOut::new(
                "setting",
                &tokens[1].text,
                "the target has no place for it",
                sql,
            );
            return self
                .draft
                .left_out
                .extend((!cursor.take("0")).then_some(setting));
        }
        // All other statements of an export are settings and repairs for `sqlite3`.
        let Some((kind, name)) = parse_create(sql).filter(|_| cursor.take("CREATE")) else {
            return;
        };
        let converted = match syntax.parse(tokens) {
            Definition::Table(table) => statement.create_table(&mut self.draft, table).map(|at| {
                let has_rowid = !Cursor(table.options).find("WITHOUT ROWID");
                self.with_rowid.extend(has_rowid.then_some(at));
            }),
            Definition::Index(index) => statement.create_index(&mut self.draft, &index),
            _ => None,
        };
        if converted.is_some() {
            return;
        }
        let mut object = LeftOut::new(&kind.to_ascii_lowercase(), name, NOT_CONVERTED, sql);
        if kind == "TRIGGER" && cursor.find("ON") {
            let table = Name::read(&mut cursor).and_then(|name| self.draft.named(name));
            object.table = table.map(|table| self.draft.tables[table].name.full.clone());
        }
        self.draft.left_out.push(object);
    }

    /// Reads the row of the schema table that declares a virtual table, and leaves out the tables of a search index.
    fn virtual_table(&mut self, row: &str) -> LeftOut {
        let syntax = self.draft.syntax;
        let Table { name, columns } = Table::schema();
        let keys = Default::default();
        let codec = RowCodec::new(
            syntax,
            &TableDescription {
                name,
                columns,
                keys,
            },
        );
        let line = format!("{row}\n");
        let [name, sql] = texts(&codec, line.as_bytes(), [1, 4]).unwrap_or_default();
        let tokens = syntax.significant(&sql);
        let mut cursor = Cursor(&tokens);
        let module = cursor.find("USING").then(|| cursor.next()).flatten();
        let search = SEARCH_INDEXES
            .iter()
            .find(|(known, _)| module.is_some_and(|m| m.names(known)));
        let mut reason = "the tables in which it keeps its rows arrive as plain tables".to_owned();
        if let Some((_, endings)) = search {
            for ending in *endings {
                if let Some(shadow) = self.draft.find(&format!("{name}_{ending}")) {
                    self.draft.tables[shadow].role = Role::Internal;
                }
            }
            reason = match self.draft.find(&format!("{name}_content")) {
                Some(_) => {
                    format!("its texts arrive in table {name}_content, without the search index")
                }
                None => "it is a search index without texts of its own".to_owned(),
            };
        }
        LeftOut::new("virtual table", name, &reason, &format!("{sql};"))
    }
}

/// Makes an identity of the primary key of a table, if it stands for the rowid.
fn add_identity(draft: &mut Draft, table: usize, counters: &HashMap<String, i64>) {
    let table = &mut draft.tables[table];
    let key = table
        .constraints
        .iter()
        .find_map(|constraint| match &constraint.rule {
            Rule::Primary(terms) if terms.len() == 1 => {
                table.position(draft.syntax, &terms[0].text)
            }
            _ => None,
        });
    let last = counters.get(&table.name.full).copied().unwrap_or(0);
    let column = key.map(|at| &mut table.columns[at]);
    if let Some(column) =
        column.filter(|column| unquoted(&column.type_sql).eq_ignore_ascii_case("INTEGER"))
    {
        // SQLite ignores the default of such a column.
        (column.required, column.default) = (true, None);
        column.identity = Some(Identity {
            next: i128::from(last) + 1,
            step: 1,
            is_always: false,
            sql: table.sql.clone(),
        });
    }
}

/// Returns the largest value that each table with `AUTOINCREMENT` has had.
fn counters(database: &mut dyn Database) -> Result<HashMap<String, i64>, SourceError> {
    let (description, mut found) = (database.description(), HashMap::new());
    let Some(at) = description
        .tables
        .iter()
        .position(|table| table.name == SEQUENCE_TABLE)
    else {
        return Ok(found);
    };
    let codec = RowCodec::new(description.syntax, &description.tables[at]);
    database.read_rows(Scan::all(at), &mut |line| {
        // Anybody can write to this table, and SQLite ignores what is no counter.
        let row = texts(&codec, line, [1, 2]);
        found.extend(row.and_then(|[name, last]| Some((name, last.parse().ok()?))));
        ControlFlow::Continue(())
    })?;
    Ok(found)
}

/// Returns two values of a row as text.
fn texts(codec: &RowCodec, line: &[u8], positions: [usize; 2]) -> Option<[String; 2]> {
    let mut fields = Vec::new();
    codec.split(line, &mut fields).ok()?;
    let text = |at: usize| {
        Some(
            codec
                .decode(&line[fields.get(at)?.clone()])
                .ok()??
                .text
                .into_owned(),
        )
    };
    Some([text(positions[0])?, text(positions[1])?])
}
