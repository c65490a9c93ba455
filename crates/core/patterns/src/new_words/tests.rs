use super::*;
use crate::{Examples, Line, MaskedLines, tests::never_cancelled};

/// Returns the patterns that are split off `pattern`, and whether there were more. An empty line ends a task.
fn split_off(pattern: &str, baseline: &[String], range: &[String]) -> (Vec<String>, bool) {
    let patterns = [pattern.to_owned()];
    let count = |lines: &[String], known: &[u64]| {
        let (mut vocabulary, mut examples) = (Vocabulary::default(), Vec::new());
        for lines in lines.split(String::is_empty) {
            let (mut masked, mut counter) = (MaskedLines::default(), WordCounter::new(&patterns, known).unwrap());
            lines.iter().for_each(|line| masked.add(Line::new(line.as_bytes(), ""), 1.0));
            counter.add(&masked.take());
            let (counts, more, is_partial) = counter.finish();
            assert!(!is_partial);
            counts.into_iter().for_each(|count| vocabulary.add(count));
            examples.extend(more);
        }
        (vocabulary, examples)
    };
    let (old, _) = count(baseline, &[]);
    let (new, examples) = count(range, &old.frequent(usize::MAX));
    let examples = Vec::from_iter(examples.iter().map(|example| example.line(0)));
    let Split { patterns, is_cut } = split(&patterns, [&new, &old], &examples, never_cancelled).unwrap();
    (patterns.into_iter().map(|(text, _)| text).collect(), is_cut)
}

/// A name without digits for each number.
fn name(number: usize) -> String {
    number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'k')).chain("son".chars()).collect()
}

/// Returns `count` lines of each text, with a number for `#` and one of 100 names for `@`.
fn lines(texts: &[&str], count: usize) -> Vec<String> {
    let of_text = |text| (0..count).map(move |n| str::replace(text, '#', &n.to_string()).replace('@', &name(n % 100)));
    texts.iter().copied().flat_map(of_text).collect()
}

#[test]
fn ten_lines_with_a_new_word_get_one_pattern() {
    let states = ["job # queued", "job # started", "job # finished", "job # retried", "job # paused", "job # resumed"];
    let long = "k=v ".repeat(1000);
    let (late_old, late_new) = (format!("start {long}all well #"), format!("start {long}all broken #"));
    let table: [(&str, &[&str], &str, &str); 10] = [
        ("<_> connected to <_>", &["# connected to db1"], "ERROR not connected to db1", "ERROR not connected to <_>"),
        ("done in <_>", &["done in #ms"], "done in #ms with error: bad sum", "done in <_> with error: bad sum"),
        ("failed (<_> <_>)", &["failed (Card declined)"], "failed (Database down)", "failed (Database down)"),
        ("job <_> <_>", &states, "job # crashed", "job <_> crashed"),
        ("job <_> <_>", &states, "job # dead", "job <_> dead"),
        (r#"{"event":"<_>"}"#, &[r#"{"event":"card_declined"}"#], r#"{"event":"db_down"}"#, r#"{"event":"db_down"}"#),
        ("user <_>", &["user @"], "user @ was banned", "user <_> was banned"),
        ("is <_>", &["is <up>"], "is <down>", "is <_>down>"),
        ("<_> #", &["\x1b[32mINFO\x1b[0m"], "\x1b[31mFATAL\x1b[0m", "\x1b[31mFATAL\x1b[0m"),
        ("ok", &["ok"], "disk # melted", "disk <_> melted"),
    ];
    for (pattern, old, new, expect) in table {
        let with = |count| split_off(pattern, &lines(old, 300), &[lines(old, 300), lines(&[new], count)].concat()).0;
        assert_eq!(with(10), [expect]);
        assert_eq!(with(300), [expect]);
        assert_eq!(with(9), [""; 0], "{new}");
    }
    let (late, _) = split_off("start <_>", &lines(&[&late_old], 10), &lines(&[&late_old, &late_new], 10));
    assert!(late.len() == 1 && late[0].ends_with("k=v all broken <_>") && late[0].len() < 200, "{late:?}");
}

#[test]
fn values_get_no_pattern() {
    let users = |numbers: std::ops::Range<usize>| numbers.flat_map(|n| vec![format!("by {}", name(n)); 20]).collect();
    let table: [(Vec<String>, Vec<String>); 6] = [
        (users(0..100), users(0..101)),
        (users(0..8), users(8..16)),
        (users(0..1), users(0..40)),
        (lines(&["by db1 7"], 20), lines(&["by db2 8"], 20)),
        (lines(&["by aa:bb abcdef"], 20), lines(&["by ee:ff fedcba"], 20)),
        (lines(&["by Sunday, Jan 31 11:59 AM"], 20), lines(&["by Monday, Feb 1 12:01 PM"], 20)),
    ];
    for (baseline, range) in table {
        assert_eq!(split_off("by <_>", &baseline, &range).0, [""; 0], "{}", range[0]);
    }
}

/// Returns `count` lines for each of the names with these `numbers`.
fn failures(numbers: std::ops::Range<usize>, count: usize) -> Vec<String> {
    numbers.flat_map(|n| vec![format!("failed: {}", name(n)); count]).collect()
}

#[test]
fn rare_words_hide_no_new_member_of_a_stable_set() {
    for (steady, rare) in [5, 7, 31, 32, 40, 50].into_iter().flat_map(|steady| [0, 3, 4, 12].map(|rare| (steady, rare)))
    {
        for count in [10.max(3 * rare), 40 * steady] {
            let baseline = [failures(0..steady, 40), failures(100..100 + rare, 1)].concat();
            let range = [failures(0..steady, 20), lines(&["failed: OutOfMemory", "failed: timeout"], count)].concat();
            let (mut patterns, _) = split_off("failed: <_>", &baseline, &range);
            patterns.sort();
            assert_eq!(patterns, ["failed: OutOfMemory", "failed: timeout"], "{steady} {rare} {count}");
        }
    }
}

#[test]
fn a_word_that_fills_much_of_its_place_is_no_name() {
    for (names, first) in [8, 32, 64, 65, 500].into_iter().flat_map(|names| [(names, 0), (names, 1000)]) {
        for end_of_task in [vec![], vec![String::new()]] {
            let new = lines(&["failed: OutOfMemory"], 10 * names);
            let range = [failures(first..first + names, 10), end_of_task, new].concat();
            let (patterns, _) = split_off("failed: <_>", &failures(0..names, 20), &range);
            assert_eq!(patterns, ["failed: OutOfMemory"], "{names} {first}");
        }
    }
    // The lines of the names that are not listed belong to the place too.
    let range = [failures(0..2000, 1), failures(2000..2001, 100)].concat();
    assert_eq!(split_off("failed: <_>", &failures(0..2000, 1), &range).0, [""; 0]);
}

#[test]
fn a_flood_of_names_hides_no_word() {
    let logins = |first: usize| (first..first + 70_000).map(|n| format!("user {} came", name(n)));
    let range = Vec::from_iter(logins(70_000).chain(lines(&["user @ vanished"], 10)));
    assert_eq!(split_off("user <_> <_>", &Vec::from_iter(logins(0)), &range).0, ["user <_> vanished"]);
}

#[test]
fn too_many_new_words_are_cut() {
    let range = Vec::from_iter((0..20).flat_map(|n| vec![format!("state {}", name(n)); 10]));
    let (patterns, is_cut) = split_off("state <_>", &lines(&["state up"], 10), &range);
    assert_eq!((patterns.len(), is_cut), (12, true));
}

#[test]
fn a_pattern_includes_those_that_only_fill_its_gaps() {
    let narrow = ["job <_> crashed", "job 7 <_>", "<_> 7 crashed", "job <_>"];
    assert_eq!(includes("job <_> <_>", &narrow), narrow[..2]);
}

#[test]
fn patterns_of_masked_lines_have_no_numbers() {
    let (mut masked, mut examples) = (MaskedLines::default(), Examples::new(60));
    lines(&["pid 17 served #"], 20).iter().for_each(|line| masked.add(Line::new(line.as_bytes(), "info"), 1.0));
    masked.take().iter().for_each(|line| examples.offer(line.line(0), 0, 1.0));
    assert_eq!(examples.patterns(never_cancelled).unwrap(), [("pid <_> served <_>".to_owned(), "info".to_owned())]);
}
