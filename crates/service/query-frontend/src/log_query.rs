//! Log queries. [`splits`] runs a plain one, and the other modules build on it. An export passes through all layers:
//!
//! 1. [`Export::next_piece`] chooses the size of a page, and encodes it piece by piece.
//! 2. [`read_lines`] applies a ranking ([`pick`]) or `context` ([`neighbours`]), also for ordinary queries.
//! 3. [`cursor::read_page`] runs a plain query, or a pick task if the lines of one timestamp exceed a page.
//! 4. At a querier, `skald_logql`'s `eval::pick` keeps the best rows of the scan.
//!
//! [`group_ranking`] runs a ranking that Grafana has split into days.

mod cursor;
mod export;
mod group_ranking;
mod lines;
mod neighbours;
mod pick;
mod splits;

pub(crate) use cursor::{Cursor, Page};
pub(crate) use export::{Export, Format, SeriesTable, Syntax};
pub(crate) use group_ranking::read_group_ranking;
pub(crate) use lines::{LinesQuery, read_lines};
pub(crate) use pick::run_ranking;
pub(crate) use splits::run_log_query;
