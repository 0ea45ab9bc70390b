//! SQL of a schema as statements, and the text that edits make of it.

use std::{borrow::Cow, cmp::Reverse, collections::HashMap, ops::Range, sync::OnceLock};

use super::{Fragment, Object, Schema, Statement};
use crate::{
    database::Description,
    rows::RowSyntax,
    sql::{Token, span},
};

/// Error for SQL that no export can have written.
#[derive(Clone, Debug, thiserror::Error)]
#[error("cannot read the schema: {0}")]
pub struct MalformedSchema(pub(super) String);

/// Replacement of a part of a statement, or of a whole one. It applies only to the schema that made it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Edit {
    pub(super) span: Range<usize>,
    text: String,
}

#[derive(Debug, Default)]
pub(super) struct Script {
    /// SQL before the rows, followed by that after them.
    pub(super) text: String,
    before_len: usize,
    pub(super) statements: Vec<Statement>,
    /// Positions of the statements that mention each name, in lower case. Few rules need them.
    mentions: OnceLock<HashMap<String, Vec<usize>>>,
}

impl Edit {
    pub(super) fn new(span: Range<usize>, text: impl Into<String>) -> Self {
        Self {
            span,
            text: text.into(),
        }
    }

    pub(super) fn remove(span: Range<usize>) -> Self {
        Self::new(span, "")
    }
}

impl Schema {
    #[must_use]
    pub fn sql(&self, statement: &Statement) -> &str {
        &self.script.text[statement.span.clone()]
    }

    /// Returns the tokens of a statement without its `;`, and the position of its start among them. `sql` is the statement as the
    /// engine gets it. It is only split again if an export has put marks into it.
    #[must_use]
    pub fn unmarked<'a>(&self, statement: &'a Statement, sql: &str) -> (Cow<'a, [Token]>, usize) {
        if let [tokens @ .., last] = statement.tokens()
            && last.is(";")
            && self.sql(statement).starts_with(sql)
        {
            return (tokens.into(), statement.span.start);
        }
        let mut tokens = self.syntax.significant(sql);
        tokens.pop_if(|last| last.is(";"));
        (tokens.into(), 0)
    }

    /// Returns the SQL of a fragment of this schema.
    #[must_use]
    pub fn text(&self, fragment: &Fragment) -> &str {
        &self.script.text[span(&fragment.0)]
    }

    /// Returns the SQL that an edit replaces.
    #[must_use]
    pub fn replaced_by(&self, edit: &Edit) -> &str {
        &self.script.text[edit.span.clone()]
    }

    /// Returns the SQL before and after the rows, without comments between statements. Ignores edits inside others.
    pub fn edited(&self, mut edits: Vec<Edit>) -> [String; 2] {
        edits.sort_by_key(|edit| (edit.span.start, Reverse(edit.span.end)));
        let mut edits = edits.into_iter().peekable();
        let mut parts = [String::new(), String::new()];
        for statement @ Statement { span, .. } in &self.script.statements {
            let (out, mut at) = (
                &mut parts[usize::from(span.start >= self.script.before_len)],
                span.start,
            );
            let start = out.len();
            while let Some(edit) = edits.next_if(|edit| edit.span.start < span.end) {
                if edit.span.start >= at {
                    out.extend([&self.script.text[at..edit.span.start], &edit.text]);
                    at = edit.span.end;
                }
            }
            out.push_str(&self.script.text[at..span.end]);
            if at > span.start
                && self.syntax.features().has_inline_definitions
                && statement.creates(Object::Table)
            {
                remove_stray_commas(self.syntax, out, start);
            }
            if out.ends_with(';') {
                out.push('\n');
            }
        }
        parts
    }
}

impl Script {
    pub(super) fn parse(database: &Description) -> Result<Self, MalformedSchema> {
        let text = [database.before.as_str(), &database.after].concat();
        let before_len = database.before.len();
        let mut statements = Vec::new();
        for part in [0..before_len, before_len..text.len()] {
            statements.extend(Statement::read_all(database.syntax, &text, part)?);
        }
        Ok(Self {
            text,
            before_len,
            statements,
            mentions: OnceLock::new(),
        })
    }

    /// Returns the statements that mention a name, in their order. Of a name with a schema, they mention both parts.
    pub(super) fn mentioning(&self, name: &str) -> impl Iterator<Item = &Statement> + use<'_> {
        let mentions = self.mentions.get_or_init(|| {
            let mut mentions = HashMap::<_, Vec<usize>>::new();
            for (position, statement) in self.statements.iter().enumerate() {
                for name in statement.names() {
                    mentions.entry(name).or_default().push(position);
                }
            }
            mentions
        });
        let of = |name: &str| {
            mentions
                .get(&name.to_ascii_lowercase())
                .map_or(&[][..], Vec::as_slice)
        };
        let mut parts = match (of(name), name.split_once('.')) {
            ([], Some((schema, name))) => [of(schema), of(name)],
            (whole, _) => [whole; 2],
        };
        // Thousands of schemas can have the same names.
        parts.sort_by_key(|positions| positions.len());
        let [few, many] = parts;
        let positions = few
            .iter()
            .filter(move |position| many.binary_search(position).is_ok());
        positions.map(|&position| &self.statements[position])
    }
}

/// Removes the commas that removed columns and indexes have left in the statement at the end of a script.
fn remove_stray_commas(syntax: RowSyntax, script: &mut String, start: usize) {
    let tokens = syntax.tokens(script, start..script.len());
    for pair in tokens.windows(2).rev() {
        if pair[0].is(",") && (pair[1].is(",") || pair[1].is(")")) {
            let gap = if pair[1].is(")") { "\n" } else { "" };
            script.replace_range(pair[0].span.start..pair[1].span.start, gap);
        }
    }
}
