use super::*;
use crate::regexp::TextRegex;

#[test]
fn same_meaning_as_go() {
    let cases: &[(&str, &str, bool)] = &[
        (r"\d+", "٣", false),
        (r"\d+", "3", true),
        (r"^\w$", "é", false),
        (r"\Qa.b\E+", "a.bb", true),
        (r"\Qa.b\E", "axb", false),
        ("a{", "a{", true),
        ("a{,5}", "a{,5}", true),
        ("x{2}", "xx", true),
        (r"[\w-.]", "-", true),
        (r"[\w-.]", ".", true),
        ("^[[a]b]$", "[b]", true),
        ("^[[a]b]$", "a", false),
        ("[a&&b]", "&", true),
        ("[a--b]", "-", false),
        ("[a~~b]", "~", true),
        (r"\<", "<", true),
        (r"\bfoo\b", "a foo b", true),
        ("[^]a]", "b", true),
        ("[]a]", "]", true),
        ("[[:alpha:]]", "x", true),
        (r"\101", "A", true),
        (r"\x41[\x{42}]", "AB", true),
        (r"\pL[\p{Greek}]", "aα", true),
        (r"[^\d\s]", "1", false),
        (r"[^\D]", "1", true),
        ("(?i)AbC", "abc", true),
        ("(?P<a>x)(?<b>y)", "xy", true),
        ("{}", "{}", true),
        ("a{1,2,3}", "a{1,2,3}", true),
        (r"\Qa\Eb\Q{\E", "ab{", true),
        ("[[:]x", ":x", true),
        ("[[:a]x", "[x", true),
        (r"\.\-\/", ".-/", true),
    ];
    for (pattern, text, expect) in cases {
        if *pattern == "[a--b]" {
            // The range from `a` to `-` is reversed, so it is rejected, as in Go.
            assert!(TextRegex::new(pattern).is_err());
            continue;
        }
        let regex = TextRegex::new(pattern).unwrap_or_else(|e| panic!("{pattern}: {e}"));
        assert_eq!(regex.find(text).is_some(), *expect, "{pattern} on {text}");
    }
}

/// Forms that the `regex` crate rejects or reads differently, each with Go's first match.
#[test]
fn same_match_as_go() {
    for (pattern, text, expect) in [
        (r"all\ now", "all now", Some("all now")),
        ("[\\ \\\n]+\\\0", "a \n\0", Some(" \n\0")),
        (r"\p{^L}\P{^L}", "a1b", Some("1b")),
        (r"[\p{^L}]\p{l_U}", "a1B", Some("1B")),
        (r"\p{Cs}|\x{D800}|[\x{D800}-\x{DFFF}]", "a\u{e000}", None),
        (r"\P{Cs}[^\x{D800}][\x{D900}-\x{E000}]", "ab\u{e000}", Some("ab\u{e000}")),
        (r"\x{0000000041}", "A", Some("A")),
        (r"(?P<n>a)|(?P<n>b)(?<1>c)", "bc", Some("bc")),
        ("(?)(?ii)a(?i-i)b", "AB Ab", Some("Ab")),
        ("a(?i)*b", "AaaB", Some("aaB")),
        ("a+(?U)?b", "aab", Some("aab")),
        ("a(?U)+", "aa", Some("a")),
        ("(?U:a+?)b+", "aabb", Some("aabb")),
        (r"a+\Q\E?", "aa", Some("aa")),
        ("a{01}", "a{01}", Some("a{01}")),
        (r"[\pL-1]+", "a-1.", Some("a-1")),
        ("[[:digit:]-a]+", "1-a.", Some("1-a")),
        ("[a-c-e]+", "b-ed", Some("b-e")),
        (r"[\x41-Z]", "aB", Some("B")),
        ("[^-a]", "-ab", Some("b")),
    ] {
        let regex = TextRegex::new(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
        assert_eq!(regex.find(text).map(|found| found.as_str()), expect, "{pattern} on {text}");
    }
}

#[test]
fn errors_match_go() {
    let cases = [
        ("(", "missing closing ): `(`"),
        ("a)b", "unexpected ): `a)b`"),
        ("x[a", "missing closing ]: `[a`"),
        ("[z-a]", "invalid character class range: `z-a`"),
        ("a**", "invalid nested repetition operator: `**`"),
        ("*a", "missing argument to repetition operator: `*`"),
        ("a|+", "missing argument to repetition operator: `+`"),
        ("a{1001}", "invalid repeat count: `{1001}`"),
        ("\\y", "invalid escape sequence: `\\y`"),
        ("\\1", "invalid escape sequence: `\\1`"),
        ("a\\", "trailing backslash at end of expression: ``"),
        ("(?=x)y", "invalid or unsupported Perl syntax: `(?=`"),
        ("(?<!x)y", "invalid named capture: `(?<!x)y`"),
        ("(?P=a)", "invalid or unsupported Perl syntax: `(?P`"),
        ("a(?i", "invalid or unsupported Perl syntax: `(?i`"),
        ("*?a", "missing argument to repetition operator: `*?`"),
        ("a{3,2}", "invalid repeat count: `{3,2}`"),
        ("[[:foo:]]", "invalid character class range: `[:foo:]`"),
        ("\\p{Foo}a", "invalid character class range: `\\p{Foo}`"),
        ("\\xg1", "invalid escape sequence: `\\xg1`"),
        ("\\x{}", "invalid escape sequence: `\\x{}`"),
        ("[a\\", "trailing backslash at end of expression: ``"),
        ("(?i-)", "invalid or unsupported Perl syntax: `(?i-)`"),
        ("(?i)*", "missing argument to repetition operator: `*`"),
        (r"\x{110000}", r"invalid escape sequence: `\x{110000`"),
        (r"[\x42-\x41]", r"invalid character class range: `\x42-\x41`"),
        ("[[:^^alpha:]]", "invalid character class range: `[:^^alpha:]`"),
        ("(?P<a.b>x)", "invalid named capture: `(?P<a.b>`"),
    ];
    for (pattern, expect) in cases {
        assert_eq!(translate(pattern), Err(format!("error parsing regexp: {expect}")), "{pattern}");
    }
}

#[test]
fn rejects_the_same_patterns_as_go() {
    for pattern in ["(", "a**", "a{1001}", r"\1", "(?=a)", "(?P<a.b>x)", r"\Z", r"\C", "[a", "a\\", "(?x)a", r"\y"] {
        assert!(TextRegex::new(pattern).is_err(), "{pattern}");
    }
}
