//! Tests that the filters have no false negatives, and that the vectorised code matches the reference.

use proptest::prelude::*;
use skald_effort::Random;
use skald_model::{ColumnBuilder, LineCondition};

use super::{
    TextFilters,
    blocks::{PageSink, Portable},
    grams,
    header::{FilterHeader, Table},
    lookup::oracle,
    scan::Scanner,
    write::FilterWriter,
};

const PIECES: &[&str] = &[
    "level=info ",
    "msg=\"request finished\" ",
    "GET /api/v1/items/",
    "trace_id=",
    "user_id=",
    "kubelet.sock ",
    " ",
    "ERROR",
    ":",
    "\u{212a}elvin \u{17f}harp ",
    "\u{e9}t\u{e9} ",
    "\u{1f600}",
    "\n",
    "\0",
    "10.2.33.4 ",
    "203.0.113.",
    "1.22.333.444.5",
    ".",
    "12345",
    "kim42",
    "004711",
    "-",
    "_",
    "connection refused",
    "SSSKKK",
    "7f3a9c21-77de-4b1e-a0c9-1f2e3d4c5b6a ",
];

/// Returns a line of words, identifiers, Unicode and noise.
fn line(random: &mut Random) -> Vec<u8> {
    let mut line = Vec::new();
    for _ in 0..random.index(9) {
        match random.index(8) {
            0 => line.extend(format!("{:016x}{:016x}", random.next(), random.next()).bytes()),
            1 => line.extend(format!("{}", random.next() >> random.index(64)).bytes()),
            2 => line.extend((0..random.index(9)).map(|_| random.next() as u8)),
            3 => line.extend(format!("{:X}", random.next()).bytes()),
            _ => line.extend(random.one_of(PIECES).bytes()),
        }
    }
    line
}

fn page(lines: &[Vec<u8>]) -> ColumnBuilder {
    let mut page = ColumnBuilder::default();
    for line in lines {
        page.bytes.extend_from_slice(line);
        page.ends.push(page.bytes.len() as u32);
    }
    page
}

fn build(pages: &[ColumnBuilder], kinds: TextFilters) -> (FilterHeader, Vec<u8>) {
    build_with(pages, FilterWriter::new(kinds), |writer, page| writer.add(page, &[]))
}

fn build_with(
    pages: &[ColumnBuilder],
    writer: Option<FilterWriter>,
    add: impl Fn(&mut FilterWriter, &ColumnBuilder),
) -> (FilterHeader, Vec<u8>) {
    let mut writer = writer.unwrap();
    pages.iter().for_each(|page| add(&mut writer, page));
    let mut bytes = Vec::new();
    let header = writer.finish(0, |stripe| {
        bytes.extend_from_slice(stripe);
        Ok(())
    });
    (header.unwrap().unwrap(), bytes)
}

/// Returns pages of random lines. Some are so dense that not all their keys are kept.
fn corpus(random: &mut Random) -> Vec<Vec<Vec<u8>>> {
    let mut pages: Vec<Vec<Vec<u8>>> = (0..10).map(|_| (0..400).map(|_| line(random)).collect()).collect();
    let hex = |random: &mut Random| (0..8).flat_map(|_| format!("{:016x}", random.next()).into_bytes()).collect();
    pages.push((0..200).map(|_| hex(random)).collect());
    let alphabet: Vec<u8> = (b'a'..=b'z').chain(b'A'..=b'Z').chain(b'0'..=b'9').collect();
    pages.push((0..200).map(|_| (0..80).map(|_| alphabet[random.index(62)]).collect()).collect());
    pages.push((0..2000).map(|_| line(random)).collect());
    pages
}

/// Returns the number of random needles: 100 000, or a million in long runs.
fn checks() -> usize {
    if std::env::var_os("SKALD_TEST_LONG").is_some() { 1_000_000 } else { 100_000 }
}

#[test]
fn no_substring_of_any_line_is_ever_missed() {
    let mut random = Random::xorshift(0x5eed);
    let lines = corpus(&mut random);
    let pages: Vec<ColumnBuilder> = lines.iter().map(|lines| page(lines)).collect();
    let oracles = [TextFilters::Words, TextFilters::Full].map(|kinds| {
        let (header, bytes) = build(&pages, kinds);
        let mut encoded = Vec::new();
        header.encode(&mut encoded);
        assert_eq!(FilterHeader::decode(&encoded).unwrap(), header);
        oracle(header, bytes)
    });
    let mut proved = 0;
    for _ in 0..checks() {
        let number = random.index(lines.len());
        let line = &lines[number][random.index(lines[number].len())];
        let len = (1 + random.index(48)).min(line.len());
        // Half of the needles touch an edge of their line.
        let at = match random.index(4) {
            0 => 0,
            1 => line.len() - len,
            _ => random.index(line.len() - len + 1),
        };
        let mut needle = line[at..at + len].to_vec();
        let condition = match random.index(4) {
            0 => LineCondition::literal(needle),
            1 => LineCondition::literal(needle).and(LineCondition::literal(line[..at].to_vec())),
            kind => {
                swap_case(&mut needle, &mut random);
                let literal = LineCondition::literal_in_any_case(needle);
                assert!(literal.matches(line), "{literal} is made of {line:?}");
                if kind == 2 { literal } else { LineCondition::any([LineCondition::literal(*b"\xff\xfe no"), literal]) }
            }
        };
        for oracle in &oracles {
            let (passes, is_selective) = oracle.check(&condition, number as u32);
            assert!(passes, "false negative: page {number} has {condition}");
            proved += usize::from(is_selective);
        }
    }
    assert!(proved * 3 > 2 * checks(), "most needles should prove something, of {} did {proved}", 2 * checks());
}

/// Changes the case of `needle`, including to the non-ASCII letters that fold to ASCII.
fn swap_case(needle: &mut Vec<u8>, random: &mut Random) {
    let Ok(text) = std::str::from_utf8(needle) else {
        return needle.iter_mut().for_each(|b| *b = if b.is_ascii_lowercase() { b.to_ascii_uppercase() } else { *b });
    };
    let other = |c: char, random: &mut Random| match (c, random.index(3)) {
        ('k' | 'K', 0) => '\u{212a}',
        ('s' | 'S', 0) => '\u{17f}',
        ('\u{212a}', _) => 'k',
        ('\u{17f}', _) => 'S',
        (c, 1) if c.to_uppercase().count() == 1 => c.to_uppercase().next().unwrap_or(c),
        (c, _) => c,
    };
    *needle = text.chars().map(|c| other(c, random)).collect::<String>().into_bytes();
}

#[test]
fn absent_identifiers_and_words_pass_next_to_no_page() {
    let mut random = Random::xorshift(7);
    let log = |random: &mut Random| {
        format!(
            "level=info msg=\"request finished\" trace_id={:016x}{:016x} took={}ms",
            random.next(),
            random.next(),
            random.index(999)
        )
    };
    let pages: Vec<ColumnBuilder> =
        (0..20).map(|_| page(&(0..1000).map(|_| log(&mut random).into_bytes()).collect::<Vec<_>>())).collect();
    let (header, bytes) = build(&pages, TextFilters::Full);
    let raw: usize = pages.iter().map(|page| page.bytes.len()).sum();
    assert!(bytes.len() * 30 < raw, "filters of {} bytes for {raw}", bytes.len());
    let oracle = oracle(header, bytes);
    let passed = |condition: &LineCondition| (0..20).filter(|&page| oracle.check(condition, page).0).count();
    let ids =
        (0..500).map(|_| LineCondition::literal(format!("{:016x}{:016x}", random.next(), random.next()).into_bytes()));
    let false_positives: usize = ids.map(|id| passed(&id)).sum();
    assert!(false_positives < 500 * 20 / 100, "{false_positives} of 10 000 pages passed");
    for word in ["OOMKilled", "connection refused", "panic", "deadline exceeded"] {
        assert_eq!(passed(&LineCondition::literal(word.as_bytes())), 0, "{word}");
    }
    assert_eq!(passed(&LineCondition::literal(*b"finished")), 20);
    assert_eq!(passed(&LineCondition::NEVER), 0);
}

/// Returns filters with a page for each of `texts`.
fn oracle_of(texts: &[String], kinds: TextFilters) -> super::lookup::Oracle {
    let pages: Vec<ColumnBuilder> = texts.iter().map(|text| page(&vec![text.clone().into_bytes(); 5000])).collect();
    let (header, bytes) = build(&pages, kinds);
    oracle(header, bytes)
}

#[test]
fn a_literal_in_any_case_passes_only_the_pages_with_one_of_its_forms() {
    let cases: [(&str, &[&str]); 6] = [
        ("session", &["a SESSION", "\u{17f}e\u{17f}Sion"]),
        ("token", &["Token=", "to\u{212a}en"]),
        ("Kafka", &["kafka-0", "\u{212a}af\u{212a}a"]),
        ("πληρωμής", &["ΠΛΗΡΩΜΉΣ", "πληρωμήσ", "ϖληϱΩµής"]),
        ("ОШИБКА", &["ошибка", "ОшИбКа!", "\u{1c82}шибка"]),
        ("Straße", &["STRAẞE", "\u{17f}traße"]),
    ];
    let texts: Vec<(&str, &str)> =
        cases.iter().flat_map(|&(word, forms)| forms.iter().map(move |&form| (word, form))).collect();
    for kinds in [TextFilters::Words, TextFilters::Full] {
        let oracle = oracle_of(&Vec::from_iter(texts.iter().map(|(_, form)| (*form).to_owned())), kinds);
        for (word, _) in cases {
            let condition = LineCondition::literal_in_any_case(word.as_bytes());
            for (number, (own, form)) in (0..).zip(&texts) {
                // With two Kelvin signs `kafka` has no keys, so only a mark can rule it out. Words alone lack it, as format 1 does.
                let may_have_signs = kinds == TextFilters::Words || form.contains(['\u{17f}', '\u{212a}']);
                let expect = *own == word || (word == "Kafka" && may_have_signs);
                assert_eq!(oracle.check(&condition, number).0, expect, "{word} in {form}, {kinds:?}");
            }
        }
    }
}

#[test]
fn an_address_passes_few_pages_beside_those_that_have_it() {
    let mut random = Random::xorshift(4);
    // Half of the clients share a few networks.
    let mut address = || match [0; 4].map(|_| 1 + random.index(223)) {
        [a, b, c, d] if a % 2 == 0 => format!("10.{}.{}.{d}", b % 4, c % 8),
        [a, b, c, d] => format!("{a}.{b}.{c}.{d}"),
    };
    let clients: Vec<Vec<String>> = (0..100).map(|_| (0..100).map(|_| address()).collect()).collect();
    let line = |client: &String| format!("{client} - - {}", "GET /index.html ".repeat(12));
    let texts: Vec<String> =
        clients.iter().map(|clients| Vec::from_iter(clients.iter().map(line)).join("\n")).collect();
    let pages: Vec<ColumnBuilder> =
        texts.iter().map(|text| page(&Vec::from_iter(text.lines().map(Vec::from)))).collect();
    let (header, bytes) = build(&pages, TextFilters::Full);
    let oracle = oracle(header, bytes);
    let (mut having, mut passing) = (0, 0);
    for needle in clients.iter().map(|clients| &clients[0]) {
        for (number, text) in (0..).zip(&texts) {
            let has = text.contains(needle);
            let passes = oracle.check(&LineCondition::literal(needle.as_bytes()), number).0;
            assert!(passes || !has, "{needle} is in page {number}");
            (having, passing) = (having + usize::from(has), passing + usize::from(passes));
        }
    }
    assert!(passing * 2 < having * 3, "{passing} pages passed, and {having} have the address");
}

#[test]
fn an_address_is_found_within_a_longer_one() {
    let oracle = oracle_of(&["110.0.0.157.9".to_owned()], TextFilters::Full);
    for (needle, passes) in [("10.0.0.1", true), ("0.0.0.15", true), ("0.0.157.9", true), ("10.0.0.158", false)] {
        assert_eq!(oracle.check(&LineCondition::literal(needle.as_bytes()), 0).0, passes, "{needle}");
    }
}

#[test]
fn scanner_matches_the_reference() {
    let mut random = Random::xorshift(99);
    let mut scanner = Scanner::new();
    for round in 0..100 {
        let lines: Vec<Vec<u8>> = (0..random.index(500)).map(|_| line(&mut random)).collect();
        let keys_of = |keys: &dyn Fn(&[u8]) -> Vec<u32>| {
            let mut keys: Vec<u32> = lines.iter().flat_map(|line| keys(&line.to_ascii_lowercase())).collect();
            keys.sort_unstable();
            keys.dedup();
            keys
        };
        scanner.scan(&page(&lines), true, Portable);
        let mut found = Vec::new();
        scanner.words.drain(&mut found);
        found.sort_unstable();
        assert_eq!(found, keys_of(&|line| grams::words(line).collect()), "words, round {round}");
        scanner.ids.drain(&mut found);
        found.sort_unstable();
        let ids = keys_of(&|line| grams::ids(line).chain(grams::numbers(line)).collect());
        assert_eq!(found, ids, "identifiers, round {round}");
        for kind in grams::Short::ALL {
            scanner.short[kind as usize].drain(&mut found);
            let missing = keys_of(&|line| kind.grams(line)).into_iter().find(|gram| !found.contains(gram));
            assert_eq!(missing, None, "{kind:?}, round {round}");
        }
    }
}

/// Tables of block 130 have keys for all grams without a digit, except those of four letters from `a` to `f`.
#[test]
fn words_are_looked_up_by_keys_that_older_tables_have() {
    let mut random = Random::xorshift(5);
    for _ in 0..2000 {
        let line = line(&mut random).to_ascii_lowercase();
        let had = |w: &&[u8]| !w.iter().any(u8::is_ascii_digit) && !w.iter().all(|b| (b'a'..=b'f').contains(b));
        let before = line.windows(grams::WORD_BYTES).filter(had);
        let before: Vec<u32> = before.map(|w| grams::word_key(u32::from_le_bytes(w.try_into().unwrap()))).collect();
        assert!(grams::words(&line).all(|key| before.contains(&key)), "{line:?}");
    }
}

#[test]
fn every_processor_writes_the_same_bytes() {
    let pages: Vec<ColumnBuilder> = corpus(&mut Random::xorshift(11)).iter().map(|lines| page(lines)).collect();
    let portable =
        build_with(&pages, FilterWriter::new(TextFilters::Full), |writer, page| writer.add_with(page, Portable));
    assert!(build(&pages, TextFilters::Full) == portable);
}

#[test]
fn stripes_hold_every_group_once() {
    let mut random = Random::xorshift(3);
    let pages: Vec<ColumnBuilder> =
        (0..9).map(|n| page(&(0..2000 + n * 500).map(|_| line(&mut random)).collect::<Vec<_>>())).collect();
    let (header, bytes) = build(&pages, TextFilters::Full);
    assert!(header.ids.count() > 1);
    assert_eq!(header.bytes(), bytes.len() as u64);
    for table in [Table::Words, Table::Ids] {
        let stripes = header.table(table);
        for page in &header.pages {
            let size = table.of(page);
            for group in 0..size.groups {
                let holder = stripes.containing(size, group);
                let holders = (0..stripes.count()).filter(|&n| {
                    super::header::StripeShare::new(n, stripes.count()).groups(size).contains(&u64::from(group))
                });
                assert!(holders.eq([holder]), "group {group}");
            }
        }
    }
}

proptest! {
    #[test]
    fn hostile_headers_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        if let Ok(header) = FilterHeader::decode(&bytes) {
            let len = header.bytes().min(1 << 20) as usize;
            let oracle = oracle(header, vec![0; len]);
            oracle.check(&LineCondition::literal(*b"abcdefgh 12345678"), 0);
        }
    }
}
