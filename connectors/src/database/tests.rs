use protocol::manifest::{Column, TableKeys};
use tables::rows::{RowCodec, TableDescription, Value, ValueKind};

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
