//! Generates `docs/loki-keys.md`, which lists how Skald handles each Loki key that it does not share. Run `cargo run -p
//! skald-deploy-tests` to update it.

use skald_config::{Condition, Severity};

/// Path of the generated page.
pub const PAGE: &str = "docs/loki-keys.md";

const HEAD: &str = "\
# Keys of Loki's

<!-- Written by `cargo run -p skald-deploy-tests` from the tables in crates/net/config/src/keys. -->

What becomes of the keys in a configuration file of Loki's. Those that mean the same here are in
[Configuration](configuration.md); a key that is in neither page is refused by name.

## Keys that are read under another name

| Loki's key | read as |
|---|---|
";

/// The tables of keys that have no effect: title, introduction and classes of keys.
const EFFECTLESS: [(&str, &str, &[Severity]); 4] = [
    (
        "Keys that are refused",
        "Without them data would go elsewhere, others could come in, or processes would part. Values that ask for nothing, \
         such as `false`, are accepted.",
        &[Severity::Dangerous(Condition::Always)],
    ),
    (
        "Keys that are refused where they matter",
        "Those of stores while nothing else says which store to use; those of addresses while the process needs \
         others and has neither `memberlist.join_members` nor a ring store; that of gossip's TLS while \
         `memberlist.keys_file` is not set.",
        &[
            Severity::Dangerous(Condition::NoStore),
            Severity::Dangerous(Condition::Incomplete),
            Severity::Dangerous(Condition::ClearGossip),
        ],
    ),
    ("Keys that another setting replaces", "Each is a warning.", &[Severity::Replaced]),
    (
        "Keys that need no effect",
        "One line at the start counts those of a file, and `-verify-config` lists them.",
        &[Severity::Harmless],
    ),
];

/// Generates the page.
pub fn page() -> String {
    let mut out = HEAD.to_owned();
    for (from, to) in skald_config::key_aliases() {
        row(&mut out, from, &format!("`{to}`"));
    }
    for (title, remark, classes) in EFFECTLESS {
        out.push_str(&format!(
            "\n## {title}\n\n{remark} Each covers the keys below it.\n\n| Loki's key | what to know |\n|---|---|\n"
        ));
        for (path, _, text) in skald_config::foreign_keys().filter(|(_, weight, _)| classes.contains(weight)) {
            row(&mut out, path, text);
        }
    }
    out
}

fn row(out: &mut String, key: &str, description: &str) {
    out.push_str(&format!("| `{key}` | {description} |\n"));
}
