//! Parsing of an action's contents: pipelines, commands, terms and variables.

use super::{Parsed, Parser};
use skald_go_compat::literal::{quote, unquote};

use crate::{
    ast::{Command, Path, Pipe, Term, TermKind},
    constant,
    functions::Function,
    lex::{Kind, Token},
};

/// Maximum number of variables in scope. Needed because lookup is a linear search.
const VARIABLES_MAX: usize = 1000;

impl Parser<'_> {
    /// Parses `$x := command | command` up to a token of kind `end`.
    pub(super) fn pipeline(&mut self, context: &str, end: Kind) -> Parsed<Pipe> {
        let at = self.peek_word().at;
        let mut pipe = Pipe { at, variables: Vec::new(), assigns: false, commands: Vec::new() };
        self.declarations(&mut pipe, context)?;
        loop {
            let token = self.peek_word().clone();
            match token.kind {
                kind if kind == end => {
                    self.next();
                    break;
                }
                Kind::Bool
                | Kind::CharConstant
                | Kind::Dot
                | Kind::Field
                | Kind::Identifier
                | Kind::Number
                | Kind::Quoted
                | Kind::RawQuoted
                | Kind::Variable
                | Kind::LeftParen => pipe.commands.push(self.command()?),
                Kind::Keyword if token.text == "nil" => pipe.commands.push(self.command()?),
                _ => return self.unexpected(&token, context),
            }
        }
        if pipe.commands.is_empty() {
            return self.error(format!("missing value for {context}"));
        }
        match pipe.commands.iter().skip(1).position(is_constant) {
            Some(i) => self.error(format!("non executable command in pipeline stage {}", i + 2)),
            None => Ok(pipe),
        }
    }

    /// Parses `$x :=`, `$x =`, or in a range `$i, $x :=`.
    fn declarations(&mut self, pipe: &mut Pipe, context: &str) -> Parsed<()> {
        loop {
            if self.peek_word().kind != Kind::Variable {
                return Ok(());
            }
            let back = self.at;
            if self.variables.len() >= VARIABLES_MAX {
                return self.error(format!("template has more than {VARIABLES_MAX} variables"));
            }
            let variable = self.next().text;
            let next = self.peek_word().clone();
            match next.kind {
                Kind::Assign | Kind::Declare => {
                    self.next();
                    pipe.assigns = next.kind == Kind::Assign;
                    pipe.variables.push(variable.clone());
                    self.variables.push(variable);
                    return Ok(());
                }
                Kind::Char if next.text == "," => {
                    self.next();
                    pipe.variables.push(variable.clone());
                    self.variables.push(variable);
                    if context != "range" || pipe.variables.len() > 1 {
                        return self.error(format!("too many declarations in {context}"));
                    }
                    if !matches!(self.peek_word().kind, Kind::Variable | Kind::RightDelim | Kind::RightParen) {
                        return self.error("range can only initialize variables");
                    }
                }
                _ => {
                    self.at = back;
                    return Ok(());
                }
            }
        }
    }

    /// Parses space-separated operands up to the end of the pipeline or a `|`, which it consumes.
    fn command(&mut self) -> Parsed<Command> {
        let mut command = Command { at: self.peek_word().at, terms: Vec::new() };
        loop {
            self.skip_space();
            if let Some(term) = self.operand()? {
                command.terms.push(term);
            }
            match self.kind() {
                Kind::Space => {
                    self.next();
                }
                Kind::RightDelim | Kind::RightParen => break,
                Kind::Pipe => {
                    self.next();
                    break;
                }
                _ => {
                    let token = self.token().clone();
                    return self.unexpected(&token, "operand");
                }
            }
        }
        if command.terms.is_empty() {
            return self.error("empty command");
        }
        constant::compile_regex(&mut command);
        Ok(command)
    }

    /// Parses a term and the fields that follow it.
    fn operand(&mut self) -> Parsed<Option<Term>> {
        let Some(term) = self.term()? else { return Ok(None) };
        if self.kind() != Kind::Field {
            return Ok(Some(term));
        }
        let at = self.token().at;
        let mut fields = Vec::new();
        while self.kind() == Kind::Field {
            fields.push(self.next().text[1..].to_owned());
        }
        let kind = match term.kind {
            TermKind::Field(mut path) => {
                path.names.extend(fields);
                TermKind::Field(path)
            }
            TermKind::Variable(name, _) => {
                let label = fields.first().map(|field| (self.label_id)(field));
                TermKind::Variable(name, Path { names: fields, label })
            }
            TermKind::Bool(_) | TermKind::Text { .. } | TermKind::Number(_) | TermKind::Nil | TermKind::Dot => {
                return self.error(format!("unexpected . after term {}", quote(&term.to_string())));
            }
            _ => TermKind::Chain(Box::new(term), Path { names: fields, label: None }),
        };
        Ok(Some(Term { at, kind }))
    }

    fn term(&mut self) -> Parsed<Option<Term>> {
        let token = self.peek_word().clone();
        let kind = match token.kind {
            Kind::Identifier => match Function::find(self.library, &token.text) {
                Some(function) => TermKind::Function(token.text.clone(), function),
                None => return self.error(format!("function {} not defined", quote(&token.text))),
            },
            Kind::Dot => TermKind::Dot,
            Kind::Keyword if token.text == "nil" => TermKind::Nil,
            Kind::Variable => {
                if !self.variables.contains(&token.text) {
                    return self.error(format!("undefined variable {}", quote(&token.text)));
                }
                TermKind::Variable(token.text.clone(), Path { names: Vec::new(), label: None })
            }
            Kind::Field => {
                let name = token.text[1..].to_owned();
                let label = Some((self.label_id)(&name));
                TermKind::Field(Path { names: vec![name], label })
            }
            Kind::Bool => TermKind::Bool(token.text == "true"),
            Kind::CharConstant | Kind::Number => match constant::number(&token) {
                Ok(number) => TermKind::Number(number),
                Err(message) => return self.error(message),
            },
            Kind::LeftParen => {
                self.next();
                let pipe = self.nested(|p| p.pipeline("parenthesized pipeline", Kind::RightParen))?;
                return Ok(Some(Term { at: token.at, kind: TermKind::Pipe(pipe) }));
            }
            Kind::Quoted | Kind::RawQuoted => {
                let value = self.string(&token)?;
                TermKind::Text { quoted: token.text.clone(), value, regex: None }
            }
            _ => return Ok(None),
        };
        self.next();
        Ok(Some(Term { at: token.at, kind }))
    }

    pub(super) fn string(&self, token: &Token) -> Parsed<String> {
        let body = &token.text[1..token.text.len() - 1];
        if token.kind == Kind::RawQuoted {
            return Ok(body.replace('\r', ""));
        }
        match unquote(body) {
            Some(text) => Ok(text),
            None => self.error_at(token.line, "invalid syntax"),
        }
    }
}

/// Returns whether `command` starts with a value that cannot be called.
fn is_constant(command: &Command) -> bool {
    let kind = command.terms.first().map(|term| &term.kind);
    matches!(
        kind,
        Some(TermKind::Bool(_) | TermKind::Dot | TermKind::Nil | TermKind::Number(_) | TermKind::Text { .. })
    )
}
