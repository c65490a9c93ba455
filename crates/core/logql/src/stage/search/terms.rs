//! The tree of a compiled search. The alternatives of a list become one term, which reads a line once.

use skald_model::SearchTree;

use super::term::Term;
use crate::syntax::ast::{Search, SearchTerm};

/// The searches of a query, as one.
#[derive(Clone, Debug)]
pub struct Terms {
    pub tree: SearchTree,
    pub list: Vec<Term>,
}

impl Terms {
    pub fn of<'a>(searches: impl IntoIterator<Item = &'a Search>) -> Self {
        let mut list = Vec::new();
        let conditions: Vec<&SearchTerm> = searches.into_iter().flat_map(Search::conditions).collect();
        Self { tree: all(conditions, &mut list), list }
    }
}

fn compile(term: &SearchTerm, list: &mut Vec<Term>) -> SearchTree {
    match term {
        SearchTerm::All(parts) => all(parts.iter().collect(), list),
        SearchTerm::Any(parts) => any(parts.iter().collect(), list),
        SearchTerm::Not(term) => SearchTree::Not(Box::new(compile(term, list))),
        SearchTerm::Text(_) | SearchTerm::Field { .. } => any(vec![term], list),
    }
}

/// `-a -b` is the list `-(a OR b)`. It comes last, because it usually leaves most rows.
fn all(parts: Vec<&SearchTerm>, list: &mut Vec<Term>) -> SearchTree {
    let (mut trees, mut negated) = (Vec::new(), Vec::new());
    for part in parts {
        match part {
            SearchTerm::Not(term) => negated.push(&**term),
            part => trees.push(compile(part, list)),
        }
    }
    if !negated.is_empty() {
        trees.push(SearchTree::Not(Box::new(any(negated, list))));
    }
    SearchTree::All(trees)
}

fn any(parts: Vec<&SearchTerm>, list: &mut Vec<Term>) -> SearchTree {
    let mut trees = Vec::new();
    // The words, and the tests of each field. Its strict tests look at other parts of a record, and so stay apart.
    let mut lists: Vec<(Option<&str>, Vec<&SearchTerm>)> = Vec::new();
    for part in parts {
        let field = match part {
            SearchTerm::Text(_) => None,
            SearchTerm::Field { name, .. } => Some(name.as_str()),
            _ => {
                trees.push(compile(part, list));
                continue;
            }
        };
        let is_strict = part.has_strict_test();
        match lists.iter_mut().find(|(other, terms)| *other == field && terms[0].has_strict_test() == is_strict) {
            Some((_, alternatives)) => alternatives.push(part),
            None => lists.push((field, vec![part])),
        }
    }
    for (field, alternatives) in lists {
        trees.push(SearchTree::Term(list.len()));
        list.push(Term::new(field, &alternatives));
    }
    if trees.len() == 1 { trees.remove(0) } else { SearchTree::Any(trees) }
}
