//! A query that takes a value out of plain text: the one that follows a certain word.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashSet},
};

use super::{
    fields::{LINES_PER_FIELD_MAX, VALUES_MAX},
    scope::{Draft, Scope},
};

/// Most words that are tried. Each try reads the lines.
const TRIES_MAX: usize = 10;
/// Fewer values make no ranking.
const VALUES_MIN: usize = 3;

pub(super) fn queries(service: &Scope<'_>) -> Vec<Draft> {
    let mut words = leading_words(&service.sample()).into_iter().take(TRIES_MAX);
    let Some(word) = words.find(|word| always_leads_a_value(service, word)) else { return Vec::new() };
    let stages = format!("|= ` {word} ` | pattern `<_> {word} <item> <_>`");
    // Without `plain`, LogsQL would take a whole quoted string.
    let filters = format!("` {word} ` | extract ` {word} <plain:item> `");
    vec![service.top("`pattern`, top values after a word", &stages, &filters, ("item", "item"))]
}

/// Returns the common words that are followed by repeating values, beginning with the one that has most values.
fn leading_words<'a>(sample: &[&'a str]) -> Vec<&'a str> {
    let mut followers: BTreeMap<&str, (usize, HashSet<&str>)> = BTreeMap::new();
    for line in sample {
        let words: Vec<&str> = line.split(' ').collect();
        for window in words.windows(4) {
            if window[1].len() > 1 && window[1].bytes().all(|byte| byte.is_ascii_alphabetic()) {
                let (count, values) = followers.entry(window[1]).or_default();
                *count += 1;
                values.insert(window[2]);
            }
        }
    }
    followers.retain(|_, (count, values)| {
        *count * LINES_PER_FIELD_MAX >= sample.len() && (VALUES_MIN..=*count / 2).contains(&values.len())
    });
    let mut words: Vec<&str> = followers.keys().copied().collect();
    words.sort_by_key(|word| Reverse(followers[word].1.len()));
    words
}

/// True if a value and a space follow `word` in each line that has it, and the values are few enough for a grouping.
/// The languages differ on other lines, and on JSON, whose text VictoriaLogs does not keep.
fn always_leads_a_value(service: &Scope<'_>, word: &str) -> bool {
    let literal = format!(" {word} ");
    let mut values = HashSet::new();
    service.lines().all(|line| {
        let Some((_, rest)) = line.split_once(&literal) else { return true };
        let value = rest.split_once(' ').map_or("", |(value, _)| value);
        values.insert(value);
        !value.is_empty() && values.len() < VALUES_MAX && !line.trim_start().starts_with('{')
    })
}

#[cfg(test)]
mod tests {
    use super::{super::tests::log, *};

    #[test]
    fn takes_the_word_with_most_values_that_every_line_allows() {
        let cases = [
            ("other", Some("from")),
            ("lost from here", Some("for")),
            ("lost from  here now", Some("for")),
            (r#"{"msg":"a for b from c d"}"#, None),
        ];
        for (odd_line, word) in cases {
            let lines = (0..40).map(|n| format!("login for u{} from h{} at t{n} ok", n % 4, n % 9));
            let logs = [log("a", lines.chain([odd_line.to_owned()]))];
            let drafts = queries(&Scope::all(&logs));
            assert_eq!(drafts.first().and_then(|draft| draft.logsql.split(' ').nth(1)), word, "{odd_line}");
        }
    }
}
