//! Adds the definitions of tables and indexes to a draft, and lists their clauses that have no neutral form.

use std::ops::Range;

use super::{
    LeftOut,
    draft::{Constraint, Draft, DraftColumn, DraftName, DraftTable, Rule, Term, quoted},
};
use crate::{
    rows::RowSyntax,
    sql::{
        Clause, ClauseKind, Cursor, Element, Index, Key, Name, Part, Table, Token, TokenKind, span,
    },
};

/// Clauses that need no counterpart in the target.
const HARMLESS: [&str; 9] = [
    "NULL",
    "ASC",
    "DESC",
    "AUTOINCREMENT",
    "STORED",
    "VIRTUAL",
    "NOT DEFERRABLE",
    "ON CONFLICT ABORT",
    "NO INHERIT",
];

/// Statement of a script.
#[derive(Clone, Copy, Debug)]
pub struct Statement<'a> {
    pub syntax: RowSyntax,
    pub sql: &'a str,
    /// Position of `sql` in the text to which the tokens refer.
    pub start: usize,
}

/// Content of the definition of a column, or of constraints of a table.
#[derive(Debug, Default)]
pub struct DraftElement {
    pub column: Option<DraftColumn>,
    pub constraints: Vec<Constraint>,
    pub left_out: Vec<LeftOut>,
}

impl<'a> Statement<'a> {
    pub fn text(self, tokens: &[Token]) -> &'a str {
        let Range { start, end } = span(tokens);
        &self.sql[start.saturating_sub(self.start)..end.saturating_sub(self.start)]
    }

    pub fn name(self, name: Name<'_>) -> DraftName {
        let full = self.syntax.full_name(name);
        DraftName {
            namespace: name
                .namespace
                .filter(|_| full != name.own)
                .map(str::to_owned),
            own: name.own.to_owned(),
            sql: self.text(name.tokens).to_owned(),
            full,
        }
    }

    /// Returns the index of the new table.
    pub fn create_table(self, draft: &mut Draft, table: Table<'_>) -> Option<usize> {
        let elements = table.elements()?;
        let index = draft.add(DraftTable {
            name: self.name(table.name),
            sql: self.sql.to_owned(),
            ..DraftTable::default()
        });
        for element in elements {
            self.add(draft, index, element);
        }
        Some(index)
    }

    /// Adds a column or constraints to a table.
    pub fn add(self, draft: &mut Draft, table: usize, element: Element<'_>) {
        let sql = draft.tables[table].alter(&format!("ADD {}", self.text(element.tokens)));
        let found = self.element(element, &sql);
        draft.tables[table].columns.extend(found.column);
        draft.tables[table].constraints.extend(found.constraints);
        for object in found.left_out {
            draft.leave_out(table, object);
        }
    }

    /// Converts a column or constraints. `sql` is saved for all that does not arrive.
    pub fn element(self, element: Element<'_>, sql: &str) -> DraftElement {
        let mut found = DraftElement::default();
        let mut column = DraftColumn::default();
        let mut unknown = Vec::new();
        for clause in element.clauses() {
            if matches!(&clause.kind, ClauseKind::Unique(key) if key.has_equal_nulls) {
                unknown.push("NULLS NOT DISTINCT");
            }
            match clause.kind {
                ClauseKind::NotNull => column.required = true,
                ClauseKind::Default(value) => column.default = Some(self.text(value).to_owned()),
                ClauseKind::Collation(name) => column.collation = Some(name.own.to_owned()),
                ClauseKind::Generated(value) => {
                    column.generated = Some(self.text(value).to_owned())
                }
                ClauseKind::NotValid => found.leave_out_invalid(sql),
                ClauseKind::Other if Cursor(clause.tokens).take_any(&HARMLESS) => {}
                _ => match self.rule(&clause) {
                    Some(rule) => found.constraints.push(Constraint {
                        name: clause.name.map(str::to_owned),
                        rule,
                        sql: sql.to_owned(),
                    }),
                    None => {
                        unknown.extend(clause.name.into_iter().chain(self.words(clause.tokens)))
                    }
                },
            }
        }
        if !unknown.is_empty() {
            let reason = "the conversion does not know it";
            let is_unique = unknown
                .iter()
                .any(|word| *word == "NULLS NOT DISTINCT" || word.eq_ignore_ascii_case("EXCLUDE"));
            let object = LeftOut::new("clause", unknown.join(" "), reason, sql);
            found.left_out.push(object.unique_if(is_unique));
        }
        found.column = element.column().map(|name| DraftColumn {
            name: name.to_owned(),
            type_sql: self.text(element.declared_type()).to_owned(),
            sql: self.text(element.tokens).to_owned(),
            ..column
        });
        found
    }

    /// Returns `None` unless the index is that of a table.
    pub fn create_index(self, draft: &mut Draft, index: &Index<'_>) -> Option<()> {
        let name = index.name.own;
        let table = draft.named(index.table)?;
        if let Some(method) = index
            .method
            .filter(|method| !method.is_any(&["btree", "hash"]))
        {
            let reason = format!("its method is {}", method.text);
            draft.leave_out(table, LeftOut::new("index", name, &reason, self.sql));
            return Some(());
        }
        if index.key.has_equal_nulls {
            let reason = format!("index {} arrives, and accepts NULL twice", quoted(name));
            let clause = LeftOut::new("clause", "NULLS NOT DISTINCT", &reason, self.sql);
            draft.leave_out(table, clause.unique_if(true));
        }
        draft.tables[table].constraints.push(Constraint {
            name: Some(name.to_owned()),
            rule: Rule::Index {
                is_unique: index.is_unique,
                terms: self.terms(&index.key),
                condition: index.condition.map(|tokens| self.text(tokens).to_owned()),
            },
            sql: self.sql.to_owned(),
        });
        Some(())
    }

    pub fn terms(self, key: &Key<'_>) -> Vec<Term> {
        let term = |part: &Part<'_>| {
            let mut term = match part.value {
                [name] if name.kind != TokenKind::Symbol => Term::column(&name.text),
                expression => Term {
                    text: self.text(expression).to_owned(),
                    ..Term::default()
                },
            };
            term.collation = part.collation.map(|name| name.own.to_owned());
            term.is_descending = part.is_descending;
            term
        };
        key.parts.iter().map(term).collect()
    }

    fn rule(self, clause: &Clause<'_>) -> Option<Rule> {
        let names = |key: &Key<'_>| self.terms(key).into_iter().map(|term| term.text).collect();
        Some(match &clause.kind {
            ClauseKind::Primary(key) => Rule::Primary(self.terms(key)),
            ClauseKind::Unique(key) => Rule::Unique(self.terms(key)),
            ClauseKind::Check(condition) => Rule::Check {
                condition: self.text(condition).to_owned(),
                value: None,
            },
            ClauseKind::Foreign(reference) if !reference.has_partial_action => Rule::Foreign {
                columns: names(&reference.key),
                table: self.syntax.full_name(reference.table),
                references: reference.target.as_ref().map(names).unwrap_or_default(),
                rules: reference.rules,
            },
            _ => return None,
        })
    }

    /// Iterates over the texts of tokens. Parentheses with their content count as one.
    fn words(self, tokens: &[Token]) -> impl Iterator<Item = &'a str> {
        let mut cursor = Cursor(tokens);
        std::iter::from_fn(move || (!cursor.0.is_empty()).then(|| self.text(cursor.skip())))
    }
}

impl DraftElement {
    /// Lists the last constraint, which rows can break. For a check, that would make the target a damaged database.
    fn leave_out_invalid(&mut self, sql: &str) {
        let is_check = |last: &mut Constraint| matches!(last.rule, Rule::Check { .. });
        let reason = "the foreign key arrives, and old rows can break it";
        self.left_out.push(match self.constraints.pop_if(is_check) {
            Some(check) => check.left_out("it is NOT VALID"),
            None => LeftOut::new("clause", "NOT VALID", reason, sql),
        });
    }
}
