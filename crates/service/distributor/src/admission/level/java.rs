//! The levels of `java.util.logging`, which are written in the language of the machine.
//!
//! The translations are ordinary words, so they count only where Java's formats have the level. The default format takes
//! two lines, which an agent may send together or apart:
//!
//! ```text
//! 1월 04, 2027 3:00:00 오후 org.example.Shop pay
//! 심각: no stock
//! ```

use super::{after_shape, named};

/// Limit on the first line of the default format, which has the time, the class and the method.
const FIRST_LINE_BYTES_MAX: usize = 256;

const NAME_BYTES_MAX: usize = "O MAIS DETALHADO: ".len();

/// Returns the level that begins the line.
pub(super) fn at_start(line: &[u8]) -> Option<&'static str> {
    translated(name_before(line, b':')?)
}

/// Returns the level that begins the second line of a record in the default format.
pub(super) fn on_second_line(record: &[u8]) -> Option<&'static str> {
    let (first, rest) = record.split_at(memchr::memchr(b'\n', &record[..record.len().min(FIRST_LINE_BYTES_MAX)])?);
    let name = name_before(&rest[1..], b':')?;
    let is_english = matches!(name, b"SEVERE" | b"WARNING" | b"INFO" | b"FINE" | b"FINER" | b"FINEST");
    let level = if is_english { named(name) } else { translated(name) }?;
    let time = (0..first.len()).find_map(|at| after_shape(&first[at..], b" ##, #### "))?;
    // The time, the half of the day, the class and the method, whose name is often a level.
    (time.split(|byte| *byte == b' ').count() <= 5).then_some(level)
}

/// Tomcat: `04-Jan-2027 15:00:00.123 심각 [main] org.example.Shop.pay no stock`
pub(super) fn of_tomcat(line: &[u8]) -> Option<&'static str> {
    let date = after_shape(line, b"##-")?;
    let time = &date[date.iter().take(NAME_BYTES_MAX).position(|byte| *byte == b' ')?..];
    translated(name_before(after_shape(time, b" ##:##:##.### ")?, b'[')?.trim_ascii_end())
}

fn name_before(text: &[u8], end: u8) -> Option<&[u8]> {
    Some(&text[..text.iter().take(NAME_BYTES_MAX).position(|byte| *byte == end)?])
}

/// German, Spanish, French, Italian, Japanese, Korean, Portuguese, Swedish and Chinese, as of Java 17. `CONFIG` lies between
/// `info` and `debug`, and has no level in any language.
fn translated(name: &[u8]) -> Option<&'static str> {
    Some(match str::from_utf8(name).ok()? {
        "SCHWERWIEGEND" | "GRAVE" | "重大" | "심각" | "ALLVARLIG" | "严重" | "嚴重" => "error",
        "WARNUNG" | "ADVERTENCIA" | "AVERTISSEMENT" | "AVVERTENZA" | "警告" | "경고" | "ADVERTÊNCIA" | "VARNING" => {
            "warn"
        }
        "INFORMATION" | "INFORMACIÓN" | "INFOS" | "INFORMAZIONI" | "情報" | "정보" | "INFORMAÇÕES" | "信息"
        | "資訊" => "info",
        "FEIN" | "DETALLADO" | "PRÉCIS" | "BUONO" | "普通" | "미세" | "DETALHADO" | "详细" | "詳細" => "debug",
        "FEINER" | "MUY DETALLADO" | "PLUS PRÉCIS" | "MIGLIORE" | "보다 미세" | "MAIS DETALHADO" | "FINARE"
        | "较详细" | "較詳細" => "trace",
        "AM FEINSTEN" | "MÁS DETALLADO" | "LE PLUS PRÉCIS" | "OTTIMALE" | "最も詳細" | "가장 미세"
        | "O MAIS DETALHADO" | "FINASTE" | "非常详细" | "最詳細" => "trace",
        _ => return None,
    })
}
