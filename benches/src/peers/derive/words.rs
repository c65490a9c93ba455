//! Searches for words. LogQL finds a word anywhere in a line, and LogsQL only as a whole word in a field's value.

use std::collections::{BTreeMap, BTreeSet};

use skald_bench_corpus::Random;

use super::{
    record::{self, MESSAGE},
    scope::{Draft, LINES_LIMIT, Scope, quoted},
};

/// Most words that are tried for one query. Each try reads the lines.
const TRIES_MAX: usize = 40;
/// Beyond this number of fields, LogsQL searches all.
const NAMED_FIELDS_MAX: usize = 4;
/// Shares of the lines that hold a common word, a word in any case, and each of several words.
const COMMON_SHARE: f64 = 0.1;
const ANY_CASE_SHARE: f64 = 0.01;
const ALTERNATIVE_SHARE: f64 = 0.003;
const ALTERNATIVES: usize = 3;

const ABSENT: [(&str, &str); 2] =
    [("identifier", "5be0c7a4-19d3-4f6e-8a27-c3d94e71b0f8"), ("phrase", "journal commit stalled on replica")];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Case {
    Exact,
    Any,
}

/// A word that selects the same lines in both languages.
struct Search {
    word: String,
    /// The filter in LogsQL.
    filter: String,
    lines: usize,
}

/// The words of a sample with the share of the lines that hold each, in random order.
struct Vocabulary(Vec<(String, f64)>);

pub(super) fn absent(scope: &Scope<'_>) -> Vec<Draft> {
    let fields = if scope.lines().any(|line| line.trim_start().starts_with('{')) { "*:" } else { "" };
    let search = |(kind, text): (&str, &str)| {
        scope.search(&format!("{kind} in no line"), &format!(r#"|= "{text}""#), &format!(r#"{fields}"{text}""#))
    };
    ABSENT.map(search).into()
}

/// Returns a word of some lines that is in no label, where a plain search would also find it.
pub(super) fn unlabelled_word(scope: &Scope<'_>) -> Option<String> {
    let labels: String = scope.logs.iter().map(|log| format!("{:?} short", log.names).to_lowercase()).collect();
    let vocabulary = Vocabulary::of(&scope.sample());
    let mut searches = vocabulary.searches(scope, |word| word.is_ascii() && is_word(word), ANY_CASE_SHARE, Case::Any);
    searches.find(|search| !labels.contains(&search.word.to_lowercase())).map(|search| search.word)
}

pub(super) fn queries(scope: &Scope<'_>) -> Vec<Draft> {
    let vocabulary = Vocabulary::of(&scope.sample());
    let contains = |search: &Search| format!("|= {}", quoted(&search.word));
    let mut drafts = Vec::new();
    for (title, fits) in [("identifier", is_identifier as fn(&str) -> bool), ("word", is_word)] {
        let rare = vocabulary.searches(scope, fits, 0.0, Case::Exact).find(|search| search.lines < LINES_LIMIT);
        drafts.extend(rare.map(|rare| scope.search(&format!("{title} in few lines"), &contains(&rare), &rare.filter)));
    }
    if let Some(common) = vocabulary.searches(scope, is_word, COMMON_SHARE, Case::Exact).next() {
        drafts.push(scope.count("count of a common word", &contains(&common), &common.filter, None));
        let lacks = format!("!= {}", quoted(&common.word));
        drafts.push(scope.search("latest lines without a common word", &lacks, &format!("-{}", common.filter)));
    }
    let is_ascii_word = |word: &str| word.is_ascii() && is_word(word);
    if let Some(any) = vocabulary.searches(scope, is_ascii_word, ANY_CASE_SHARE, Case::Any).next() {
        let stages = format!(r#"|~ "(?i){}""#, any.word);
        drafts.push(scope.count("count of a word in any case", &stages, &any.filter, None));
    }
    let alternatives = vocabulary.searches(scope, is_word, ALTERNATIVE_SHARE, Case::Exact).take(ALTERNATIVES);
    let (words, filters): (Vec<String>, Vec<String>) = alternatives.map(|search| (search.word, search.filter)).unzip();
    if words.len() == ALTERNATIVES {
        let stages = format!(r#"|~ "{}""#, words.join("|"));
        drafts.push(scope.count("count of several words", &stages, &format!("({})", filters.join(" or ")), None));
    }
    drafts
}

fn is_word(word: &str) -> bool {
    (4..=24).contains(&word.len()) && word.chars().all(char::is_alphabetic)
}

fn is_identifier(word: &str) -> bool {
    let digits = word.bytes().filter(u8::is_ascii_digit).count();
    let letters = word.bytes().filter(u8::is_ascii_alphabetic).count();
    // Two letters, because the T and the Z of a timestamp are in different words.
    (8..=64).contains(&word.len()) && digits + letters == word.len() && digits > 0 && letters >= 2
}

impl Vocabulary {
    fn of(sample: &[&str]) -> Self {
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for line in sample {
            let fields = record::stored_fields(line);
            let words = fields.iter().flat_map(|(_, text)| record::words(text));
            for word in words.filter(|word| is_word(word) || is_identifier(word)).collect::<BTreeSet<_>>() {
                *counts.entry(word.to_owned()).or_default() += 1;
            }
        }
        let shares = counts.into_iter().map(|(word, lines)| (word, lines as f64 / sample.len() as f64));
        let mut words: Vec<(String, f64)> = shares.collect();
        let mut random = Random::new(0);
        words.sort_by_cached_key(|_| random.next());
        Self(words)
    }

    /// Returns searches for the words that `fits` accepts, beginning with those whose share is nearest to `share`.
    fn searches(
        &self,
        scope: &Scope<'_>,
        fits: fn(&str) -> bool,
        share: f64,
        case: Case,
    ) -> impl Iterator<Item = Search> {
        let distance = |own: f64| (own / share).max(share / own).min(f64::MAX);
        let mut words: Vec<&(String, f64)> = self.0.iter().filter(|(word, _)| fits(word)).collect();
        words.sort_by(|(_, a), (_, b)| distance(*a).total_cmp(&distance(*b)).then(a.total_cmp(b)));
        words.into_iter().take(TRIES_MAX).filter_map(move |(word, _)| Search::of(scope, word, case))
    }
}

impl Search {
    /// Returns `None` if LogsQL would miss a line that LogQL finds, or find one by its labels.
    fn of(scope: &Scope<'_>, word: &str, case: Case) -> Option<Self> {
        let (word, spellings, condition) = match case {
            Case::Exact => (word.to_owned(), vec![word.to_owned()], quoted(word)),
            Case::Any => {
                let lower = word.to_ascii_lowercase();
                let capitalised = lower[..1].to_ascii_uppercase() + &lower[1..];
                // Unlike `i(…)`, this filter uses the Bloom filters.
                let condition = format!("contains_common_case({})", quoted(&capitalised));
                (lower.clone(), vec![lower.to_ascii_uppercase(), capitalised, lower], condition)
            }
        };
        let in_logql = |line: &&str| match case {
            Case::Exact => line.contains(&word),
            Case::Any => line.to_ascii_lowercase().contains(&word),
        };
        let in_logsql = |text: &str| record::words(text).any(|own| spellings.iter().any(|spelling| spelling == own));
        let mut fields = BTreeSet::new();
        let mut lines = 0;
        for line in scope.lines().filter(in_logql) {
            let holders = record::stored_fields(line).into_iter().filter(|(_, text)| in_logsql(text));
            fields.insert(holders.map(|(name, _)| name).max_by_key(|name| fields.contains(name))?);
            lines += 1;
        }
        let filter = if fields.len() <= NAMED_FIELDS_MAX {
            let prefix = |field: &String| if field == MESSAGE { String::new() } else { quoted(field) + ":" };
            let filters: Vec<String> = fields.iter().map(|field| prefix(field) + &condition).collect();
            format!("({})", filters.join(" or "))
        } else if scope.logs.iter().any(|log| in_logsql(&log.names.file)) {
            return None;
        } else {
            format!("(*:{condition})")
        };
        (lines > 0).then_some(Self { word, filter, lines })
    }
}

#[cfg(test)]
mod tests {
    use super::{super::tests::log, *};

    #[test]
    fn a_word_is_kept_only_if_both_languages_find_the_same_lines() {
        let in_five_fields = [r#"{"a":"disk"}"#, r#"{"b":"disk"}"#, r#"{"c":"disk"}"#, r#"{"d":"disk"}"#, "disk"];
        let cases: [(&str, &[&str], Case, Option<&str>); 10] = [
            ("a", &["disk full", "(disk)", "other"], Case::Exact, Some(r#"("disk")"#)),
            ("a", &["disk full", "ramdisk"], Case::Exact, None),
            ("a", &["disk full", "disk_id"], Case::Exact, None),
            ("a", &[r#"{"disk":1}"#], Case::Exact, None),
            ("a", &[r#"{"msg":"a\ndisk"}"#, r#"{"x":{"y":"disk"}}"#], Case::Exact, Some(r#"("disk" or "x.y":"disk")"#)),
            ("a", &in_five_fields, Case::Exact, Some(r#"(*:"disk")"#)),
            ("disk.log", &in_five_fields, Case::Exact, None),
            ("a", &["Disk", "DISK", "disk"], Case::Any, Some(r#"(contains_common_case("Disk"))"#)),
            ("a", &["disk", "dISK"], Case::Any, None),
            ("a", &["other"], Case::Exact, None),
        ];
        for (path, lines, case, filter) in cases {
            let logs = [log(path, lines.iter().copied())];
            let search = Search::of(&Scope::all(&logs), "disk", case);
            assert_eq!(search.map(|search| search.filter).as_deref(), filter, "{lines:?}");
        }
    }

    #[test]
    fn words_are_chosen_by_their_share() {
        let line = |number: usize| match number {
            0 => "always once",
            1..=20 => "always tenth",
            _ => "always",
        };
        let logs = [log("a", (0..200).map(line))];
        let scope = Scope::all(&logs);
        let vocabulary = Vocabulary::of(&scope.sample());
        for (share, word, lines) in [(0.0, "once", 1), (0.1, "tenth", 20), (0.9, "always", 200)] {
            let search = vocabulary.searches(&scope, is_word, share, Case::Exact).next().unwrap();
            assert_eq!((search.word.as_str(), search.lines), (word, lines));
        }
    }
}
