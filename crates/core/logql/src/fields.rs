//! Field pushdown for lines stored as columns of fields: finds the slots of a shape that can affect a query's result.
//!
//! Nothing is evaluated here. Storage groups rows by these slots, and the ordinary stages run on one line per group.
//! Reporting an unnecessary slot only costs time.
//!
//! - `plan`: the literals, parsers and labels of a query.
//! - `probe`: the slots that `json` and `logfmt` turn into used labels.
//! - `captures`: the same for `pattern`.

mod captures;
mod plan;
mod probe;

use std::sync::Arc;

use skald_model::{FieldReader, LineShape, SampleCache, ShapeUse};

pub use plan::FieldPlan;
use probe::Probe;

use crate::{
    error::QueryError,
    stage::{Logfmt, unwrap},
    syntax::ast::Stage,
};

/// The [`FieldReader`] of a query.
#[derive(Debug)]
pub struct FieldQuery {
    plan: Arc<FieldPlan>,
    /// The plan's renamable names that the current page has as stream labels or metadata.
    taken: Vec<String>,
    probe: Probe,
    samples: SampleCache,
}

impl FieldQuery {
    /// Creates a reader for use by one thread.
    ///
    /// # Errors
    /// A parser of the query does not compile.
    pub fn new(plan: Arc<FieldPlan>) -> Result<Self, QueryError> {
        Ok(Self { probe: Probe::new(&plan)?, taken: Vec::new(), samples: SampleCache::default(), plan })
    }
}

impl FieldReader for FieldQuery {
    fn begin_page(&mut self, is_taken: &dyn Fn(&str) -> bool) {
        // Cached roles depend on the taken names. These rarely change, so they are compared before they are copied.
        let taken = self.plan.renamable().filter(|name| is_taken(name));
        if !taken.clone().eq(&self.taken) {
            self.taken = taken.map(str::to_owned).collect();
            self.probe.clear_cache();
        }
    }

    fn reads_metadata(&self, key: &str) -> bool {
        self.plan.role(key, &self.taken).is_some()
    }

    fn reads_lengths(&self) -> bool {
        self.plan.reads_lengths
    }

    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        let plan = &*self.plan;
        // The slots that parsers read depend on the shape alone, and are cached. All the rest depends on the page.
        let parsed = self.probe.uses(plan, &self.taken, shape)?;
        if !plan.parsers.iter().all(|parser| follows_shape(parser, shape)) {
            return None;
        }
        if plan.literals.is_empty() && plan.patterns.is_empty() {
            return Some(parsed);
        }
        // Literals and patterns also see the text between the values, so no other shape is equivalent to this one.
        let mut used = ShapeUse { class: None, ..ShapeUse::clone(&parsed) };
        for pattern in &plan.patterns {
            if captures::add(pattern, plan, &self.taken, shape, &mut used).is_break() {
                // All lines of the shape are dropped, which any one of them shows.
                return Some(Arc::default());
            }
        }
        for (literal, case_insensitive) in &plan.literals {
            used.compared.extend(shape.slots_touching(literal, *case_insensitive));
        }
        // A gap of a pattern filter needs at least one byte, so it matters whether a value is empty.
        if plan.has_gaps {
            used.compared.extend((0..shape.slots()).filter(|&slot| shape.may_be_empty(slot)));
        }
        used.compared.sort_unstable();
        used.compared.dedup();
        // The rows of a group agree in a compared slot, so its example line already gives their sample.
        used.sampled = used.sampled.filter(|slot| !used.compared.contains(slot));
        Some(Arc::new(used))
    }

    fn sample(&self, value: &[u8]) -> Option<f64> {
        // A number contains no backslash, so a value that converts needs no unescaping.
        let text = str::from_utf8(value).ok().filter(|text| !text.is_empty())?;
        unwrap::convert(self.plan.unwrapped.as_ref()?.1, text).ok()
    }

    fn sample_cache(&mut self) -> Option<&mut SampleCache> {
        Some(&mut self.samples)
    }
}

/// Returns false if values in this page can make `parser` see keys that differ from the shape's.
fn follows_shape(parser: &Stage, shape: &dyn LineShape) -> bool {
    let Stage::Logfmt { strict, keep_empty, .. } = *parser else { return true };
    Logfmt::follows_shape(strict, keep_empty, shape.kind(), |byte| may_contain(shape, byte))
}

/// Returns whether a line of `shape` in this page may contain `byte`, in a value or in the text between them.
fn may_contain(shape: &dyn LineShape, byte: u8) -> bool {
    !shape.slots_touching(&[byte], false).is_empty() || shape.example().text.contains(&byte)
}
