//! Flags, width and precision of a verb, and padding.

/// What stands between `%` and the verb.
#[derive(Clone, Debug, Default)]
pub(super) struct Spec {
    pub(super) plus: bool,
    pub(super) minus: bool,
    pub(super) sharp: bool,
    pub(super) space: bool,
    pub(super) zero: bool,
    /// `%+v`, `%#v`: the flag asks for another form, not for a sign or prefix.
    pub(super) plus_v: bool,
    pub(super) sharp_v: bool,
    pub(super) width: Option<usize>,
    pub(super) precision: Option<usize>,
}

impl Spec {
    /// Appends `text`, padded to the width in characters.
    pub(super) fn pad(&self, text: &str, out: &mut String) {
        self.pad_with(text, self.zero, out);
    }

    /// The same, padded with blanks only.
    pub(super) fn pad_blank(&self, text: &str, out: &mut String) {
        self.pad_with(text, false, out);
    }

    fn pad_with(&self, text: &str, zero: bool, out: &mut String) {
        let missing = self.width.unwrap_or(0).saturating_sub(text.chars().count());
        if self.minus {
            out.push_str(text);
            out.extend(std::iter::repeat_n(' ', missing));
        } else {
            out.extend(std::iter::repeat_n(if zero { '0' } else { ' ' }, missing));
            out.push_str(text);
        }
    }

    /// The text up to the precision in characters.
    pub(super) fn cut<'a>(&self, text: &'a str) -> &'a str {
        match self.precision.and_then(|n| text.char_indices().nth(n)) {
            Some((end, _)) => &text[..end],
            None => text,
        }
    }
}
