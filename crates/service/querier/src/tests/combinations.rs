//! No optimisation changes an answer: generated queries over generated rows, in every layout, against the reference.
//!
//! A run fails unless it has reached every ordered pair of stage kinds, every fast path and every column encoding.
//! `SKALD_TEST_SEED` and `SKALD_TEST_LONG` choose other and more rows.
//!
//! - `columns`: more rankings, and the cells of tables.
//! - `data`: the rows of a seed.
//! - `layouts`: the same rows in memory, flushed and merged.
//! - `query`: a query as a task, and the comparison of its answers.
//! - `surveys`: the detected fields and the contrast of a log query.

mod columns;
mod data;
mod layouts;
mod query;
mod surveys;

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    process::Command,
};

use skald_bench_corpus::Random;
use skald_logql::Optimizations;
use skald_logql_oracle::generate::{Choices, Coverage, Kind, Queries, numbers};
use skald_model::coverage::Mark;

use super::fakes::World;
use data::Data;
use query::{Answer, Query};

const DATA_SETS: u64 = 60;
/// Only one query in several hundred reaches the rarest marks, so a run may go on with this many data sets.
const EXTRA_DATA_SETS_MAX: u64 = 90;
const QUERIES_EACH: usize = 30;
/// Number of the log queries of each data set that are surveyed too.
const SURVEYS_EACH: usize = 2;
/// Number of them that are also read as a table.
const TABLES_EACH: usize = 4;
/// A run ends after this many differences.
const FAILURES_MAX: usize = 12;

/// The progress of a run.
#[derive(Default)]
struct Tally {
    queries: usize,
    /// The queries whose answer is not empty and is that of the reference. Only they count towards pairs and marks.
    confirmed: usize,
    /// The queries whose answer LogQL leaves open, so that the layouts were only compared with each other.
    unspecified: usize,
    /// The surveys of queries that have lines.
    surveys: usize,
    missing_pairs: BTreeSet<[Kind; 2]>,
    marks: BTreeMap<Mark, usize>,
    failures: Vec<String>,
}

impl Tally {
    async fn check_seed(&mut self, seed: u64) {
        let mut random = Random::new(seed);
        let data = Data::generate(seed, &mut random);
        let layouts = layouts::of(&data, &mut random).await;
        let pairs: Vec<_> = if self.missing_pairs.is_empty() {
            Kind::pairs().collect()
        } else {
            self.missing_pairs.iter().copied().collect()
        };
        let mut queries = Vec::new();
        Mark::take().for_each(drop);
        for number in 0..QUERIES_EACH {
            let generator = Queries { pair: (number % 4 == 0).then(|| *random.pick(&pairs)), ..data.queries() };
            let query = Query::generate(&generator, &mut Choices::new(&numbers(&mut random), &mut Coverage::default()));
            let plain = query.run(&random.pick(&layouts).1, Optimizations::Off).await;
            assert_eq!(Mark::take().find(|mark| !mark.is_encoding()), None, "without optimisations: {query}");
            queries.push((query, plain));
        }
        let rankings = columns::rankings(&data.visible, &mut Random::new(seed));
        for query in Query::of_grafana(&data.visible, &mut Random::new(seed)).into_iter().chain(rankings) {
            let plain = query.run(&layouts[0].1, Optimizations::Off).await;
            queries.push((query, plain));
        }
        for query in Query::of_variables(&data.visible, &mut Random::new(seed)) {
            let plain = query.run(&layouts[2].1, Optimizations::Off).await;
            assert_eq!(Mark::take().find(|mark| !mark.is_encoding()), None, "without optimisations: {query}");
            queries.push((query, plain));
        }
        for [sent, filter] in Query::on_metadata(&data.visible, &mut Random::new(seed)) {
            let plain = sent.run(&layouts[1].1, Optimizations::Off).await;
            if let Some(difference) = filter.reference(&data.visible, false).difference(&plain) {
                self.failures.push(format!("seed {seed}: {sent}\ndiffers from {filter}\n{difference}"));
            }
            queries.push((sent, plain));
        }
        let logs = queries.iter().filter_map(|(query, _)| match query {
            Query::Log(request, log) => Some((request, log.clone())),
            Query::Metric(..) | Query::Series(..) => None,
        });
        let unranked = logs.clone().filter(|(_, log)| log.clone().take_result_stage().is_none());
        let tables = unranked.map(|(request, log)| (*request, log)).take(TABLES_EACH);
        for table in tables.chain(columns::plain_logs(&data.visible, &mut random)) {
            match columns::check_table(table, &data.visible, &layouts, &mut random).await {
                Ok(true) => *self.marks.entry(Mark::TableCells).or_default() += 1,
                Ok(false) => {}
                Err(failure) => self.failures.push(format!("seed {seed}: table of {failure}")),
            }
        }
        for (number, (request, mut log)) in logs.take(SURVEYS_EACH).enumerate() {
            // Only a query whose stages leave the labels alone is surveyed in columns.
            while number == 0 && !log.only_selects() {
                log.stages.pop();
            }
            match surveys::check((request, &log), &data.visible, &layouts, &mut Random::new(seed)).await {
                Ok(has_lines) => self.surveys += usize::from(has_lines),
                Err(failure) => self.failures.push(format!("seed {seed}: survey of {log}\n{request:?}\n{failure}")),
            }
        }
        for (query, plain) in queries {
            if let Err(failure) = self.check(&query, plain, &data, &layouts).await {
                self.failures.push(format!("seed {seed}: {query}\n{failure}"));
            }
        }
    }

    /// Compares the `plain` answer, which had no optimisations, with those of all `layouts` and of the reference.
    async fn check(
        &mut self,
        query: &Query,
        plain: Answer,
        data: &Data,
        layouts: &[(&str, World)],
    ) -> Result<(), String> {
        self.queries += 1;
        Mark::take().for_each(drop);
        for (layout, world) in layouts {
            if let Some(difference) = plain.difference(&query.run(world, Optimizations::On).await) {
                return Err(format!("optimisations change the answer in the layout `{layout}`\n{difference}"));
            }
        }
        let expect = query.reference(&data.visible, false);
        if let Some(difference) = expect.difference(&plain) {
            // A parser that has found the labels of a metric query does not see a later error in the line.
            let may_stop_early = matches!(&expect, Answer::Failed(errors) if errors.contains("ParserErr"));
            if may_stop_early && query.reference(&data.visible, true).difference(&plain).is_none() {
                return Ok(());
            }
            if !may_stop_early && query.is_specified(&data.visible) {
                return Err(format!("all layouts differ from the reference\n{difference}"));
            }
            self.unspecified += 1;
        } else if expect.has_results() {
            self.confirmed += 1;
            Mark::take().for_each(|mark| *self.marks.entry(mark).or_default() += 1);
            query.pipelines().iter().flat_map(Kind::pairs_in).for_each(|pair| _ = self.missing_pairs.remove(&pair));
        }
        Ok(())
    }

    fn assert_complete(&self) {
        let Self { queries, confirmed, unspecified, surveys, missing_pairs, marks, failures } = self;
        println!("{queries} queries, {confirmed} with results, {unspecified} unspecified\n{marks:?}");
        assert!(failures.is_empty(), "{} queries differ\n\n{}", failures.len(), failures.join("\n\n"));
        let unreached = Vec::from_iter(Mark::ALL.iter().filter(|mark| !marks.contains_key(mark)));
        assert!(unreached.is_empty() && missing_pairs.is_empty(), "never reached: {unreached:?} {missing_pairs:?}");
        assert!(confirmed * 2 > *queries, "only {confirmed} of {queries} queries have results");
        assert!(*surveys as u64 * 2 > DATA_SETS, "only {surveys} surveys have lines");
        assert!(unspecified * 20 < *queries, "the reference cannot judge {unspecified} of {queries} queries");
    }
}

#[test]
fn every_stage_with_every_other_agrees_with_the_reference() {
    // Marks belong to a process, which `cargo test` shares among tests.
    if env::args().all(|argument| argument != "--exact") {
        let mut alone = Command::new(env::current_exe().unwrap());
        alone.args(["--exact", "--nocapture", std::thread::current().name().unwrap()]);
        return assert!(alone.status().unwrap().success());
    }
    let mut tally = Tally { missing_pairs: Kind::pairs().collect(), ..Tally::default() };
    let seeds = skald_effort::seeds(DATA_SETS);
    for seed in seeds.start..seeds.end + EXTRA_DATA_SETS_MAX {
        if seed >= seeds.end && tally.marks.len() == Mark::ALL.len() {
            break;
        }
        // The end of a runtime waits for its workers, which could otherwise set marks during the next seed.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(tally.check_seed(seed));
        if tally.failures.len() >= FAILURES_MAX {
            break;
        }
    }
    tally.assert_complete();
}
