//! Changes a neutral schema where MySQL or MariaDB would refuse it, and lists each difference.

use tables::{
    convert::{Blueprint, Check, ForeignKey, Formula, LeftOut, Table},
    expression::{Constant, Expression, Function},
    sql::Action,
    values::{DecimalSize, TypeKind},
};

use super::types::DECIMAL_MAX;

/// Maximum length of a chain of foreign keys along which a type is passed on.
const CHAIN_LEN_MAX: usize = 16;
const LABEL_LEN_MAX: usize = 255;

pub(super) fn adapt(schema: &mut Blueprint) {
    schema.tables.iter_mut().for_each(types);
    (0..CHAIN_LEN_MAX).for_each(|_| widen_references(schema));
    for at in 0..schema.tables.len() {
        let mut left_out = Vec::new();
        for key in std::mem::take(&mut schema.tables[at].foreign) {
            let kept = reference(
                &schema.tables[at],
                &schema.tables[key.table],
                key,
                &mut left_out,
            );
            schema.tables[at].foreign.extend(kept);
        }
        let table = &mut schema.tables[at];
        counters(table, &mut left_out);
        checks(table, &mut left_out);
        left_out.extend(table.caseless_columns());
        table.indexes.extend(table.caseless_keys());
        table.primary.iter_mut().for_each(|key| key.name = None);
        (schema.left_out).extend(
            left_out
                .into_iter()
                .map(|object| object.of(&table.source_name)),
        );
    }
}

/// Returns true if an expression reads the column with `AUTO_INCREMENT`, which the servers refuse.
pub(super) fn reads_counter(table: &Table, expression: &Expression) -> bool {
    expression
        .columns()
        .iter()
        .any(|&at| table.columns[at].identity.is_some())
}

/// Returns a check that stands for a limit of a type.
pub(super) fn type_check(column: &str, expression: Expression) -> Check {
    Check {
        name: None,
        condition: format!("the type of {column}"),
        formula: Formula {
            expression,
            sql: String::new(),
        },
    }
}

fn types(table: &mut Table) {
    // The servers drop spaces at the end of a label, and cannot show characters of four bytes.
    let is_label = |label: &String| {
        (1..=LABEL_LEN_MAX).contains(&label.len())
            && !label.ends_with(' ')
            && label.chars().all(|c| matches!(c, ' '..='\u{ffff}'))
    };
    for (at, column) in table.columns.iter_mut().enumerate() {
        column.required |= table.primary.iter().any(|key| key.columns.contains(&at));
        match &column.kind {
            TypeKind::Decimal { size, .. }
                if !size.is_some_and(|size| size.is_within(DECIMAL_MAX)) =>
            {
                let scale = size.unwrap_or(DECIMAL_MAX).scale.min(DECIMAL_MAX.scale);
                let scale = scale.min(DECIMAL_MAX.precision.saturating_sub(column.whole_digits));
                column.kind = TypeKind::decimal(Some(DecimalSize {
                    scale,
                    ..DECIMAL_MAX
                }));
            }
            TypeKind::Enum { labels, .. } if labels.is_empty() || !labels.iter().all(is_label) => {
                let list = labels
                    .iter()
                    .map(|label| Expression::Constant(Constant::Text(label.clone())));
                (table.checks).push(type_check(
                    &column.name,
                    Expression::In(Expression::Column(at).into(), list.collect()),
                ));
                column.longest = labels.iter().map(String::len).max().unwrap_or(1);
                column.kind = TypeKind::Text {
                    len_max: column.longest.try_into().ok(),
                };
            }
            _ => {}
        }
    }
}

/// Gives numbers at both ends of each foreign key the same size.
fn widen_references(schema: &mut Blueprint) {
    for pair in schema.referring_columns() {
        let [child, parent] =
            pair.map(|(table, column)| &schema.tables[table].columns[column].kind);
        if let Some(common) = common_type(child, parent).filter(|_| child != parent) {
            for (table, column) in pair {
                schema.tables[table].columns[column].kind = common.clone();
            }
        }
    }
}

fn common_type(one: &TypeKind, other: &TypeKind) -> Option<TypeKind> {
    if let (TypeKind::Integer { bytes: one }, TypeKind::Integer { bytes: other }) = (one, other) {
        return Some(TypeKind::Integer {
            bytes: *one.max(other),
        });
    }
    let digits = |kind: &TypeKind| match kind {
        TypeKind::Integer { .. } => Some((TypeKind::BIGINT_DIGITS, 0)),
        TypeKind::Decimal { size, .. } => {
            size.map(|size| (size.precision - size.scale, size.scale))
        }
        _ => None,
    };
    let (one, other) = (digits(one)?, digits(other)?);
    let scale = one.1.max(other.1);
    let size = DecimalSize {
        precision: one.0.max(other.0) + scale,
        scale,
    };
    size.is_within(DECIMAL_MAX)
        .then(|| TypeKind::decimal(Some(size)))
}

fn reference(
    child: &Table,
    parent: &Table,
    mut key: ForeignKey,
    left_out: &mut Vec<LeftOut>,
) -> Option<ForeignKey> {
    let mut pairs = Vec::from_iter(
        key.columns
            .iter()
            .copied()
            .zip(key.references.iter().copied()),
    );
    for &(own, other) in &pairs {
        let (own, other) = (&child.columns[own], &parent.columns[other]);
        let reason = match () {
            () if own.generated.is_some() || other.generated.is_some() => {
                "it has a generated column"
            }
            () if own.ignores_padding != other.ignores_padding => {
                "only one of its ends ignores spaces at the end of a text"
            }
            () => continue,
        };
        left_out.push(child.foreign_left_out(&key, reason));
        return None;
    }
    // The columns must have the order of the key that they refer to.
    let mut orders = parent.keys().map(|unique| &unique.columns);
    if let Some(order) = orders
        .find(|all| all.len() == pairs.len() && all.iter().all(|at| key.references.contains(at)))
    {
        pairs.sort_by_key(|(_, other)| order.iter().position(|at| at == other));
        (key.columns, key.references) = pairs.into_iter().unzip();
    }
    let title = key.name.clone().unwrap_or_else(|| child.list(&key.columns));
    let mut list = |clause, reason| {
        left_out.push(LeftOut::new(
            "clause",
            format!("{clause} of foreign key {title}"),
            reason,
            &key.sql,
        ))
    };
    if key.rules.is_deferrable {
        list("DEFERRABLE", "the target checks each row at once");
        (key.rules.is_deferrable, key.rules.is_deferred) = (false, false);
    }
    for action in [&mut key.rules.on_delete, &mut key.rules.on_update] {
        let clause = match action {
            Action::SetDefault => "SET DEFAULT",
            Action::SetNull if key.columns.iter().any(|&at| child.columns[at].required) => {
                "SET NULL"
            }
            _ => continue,
        };
        list(clause, "the target refuses such a change");
        *action = Action::Refuse;
    }
    Some(key)
}

/// Keeps the one identity that becomes `AUTO_INCREMENT`. That of the primary key has precedence.
fn counters(table: &mut Table, left_out: &mut Vec<LeftOut>) {
    // The server would replace NULL with a new number.
    let can_count = |&at: &usize| {
        let column = &table.columns[at];
        let is_plain = column.required && column.default.is_none() && column.generated.is_none();
        is_plain
            && matches!(column.kind, TypeKind::Integer { .. })
            && column.identity.as_ref().is_some_and(|own| own.step > 0)
    };
    let primary = table.primary.iter().flat_map(|key| key.columns.clone());
    let chosen = primary.chain(0..table.columns.len()).find(can_count);
    for (at, column) in table.columns.iter_mut().enumerate() {
        if let Some(identity) = column
            .identity
            .as_ref()
            .filter(|own| chosen != Some(at) || own.step != 1)
        {
            let reason = "the target only counts upwards in steps of 1, in one column of integers that refuses NULL";
            left_out.push(LeftOut::new(
                "identity",
                &column.name,
                reason,
                &identity.sql,
            ));
        }
        column.identity.take_if(|_| chosen != Some(at));
        if let Some(formula) = &mut column.generated
            && chosen.is_some_and(|counter| formula.expression.columns().contains(&counter))
        {
            formula.expression = Expression::Unknown;
        }
    }
}

fn checks(table: &mut Table, left_out: &mut Vec<LeftOut>) {
    for mut check in std::mem::take(&mut table.checks) {
        let expression = &mut check.formula.expression;
        let columns = expression.columns();
        let formulas = columns
            .iter()
            .filter_map(|&at| table.columns[at].generated.as_ref());
        let inputs = Vec::from_iter(
            formulas
                .flat_map(|formula| formula.expression.columns())
                .chain(columns.clone()),
        );
        let changes = |key: &ForeignKey| {
            let is_active = key.rules.on_delete == Action::SetNull
                || matches!(key.rules.on_update, Action::Cascade | Action::SetNull);
            is_active && key.columns.iter().any(|at| inputs.contains(at))
        };
        if reads_counter(table, expression) || table.foreign.iter().any(changes) {
            let reason = "the target checks no column that a counter or a foreign key sets";
            left_out.push(LeftOut::new(
                "check",
                check.title(),
                reason,
                &check.formula.sql,
            ));
            continue;
        }
        match expression {
            // Such a column gets this check anyway.
            Expression::Call(Function::IsJson, _) if matches!(columns[..], [at] if table.columns[at].kind == TypeKind::Json) =>
            {
                continue;
            }
            Expression::Call(Function::IsJson, _) => {}
            // MySQL takes only the result of an operator for a truth value.
            Expression::Column(_)
            | Expression::Constant(_)
            | Expression::Call(..)
            | Expression::Case(..)
            | Expression::Cast(..) => {
                *expression = Expression::Not(Expression::Not(expression.clone().into()).into());
            }
            _ => {}
        }
        table.checks.push(check);
    }
}
