//! The files in `assets/`, embedded in the binary.

/// The HTML page.
pub(crate) const HOME: &str = "index.html";

macro_rules! files {
    ($($name:literal),+ $(,)?) => {
        /// Name and contents of every file.
        pub(crate) const ALL: &[(&str, &str)] = &[$(($name, include_str!(concat!("../assets/", $name)))),+];
    };
}

files![
    "api.js",
    "ask.css",
    "chart.css",
    "chart.js",
    "complete.js",
    "contrast.js",
    "counts.js",
    "details.js",
    "dom.js",
    "download.js",
    "editor.js",
    "explore.css",
    "fields.js",
    "filters.js",
    "frame.js",
    "icon.svg",
    "index.html",
    "levels.js",
    "lines.css",
    "lines.js",
    "list.js",
    "live.js",
    "logql.js",
    "look.css",
    "main.js",
    "marks.js",
    "metric.js",
    "more.js",
    "notices.js",
    "now.js",
    "numbers.js",
    "paint.js",
    "panels.css",
    "patterns.js",
    "plot.js",
    "popup.js",
    "position.js",
    "query.js",
    "range.js",
    "reasons.js",
    "recent.js",
    "refine.js",
    "rules.css",
    "rules.js",
    "search.js",
    "settings.js",
    "sidebar.js",
    "small.css",
    "start.js",
    "state.js",
    "status.css",
    "surround.js",
    "table.js",
    "tail.js",
    "tenants.js",
    "theme.js",
    "time.js",
    "transports.js",
    "usage.js",
    "words.js",
];
