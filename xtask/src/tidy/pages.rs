//! Checks the commands and links in Markdown pages.

use std::path::PathBuf;

use clap::CommandFactory;

use super::{crates, read, root};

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
            if !target.exists() || !(anchor.is_empty() || anchors(&read(&target)).contains(&anchor.to_owned())) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// Alerts, errors and the chart's notes send users to pages, and comments send maintainers there.
#[test]
fn pages_that_other_files_name_exist() {
    let search = ["-rIoE", r"\bdocs/[a-z0-9/-]+\.md(#[a-z0-9-]+)?", "deploy", "config", "crates"];
    let found = std::process::Command::new("grep").args(search).current_dir(root()).output().unwrap();
    let found = String::from_utf8(found.stdout).unwrap();
    let is_broken = |line: &&str| {
        let link = line.rsplit_once(':').unwrap().1;
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        !root().join(file).exists() || !(anchor.is_empty() || anchors(&read(file)).contains(&anchor.to_owned()))
    };
    assert!(found.contains("docs/runbooks.md"));
    assert_eq!(found.lines().filter(is_broken).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn reads_pages() {
    let page = "# A\n```sh\ncargo x -p y\n```\n```yaml\na: b\n```\n[l](docs/) [m](http://a/) [n](#a)\n";
    assert_eq!(commands(page), ["cargo x -p y"]);
    assert_eq!(links(page), ["docs/", "#a"]);
    assert_eq!(anchors("## The `a_b`, key by key\ntext\n"), ["the-a_b-key-by-key"]);
    assert_eq!(after("cargo run -p skaldctl -- push", "-p"), Some("skaldctl"));
    assert_eq!(after("cargo run", "-p"), None);
}
