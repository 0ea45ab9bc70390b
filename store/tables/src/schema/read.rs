//! Collects the declarations in the statements of a schema.

use std::collections::HashMap;

use super::{
    Attachment, Bound, ColumnDefinition, Constraint, ConstraintKind, DefaultValue,
    DomainDefinition, Edit, Fragment, Index, Label, MalformedSchema, Object, Partitions, Schema,
    Script, Statement,
    column::{is_plain_default, may_hold_data},
};
use crate::{
    database::Description,
    rows::Features,
    sql::{
        self, Change, Clause, ClauseKind, Cursor, Definition, Element, Key, Table, Token,
        TokenKind, span,
    },
};

impl Schema {
    /// Parses the SQL of a database, which is the same for a live one and for its snapshot. Leaves [`Schema::tables`] empty.
    pub(crate) fn parse(database: &Description) -> Result<Self, MalformedSchema> {
        let script = Script::parse(database)?;
        let mut reader = Reader {
            schema: Self::empty(database.syntax),
            features: database.syntax.features(),
            text: &script.text,
            spellings: HashMap::new(),
        };
        for statement in &script.statements {
            reader.statement(statement);
        }
        let schema = reader.schema;
        Ok(Self { script, ..schema })
    }
}

struct Reader<'a> {
    schema: Schema,
    features: &'static Features,
    text: &'a str,
    /// Name of each table as it is declared, by its name in lower case, if the engine ignores case.
    spellings: HashMap<String, String>,
}

impl Reader<'_> {
    fn statement(&mut self, statement: &Statement) -> Option<()> {
        match self.schema.syntax.parse(statement.tokens()) {
            Definition::Table(table) => self.table(table)?,
            Definition::Change { table, change } => {
                self.change(statement, table.plain(), change)?
            }
            Definition::Index(index) => self.index(statement, &index)?,
            Definition::Domain { name, base } => self.domain(name.plain(), base),
            Definition::Range { name, options } => self.range(name.plain(), options)?,
            Definition::Enum { name, labels } => {
                self.schema
                    .enums
                    .insert(name.plain(), labels.into_iter().map(Label::of).collect());
            }
            Definition::Sequence(_) | Definition::SequenceOwner { .. } => {}
            Definition::Opaque => self.opaque(statement)?,
        }
        Some(())
    }

    fn opaque(&mut self, statement: &Statement) -> Option<()> {
        let mut cursor = statement.body.cursor();
        if let Some(mut rest) = statement.after(Object::Table) {
            // The manifest has the columns of a table that takes them from a type.
            self.schema
                .unread_tables
                .extend(rest.name().filter(|_| !rest.take("OF")));
        } else if cursor.take("INSERT") && cursor.find("VALUES") {
            let values = cursor.group()?;
            let name = values.get(2)?;
            let sql = values
                .last()?
                .text
                .to_lowercase()
                .replace(char::is_whitespace, "");
            if sql.contains("content=''") || sql.contains("content=\"\"") {
                self.schema.contentless_indexes.push(name.text.clone());
            }
            self.schema
                .virtual_tables
                .insert(name.text.clone(), statement.span.clone());
        }
        Some(())
    }

    fn table(&mut self, table: Table<'_>) -> Option<()> {
        let name = table.name.plain();
        let Some(elements) = table.elements() else {
            self.schema.unread_tables.push(name);
            return None;
        };
        if self.features.ignores_case {
            self.spellings
                .insert(name.to_ascii_lowercase(), name.clone());
        }
        for element in elements {
            self.element(&name, element);
        }
        let mut options = Cursor(table.options);
        if self.features.has_inline_definitions {
            let partitions = Partitions::parse(table.options)?;
            if partitions.has_bounds {
                self.add(
                    &name,
                    Constraint::of_partitions(&name, partitions.key.clone()),
                );
            }
            self.schema.partitions.insert(name, partitions);
        } else if options.take("INHERITS") {
            let parents = table.parents().into_iter().map(sql::Name::plain);
            self.schema.inherits.insert(name, parents.collect());
        } else if options.take("PARTITION BY HASH") {
            self.schema
                .hash_partitioned
                .insert(name, self.text[span(table.name.tokens)].to_owned());
        } else if options.take("PARTITION BY") {
            options.next();
            self.add(
                &name,
                Constraint::of_partitions(&name, Fragment::of(options.group()?)),
            );
        }
        Some(())
    }

    fn element(&mut self, table: &str, element: Element<'_>) {
        let is_inline = self.features.has_inline_definitions;
        if is_inline && let Some(key) = element.key() {
            return self.inline_index(table, element, &key);
        }
        let clauses = self.clauses(table, element);
        let Some(name) = element.column() else { return };
        let mut column = ColumnDefinition::new(name, element);
        for clause in &clauses {
            column.add(&clause.kind);
        }
        if let Some(constraint) = Constraint::of_generated(table, &column, self.features.is_strict)
        {
            self.add(table, constraint);
        }
        if is_inline && let Some(labels) = column.labels() {
            self.schema.enums.insert(format!("{table}.{name}"), labels);
        }
        self.schema
            .columns
            .entry(table.to_owned())
            .or_default()
            .push(column);
    }

    /// Adds the checks and the default of a column, a constraint or a domain. Returns all of its clauses.
    fn clauses<'t>(&mut self, owner: &str, element: Element<'t>) -> Vec<Clause<'t>> {
        let clauses = Vec::from_iter(element.clauses());
        let column = element.name.map(|name| name.text.as_str());
        for (position, clause) in clauses.iter().enumerate() {
            // The server does not check existing rows against a constraint that is not valid.
            let is_valid = clauses
                .get(position + 1)
                .is_none_or(|next| !matches!(next.kind, ClauseKind::NotValid));
            match clause.kind {
                ClauseKind::Check(condition) if is_valid => {
                    self.check(owner, clause.name, Fragment::of(condition))
                }
                ClauseKind::Default(value) if !self.features.has_inline_definitions => {
                    self.default(owner, column, value, nulled(value))
                }
                // These engines refuse the default NULL in a column that refuses NULL.
                ClauseKind::Default(value) if !is_plain_default(element.body, value) => {
                    self.default(owner, column, value, Edit::remove(span(clause.tokens)))
                }
                _ => {}
            }
        }
        clauses
    }

    fn check(&mut self, owner: &str, name: Option<&str>, expression: Fragment) {
        let number = self.schema.constraints.get(owner).map_or(0, Vec::len) + 1;
        let check = Constraint {
            name: name.map_or_else(|| format!("{owner}_check{number}"), str::to_owned),
            kind: ConstraintKind::Check,
            removal: expression.replacement("1 = 1"),
            expression,
        };
        self.add(owner, check);
    }

    fn default(&mut self, owner: &str, column: Option<&str>, value: &[Token], removal: Edit) {
        if may_hold_data(value) {
            self.schema.defaults.push(DefaultValue {
                owner: owner.to_owned(),
                column: column.map(str::to_owned),
                value: Fragment::of(value),
                removal,
            });
        }
    }

    fn domain(&mut self, name: String, base: Element<'_>) {
        let mut domain = DomainDefinition {
            base: self.text[span(base.declared_type())].to_owned(),
            collation: None,
            is_required: false,
            default: None,
        };
        for clause in self.clauses(&name, base) {
            match clause.kind {
                ClauseKind::Collation(name) => {
                    domain.collation = Some(self.text[span(name.tokens)].to_owned())
                }
                ClauseKind::NotNull => domain.is_required = true,
                ClauseKind::Default(value) => domain.default = Some(Fragment::of(value)),
                _ => {}
            }
        }
        self.schema.domains.insert(name, domain);
    }

    fn range(&mut self, name: String, options: &[Token]) -> Option<()> {
        let option = |start: &str| {
            let mut items = Cursor(options).items().into_iter().map(Cursor);
            items.find_map(|mut item| item.take(start).then_some(item))
        };
        let bound = option("subtype =").filter(|_| option("subtype_opclass").is_none())?;
        let bound = &self.text[span(bound.0)];
        let multirange = option("multirange_type_name =").and_then(|mut item| item.name());
        for name in multirange.into_iter().chain([name]) {
            self.schema.ranges.insert(name, bound.to_owned());
        }
        Some(())
    }

    fn change(&mut self, statement: &Statement, table: String, change: Change<'_>) -> Option<()> {
        match change {
            Change::Add(element) => {
                let clause = self.clauses(&table, element).into_iter().next()?;
                self.later_constraint(statement, table, clause)?;
            }
            Change::Attach { partition, bound } => {
                let partition = partition.plain();
                self.schema
                    .partition_of
                    .insert(partition.clone(), table.clone());
                match Bound::parse(bound) {
                    Some(bound) => self.schema.attachments.push(Attachment {
                        table,
                        partition,
                        bound,
                    }),
                    None => self.schema.unread_tables.push(partition),
                }
            }
            Change::SetDefault { column, value } => {
                self.default(&table, Some(column), value, nulled(value))
            }
            Change::SetNotNull { .. } | Change::AddIdentity { .. } => {}
        }
        Some(())
    }

    /// Adds what the manifest does not say about a constraint with a statement of its own.
    fn later_constraint(
        &mut self,
        statement: &Statement,
        table: String,
        clause: Clause<'_>,
    ) -> Option<()> {
        let (kind, expression) = match clause.kind {
            ClauseKind::Primary(key) | ClauseKind::Unique(key) if key.is_temporal() => {
                self.schema
                    .temporal_keys
                    .entry(table)
                    .or_default()
                    .push(key.columns()?);
                return Some(());
            }
            ClauseKind::Foreign(reference)
                if reference.rules.is_complete && reference.key.parts.len() > 1 =>
            {
                (ConstraintKind::FullMatch, reference.key.tokens)
            }
            ClauseKind::Exclusion(tokens) => (ConstraintKind::Exclusion, tokens),
            _ => return None,
        };
        self.add(
            &table,
            Constraint::removable(clause.name?, kind, expression, &statement.span),
        );
        Some(())
    }

    fn index(&mut self, statement: &Statement, index: &sql::Index<'_>) -> Option<()> {
        let name = index.name.plain();
        let mut table = index.table.plain();
        if self.features.ignores_case {
            table.clone_from(self.spellings.get(&table.to_ascii_lowercase())?);
        }
        let new = |kind, tokens| Constraint::removable(&name, kind, tokens, &statement.span);
        for part in &index.key.parts {
            if part
                .tokens
                .iter()
                .any(|token| token.kind == TokenKind::Symbol)
            {
                self.add(&table, new(ConstraintKind::INDEXED, part.tokens));
            }
        }
        if index.is_unique {
            let condition = Fragment::of(index.condition.unwrap_or_default());
            self.add(
                &table,
                new(ConstraintKind::Unique { condition }, index.key.tokens),
            );
        }
        Some(())
    }

    fn inline_index(&mut self, table: &str, element: Element<'_>, key: &Key<'_>) {
        let index = Index::new(element, key);
        let new = |kind, tokens| Constraint::removable(&index.name, kind, tokens, &index.span);
        for expression in key
            .parts
            .iter()
            .filter_map(|part| Cursor(part.value).group())
        {
            self.add(table, new(ConstraintKind::INDEXED, expression));
        }
        // The manifest has the keys without expressions.
        if index.is_unique && index.columns.is_none() {
            let condition = Fragment::default();
            self.add(table, new(ConstraintKind::Unique { condition }, key.tokens));
        }
        self.schema
            .indexes
            .entry(table.to_owned())
            .or_default()
            .push(index);
    }

    fn add(&mut self, owner: &str, constraint: Constraint) {
        self.schema
            .constraints
            .entry(owner.to_owned())
            .or_default()
            .push(constraint);
    }
}

pub(super) fn nulled(value: &[Token]) -> Edit {
    Edit::new(span(value), " NULL ")
}
