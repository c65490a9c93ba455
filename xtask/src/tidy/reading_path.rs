//! The files and functions that `ARCHITECTURE.md`, `CONTRIBUTING.md` and the reading paths of modules name exist.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use super::{crates, read, root, section, section_of};

/// The steps of one path: its numbered list items, each joined into one line.
fn steps(text: &str) -> Vec<String> {
    let mut steps: Vec<String> = Vec::new();
    for line in text.lines() {
        let is_step = line.split_once(". ").is_some_and(|(number, _)| number.parse::<u32>().is_ok());
        match (is_step, steps.last_mut()) {
            (true, _) => steps.push(line.to_owned()),
            (false, Some(step)) if line.starts_with(' ') => step.push_str(line),
            _ => {}
        }
    }
    steps
}

/// A step's file, and the functions it names. A quoted word is a function when it ends with `()`.
fn quoted(step: &str) -> (&str, Vec<&str>) {
    let mut quoted = step.split('`').skip(1).step_by(2);
    let file = quoted.next().unwrap_or_else(|| panic!("no file in {step:?}"));
    (file, quoted.filter_map(|word| word.strip_suffix("()")).collect())
}

/// The file of a step in the comment of `module`: a link to a module of the same crate, or a path from the workspace.
fn file_of(name: &str, module: &str) -> String {
    match (name.trim_start_matches("mod@").strip_prefix("crate::"), module.split_once("/src/")) {
        (Some(path), Some((krate, _))) => format!("{krate}/src/{}.rs", path.replace("::", "/")),
        _ => name.to_owned(),
    }
}

/// Checks that each step of `path`, which stands in the file `source`, names functions of its file.
fn check(path: &str, source: &str) {
    let steps = steps(path);
    assert!(!steps.is_empty(), "{source}: no step in {path:?}");
    for step in steps {
        let (name, functions) = quoted(&step);
        let file = file_of(name, source);
        let code = read(&file);
        assert!(!functions.is_empty(), "{source}: no function in {step:?}");
        for function in functions {
            let name = function.rsplit("::").next().expect("split gives one part");
            let defined = ["(", "<"].iter().any(|after| code.contains(&format!("fn {name}{after}")));
            assert!(defined, "{source}: {file} has no function {name}");
        }
    }
}

/// The text below the heading "Reading path" in the module comment of `code`.
fn path_in_comment(code: &str) -> Option<String> {
    let (_, rest) = code.split_once("//! # Reading path\n")?;
    let lines = rest.lines().map_while(|line| line.strip_prefix("//!"));
    Some(lines.map(|line| line.strip_prefix(' ').unwrap_or(line)).collect::<Vec<_>>().join("\n"))
}

/// The reading paths in the module comments of all crates, by their files.
fn paths_in_comments() -> BTreeMap<String, String> {
    let mut pending: Vec<_> = crates().into_values().map(|krate| krate.folder.join("src")).collect();
    let mut paths = BTreeMap::new();
    while let Some(entry) = pending.pop() {
        if entry.is_dir() {
            pending.extend(fs::read_dir(&entry).unwrap().map(|child| child.unwrap().path()));
        } else if entry.extension().is_some_and(|end| end == "rs")
            && let Some(path) = path_in_comment(&read(&entry))
        {
            paths.insert(entry.strip_prefix(root()).unwrap().display().to_string(), path);
        }
    }
    paths
}

#[test]
fn the_reading_path_exists() {
    let text = section("Where to begin reading");
    let paths: Vec<_> = text.split("\n### ").skip(1).collect();
    assert!(!paths.is_empty(), "no reading path");
    for path in paths {
        check(path, "ARCHITECTURE.md");
    }
}

/// Rustdoc does not check these: it skips the comments of private modules, and cannot link into those of other crates.
#[test]
fn the_reading_paths_of_modules_exist_and_are_listed() {
    let (paths, text) = (paths_in_comments(), section("Other reading paths"));
    let listed: BTreeSet<_> = text.split('`').filter(|word| word.starts_with("crates/")).collect();
    assert!(!listed.is_empty(), "no reading path");
    assert_eq!(listed, paths.keys().map(String::as_str).collect::<BTreeSet<_>>());
    for (module, path) in &paths {
        check(path, module);
    }
}

#[test]
fn the_places_to_add_things_exist() {
    let text = section_of("CONTRIBUTING.md", "Where to add things");
    let paths: Vec<_> = text.split('`').filter(|word| word.starts_with("crates/")).collect();
    assert!(paths.len() > 10, "{paths:?}");
    for path in paths {
        assert!(root().join(path).exists(), "{path}");
    }
}

#[test]
fn the_places_of_the_indexes_exist() {
    let text = section("Indexes");
    let paths: Vec<_> = text.split('`').filter(|word| word.contains('/')).collect();
    assert!(paths.len() > 5, "{paths:?}");
    for path in paths {
        let folder = if path.starts_with("snapshot") { "crates/service/querier/src" } else { "" };
        assert!(root().join(folder).join(path).exists(), "{path}");
    }
}

#[test]
fn steps_go_on_in_the_next_line() {
    let steps = steps("Text.\n\n1. `a.rs`: `f()` does\n   what `b::g()` needs with `T`\n2. `c.rs`: `h()`\n\nText.\n");
    assert_eq!(steps.len(), 2);
    assert_eq!(quoted(&steps[0]), ("a.rs", vec!["f", "b::g"]));
    assert_eq!(quoted(&steps[1]), ("c.rs", vec!["h"]));
}

#[test]
fn reads_module_comments() {
    let code = "//! 1. Text.\n//!\n//! # Reading path\n//!\n//! 1. [`crate::a`]: `f()`\n//!    and `g()`\n\nmod a;\n";
    let steps = steps(&path_in_comment(code).unwrap());
    assert_eq!(steps.len(), 1);
    assert_eq!(quoted(&steps[0]), ("crate::a", vec!["f", "g"]));
    assert_eq!(path_in_comment("//! 1. Text.\n"), None);
    for (name, file) in [("crate::a::b", "x/src/a/b.rs"), ("mod@crate::a", "x/src/a.rs"), ("y/src/c.rs", "y/src/c.rs")]
    {
        assert_eq!(file_of(name, "x/src/lib.rs"), file);
    }
}
