//! The texts of requests. The compactor's tests compare their lines with those of generated queries.

use super::*;
use crate::parse_stored;

/// `OK` stands for the check, and `FAILED` for the matcher that asks for every error.
fn log(stages: &str) -> LogExpr {
    parse_stored(&format!("{{}} {}", stages.replace("OK", "__error__=``").replace("FAILED", "__error__!=``"))).unwrap()
}

#[test]
fn a_check_follows_each_failure_that_is_not_asked_for() {
    // `None` means unchanged.
    for (stages, expect) in [
        ("|= `a` | logfmt | regexp `(?P<b>.)` | c=ip(`::1`)", None),
        ("| json | a=ip(`::1`)", Some("| json | OK | a=ip(`::1`)")),
        ("| json | OK | n < 400", Some("| json | OK | n < 400 | OK")),
        ("| logfmt --strict | n > 1s or a=`b`", Some("| logfmt --strict | OK | n > 1s or a=`b` | OK")),
        ("| unpack | line_format `{{.a}}`", Some("| unpack | OK | line_format `{{.a}}` | OK")),
        ("| json | drop __error__ | a!=`b`", Some("| json | OK | drop __error__ | a!=`b`")),
        ("| json | __error__!=`LabelFilterErr`", Some("| json | OK | __error__!=`LabelFilterErr`")),
        ("| json | label_format e=__error__ | e!=``", Some("| json | OK | label_format e=__error__ | OK | e!=``")),
        ("| json | a=`b` | FAILED", None),
        ("| json | n > 1 | __error__=`LabelFilterErr`", None),
        ("| json | a=`b` or FAILED", None),
        ("| json | n > 1 or __error__=`E`", Some("| json | n > 1 or __error__=`E` | OK or __error__=`E`")),
        ("| json | FAILED | logfmt | n > 1", Some("| json | FAILED | logfmt | drop __error__ | n > 1 | OK")),
        ("| json | a=ip(`::1`) and FAILED", Some("| json | FAILED | drop __error__ | a=ip(`::1`)")),
        (
            "| json | drop __error__ | n > 1 | FAILED",
            Some("| json | __error__!~`.+` | drop __error__ | n > 1 | FAILED"),
        ),
    ] {
        let expect = log(expect.unwrap_or(stages));
        assert_eq!(log(stages).sparing_failed_lines().as_ref(), Ok(&expect), "{stages}");
        assert_eq!(expect.sparing_failed_lines().as_ref(), Ok(&expect), "{stages}");
    }
}

#[test]
fn an_address_is_refused_where_the_error_of_its_line_is_still_needed() {
    for stages in ["| json | a=ip(`::1`) or FAILED", "| json | a=ip(`::1`) | logfmt | FAILED"] {
        assert_eq!(log(stages).sparing_failed_lines(), Err(ADDRESS_BEFORE_ERROR), "{stages}");
    }
}

#[test]
fn failed_lines_are_asked_for_after_the_last_stage_that_can_fail() {
    for (stages, expect) in [
        ("| logfmt | a=`b`", None),
        ("| json | a=`b`", Some("| json | FAILED | a=`b`")),
        ("| json | n > 1 | drop __error__ |= `a`", Some("| json | n > 1 | FAILED | drop __error__ |= `a`")),
        ("| json | drop __error__ | n > 1", Some("| json | OK or FAILED | drop __error__ | n > 1 | OK or FAILED")),
    ] {
        assert_eq!(log(stages).asking_for_failed_lines(), expect.map(log), "{stages}");
    }
}
