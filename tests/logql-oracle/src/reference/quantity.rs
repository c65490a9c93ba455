//! Parsers of numbers, durations and sizes.

use super::regex;

pub(crate) fn number(text: &str) -> Option<f64> {
    // As in Go, a number that overflows is an error. Only a word is infinite.
    text.parse::<f64>().ok().filter(|number| !number.is_infinite() || !text.contains(|c: char| c.is_ascii_digit()))
}

/// Parses a Go duration to nanoseconds.
pub(crate) fn duration(text: &str) -> Option<f64> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
    if unsigned == "0" {
        return Some(0.0);
    }
    if !regex(r"^(([0-9]+\.?[0-9]*|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$").is_match(unsigned) {
        return None;
    }
    // A product of floats may fall just short of a whole nanosecond.
    let mut total = 1e-4;
    for part in regex(r"([0-9.]+)(ns|us|µs|μs|ms|s|m|h)").captures_iter(unsigned) {
        let unit = match &part[2] {
            "ns" => 1.0,
            "us" | "µs" | "μs" => 1e3,
            "ms" => 1e6,
            "s" => 1e9,
            "m" => 60e9,
            _ => 3600e9,
        };
        total += part[1].parse::<f64>().ok()? * unit;
    }
    Some(sign * total.trunc())
}

/// Parses a size to bytes.
pub(crate) fn bytes(text: &str) -> Option<f64> {
    let found = regex(r"^([0-9]+\.?[0-9]*|\.[0-9]+) *([a-zA-Z]*)$").captures(text)?.extract::<2>().1;
    let unit = found[1].to_lowercase();
    let power = |letter: &str| "kmgtpe".find(letter).map(|at| at as i32 + 1);
    let factor = match unit.as_str() {
        "" | "b" => 1.0,
        _ => match unit.strip_suffix("ib").or(unit.strip_suffix('i')) {
            Some(letter) if letter.len() == 1 => 1024f64.powi(power(letter)?),
            _ => {
                let letter = unit.strip_suffix('b').unwrap_or(&unit);
                if letter.len() != 1 {
                    return None;
                }
                1000f64.powi(power(letter)?)
            }
        },
    };
    Some((found[0].parse::<f64>().ok()? * factor).trunc())
}
