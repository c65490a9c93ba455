//! `series`: lists streams, or the number of values of each label.

use std::collections::{BTreeMap, BTreeSet};

use anstyle::Style;
use serde::Deserialize;
use serde_json::json;
use skald_model::Labels;

use crate::{
    cli::SeriesArgs,
    params::nanos_param,
    response::{self, Envelope},
    session::Session,
    table::{self, Align},
};

#[derive(Deserialize)]
struct Stream(#[serde(deserialize_with = "response::labels")] Labels);

/// Runs `series`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &SeriesArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let mut params = vec![("start", nanos_param(range.start)), ("end", nanos_param(range.end))];
    params.extend(args.matchers.iter().map(|matcher| ("match[]", matcher.clone())));
    let response: Envelope<Vec<Stream>> = session.client.get("loki/api/v1/series", params).await?;
    let streams: BTreeSet<Labels> = response.data.into_iter().map(|stream| stream.0).collect();
    if args.analyze_labels {
        let (labels, numbers) = (count_labels(&streams), if session.is_logcli { Align::Left } else { Align::Right });
        let records =
            labels.iter().map(|(name, values, found)| json!({"label": name, "values": values, "streams": found}));
        return session.print(records, analysis(streams.len(), &labels, session.palette.heading(), numbers));
    }
    let style = |labels: &Labels| session.palette.stream(labels);
    let text: String = streams.iter().map(|l| format!("{}{l}{:#}\n", style(l), style(l))).collect();
    session.print(streams.iter().map(|labels| json!({"labels": BTreeMap::from_iter(labels.iter())})), text)
}

/// Each label with the numbers of its values and streams. The highest cardinality is first, since it multiplies the streams.
fn count_labels(streams: &BTreeSet<Labels>) -> Vec<(&str, usize, usize)> {
    let mut by_name: BTreeMap<&str, (BTreeSet<&str>, usize)> = BTreeMap::new();
    for (name, value) in streams.iter().flat_map(Labels::iter) {
        let (values, found) = by_name.entry(name).or_default();
        values.insert(value);
        *found += 1;
    }
    let mut labels: Vec<(&str, usize, usize)> =
        by_name.into_iter().map(|(name, (values, found))| (name, values.len(), found)).collect();
    labels.sort_by_key(|&(name, values, _)| (std::cmp::Reverse(values), name));
    labels
}

fn analysis(streams: usize, labels: &[(&str, usize, usize)], heading: Style, numbers: Align) -> String {
    let headings = [("Label Name", Align::Left), ("Unique Values", numbers), ("Found In Streams", numbers)];
    let plain = |text: String| (text, Style::new());
    let row = |&(name, values, found): &(&str, usize, usize)| {
        vec![plain(name.to_owned()), plain(values.to_string()), plain(found.to_string())]
    };
    let rows: Vec<_> = labels.iter().map(row).collect();
    let table = table::render(&headings, &rows, heading);
    format!("Total Streams:  {streams}\nUnique Labels:  {}\n\n{table}", labels.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_counted() {
        let of = |pairs: &[(&str, &str)]| Labels::from_pairs(pairs.iter().copied());
        let streams = [of(&[("app", "x"), ("pod", "1")]), of(&[("app", "x"), ("pod", "2")]), of(&[("app", "x")])];
        assert_eq!(
            analysis(3, &count_labels(&streams.into()), Style::new(), Align::Right),
            "Total Streams:  3\nUnique Labels:  2\n\n\
             Label Name  Unique Values  Found In Streams\n\
             pod                     2                 2\n\
             app                     1                 3\n"
        );
    }
}
