//! Types, constants and functions in the SQL of `pg_dump`.

use std::collections::{HashMap, HashSet};

use protocol::manifest::Column;
use tables::{
    convert::{
        draft::{Constraint, DraftColumn, Rule},
        neutral::{PatternSyntax, SourceDialect},
        statement::DraftElement,
    },
    expression::{Clock, Constant, Expression, Function, Operator, Wildcard},
    rows::{self, RowSyntax},
    values::TypeKind,
};

use crate::postgres::{syntax::SYNTAX, types};

/// Maximum number of domains that are based on each other. A hostile schema can have a cycle.
const DOMAINS_MAX: usize = 32;

/// Functions that return a new UUID. The target makes a random one, also where these count the time.
const UUID_FUNCTIONS: [&str; 6] = [
    "gen_random_uuid",
    "uuid_generate_v1",
    "uuid_generate_v1mc",
    "uuid_generate_v4",
    "uuidv4",
    "uuidv7",
];

/// Types that a schema declares, by their names in SQL.
#[derive(Default)]
pub(super) struct Dialect {
    pub(super) enums: HashMap<String, Vec<String>>,
    pub(super) domains: HashMap<String, DraftElement>,
}

impl Dialect {
    /// Returns the names of a type and of the types that it is based on.
    fn bases<'a>(&'a self, sql: &'a str) -> impl Iterator<Item = &'a str> {
        let base = |name: &&str| Some(&*self.domains.get(*name)?.column.as_ref()?.type_sql);
        std::iter::successors(Some(sql), base).take(DOMAINS_MAX)
    }

    /// Gives a column the properties of its type, and returns the checks of its domains. Adds all their names to `used`.
    pub(super) fn expand(
        &self,
        column: &mut DraftColumn,
        used: &mut HashSet<String>,
    ) -> Vec<Constraint> {
        let (mut checks, type_sql) = (Vec::new(), column.type_sql.clone());
        for name in self.bases(&type_sql) {
            used.insert(name.to_owned());
            column.ignores_case = name.ends_with(".citext");
            column.is_padded =
                name == "bpchar" || name.starts_with("character(") && name.ends_with(')');
            let Some(domain) = self.domains.get(name) else {
                continue;
            };
            if let Some(own) = &domain.column {
                column.required |= own.required;
                column.default = column.default.take().or(own.default.clone());
                column.collation = column.collation.take().or(own.collation.clone());
            }
            for mut check in domain.constraints.iter().cloned() {
                // Several columns of a table can have the domain.
                check.name = check.name.map(|name| format!("{}_{name}", column.name));
                if let Rule::Check { value, .. } = &mut check.rule {
                    *value = Some(column.name.clone());
                    checks.push(check);
                }
            }
        }
        checks
    }
}

impl SourceDialect for Dialect {
    fn syntax(&self) -> RowSyntax {
        SYNTAX
    }

    fn kind(&self, sql: &str) -> TypeKind {
        let (element, brackets) = sql.split_at(sql.strip_suffix("[]").map_or(sql.len(), str::len));
        let base = self.bases(element).last().unwrap_or(element);
        if base.ends_with(".citext") && brackets.is_empty() {
            return TypeKind::TEXT;
        }
        types::declared(&Column {
            native_type: format!("{base}{brackets}"),
            labels: self.enums.get(base).cloned().unwrap_or_default(),
            ..Column::default()
        })
    }

    fn typed_literal(&self, text: &str, type_sql: &str) -> Option<Expression> {
        // The value of such a type is the number of an object, and its text is the name.
        if type_sql.starts_with("reg") {
            return None;
        }
        let text = if type_sql == "bpchar" {
            text.trim_end_matches(' ')
        } else {
            text
        };
        let (mut field, mut buffer) = (Vec::new(), Vec::new());
        SYNTAX.encode(Some(&rows::Value::text(text)), &mut field);
        let value = SYNTAX.read(&field, &self.kind(type_sql), &mut buffer);
        Constant::new(value.ok()?).map(Expression::Constant)
    }

    fn call(&self, name: &str, mut arguments: Vec<Expression>) -> Option<Expression> {
        let is_utc = |zone: &Expression| {
            zone.as_text()
                .is_some_and(|z| z.eq_ignore_ascii_case("utc"))
        };
        let own = name.rsplit('.').next()?;
        Some(match (name, &arguments[..]) {
            ("now" | "transaction_timestamp" | "statement_timestamp" | "clock_timestamp", []) => {
                Expression::Now(Clock::Timestamp)
            }
            ("timezone", [zone, Expression::Now(Clock::Timestamp)]) if is_utc(zone) => {
                arguments.pop()?
            }
            ("date_trunc", [unit, Expression::Now(Clock::Timestamp)])
                if unit.as_text().is_some_and(|unit| unit.contains("second")) =>
            {
                arguments.pop()?
            }
            ("date_part", [unit, Expression::Now(Clock::Timestamp)])
            | ("extract", [Expression::Now(Clock::Timestamp), unit])
                if unit.as_text() == Some("epoch") =>
            {
                Expression::Now(Clock::Seconds)
            }
            ("floor", [Expression::Now(Clock::Seconds)]) => arguments.pop()?,
            ("+" | "-", [_, span]) => Expression::Moment {
                shift_s: seconds(span.as_text()?)? * if name == "+" { 1 } else { -1 },
                format: None,
            },
            (_, []) if UUID_FUNCTIONS.contains(&own) => Expression::RandomUuid,
            ("json_build_object" | "jsonb_build_object", []) => {
                Expression::Constant(Constant::Json("{}".to_owned()))
            }
            ("json_build_array" | "jsonb_build_array", []) => {
                Expression::Constant(Constant::Json("[]".to_owned()))
            }
            ("least", values) => Expression::extreme(Operator::LessOrEqual, values, true)?,
            ("greatest", values) => Expression::extreme(Operator::GreaterOrEqual, values, true)?,
            ("strpos" | "position", _) => Expression::Call(Function::Position, arguments),
            ("left", [_, _]) => {
                arguments.insert(1, Expression::Constant(Constant::Integer(1)));
                Expression::Call(Function::Substring, arguments)
            }
            ("starts_with", [_, start]) => {
                let start = start.as_text()?.chars().map(Wildcard::Exactly);
                let pattern = start.chain([Wildcard::AnyText]).collect();
                Expression::Like {
                    text: arguments.swap_remove(0).into(),
                    pattern,
                    ignores_case: false,
                }
            }
            ("length", _) => Expression::Call(Function::Length, arguments),
            ("btrim", _) => Expression::Call(Function::Trim, arguments),
            _ => return None,
        })
    }

    fn pattern_operator(&self, operator: &str) -> Option<PatternSyntax> {
        matches!(operator, "LIKE" | "ILIKE").then(|| PatternSyntax {
            any_character: '_',
            any_text: '%',
            escape: Some('\\'),
            set: None,
            ignores_case: operator == "ILIKE",
        })
    }

    fn has_bare_texts(&self) -> bool {
        false
    }

    fn orders_bytes(&self, collation: &str) -> bool {
        ["C", "POSIX", "ucs_basic"].contains(&collation)
    }
}

/// Parses an interval such as `3 days` or `1 day 02:30:00`. Months and years have no fixed length.
fn seconds(interval: &str) -> Option<i64> {
    let number = |text: &str| text.parse::<u32>().ok().map(i64::from);
    let (days, time) = match Vec::from_iter(interval.split(' '))[..] {
        [time] => ("0", time),
        [days, "day" | "days"] => (days, "0:0:0"),
        [days, "day" | "days", time] => (days, time),
        _ => return None,
    };
    let [hours, minutes, seconds] = <[&str; 3]>::try_from(Vec::from_iter(time.split(':'))).ok()?;
    Some(((number(days)? * 24 + number(hours)?) * 60 + number(minutes)?) * 60 + number(seconds)?)
}
