"""Prints the sheets of a workbook as JSON. A cell is None, text, a truth value, or a number with its format."""

import json
import re
import sys
import zipfile
from xml.etree import ElementTree

RELATION = "{http://schemas.openxmlformats.org/officeDocument/2006/relationships}id"


def unescape(text):
    return re.sub("_x([0-9A-Fa-f]{4})_", lambda found: chr(int(found[1], 16)), text or "")


def read_cell(cell, formats):
    assert cell.find("{*}f") is None, "a cell is a formula"
    if cell.get("t") == "inlineStr":
        return "".join(unescape(run.text) for run in cell.findall(".//{*}t"))
    value = cell.findtext("{*}v")
    if value is None:
        return ""
    if cell.get("t") == "b":
        return value == "1"
    return [float(value), formats[int(cell.get("s", 0))]]


def read_row(row, formats):
    cells = []
    for cell in row:
        column = 0
        for letter in cell.get("r").removesuffix(row.get("r")):
            column = 26 * column + ord(letter) - ord("A") + 1
        cells += [None] * (column - 1 - len(cells))
        cells.append(read_cell(cell, formats))
    return cells


def read_sheet(sheet, formats):
    return {
        "rows": [read_row(row, formats) for row in sheet.find("{*}sheetData")],
        "filters": [found.get("ref") for found in sheet.findall("{*}autoFilter")],
        "panes": [found.get("state") for found in sheet.findall(".//{*}pane")],
        "widths": [float(found.get("width")) for found in sheet.findall("{*}cols/*")],
    }


def read_workbook(path):
    with zipfile.ZipFile(path) as archive:
        files = {name: ElementTree.fromstring(archive.read(name)) for name in archive.namelist()}
    styles = files["xl/styles.xml"]
    codes = {code.get("numFmtId"): code.get("formatCode").replace("\\", "") for code in styles.findall("{*}numFmts/*")}
    formats = [codes.get(style.get("numFmtId"), "") for style in styles.find("{*}cellXfs")]
    parts = {part.get("Id"): files["xl/" + part.get("Target")] for part in files["xl/_rels/workbook.xml.rels"]}
    sheets = files["xl/workbook.xml"].find("{*}sheets")
    return {unescape(sheet.get("name")): read_sheet(parts[sheet.get(RELATION)], formats) for sheet in sheets}


print(json.dumps(read_workbook(sys.argv[1])))
