//! Takes a sample of a file's records, and decides from it how their times are read.

use anyhow::ensure;
use jiff::civil::Date;

use crate::{
    assumption::Assumption,
    lines::{Chunk, Chunks, without_ending},
    options::EntryOptions,
    records::{Format, Lookahead},
    times::Times,
};

/// The number of records that decide. A count, unlike a size of reads, is the same with any compression.
const FIRST_RECORDS: usize = 1000;

/// Of the records that follow, one in this many shows how the dates advance.
const LATER_STEP: usize = 50;

/// The text of a file, with what is known about its age.
pub(crate) struct Sample<'t, 'a> {
    pub(crate) text: &'t mut Lookahead<'a>,
    pub(crate) format: Format,
    pub(crate) modified: i64,
    pub(crate) named_date: Option<Date>,
}

impl Sample<'_, '_> {
    pub(crate) fn times(&mut self, options: &EntryOptions, is_verbatim: bool) -> Times {
        let (first, modified, named) = (self.first(), self.modified, self.named_date);
        let mut fit = |options: &EntryOptions| Times::new(options, modified).fit(&first, || self.later(), named);
        let times = fit(options);
        match times.format() {
            // The user says that there are times, so any will do.
            None if is_verbatim => Times::new(options, modified),
            // An option that settles one file of a folder must not change the others.
            None if options.names_time() => {
                let mut times = fit(&EntryOptions { time_format: None, time_field: None, ..options.clone() });
                times.assume(Assumption::UnusedOption);
                times
            }
            _ => times,
        }
    }

    fn first(&mut self) -> Vec<String> {
        let mut records = Vec::new();
        self.each_record(|record| {
            records.push(text_of(&record));
            records.len() < FIRST_RECORDS
        });
        records
    }

    fn later(&mut self) -> Vec<String> {
        let (mut records, mut last, mut count) = (Vec::new(), None, 0);
        self.each_record(|record| {
            count += 1;
            if count > FIRST_RECORDS {
                records.extend((count % LATER_STEP == 0).then(|| text_of(&record)));
                last = Some(record);
            }
            true
        });
        records.extend(last.as_deref().map(text_of));
        records
    }

    fn each_record(&mut self, mut wants_more: impl FnMut(Vec<u8>) -> bool) {
        let mut is_open = true;
        let emit = &mut |chunk: Chunk| {
            is_open = is_open && chunk.into_iter().all(&mut wants_more);
            ensure!(is_open, "the sample is complete");
            Ok(())
        };
        // Damage is reported when the file is read.
        let _ = Chunks::collect(emit, |out| self.format.split(self.text.replay(), false, out));
    }
}

fn text_of(record: &[u8]) -> String {
    String::from_utf8_lossy(without_ending(record)).into_owned()
}
