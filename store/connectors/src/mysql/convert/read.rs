//! Reads the SQL of an export as a neutral schema.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use snapshot::source::SourceError;
use tables::{
    convert::{
        Blueprint, Identity, LeftOut, NamedSequence, SchemaReader,
        draft::{Constraint, Draft, DraftColumn, DraftName, DraftTable, Rule},
        neutral::SourceDialect,
        statement::Statement,
    },
    database::Database,
    schema::Schema,
    sql::{Cursor, Element, ElementKind, Token, span},
};

use super::{
    read_columns::{default, refine},
    read_expression::Dialect,
};
use crate::mysql::{
    column::Kind,
    definition::{Definition, GRAMMAR, Item},
    lexer::tokens,
    literal::quote,
    object::{Context, Object},
    script,
    syntax::SYNTAX,
};

const NOT_CONVERTED: &str = "a conversion takes only tables, keys and indexes";

pub(super) struct Reader;

impl SchemaReader for Reader {
    fn read_schema(
        &self,
        source: &Schema,
        database: &mut dyn Database,
    ) -> Result<Blueprint, SourceError> {
        let description = database.description();
        let mut script = Script {
            draft: Draft::new(SYNTAX),
            items: HashMap::new(),
            sequences: BTreeMap::new(),
            comments: Vec::new(),
        };
        for statement in source.statements() {
            let whole = script::unmarked(source.sql(statement));
            let (sql, _) = script::content(&whole);
            let (tokens, start) = source.unmarked(statement, sql);
            let statement = Statement {
                syntax: SYNTAX,
                sql,
                start,
            };
            match Definition::of(&tokens, |part| statement.text(part)) {
                Some(table) => script.table(&table, &whole),
                None => script.read(&whole, &tokens),
            }
        }
        let mut collations = BTreeSet::new();
        for table in &description.tables {
            let at = script.draft.complete(table, name_of(&table.name));
            for column in &mut script.draft.tables[at].columns {
                let described = table.columns.iter().find(|c| c.name == column.name);
                let collation = described.and_then(|c| c.collation.as_deref());
                let collation = collation.filter(|name| {
                    Kind::of(&column.type_sql) == Kind::Text && !Dialect.orders_bytes(name)
                });
                column.ignores_case = collation.is_some_and(ignores_case);
                collations.extend(collation);
            }
        }
        let sequences = script.resolve_sequences();
        let mut schema = script.draft.assemble(&Dialect, description)?;
        schema.sequences = sequences;
        for table in &mut schema.tables {
            refine(
                table,
                script
                    .items
                    .get(&table.source_name)
                    .map_or(&[], |items| items),
            );
        }
        schema.left_out.extend(collations.into_iter().map(|name| {
            let keys = if ignores_case(name) {
                "; keys still ignore the case of ASCII letters"
            } else {
                ""
            };
            LeftOut::new(
                "collation",
                name,
                &format!("the target compares these texts by its own rules{keys}"),
                "",
            )
        }));
        if !script.comments.is_empty() {
            (schema.left_out).push(LeftOut::new(
                "comments",
                "",
                NOT_CONVERTED,
                &script.comments.join("\n"),
            ));
        }
        Ok(Blueprint {
            has_unchecked_references: true,
            has_default_collations: true,
            rounds_generated: true,
            ..schema
        })
    }
}

/// Declarations that were read so far.
struct Script {
    draft: Draft,
    /// Definitions of the columns of each table, in their order.
    items: HashMap<String, Vec<Item>>,
    sequences: BTreeMap<String, Identity>,
    /// Statements that are listed as one object, because a schema can have hundreds.
    comments: Vec<String>,
}

impl Script {
    /// Reads a statement that creates no table.
    fn read(&mut self, statement: &str, tokens: &[Token]) {
        let (sql, _) = script::content(statement);
        if let Some(object) = Object::parse(sql, Context::default()) {
            let kind = object.kind.keyword().to_lowercase();
            self.draft.left_out.push(LeftOut {
                table: object.table,
                ..LeftOut::new(&kind, object.name, NOT_CONVERTED, statement)
            });
        } else if self.setting(Cursor(tokens), statement).is_none() {
            (self.draft.left_out).push(LeftOut::new("statement", "", NOT_CONVERTED, statement));
        }
    }

    /// Reads a counter or a setting. Returns `None` for other statements.
    fn setting(&mut self, mut cursor: Cursor<'_>, sql: &str) -> Option<()> {
        if cursor.take("ALTER TABLE") {
            let table = self.draft.find(&cursor.next()?.text)?;
            let mut columns = self.draft.tables[table].columns.iter_mut();
            columns.find_map(|column| column.identity.as_mut())?.next =
                number_after(cursor, "AUTO_INCREMENT =")?;
        } else if cursor.take("CREATE SEQUENCE") {
            let name = cursor.next()?.text.clone();
            let step = number_after(cursor, "INCREMENT BY").filter(|step| *step != 0);
            let identity = Identity {
                next: number_after(cursor, "START WITH").unwrap_or(1),
                step: step.unwrap_or(1).try_into().ok()?,
                ..counter(sql)
            };
            self.sequences.insert(name, identity);
        } else if cursor.take("DO SETVAL (") {
            let sequence = self.sequences.get_mut(&cursor.next()?.text)?;
            sequence.next = number_after(cursor, ",")?;
            if cursor.take(",") && number_after(cursor, ",") != Some(0) {
                sequence.next += i128::from(sequence.step);
            }
            sequence.sql = format!("{}\n{sql}", sequence.sql);
        } else if !cursor.take("SET") && !cursor.take("ALTER DATABASE") {
            return None;
        }
        Some(())
    }

    fn table(&mut self, table: &Definition, sql: &str) {
        if table.is_union() || table.is_remote() {
            let object = LeftOut::new("table", &table.name, "it has no rows of its own", sql);
            return self.draft.left_out.push(object);
        }
        let at = self.draft.add(DraftTable {
            name: name_of(&table.name),
            sql: sql.to_owned(),
            ..DraftTable::default()
        });
        for item in &table.items {
            let sql = self.draft.tables[at].alter(&format!("ADD {item}"));
            if self.item(at, item, &sql).is_none() {
                (self.draft).leave_out(
                    at,
                    LeftOut::new(
                        "clause",
                        item.to_string(),
                        "the target has no equivalent",
                        &sql,
                    ),
                );
            }
        }
        for (words, kind, reason) in [
            (
                "PARTITION BY",
                "partitions",
                "their rows arrive in one table",
            ),
            (
                "SYSTEM VERSIONING",
                "system versioning",
                "the target keeps no history of rows",
            ),
        ] {
            if table.has(words) {
                self.draft
                    .leave_out(at, LeftOut::new(kind, "", reason, sql));
            }
        }
        if table.has("COMMENT") || table.items.iter().any(|item| item.has("COMMENT")) {
            self.comments.push(sql.to_owned());
        }
        (self.items).insert(
            table.name.clone(),
            table.all(ElementKind::Column).cloned().collect(),
        );
    }

    /// Returns `None` for an item that has no neutral form.
    fn item(&mut self, at: usize, item: &Item, sql: &str) -> Option<()> {
        match item.kind {
            ElementKind::Column => self.column(at, item, sql),
            ElementKind::Check if item.has("NOT ENFORCED") => return None,
            ElementKind::Check | ElementKind::Foreign => self.constraint(at, &item.to_string()),
            ElementKind::Primary | ElementKind::Unique | ElementKind::Index => {
                self.index(at, item, sql)?
            }
            ElementKind::SpecialIndex | ElementKind::Other => return None,
        }
        Some(())
    }

    fn constraint(&mut self, at: usize, sql: &str) {
        if let Some(element) = Element::parse(&GRAMMAR, &tokens(sql)) {
            Statement {
                syntax: SYNTAX,
                start: 0,
                sql,
            }
            .add(&mut self.draft, at, element);
        }
    }

    fn column(&mut self, at: usize, item: &Item, sql: &str) {
        let (column, tokens) = (item.column(), tokens(&item.sql));
        let mut cursor = Cursor(&tokens);
        if Kind::of(&column.native_type) != Kind::Json && cursor.find("CHECK") {
            self.constraint(at, &format!("CHECK {}", &item.sql[span(cursor.skip())]));
        }
        for (words, reason) in [
            ("ON UPDATE", "the target needs a trigger for it"),
            ("INVISIBLE", "the column arrives, and `SELECT *` shows it"),
            ("ZEROFILL", "the numbers arrive without leading zeros"),
        ] {
            if item.has(words) {
                let name = format!("{words} of column {}", column.name);
                self.draft
                    .leave_out(at, LeftOut::new("clause", name, reason, sql));
            }
        }
        self.draft.tables[at].columns.push(DraftColumn {
            default: default(&column),
            name: column.name,
            type_sql: column.native_type,
            required: column.required,
            generated: column.generated,
            identity: column.identity.map(|_| counter(sql)),
            sql: item.to_string(),
            ..DraftColumn::default()
        });
    }

    fn index(&mut self, at: usize, item: &Item, sql: &str) -> Option<()> {
        let tokens = tokens(&item.sql);
        let key = Element::parse(&GRAMMAR, &tokens)?
            .key()
            .filter(|key| !key.is_temporal())?;
        let name = key.name.map(str::to_owned);
        let terms = Statement {
            syntax: SYNTAX,
            start: 0,
            sql: &item.sql,
        }
        .terms(&key);
        let has_prefix = key.parts.iter().any(|part| part.prefix.is_some());
        if has_prefix && item.kind != ElementKind::Index {
            let (name, reason) = (
                name.as_deref().unwrap_or("PRIMARY"),
                "the key arrives, and compares whole values",
            );
            self.draft
                .leave_out(at, LeftOut::new("prefix of key", name, reason, sql));
        }
        let rule = match item.kind {
            ElementKind::Primary => Rule::Primary(terms),
            ElementKind::Unique => Rule::Unique(terms),
            _ => Rule::Index {
                is_unique: false,
                terms,
                condition: None,
            },
        };
        let sql = sql.to_owned();
        self.draft.tables[at]
            .constraints
            .push(Constraint { name, rule, sql });
        Some(())
    }

    /// Makes an identity of each column of integers that takes its values from a sequence. Returns all sequences.
    fn resolve_sequences(&mut self) -> Vec<NamedSequence> {
        let mut all = Vec::new();
        for (name, identity) in &self.sequences {
            let (default, mut users) = (Some(format!("nextval({})", quote(name))), 0);
            for column in self
                .draft
                .tables
                .iter_mut()
                .flat_map(|table| &mut table.columns)
            {
                if column.default == default
                    && column.required
                    && Kind::of(&column.type_sql) == Kind::Integer
                {
                    (column.default, column.identity) = (None, Some(identity.clone()));
                    users += 1;
                }
            }
            all.push(NamedSequence {
                source_name: name.clone(),
                namespace: None,
                name: name.clone(),
                next: identity.next,
                is_identity: users > 0,
            });
            let reason = match users {
                0 => "it is not the counter of a column",
                1 => continue,
                _ => "several columns share it, and each gets a counter of its own",
            };
            (self.draft.left_out).push(LeftOut::new("sequence", name, reason, &identity.sql));
        }
        all
    }
}

/// In Turkish, `I` is not the capital of `i`.
fn ignores_case(collation: &str) -> bool {
    collation.ends_with("_ci") && !collation.contains("_turkish_") && !collation.contains("_tr_")
}

fn counter(sql: &str) -> Identity {
    Identity {
        next: 1,
        step: 1,
        is_always: false,
        sql: sql.to_owned(),
    }
}

fn name_of(table: &str) -> DraftName {
    DraftName {
        full: table.to_owned(),
        namespace: None,
        own: table.to_owned(),
        sql: quote(table),
    }
}

fn number_after(mut cursor: Cursor<'_>, words: &str) -> Option<i128> {
    cursor.find(words);
    let sign = if cursor.take("-") { -1 } else { 1 };
    Some(sign * i128::from(cursor.next()?.text.parse::<u64>().ok()?))
}
