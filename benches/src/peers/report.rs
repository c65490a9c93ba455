//! Statistics over rounds, as Markdown tables with a column for each server.

use super::{querying::QueryCost, writing::WriteCost};
use crate::table::{head, number, row};

/// Formats the costs of writing, given by round and then by server.
pub(super) fn writing(names: &[&str], rounds: &[Vec<WriteCost>]) -> String {
    let to_flush = figures(rounds, |cost| cost.line_bytes as f64 / 1e6 / cost.cpu_seconds_to_flush);
    let to_compact = figures(rounds, |cost| cost.line_bytes as f64 / 1e6 / cost.cpu_seconds_to_compact);
    let mut table = head("Writing", names);
    table += &median_row("MB of lines per CPU-second, up to the flush", &to_flush);
    table += &range_rows("MB of lines per CPU-second, up to the last merge", &to_compact);
    table += &ratio_rows("CPU time up to the last merge", names, &figures(rounds, |cost| cost.cpu_seconds_to_compact));
    table += &median_row("peak resident memory, MiB", &figures(rounds, |cost| cost.peak_mib));
    let line_bytes: u64 = rounds.iter().map(|round| round[0].line_bytes).sum();
    let sizes = rounds.last().into_iter().flatten().map(|cost| cost.stored_bytes);
    let cells = sizes.map(|bytes| bytes.map(|bytes| number(bytes as f64 / line_bytes as f64)).unwrap_or_default());
    table + &row("stored bytes per byte of lines", cells)
}

/// Formats the costs of queries. Unless `each_query` is set, a group has one row with its geometric mean.
pub(super) fn queries(names: &[&str], costs: &[QueryCost], each_query: bool) -> String {
    let mut table = head("CPU-ms per query", names);
    for members in costs.chunk_by(|a, b| !each_query && a.group.is_some() && a.group == b.group) {
        let title = match &members[0].group {
            Some(group) if members.len() > 1 => format!("{group}, {} queries", members.len()),
            _ => members[0].title.clone(),
        };
        table += &median_row(&title, &geometric_means(members));
    }
    let means = geometric_means(costs);
    table += &median_row(&format!("**geometric mean of all {}**", costs.len()), &means);
    table += &ratio_rows("geometric mean", names, &means);
    let lowest = (0..names.len()).map(|server| number(lowest_ratio(costs, server)));
    table + &row(&format!("the query with the lowest ratio to {}", names[0]), lowest)
}

/// Names the queries for which another server used less CPU time than the first, beginning with the clearest loss.
pub(super) fn losses(names: &[&str], costs: &[QueryCost]) -> String {
    let ratio = |cost: &QueryCost| {
        let cheapest = (1..names.len()).map(|server| total(cost, server)).fold(f64::INFINITY, f64::min);
        total(cost, 0) / cheapest
    };
    let mut lost: Vec<&QueryCost> = costs.iter().filter(|cost| ratio(cost) > 1.0).collect();
    if lost.is_empty() {
        return format!("{} loses none of the {} queries.\n", names[0], costs.len());
    }
    lost.sort_by(|a, b| ratio(b).total_cmp(&ratio(a)));
    let mut text = format!("{} loses {} of the {} queries:\n\n", names[0], lost.len(), costs.len());
    text += &head("mean CPU-ms", &[names, &["ratio to the cheapest"][..]].concat());
    for cost in lost {
        let means = (0..names.len()).map(|server| total(cost, server) / cost.rounds.len() as f64);
        text += &row(&cost.title, means.chain([ratio(cost)]).map(number));
    }
    text
}

/// Returns a server's cost relative to the first server's, over all rounds, for the query in which that is lowest.
fn lowest_ratio(costs: &[QueryCost], server: usize) -> f64 {
    costs.iter().map(|cost| total(cost, server) / total(cost, 0)).fold(f64::INFINITY, f64::min)
}

pub(super) fn total(cost: &QueryCost, server: usize) -> f64 {
    cost.rounds.iter().map(|round| round[server]).sum()
}

/// A figure by round and then by server.
type Rounds = Vec<Vec<f64>>;

fn figures(rounds: &[Vec<WriteCost>], figure: fn(&WriteCost) -> f64) -> Rounds {
    rounds.iter().map(|round| round.iter().map(figure).collect()).collect()
}

fn geometric_means(costs: &[QueryCost]) -> Rounds {
    let mut means = costs[0].rounds.clone();
    for (round, servers) in means.iter_mut().enumerate() {
        for (server, mean) in servers.iter_mut().enumerate() {
            let logarithms: f64 = costs.iter().map(|cost| cost.rounds[round][server].ln()).sum();
            *mean = (logarithms / costs.len() as f64).exp();
        }
    }
    means
}

/// Ratios are taken within a round, where all servers met the cores at the same speed.
fn ratio_rows(title: &str, names: &[&str], rounds: &Rounds) -> String {
    let ratios = rounds.iter().map(|round| round.iter().map(|value| value / round[0]).collect()).collect();
    range_rows(&format!("**{title}, relative to {}**", names[0]), &ratios)
}

fn range_rows(title: &str, rounds: &Rounds) -> String {
    let mut rows = median_row(title, rounds);
    if rounds.len() > 1 {
        rows += &statistic_row("… lowest round", rounds, |sorted| sorted[0]);
        rows += &statistic_row("… highest round", rounds, |sorted| sorted[sorted.len() - 1]);
    }
    rows
}

fn median_row(title: &str, rounds: &Rounds) -> String {
    statistic_row(title, rounds, |sorted| (sorted[(sorted.len() - 1) / 2] + sorted[sorted.len() / 2]) / 2.0)
}

fn statistic_row(title: &str, rounds: &Rounds, statistic: fn(&[f64]) -> f64) -> String {
    let cells = (0..rounds[0].len()).map(|server| {
        let mut values: Vec<f64> = rounds.iter().map(|round| round[server]).collect();
        values.sort_by(f64::total_cmp);
        number(statistic(&values))
    });
    row(title, cells)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cost(title: &str, rounds: [[f64; 2]; 3]) -> QueryCost {
        QueryCost { group: Some("g".to_owned()), title: title.to_owned(), rounds: rounds.map(Vec::from).into() }
    }

    #[test]
    fn takes_means_and_ratios_within_rounds_and_medians_across_them() {
        // The geometric means are 2, 6 and 4 for A, and 16, 12 and 20 for B.
        let costs =
            [cost("x", [[1.0, 8.0], [3.0, 6.0], [2.0, 10.0]]), cost("y", [[4.0, 32.0], [12.0, 24.0], [8.0, 40.0]])];
        let expected = [
            "| CPU-ms per query | A | B |",
            "|---|--:|--:|",
            "| g, 2 queries | 4.00 | 16.0 |",
            "| **geometric mean of all 2** | 4.00 | 16.0 |",
            "| **geometric mean, relative to A** | 1.00 | 5.00 |",
            "| … lowest round | 1.00 | 2.00 |",
            "| … highest round | 1.00 | 8.00 |",
            "| the query with the lowest ratio to A | 1.00 | 4.00 |",
        ];
        assert_eq!(queries(&["A", "B"], &costs, false).lines().collect::<Vec<_>>(), expected);
        assert!(queries(&["A", "B"], &costs, true).contains("| x | 2.00 | 8.00 |\n| y | 8.00 | 32.0 |\n"));
    }

    #[test]
    fn names_the_queries_that_the_first_server_loses() {
        let costs = [
            cost("close", [[3.0, 2.0]; 3]),
            cost("won", [[1.0, 2.0], [3.0, 2.0], [1.0, 2.0]]),
            cost("clear", [[8.0, 2.0]; 3]),
        ];
        let expected = [
            "A loses 2 of the 3 queries:",
            "",
            "| mean CPU-ms | A | B | ratio to the cheapest |",
            "|---|--:|--:|--:|",
            "| clear | 8.00 | 2.00 | 4.00 |",
            "| close | 3.00 | 2.00 | 1.50 |",
        ];
        assert_eq!(losses(&["A", "B"], &costs).lines().collect::<Vec<_>>(), expected);
        assert_eq!(losses(&["A", "B"], &costs[1..2]), "A loses none of the 1 queries.\n");
    }

    #[test]
    fn the_stored_size_covers_all_rounds() {
        let rounds = [1, 2].map(|round| {
            vec![WriteCost {
                line_bytes: 600_000_000,
                cpu_seconds_to_flush: round as f64,
                cpu_seconds_to_compact: 8.0,
                peak_mib: 90.0,
                stored_bytes: Some(round * 75_000_000),
            }]
        });
        let table = writing(&["A"], &rounds);
        for cells in ["flush | 450 |", "merge | 75.0 |", "MiB | 90.0 |", "byte of lines | 0.125 |"] {
            assert!(table.contains(cells), "{cells} in\n{table}");
        }
    }
}
