//! No import cycles within a crate, so that each module can be understood from the ones below it.
//!
//! A module and its children may use each other. Siblings, each taken with all its descendants, may not.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use super::{
    crates,
    imports::{ModulePath, Modules},
    root,
};

/// The imports that lie on a cycle of siblings, each as `from -> to`.
fn cyclic_imports(modules: &Modules) -> Vec<String> {
    let edges = modules.edges();
    let between_siblings: Vec<_> =
        edges.iter().filter_map(|(from, to)| Some((siblings(from, to)?, from, to))).collect();
    let mut graph: BTreeMap<&[String], BTreeSet<&[String]>> = BTreeMap::new();
    for ((from, to), ..) in &between_siblings {
        graph.entry(from).or_default().insert(to);
    }
    let cyclic = between_siblings.iter().filter(|((from, to), ..)| reaches(&graph, to, from));
    cyclic.map(|(_, from, to)| format!("{} -> {}", from.join("::"), to.join("::"))).collect()
}

/// The ancestors of two modules that are siblings, or `None` if one module contains the other.
fn siblings<'a>(from: &'a ModulePath, to: &'a ModulePath) -> Option<(&'a [String], &'a [String])> {
    let depth = from.iter().zip(to).position(|(left, right)| left != right)?;
    Some((&from[..=depth], &to[..=depth]))
}

fn reaches(graph: &BTreeMap<&[String], BTreeSet<&[String]>>, start: &[String], goal: &[String]) -> bool {
    let (mut seen, mut pending) = (BTreeSet::new(), vec![start]);
    while let Some(node) = pending.pop() {
        if seen.insert(node) {
            pending.extend(graph.get(node).into_iter().flatten());
        }
    }
    seen.contains(goal)
}

#[test]
fn no_crate_has_an_import_cycle() {
    let mut report = String::new();
    let tests = fs::read_dir(root().join("tests")).unwrap().map(|entry| entry.unwrap().path());
    let tools = ["benches", "xtask"].map(|folder| root().join(folder));
    for folder in crates().into_values().map(|krate| krate.folder).chain(tests).chain(tools) {
        let (name, source) = (folder.display(), folder.join("src"));
        let Some(entry) = ["lib.rs", "main.rs"].into_iter().find(|file| source.join(file).exists()) else { continue };
        let modules = Modules::read(|path| {
            let file = source.join(if path.is_empty() { entry.to_owned() } else { format!("{}.rs", path.join("/")) });
            fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
        });
        report.extend(cyclic_imports(&modules).iter().map(|import| format!("{name}: {import}\n")));
    }
    assert!(report.is_empty(), "these imports form cycles; move the shared items into a module below both:\n{report}");
}

#[test]
fn finds_cycles_however_they_are_written() {
    let both = ["a -> b", "b -> a"];
    let cases: [(&str, &str, &[&str]); 9] = [
        ("use crate::b::B; struct A;", "struct B;", &[]),
        ("use crate::b::B; struct A;", "use super::{a::{self, A}}; struct B;", &both),
        ("fn f() { crate::b::g() } struct A;", "fn g() { let _ = vec![crate::a::A]; }", &both),
        ("use crate::b::B; struct A;", "use crate::Exported; struct B;", &both),
        ("use crate::b::B; struct A;", "use super::*; struct B(Exported);", &both),
        ("use crate::b::B; struct A;", "use super::*; struct B(Root);", &[]),
        ("use crate::b::B; struct A;", "struct B; #[cfg(test)] mod tests { use crate::a::A; }", &[]),
        ("use crate::b::B; struct A;", "/// Unlike [`crate::a::A`].\nstruct B;", &[]),
        ("mod c; struct A;", "use crate::a::A; struct B;", &["a::c -> b", "b -> a"]),
    ];
    for (a, b, expected) in cases {
        let modules = Modules::read(|path| {
            let text = match path.join("::").as_str() {
                "a" => a,
                "b" => b,
                "a::c" => "use super::A; use super::super::b::B;",
                _ => "mod a; mod b; pub use a::A as Exported; struct Root(b::B);",
            };
            text.to_owned()
        });
        assert_eq!(cyclic_imports(&modules), expected, "a: {a}\nb: {b}");
    }
}
