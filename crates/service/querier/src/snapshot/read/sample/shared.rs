//! Skims the [shared](PageRead::is_shared) pages of a survey of fields.
//!
//! A few are read for their values. The others are read only if their heads show something that those lack. Their rounds
//! grow, because each round can make more of the rest needless, but also waits for the bucket.

use std::sync::Arc;

use skald_segment::PageRead;

use super::{SampleConsumer, choose::shuffled, read_pages, takes_all_rows};
use crate::{
    error::Failure,
    snapshot::{
        choose::prune::SectionPages,
        delivery::{Delivery, Outlet},
        open::context::ReadContext,
    },
};

/// Shared pages are read for their values until their lines, selected or not, are this part of the budget.
const BUDGET_DIVISOR: u64 = 16;
/// Factor by which the pages of a round exceed those of the one before.
const GROWTH: usize = 4;

/// A page, and the position of its section.
type SharedPage = (usize, PageRead);

/// Delivers the pages of `sections`, except the shared ones that have nothing new. Returns whether there were such.
pub(super) async fn skim<C: SampleConsumer>(
    context: &Arc<ReadContext>,
    mut sections: Vec<SectionPages>,
    budget: u64,
    delivery: &mut Delivery<C>,
) -> Result<bool, Failure> {
    let mut rest = take_surplus(context, &mut sections, budget / BUDGET_DIVISOR);
    let first = sections.iter_mut().map(|section| {
        let pages = std::mem::take(&mut section.pages);
        section.with_pages(pages)
    });
    read(context, first.collect(), 1.0, delivery).await?;

    let mut has_skipped = false;
    let mut round_pages = 1usize;
    while !rest.is_empty() {
        let before = rest.len();
        rest = delivery.run(move |outlet| without_known(rest, outlet)).await?;
        has_skipped |= rest.len() < before;
        round_pages = round_pages.saturating_mul(GROWTH);
        let round = rest.split_off(rest.len().saturating_sub(round_pages));
        read(context, by_section(round, &sections), 0.0, delivery).await?;
    }
    Ok(has_skipped)
}

/// Leaves a random sample of the shared pages in `sections`: as many as fit into `line_bytes`, but at least one. Returns
/// the others, shuffled.
fn take_surplus(context: &ReadContext, sections: &mut [SectionPages], line_bytes: u64) -> Vec<SharedPage> {
    let mut shared = Vec::new();
    for (number, section) in sections.iter_mut().enumerate() {
        if takes_all_rows(context, section.asks_rows) {
            shared.extend(section.pages.extract_if(.., |page| page.is_shared()).map(|page| Some((number, page))));
        }
    }
    let mut surplus = Vec::new();
    let mut sampled_bytes = 0;
    for (number, page) in shuffled(shared.len()).into_iter().filter_map(|at| shared[at].take()) {
        if sampled_bytes > 0 && sampled_bytes + page.line_bytes() > line_bytes {
            surplus.push((number, page));
        } else {
            sampled_bytes += page.line_bytes();
            sections[number].pages.push(page);
        }
    }
    sections.iter_mut().for_each(|section| section.pages.sort_by_key(|page| page.page));
    surplus
}

fn without_known<C: SampleConsumer>(
    pages: Vec<SharedPage>,
    outlet: &mut Outlet<'_, C>,
) -> Result<Vec<SharedPage>, Failure> {
    let mut unknown = Vec::new();
    for (section, page) in pages {
        outlet.time_slice.check()?;
        if !outlet.consumer.knows(&page) {
            unknown.push((section, page));
        }
    }
    Ok(unknown)
}

fn by_section(mut pages: Vec<SharedPage>, sections: &[SectionPages]) -> Vec<SectionPages> {
    pages.sort_by_key(|(_, page)| page.page);
    let mut grouped: Vec<_> = sections.iter().map(|section| section.with_pages(Vec::new())).collect();
    pages.into_iter().for_each(|(section, page)| grouped[section].pages.push(page));
    grouped
}

async fn read<C: SampleConsumer>(
    context: &ReadContext,
    mut sections: Vec<SectionPages>,
    weight: f64,
    delivery: &mut Delivery<C>,
) -> Result<(), Failure> {
    sections.retain(|section| !section.pages.is_empty());
    let weights = vec![weight; sections.iter().map(|section| section.pages.len()).sum()];
    read_pages(context, sections, weights, delivery).await
}
