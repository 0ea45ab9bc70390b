//! Collects the statements that restore owners and privileges.

use crate::postgres::{client::Client, failure::Failure, script};

/// Maximum number of statements, and their maximum size in bytes. They must fit into the manifest.
const STATEMENTS_MAX: usize = 100_000;
const SIZE_MAX: usize = 8 << 20;

/// Query for the statements of large objects. There can be millions, so each statement covers a run of objects with the
/// same owner and privileges. Setting an owner takes a lock, so it is skipped where it changes nothing.
const LARGE_OBJECTS: &str = "
    WITH run AS (
        SELECT min(oid) AS first, max(oid) AS last, lomowner, acl FROM (
            SELECT oid, lomowner, lomacl::text AS acl, row_number() OVER (ORDER BY oid)
                - row_number() OVER (PARTITION BY lomowner, lomacl::text ORDER BY oid) AS number
            FROM pg_largeobject_metadata) numbered
        GROUP BY lomowner, acl, number
    )
    SELECT format('DO %L;', format('DECLARE o oid; BEGIN FOR o IN SELECT oid FROM pg_largeobject_metadata '
        'WHERE oid BETWEEN %s AND %s%s LOOP EXECUTE %L || o || %L; END LOOP; END', first, last, needed, head, tail))
    FROM run, LATERAL (
        SELECT 'ALTER LARGE OBJECT ' AS head, format(' OWNER TO %I', pg_get_userbyid(lomowner)) AS tail,
            format(' AND pg_get_userbyid(lomowner) <> %L', pg_get_userbyid(lomowner)) AS needed
        UNION ALL
        SELECT format('GRANT %s ON LARGE OBJECT ', privilege_type),
            ' TO ' || CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END
            || CASE WHEN is_grantable THEN ' WITH GRANT OPTION' ELSE '' END, ''
        FROM aclexplode(acl::aclitem[]) WHERE grantee <> lomowner) change
    ORDER BY first, head, tail";

/// Returns the statements for the objects in `schema`, which `pg_dump` wrote, and for large objects. Returns `None` if
/// there are too many.
pub(super) fn read(client: &mut Client, schema: &str) -> Result<Option<Vec<String>>, Failure> {
    let statements = script::statements(schema.as_bytes()).map_err(Failure::plain)?;
    let statements = statements.into_iter().map(|range| &schema[range]);
    let mut grants: Vec<String> = statements
        .filter(|sql| is_grant(sql))
        .map(str::to_owned)
        .collect();
    // Schemas first: a new owner needs the right to create objects in them.
    grants.sort_by_key(|sql| !sql.starts_with("ALTER SCHEMA ") && !sql.contains(" ON SCHEMA "));
    grants.extend(client.values(&format!("{LARGE_OBJECTS} LIMIT {}", STATEMENTS_MAX + 1))?);
    let size: usize = grants.iter().map(String::len).sum();
    Ok((grants.len() <= STATEMENTS_MAX && size <= SIZE_MAX).then_some(grants))
}

fn is_grant(sql: &str) -> bool {
    let words = script::words(sql.as_bytes());
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    matches!(
        words[..],
        ["grant" | "revoke", ..]
            | ["alter", "default", "privileges", ..]
            | ["alter", .., "owner", "to", _]
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_key_words_in_names_and_texts() {
        assert!(is_grant("ALTER TABLE a.b OWNER TO \"two words\";"));
        assert!(is_grant("REVOKE ALL ON SCHEMA a FROM b;"));
        assert!(!is_grant(
            "ALTER TABLE a ALTER b SET DEFAULT ' OWNER TO c';"
        ));
        assert!(!is_grant("ALTER SEQUENCE a OWNED BY b.\" OWNER TO c\";"));
    }
}
