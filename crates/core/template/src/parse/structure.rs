//! Parsing of text, actions, control structures and definitions.

use super::{Parsed, Parser};
use skald_go_compat::literal::quote;

use crate::{
    ast::{Branch, Invocation, Node, Pipe, Term, TermKind},
    lex::{Kind, Token},
};

/// The action that ended a list of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Closing {
    End,
    Else,
    /// `{{else` followed by an `if` or `with` that is not yet consumed.
    ElseControl,
}

impl Closing {
    fn text(self) -> &'static str {
        if self == Self::End { "{{end}}" } else { "{{else}}" }
    }
}

enum Item {
    Node(Node),
    /// A definition or comment.
    Nothing,
    Closing(Closing),
}

impl Parser<'_> {
    pub(super) fn root(&mut self) -> Parsed<Vec<Node>> {
        let mut nodes = Vec::new();
        while self.kind() != Kind::End {
            match self.item(true)? {
                Item::Node(node) => nodes.push(node),
                Item::Nothing => {}
                Item::Closing(closing) => return self.error(format!("unexpected {}", closing.text())),
            }
        }
        Ok(nodes)
    }

    /// Parses nodes up to an `end` or `else`.
    fn list(&mut self) -> Parsed<(Vec<Node>, Closing)> {
        let mut nodes = Vec::new();
        while self.peek_word().kind != Kind::End {
            match self.item(false)? {
                Item::Node(node) => nodes.push(node),
                Item::Nothing => {}
                Item::Closing(closing) => return Ok((nodes, closing)),
            }
        }
        self.error("unexpected EOF")
    }

    fn item(&mut self, top: bool) -> Parsed<Item> {
        let token = self.next_word();
        match token.kind {
            Kind::Text => Ok(Item::Node(Node::Text(token.text.into_bytes().into()))),
            Kind::LeftDelim => {
                self.action_line = token.line;
                let item = self.action(top);
                self.action_line = 0;
                item
            }
            _ => self.unexpected(&token, "input"),
        }
    }

    fn action(&mut self, top: bool) -> Parsed<Item> {
        let token = self.peek_word().clone();
        if token.kind != Kind::Keyword || token.text == "nil" {
            let pipe = self.pipeline("command", Kind::RightDelim)?;
            return Ok(Item::Node(self.action_node(pipe)));
        }
        if token.text == "define" && !top {
            return self.unexpected(&token, "command");
        }
        self.next();
        Ok(match token.text.as_str() {
            "define" => {
                self.define()?;
                Item::Nothing
            }
            "end" => {
                self.expect(Kind::RightDelim, "end")?;
                Item::Closing(Closing::End)
            }
            "else" => {
                self.skip_space();
                if self.is_keyword("if") || self.is_keyword("with") {
                    return Ok(Item::Closing(Closing::ElseControl));
                }
                self.expect(Kind::RightDelim, "else")?;
                Item::Closing(Closing::Else)
            }
            "break" | "continue" => Item::Node(self.jump(&token)?),
            "if" => Item::Node(Node::If(self.nested(|p| p.branch("if"))?)),
            "with" => Item::Node(Node::With(self.nested(|p| p.branch("with"))?)),
            "range" => Item::Node(Node::Range(self.nested(|p| p.branch("range"))?)),
            "block" => Item::Node(self.nested(Self::block)?),
            _ => Item::Node(self.invocation()?),
        })
    }

    /// Builds the node for an action. A lone `{{.name}}` gets a special node that only copies the label.
    fn action_node(&self, mut pipe: Pipe) -> Node {
        let lone = match pipe.commands.as_mut_slice() {
            [command] if pipe.variables.is_empty() => match command.terms.as_slice() {
                [Term { kind: TermKind::Field(path), .. }] if path.names.len() == 1 => path.label,
                _ => None,
            },
            _ => None,
        };
        match lone {
            Some(label) if self.dot_is_labels => Node::Label(label),
            _ => Node::Action(pipe),
        }
    }

    fn jump(&mut self, token: &Token) -> Parsed<Node> {
        let shown = format!("{{{{{}}}}}", token.text);
        self.expect(Kind::RightDelim, &shown)?;
        if self.ranges == 0 {
            return self.error_at(token.line, format!("{shown} outside {{{{range}}}}"));
        }
        Ok(if token.text == "break" { Node::Break } else { Node::Continue })
    }

    /// Runs `parse` in a scope where the dot may not be the labels.
    fn with_other_dot<T>(&mut self, parse: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        let before = std::mem::replace(&mut self.dot_is_labels, false);
        let result = parse(self);
        self.dot_is_labels = before;
        result
    }

    fn branch(&mut self, context: &'static str) -> Parsed<Branch> {
        let variables = self.variables.len();
        let pipe = self.pipeline(context, Kind::RightDelim)?;
        let (body, closing) = if context == "if" {
            self.list()?
        } else {
            self.ranges += usize::from(context == "range");
            let list = self.with_other_dot(Self::list)?;
            self.ranges -= usize::from(context == "range");
            list
        };
        let otherwise = match closing {
            Closing::End => Vec::new(),
            Closing::Else => {
                let (otherwise, closing) = self.list()?;
                if closing != Closing::End {
                    return self.error(format!("expected end; found {}", closing.text()));
                }
                otherwise
            }
            // One `end` closes both.
            Closing::ElseControl if self.is_keyword(context) => {
                self.next();
                let inner = self.nested(|p| p.branch(context))?;
                vec![if context == "if" { Node::If(inner) } else { Node::With(inner) }]
            }
            Closing::ElseControl => {
                let token = self.token().clone();
                return self.unexpected(&token, "else");
            }
        };
        self.variables.truncate(variables);
        Ok(Branch { pipe, body, otherwise })
    }

    /// Parses the body of a named template, in which only the variable `$` is in scope.
    fn definition(&mut self, name: String, context: &str) -> Parsed<()> {
        let variables = std::mem::replace(&mut self.variables, vec!["$".to_owned()]);
        let ranges = std::mem::take(&mut self.ranges);
        let (nodes, closing) = self.with_other_dot(|p| p.nested(Self::list))?;
        self.variables = variables;
        self.ranges = ranges;
        if closing != Closing::End {
            return self.error(format!("unexpected {} in {context}", closing.text()));
        }
        match self.defined.get(&name) {
            Some(before) if !is_blank(before) && !is_blank(&nodes) => {
                Err(format!("template: multiple definition of template {}", quote(&name)))
            }
            // An empty definition does not replace another one.
            Some(before) if is_blank(&nodes) && !is_blank(before) => Ok(()),
            _ => {
                self.defined.insert(name, nodes);
                Ok(())
            }
        }
    }

    fn template_name(&mut self, context: &str) -> Parsed<(usize, String)> {
        let token = self.next_word();
        match token.kind {
            Kind::Quoted | Kind::RawQuoted => Ok((token.at, self.string(&token)?)),
            _ => self.unexpected(&token, context),
        }
    }

    fn define(&mut self) -> Parsed<()> {
        let context = "define clause";
        let (_, name) = self.template_name(context)?;
        self.expect(Kind::RightDelim, context)?;
        self.definition(name, context)
    }

    fn block(&mut self) -> Parsed<Node> {
        let context = "block clause";
        let (at, name) = self.template_name(context)?;
        let pipe = self.pipeline(context, Kind::RightDelim)?;
        self.definition(name.clone(), context)?;
        Ok(Node::Template(Invocation { at, name, pipe: Some(pipe) }))
    }

    fn invocation(&mut self) -> Parsed<Node> {
        let context = "template clause";
        let (at, name) = self.template_name(context)?;
        let pipe = if self.peek_word().kind == Kind::RightDelim {
            self.next();
            None
        } else {
            Some(self.pipeline(context, Kind::RightDelim)?)
        };
        Ok(Node::Template(Invocation { at, name, pipe }))
    }
}

/// Returns whether `nodes` hold only whitespace.
fn is_blank(nodes: &[Node]) -> bool {
    nodes.iter().all(|node| matches!(node, Node::Text(text) if text.iter().all(u8::is_ascii_whitespace)))
}
