//! Tenant columns, their homonyms, and declared references.

use super::{export, query, with_database};

const ACCOUNTS: &str = "
    CREATE TABLE accounts (id INT PRIMARY KEY, account_id INT REFERENCES accounts);
    CREATE TABLE projects (id INT PRIMARY KEY, account_id INT NOT NULL REFERENCES accounts);
    INSERT INTO accounts (id) VALUES (1), (2); INSERT INTO projects VALUES (10, 1), (20, 2);";

#[test]
fn column_whose_foreign_key_leads_elsewhere_does_not_name_the_tenant() {
    let sandbox = with_database(
        "CREATE TABLE accounts (id INT PRIMARY KEY);
        CREATE TABLE users (id INT PRIMARY KEY, account_id INT REFERENCES accounts);
        CREATE TABLE oauth_accounts (id INT PRIMARY KEY, user_id INT NOT NULL REFERENCES users);
        CREATE TABLE oauth_tokens (account_id INT NOT NULL REFERENCES oauth_accounts, holder TEXT);
        INSERT INTO accounts VALUES (1), (2); INSERT INTO users VALUES (10, 1), (20, 2);
        INSERT INTO oauth_accounts VALUES (1, 20), (2, 10); INSERT INTO oauth_tokens VALUES (1, 'bert'), (2, 'ann')",
    );
    let tokens = |options| {
        let made = export(&sandbox, options);
        query(&sandbox, made, "SELECT holder FROM oauth_tokens")
    };
    export(&sandbox, "--tenant account_id=1 --map bare.toml").failed(
        2,
        "`--tenant accounts.id=1` or `--tenant oauth_accounts.id=1`",
    );
    assert!(sandbox.snapshot_cids().is_empty());
    assert_eq!(tokens("--tenant accounts.id=1 --map bare.toml"), "ann");
    sandbox.write("map.toml", "tenant = 'accounts.id'");
    assert_eq!(tokens("--tenant account_id=1 --map map.toml"), "ann");
    let majority = "CREATE TABLE notes (account_id INT REFERENCES accounts)";
    sandbox.sqlite("a.db", majority);
    assert_eq!(tokens("--tenant account_id=1 --map bare.toml"), "ann");
    sandbox.sqlite("a.db", "CREATE TABLE oauth_grants (account_id INT)");
    export(&sandbox, "--tenant account_id=1 --map bare.toml")
        .failed(2, "it can refer to accounts.id or oauth_accounts.id");
}

#[test]
fn foreign_key_outranks_a_name_without_a_constraint() {
    let sandbox = with_database(&format!(
        "{ACCOUNTS}
        CREATE TABLE charges (id INT, account_id TEXT, project_id INT REFERENCES projects);
        INSERT INTO charges VALUES (1, 'acct_a', 10), (2, 'acct_b', 20);
        CREATE TABLE payments (id INT, account_id INT, project_id INT REFERENCES projects);
        INSERT INTO payments VALUES (1, 2, 10), (2, 1, 20);
        CREATE TABLE boards (id INT, account_id INT, owner_account_id INT REFERENCES accounts);
        INSERT INTO boards VALUES (1, 77, 1), (2, 78, 2)"
    ));
    export(
        &sandbox,
        "--tenant account_id=1 --map bare.toml --foreign-rows unlink",
    )
    .failed(1, "refers to projects id=20 of another tenant");
    sandbox.write("map.toml", "not-tenant = ['payments.account_id']");
    for tenant in ["account_id", "accounts.id"] {
        let made = export(&sandbox, &format!("--tenant {tenant}=1 --map map.toml"));
        let ids = ["accounts", "charges", "payments", "boards"]
            .map(|table| format!("SELECT id FROM {table};"));
        assert_eq!(query(&sandbox, made, &ids.concat()), "1 1 1 1");
    }
}

#[test]
fn row_that_a_declared_reference_gives_to_two_tenants_is_withheld() {
    let sandbox = with_database(&format!(
        "{ACCOUNTS}
        CREATE TABLE links (id INT, source INT REFERENCES projects, target INT);
        INSERT INTO links VALUES (1, 10, 20), (2, 20, 10)"
    ));
    let map = "shared = []\n[[reference]]\nfrom = 'links.target'\nto = 'projects.id'\n";
    let options = "--tenant accounts.id=1 --map map.toml --foreign-rows unlink";
    sandbox.write("map.toml", map);
    let made = export(&sandbox, options);
    made.assert_stderr_has("rows of links that are withheld because they have two tenants");
    assert_eq!(query(&sandbox, made, "SELECT * FROM links"), "");
    for (key, rows) in [("owned = false", "1|10|"), ("joint = true", "1|10| 2||10")] {
        sandbox.write("map.toml", format!("{map}{key}"));
        let made = export(&sandbox, options);
        assert_eq!(query(&sandbox, made, "SELECT * FROM links"), rows);
    }
}

#[test]
fn recipes_of_the_manual_give_no_warning() {
    let sandbox = with_database(
        "CREATE TABLE users (id INT PRIMARY KEY, org_id INT); INSERT INTO users VALUES (1, 1), (2, 2);
        CREATE TABLE orders (id INT PRIMARY KEY, shop INT, number INT, org_id INT, UNIQUE (shop, number));
        INSERT INTO orders VALUES (1, 1, 1, 1), (2, 1, 2, 2);
        CREATE TABLE lines (shop INT, order_number INT); INSERT INTO lines VALUES (1, 1), (1, 2);
        CREATE TABLE comments (subject_id INT, subject_type TEXT); INSERT INTO comments VALUES (1, 'Order'), (2, 'Order');
        CREATE TABLE events (payload TEXT); INSERT INTO events VALUES ('{\"orders\": [{\"id\": 1}]}');
        CREATE TABLE blobs (id INT PRIMARY KEY); INSERT INTO blobs VALUES (1), (2), (3);
        CREATE TABLE variants (id INTEGER PRIMARY KEY, blob_id INT NOT NULL REFERENCES blobs);
        WITH RECURSIVE n (n) AS (SELECT 1 UNION SELECT n + 1 FROM n WHERE n < 2200) INSERT INTO variants SELECT n, 2 + n % 2 FROM n;
        CREATE TABLE files (user_id INT, reviewed_by INT, blob_id INT REFERENCES blobs);
        INSERT INTO files VALUES (1, 1, 1), (1, NULL, 2), (2, 2, 3)",
    );
    let map = "reference = [
        { from = 'files.user_id', to = 'users.id' },
        { from = ['lines.shop', 'lines.order_number'], to = ['orders.shop', 'orders.number'] },
        { from = 'comments.subject_id', to = 'orders.id', when = { subject_type = 'Order' } },
        { from = 'events.payload', path = '$.orders[*].id', to = 'orders.id' },
        { from = 'files.reviewed_by', to = 'users.id', owned = false },
        { from = 'blobs.id', to = 'variants.blob_id' }]";
    sandbox.write("map.toml", map);
    let made = export(&sandbox, "--tenant org_id=1 --map map.toml");
    assert!(!made.stderr.contains("Warning"), "{made:?}");
    let variants = "SELECT blob_id, count(*) FROM variants GROUP BY 1";
    assert_eq!(query(&sandbox, made, variants), "2|1100");
}

#[test]
fn translation_leaves_all_unlinked_tables_undecided_but_those_of_frameworks() {
    let lookups: String = (0..40)
        .map(|number| format!("CREATE TABLE lookup_{number} (id INT);"))
        .collect();
    let sandbox = with_database(&format!(
        "{ACCOUNTS}{lookups}
        CREATE TABLE schema_migrations (version TEXT); INSERT INTO schema_migrations VALUES ('7');
        CREATE TABLE django_session (session_key TEXT); INSERT INTO django_session VALUES ('key')"
    ));
    let bare = "--tenant account_id=1 --map bare.toml";
    export(&sandbox, bare).failed(2, "40 problems");
    let made = export(&sandbox, &format!("{bare} --exclude-table lookup_*"));
    let rows = "SELECT * FROM schema_migrations; SELECT * FROM django_session";
    assert_eq!(query(&sandbox, made, rows), "7");
}
