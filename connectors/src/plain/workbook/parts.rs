//! The files of a workbook other than its sheets.

use std::io::{self, Write};

use super::{
    Sheet,
    archive::Archive,
    style,
    xml::{DECLARATION, MAIN, put, put_text},
};

const PACKAGE: &str = "http://schemas.openxmlformats.org/package/2006";
const RELATIONS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
const MEDIA_TYPE: &str = "application/vnd.openxmlformats-officedocument.spreadsheetml";

/// Returns the path of a sheet below `xl/`. The first sheet has the number 1.
pub(super) fn sheet_path(number: usize) -> String {
    format!("worksheets/sheet{number}.xml")
}

/// Writes the files that are the same in all workbooks. Programs recognise the format by the first files.
pub(super) fn write_first(archive: &mut Archive, out: &mut dyn Write) -> io::Result<()> {
    let root = relations([("officeDocument", "xl/workbook.xml".to_owned())].into_iter());
    write(archive, "_rels/.rels", &root, out)?;
    write(archive, "xl/styles.xml", &style::sheet(), out)
}

/// Writes the files that list the sheets.
pub(super) fn write_last(
    archive: &mut Archive,
    sheets: &[Sheet],
    out: &mut dyn Write,
) -> io::Result<()> {
    write(archive, "xl/workbook.xml", &workbook(sheets), out)?;
    let parts = || {
        let sheets = (1..=sheets.len()).map(|number| ("worksheet", sheet_path(number)));
        sheets.chain([("styles", "styles.xml".to_owned())])
    };
    write(
        archive,
        "xl/_rels/workbook.xml.rels",
        &relations(parts()),
        out,
    )?;
    write(archive, "[Content_Types].xml", &content_types(parts()), out)
}

fn write(archive: &mut Archive, path: &str, xml: &str, out: &mut dyn Write) -> io::Result<()> {
    archive.begin_file(path)?;
    archive.write(DECLARATION, out)?;
    archive.write(xml, out)
}

fn workbook(sheets: &[Sheet]) -> String {
    let mut xml = format!(r#"<workbook xmlns="{MAIN}" xmlns:r="{RELATIONS}">"#);
    xml.push_str("<bookViews><workbookView/></bookViews><sheets>");
    for (sheet, number) in sheets.iter().zip(1..) {
        xml.push_str(r#"<sheet name=""#);
        put_text(&mut xml, &sheet.name);
        put!(xml, r#"" sheetId="{number}" r:id="rId{number}"/>"#);
    }
    xml + "</sheets></workbook>"
}

/// Returns a list of references to files, each given by its kind and its path.
fn relations(parts: impl Iterator<Item = (&'static str, String)>) -> String {
    let mut xml = format!(r#"<Relationships xmlns="{PACKAGE}/relationships">"#);
    for ((kind, path), number) in parts.zip(1..) {
        put!(
            xml,
            r#"<Relationship Id="rId{number}" Type="{RELATIONS}/{kind}" Target="{path}"/>"#
        );
    }
    xml + "</Relationships>"
}

fn content_types(parts: impl Iterator<Item = (&'static str, String)>) -> String {
    let mut xml = format!(r#"<Types xmlns="{PACKAGE}/content-types">"#);
    xml.push_str(r#"<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>"#);
    xml.push_str(r#"<Default Extension="xml" ContentType="application/xml"/>"#);
    for (kind, path) in parts.chain([("sheet.main", "workbook.xml".to_owned())]) {
        put!(
            xml,
            r#"<Override PartName="/xl/{path}" ContentType="{MEDIA_TYPE}.{kind}+xml"/>"#
        );
    }
    xml + "</Types>"
}
