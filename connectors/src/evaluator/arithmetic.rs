//! Sums and comparisons of the types that the evaluator holds as text.

use jiff::Span;
use tables::{
    rows::Input,
    sql::{Cursor, Token, TokenKind},
    values::TypeKind,
};

/// Words that can come before a parenthesis, but name no function.
const KEYWORDS: [&str; 7] = ["and", "or", "not", "when", "then", "else", "between"];

/// Returns an expression with calls in place of its sums of times, or `None` if texts would give another result than its types.
pub(crate) fn computable(expression: &[Token], inputs: &[Input<'_>]) -> Option<Vec<Token>> {
    let expression = with_interval_calls(expression);
    // As text, these values have another order, and no arithmetic.
    let is_ordered = |token: &Token| {
        inputs.iter().any(|Input { name, domain }| {
            token.names(name)
                && matches!(
                    domain.kind,
                    TypeKind::Enum { .. } | TypeKind::Time | TypeKind::Other | TypeKind::Array(_)
                )
        })
    };
    let has_date = inputs.iter().any(|input| input.domain.is_date());
    let computes = expression
        .iter()
        .any(|token| token.is("+") || token.is("-"));
    let differs = (has_date && computes) || compares_order(&expression, is_ordered);
    (!differs).then_some(expression)
}

/// Replaces each sum such as `now() - '18 years'::interval` by a call of `add_interval`.
fn with_interval_calls(expression: &[Token]) -> Vec<Token> {
    let (mut cursor, mut tokens) = (Cursor(expression), Vec::new());
    while let Some(token) = cursor.next() {
        let mut after = cursor;
        if (token.is("+") || token.is("-"))
            && let Some(span) = interval(&mut after)
            && let Some(start) = last_operand(&tokens)
        {
            let word = |text| Token {
                kind: TokenKind::Word,
                text,
                span: token.span.clone(),
            };
            let span = if token.is("-") { -span } else { span };
            tokens.insert(start, word(" add_interval(".to_owned()));
            tokens.push(word(format!(", '{span}') ")));
            cursor = after;
        } else {
            tokens.push(token.clone());
        }
    }
    tokens
}

/// Reads `'1 day'::interval` or `interval '1 day'`.
fn interval(cursor: &mut Cursor<'_>) -> Option<Span> {
    let is_named = cursor.take("interval");
    let literal = cursor.next()?;
    (literal.kind == TokenKind::Literal && (is_named || cursor.take(": : interval")))
        .then_some(())?;
    let text = literal.text.replace("month", "mon").replace("mon", "month");
    text.parse().ok()
}

/// Returns the start of the name, the call or the parentheses with which the tokens end.
fn last_operand(tokens: &[Token]) -> Option<usize> {
    let mut depth = 0;
    let mut start = tokens.iter().rposition(|token| {
        depth += i32::from(token.is(")")) - i32::from(token.is("("));
        depth <= 0
    })?;
    let before = |at: usize| tokens[..at].last();
    let is_function = |token: &Token| {
        token.kind == TokenKind::Word && !KEYWORDS.iter().any(|word| token.is(word))
    };
    start -= usize::from(tokens[start].is("(") && before(start).is_some_and(is_function));
    let is_part = before(start).is_some_and(|token| token.is(":") || token.is("."));
    (!is_part).then_some(start)
}

/// Returns true if `<` or `>` is in the same parentheses as a value that has another order as text.
fn compares_order(expression: &[Token], is_ordered: impl Fn(&Token) -> bool) -> bool {
    let has = |at: usize, words: &[&str]| {
        (expression.get(at)).is_some_and(|token| words.iter().any(|word| token.is(word)))
    };
    // For each open parenthesis: it has a comparison, and it has such a value.
    let (mut outer, mut compares, mut has_value) = (Vec::new(), false, false);
    for (at, token) in expression.iter().enumerate() {
        let (previous, second) = (at.wrapping_sub(1), at.wrapping_sub(2));
        if token.is("(") {
            outer.push((compares, has_value));
            (compares, has_value) = (false, false);
        } else if token.is(")") {
            let (compared, had_value) = outer.pop().unwrap_or_default();
            (compares, has_value) = (compared, has_value || had_value);
        } else if token.is("<") {
            compares |= !has(at + 1, &[">"]);
        } else if token.is(">") {
            let is_arrow = has(previous, &[">"]) && has(second, &["-"]);
            compares |= !has(previous, &["<", "-"]) && !is_arrow;
        } else {
            has_value |= is_ordered(token) && !has(second, &["cardinality", "array_length"]);
        }
        if compares && has_value {
            return true;
        }
    }
    false
}
