use protocol::manifest::{Column, Engine, TableKeys};
use tables::{
    convert::Blueprint,
    database::Database,
    in_memory::MemoryDatabase,
    rows::{RowCodec, TableDescription, Value, ValueKind},
};

use crate::{
    json, postgres,
    sqlite::{self, Encoding},
};

proptest::proptest! {
    #[test]
    fn values_survive_each_syntax(text in "[a'\",\\\\N\\x00-\\x0f{é]*", integer: i64, real in -1e300..1e300_f64) {
        let columns = ["a,'", "b", "c", "d"].map(|name| Column { name: name.into(), ..Column::default() });
        let table = TableDescription { name: "t".into(), columns: columns.into(), keys: TableKeys::default() };
        let number = |text: String| Some(Value::new(ValueKind::Number, text));
        let values = [Some(Value::text(&text)), None, number(integer.to_string()), number(format!("{real:?}"))];
        for syntax in [postgres::syntax::SYNTAX, sqlite::syntax::of(Encoding::Utf8), sqlite::syntax::of(Encoding::Utf16be), json::syntax::SYNTAX] {
            let (codec, mut line, mut fields) = (RowCodec::new(syntax, &table), Vec::new(), Vec::new());
            codec.begin_row(&mut line);
            for (column, value) in values.iter().enumerate() {
                codec.write_value(column, value.as_ref(), &mut line);
            }
            codec.end_row(&mut line);
            codec.split(&line, &mut fields).unwrap();
            for (field, value) in fields.into_iter().zip(values.clone()) {
                assert_eq!(codec.decode(&line[field]).unwrap().map(|found| found.text), value.map(|value| value.text));
            }
        }
    }
}

fn database(engine: &'static str, sql: &str) -> MemoryDatabase {
    let engine = Engine::named(engine);
    let syntax = crate::of(&engine).unwrap().syntax().unwrap();
    MemoryDatabase::new(engine, syntax, sql).unwrap()
}

#[test]
fn each_grammar_gives_the_same_columns_and_keys() {
    for (engine, sql) in [
        ("sqlite", "CREATE TABLE only (key PRIMARY KEY DESC, period REFERENCES p (x) ON DELETE SET DEFAULT NOT NULL DEFAULT -1);
            CREATE UNIQUE INDEX u ON only (period COLLATE nocase, KEY);\n"),
        ("postgres", "CREATE TABLE public.t (key integer, period integer DEFAULT -1 NOT NULL, NOT NULL inherited);
            ALTER TABLE ONLY public.t ADD CONSTRAINT k PRIMARY KEY (key) INCLUDE (period);
            ALTER TABLE ONLY public.t ADD CONSTRAINT f FOREIGN KEY (period) REFERENCES public.p(x) ON DELETE SET NULL (period);
            CREATE UNIQUE INDEX u ON ONLY public.t USING btree (period int4_ops DESC, key);
            CREATE UNIQUE INDEX v ON public.t USING btree (period) WHERE (key > 0);\n"),
        ("mysql", "CREATE TABLE `t` (`key` int, `period` char(9) NOT NULL DEFAULT -1 COMMENT 'UNIQUE', PRIMARY KEY (`key`),
            UNIQUE KEY `u` (`period`(4) DESC,`key`), UNIQUE KEY `v` ((abs(`key`))), FULLTEXT KEY `w` (`period`),
            CONSTRAINT `f` FOREIGN KEY (`period`) REFERENCES `p` (`x`));\n"),
    ] {
        let database = database(engine, sql);
        let TableDescription { columns, keys, .. } = &database.description().tables[0];
        let columns = Vec::from_iter(columns.iter().map(|one| (&*one.name, one.required, one.default.as_deref())));
        assert_eq!(columns, [("key", false, None), ("period", true, Some("-1"))], "{engine}");
        assert_eq!(keys.primary, ["key"], "{engine}");
        assert_eq!(keys.unique, [["period", "key"]], "{engine}");
        assert_eq!(keys.foreign[0].columns, ["period"], "{engine}");
        assert_eq!(keys.foreign[0].references, ["x"], "{engine}");
    }
}

#[test]
fn conversion_takes_no_constraint_for_a_column() {
    let mut database = database(
        "postgres",
        "CREATE TABLE public.t (a integer, NOT NULL a);\n",
    );
    let converter = crate::of(&Engine::POSTGRES).unwrap().converter().unwrap();
    let schema = Blueprint::read(converter, &mut database).unwrap();
    assert_eq!(schema.tables[0].columns.len(), 1);
    assert_eq!(schema.left_out[0].name, "NOT NULL a");
}
