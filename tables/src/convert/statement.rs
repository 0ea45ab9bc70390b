//! Parses the statements that declare tables and indexes, as far as engines share their grammar.

use super::{
    Action, LeftOut, ReferenceRules,
    draft::{Constraint, Draft, DraftColumn, DraftName, DraftTable, Rule, Term, quoted},
};
use crate::{
    rows::RowSyntax,
    sql::{Cursor, Token, TokenKind},
};

/// Words that end the type or the default of a column.
const CLAUSES: [&str; 13] = [
    "CONSTRAINT",
    "NOT NULL",
    "NULL",
    "PRIMARY",
    "UNIQUE",
    "CHECK",
    "REFERENCES",
    "COLLATE",
    "GENERATED ALWAYS",
    "AS",
    "DEFAULT",
    "DEFERRABLE",
    "NOT DEFERRABLE",
];
const TABLE_CONSTRAINTS: [&str; 5] = ["CONSTRAINT", "PRIMARY", "UNIQUE", "FOREIGN", "CHECK"];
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
const ACTIONS: [(&str, Action); 5] = [
    ("NO ACTION", Action::Refuse),
    ("RESTRICT", Action::Restrict),
    ("CASCADE", Action::Cascade),
    ("SET NULL", Action::SetNull),
    ("SET DEFAULT", Action::SetDefault),
];

/// Statement of a script.
#[derive(Clone, Copy, Debug)]
pub struct Statement<'a> {
    pub syntax: RowSyntax,
    /// Text to which the positions of the tokens refer.
    pub sql: &'a str,
}

/// Content of the definition of a column, or of constraints of a table.
#[derive(Debug, Default)]
pub struct Definition {
    pub column: Option<DraftColumn>,
    pub constraints: Vec<Constraint>,
    pub left_out: Vec<LeftOut>,
}

impl<'a> Statement<'a> {
    pub fn text(self, tokens: &[Token]) -> &'a str {
        let ends = tokens.first().zip(tokens.last());
        ends.map_or("", |(first, last)| {
            &self.sql[first.span.start..last.span.end]
        })
    }

    /// Returns the text between an earlier state of a cursor and its present state.
    pub fn since(self, start: Cursor<'_>, now: Cursor<'_>) -> &'a str {
        self.text(&start.0[..start.0.len() - now.0.len()])
    }

    /// Reads a name that can have a namespace.
    pub fn name(self, cursor: &mut Cursor<'_>) -> Option<DraftName> {
        let start = *cursor;
        let mut name = DraftName {
            own: cursor.next()?.text.clone(),
            ..DraftName::default()
        };
        name.full.clone_from(&name.own);
        if cursor.take(".") {
            let namespace = std::mem::replace(&mut name.own, cursor.next()?.text.clone());
            name.full = (self.syntax).table_name(namespace.clone(), name.own.clone());
            name.namespace = Some(namespace).filter(|_| name.full != name.own);
        }
        name.sql = self.since(start, *cursor).to_owned();
        Some(name)
    }

    /// Reads the name and the definitions after `CREATE TABLE`. Returns the index of the table.
    pub fn create_table(self, draft: &mut Draft, cursor: &mut Cursor<'_>) -> Option<usize> {
        cursor.take("IF NOT EXISTS");
        let name = self.name(cursor)?;
        let items = Cursor(cursor.group()?).items();
        let table = draft.add(DraftTable {
            name,
            sql: self.sql.to_owned(),
            ..DraftTable::default()
        });
        for item in items {
            self.add(draft, table, Cursor(item));
        }
        Some(table)
    }

    /// Adds a column or constraints to a table.
    pub fn add(self, draft: &mut Draft, table: usize, item: Cursor<'_>) {
        let is_constraint = TABLE_CONSTRAINTS.iter().any(|word| { item }.take(word));
        let sql = draft.tables[table].alter(&format!("ADD {}", self.text(item.0)));
        let found = match is_constraint {
            true => self.clauses(None, item, &sql),
            false => {
                let mut rest = item;
                let name = rest.next().map(|token| token.text.clone());
                let mut found = self.column(name.unwrap_or_default(), rest, &sql);
                (found.column.iter_mut()).for_each(|c| c.sql = self.text(item.0).to_owned());
                found
            }
        };
        draft.tables[table].columns.extend(found.column);
        draft.tables[table].constraints.extend(found.constraints);
        for object in found.left_out {
            draft.leave_out(table, object);
        }
    }

    /// Reads the type and the clauses of a column. `sql` is saved for all that does not arrive.
    pub fn column(self, name: String, mut cursor: Cursor<'_>, sql: &str) -> Definition {
        let column = DraftColumn {
            name,
            type_sql: self.until_clause(cursor, &mut cursor).to_owned(),
            ..DraftColumn::default()
        };
        self.clauses(Some(column), cursor, sql)
    }

    /// Skips to the next clause, and returns the text from `start` to it.
    fn until_clause(self, start: Cursor<'_>, cursor: &mut Cursor<'_>) -> &'a str {
        let is_end = |at: Cursor<'_>| {
            let is_clause = CLAUSES.iter().any(|words| { at }.take(words));
            at.0.is_empty() || is_clause && !{ at }.take("NULL :")
        };
        while !is_end(*cursor) {
            cursor.skip();
        }
        self.since(start, *cursor)
    }

    fn clauses(self, column: Option<DraftColumn>, mut cursor: Cursor<'_>, sql: &str) -> Definition {
        let mut found = Definition {
            column,
            ..Definition::default()
        };
        let mut unknown = Vec::new();
        while !cursor.0.is_empty() {
            let name = cursor.take("CONSTRAINT").then(|| cursor.next()).flatten();
            let (name, start) = (name.map(|token| token.text.clone()), cursor);
            let rule = match cursor.take("UNIQUE NULLS NOT DISTINCT") {
                true => {
                    unknown.push("NULLS NOT DISTINCT".to_owned());
                    self.terms(&mut cursor).map(Rule::Unique)
                }
                false => self.rule(found.column.as_ref(), &mut cursor),
            };
            if let Some(rule) = rule {
                let sql = sql.to_owned();
                found.constraints.push(Constraint { name, rule, sql });
                continue;
            }
            cursor = start;
            let is_known = (found.column.as_mut()).is_some_and(|c| self.property(c, &mut cursor))
                || HARMLESS.iter().any(|words| cursor.take(words));
            if is_known {
                continue;
            }
            if cursor.take("NOT VALID") {
                // Rows can break such a constraint. For a check, that would make the target a damaged database.
                let is_check = |last: &mut Constraint| matches!(last.rule, Rule::Check { .. });
                let reason = "the foreign key arrives, and old rows can break it";
                found
                    .left_out
                    .push(match found.constraints.pop_if(is_check) {
                        Some(check) => check.left_out("it is NOT VALID"),
                        None => LeftOut::new("clause", "NOT VALID", reason, sql),
                    });
            } else if !cursor.0.is_empty() {
                unknown.extend(name);
                if !cursor.take("SET NULL") && !cursor.take("SET DEFAULT") {
                    cursor.skip();
                }
                unknown.push(self.since(start, cursor).to_owned());
            }
        }
        if !unknown.is_empty() {
            let reason = "the conversion does not know it";
            (found.left_out).push(LeftOut::new("clause", unknown.join(" "), reason, sql));
        }
        found
    }

    /// Reads a clause that only a column can have.
    fn property(self, column: &mut DraftColumn, cursor: &mut Cursor<'_>) -> bool {
        if cursor.take("NOT NULL") {
            column.required = true;
        } else if cursor.take("DEFAULT") {
            let start = *cursor;
            cursor.skip();
            column.default = Some(self.until_clause(start, cursor).to_owned());
        } else if cursor.take("COLLATE") {
            column.collation = self.name(cursor).map(|name| name.own);
        } else if cursor.take("GENERATED ALWAYS AS") || cursor.take("AS") {
            column.generated = Some(self.text(cursor.skip()).to_owned());
        } else {
            return false;
        }
        true
    }

    /// Reads a constraint of a table, or one of `column`.
    fn rule(self, column: Option<&DraftColumn>, cursor: &mut Cursor<'_>) -> Option<Rule> {
        let terms = |cursor: &mut Cursor<'_>| match column {
            Some(column) => Some(vec![Term::column(&column.name)]),
            None => self.terms(cursor),
        };
        if cursor.take("PRIMARY KEY") {
            terms(cursor).map(Rule::Primary)
        } else if cursor.take("UNIQUE") {
            terms(cursor).map(Rule::Unique)
        } else if cursor.take("CHECK") {
            let condition = self.text(cursor.group()?).to_owned();
            Some(Rule::Check {
                condition,
                value: None,
            })
        } else {
            (column.is_some() || cursor.take("FOREIGN KEY")).then_some(())?;
            let columns = terms(cursor).filter(|_| cursor.take("REFERENCES"))?;
            let names = |terms: Vec<Term>| terms.into_iter().map(|term| term.text).collect();
            Some(Rule::Foreign {
                columns: names(columns),
                table: self.name(cursor)?.full,
                references: names(self.terms(cursor).unwrap_or_default()),
                rules: reference_rules(cursor)?,
            })
        }
    }

    /// Reads the columns or expressions of a key or of an index.
    fn terms(self, cursor: &mut Cursor<'_>) -> Option<Vec<Term>> {
        let items = Cursor(cursor.group()?).items();
        let terms = items.into_iter().map(|item| self.term(Cursor(item)));
        terms
            .collect::<Option<Vec<_>>>()
            .filter(|all| !all.is_empty())
    }

    fn term(self, item: Cursor<'_>) -> Option<Term> {
        let (first, mut cursor) = (item.0.first()?, item);
        let is_option = |at: Cursor<'_>| {
            let options = [
                "COLLATE",
                "ASC",
                "DESC",
                "NULLS FIRST",
                "NULLS LAST",
                "AUTOINCREMENT",
            ];
            at.0.is_empty() || options.iter().any(|words| { at }.take(words))
        };
        cursor.skip();
        while !is_option(cursor) {
            cursor.skip();
        }
        let mut tokens = &item.0[..item.0.len() - cursor.0.len()];
        // A class of operators only changes which queries can use the index.
        if let [rest @ .., before, class] = tokens
            && class.text.ends_with("_ops")
            && (before.kind != TokenKind::Symbol || before.is(")"))
        {
            tokens = &tokens[..=rest.len()];
        }
        let is_column = tokens.len() == 1 && first.kind != TokenKind::Symbol;
        let collation = cursor.take("COLLATE").then(|| self.name(&mut cursor));
        Some(Term {
            text: if is_column {
                &first.text
            } else {
                self.text(tokens)
            }
            .to_owned(),
            is_column,
            collation: collation.flatten().map(|name| name.own),
            is_descending: cursor.find("DESC"),
        })
    }

    /// Reads what follows `CREATE`, if it is an index of a table with a method that all engines have.
    pub fn create_index(self, draft: &mut Draft, mut cursor: Cursor<'_>) -> Option<()> {
        let is_unique = cursor.take("UNIQUE");
        cursor.take("INDEX").then_some(())?;
        cursor.take("IF NOT EXISTS");
        let name = self.name(&mut cursor).filter(|_| cursor.take("ON"))?.own;
        if draft.syntax.features().has_schemas {
            cursor.take("ONLY");
        }
        let table = draft.find(&self.name(&mut cursor)?.full)?;
        let is_plain = cursor.take("USING btree") || cursor.take("USING hash");
        if !is_plain && cursor.take("USING") {
            let reason = format!("its method is {}", cursor.next()?.text);
            draft.leave_out(table, LeftOut::new("index", name, &reason, self.sql));
            return Some(());
        }
        let terms = self.terms(&mut cursor)?;
        if { cursor }.find("NULLS NOT DISTINCT") {
            let reason = format!("index {} arrives, and accepts NULL twice", quoted(&name));
            let clause = LeftOut::new("clause", "NULLS NOT DISTINCT", &reason, self.sql);
            draft.leave_out(table, clause);
        }
        let condition = cursor.find("WHERE").then(|| self.text(cursor.0).to_owned());
        draft.tables[table].constraints.push(Constraint {
            name: Some(name),
            rule: Rule::Index {
                is_unique,
                terms,
                condition,
            },
            sql: self.sql.to_owned(),
        });
        Some(())
    }
}

/// Returns `None` for an action that sets only some columns.
fn reference_rules(cursor: &mut Cursor<'_>) -> Option<ReferenceRules> {
    let mut rules = ReferenceRules::default();
    loop {
        let is_delete = cursor.take("ON DELETE");
        if is_delete || cursor.take("ON UPDATE") {
            let (_, action) = ACTIONS.iter().find(|(words, _)| cursor.take(words))?;
            cursor.group().is_none().then_some(())?;
            match is_delete {
                true => rules.on_delete = *action,
                false => rules.on_update = *action,
            }
        } else if cursor.take("DEFERRABLE") {
            rules.is_deferrable = true;
        } else if cursor.take("INITIALLY DEFERRED") {
            rules.is_deferred = rules.is_deferrable;
        } else if cursor.take("MATCH FULL") {
            rules.is_complete = true;
        } else if !["NOT DEFERRABLE", "INITIALLY IMMEDIATE", "MATCH SIMPLE"]
            .iter()
            .any(|words| cursor.take(words))
        {
            return Some(rules);
        }
    }
}
