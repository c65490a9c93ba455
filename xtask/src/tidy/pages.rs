//! Checks the commands and links in Markdown pages.

use std::path::{Path, PathBuf};

use clap::CommandFactory;

use super::{crates, read, root, text_files};

/// Lines of shell blocks.
fn commands(page: &str) -> Vec<&str> {
    let mut inside = false;
    let mut out = Vec::new();
    for line in page.lines() {
        match line.strip_prefix("```") {
            Some(language) => inside = language == "sh" && !inside,
            None if inside => out.push(line.trim()),
            None => {}
        }
    }
    out
}

/// Targets of links into this repository.
fn links(page: &str) -> Vec<&str> {
    let targets = page.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(target, _)| target);
    targets.filter(|target| !target.contains("://")).collect()
}

/// Anchors of the headings, as GitHub makes them.
fn anchors(page: &str) -> Vec<String> {
    let headings = page.lines().filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches('#').trim());
    let is_kept = |c: char| c.is_alphanumeric() || " -_".contains(c);
    headings.map(|heading| heading.to_lowercase().replace(|c| !is_kept(c), "").replace(' ', "-")).collect()
}

/// Whether `file` exists and has the anchor, which may be empty.
fn has_anchor(file: &Path, anchor: &str) -> bool {
    file.exists() && (anchor.is_empty() || anchors(&read(file)).contains(&anchor.to_owned()))
}

/// The pages of the manual that `text` names, each with its anchor.
fn named_pages(text: &str) -> Vec<(&str, &str)> {
    let in_link = |c: char| c.is_ascii_alphanumeric() || "/-_.#".contains(c);
    let links = text.match_indices("docs/").filter_map(|(at, _)| text[at..].split(|c| !in_link(c)).next());
    let links = links.map(|link| link.trim_end_matches('.')).map(|link| link.split_once('#').unwrap_or((link, "")));
    links.filter(|(page, _)| Path::new(page).extension().is_some_and(|end| end == "md")).collect()
}

/// All Markdown pages of the repository.
fn markdown_files() -> Vec<PathBuf> {
    let folders = ["", "docs", "docs/decisions", "docs/format", "benches", "fuzz", "deploy/helm/skald"];
    let entries = folders.into_iter().flat_map(|folder| std::fs::read_dir(root().join(folder)).unwrap());
    entries.map(|entry| entry.unwrap().path()).filter(|path| path.extension().is_some_and(|end| end == "md")).collect()
}

/// Returns the word after `flag`.
fn after<'a>(command: &'a str, flag: &str) -> Option<&'a str> {
    let mut words = command.split_whitespace().skip_while(|word| *word != flag);
    words.next().and(words.next())
}

#[test]
fn commands_of_the_readme_exist() {
    let readme = read("README.md");
    let commands = commands(&readme);
    let xtask = crate::Arguments::command();
    let bench = read("benches/Cargo.toml");
    for command in readme.split('`').chain(commands).filter(|text| text.starts_with("cargo ")) {
        if let Some(name) = after(command, "xtask") {
            assert!(xtask.get_subcommands().any(|c| c.get_name() == name), "no xtask command for `{command}`");
        }
        if let Some(package) = after(command, "-p") {
            let exists = crates().contains_key(package) || bench.contains(&format!("name = \"{package}\""));
            assert!(exists, "no package for `{command}`");
        }
    }
}

#[test]
fn links_lead_somewhere() {
    let mut broken = Vec::new();
    for page in markdown_files() {
        for link in links(&read(&page)) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            if !has_anchor(&target, anchor) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// Alerts, errors and the chart's notes send users to pages, and comments send maintainers there.
#[test]
fn pages_that_other_files_name_exist() {
    let files = ["deploy", "config", "crates"].map(|folder| text_files(&root().join(folder))).concat();
    assert!(files.iter().any(|(_, text)| named_pages(text).contains(&("docs/runbooks.md", "skaldalertsnotsent"))));
    let mut broken = Vec::new();
    for (path, text) in &files {
        for (page, anchor) in named_pages(text) {
            if !has_anchor(&root().join(page), anchor) {
                broken.push(format!("{}: {page}#{anchor}", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn reads_pages() {
    let page = "# A\n```sh\ncargo x -p y\n```\n```yaml\na: b\n```\n[l](docs/) [m](http://a/) [n](#a)\n";
    assert_eq!(commands(page), ["cargo x -p y"]);
    assert_eq!(links(page), ["docs/", "#a"]);
    assert_eq!(anchors("## The `a_b`, key by key\ntext\n"), ["the-a_b-key-by-key"]);
    assert_eq!(named_pages("See docs/a.md. Or `docs/b.md#c`, in docs/."), [("docs/a.md", ""), ("docs/b.md", "c")]);
    assert_eq!(after("cargo run -p skaldctl -- push", "-p"), Some("skaldctl"));
    assert_eq!(after("cargo run", "-p"), None);
}
