//! The register of exportable data describes the tables that each plan delivers. Homes without such plans get no finding.

use std::collections::BTreeMap;

use super::{Check, ForTenants};
use crate::{
    Finding, Plan, Status,
    evidence::Evidence,
    quote,
    register::{Register, Table},
    text::{Message, Value, message},
};

pub(crate) const CHECK: Check = Check {
    id: "portability-register",
    criteria: &[
        "data-act-categories",
        "data-act-register",
        "data-act-export",
    ],
    tenants: ForTenants::AtServer,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let plans = evidence.inputs.plans.iter().filter(|plan| plan.delivers);
    let logged = evidence.log.register;
    let register = logged.map(|(_, digest)| Register::read(evidence.inputs.home, &digest));
    let recorded = match logged {
        Some((entry, _)) => message!("register.recorded", entry = entry.seq, time = entry.time),
        None => message!("register.never"),
    };
    let finding = |plan: &Plan| {
        let finding = match &register {
            None => outdated(evidence, message!("register.missing")),
            Some(Err(_)) => outdated(evidence, message!("register.lost")),
            Some(Ok(register)) => compare(evidence, register, plan),
        };
        finding.about(&plan.name).because([recorded.clone()])
    };
    plans.map(finding).collect()
}

fn compare(evidence: &Evidence<'_>, register: &Register, plan: &Plan) -> Finding {
    let described = register.plans.iter().find(|one| one.name == plan.name);
    let differences = match (described, &plan.tables) {
        (Some(described), Some(delivered)) => differences(&described.tables, delivered),
        (None, _) => vec![message!(
            "register.no-plan",
            plan = Value::Text(plan.name.clone())
        )],
        (_, None) => {
            let run = evidence.command(format!("run {}", quote(&plan.name)));
            return Finding::new(Status::NotChecked, message!("register.unchecked"))
                .fixed_by([run]);
        }
    };
    match differences.is_empty() {
        true => Finding::new(Status::Pass, message!("register.pass")),
        false => outdated(evidence, message!("register.outdated")).examples(differences),
    }
}

fn outdated(evidence: &Evidence<'_>, title: Message) -> Finding {
    Finding::new(Status::Fail, title)
        .fixed_by([evidence.command("tenant register register.html")])
        .note(message!("register.publish"))
}

fn differences(described: &[Table], delivered: &[Table]) -> Vec<Message> {
    let mut pairs = BTreeMap::<&str, [Option<&Table>; 2]>::new();
    for (side, tables) in [described, delivered].into_iter().enumerate() {
        for table in tables {
            pairs.entry(&table.name).or_default()[side] = Some(table);
        }
    }
    let difference = |(name, pair): (&str, [Option<&Table>; 2])| {
        let table = Value::Text(name.to_owned());
        match pair {
            [None, _] => Some(message!("register.added", table = table)),
            [_, None] => Some(message!("register.removed", table = table)),
            [old, new] => (old != new).then(|| message!("register.changed", table = table)),
        }
    };
    pairs.into_iter().filter_map(difference).collect()
}
