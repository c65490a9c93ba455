//! Markdown tables with a column for each server.

/// Number of figures that [`highest`] names.
const HIGHEST: usize = 3;

pub(crate) fn head(title: &str, names: &[&str]) -> String {
    format!("| {title} | {} |\n|---|{}\n", names.join(" | "), "--:|".repeat(names.len()))
}

pub(crate) fn row(title: &str, cells: impl Iterator<Item = String>) -> String {
    format!("| {title} | {} |\n", cells.collect::<Vec<_>>().join(" | "))
}

/// Formats a number with the decimals that three significant digits need.
pub(crate) fn number(value: f64) -> String {
    let decimals = (2.0 - value.log10().floor()).clamp(0.0, 4.0) as usize;
    format!("{value:.decimals$}")
}

/// Lists the highest figures with their names, in falling order.
pub(crate) fn highest(mut figures: Vec<(&str, f64)>) -> String {
    figures.sort_by(|(_, a), (_, b)| b.total_cmp(a));
    let named = figures.iter().take(HIGHEST).map(|(name, figure)| format!("{} ({name})", number(*figure)));
    named.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_highest_figures() {
        assert_eq!(highest(vec![("a", 1.0), ("b", 30.0), ("c", 0.5), ("d", 2.0)]), "30.0 (b), 2.00 (d), 1.00 (a)");
    }
}
