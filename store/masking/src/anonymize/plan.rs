//! Checks rules against a database before any row is read.

use std::collections::{BTreeSet, HashSet};

use snapshot::progress::Progress;
use tables::{
    database::{Database, Scan},
    schema::{Constraint, Schema, Table},
};

use super::{
    check::Check,
    columns::{self, ColumnRules},
    constraints::RuledTable,
    layout::{self, Layout, Vectors, no_rule},
    named,
};
use crate::{
    anonymity::Study,
    rules::{Choice, Rules},
    transform::Transformer,
};
use owners::{
    PrivacyError, Problem,
    detect::header,
    files::StoredFiles,
    input::{Input, Row},
    map::{ResolvedMap, Role},
    model::Model,
    subset::{Request, scope::exclude_other_schemas},
    tenant::conceal::Concealment,
};

/// Number of rows in which a rule with `when` must mask one, or else its column counts as kept.
const SELECTION_ROWS_MAX: u64 = 1000;

/// An open database, with rules that fit it.
pub struct Plan<'a> {
    pub(super) input: Input<'a>,
    pub(super) schema: Schema,
    pub(super) rules: Rules,
    pub(super) request: Request,
    pub(super) map: ResolvedMap,
    /// Rules for each column of each table.
    pub(super) columns: Vec<Vec<ColumnRules>>,
    pub(super) studies: Vec<Study>,
    /// Trees that the copy contains.
    pub(super) trees: Vec<Box<dyn StoredFiles + 'a>>,
}

/// Tables and SQL of a copy.
pub(super) struct Compiled {
    /// Position of each table in the schema, with the checks for its new rows.
    pub(super) tables: Vec<(usize, Vec<Check>)>,
    pub(super) scripts: [String; 2],
    /// SQL that runs between the rows and the second script. It has only names, so the leak check skips it.
    pub(super) rebuilds: String,
}

impl<'a> Plan<'a> {
    /// Checks the rules. `trees` are the files in the same snapshot as the database.
    ///
    /// # Errors
    /// Returns all problems at once.
    pub fn new(
        database: Box<dyn Database + 'a>,
        mut trees: Vec<Box<dyn StoredFiles + 'a>>,
        mut rules: Rules,
        mut request: Request,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let schema = Schema::read(database.description())?;
        // Other errors would print these names.
        header::check_names(
            schema.user_tables(),
            database.description(),
            &rules.not_identifiers,
        )?;
        request.map.extend(rules.map());
        request.is_masked = true;
        let has_large_objects = database.description().has_large_objects;
        let mut input = Input::new(database, progress);
        let request = request.completed(&mut input, &schema)?.into_owned();
        let (mut map, mut problems) = (request.map.resolve(&schema)?, Vec::new());
        if request.tenant_schema.is_some() {
            exclude_other_schemas(&mut input, &schema, &mut map, &request)?;
        }
        let columns = columns::assign(&schema, &mut map, &rules, &mut problems);
        // Each column has its own copy now.
        rules.tables.clear();
        named::expand(&schema, &map, &mut rules, &mut problems);
        let others = [
            ("files", !trees.is_empty(), rules.files),
            ("large-objects", has_large_objects, rules.large_objects),
        ];
        for (key, _, choice) in others.into_iter().filter(|(_, exists, _)| *exists) {
            match choice {
                None => problems.push(no_rule(
                    &format!("the {}", key.replace('-', " ")),
                    &format!("`{key} = \"drop\"` or `\"keep\"` at the top of the rules"),
                )),
                Some(Choice::Keep) if request.has_tenant() || !request.filters.is_empty() => {
                    problems.push(Problem::new(
                        format!(
                            "`{key} = \"keep\"` would also keep those of rows that are not selected"
                        ),
                        "run `souverain export --tenant` first, and anonymise its snapshot",
                    ));
                }
                Some(_) => {}
            }
        }
        trees.retain(|_| rules.files == Some(Choice::Keep));
        let studies = Study::all(&schema, &rules.anonymity, &columns, &mut problems);
        let plan = Self {
            input,
            schema,
            rules,
            request,
            map,
            columns,
            studies,
            trees,
        };
        let shifts: BTreeSet<_> = plan
            .transformers()
            .filter_map(|transformer| {
                if let Transformer::ShiftDate(shift) = transformer {
                    Some(shift.days)
                } else {
                    None
                }
            })
            .collect();
        if shifts.len() > 1 {
            problems.push(Problem::new("the rules `shift_date` have different `days`, so the dates of a person would move apart", "use the same `days` everywhere"));
        }
        plan.compile(&Concealment::default(), problems)?;
        Ok(plan)
    }

    fn transformers(&self) -> impl Iterator<Item = &Transformer> {
        self.columns
            .iter()
            .flatten()
            .flat_map(ColumnRules::transformers)
            .flat_map(Transformer::with_inner)
    }

    /// Returns true if any rule uses the key of a pseudonym domain.
    #[must_use]
    pub fn needs_key(&self) -> bool {
        self.transformers().any(Transformer::is_keyed)
    }

    pub(super) fn compile(
        &self,
        concealment: &Concealment,
        problems: Vec<Problem>,
    ) -> Result<Compiled, PrivacyError> {
        compile(
            &self.schema,
            &self.rules,
            &self.map,
            &self.columns,
            concealment,
            problems,
        )
    }

    /// Passes the columns of each table whose values the copy shows to `review`, and collects its warnings.
    pub(crate) fn review_shown(
        &mut self,
        review: impl Fn(
            &mut Input<'_>,
            (&Schema, &Model<'_>),
            &Table,
            &[(usize, &Transformer)],
        ) -> Result<Vec<String>, PrivacyError>,
    ) -> Result<BTreeSet<String>, PrivacyError> {
        let mut warnings = BTreeSet::new();
        let model = Model::new(&self.schema, &self.request.map)?;
        let changes_key = |(table, columns): (&Table, &Vec<ColumnRules>)| {
            table
                .primary
                .iter()
                .any(|&column| !columns[column].is_kept())
        };
        let moves_keys = !self.request.filters.is_empty()
            || self
                .schema
                .tables
                .iter()
                .zip(&self.columns)
                .any(changes_key);
        let shows = |transformer: &Transformer| {
            matches!(transformer, Transformer::Keep {} | Transformer::Shuffle {})
        };
        for (table, columns) in self
            .schema
            .tables
            .iter()
            .zip(&self.columns)
            .filter(|(table, _)| self.map.roles[table.index] != Role::Excluded)
        {
            let mut shown = Vec::new();
            for (column, rules) in columns
                .iter()
                .enumerate()
                .filter(|(_, rules)| !rules.is_inherited)
            {
                let Some(transformer) = rules
                    .rule
                    .as_ref()
                    .map(|rule| &rule.transformer)
                    .filter(|transformer| !matches!(transformer, Transformer::Elements(_)))
                    .filter(|transformer| transformer.with_inner().into_iter().any(shows))
                else {
                    continue;
                };
                if rules.has_branches() && masks_a_row(&mut self.input, table, rules)? {
                    continue;
                }
                if table.looks_polymorphic(column) && moves_keys {
                    warnings.insert(format!("{} looks like a polymorphic reference, which breaks unless a [[reference]] declares it", table.label(column)));
                }
                shown.push((column, transformer));
            }
            let context = (&self.schema, &model);
            warnings.extend(review(&mut self.input, context, table, &shown)?);
        }
        Ok(warnings)
    }
}

/// Checks the rules of all tables, and returns the SQL of the copy. Fails if there are `problems` already.
pub(super) fn compile(
    schema: &Schema,
    rules: &Rules,
    map: &ResolvedMap,
    columns: &[Vec<ColumnRules>],
    concealment: &Concealment,
    mut problems: Vec<Problem>,
) -> Result<Compiled, PrivacyError> {
    let dropped = named::dropped_constraints(schema, &rules.drop_constraints, &mut problems);
    let mut layout = Layout::new(schema, rules, &dropped);
    let vectors = schema
        .syntax
        .objects()
        .map(|objects| (objects, Vectors::new(schema, objects)));
    let dropped: HashSet<_> = dropped.into_iter().map(|one| &one.removal).collect();
    let is_dropped = |constraint: &Constraint| dropped.contains(&constraint.removal);
    let (mut tables, mut sequences, mut rebuilds) = (
        Vec::new(),
        concealment.sequences.to_sql(schema.syntax),
        String::new(),
    );
    for (table, columns) in schema
        .tables
        .iter()
        .zip(columns)
        .filter(|(table, _)| map.roles[table.index] != Role::Excluded)
    {
        let ruled = RuledTable {
            schema,
            table,
            columns,
        };
        tables.push((table.index, ruled.check_without(&is_dropped, &mut problems)));
        layout.table(table, columns);
        if let Some((objects, vectors)) = &vectors {
            sequences += &layout::sequence_updates(*objects, table, columns);
            rebuilds += &vectors.updates(table, columns, &mut problems);
        }
    }
    PrivacyError::check([problems, layout.problems].concat())?;
    let [before, after] =
        schema.edited([&concealment.edits[..], &layout.editor.into_edits()].concat());
    Ok(Compiled {
        tables,
        scripts: [before, after + &sequences],
        rebuilds,
    })
}

/// Returns true if `when` gives one of the first rows another rule than `keep`. Otherwise its condition may be wrong.
fn masks_a_row(
    input: &mut Input<'_>,
    table: &Table,
    rules: &ColumnRules,
) -> Result<bool, PrivacyError> {
    let (mut fields, mut found) = (Vec::new(), false);
    let scan = Scan {
        limit: Some(SELECTION_ROWS_MAX),
        ..Scan::all(table.index)
    };
    let count = input.lines(scan, |number, line| {
        let rule = rules.for_row(Row::split(table, number, line, &mut fields)?)?;
        found |= rule.is_some_and(|rule| !rule.transformer.is_keep());
        Ok(())
    })?;
    Ok(found || count == 0)
}
