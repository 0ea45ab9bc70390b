//! Finds the lines of a plan, or of one of its keys, in the text of the file.

use std::ops::Range;

use toml_edit::{Item, Table};

/// Returns the lines of a key in a table that was parsed from `text`, and the text without them.
///
/// A table has the comments between its lines, and those directly above its header. All other comments stay.
pub(super) fn cut(text: &str, parent: &Table, key: &str) -> (String, String) {
    let mut own = Vec::new();
    collect(text, parent, key, &mut own);
    own.sort_by_key(|lines| lines.start);
    let (mut taken, mut kept, mut position) = (String::new(), String::new(), 0);
    for lines in own {
        let gap = &text[position..lines.start.max(position)];
        match position > 0
            && gap
                .lines()
                .all(|line| is_comment(line) || line.trim().is_empty())
        {
            true => taken.push_str(gap),
            false => append(&mut kept, gap),
        }
        taken.push_str(&text[lines.start.max(position)..lines.end.max(position)]);
        position = lines.end.max(position);
    }
    append(&mut kept, &text[position..]);
    if position == text.len() && kept.ends_with("\n\n") {
        kept.pop();
    }
    (taken, kept)
}

/// Appends the text after a cut, without doubling the empty line before it.
fn append(kept: &mut String, rest: &str) {
    let is_separated = kept.is_empty() || kept.ends_with("\n\n");
    kept.push_str(
        rest.strip_prefix('\n')
            .filter(|_| is_separated)
            .unwrap_or(rest),
    );
}

fn collect(text: &str, parent: &Table, key: &str, own: &mut Vec<Range<usize>>) {
    let tables = match parent.get(key) {
        Some(Item::Table(table)) => vec![table],
        Some(Item::ArrayOfTables(tables)) => tables.iter().collect(),
        Some(Item::Value(value)) => {
            // A value begins in the line of its key.
            own.extend(value.span().map(|span| whole_lines(text, span)));
            return;
        }
        Some(Item::None) | None => return,
    };
    for table in tables {
        let has_header = !table.is_implicit() && !table.is_dotted();
        if let Some(span) = table.span().filter(|_| has_header) {
            let header = whole_lines(text, span.start..span.start);
            let above = text[..header.start].split_inclusive('\n').rev();
            let comments: usize = above
                .take_while(|line| is_comment(line))
                .map(str::len)
                .sum();
            own.push(header.start - comments..header.end);
        }
        table
            .iter()
            .for_each(|(key, _)| collect(text, table, key, own));
    }
}

fn whole_lines(text: &str, span: Range<usize>) -> Range<usize> {
    let start = text[..span.start].rfind('\n').map_or(0, |end| end + 1);
    let end = text[span.end..].find('\n');
    start..end.map_or(text.len(), |end| span.end + end + 1)
}

fn is_comment(line: &str) -> bool {
    // The last line of a script in triple quotes can begin with `#` too.
    line.trim_start().starts_with('#') && !line.contains("'''") && !line.contains("\"\"\"")
}

#[cfg(test)]
mod tests {
    use toml_edit::Document;

    use super::*;

    #[test]
    fn cuts_the_lines_of_one_plan_and_no_others() {
        for (text, taken, kept) in [
            ("[a]\nx = 1", "[a]\nx = 1", ""),
            ("[b]\n\n[a]\n", "[a]\n", "[b]\n"),
            (
                "# file\n\n# a\n[a] # 1\n# 2\nx = [\n  1,\n] # 3\n\n[[a.r]]\n\n# b\n[b]\n",
                "# a\n[a] # 1\n# 2\nx = [\n  1,\n] # 3\n\n[[a.r]]\n",
                "# file\n\n# b\n[b]\n",
            ),
            (
                "[a.v]\n\n[b]\n# off = 1\n\n[a]\nv2.k = 1\n",
                "[a.v]\n[a]\nv2.k = 1\n",
                "[b]\n# off = 1\n",
            ),
            (
                "a.x = 1\nb = {}\na.y = { z = 1 }\n",
                "a.x = 1\na.y = { z = 1 }\n",
                "b = {}\n",
            ),
            (
                "[b]\nx = '''\n# end'''\n[a]\n",
                "[a]\n",
                "[b]\nx = '''\n# end'''\n",
            ),
        ] {
            let document = Document::parse(text).expect(text);
            assert_eq!(
                cut(text, document.as_table(), "a"),
                (taken.into(), kept.into())
            );
        }
    }
}
