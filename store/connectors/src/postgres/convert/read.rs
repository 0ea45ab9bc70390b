//! Reads the SQL of `pg_dump` as a neutral schema.

use std::collections::{BTreeMap, HashSet};

use snapshot::source::SourceError;
use tables::{
    convert::{
        Blueprint, Identity, LeftOut, NamedSequence, SchemaReader,
        draft::{Draft, DraftName, Role},
        neutral::SourceDialect,
        statement::Statement,
    },
    database::{Database, LARGE_OBJECTS},
    schema::Schema,
    sql::{self, Change, Cursor, Definition, Name, Token, TokenKind},
    values::TypeKind,
};

use super::{read_expression::Dialect, read_tables};
use crate::postgres::{name::quote, syntax::SYNTAX};

const NOT_CONVERTED: &str = "a conversion takes only tables, keys and indexes";
/// Words of the casts that change neither the name of a sequence nor its value.
const CAST_WORDS: [&str; 10] = [
    "(",
    ")",
    ":",
    "regclass",
    "text",
    "character",
    "varying",
    "smallint",
    "integer",
    "bigint",
];
const UNUSED: &str = "no column has it as its type, other than in an array";

pub(crate) struct Reader;

impl SchemaReader for Reader {
    fn read_schema(
        &self,
        source: &Schema,
        database: &mut dyn Database,
    ) -> Result<Blueprint, SourceError> {
        let description = database.description();
        let mut script = Script {
            draft: Draft::new(SYNTAX),
            dialect: Dialect::default(),
            sequences: BTreeMap::new(),
            types: Vec::new(),
            partitions: Vec::new(),
            comments: Vec::new(),
        };
        for statement in source.statements() {
            let sql = source.sql(statement);
            let (tokens, start) = source.unmarked(statement, sql);
            script.read(
                Statement {
                    syntax: SYNTAX,
                    sql,
                    start,
                },
                &tokens,
            );
        }
        for table in &description.tables {
            let name = name_in(&table.name).unwrap_or_default();
            let full = table.name.clone();
            script.draft.complete(table, DraftName { full, ..name });
        }
        read_tables::merge_partitions(&mut script.draft, &script.partitions);
        script.resolve_types();
        if !script.comments.is_empty() {
            let comments = LeftOut::new("comments", "", NOT_CONVERTED, &script.comments.join("\n"));
            script.draft.left_out.push(comments);
        }
        let sequences = script.resolve_sequences();
        if description.has_large_objects {
            let reason = "they are in no table";
            (script.draft.left_out).push(LeftOut::new(LARGE_OBJECTS, "", reason, "").with_values());
        }
        for table in &mut script.draft.tables {
            table.name.namespace.take_if(|name| name == "public");
        }
        Ok(Blueprint {
            sequences,
            ..script.draft.assemble(&script.dialect, description)?
        })
    }
}

/// Declarations that were read so far.
struct Script {
    draft: Draft,
    dialect: Dialect,
    sequences: BTreeMap<String, Sequence>,
    /// Enumerations and domains, as they are listed if no column has them.
    types: Vec<LeftOut>,
    /// Indexes of a partition and of its parent, with the statement that joins them.
    partitions: Vec<(usize, usize, String)>,
    /// Statements that are listed as one object, because a schema can have hundreds.
    comments: Vec<String>,
}

struct Sequence {
    identity: Identity,
    /// Indexes of the table and of the column that have it as their identity.
    owner: Option<(usize, usize)>,
}

impl Script {
    fn read(&mut self, statement: Statement<'_>, tokens: &[Token]) {
        if self.statement(statement, Cursor(tokens)).is_none() {
            self.list(statement, Cursor(tokens));
        }
    }

    /// Returns `None` for a statement that is not converted.
    fn statement(&mut self, statement: Statement<'_>, cursor: Cursor<'_>) -> Option<()> {
        match SYNTAX.parse(cursor.0) {
            Definition::Table(table) => read_tables::create(&mut self.draft, statement, table)?,
            Definition::Change { table, change } => {
                self.alter_table(statement, self.draft.named(table)?, change)?
            }
            Definition::Index(index) => statement.create_index(&mut self.draft, &index)?,
            Definition::Sequence(sequence) => {
                self.sequence(statement, sequence);
            }
            Definition::SequenceOwner { sequence, .. } => self
                .sequences
                .get_mut(&SYNTAX.full_name(sequence))?
                .add(statement),
            Definition::Enum { name, labels } => {
                let name = statement.text(name.tokens);
                let labels = labels.iter().map(|label| label.text.clone()).collect();
                self.types
                    .push(LeftOut::new("type", name, UNUSED, statement.sql));
                self.dialect.enums.insert(name.to_owned(), labels);
            }
            Definition::Domain { name, base } => {
                let name = statement.text(name.tokens);
                let mut domain = statement.element(base, statement.sql);
                self.draft.left_out.append(&mut domain.left_out);
                self.types
                    .push(LeftOut::new("domain", name, UNUSED, statement.sql));
                self.dialect.domains.insert(name.to_owned(), domain);
            }
            Definition::Range { .. } | Definition::Opaque => self.setting(statement, cursor)?,
        }
        Some(())
    }

    /// Reads a statement that defines nothing in the target. Returns `None` if it must be listed.
    fn setting(&mut self, statement: Statement<'_>, mut cursor: Cursor<'_>) -> Option<()> {
        if cursor.take("COMMENT ON") {
            self.comments.push(statement.sql.to_owned());
            Some(())
        } else if cursor.take("ALTER INDEX") {
            cursor.find("ATTACH PARTITION").then_some(())
        } else if cursor.take("SELECT pg_catalog . setval (") {
            let sequence = self
                .sequences
                .get_mut(&name_in(&cursor.next()?.text)?.full)?;
            let last = cursor.take(",").then(|| number(&mut cursor))??;
            let step = if cursor.take(", true") {
                sequence.identity.step
            } else {
                0
            };
            sequence.identity.next = i128::from(last) + i128::from(step);
            sequence.add(statement);
            Some(())
        } else {
            let silent = ["SET", "SELECT pg_catalog . set_config", "CREATE SCHEMA"];
            cursor.take_any(&silent).then_some(())
        }
    }

    fn alter_table(
        &mut self,
        statement: Statement<'_>,
        table: usize,
        change: Change<'_>,
    ) -> Option<()> {
        let declared = &mut self.draft.tables[table];
        match change {
            Change::Add(element) => statement.add(&mut self.draft, table, element),
            Change::Attach { partition, .. } => {
                let partition = self.draft.named(partition)?;
                self.partitions
                    .push((partition, table, statement.sql.to_owned()));
            }
            Change::SetDefault { column, value } => {
                let position = declared.position(SYNTAX, column)?;
                declared.columns[position].default = Some(statement.text(value).to_owned());
            }
            Change::SetNotNull { column } => {
                let position = declared.position(SYNTAX, column)?;
                declared.columns[position].required = true;
            }
            Change::AddIdentity {
                column,
                is_always,
                sequence,
            } => {
                let position = declared.position(SYNTAX, column)?;
                let sequence = self.sequence(statement, sequence?);
                sequence.identity.is_always = is_always;
                sequence.owner = Some((table, position));
            }
        }
        Some(())
    }

    fn sequence(&mut self, statement: Statement<'_>, declared: sql::Sequence<'_>) -> &mut Sequence {
        let name = SYNTAX.full_name(declared.name);
        let option = |words: &str| declared.number(words).map(|(number, _)| number);
        let identity = Identity {
            next: option("START WITH").unwrap_or(1).into(),
            step: option("INCREMENT BY").unwrap_or(1),
            is_always: false,
            sql: statement.sql.to_owned(),
        };
        let sequence = Sequence {
            identity,
            owner: None,
        };
        self.sequences.entry(name).or_insert(sequence)
    }

    /// Lists a statement. `pg_dump` writes keywords in upper case, and names in lower case or in quotes.
    fn list(&mut self, statement: Statement<'_>, mut cursor: Cursor<'_>) {
        let is_change = cursor.take("ALTER") || cursor.take("REFRESH");
        let _ = cursor.take("CREATE OR REPLACE") || cursor.take("CREATE");
        let is_keyword = |token: &&Token| {
            token.kind == TokenKind::Word && token.text.bytes().all(|b| b.is_ascii_uppercase())
        };
        let words = Vec::from_iter(
            cursor
                .0
                .iter()
                .take_while(is_keyword)
                .map(|word| &*word.text),
        );
        cursor.0 = &cursor.0[words.len()..];
        let kind = words
            .join(" ")
            .to_ascii_lowercase()
            .replace(" if not exists", "");
        let start = cursor;
        if cursor
            .0
            .first()
            .is_some_and(|first| matches!(first.kind, TokenKind::Word | TokenKind::QuotedName))
        {
            while cursor.next().is_some() && cursor.take(".") {}
        }
        let name = statement.text(cursor.since(start));
        let mut object = LeftOut::new(&kind, name, NOT_CONVERTED, statement.sql);
        if kind == "do" {
            object.kind = "role".to_owned();
        } else if is_change && cursor.find("ROW LEVEL SECURITY") {
            let reason = "each user of the target can read and change all rows";
            object = LeftOut::new("row-level security", "", reason, statement.sql);
            object.table = Name::read(&mut { start }).map(|table| SYNTAX.full_name(table));
        } else if is_change {
            let kind = kind.trim_end_matches(" only");
            let mut earlier = self.draft.left_out.iter_mut();
            if let Some(earlier) = earlier.rfind(|other| other.name == name && other.kind == kind) {
                earlier.sql = format!("{}\n{}", earlier.sql, statement.sql);
                return;
            }
            object.kind = format!("setting of {kind}");
        } else if ["trigger", "constraint trigger", "policy"].contains(&&*kind) && cursor.find("ON")
        {
            object.table = Name::read(&mut cursor).map(|table| SYNTAX.full_name(table));
        }
        self.draft.left_out.push(object);
    }

    /// Gives each column the rules of its domain.
    fn resolve_types(&mut self) {
        let mut used = HashSet::new();
        for table in self
            .draft
            .tables
            .iter_mut()
            .filter(|table| table.role == Role::Table)
        {
            for column in &mut table.columns {
                table
                    .constraints
                    .extend(self.dialect.expand(column, &mut used));
            }
        }
        let unused = self
            .types
            .drain(..)
            .filter(|kind| !used.contains(&kind.name));
        self.draft.left_out.extend(unused);
    }

    /// Returns the full name of a sequence. One without a namespace is in that of its table, or else in `public`.
    fn find_sequence(&self, name: DraftName, table: &DraftName) -> Option<String> {
        if name.namespace.is_some() || self.sequences.contains_key(&name.full) {
            return Some(name.full);
        }
        let namespaces = table.namespace.as_deref().into_iter().chain(["public"]);
        namespaces
            .map(|namespace| SYNTAX.table_name(namespace.to_owned(), name.own.clone()))
            .find(|full| self.sequences.contains_key(full))
    }

    /// Makes an identity of each column of integers that takes its values from a sequence. Returns all sequences.
    fn resolve_sequences(&mut self) -> Vec<NamedSequence> {
        let mut all = Vec::new();
        let mut users = BTreeMap::<String, Vec<(usize, usize)>>::new();
        let tables = self.draft.tables.iter().enumerate();
        for (at, table) in tables.filter(|(_, table)| table.role == Role::Table) {
            for (position, column) in table.columns.iter().enumerate() {
                let is_integer = matches!(
                    self.dialect.kind(&column.type_sql),
                    TypeKind::Integer { .. }
                );
                let name = column
                    .default
                    .as_deref()
                    .and_then(next_value_of)
                    .and_then(|name| self.find_sequence(name, &table.name))
                    .filter(|_| is_integer);
                name.into_iter()
                    .for_each(|name| users.entry(name).or_default().push((at, position)));
            }
        }
        for (name, sequence) in &self.sequences {
            let mut users = users.remove(name).unwrap_or_default();
            users.extend(sequence.owner);
            for &(table, position) in &users {
                let table = &mut self.draft.tables[table];
                let mut identity = sequence.identity.clone();
                if let Some(default) = table.columns[position].default.take() {
                    let column = quote(&table.columns[position].name);
                    identity.sql += &format!(
                        "\n{}",
                        table.alter(&format!("ALTER {column} SET DEFAULT {default}"))
                    );
                }
                table.columns[position].identity = Some(identity);
            }
            all.extend(name_in(name).map(|parts| NamedSequence {
                source_name: name.clone(),
                namespace: parts.namespace.filter(|namespace| namespace != "public"),
                name: parts.own,
                next: sequence.identity.next,
                is_identity: !users.is_empty(),
            }));
            let reason = match users.len() {
                0 => "it is not the counter of a column",
                1 => continue,
                _ => "several columns share it, and each gets a counter of its own",
            };
            (self.draft.left_out).push(LeftOut::new(
                "sequence",
                name,
                reason,
                &sequence.identity.sql,
            ));
        }
        all
    }
}

impl Sequence {
    fn add(&mut self, statement: Statement<'_>) {
        self.identity.sql = format!("{}\n{}", self.identity.sql, statement.sql);
    }
}

/// Parses a text that is the name of an object.
fn name_in(sql: &str) -> Option<DraftName> {
    let statement = Statement {
        syntax: SYNTAX,
        start: 0,
        sql,
    };
    Name::read(&mut Cursor(&SYNTAX.significant(sql))).map(|name| statement.name(name))
}

/// Returns the sequence of a default that only takes its next value. Old schemas write `nextval(('name'::text)::regclass)`.
fn next_value_of(default: &str) -> Option<DraftName> {
    let tokens = SYNTAX.significant(default);
    let is_cast = |token: &&Token| CAST_WORDS.iter().any(|word| token.is(word));
    match Vec::from_iter(tokens.iter().filter(|token| !is_cast(token)))[..] {
        [call, name] if call.is("nextval") && name.kind == TokenKind::Literal => {
            name_in(&name.text)
        }
        _ => None,
    }
}

fn number(cursor: &mut Cursor<'_>) -> Option<i64> {
    let sign = if cursor.take("-") { "-" } else { "" };
    format!("{sign}{}", cursor.next()?.text).parse().ok()
}
