//! Options of `push` and `try-rules`.

use std::path::PathBuf;

use clap::Args;
use encoding_rs::Encoding;
use regex::Regex;
use skald_files::{CodePage, Exclude};
use skald_model::Labels;

use crate::values;

/// The end of `push --help-all` and of the manual page. `docs/files.md` refers to it for the edge cases.
const PUSH_DETAILS: &str = "\
Times without a zone are read in the local one, or in that of --timezone, such as Europe/Oslo. A column name such as \
'timestamp [UTC]' overrides the option. In the hour that repeats when daylight saving time ends, lines keep their \
order.

Encodings: A file has one encoding. Without a byte order mark, the 8 MiB from its first byte beyond ASCII decide. It \
is UTF-8 if they have valid characters beyond ASCII, and at least as many as invalid sequences. Otherwise it is in the \
encoding that --encoding names, or in a guessed one. A guess from a few words may be wrong, so the summary names it. \
--encoding takes the names of the WHATWG Encoding Standard. Bytes that cannot be decoded become U+FFFD. A warning \
counts the unreadable characters and names the first line with one, as in a file that mixes encodings. It misses a \
line of UTF-8 that is also valid in the file's East Asian encoding. Runs of zero bytes, as after copytruncate, are \
removed.

Timestamps: Dates within messages are ignored. Several programs may write to one file, so a plausible timestamp in \
another format is accepted at the start of a line, after a level or a tag in brackets, and in a line of logfmt or of \
an access log. Elsewhere it starts a record only if most records have it there, or if the line matches --firstline. \
A fraction and an offset may follow --time-format. A line without a timestamp inherits the previous one, or is \
joined to the previous line with --multiline. With --parse-time, a single stream is not sent if its first 100 lines \
have no timestamp.

JSON within text: A line of JSON stays with the record of text before it, unless it has a field for a level, \
and a time or a message. After a first such line, a level or a time makes a record. This holds if the file's first \
1000 lines have no more lines of JSON than records of text with a timestamp. It does not hold in a pipe, or in \
the files of CRI and Docker.

Incomplete dates: If the year is missing or the order of day and month is ambiguous, the first 8 MiB are examined. \
The order must make all dates valid. If both do, an order is preferred if it puts no date in the future, yields the \
file's own date, or makes the dates consecutive. A time without a date gets the date in the file's name, or else \
that of its modification time. Since logrotate names a file after the day of its rotation, a name's date up to 32 \
days after the modification time is ignored if the last line was written at that time. Inferred dates advance at \
midnight and at New Year.

Tables: Titles above the header stay text. Each row gets the field @timestamp, unless a standard field has its time. \
With --labels, a file that is one JSON array is still split into records.

Archives: A zip within an archive or a pipe may have up to 256 MiB. In hidden folders, only paths with the word log \
or logs are read, such as .pm2/logs. A corrupt archive is sent up to the corruption. Files that are compressed \
twice, V7 tars, and zstd with a window above 128 MiB are not unpacked. Unpack the last with 'zstd -d --long=31'.

Skipped files: Pipes and devices in a folder are skipped. A file with an unclear date order is sent, \
with a warning, only if you name it. The exit status is 1 if nothing is sent because an argument is binary or an \
archive's members are hidden.

Rotation: Each file is compared with its neighbours, even those that you do not push, so rotated files are read \
twice. shop.log.1 and shop-2026-01-31.log join the stream of shop.log unless their times overlap. A short overlap \
without identical lines does not count. shop-1.log, shop.1.log, shop.log.old and old/shop.log.1 join it only outside \
archives, if shop.log exists and begins later, and if no times overlap.

Unfinished lines: A last line without a line break waits for the next push while a process has the file open for \
writing. Where that cannot be seen, as without /proc or for another user's file, it waits until the file has been \
unchanged for a minute.

Pipes: Input is read as UTF-8. With --encoding, all of it is converted, even if it looks like UTF-8. Its first \
timestamp sets the format. After Ctrl-C, SIGTERM or SIGHUP, the command reads for up to one more second, sends what \
it has read, and ends by that signal. It gives up after 8 seconds, or at a second signal.";

#[derive(Debug, Args)]
#[command(
    after_help = "Times without a zone are read in the local one, or in that of --timezone, such as Europe/Oslo.",
    after_long_help = PUSH_DETAILS
)]
pub(crate) struct PushArgs {
    /// Send files and stdin line by line as one stream, such as app=shop,env=prod. Folders and archives get these
    /// labels in addition to their own
    #[arg(long, short, value_name = "LABELS", value_parser = values::parse_labels)]
    pub(crate) labels: Option<Labels>,
    /// Send nothing, and print how each file would be read
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Leave out the files and folders that match this pattern, such as '*.py' or proc, also in archives; repeatable
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude: Vec<Exclude>,
    /// Encoding of files that are not UTF-8, such as windows-1252, cp949, gbk or shift_jis [default: detected]
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    pub(crate) encoding: Option<CodePage>,
    /// With --labels: read timestamps from the lines instead of using the current time
    #[arg(long)]
    pub(crate) parse_time: bool,
    /// Read timestamps in this strptime format from the lines, such as '%d.%m.%Y %H:%M:%S%.f'
    #[arg(long, value_name = "FORMAT")]
    pub(crate) time_format: Option<String>,
    /// Read timestamps from this field of JSON or logfmt lines
    #[arg(long, value_name = "NAME")]
    pub(crate) time_field: Option<String>,
    /// Year of the first line, in files whose timestamps have none [default: from the file's name or modification time]
    #[arg(long, value_parser = clap::value_parser!(i16).range(1971..2200))]
    pub(crate) year: Option<i16>,
    /// With --labels: join multiline records, such as stack traces and indented lines, to the line before them
    #[arg(long)]
    pub(crate) multiline: bool,
    /// Join all lines that do not match this regular expression to the line before them
    #[arg(long, value_name = "REGEX", value_parser = Regex::new)]
    pub(crate) firstline: Option<Regex>,
    /// Files, folders and archives to push; - for stdin
    #[arg(default_value = "-", value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct TryRulesArgs {
    /// A configuration file with limits_config.ingestion_rules
    #[arg(long = "config.file", alias = "config-file", value_name = "FILE", required_unless_present = "overrides")]
    pub(crate) config_file: Option<String>,
    /// Replace ${NAME} in the configuration file with environment variables, as the servers do
    #[arg(long = "config.expand-env", alias = "config-expand-env", requires = "config_file")]
    pub(crate) expand_env: bool,
    /// The overrides file with the rules of the tenant --org-id [default: runtime_config.file]
    #[arg(long, value_name = "FILE")]
    pub(crate) overrides: Option<PathBuf>,
    /// Labels of the samples
    #[arg(long, short, value_name = "LABELS", default_value = "source=sample", value_parser = values::parse_labels)]
    pub(crate) labels: Labels,
    /// Structured metadata of the samples: user=ann,trace_id=7
    #[arg(long, value_name = "PAIRS", value_parser = values::parse_labels, conflicts_with = "documents")]
    pub(crate) metadata: Option<Labels>,
    /// Read each line as a JSON document, as Elasticsearch's _bulk endpoint does
    #[arg(long)]
    pub(crate) documents: bool,
    /// Files with sample lines; - for stdin
    #[arg(default_value = "-", value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
}

/// Accepts the names of the WHATWG Encoding Standard, and the numbers of Windows.
fn parse_encoding(name: &str) -> Result<CodePage, String> {
    let lower = name.to_ascii_lowercase();
    let label = match lower.trim_start_matches("cp").trim_start_matches("windows").trim_start_matches('-') {
        "932" => "shift_jis".to_owned(),
        "936" => "gbk".to_owned(),
        "950" => "big5".to_owned(),
        "65001" => "utf-8".to_owned(),
        "latin-1" => "latin1".to_owned(),
        number => format!("windows-{number}"),
    };
    let known =
        [name, label.as_str()].into_iter().find_map(|label| Encoding::for_label_no_replacement(label.as_bytes()));
    known.ok_or_else(|| format!("this encoding is not supported; push the output of iconv -f {name} -t utf-8"))
}
