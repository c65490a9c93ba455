//! `volume`: shows bytes of lines by label, in total or over time.

use std::time::Duration;

use anstyle::Style;

use crate::{
    cli::{OutputArgs, VolumeArgs},
    output::Printer,
    params::{nanos_param, seconds},
    printout::NO_RECORDS,
    response::{Envelope, QueryData, QueryResult, Sample},
    session::Session,
    table::{self, Align, Cell},
    values::Mode,
};

/// Step of `volume-range`, unless one is given.
const STEP_DEFAULT: Duration = Duration::from_hours(1);

/// Runs `volume-range`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run_range(session: &Session, args: VolumeArgs) -> anyhow::Result<()> {
    run(session, &VolumeArgs { step: args.step.or(Some(STEP_DEFAULT)), ..args }).await
}

/// Runs `volume`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &VolumeArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let mut params = vec![
        ("query", args.matcher.clone()),
        ("start", nanos_param(range.start)),
        ("end", nanos_param(range.end)),
        ("limit", args.limit.to_string()),
    ];
    params.extend((!args.target_labels.is_empty()).then(|| ("targetLabels", args.target_labels.join(","))));
    params.extend(args.aggregate_by_labels.then(|| ("aggregateBy", "labels".to_owned())));
    let path = match args.step {
        Some(step) => {
            params.push(("step", seconds(step)));
            "loki/api/v1/index/volume_range"
        }
        None => "loki/api/v1/index/volume",
    };
    let response: Envelope<QueryData> = session.client.get(path, params).await?;
    session.report(&response.warnings, response.data.stats.as_ref());
    match &response.data.result {
        QueryResult::Vector(samples) if session.mode == Mode::Default && !session.is_logcli => {
            session.print(NO_RECORDS, text(session, samples))?;
        }
        result => Printer::to_stdout(session, &OutputArgs::default()).metric(result)?,
    }
    Ok(())
}

fn text(session: &Session, samples: &[Sample]) -> String {
    let row = |sample: &Sample| -> Vec<Cell> {
        let bytes = sample.value.1.parse::<f64>().unwrap_or(0.0) as u64;
        let style = session.palette.stream(&sample.metric);
        vec![
            (sample.value.1.clone(), Style::new()),
            (table::bytes(bytes), Style::new()),
            (sample.metric.to_string(), style),
        ]
    };
    let headings = [("Bytes", Align::Right), ("", Align::Right), ("Labels", Align::Left)];
    table::render(&headings, &samples.iter().map(row).collect::<Vec<_>>(), session.palette.heading())
}
