"""Changes a tiny workspace, and compares it with its listing. Cargo and rustdoc are the real ones."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from . import listing, rust, rustdoc

MANIFESTS = {
    ".": '[workspace]\nresolver = "3"\nmembers = ["top", "low"]',
    "top": '[package]\nname = "top"\nedition = "2024"\n[dependencies]\nlow = { path = "../low", package = "tiny-low" }',
    "low": '[package]\nname = "tiny-low"\nedition = "2024"',
}
# Each case has its code before and after. It is a module of the guarded crate; what follows `|` is the module `other` of a second crate.
BREAKS = {
    "removed_function": ("pub fn f() {}", "fn f() {}"),
    "parameter_type": ("pub fn f(_: u8) {}", "pub fn f(_: u16) {}"),
    "new_argument": ("pub fn f() {}", "pub fn f(_: u8) {}"),
    "result_type": ("pub fn f() -> Option<u8> { None }", "pub fn f() -> Option<i8> { None }"),
    "new_bound": ("pub fn f<T>(_: T) {}", "pub fn f<T: Send>(_: T) {}"),
    "callback": ("pub fn f(_: &dyn Fn(u8)) {}", "pub fn f(_: &dyn Fn(i8)) {}"),
    "now_async": ("pub fn f() {}", "pub async fn f() {}"),
    "new_field": ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }"),
    "new_private_field": ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }"),
    "new_variant": ("pub enum E { A }", "pub enum E { A, B }"),
    "field_in_variant": ("#[non_exhaustive] pub enum E { A(u8) }", "#[non_exhaustive] pub enum E { A(u8, u8) }"),
    "now_non_exhaustive": ("pub struct S;", "#[non_exhaustive] pub struct S;"),
    "lost_trait": ("#[derive(Clone)] pub struct S;", "pub struct S;"),
    "lost_send": ("pub struct S(u8);", "pub struct S(std::rc::Rc<u8>);"),
    "receiver": ("pub struct S; impl S { pub fn f(&self) {} }", "pub struct S; impl S { pub fn f(&mut self) {} }"),
    "required_method": ("pub trait T {}", "pub trait T { fn f(&self); }"),
    "removed_reexport": ("pub use std::time::Duration;", ""),
    "reexported_method": ("pub use other::S; | pub struct S; impl S { pub fn f() {} }", "pub use other::S; | pub struct S;"),
    "alias_elsewhere": ("pub fn f(_: other::A) {} | pub type A = u8;", "pub fn f(_: other::A) {} | pub type A = i8;"),
    "grown_in_a_move": ("pub struct S(pub u8);", "pub use other::S; | pub struct S(pub u8, pub u8);"),
    "exposed_field": (
        "pub struct S(pub other::A); | pub struct A(pub B); pub struct B { pub exposed_field: u8 }",
        "pub struct S(pub other::A); | pub struct A(pub B); pub struct B { pub exposed_field: i8 }",
    ),
}
HARMLESS = {
    "new_items": ("pub struct S;", "#[derive(Clone)] pub struct S; impl S { pub fn f() {} } pub fn g() {}"),
    "open_struct": ("#[non_exhaustive] pub struct S {}", "#[non_exhaustive] pub struct S { pub a: u8 }"),
    "open_enum": ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B }"),
    "default_methods": ("pub trait T { fn f(&self); }", "pub trait T { fn f(&self) {} fn g(&self) {} }"),
    "spelling": ("pub fn f<T: Send>(a: &T, _: u8) {}", "pub type A = u8; pub fn f<'a, U>(b: &'a U, _: A) where U: Send {}"),
    "second_path": ("pub struct S; pub fn f(_: S) {}", "pub struct S; pub use S as A; pub fn f(_: A) {}"),
    "first_path": ("pub fn f(_: other::C) {} | pub struct C;", "pub use other::C; pub fn f(_: C) {} | pub struct C;"),
    "other_crate_grows": ("pub use other::E; | pub enum E { A } pub fn f() {}", "pub use other::E; | pub enum E { A, B }"),
    "moved_to_a_module": ("pub struct S; pub fn f(_: S) {}", "mod m { pub struct S; pub fn f(_: S) {} } pub use m::*;"),
    "moved_to_a_crate": (
        "pub mod m { pub struct S(pub u8); impl S { pub fn new() -> Self { S(0) } } }",
        "pub use other::m; | pub mod m { pub use super::n::S; } mod n { pub struct S(pub u8); impl S { pub fn new() -> S { S(0) } } }",
    ),
    "exposed_type_moves": (
        "pub fn f(_: other::D) {} | pub struct D(pub u8);",
        "pub fn f(_: other::m::D) {} | pub mod m { pub struct D(pub u8); }",
    ),
}


def describe(cases, side, recorded):
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        for name, manifest in MANIFESTS.items():
            (root / name / "src").mkdir(parents=True)
            (root / name / "Cargo.toml").write_text(manifest)
        top = low = "#![allow(unused)]\n"
        for name, case in cases.items():
            own, _, other = case[side].partition("|")
            top += f"pub mod {name} {{ use low::{name} as other; {own} }}\n"
            low += f"pub mod {name} {{ {other} }}\n"
        (root / "top/src/lib.rs").write_text(top)
        (root / "low/src/lib.rs").write_text(low)
        libraries = rustdoc.libraries(root, ["check", "--offline", "--target-dir=target"])
        return rust.describe(rustdoc.Workspace(libraries, root), "top", recorded)


def breaks(cases):
    recorded = describe(cases, 0, set())
    return list(listing.breaks(recorded, describe(cases, 1, recorded)))


class Rust(unittest.TestCase):
    def test_names_each_break(self):
        found = "\n".join(breaks(BREAKS))
        self.assertEqual([name for name in BREAKS if f"{name}:" not in found], [])

    def test_accepts_additions_and_moves(self):
        self.assertEqual(breaks(HARMLESS), [])

    def test_refuses_a_broken_link_in_the_documentation(self):
        with self.assertRaisesRegex(subprocess.CalledProcessError, "rustdoc"):
            describe({"link": ["/** [`BrokenOnPurpose`] */ pub fn f() {}"]}, 0, set())
