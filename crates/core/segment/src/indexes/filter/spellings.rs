//! The byte strings in which a literal of any case can occur in text whose ASCII letters are in lowercase.
//!
//! Filters fold only the case of ASCII letters, so other letters must be looked up in each of their forms. For `Müde`,
//! a text has the runs `m` and `de`, and one of the spellings `müde` and `mÜde`.

use skald_model::case;

/// Letters with several forms in one part. Three give at most 64 spellings, and three grams in Greek or Cyrillic.
const VARYING_LETTERS_MAX: usize = 3;

/// The strings that every text with the literal contains.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Spellings {
    /// The runs of characters that have only one form. The text has them all.
    pub(super) runs: Vec<Vec<u8>>,
    /// The first parts of the literal. The text has one spelling of each.
    pub(super) parts: Vec<Vec<Vec<u8>>>,
}

impl Spellings {
    /// Spells out at most `parts_max` parts of `literal`. The forms in [`case::FOLDED_TO_ASCII`] count only if the text
    /// `may_have_folded` ones.
    pub(super) fn of(literal: &[u8], may_have_folded: bool, parts_max: usize) -> Self {
        let Ok(text) = str::from_utf8(literal) else {
            // It may begin or end within a character, whose other forms are then unknown.
            let lower = literal.to_ascii_lowercase();
            let runs = lower.split(|byte| matches!(byte, b'k' | b's' | 0x80..)).map(<[u8]>::to_vec);
            return Self { runs: runs.collect(), parts: Vec::new() };
        };
        let mut spellings = Self { runs: Vec::new(), parts: Vec::new() };
        let (mut run, mut part, mut varying) = (Vec::new(), vec![Vec::new()], 0);
        for character in text.chars() {
            let forms = forms_of(character, may_have_folded);
            if let [only] = &forms[..] {
                run.extend_from_slice(only);
                part.iter_mut().for_each(|spelling| spelling.extend_from_slice(only));
                continue;
            }
            spellings.runs.push(std::mem::take(&mut run));
            if varying == VARYING_LETTERS_MAX {
                spellings.parts.push(std::mem::replace(&mut part, vec![Vec::new()]));
                varying = 0;
            }
            if spellings.parts.len() == parts_max {
                part.clear();
                continue;
            }
            part = part.iter().flat_map(|start| forms.iter().map(move |form| [&start[..], form].concat())).collect();
            varying += 1;
        }
        spellings.runs.push(run);
        spellings.parts.extend((varying > 0).then_some(part));
        spellings
    }
}

fn forms_of(character: char, may_have_folded: bool) -> Vec<Vec<u8>> {
    let forms = case::forms(character).into_iter().map(|form| form.to_ascii_lowercase().to_string());
    let forms = forms.filter(|form| may_have_folded || !case::FOLDED_TO_ASCII.contains(&form.as_str()));
    let mut forms: Vec<Vec<u8>> = forms.map(String::into_bytes).collect();
    forms.sort_unstable();
    forms.dedup();
    forms
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(texts: &[&str]) -> Vec<Vec<u8>> {
        texts.iter().map(|text| text.as_bytes().to_vec()).collect()
    }

    #[test]
    fn the_long_s_counts_only_where_it_may_occur() {
        assert_eq!(Spellings::of(b"ReSet", false, 3), Spellings { runs: texts(&["reset"]), parts: Vec::new() });
        let spellings = Spellings { runs: texts(&["re", "et"]), parts: vec![texts(&["reset", "re\u{17f}et"])] };
        assert_eq!(Spellings::of(b"ReSet", true, 3), spellings);
    }

    #[test]
    fn a_long_literal_has_a_bounded_number_of_spellings() {
        for parts_max in 0..4 {
            let Spellings { runs, parts } = Spellings::of(("θιт".repeat(50) + "tail").as_bytes(), true, parts_max);
            assert_eq!(Vec::from_iter(parts.iter().map(Vec::len)), vec![64; parts_max]);
            assert_eq!(runs.concat(), b"tail");
        }
    }
}
