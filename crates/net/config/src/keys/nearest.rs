//! "Did you mean" suggestions for mistyped keys.

/// The candidate with the smallest edit distance to `name`, if it is close enough to be a typo.
pub(crate) fn nearest<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let allowed = (name.chars().count() / 3).clamp(1, 3);
    candidates
        .map(|candidate| (strsim::levenshtein(name, candidate), candidate))
        .filter(|(edits, _)| *edits <= allowed)
        .min()
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn near_and_far() {
        let known = ["ingester", "querier", "server", "wal"];
        for (name, expect) in [
            ("ingster", Some("ingester")),
            ("Server", Some("server")),
            ("wel", Some("wal")),
            ("frobnicate", None),
            ("x", None),
        ] {
            assert_eq!(nearest(name, known.into_iter()), expect, "{name}");
        }
    }
}
