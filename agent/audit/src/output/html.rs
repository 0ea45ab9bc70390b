//! The report as one HTML file that loads nothing and runs nothing. A link switches between its languages.

use super::page::{Block, Body, Fact, Page, Section};
use crate::text::Text;

/// First bytes of every report.
pub const START: &str = "<!doctype html>\n<!-- souverain audit -->\n";

pub const STYLE: &str = include_str!("report.css");
/// Content security policy of a page that loads nothing and runs nothing.
pub const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src data:";

/// Returns the file. It shows the first page, and the second one after a click.
#[must_use]
pub fn render([first, second]: &[Page; 2]) -> String {
    format!(
        "{START}<html lang=\"{}\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
         <link rel=\"icon\" href=\"data:,\">\n<title>{}</title>\n<style>\n{STYLE}</style>\n</head>\n<body>\n<main>\n{}{}</main>\n</body>\n</html>\n",
        first.language.code(),
        escape(&first.title),
        page(first, second),
        page(second, first),
    )
}

fn page(page: &Page, other: &Page) -> String {
    let (code, other_code) = (page.language.code(), other.language.code());
    let sections = page.sections.iter().enumerate();
    let sections: String = sections
        .map(|(number, one)| section(one, &format!("{code}-{number}")))
        .collect();
    format!(
        "<article class=\"report\" id=\"{code}\" lang=\"{code}\">\n<header class=\"verdict\">\
         <a class=\"language\" href=\"#{other_code}\" lang=\"{other_code}\">{}</a><p class=\"kind\">{}</p><h1>{}</h1></header>\n{sections}</article>\n",
        other.language.say("format.language"),
        escape(&page.title),
        text(&page.verdict),
    )
}

fn section(section: &Section, id: &str) -> String {
    let count = section
        .count
        .map(|count| format!(" <span class=\"n\">{count}</span>"));
    let note = section
        .note
        .as_ref()
        .map(|note| format!("<p>{}</p>", text(note)));
    let mut content = body(&section.body, id);
    if let Some(label) = &section.collapsed {
        content = format!(
            "<details><summary>{}</summary>{content}</details>",
            escape(label)
        );
    }
    format!(
        "<section class=\"part\" aria-labelledby=\"{id}\">\n<header><h2 id=\"{id}\">{}{}</h2>{}</header>\n<div>{content}</div>\n</section>\n",
        escape(&section.title),
        count.unwrap_or_default(),
        note.unwrap_or_default(),
    )
}

fn body(body: &Body, id: &str) -> String {
    match body {
        Body::Sentence(sentence) => format!("<p class=\"empty\">{}</p>", text(sentence)),
        Body::Facts(list) => facts(list),
        Body::Changes(lines) => {
            let items = each(lines, |line| {
                format!(
                    "<li><span class=\"st {}\">{}{}</span><span>{}</span></li>\n",
                    line.look,
                    icon(line.look),
                    escape(&line.label),
                    text(&line.text)
                )
            });
            format!("<ul class=\"changes\">\n{items}</ul>")
        }
        Body::Failures(failures) => each(failures.iter().zip(1..), |(failure, number)| {
            format!(
                "<article class=\"finding\"><h3><span class=\"no\">{number}</span> {}</h3>{}</article>\n",
                text(&failure.title),
                facts(&failure.facts)
            )
        }),
        Body::Table { head, rows } => {
            let head = each(head, |title| {
                format!("<th scope=\"col\">{}</th>", escape(title))
            });
            let rows = each(rows, |row| {
                let cells = each(row.iter().enumerate(), |(column, cell)| match column {
                    0 => format!("<th scope=\"row\">{}</th>", each(cell, block)),
                    _ => format!("<td>{}</td>", each(cell, block)),
                });
                format!("<tr>{cells}</tr>\n")
            });
            format!(
                "<table aria-labelledby=\"{id}\"><thead><tr>{head}</tr></thead><tbody>\n{rows}</tbody></table>"
            )
        }
    }
}

fn facts(facts: &[Fact]) -> String {
    let items = each(facts, |fact| {
        format!(
            "<dt>{}</dt><dd>{}</dd>\n",
            escape(&fact.term),
            each(&fact.blocks, block)
        )
    });
    format!("<dl class=\"facts\">\n{items}</dl>")
}

fn block(block: &Block) -> String {
    match block {
        Block::Text(sentence) => format!("<p>{}</p>", text(sentence)),
        Block::Detail(sentence) => format!("<p class=\"quiet\">{}</p>", text(sentence)),
        Block::Command(command) => {
            // Lines break between words, not after the hyphens of an option.
            let words: Vec<_> = command
                .split(' ')
                .map(|word| format!("<span>{}</span>", escape(word)))
                .collect();
            format!("<p class=\"cmd\"><code>{}</code></p>", words.join(" "))
        }
    }
}

fn icon(look: &str) -> String {
    let shape = match look {
        "bad" => {
            r#"<path fill="currentColor" fill-rule="evenodd" d="M0 0h14v14H0zM3.2 4.3 5.9 7 3.2 9.7l1.1 1.1L7 8.1l2.7 2.7 1.1-1.1L8.1 7l2.7-2.7-1.1-1.1L7 5.9 4.3 3.2z"/>"#
        }
        "ok" => {
            r#"<path d="M2.5 7.5l3 3 6-7" fill="none" stroke="currentColor" stroke-width="1.75"/>"#
        }
        _ => {
            r#"<circle cx="7" cy="7" r="5.5" fill="none" stroke="currentColor" stroke-width="1.5" stroke-dasharray="2.2 2.1"/>"#
        }
    };
    format!("<svg aria-hidden=\"true\" viewBox=\"0 0 14 14\">{shape}</svg>")
}

fn text(text: &Text) -> String {
    each(&text.0, |span| match span.is_code {
        true => format!("<code>{}</code>", escape(&span.text)),
        false => escape(&span.text),
    })
}

fn each<T>(items: impl IntoIterator<Item = T>, html: impl FnMut(T) -> String) -> String {
    items.into_iter().map(html).collect()
}

#[must_use]
pub fn escape(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}
