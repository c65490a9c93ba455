//! Every shipped alert describes the present. `faults.yaml` says how its fault changes the metrics, and promtool plays each
//! fault both as a lasting one and as short ones.

use std::{fs, process::Command};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};
use skald_deploy_tests::{read, tools::output};

use crate::monitoring::{Rule, shipped_rules};

const FAULTS: &str = "tests/deploy/faults.yaml";

/// The labels that Prometheus adds, unless a series has its own.
const TARGET: [(&str, &str); 4] =
    [("namespace", "logs"), ("job", "skald"), ("instance", "10.0.0.7:3100"), ("pod", "a")];

/// All times here are seconds.
const MINUTE: u64 = 60;

/// The time for which a test looks on, once an alert should have begun or ended.
const WATCHED: u64 = 30 * MINUTE;

/// The time in which a fault shows in a rate.
const NOTICED: u64 = 2 * MINUTE;

/// No fault may declare that its alert outlasts it by more.
const ENDS_WITHIN_MAX: u64 = 15 * MINUTE;

/// An alert on a single event has ended after this time.
const EVENT_SHOWN_MAX: u64 = 65 * MINUTE;

/// An entry of [`FAULTS`], which explains the fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Fault {
    alert: String,
    severity: Option<String>,
    #[serde(default)]
    event: bool,
    history: Option<String>,
    lasts: Option<String>,
    pause: Option<String>,
    ends_within: Option<String>,
    series: Vec<Series>,
}

#[derive(Deserialize)]
struct Series {
    name: String,
    #[serde(flatten)]
    course: Course,
}

/// Each pair has the number without the fault, and that during it.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Course {
    Value([Option<f64>; 2]),
    Growth([f64; 2]),
}

/// One occurrence of a fault.
#[derive(Clone, Copy)]
struct Run {
    /// The interval of scrapes and of evaluations.
    step: u64,
    start: u64,
    end: u64,
    /// The time from one failed attempt to the next.
    pause: u64,
}

impl Series {
    /// Returns promtool's form of the series, up to the time `last`.
    fn input(&self, run: Run, last: u64) -> Value {
        let (mut total, mut values) = (0.0, Vec::new());
        for time in (0..=last / run.step).map(|scrape| scrape * run.step) {
            let is_faulty = run.start < time && time <= run.end;
            let value = match self.course {
                Course::Value(values) => values[usize::from(is_faulty)],
                Course::Growth(rates) => {
                    let seconds = match is_faulty {
                        true if (time - run.start - run.step).is_multiple_of(run.pause) => run.pause,
                        true => 0,
                        false => run.step,
                    };
                    total = f64::max(total + rates[usize::from(is_faulty)] * seconds as f64 / MINUTE as f64, 0.0);
                    Some(total)
                }
            };
            values.push(value.map_or_else(|| "stale".to_owned(), |value| value.to_string()));
        }
        let (metric, own) = self.name.trim_end_matches('}').split_once('{').unwrap_or((&self.name, ""));
        let added = TARGET.iter().filter(|(label, _)| !own.contains(&format!("{label}=")));
        let added: String = added.map(|(label, value)| format!("{label}={value:?},")).collect();
        json!({"series": format!("{metric}{{{added}{own}}}"), "values": values.join(" ")})
    }
}

impl Fault {
    fn concerns(&self, rule: &Rule) -> bool {
        self.alert == rule.alert && self.severity.as_ref().is_none_or(|it| rule.labels.get("severity") == Some(it))
    }

    /// Returns promtool's tests of `rule`, if it is evaluated every `step`.
    fn tests(&self, rule: &Rule, step: u64) -> Result<Vec<Value>> {
        let or = |text: &Option<String>, default| text.as_deref().map_or(Ok(default), seconds);
        let start = or(&self.history, 15 * MINUTE)?;
        let run = |length: u64, pause| Run { step, start, end: start + length.next_multiple_of(step), pause };
        if self.event {
            ensure!(rule.wait.is_empty(), "an event is over before `for` is");
            let run = run(step, step);
            let ended = run.end + EVENT_SHOWN_MAX;
            let spans = [(step, start, false), (run.end, run.end + 5 * MINUTE, true), (ended, ended + WATCHED, false)];
            return Ok(vec![self.test("an event", run, &spans)]);
        }
        let lasts = or(&self.lasts, seconds(&rule.wait)?)?;
        let ends_within = or(&self.ends_within, step)?.max(step);
        ensure!(ends_within <= ENDS_WITHIN_MAX, "the alert outlasts its fault by too long");
        let mut tests = Vec::new();
        let mut pauses = vec![step, or(&self.pause, step)?.next_multiple_of(step)];
        pauses.dedup();
        for pause in pauses {
            let begun = (lasts + pause + NOTICED).next_multiple_of(step);
            let run = run(begun + WATCHED, pause);
            let ended = run.end + ends_within;
            let spans = [(step, start, false), (start + begun, run.end, true), (ended, ended + WATCHED, false)];
            tests.push(self.test(&format!("a lasting fault, with a failure every {pause} s"), run, &spans));
        }
        let mut lengths = vec![step, (2 * MINUTE).max(step), (lasts / 2 / step * step).max(step)];
        lengths.dedup();
        for length in lengths {
            let run = run(length, step);
            let spans = [(run.end + step, run.end + lasts + WATCHED, false)];
            tests.push(self.test(&format!("a fault of {length} s"), run, &spans));
        }
        Ok(tests)
    }

    /// Each span has a first and a last time, and says whether one alert fires throughout it, or none ever.
    fn test(&self, name: &str, run: Run, spans: &[(u64, u64, bool)]) -> Value {
        let check = |&(first, last, fires): &(u64, u64, bool)| {
            // The extra second includes `first` in Prometheus 3 too, whose ranges are open at their start.
            let range = format!("[{}s:{}s]", last - first + 1, run.step);
            let firing = r#"(count(ALERTS{alertstate="firing"}) or vector(0))"#;
            let expr = format!("min_over_time(({firing} == bool {}){range})", u8::from(fires));
            let expected = if fires { "fires" } else { "is silent" };
            let title = format!("{}: {name}: {expected} from second {first} to {last}", self.alert);
            // promtool prints the expression of a check that fails.
            let expr = format!("{expr} # {title}; the fault is from {} to {}", run.start, run.end);
            json!({"expr": expr, "eval_time": format!("{last}s"), "exp_samples": [{"labels": "{}", "value": 1}]})
        };
        let last = spans.iter().map(|span| span.1).max().unwrap_or_default();
        json!({
            "interval": format!("{}s", run.step),
            "input_series": Vec::from_iter(self.series.iter().map(|series| series.input(run, last))),
            "promql_expr_test": Vec::from_iter(spans.iter().map(check)),
        })
    }
}

/// Parses a duration with one unit. An empty one is zero.
fn seconds(text: &str) -> Result<u64> {
    if text.is_empty() {
        return Ok(0);
    }
    let mut units = [('s', 1), ('m', MINUTE), ('h', 60 * MINUTE)].into_iter();
    let parsed = units.find_map(|(unit, size)| Some(text.strip_suffix(unit)?.parse::<u64>().ok()? * size));
    parsed.with_context(|| format!("{text} is no duration"))
}

#[test]
fn every_alert_fires_during_a_lasting_fault_and_not_after_a_short_one() -> Result<()> {
    let faults: Vec<Fault> = yaml_serde::from_str(&read(FAULTS)?).context(FAULTS)?;
    let mut rules = Vec::new();
    for mut group in shipped_rules()?.into_iter().flat_map(|rules| rules.groups) {
        // The chart repeats one rule for each component.
        group.rules.dedup_by_key(|rule| (rule.alert.clone(), rule.labels.get("severity").cloned()));
        let interval = seconds(&group.interval)?;
        rules.extend(group.rules.into_iter().map(|rule| (rule, interval)));
    }
    for fault in &faults {
        ensure!(rules.iter().any(|(rule, _)| fault.concerns(rule)), "{FAULTS}: there is no alert {}", fault.alert);
    }
    let folder = tempfile::tempdir()?;
    let mut promtool = Command::new("promtool");
    promtool.args(["test", "rules"]).current_dir(folder.path());
    for (number, (rule, interval)) in rules.iter().enumerate() {
        let Rule { alert, expr, wait, .. } = rule;
        let own = Vec::from_iter(faults.iter().filter(|fault| fault.concerns(rule)));
        ensure!(!own.is_empty(), "describe the fault of {alert} in {FAULTS}");
        // Each rule runs alone, which is much faster. `alerts.yaml` tests them together.
        let file = format!("{alert}-{number}.yaml");
        let alone = json!({"alert": alert, "expr": expr, "for": format!("{}s", seconds(wait)?)});
        fs::write(folder.path().join(&file), json!({"groups": [{"name": alert, "rules": [alone]}]}).to_string())?;
        // The chart's interval, and the default of Prometheus.
        for step in if *interval == 0 { vec![15, MINUTE] } else { vec![*interval] } {
            let tests = own.iter().map(|fault| fault.tests(rule, step)).collect::<Result<Vec<_>>>();
            let tests = tests.with_context(|| alert.clone())?.concat();
            let content = json!({"rule_files": [file], "evaluation_interval": format!("{step}s"), "tests": tests});
            let name = format!("every-{step}s-{file}");
            fs::write(folder.path().join(&name), content.to_string())?;
            promtool.arg(name);
        }
    }
    output(promtool).map(drop)
}
