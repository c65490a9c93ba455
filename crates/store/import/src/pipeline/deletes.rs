//! The delete requests of both servers, applied to decoded rows. All functions block.
//!
//! Loki's versions read some requests differently, and a bucket does not say which version serves it. `|> "paid <_>"`
//! deletes `not paid yet` only in Loki 3.7, and `!> "paid <_>"` deletes that line only in 4.0. After `| drop zone | logfmt`,
//! the line's field is `zone_extracted` in 3.7 and `zone` in 4.0. An import must bring back no deleted line, so it applies
//! both readings.

use skald_logql::{anchoring, parse_stored};
use skald_model::{Rows, Timestamp};
use skald_retention::{Deletion, DeletionError, Retention, Visible};

use crate::{
    context::Context,
    error::{ImportError, Result},
    report::LineCounts,
    snapshot::Target,
};

/// Loki's delete requests and Skald's finished ones, as far as they overlap a window.
pub(super) struct Deletes {
    /// The requests with one meaning.
    common: Visible,
    /// The others as Loki 3.7 and as Loki 4.0 read them, if there are any.
    by_version: Option<[Visible; 2]>,
}

impl Deletes {
    pub(super) fn compile(context: &Context, target: &Target) -> Result<Self> {
        let (tenant, (start, end)) = (&target.key.tenant, target.times());
        let overlaps = |from: Timestamp, through: Timestamp| from < end && through >= start;
        let invalid =
            |query: &str, error: DeletionError| ImportError::Deletes(format!("{query} of tenant {tenant}: {error}"));
        let compile = |query: &str, from, through| Deletion::new(query, from, through).map_err(|e| invalid(query, e));
        let (mut common, mut of_loki_3, mut of_loki_4) = (Vec::new(), Vec::new(), Vec::new());
        for request in target.finished_deletes.iter().filter(|request| overlaps(request.from, request.through)) {
            common.push(compile(&request.query, request.from, request.through)?);
        }
        let of_loki = context.loki_deletes.get(tenant.as_str()).into_iter().flatten();
        for request in of_loki.filter(|request| overlaps(request.from, request.through)) {
            let (query, from, through) = (&request.query, request.from, request.through);
            let widened = anchoring::widened(query);
            if widened == *query && !parse_stored(query).is_ok_and(|log| log.parses_after_removal()) {
                common.push(compile(query, from, through)?);
            } else {
                of_loki_3.push(compile(&widened, from, through)?);
                of_loki_4.push(Deletion::freeing_removed_names(query, from, through).map_err(|e| invalid(query, e))?);
            }
        }
        // The plan has applied retention already.
        let filter = |deletions: Vec<Deletion>| Visible::new(Retention::forever(), context.now(), deletions);
        let by_version = if of_loki_4.is_empty() { None } else { Some([of_loki_3, of_loki_4].map(filter)) };
        Ok(Self { common: filter(common), by_version })
    }

    /// Returns the rows that no request covers, and adds the others to `counts`.
    pub(super) fn apply(&mut self, rows: Rows, counts: &mut LineCounts) -> Result<Rows> {
        let before = rows.len();
        let mut rows = keep(&mut self.common, rows)?;
        if let Some([loki_3, loki_4]) = &mut self.by_version {
            let shown_by_4 = keep(loki_4, rows.clone())?.len();
            rows = keep(loki_3, rows)?;
            let shown_by_3 = rows.len();
            rows = keep(loki_4, rows)?;
            counts.deleted_by_one_version += (shown_by_3 + shown_by_4 - 2 * rows.len()) as u64;
        }
        counts.deleted += (before - rows.len()) as u64;
        Ok(rows)
    }
}

fn keep(filter: &mut Visible, rows: Rows) -> Result<Rows> {
    filter.keep(rows).map_err(|error| ImportError::Deletes(error.to_string()))
}
