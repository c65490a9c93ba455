//! Body of the patterns endpoint.

use skald_http_formats::json;

use super::write_warnings;
use crate::explore::{PatternSeries, Patterns};

pub(crate) fn patterns_body(patterns: &Patterns) -> Vec<u8> {
    let mut out = b"{\"status\":\"success\",\"data\":".to_vec();
    let comparison = patterns.comparison.as_ref();
    json::array(
        &mut out,
        patterns.series.iter().enumerate(),
        |out, (at, PatternSeries { pattern, level, samples })| {
            out.extend_from_slice(b"{\"pattern\":");
            json::string(out, pattern.as_bytes());
            out.extend_from_slice(b",\"level\":");
            json::string(out, level.as_bytes());
            out.extend_from_slice(b",\"samples\":");
            json::array(out, samples, |out, (seconds, lines)| json::plain(out, format_args!("[{seconds},{lines}]")));
            if let Some((lines, included)) = comparison.and_then(|comparison| comparison.patterns.get(at)) {
                json::plain(out, format_args!(",\"baseline\":{lines},\"new\":{}", *lines == 0));
                if !included.is_empty() {
                    out.extend_from_slice(b",\"includes\":");
                    json::array(out, included, |out, pattern| json::string(out, pattern.as_bytes()));
                }
            }
            out.push(b'}');
        },
    );
    if let Some(reason) = comparison.and_then(|comparison| comparison.uncertain) {
        out.extend_from_slice(b",\"uncertain\":");
        json::string(&mut out, reason.as_bytes());
    }
    write_warnings(&mut out, &patterns.warnings);
    out.extend_from_slice(b"}\n");
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shapes() {
        let text = |patterns: &Patterns| String::from_utf8(patterns_body(patterns)).unwrap();
        assert_eq!(text(&Patterns::default()), "{\"status\":\"success\",\"data\":[]}\n");
        let series =
            PatternSeries { pattern: "a \"<_>\"\n".into(), level: "warn".into(), samples: vec![(60, 2), (120, 1)] };
        let patterns = Patterns { series: vec![series], warnings: vec!["some".into()], comparison: None };
        let expect = concat!(
            r#"{"status":"success","data":[{"pattern":"a \"\u003c_\u003e\"\n","level":"warn","#,
            r#""samples":[[60,2],[120,1]]}],"warnings":["some"]}"#,
        );
        assert_eq!(text(&patterns), format!("{expect}\n"));
    }
}
