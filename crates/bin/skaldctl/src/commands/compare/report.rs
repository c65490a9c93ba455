//! The verdict on each query of `compare`, and the totals.

use std::collections::BTreeMap;

use anstyle::Style;
use anyhow::ensure;
use serde_json::json;
use skald_compare::{Difference, Query, Response};

use crate::{printout::Printout, session::Session, values::Mode};

/// Characters shown of each side of a difference, and how many of them come before the first that differs.
const SHOWN_CHARS: usize = 300;
const LEADING_CHARS: usize = 200;

/// The status of an invalid query, or of one beyond a limit.
const BAD_REQUEST: u16 = 400;

/// One server's answer.
pub(super) struct Answer {
    pub(super) response: Response,
    pub(super) seconds: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Agreement {
    Agree,
    /// Both answers are empty, which proves little.
    Empty,
    /// Both servers refuse the query.
    Refused,
    Differ,
    /// Neither server gives a result, and not because of the query.
    Failed,
    Skipped,
}

impl Agreement {
    fn of(loki: &Response, skald: &Response) -> (Self, Option<Difference>) {
        let both = || Some(Difference { own: loki.summary(), other: skald.summary() });
        match (loki.points(), skald.points()) {
            (None, None) if [loki, skald].map(Response::error_status) == [Some(BAD_REQUEST); 2] => {
                (Self::Refused, both())
            }
            (None, None) => (Self::Failed, both()),
            (points, _) => match loki.difference(skald) {
                Some(difference) => (Self::Differ, Some(difference)),
                None if points == Some(0) => (Self::Empty, None),
                None => (Self::Agree, None),
            },
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Agree => "agree",
            Self::Empty => "empty",
            Self::Refused => "refused",
            Self::Differ => "differ",
            Self::Failed => "failed",
            Self::Skipped => "skipped",
        }
    }

    fn is_bad(self) -> bool {
        matches!(self, Self::Differ | Self::Failed)
    }
}

/// Prints each query as soon as it is compared.
pub(super) struct Report<'a> {
    session: &'a Session,
    counts: BTreeMap<Agreement, usize>,
    /// Seconds of Loki and of Skald, for the queries that both have answered.
    seconds: [f64; 2],
}

impl<'a> Report<'a> {
    pub(super) fn new(session: &'a Session) -> Self {
        Self { session, counts: BTreeMap::new(), seconds: [0.0; 2] }
    }

    pub(super) fn skipped(&mut self, origin: &str, reason: &str) -> anyhow::Result<()> {
        let text = format!("{:<7} {:>8} {:>8}  {origin}\n{:27}{reason}\n", "skipped", "", "", "");
        self.print(Agreement::Skipped, json!({"result": "skipped", "origin": origin, "reason": reason}), &text)
    }

    pub(super) fn compared(&mut self, query: &Query, [loki, skald]: &[Answer; 2]) -> anyhow::Result<()> {
        let (verdict, difference) = Agreement::of(&loki.response, &skald.response);
        if loki.response.points().and(skald.response.points()).is_some() {
            self.seconds[0] += loki.seconds;
            self.seconds[1] += skald.seconds;
        }
        let (path, params) = query.request();
        let record = json!({
            "result": verdict.name(), "origin": query.origin, "tenant": query.tenant, "query": query.text,
            "path": path, "parameters": params.into_iter().skip(1).collect::<BTreeMap<_, _>>(),
            "loki_seconds": loki.seconds, "skald_seconds": skald.seconds,
            "difference": difference.as_ref().map(|difference| json!({"loki": difference.own, "skald": difference.other})),
        });
        let style = if verdict.is_bad() { self.session.palette.alarm() } else { Style::new() };
        let one_line: Vec<&str> = query.text.lines().map(str::trim).collect();
        let (name, one_line) = (verdict.name(), one_line.join(" "));
        let mut text = format!("{style}{name:<7}{style:#} {:>8.3} {:>8.3}  {one_line}\n", loki.seconds, skald.seconds);
        if let Some(difference) = difference {
            let [own, other] = excerpts(&difference);
            for line in [format!("from:  {}", query.origin), format!("Loki:  {own}"), format!("Skald: {other}")] {
                text += &format!("{:27}{line}\n", "");
            }
        }
        self.print(verdict, record, &text)
    }

    fn print(&mut self, verdict: Agreement, record: serde_json::Value, text: &str) -> anyhow::Result<()> {
        let heading = if self.counts.is_empty() { "RESULT    LOKI s  SKALD s  QUERY\n" } else { "" };
        *self.counts.entry(verdict).or_default() += 1;
        let mode = if self.session.mode == Mode::Raw { Mode::Jsonl } else { self.session.mode };
        Printout::new(mode, [record], format!("{heading}{text}")).print()
    }

    /// Prints the totals.
    ///
    /// # Errors
    /// If any answers differ or failed, or no query was answered at all.
    pub(super) fn finish(self) -> anyhow::Result<()> {
        let counts: Vec<String> =
            self.counts.iter().map(|(verdict, count)| format!("{count} {}", verdict.name())).collect();
        let [loki, skald] = self.seconds;
        self.session.notes.print(&format!("{}; Loki took {loki:.3} s and Skald {skald:.3} s", counts.join(", ")));
        let bad: usize = self.counts.iter().filter(|(verdict, _)| verdict.is_bad()).map(|(_, count)| count).sum();
        ensure!(bad == 0, "{bad} of the queries differ or failed");
        ensure!(
            self.counts.keys().any(|verdict| matches!(verdict, Agreement::Agree | Agreement::Empty)),
            "nothing was compared: both servers rejected every query"
        );
        Ok(())
    }
}

/// Shortens both sides of a difference to the part around the first character that differs.
fn excerpts(difference: &Difference) -> [String; 2] {
    let equal = difference.own.chars().zip(difference.other.chars()).take_while(|(a, b)| a == b).count();
    [&difference.own, &difference.other].map(|text| {
        let length = text.chars().count();
        let skipped = if equal < SHOWN_CHARS || equal == length { 0 } else { equal - LEADING_CHARS };
        let shown: String = text.chars().skip(skipped).take(SHOWN_CHARS).collect();
        let [before, after] = [skipped > 0, skipped + SHOWN_CHARS < length].map(|is_cut| if is_cut { "…" } else { "" });
        format!("{before}{}{after}", shown.replace('\n', " "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_difference_stays_visible() {
        let line = |middle: &str| format!("{}{middle}{}", "é".repeat(1000), "z".repeat(1000));
        let expect = |middle: &str| format!("…{}{middle}{}…", "é".repeat(200), "z".repeat(99));
        assert_eq!(excerpts(&Difference { own: line("a"), other: line("b") }), [expect("a"), expect("b")]);
    }
}
