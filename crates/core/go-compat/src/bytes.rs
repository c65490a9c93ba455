//! Byte sizes in LogQL notation: `5KB` is 5000, `5KiB` is 5120.

/// Parses a size, or returns `None` if it is invalid.
///
/// A size is a decimal number, an optional space and a case-insensitive unit. Units are decimal (`kB MB GB TB PB EB`,
/// also without the B) or binary (`KiB MiB …`), and the default is bytes. Fractions of a byte are truncated.
pub fn parse(text: &str) -> Option<u64> {
    read(text).ok()
}

/// Like [`parse`], with an error message.
///
/// # Errors
/// Loki's message for an invalid number, an unknown unit or a size that is too large.
pub fn read(text: &str) -> Result<u64, String> {
    let number = text.find(|c: char| !c.is_ascii_digit() && c != '.' && c != ',').unwrap_or(text.len());
    let digits = text[..number].replace(',', "");
    let value: f64 = digits
        .parse()
        .map_err(|_| format!("strconv.ParseFloat: parsing {}: invalid syntax", super::literal::quote(&digits)))?;
    let unit = text[number..].trim().to_lowercase();
    let factor = match unit.as_str() {
        "" | "b" => 1.0,
        "k" | "kb" => 1e3,
        "m" | "mb" => 1e6,
        "g" | "gb" => 1e9,
        "t" | "tb" => 1e12,
        "p" | "pb" => 1e15,
        "e" | "eb" => 1e18,
        "ki" | "kib" => 1024.0,
        "mi" | "mib" => 1024f64.powi(2),
        "gi" | "gib" => 1024f64.powi(3),
        "ti" | "tib" => 1024f64.powi(4),
        "pi" | "pib" => 1024f64.powi(5),
        "ei" | "eib" => 1024f64.powi(6),
        _ => return Err(format!("unhandled size name: {unit}")),
    };
    let bytes = value * factor;
    if bytes < u64::MAX as f64 { Ok(bytes as u64) } else { Err(format!("too large: {text}")) }
}

/// Formats a size so that it parses back exactly: `1.5MB`, `20kB`, `4KiB`, `1537B`.
pub fn format(bytes: u64) -> String {
    // `4.1MB` is one byte short of 4 100 000, since the product of the floats is truncated.
    with_unit(bytes).filter(|text| parse(text) == Some(bytes)).unwrap_or_else(|| format!("{bytes}B"))
}

/// Formats a size with a larger unit than bytes, if that needs no rounding.
fn with_unit(bytes: u64) -> Option<String> {
    const DECIMAL: &[(&str, u64)] = &[
        ("PB", 1_000_000_000_000_000),
        ("TB", 1_000_000_000_000),
        ("GB", 1_000_000_000),
        ("MB", 1_000_000),
        ("kB", 1_000),
    ];
    const BINARY: &[(&str, u64)] =
        &[("PiB", 1 << 50), ("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
    if let Some((unit, size)) = DECIMAL.iter().find(|(_, size)| bytes >= *size) {
        let (whole, rest) = (bytes / size, bytes % size);
        // Loki writes one decimal below ten units and none above.
        if whole < 10 && rest.is_multiple_of(size / 10) {
            return Some(format!("{whole}.{}{unit}", rest / (size / 10)));
        }
        if rest == 0 {
            return Some(format!("{whole}{unit}"));
        }
    }
    let (unit, size) = BINARY.iter().find(|(_, size)| bytes >= *size && bytes.is_multiple_of(*size))?;
    Some(format!("{}{unit}", bytes / size))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads() {
        let cases = [
            ("5KB", Some(5_000)),
            ("5kb", Some(5_000)),
            ("5KiB", Some(5_120)),
            ("1.5MB", Some(1_500_000)),
            ("42", Some(42)),
            ("42B", Some(42)),
            ("1 GB", Some(1_000_000_000)),
            ("1,000B", Some(1_000)),
            ("x", None),
            ("5XB", None),
            ("", None),
        ];
        for (text, expect) in cases {
            assert_eq!(parse(text), expect, "{text}");
        }
    }

    #[test]
    fn written_sizes_read_back() {
        let cases = [
            (0, "0B"),
            (999, "999B"),
            (1000, "1.0kB"),
            (1023, "1023B"),
            (1024, "1KiB"),
            (1_500_000, "1.5MB"),
            (1_550_000, "1550000B"),
            (4_100_000, "4100000B"),
            (15_000_000, "15MB"),
            (5 << 20, "5MiB"),
            (3_000_000_000, "3.0GB"),
            (1 << 50, "1PiB"),
        ];
        for (bytes, text) in cases {
            assert_eq!(format(bytes), text);
            assert_eq!(parse(text), Some(bytes));
        }
    }
}
