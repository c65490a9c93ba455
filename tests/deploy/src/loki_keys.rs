//! Generates `docs/loki-keys.md`, which lists how Skald handles each Loki key that it does not share. Run `cargo run -p
//! skald-deploy-tests` to update it.

use skald_config::{Condition, Severity};

/// Path of the generated page.
pub const PAGE: &str = "docs/loki-keys.md";

const HEAD: &str = "\
# Loki's keys

<!-- Written by `cargo run -p skald-deploy-tests` from the tables in crates/net/config/src/keys. -->

To learn what becomes of a key in Loki's configuration, run `skald -config.file=loki.yaml -verify-config`, or look it up
here. This page lists the keys that Skald renames, rejects or ignores. Keys with the same name and meaning are in
[Configuration](configuration.md). The two pages cover Loki 3.7 and 4.0. A key that is on neither stops the start: correct
its spelling, or remove it if it belongs to a newer Loki.

## Keys that are read under another name

| Loki's key | Read as |
|---|---|
";

/// The tables of keys that have no effect: title, introduction and classes of keys.
const EFFECTLESS: [(&str, &str, &[Severity]); 4] = [
    (
        "Keys that are rejected",
        "Ignoring these keys would misdirect data, grant access or split the cluster. Values that enable nothing, \
         such as `false`, are accepted.",
        &[Severity::Dangerous(Condition::Always)],
    ),
    (
        "Keys that are rejected in some configurations",
        "Storage keys are rejected if no other setting selects a store. Addresses are rejected if the process needs \
         other processes, but has neither `memberlist.join_members` nor a ring store. TLS for gossip is rejected \
         unless `memberlist.keys_file` is set.",
        &[
            Severity::Dangerous(Condition::NoStore),
            Severity::Dangerous(Condition::Incomplete),
            Severity::Dangerous(Condition::ClearGossip),
        ],
    ),
    ("Keys that are replaced or unsupported", "These keys are ignored with a warning.", &[Severity::Replaced]),
    (
        "Keys that Skald does not need",
        "These keys are ignored. One log line at startup counts them, and `-verify-config` lists them.",
        &[Severity::Harmless],
    ),
];

/// Generates the page.
pub fn page() -> String {
    let mut out = HEAD.to_owned();
    let aliases = skald_config::key_aliases().map(|(from, to)| (from, format!("`{to}`")));
    rows(&mut out, aliases);
    for (title, remark, classes) in EFFECTLESS {
        out.push_str(&format!(
            "\n## {title}\n\n{remark} A row includes its nested keys.\n\n| Loki's key | Note |\n|---|---|\n"
        ));
        let keys = skald_config::foreign_keys().filter(|(_, weight, _)| classes.contains(weight));
        rows(&mut out, keys.map(|(path, _, text)| (path, text.to_owned())));
    }
    out
}

/// Writes one row for each description, with all keys that share it.
fn rows(out: &mut String, keys: impl Iterator<Item = (&'static str, String)>) {
    let mut groups: Vec<(String, Vec<String>)> = Vec::new();
    for (key, description) in keys {
        let quoted = format!("`{key}`");
        match groups.iter().position(|(known, _)| *known == description) {
            Some(at) => groups[at].1.push(quoted),
            None => groups.push((description, vec![quoted])),
        }
    }
    for (description, names) in groups {
        out.push_str(&format!("| {} | {description} |\n", names.join(", ")));
    }
}
