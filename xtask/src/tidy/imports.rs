//! The modules of a crate and the paths that each one imports, read from the tokens of its files.
//!
//! Items under `#[cfg(test)]` are left out. Method calls are not seen, because they need no import.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// A path from the root of the crate, such as `["stage", "json"]`.
pub(super) type ModulePath = Vec<String>;

/// One file of a crate.
#[derive(Default)]
pub(super) struct Module {
    /// Paths within the crate that the file names.
    paths: Vec<ModulePath>,
    /// Names that `use` binds, with their targets.
    bindings: BTreeMap<String, ModulePath>,
    /// Modules imported with `*`.
    globs: Vec<ModulePath>,
    /// Every identifier in the file.
    identifiers: BTreeSet<String>,
    /// Modules declared with `mod name;`.
    children: Vec<String>,
}

/// The modules of one crate.
pub(super) struct Modules(BTreeMap<ModulePath, Module>);

impl Modules {
    /// Reads the root module and all below it. `source` gives the text of a module.
    pub(super) fn read(source: impl Fn(&[String]) -> String) -> Self {
        let (mut modules, mut pending) = (BTreeMap::new(), vec![ModulePath::new()]);
        while let Some(path) = pending.pop() {
            let mut module = Module::default();
            module.scan(source(&path).parse().unwrap_or_else(|error| panic!("{path:?}: {error}")), &path);
            pending.extend(module.children.iter().map(|child| [&path[..], std::slice::from_ref(child)].concat()));
            modules.insert(path, module);
        }
        Self(modules)
    }

    /// Every pair of a module and a module that defines something it uses. Re-exports are followed to their source.
    pub(super) fn edges(&self) -> BTreeSet<(ModulePath, ModulePath)> {
        let mut edges = BTreeSet::new();
        for (from, module) in &self.0 {
            let through_globs = module.globs.iter().flat_map(|glob| {
                module.identifiers.iter().map(move |name| [&glob[..], std::slice::from_ref(name)].concat())
            });
            let targets = module.paths.iter().cloned().chain(through_globs).filter_map(|path| self.definer(&path));
            edges.extend(targets.filter(|to| to != from).map(|to| (from.clone(), to)));
        }
        edges
    }

    /// The module that defines the item at `path`, or `None` for an item of another crate.
    fn definer(&self, path: &[String]) -> Option<ModulePath> {
        let depth = (0..=path.len()).rev().find(|depth| self.0.contains_key(&path[..*depth]))?;
        let (own, module) = (&path[..depth], &self.0[&path[..depth]]);
        let Some(name) = path.get(depth) else { return Some(own.to_vec()) };
        if let Some(target) = module.bindings.get(name).filter(|target| !path.starts_with(target)) {
            return self.definer(&[target, &path[depth + 1..]].concat());
        }
        let mentions = |glob: &&ModulePath| self.0.get(*glob).is_some_and(|child| child.identifiers.contains(name));
        match module.globs.iter().filter(|glob| glob.len() > depth).find(mentions) {
            Some(glob) => self.definer(&[glob, &path[depth..]].concat()),
            None => module.identifiers.contains(name).then(|| own.to_vec()),
        }
    }
}

impl Module {
    /// Records the paths in `tokens`, which stand in the module `scope`.
    fn scan(&mut self, tokens: TokenStream, scope: &[String]) {
        let tokens: Vec<TokenTree> = tokens.into_iter().collect();
        let mut rest = &tokens[..];
        while !rest.is_empty() {
            let consumed = match rest {
                [TokenTree::Punct(_), TokenTree::Group(attribute), ..] if attribute.to_string() == "[cfg (test)]" => {
                    item_length(rest)
                }
                [keyword, TokenTree::Ident(name), body, ..] if keyword.to_string() == "mod" => {
                    match body {
                        TokenTree::Group(body) => self.scan(body.stream(), &[scope, &[name.to_string()]].concat()),
                        _ => self.children.push(name.to_string()),
                    }
                    3
                }
                [keyword, tree @ ..] if keyword.to_string() == "use" => {
                    let length = tree.iter().position(|token| token.to_string() == ";").unwrap_or(0);
                    self.scan_use(&tree[..length], scope.to_vec());
                    length + 1
                }
                [TokenTree::Ident(first), TokenTree::Punct(colon), ..]
                    if (first == "crate" || first == "super") && colon.as_char() == ':' =>
                {
                    let in_path = |token: &&TokenTree| matches!(token, TokenTree::Ident(_)) || token.to_string() == ":";
                    let path = rest.iter().take_while(in_path).filter(|token| token.to_string() != ":");
                    self.paths.push(path.fold(scope.to_vec(), |path, name| step(path, &name.to_string())));
                    1
                }
                [TokenTree::Group(group), ..] => {
                    self.scan(group.stream(), scope);
                    1
                }
                [token, ..] => {
                    self.identifiers.insert(token.to_string());
                    1
                }
                [] => 0,
            };
            rest = &rest[consumed..];
        }
    }

    /// Records one tree of a `use` declaration, which continues `path`.
    fn scan_use(&mut self, tree: &[TokenTree], mut path: ModulePath) {
        let mut alias = None;
        for (index, token) in tree.iter().enumerate() {
            match (token, token.to_string().as_str()) {
                (TokenTree::Group(group), _) => {
                    let branches: Vec<TokenTree> = group.stream().into_iter().collect();
                    for branch in branches.split(|token| token.to_string() == ",").filter(|branch| !branch.is_empty()) {
                        self.scan_use(branch, path.clone());
                    }
                    return;
                }
                (_, "*") => return self.globs.push(path),
                (_, "as") => {
                    alias = tree.get(index + 1).map(ToString::to_string);
                    break;
                }
                (TokenTree::Ident(_), name) => path = step(path, name),
                _ => {}
            }
        }
        if let Some(name) = alias.or_else(|| path.last().cloned()) {
            self.bindings.insert(name, path.clone());
        }
        self.paths.push(path);
    }
}

/// `path` after one more segment.
fn step(mut path: ModulePath, segment: &str) -> ModulePath {
    match segment {
        "crate" => path.clear(),
        "super" => drop(path.pop()),
        "self" => {}
        name => path.push(name.to_owned()),
    }
    path
}

/// Number of tokens in the first item or field of `tokens`.
fn item_length(tokens: &[TokenTree]) -> usize {
    let is_end = |token: &TokenTree| match token {
        TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
        token => token.to_string() == ";",
    };
    tokens.iter().position(is_end).map_or(tokens.len(), |end| end + 1)
}
