/** One lexical element at a time. A slash that starts a regular expression, and template literals, need context. */
const element =
  /(?<blank>\s+|\/\/.*|\/\*[\s\S]*?\*\/)|"(?:\\[\s\S]|[^"\\])*"|'(?:\\[\s\S]|[^'\\])*'|(?<token>[\w#$]+|[-+*%&|^<>=!?~]+|\/=?|\[)|[\s\S]/y
const regularExpression = /\/(?![/*])(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\[\n])+\/\w*/y
/** The text of a template literal, from its backtick or a closing brace to its end or its next expression. */
const templateText = /.(?:\\[\s\S]|\$(?!\{)|[^`\\$])*(?:`|\$\{)/y
/** Matches the elements after which a slash is a division. */
const operandEnd = /^(?!(?:return|typeof|case|else|in|of|void|throw|yield|await)$).*(?:[\w$)\]"'`]|\+\+|--)$/s

function matchAt(pattern: RegExp, source: string, offset: number): RegExpExecArray | null {
  pattern.lastIndex = offset
  return pattern.exec(source)
}

/**
 * For each offset in JavaScript source, including its end, the number of tokens that start before it. Tokens are names,
 * keywords, numbers, operators and `[`. Comments, strings, regular expressions and other punctuation do not count.
 */
export function tokensBefore(source: string): Int32Array {
  const counts = new Int32Array(source.length + 1)
  /** For each open brace, whether it starts an expression in a template literal. */
  const braces: boolean[] = []
  let previous = ''
  for (let offset = 0; offset < source.length;) {
    const character = source[offset]
    const isTemplate = character === '`' || (character === '}' && braces.pop() === true)
    const mayBeExpression = character === '/' && !operandEnd.test(previous)
    const literal = isTemplate ? templateText : mayBeExpression ? regularExpression : undefined
    const { 0: text, groups } = (literal && matchAt(literal, source, offset)) ?? matchAt(element, source, offset)!
    if (character === '{' || (isTemplate && text.endsWith('${'))) braces.push(isTemplate)
    if (groups?.token !== undefined) counts[offset + 1] = 1
    if (groups?.blank === undefined) previous = text
    offset += text.length
  }
  for (let offset = 1; offset < counts.length; offset++) counts[offset]! += counts[offset - 1]!
  return counts
}
