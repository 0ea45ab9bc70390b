//! The map of personal data classifies every table. There is one finding for each database.

use connectors::AllEngines;
use persons::Classification;

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::{Evidence, quote},
    text::{Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "subjects-map",
    criteria: &["gdpr-5", "gdpr-30", "gdpr-15", "gdpr-17"],
    tenants: ForTenants::AtServer,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let maps = match persons::classification(evidence.inputs.home, &AllEngines) {
        Ok(maps) => maps,
        Err(error) => {
            let cause = message!("evidence.error", error = error.to_string());
            return vec![
                Finding::new(Status::Fail, message!("map.unreadable"))
                    .because([cause])
                    .fixed_by([evidence.command("subject map DATABASE")]),
            ];
        }
    };
    if !maps.is_empty() {
        return maps
            .iter()
            .map(|map| classified(evidence, map).about(&map.database))
            .collect();
    }
    let plans = &evidence.inputs.plans;
    if evidence.inputs.is_hosted && plans.is_empty() {
        return vec![Finding::new(Status::NotChecked, message!("map.of-server"))];
    }
    let names = evidence.series.iter().map(|series| &series.name);
    let mut databases: Vec<_> = names
        .filter(|name| {
            let connector = name
                .split_once(':')
                .and_then(|(engine, _)| connectors::named(engine));
            connector.is_some_and(|connector| connector.dbms().is_some())
        })
        .map(quote)
        .collect();
    let coverages = || {
        evidence
            .exports()
            .map(|snapshot| snapshot.coverage.as_ref())
    };
    let mut engines = coverages().flatten().flat_map(|coverage| &coverage.engines);
    if databases.is_empty()
        && !plans.iter().any(|plan| plan.delivers)
        && !engines.any(|engine| {
            connectors::named(engine).is_none_or(|connector| connector.dbms().is_some())
        })
    {
        return vec![match coverages().all(|coverage| coverage.is_some()) {
            true => Finding::new(Status::NotApplicable, message!("map.no-database")),
            // The log does not say which kinds of sources an export had.
            false => Finding::new(Status::NotChecked, message!("map.none"))
                .fixed_by([evidence.command("subject map DATABASE")]),
        }];
    }
    databases.extend(databases.is_empty().then(|| "DATABASE".to_owned()));
    let commands = databases
        .iter()
        .map(|database| evidence.command(format!("subject map {database}")));
    vec![
        Finding::new(Status::Fail, message!("map.none"))
            .because([message!(
                "map.exported",
                names = Value::code(databases.join(", "))
            )])
            .fixed_by(commands),
    ]
}

fn classified(evidence: &Evidence<'_>, map: &Classification) -> Finding {
    let (database, command) = (
        Value::code(&map.database),
        evidence.command(format!("subject map {}", quote(&map.database))),
    );
    match &map.unclassified {
        Err(error) => Finding::new(Status::NotChecked, message!("map.unreachable"))
            .because([message!(
                "map.error",
                database = database,
                error = error.as_str()
            )])
            .fixed_by([command]),
        Ok(tables) if tables.is_empty() => Finding::new(Status::Pass, message!("map.pass"))
            .because([message!("map.tables", database = database, n = map.tables)]),
        Ok(tables) => {
            let others = tables.iter().filter(|table| !map.proposed.contains(table));
            let options: String = others
                .map(|table| format!(" --not-personal {}", quote(table)))
                .collect();
            Finding::new(Status::Fail, message!("map.fail"))
                .examples(tables.iter().map(|table| {
                    message!(
                        "map.table",
                        database = database.clone(),
                        table = Value::code(table)
                    )
                }))
                .fixed_by([command + &options])
                .note(message!("map.note", file = Value::path(&map.map)))
        }
    }
}
