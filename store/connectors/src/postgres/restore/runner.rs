//! Runs single statements, and decides what a failure means: the end of the import, a warning, or a part that is left out.
//!
//! No failure leaves a table more open than it was in the source.

use std::collections::{BTreeMap, HashSet};

use snapshot::target::{Existing, ImportOptions, TargetError};

use super::{
    encoding::Encodings,
    existing, failed, objects,
    statement::{Kind, Statement, name},
};
use crate::postgres::{
    client::Client,
    failure::{Failure, code},
    name::{TableName, literal, quote},
    script,
};

/// Maximum number of statements in a warning.
const SHOWN_MAX: usize = 10;
/// Codes of the server's warnings that a GRANT or a REVOKE had no effect.
const WITHOUT_EFFECT: [&str; 2] = ["01006", "01007"];
const ROLES: &str = "SELECT rolname FROM pg_roles";

pub(super) struct Runner {
    options: ImportOptions,
    pub(super) encodings: Encodings,
    /// True if statements that fail are left out. After damaged rows, constraints can fail.
    pub(super) is_lenient: bool,
    /// Parts that were left out, each with the reason.
    pub(super) skipped: Vec<String>,
    pub(super) warnings: Vec<String>,
    /// Statements that need a role that does not exist, by the server's message.
    without_role: BTreeMap<String, Vec<String>>,
    pub(super) created_roles: Vec<String>,
    /// Objects that have their owner of the source.
    owned: HashSet<TableName>,
    /// Views and functions that would lend the rights of the importing role to those who may use them.
    closed: HashSet<TableName>,
}

impl Runner {
    pub(super) fn new(options: ImportOptions) -> Self {
        Self {
            options,
            encodings: Encodings::read(b""),
            is_lenient: options.keeps_going,
            skipped: Vec::new(),
            warnings: Vec::new(),
            without_role: BTreeMap::new(),
            created_roles: Vec::new(),
            owned: HashSet::new(),
            closed: HashSet::new(),
        }
    }

    /// Runs a statement of the schema, or with `is_grant` one of the owners and privileges.
    pub(super) fn run(
        &mut self,
        client: &mut Client,
        statement: &Statement,
        is_grant: bool,
    ) -> Result<(), TargetError> {
        let what = || format!("cannot run `{}`", statement.title());
        match self.try_run(client, statement, is_grant) {
            Ok(Ok(())) => Ok(()),
            Ok(Err(refusal)) => Err(failed(what())(
                self.with_advice(client, refusal, statement, is_grant),
            )),
            Err(failure) => Err(failed(what())(failure)),
        }
    }

    /// Adds to the hint of an error how to restore everything else.
    pub(super) fn offer_to_keep_going(&self, failure: Failure) -> Failure {
        let offer = match self.options.existing {
            _ if self.is_lenient => return failure,
            Existing::Replace => "into an empty database, `--keep-going` restores everything else",
            _ => "`--keep-going` restores everything else",
        };
        let hint = failure
            .hint()
            .map(|hint| format!("{hint}; "))
            .unwrap_or_default();
        failure.with_hint(format!("{hint}nothing was restored; {offer}"))
    }

    fn with_advice(
        &self,
        client: &Client,
        failure: Failure,
        statement: &Statement,
        is_grant: bool,
    ) -> Failure {
        let advice = match statement.kind {
            _ if !failure.is(&[code::INSUFFICIENT_PRIVILEGE]) => None,
            _ if is_grant => {
                Some("import as a member of all roles that own objects, or leave out `--grants`")
            }
            Kind::CreateRole => {
                Some("a policy or a user mapping needs this role: let an administrator create it")
            }
            Kind::CreateExtension(_) => {
                Some("let an administrator create the extension in the target first")
            }
            _ => None,
        };
        let failure = self.encodings.explain(client.charset(), failure);
        self.offer_to_keep_going(advice.into_iter().fold(failure, Failure::with_hint))
    }

    /// The inner result has a refusal of the server that ends the import.
    fn try_run(
        &mut self,
        client: &mut Client,
        statement: &Statement,
        is_grant: bool,
    ) -> Result<Result<(), Failure>, Failure> {
        let Statement {
            sql, kind, object, ..
        } = statement;
        if *kind == Kind::Grant
            && object
                .as_ref()
                .is_some_and(|name| self.closed.contains(name))
        {
            let why = "the object would lend the rights of the importing role, which owns it";
            self.skipped.push(format!("{sql:.160}: {why}"));
            return Ok(Ok(()));
        }
        let roles: Option<Vec<String>> = (*kind == Kind::CreateRole)
            .then(|| client.values(ROLES))
            .transpose()?;
        let may_fail = matches!(
            kind,
            Kind::Comment | Kind::CreateSchema | Kind::SequenceValue { .. }
        ) || statement.starts_with("comment");
        let outcome = match self.is_lenient || is_grant || may_fail {
            true => client.attempt(sql)?,
            false => client.execute(sql),
        };
        match outcome {
            Err(failure) if !client.is_usable() => return Err(failure),
            Err(failure) => return self.handle(client, statement, is_grant, failure),
            Ok(()) => {}
        }
        if let Some(notice) = client
            .notices()
            .iter()
            .find(|n| WITHOUT_EFFECT.contains(&&*n.code))
        {
            self.warnings
                .push(format!("{}: {sql:.160}", notice.message));
        }
        if *kind == Kind::Owner {
            self.owned.extend(object.clone());
        }
        if let Some(known) = roles {
            let now: Vec<String> = client.values(&format!(
                "{ROLES} WHERE strpos({}, rolname) > 0",
                literal(&statement.title().replace("\"\"", "\""))
            ))?;
            self.created_roles
                .extend(now.into_iter().filter(|role| !known.contains(role)));
        }
        Ok(Ok(()))
    }

    fn handle(
        &mut self,
        client: &mut Client,
        statement: &Statement,
        is_grant: bool,
        failure: Failure,
    ) -> Result<Result<(), Failure>, Failure> {
        let title = statement.title();
        let is_denied = failure.is(&[code::INSUFFICIENT_PRIVILEGE]);
        match (&statement.kind, &statement.object) {
            // An administrator has made the schema, often for an extension.
            (Kind::CreateSchema, _) if failure.is(&[code::DUPLICATE_SCHEMA]) => return Ok(Ok(())),
            _ if statement.starts_with("comment") => {
                if !has_same_comment(client, statement)? {
                    self.warnings
                        .push(format!("`{title}` was left out: {failure}"));
                }
                return Ok(Ok(()));
            }
            // The role owns all sequences but those of an administrator's extension.
            (Kind::SequenceValue { is_called, .. }, _) if is_denied => {
                self.warnings
                    .extend(is_called.then(|| format!("{title} was left out: {failure}")));
                return Ok(Ok(()));
            }
            (Kind::Owner, Some(object)) if self.options.keeps_going => {
                self.close(client, object)?
            }
            _ => {}
        }
        if is_grant && failure.is(&[code::UNDEFINED_OBJECT]) {
            let statements = self.without_role.entry(failure.to_string()).or_default();
            statements.push(statement.sql.clone());
            return Ok(Ok(()));
        }
        if !self.is_lenient {
            return Ok(Err(failure));
        }
        let mut line = format!("{title}: {failure}");
        match (&statement.kind, &statement.object) {
            (Kind::RowSecurity, _) if !failure.is_missing_table() => return Ok(Err(failure)),
            (Kind::RestrictivePolicy(name), Some(table)) if exists(client, table)? => {
                let (name, table) = (quote(name), table.quoted());
                client.execute(&format!(
                    "CREATE POLICY {name} ON {table} AS RESTRICTIVE USING (false)"
                ))?;
                line.push_str("; a policy of this name now hides all rows");
            }
            _ => {}
        }
        self.skipped.push(line);
        Ok(Ok(()))
    }

    /// Keeps other roles away from an object that reads tables with the rights of its owner.
    fn close(&mut self, client: &mut Client, object: &TableName) -> Result<(), Failure> {
        let (schema, name) = (objects::schema_id(&object.schema), literal(&object.table));
        let statements: Vec<String> = client.values(&format!(
            "SELECT '' FROM pg_class WHERE relnamespace = {schema} AND relname = {name} AND relkind IN ('v', 'm')
             UNION ALL SELECT format('REVOKE ALL ON ROUTINE %s FROM PUBLIC;', oid::regprocedure) FROM pg_proc
             WHERE pronamespace = {schema} AND proname = {name} AND prosecdef AND pg_has_role(proowner, 'USAGE')"
        ))?;
        if !statements.is_empty() {
            self.closed.insert(object.clone());
        }
        client.execute(&statements.concat())
    }

    /// Fills a materialized view, which the server does with the rights of its owner. A failure is a warning.
    pub(super) fn refresh(
        &mut self,
        client: &mut Client,
        statement: &Statement,
    ) -> Result<(), Failure> {
        let Some(view) = &statement.object else {
            return client.execute(&statement.sql);
        };
        let is_owned = self.owned.contains(view);
        let has_policies = "SELECT EXISTS (SELECT FROM pg_class WHERE relrowsecurity)";
        let outcome = if self.options.restores_grants && !is_owned && client.value(has_policies)? {
            Err(Failure::plain(
                "it lacks its owner, so it could show rows that a policy hides from that role",
            ))
        } else {
            // Another role than the owner must not see a part of the rows in silence.
            client.attempt(&format!(
                "SET LOCAL lc_monetary TO DEFAULT; SET LOCAL row_security = {is_owned}; {}",
                statement.sql
            ))?
        };
        self.warnings.extend(outcome.err().map(|failure| {
            format!("materialized view {view} cannot be refreshed, and stays empty: {failure}; run REFRESH MATERIALIZED VIEW to fill it")
        }));
        Ok(())
    }

    /// Warns if the target gives privileges on each new object, which `--grants` does not take back. `only_in` names the schemas that
    /// count, if others are replaced.
    pub(super) fn warn_of_default_privileges(
        &mut self,
        client: &mut Client,
        only_in: Option<Vec<&String>>,
    ) -> Result<(), Failure> {
        let schemas = only_in
            .iter()
            .flatten()
            .map(|name| format!(", {}", objects::schema_id(name)));
        let grantees: Option<String> = client.value(&format!(
            "SELECT string_agg(DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, ', ')
             FROM pg_default_acl, aclexplode(defaclacl)
             WHERE {} AND pg_get_userbyid(defaclrole) = current_user AND ({} OR defaclnamespace IN (0{}))
                AND grantee <> defaclrole AND (grantee <> 0 OR defaclobjtype NOT IN ('f', 'T'))",
            self.options.restores_grants,
            only_in.is_none(),
            schemas.collect::<String>()
        ))?;
        self.warnings.extend(grantees.map(|grantees| {
            format!("default privileges of the target (see `\\ddp` in psql) open restored objects to {grantees}, whatever the source allowed")
        }));
        Ok(())
    }

    pub(super) fn take_warnings(&mut self) -> Vec<String> {
        let created = self.created_roles.iter().map(|role| {
            format!("created role {role}, without login and without members, because a policy or a user mapping names it")
        });
        let without_role = self
            .without_role
            .iter()
            .map(|(cause, skipped)| without_role(cause, skipped));
        created
            .chain(without_role)
            .chain(std::mem::take(&mut self.warnings))
            .collect()
    }
}

fn exists(client: &mut Client, table: &TableName) -> Result<bool, Failure> {
    client.value(&format!("SELECT {} IS NOT NULL", existing::id(table)))
}

/// Returns true if an extension or a schema already has the comment that a statement would give it.
fn has_same_comment(client: &mut Client, statement: &Statement) -> Result<bool, Failure> {
    let tokens: Vec<_> = script::tokens(&statement.sql).collect();
    let [_, _, (_, kind), object, _, (_, comment), _] = &tokens[..] else {
        return Ok(false);
    };
    let (catalog, column) = match *kind {
        "EXTENSION" => ("pg_extension", "extname"),
        "SCHEMA" => ("pg_namespace", "nspname"),
        _ => return Ok(false),
    };
    let known: Option<Option<String>> = client.optional(&format!(
        "SELECT obj_description(oid, '{catalog}') FROM {catalog} WHERE {column} = {}",
        literal(&name(object).unwrap_or_default())
    ))?;
    // Another message reports an object that is missing.
    Ok(known.is_none_or(|known| known.is_some_and(|text| literal(&text) == *comment)))
}

fn without_role(cause: &str, skipped: &[String]) -> String {
    let shown = &skipped[..skipped.len().min(SHOWN_MAX)];
    let mut text = format!("{cause}; not restored: {}", shown.join(" "));
    if skipped.len() > shown.len() {
        text.push_str(&format!(" and {} more.", skipped.len() - shown.len()));
    }
    if cause.starts_with("role ") && skipped.iter().any(|sql| sql.contains(" OWNER TO ")) {
        text.push_str(" The importing role owns these objects, and SECURITY DEFINER functions among them have its rights");
    }
    text
}
